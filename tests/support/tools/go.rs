//! Real Go releases.

use crate::support::fixtures::inputs::files_below;
use crate::support::must;
use crate::support::servers::go_proxy::Files;
use imgbuild_golang::{GoVersion, HostPlatform};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the `GOROOT` of each version. The host's `go` downloads each one once, and it is cached
/// across runs.
pub fn install<const N: usize>(versions: [GoVersion; N]) -> [PathBuf; N] {
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("go");
    let host = HostPlatform::current().unwrap();
    let modules = versions.map(|go| format!("golang.org/toolchain@{}", go.module_version(host)));
    let mut go = Command::new("go");
    go.args(["mod", "download", "-modcacherw"]).args(&modules);
    must(go.env("GOMODCACHE", &cache).current_dir("/"));
    modules.map(|module| {
        let root = cache.join(module);
        // Go modules do not preserve executable bits.
        fs_err::set_permissions(root.join("bin/go"), Permissions::from_mode(0o755)).unwrap();
        root
    })
}

/// Returns the subset of a release needed to compile programs that import no standard packages.
/// Unpacking the rest would dominate a test's run time.
pub fn minimal_release(root: &Path) -> Files {
    const TOOLS: [&str; 3] = ["asm", "compile", "link"];
    const DIRS: [&str; 5] = [
        "pkg/include",
        "src/internal",
        "src/math",
        "src/runtime",
        "src/unsafe",
    ];
    let mut tools = files_below(&root.join("pkg/tool"));
    tools.retain(|path| TOOLS.iter().any(|tool| path.ends_with(tool)));
    let single = ["VERSION", "go.env", "bin/go", "src/_go.mod"].map(|name| root.join(name));
    DIRS.iter()
        .flat_map(|dir| files_below(&root.join(dir)))
        .chain(tools)
        .chain(single)
        .filter_map(|path| {
            let name = path.strip_prefix(root).unwrap().to_str().unwrap();
            let is_test = name.ends_with("_test.go") || name.contains("/testdata/");
            let name = name.replace("/_go.mod", "/go.mod");
            (!is_test).then(|| (name, fs_err::read(&path).unwrap()))
        })
        .collect()
}
