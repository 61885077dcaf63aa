//! Shared support for the end-to-end tests: the imgbuild binary, a store, scratch directories, and
//! a cluster running under `imgbuild run`.
//!
//! External tools (curl, openssl, fsck.fat, …) are never mocked. A missing tool fails the test.
#![allow(
    dead_code,
    unreachable_pub,
    reason = "each test file is a crate of its own and uses a part"
)]
#![allow(
    clippy::unwrap_used,
    reason = "a test ends where something is not as it must be"
)]

pub mod deadline;
pub mod fixtures;
pub mod nodes;
pub mod program;
pub mod servers;
pub mod tools;
pub mod vm;

use deadline::Deadline;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::{OnceLock, mpsc};
use std::time::Duration;

pub fn repository() -> PathBuf {
    let crate_dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    crate_dir.ancestors().nth(2).unwrap().to_owned()
}

/// Returns the store that persists across test binaries, so that packages are fetched and etcd is
/// compiled only once.
pub fn shared_store() -> PathBuf {
    std::env::var_os("IMGBUILD_TEST_STORE")
        .map(PathBuf::from)
        .unwrap_or_else(|| Path::new(env!("CARGO_TARGET_TMPDIR")).join("store"))
}

/// Returns an imgbuild command that uses the shared store instead of the caller's settings.
pub fn imgbuild() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_imgbuild"));
    command
        .current_dir(repository())
        .env("IMGBUILD_STORE", shared_store())
        .env("LC_ALL", "C.UTF-8")
        .env_remove("SOURCE_DATE_EPOCH");
    command
}

/// Creates a temporary directory that is removed on drop.
#[allow(clippy::disallowed_methods, reason = "tests also act as other users")]
pub fn scratch() -> tempfile::TempDir {
    tempfile::Builder::new().prefix("it-").tempdir().unwrap()
}

/// Creates a directory shared by several tests and removed when the test binary exits. Statics are
/// never dropped, so a separate process removes it.
pub fn shared_scratch() -> PathBuf {
    let dir = scratch().keep();
    let remover = Command::new("sh")
        .args(["-c", "trap '' INT TERM HUP; cat; rm -rf \"$1\"", "sh"])
        .arg(&dir)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    // The remover's stdin closes when this process exits, for whatever reason.
    std::mem::forget(remover);
    dir
}

/// Runs a command that must succeed and returns its standard output.
#[track_caller]
pub fn must(command: &mut Command) -> String {
    must_within(command, COMMAND_TIMEOUT)
}

/// Like [`must`], but with a custom timeout.
#[track_caller]
pub fn must_within(command: &mut Command, timeout: Duration) -> String {
    let output = run_within(command, timeout);
    assert!(
        output.status.success(),
        "{command:?} ended with {}\n{}{}",
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy_owned(output.stdout)
}

/// Runs a command that must fail with this exit code and returns its standard error.
#[track_caller]
pub fn must_fail(command: &mut Command, code: i32) -> String {
    let output = run(command);
    let error = String::from_utf8_lossy_owned(output.stderr);
    assert_eq!(
        output.status.code(),
        Some(code),
        "{command:?} said: {error}"
    );
    error
}

/// Timeout for a single command, over three times what the slowest one needs. Reporting a hung
/// command by name is more useful than letting the whole gate time out.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(20);

/// Runs a command. Panics if it is not installed or times out.
#[track_caller]
pub fn run(command: &mut Command) -> Output {
    run_within(command, COMMAND_TIMEOUT)
}

#[track_caller]
fn run_within(command: &mut Command, timeout: Duration) -> Output {
    let spawned = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    let child = match spawned {
        Ok(child) => child,
        Err(error) => panic!("{command:?} cannot be started: {error}"),
    };
    let id = child.id().to_string();
    let (ended, end) = mpsc::channel::<()>();
    let guard = std::thread::spawn(move || {
        let deadline = Deadline::after(timeout);
        while end.recv_timeout(Duration::from_secs(1)) == Err(mpsc::RecvTimeoutError::Timeout) {
            if deadline.has_passed() {
                let _ = Command::new("kill").args(["-KILL", &id]).status();
                return true;
            }
        }
        false
    });
    let output = child.wait_with_output().unwrap();
    drop(ended);
    let printed = String::from_utf8_lossy(&output.stderr);
    let hung = guard.join().unwrap();
    assert!(
        !hung,
        "{command:?} did not end within {timeout:?}: {printed}"
    );
    output
}

/// Returns the subcommands listed in a help text, excluding `help`.
#[track_caller]
pub fn commands(args: &[&str]) -> Vec<String> {
    let help = must(imgbuild().args(args).arg("--help"));
    let rare = help.lines().filter_map(|line| line.strip_prefix("Also: "));
    let listed: Vec<String> = help
        .lines()
        .skip_while(|line| !["Commands:", "Build:"].contains(line))
        .skip(1)
        .take_while(|line| !line.is_empty())
        .filter_map(|line| line.strip_prefix("  ")?.split_whitespace().next())
        .chain(rare.flat_map(|line| line.split(", ")))
        .filter(|name| *name != "help")
        .map(str::to_owned)
        .collect();
    assert!(!listed.is_empty(), "no commands in: {help}");
    listed
}

/// Runs an external tool that must succeed and returns its standard output.
#[track_caller]
pub fn tool(program: &str, args: &[&str]) -> String {
    must(Command::new(program).args(args))
}

/// Builds a recipe into `out` and returns the output directory.
#[track_caller]
pub fn build(recipe: &str, out: &Path) -> PathBuf {
    must(
        imgbuild()
            .args(["build", recipe, "--quiet", "--out"])
            .arg(out),
    );
    out.to_owned()
}

/// Writes a modified copy of one of the repository's recipes, with a copy of its lock so that the
/// inputs stay the same.
pub fn variant(dir: &Path, recipe: &str, name: &str, change: impl Fn(&str) -> String) -> PathBuf {
    let recipes = repository().join("recipes");
    let text = fs_err::read_to_string(recipes.join(format!("{recipe}.toml"))).unwrap();
    let changed = change(&text);
    assert_ne!(text, changed, "the variant of {recipe} is the same");
    let path = dir.join(format!("{name}.toml"));
    fs_err::write(&path, changed).unwrap();
    let lock = recipes.join(format!("{recipe}.lock"));
    fs_err::copy(lock, dir.join(format!("{name}.lock"))).unwrap();
    path
}

/// Returns the first image in an output directory.
pub fn any_image(out: &Path) -> PathBuf {
    let mut images: Vec<PathBuf> = fs_err::read_dir(out)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "img"))
        .collect();
    images.sort();
    images.into_iter().next().unwrap()
}

