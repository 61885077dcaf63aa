//! Disrupted builds: a full disk, a read-only store or output directory, a concurrent build, Ctrl-C
//! and kill -9. None of them may leave partial files, and the next run must match an undisturbed
//! build.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{
    assert_nothing_written, assert_says, cloned_store, files_below, isolated_build, mirror,
    packages, reference, scratch_beside_store, shell_with_mount_access, small_copy,
    store_with_etcd, sums, what,
};
use crate::support::{imgbuild, must, run, shared_store};
use serde_json::Value;
use std::io::{BufRead as _, BufReader};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

const BINARY: &str = env!("CARGO_BIN_EXE_imgbuild");

/// A recipe, an output directory and an empty store, plus a local mirror of all packages.
struct Case {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    out: PathBuf,
    store: PathBuf,
    mirror: String,
}

impl Case {
    fn new() -> Self {
        reference();
        let dir = scratch_beside_store();
        let recipe = small_copy(dir.path(), "vm-1node");
        let mirror = mirror(&dir.path().join("mirror"), &recipe.with_extension("lock"));
        Self {
            out: dir.path().join("out"),
            store: dir.path().join("store"),
            mirror: mirror.display().to_string(),
            dir,
            recipe,
        }
    }

    /// Creates a case whose store contains only the compiled etcd.
    fn with_etcd() -> Self {
        let case = Self::new();
        store_with_etcd(&case.store);
        case
    }

    fn build(&self) -> Command {
        isolated_build(&self.recipe, &self.out, &self.store, Some(&self.mirror))
    }

    fn spawn(&self) -> Child {
        let mut command = self.build();
        command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap()
    }

    /// Asserts that the store has no corrupt objects and that a build from it produces the
    /// reference images.
    #[track_caller]
    fn assert_sound(&self) {
        must(
            imgbuild()
                .args(["store", "verify", "--store"])
                .arg(&self.store),
        );
        must(&mut self.build());
        assert_eq!(sums(&self.out), reference());
        assert_nothing_partial(&self.out);
    }

    /// Runs a script with permission to mount. `$1` is the store, `$2` the output directory, and
    /// the remaining arguments are the build command.
    fn script(&self, script: &str) -> String {
        let mut command = shell_with_mount_access(script);
        command.arg(&self.store).arg(&self.out);
        let build = self.build();
        command.arg(BINARY).args(build.get_args());
        for (name, value) in build.get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        let output = run(command.current_dir(self.dir.path()));
        let text = String::from_utf8_lossy_owned(output.stdout);
        let error = String::from_utf8_lossy_owned(output.stderr);
        assert!(output.status.success(), "{text}{error}");
        format!("{text}{error}")
    }
}

#[track_caller]
fn assert_nothing_partial(out: &Path) {
    let files = files_below(out);
    let partial: Vec<_> = files
        .iter()
        .filter(|file| file.to_string_lossy().ends_with(".partial"))
        .collect();
    assert!(partial.is_empty(), "left behind: {partial:?}");
}

#[test]
fn full_store_disk_causes_no_corruption() {
    let case = Case::with_etcd();
    let printed = case.script(
        r#"store=$1 out=$2; shift 2
        size=$(du -sk "$store" | cut -f1)
        mv "$store" seed && mkdir "$store"
        mount -t tmpfs -o size=$((size + 20000))k tmpfs "$store"
        cp -a seed/. "$store"
        code=0; "$@" || code=$?
        echo "first: $code"; find "$out" -name '*.img' -o -name '*.partial'
        mount -o remount,size=$((size + 1000000))k "$store"
        "$@"
        echo "second: $?""#,
    );
    assert_says(
        &printed,
        &["first: 7\n", "no space left", "--store", "second: 0\n"],
    );
    assert!(!printed.contains(".partial\n"), "{printed}");
    let between = printed.split("first: 7\n").nth(1).unwrap();
    assert!(!between.starts_with('/'), "images were left: {printed}");
    assert_eq!(sums(&case.out), reference());
}

