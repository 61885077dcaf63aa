//! Mock download servers for Go and etcd, serving a tiny stand-in for etcd.

use crate::support::fixtures::etcd_archive::release_site;
use crate::support::fixtures::inputs::{files_below, object};
use crate::support::servers::go_downloads;
use crate::support::servers::go_proxy::{Files, GoProxy};
use crate::support::servers::internet::{Response, Site, files};
use crate::support::tools::go::minimal_release;
use crate::support::{repository, shared_store};
use imgbuild_base::EtcdVersion;
use imgbuild_etcd::build;
use imgbuild_golang::resolve::BOOTSTRAP;
use imgbuild_golang::{GoVersion, HostPlatform};
use std::io::Read as _;
use std::path::Path;
use zip::CompressionMethod;

/// An etcd version that no built-in recipe has, so that its pins must be worked out.
pub(super) const ETCD: EtcdVersion = EtcdVersion::new(3, 6, 15);

/// The Go version that the toy etcd requires. It is newer than both [`BOOTSTRAP`] and the Go on any
/// host.
pub(super) const ETCD_GO: GoVersion = GoVersion::new(1, 27, 1);

/// A proxy that serves the modules, the toolchain and a checksum database.
pub(super) const PROXY: &str = "modules.example.org";
/// A proxy that serves the same modules with different compression, and no toolchain.
pub(super) const REPACKING_PROXY: &str = "repacked.example.org";
/// A proxy that serves one module with altered contents.
pub(super) const WRONG_PROXY: &str = "wrong.example.org";

/// Returns all mock sites. `goroot` must contain Go [`ETCD_GO`].
pub(super) fn sites(dir: &Path, goroot: &Path) -> Vec<(&'static str, Site)> {
    assert!(ETCD_GO > BOOTSTRAP);
    let host = HostPlatform::current().unwrap();
    let mut proxy = toy_etcd("hello", CompressionMethod::Deflated);
    let mut releases = vec![(format!("go{BOOTSTRAP}.{host}"), bootstrap_go(host))];
    for platform in HostPlatform::ALL {
        let release = if platform == host {
            minimal_release(goroot)
        } else {
            [("bin/go".to_owned(), b"pinned, but never run".to_vec())].into()
        };
        let name = format!("go{ETCD_GO}.{platform}");
        proxy.add_toolchain(&name, &release);
        releases.push((name, release));
    }
    let repacking = toy_etcd("hello", CompressionMethod::Stored);
    let wrong = toy_etcd("goodbye", CompressionMethod::Deflated);
    let mut sites = vec![
        (PROXY, proxy.site()),
        (REPACKING_PROXY, repacking.site()),
        (WRONG_PROXY, wrong.site()),
    ];
    sites.extend(go_downloads::sites(&releases));
    sites.extend(github(&release_site(dir)));
    sites
}

/// Returns a proxy with stand-ins for etcd's three programs, each of which prints `text` from a
/// fourth module.
fn toy_etcd(text: &str, method: CompressionMethod) -> GoProxy {
    const LIBRARY: &str = "example.org/greeting";
    let module = |go_mod: String, code: String| {
        Files::from([
            ("go.mod".to_owned(), go_mod.into()),
            ("code.go".to_owned(), code.into()),
        ])
    };
    let mut proxy = GoProxy::default();
    let library = module(
        format!("module {LIBRARY}\n\ngo 1.21\n"),
        format!("package greeting\n\nconst Text = {text:?}\n"),
    );
    proxy.add(LIBRARY, "v1.0.0", &library, method);
    for (path, version) in build::modules(ETCD) {
        let program = module(
            format!("module {path}\n\ngo {ETCD_GO}\n\nrequire {LIBRARY} v1.0.0\n"),
            format!(
                "package main\n\nimport {LIBRARY:?}\n\nfunc main() {{ print(greeting.Text) }}\n"
            ),
        );
        proxy.add(&path, &version, &program, method);
    }
    proxy
}

/// Returns just enough of [`BOOTSTRAP`] to download modules. The examples pin that version, so it
/// is in the shared store.
fn bootstrap_go(host: HostPlatform) -> Files {
    let lock = fs_err::read_to_string(repository().join("recipes/pi-2node.lock")).unwrap();
    let lock: toml::Table = lock.parse().unwrap();
    let toolchain = &lock["etcd"]["build"]["go"]["toolchain"];
    assert_eq!(toolchain["version"].as_str(), Some(&*BOOTSTRAP.to_string()));
    let digest = toolchain["bundles"][host.to_string()].as_str().unwrap();
    let bundle = fs_err::File::open(object(&shared_store(), digest)).unwrap();
    let mut release = Files::new();
    for entry in tar::Archive::new(bundle).entries_with_seek().unwrap() {
        let mut entry = entry.unwrap();
        let name = entry.path().unwrap().display().to_string();
        // `go` locates its root by looking for pkg/tool.
        if ["VERSION", "go.env", "bin/go"].contains(&name.as_str()) || name.ends_with("/asm") {
            entry.read_to_end(release.entry(name).or_default()).unwrap();
        }
    }
    release
}

/// Mocks GitHub, which redirects downloads of release assets (docs.github.com/rest/releases/assets,
/// "Get a release asset").
fn github(releases: &Path) -> [(&'static str, Site); 2] {
    const ASSETS: &str = "release-assets.githubusercontent.com";
    let assets = files_below(releases).into_iter().map(|path| {
        let name = path.strip_prefix(releases).unwrap().display().to_string();
        (name, fs_err::read(path).unwrap())
    });
    let redirect = |path: &str| match path.strip_prefix("etcd-io/etcd/releases/download/") {
        Some(asset) => Response::Redirect(format!("https://{ASSETS}/{asset}")),
        None => Response::NotFound,
    };
    [
        ("github.com", Box::new(redirect)),
        (ASSETS, files(assets.collect())),
    ]
}
