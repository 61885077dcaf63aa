//! Multi-process tests: races, killed processes and missing permissions. Each test re-executes this
//! binary with a role to play, so it does not use the test harness.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

use imgbuild_base::{Digest, Event, Events};
use imgbuild_store::{
    ExpectedObject, StepKey, StepKind, StepOutput, StepResult, Store, StoreError,
};
use std::assert_matches;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [part, path] = &arguments[..]
        && let Some(part) = part.strip_prefix("play-")
    {
        return play(part, Path::new(path));
    }
    type Test = (&'static str, fn());
    let tests: [Test; 6] = [
        ("a killed run leaves the store sound", killed),
        ("racing processes build a step once", racing),
        ("a killed builder's lock is free", killed_builder),
        ("a waiting process names the lock's holder", waiting),
        ("a store without rights is read, not written", no_rights),
        ("an object that cannot be read is made again", unreadable),
    ];
    for (name, test) in tests {
        println!("processes: {name} ...");
        test();
    }
    println!("processes: {} passed", tests.len());
}

fn step() -> StepKey {
    StepKey::new(StepKind::new("etcd").unwrap(), Digest::of(b"step"))
}

fn open(path: &Path) -> Store {
    Store::open(path, &Events::none()).unwrap()
}

/// Runs a child process's role. Prints "ready" when the parent can proceed.
fn play(part: &str, path: &Path) {
    let ready = || {
        println!("ready");
        std::io::stdout().flush().unwrap();
    };
    match part {
        "writer" => {
            let store = open(path);
            let mut stream = store.writer().unwrap();
            let mut patched = store.seek_writer().unwrap();
            let mut partial = store.partial_writer(Digest::of(b"whole")).unwrap();
            partial.write_all(b"wh").unwrap();
            partial.flush().unwrap();
            let scratch = store.scratch().unwrap();
            fs_err::write(scratch.path().join("output"), "x").unwrap();
            for piece in 0..u64::MAX {
                stream.write_all(&[b'x'; 100_000]).unwrap();
                patched.write_all(&[b'y'; 100_000]).unwrap();
                if piece == 10 {
                    ready();
                }
            }
        }
        "builder" => {
            let store = open(path);
            let _guard = store.lock(&step(), "etcd").unwrap();
            ready();
            loop {
                std::thread::park();
            }
        }
        "racer" => {
            let store = open(path);
            ready();
            let built = store.realise(&step(), "etcd", || {
                println!("built");
                std::thread::sleep(Duration::from_millis(50));
                let object = store.put(b"etcd")?;
                Ok::<_, StoreError>(StepResult {
                    what: "etcd".to_owned(),
                    outputs: [("out".to_owned(), StepOutput::from(&object))].into(),
                    ..StepResult::default()
                })
            });
            let outputs = built.unwrap().into_result().outputs;
            assert_eq!(outputs["out"].digest, Digest::of(b"etcd"));
        }
        "reader" => {
            let store = open(path);
            assert!(store.is_read_only());
            let content = ExpectedObject {
                digest: Digest::of(b"content"),
                len: None,
                what: "a test",
            };
            let object = store.read(&content).unwrap().unwrap();
            assert_eq!(&object.bytes()[..], b"content");
            let refused = store.put(b"more").unwrap_err();
            assert_matches!(refused, StoreError::ReadOnly { .. });
            let beside = path.with_file_name("another");
            let refused = Store::open(&beside, &Events::none()).unwrap_err();
            assert_matches!(refused, StoreError::Denied { .. });
            assert!(refused.to_string().contains("--store"), "{refused}");
            ready();
        }
        "sufferer" => {
            let store = open(path);
            let object = store.put(b"content").unwrap();
            let none = std::fs::Permissions::from_mode(0o000);
            fs_err::set_permissions(object.path(), none).unwrap();
            let content = ExpectedObject {
                digest: object.digest(),
                len: Some(7),
                what: "a test",
            };
            assert!(store.holds(&content).unwrap(), "its length is right");
            assert_eq!(store.read(&content).unwrap(), None);
            store.put(b"content").unwrap();
            let object = store.read(&content).unwrap().unwrap();
            assert_eq!(&object.bytes()[..], b"content");
            ready();
        }
        other => panic!("there is no part {other:?}"),
    }
}

fn start_as(
    program: &Path,
    part: &str,
    path: &Path,
    uid: Option<u32>,
) -> (Child, BufReader<ChildStdout>) {
    let mut command = Command::new(program);
    command.arg(format!("play-{part}")).arg(path);
    if let Some(uid) = uid {
        command.uid(uid).gid(uid);
    }
    let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut output = BufReader::new(child.stdout.take().unwrap());
    let mut line = String::new();
    output.read_line(&mut line).unwrap();
    assert_eq!(line, "ready\n");
    (child, output)
}

fn start(part: &str, path: &Path) -> (Child, BufReader<ChildStdout>) {
    start_as(&std::env::current_exe().unwrap(), part, path, None)
}

fn names(directory: &Path) -> Vec<PathBuf> {
    let mut all: Vec<_> = fs_err::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    all.sort();
    all
}