#[test]
fn full_output_disk_leaves_no_images() {
    let case = Case::new();
    cloned_store(&case.store, |_| false);
    let printed = case.script(
        r#"store=$1 out=$2; shift 2
        mkdir "$out" && mount -t tmpfs -o size=16m tmpfs "$out"
        code=0; "$@" || code=$?
        echo "first: $code"; find "$out" -name '*.img' -o -name '*.partial'
        echo "left: $(du -sk "$out" | cut -f1)"
        code=0; "$@" --format vmdk || code=$?
        echo "other: $code"
        mount -o remount,size=1g "$out"
        "$@"
        echo "second: $?"; cat "$out/SHA256SUMS""#,
    );
    assert_says(
        &printed,
        &["first: 7\nleft: ", "other: 7\n", "second: 0\n", reference()],
    );
    let no_room = format!("not enough space for the images in {}", case.out.display());
    let told: Vec<&str> = printed
        .lines()
        .filter(|line| line.contains(&no_room))
        .collect();
    assert_eq!(told.len(), 2, "{printed}");
    assert!(told[0].contains("they need"), "{printed}");
    assert!(
        told.iter().all(|line| line.ends_with(" are free")),
        "{printed}"
    );
}

#[test]
fn read_only_store_serves_existing_results() {
    let case = Case::new();
    cloned_store(&case.store, |_| false);
    let read_only = r#"store=$1 out=$2; shift 2
        mount --bind "$store" "$store"
        mount -o remount,bind,ro "$store"
        code=0; "$@" || code=$?
        echo "ended: $code""#;
    let printed = case.script(read_only);
    assert_says(&printed, &["ended: 0\n"]);
    assert_eq!(sums(&case.out), reference());

    let case = Case::with_etcd();
    let printed = case.script(read_only);
    assert_says(&printed, &["ended: 7\n", "is read-only", "--store"]);
    assert_nothing_written(&case.out);
    case.assert_sound();
}

#[test]
fn reports_a_read_only_output_directory() {
    let case = Case::new();
    cloned_store(&case.store, |_| false);
    let printed = case.script(
        r#"store=$1 out=$2; shift 2
        mkdir "$out"
        mount --bind "$out" "$out"
        mount -o remount,bind,ro "$out"
        code=0; "$@" || code=$?
        echo "ended: $code""#,
    );
    assert_says(
        &printed,
        &["ended: 7\n", "--out", case.out.to_str().unwrap()],
    );
    assert!(files_below(&case.out).is_empty());
    case.assert_sound();
}

#[test]
fn concurrent_builds_share_store_and_output() {
    let case = Case::with_etcd();
    let builds = [case.spawn(), case.spawn()];
    for mut build in builds {
        assert!(build.wait().unwrap().success());
    }
    assert_eq!(sums(&case.out), reference());
    case.assert_sound();
}

/// Spawns a process that holds the given step locks, like a running build, until its stdin is
/// closed.
fn hold(locks: &[PathBuf]) -> Child {
    let script = "for lock; do exec {file}>>\"$lock\"; flock $file; done; echo held; cat";
    let mut holder = Command::new("bash")
        .args(["-ec", script, "hold"])
        .args(locks)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut printed = String::new();
    BufReader::new(holder.stdout.as_mut().unwrap())
        .read_line(&mut printed)
        .unwrap();
    assert_eq!(printed, "held\n");
    holder
}