/// Returns the byte offset of an image's boot partition, according to sfdisk.
#[track_caller]
pub fn boot_offset(image: &Path) -> u64 {
    boot_range(image).start
}

/// Returns the byte range of an image's boot partition.
#[track_caller]
pub fn boot_range(image: &Path) -> Range<u64> {
    let json = must(Command::new("sfdisk").arg("--json").arg(image));
    let table: serde_json::Value = serde_json::from_str(&json).unwrap();
    let boot = &table["partitiontable"]["partitions"][0];
    let bytes = |key: &str| boot[key].as_u64().unwrap() * 512;
    bytes("start")..bytes("start") + bytes("size")
}

/// Extracts the files of an image's boot partition with mtools.
#[track_caller]
pub fn extract_boot(image: &Path, to: &Path) {
    fs_err::create_dir_all(to).unwrap();
    let drive = format!("{}@@{}", image.display(), boot_offset(image));
    must(
        Command::new("mcopy")
            .args(["-s", "-n", "-Q", "-i", &drive, "::*"])
            .arg(to),
    );
}

/// Runs an mtools command on a disk's boot partition.
#[track_caller]
pub fn on_boot_partition(program: &str, disk: &Path, words: &[&str]) -> String {
    let drive = format!("{}@@{}", disk.display(), boot_offset(disk));
    tool(program, &[&["-i", &drive], words].concat())
}

/// Extracts the image's layer whose file name starts with `begins`, and returns its path.
#[track_caller]
pub fn extract_layer(out: &Path, begins: &str, scratch: &Path) -> PathBuf {
    let boot = scratch.join("boot");
    if !boot.exists() {
        extract_boot(&any_image(out), &boot);
    }
    fs_err::read_dir(boot.join("layers"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .find(|path| {
            path.file_name()
                .unwrap()
                .to_string_lossy()
                .starts_with(begins)
        })
        .unwrap_or_else(|| panic!("no layer {begins}"))
}

/// Unpacks a layer into `to`.
#[track_caller]
pub fn unsquash(layer: &Path, to: &Path) {
    let (layer, to) = (layer.to_str().unwrap(), to.to_str().unwrap());
    tool("unsquashfs", &["-q", "-n", "-d", to, layer]);
}

/// Returns a directory with the compiled etcd and etcdctl, extracted from an image's layer.
pub fn etcd_binaries() -> &'static Path {
    static DIR: OnceLock<PathBuf> = OnceLock::new();
    DIR.get_or_init(|| {
        let dir = shared_scratch();
        let recipe = fixtures::inputs::small_copy(&dir, "vm-1node");
        let out = build(recipe.to_str().unwrap(), &dir.join("out"));
        let layer = extract_layer(&out, "10-etcd", &dir);
        let to = dir.join("etcd");
        unsquash(&layer, &to);
        to.join("usr/local/bin")
    })
}