fn killed() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store");
    let ours = open(&path);
    let (mut child, _output) = start("writer", &path);
    assert_eq!(names(&path.join("tmp")).len(), 2);
    // Opening the store leaves the files of running processes alone.
    drop(open(&path));
    assert_eq!(names(&path.join("tmp")).len(), 2);
    child.kill().unwrap();
    child.wait().unwrap();

    let store = open(&path);
    assert_eq!(
        names(&path.join("tmp")).len(),
        2,
        "ours twice, the dead one's is gone"
    );
    assert!(names(&path.join("objects")).is_empty());
    assert!(store.verify(false).unwrap().is_sound());
    let mut partial = store.partial_writer(Digest::of(b"whole")).unwrap();
    partial.write_all(b"ole").unwrap();
    partial
        .commit_expecting(Digest::of(b"whole"), Some(5))
        .unwrap();
    drop(ours);
}

fn racing() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store");
    // The store does not exist yet, so they also race to create it.
    let racers: Vec<_> = (0..6)
        .map(|_| {
            let program = std::env::current_exe().unwrap();
            let mut command = Command::new(program);
            command.arg("play-racer").arg(&path).stdout(Stdio::piped());
            command.spawn().unwrap()
        })
        .collect();
    let mut built = 0;
    for racer in racers {
        let output = racer.wait_with_output().unwrap();
        assert!(output.status.success());
        let text = String::from_utf8(output.stdout).unwrap();
        built += text.lines().filter(|line| *line == "built").count();
    }
    assert_eq!(built, 1);
    let store = open(&path);
    assert!(store.verify(false).unwrap().is_sound());
    assert!(store.result(&step()).unwrap().is_some());
    assert_eq!(names(&path.join("tmp")).len(), 1);
}

fn killed_builder() {
    let directory = tempfile::tempdir().unwrap();
    let (mut child, _output) = start("builder", directory.path());
    let store = open(directory.path());
    let refused = store.gc(&imgbuild_store::GcPolicy {
        now: std::time::SystemTime::now(),
        older_than: None,
        max_size: None,
        forget: std::collections::BTreeSet::new(),
        dry_run: false,
    });
    assert_matches!(refused, Err(StoreError::InUse { .. }));
    child.kill().unwrap();
    child.wait().unwrap();
    drop(store.lock(&step(), "etcd").unwrap());
}

fn waiting() {
    let directory = tempfile::tempdir().unwrap();
    let (mut child, _output) = start("builder", directory.path());
    let (sender, notes) = mpsc::channel();
    let events = Events::new(move |event| {
        if let Event::Note(text) = event {
            sender.send(text).unwrap();
        }
    });
    let store = Store::open(directory.path(), &events).unwrap();
    let note = std::thread::scope(|scope| {
        scope.spawn(|| drop(store.lock(&step(), "etcd").unwrap()));
        let note = notes.recv_timeout(Duration::from_mins(1));
        child.kill().unwrap();
        note
    });
    child.wait().unwrap();
    let expected = format!(
        "waiting for another imgbuild process (process {}) to finish etcd",
        child.id()
    );
    assert_eq!(note, Ok(expected));
}

fn no_rights() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store");
    open(&path).put(b"content").unwrap();
    let mode = |path: &Path, mode| {
        fs_err::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
    };
    // Root bypasses permissions, so in that case the child runs as user 65534, which must be able
    // to execute this binary wherever it was built.
    let program = directory.path().join("program");
    fs_err::copy(std::env::current_exe().unwrap(), &program).unwrap();
    mode(&program, 0o755);
    for file in ["gc.lock", "tmp.lock"] {
        mode(&path.join(file), 0o444);
    }
    for directory in names(&path).into_iter().filter(|path| path.is_dir()) {
        mode(&directory, 0o555);
    }
    mode(&path, 0o555);
    mode(directory.path(), 0o555);
    let root = rustix::process::geteuid().is_root();
    let (mut child, mut output) = start_as(&program, "reader", &path, root.then_some(65534));
    let mut rest = String::new();
    output.read_to_string(&mut rest).unwrap();
    assert!(child.wait().unwrap().success());
    // Restore the permissions so that the temporary directory can be removed.
    mode(directory.path(), 0o755);
    mode(&path, 0o755);
    for directory in names(&path).into_iter().filter(|path| path.is_dir()) {
        mode(&directory, 0o755);
    }
}

fn unreadable() {
    let directory = tempfile::tempdir().unwrap();
    let program = directory.path().join("program");
    fs_err::copy(std::env::current_exe().unwrap(), &program).unwrap();
    for (path, mode) in [(program.as_path(), 0o755), (directory.path(), 0o777)] {
        fs_err::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
    }
    // Root can read anything, so in that case the child runs as user 65534.
    let root = rustix::process::geteuid().is_root();
    let store = directory.path().join("store");
    let (mut child, _output) = start_as(&program, "sufferer", &store, root.then_some(65534));
    assert!(child.wait().unwrap().success());
}