/// Two builds waiting on each other's steps must not deadlock. Steps that don't depend on a locked
/// one still run, even with a single job.
#[test]
fn waiting_for_a_locked_step_does_not_block_other_steps() {
    let case = Case::new();
    cloned_store(&case.store, |what| {
        ["unpack:", "base-layer:", "boot:"]
            .iter()
            .any(|kind| what.starts_with(kind))
    });
    // Lock the most expensive package, which is scheduled first. That is the kernel itself, whose
    // name includes a version number.
    let is_kernel = |result: &PathBuf| {
        let what = what(result);
        let kernel = what.strip_prefix("unpack:linux-image-");
        kernel.is_some_and(|version| version.starts_with(|first: char| first.is_ascii_digit()))
    };
    let locks: Vec<PathBuf> = files_below(&shared_store().join("results/unpack"))
        .iter()
        .filter(|result| is_kernel(result))
        .map(|result| {
            let key = result.file_name().unwrap().to_string_lossy();
            case.store.join(format!("locks/unpack-{key}"))
        })
        .collect();
    fs_err::create_dir_all(case.store.join("locks")).unwrap();
    let mut holder = hold(&locks);
    let mut build = case.build();
    let mut build = build.args(["--quiet", "--jobs", "1"]).spawn().unwrap();

    let packages = packages(&case.recipe.with_extension("lock")).len();
    let unpacked = case.store.join("results/unpack");
    let deadline = Deadline::after_secs(120);
    while files_below(&unpacked).len() < packages - 1 {
        let there = files_below(&unpacked).len();
        if deadline.has_passed() {
            let _ = build.kill();
            panic!("only {there} of {packages} packages were unpacked");
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    assert!(build.try_wait().unwrap().is_none(), "nobody waited");
    assert!(!files_below(&unpacked).iter().any(is_kernel));
    assert!(!case.out.join("SHA256SUMS").exists());

    drop(holder.stdin.take());
    assert!(holder.wait().unwrap().success());
    assert!(build.wait().unwrap().success());
    assert_eq!(files_below(&unpacked).len(), packages);
    assert_eq!(sums(&case.out), reference());
}

/// Event names of the phases of a build into an empty store, in order. Fetching is covered by the
/// test for interrupted downloads, and etcd is already compiled here.
const PHASES: [&str; 4] = [
    "unpacking packages",
    "writing the base layer",
    "building the boot files",
    "writing images",
];

/// The outcome of a build that was signalled during a phase.
struct Interrupted {
    status: ExitStatus,
    /// Whether the build reported the phase as finished, either before or after the signal arrived.
    over: bool,
}

impl Case {
    /// Starts a build and sends it a signal `after` milliseconds into `phase`. Panics if the build
    /// never reaches that phase or has already exited.
    #[track_caller]
    fn interrupt(&self, phase: &str, after: u64, signal_name: &str) -> Interrupted {
        let mut command = self.build();
        let command = command.arg("--json").stdout(Stdio::null());
        let mut build = command.stderr(Stdio::piped()).spawn().unwrap();
        let mut events = BufReader::new(build.stderr.take().unwrap())
            .lines()
            .map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap()["data"].clone());
        let id = events
            .find(|event| event["event"] == "started" && event["what"] == phase)
            .unwrap_or_else(|| panic!("the build ended before {phase:?}"))["id"]
            .clone();
        std::thread::sleep(Duration::from_millis(after));
        assert_eq!(build.try_wait().unwrap(), None, "ended by itself: {phase}");
        signal(&build, signal_name);
        let over = events.any(|event| event["event"] == "finished" && event["id"] == id);
        Interrupted {
            status: build.wait().unwrap(),
            over,
        }
    }

    /// Asserts that every `.img` file is complete, and that the checksum file, which is written
    /// last, doesn't exist.
    #[track_caller]
    fn assert_nothing_half_written(&self) {
        for image in files_below(&self.out) {
            if image
                .extension()
                .is_some_and(|extension| extension == "img")
            {
                let sum = crate::support::fixtures::inputs::sha256(&image);
                assert!(
                    reference().contains(&sum),
                    "{} is not whole",
                    image.display()
                );
            }
        }
        assert!(!self.out.join("SHA256SUMS").exists());
    }
}

#[test]
fn ctrl_c_leaves_nothing_half_written() {
    let case = Case::with_etcd();
    for phase in PHASES {
        let interrupted = case.interrupt(phase, 0, "INT");
        assert_eq!(interrupted.status.code(), Some(130), "{phase}");
        assert_nothing_partial(&case.out);
        case.assert_nothing_half_written();
    }
    case.assert_sound();
}

/// Each kill must arrive while its phase is in progress.
#[test]
fn kill_9_in_any_phase_leaves_a_consistent_store() {
    let case = Case::with_etcd();
    let temporary = case.store.join("tmp");
    let mut left_something = Vec::new();
    for phase in PHASES {
        let killed = case.interrupt(phase, 0, "KILL");
        assert_eq!(killed.status.signal(), Some(9), "{phase}");
        assert!(!killed.over, "the kill came too late for {phase:?}");
        case.assert_nothing_half_written();
        if !files_below(&temporary).is_empty() {
            left_something.push(phase);
        }
    }
    assert!(
        !left_something.is_empty(),
        "no kill hit a file being written"
    );
    case.assert_sound();
    let left: Vec<PathBuf> = files_below(&temporary);
    assert!(left.is_empty(), "the dead left {left:?}");
}

/// Kills the build while it writes an image, which is the shortest phase.
#[test]
fn recovers_from_kill_9_while_writing_images() {
    let case = Case::new();
    cloned_store(&case.store, |_| false);
    let mut under_way = 0;
    for after in [0, 10, 20, 40, 80] {
        let killed = case.interrupt("writing images", after, "KILL");
        assert_eq!(killed.status.signal(), Some(9), "after {after} ms");
        case.assert_nothing_half_written();
        let written = files_below(&case.out);
        let partial = |file: &&PathBuf| file.to_string_lossy().ends_with(".img.partial");
        if !killed.over && written.iter().any(|file| partial(&file)) {
            under_way += 1;
        }
        fs_err::remove_dir_all(&case.out).unwrap();
    }
    assert!(under_way >= 2, "only {under_way} kills hit an image");
    // Leave the remains of the last kill for the next build.
    case.interrupt("writing images", 10, "KILL");
    case.assert_sound();
}

/// Crash safety depends on ordering. An image is synced before it is renamed, the checksum file
/// follows all images, and the metadata that lets the next build trust them comes last.
#[test]
fn outputs_are_synced_and_renamed_in_order() {
    let case = Case::new();
    cloned_store(&case.store, |_| false);
    let trace = case.dir.path().join("trace");
    let build = case.build();
    let mut traced = Command::new("strace");
    traced.args(["-f", "-qq", "-y", "--seccomp-bpf", "-o"]);
    traced.arg(&trace);
    traced.args(["-e", "trace=fsync,fdatasync,rename,renameat,renameat2"]);
    traced.arg(build.get_program()).args(build.get_args());
    for (name, value) in build.get_envs() {
        match value {
            Some(value) => traced.env(name, value),
            None => traced.env_remove(name),
        };
    }
    must(traced.current_dir(crate::support::repository()));
    assert_eq!(sums(&case.out), reference());

    let trace = fs_err::read_to_string(&trace).unwrap();
    let at = |call: &str, file: &str| {
        let line = |line: &&str| line.contains(call) && line.contains(file);
        trace
            .lines()
            .position(|text| line(&text))
            .unwrap_or_else(|| panic!("no {call} of {file} in:\n{trace}"))
    };
    for name in ["etcd-0.img", "etcd-0.img.bmap"] {
        let partial = format!("/.{name}.partial>");
        let named = at("rename", &format!("/.{name}.partial\""));
        assert!(at("fsync(", &partial) < named, "{trace}");
        assert!(named < at("rename", "/.SHA256SUMS.partial"), "{trace}");
    }
    let sums = at("rename", "/.SHA256SUMS.partial");
    let (notes, state) = (
        at("rename", "/.build.json."),
        at("rename", "/..state.json."),
    );
    assert!(sums < notes && notes < state, "{trace}");
}

fn signal(child: &Child, name: &str) {
    // Ignore errors, since the child may already have exited.
    let kill = format!("kill -{name} {}", child.id());
    let _ = run(Command::new("sh").args(["-c", &kill]));
}

#[test]
fn shared_store_is_intact() {
    reference();
    must(
        imgbuild()
            .args(["store", "verify", "--store"])
            .arg(shared_store()),
    );
}
