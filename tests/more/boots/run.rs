//! Startup and shutdown of `imgbuild run`, regardless of the state of its VMs.

use crate::support::deadline::Deadline;
use crate::support::program::json_output::message;
use crate::support::tools::browser::Browser;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::processes_naming;
use crate::support::{imgbuild, must, must_fail, repository, scratch};
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

#[test]
fn timeout_reports_how_far_each_node_got() {
    let _turn = boot_slots::machine();
    let (out, temporary) = (scratch(), scratch());
    let output = must_fail(
        run_command(out.path(), temporary.path()).args(["--until", "healthy", "--timeout", "5"]),
        9,
    );
    assert!(output.contains("not healthy after 5 s"), "{output}");
    assert!(output.contains("etcd-0 is"), "{output}");
    assert!(output.contains("consoles are in"), "{output}");
    assert!(out.path().join("consoles/etcd-0.log").exists());
    assert_eq!(
        processes_naming(temporary.path().to_str().unwrap()),
        [""; 0]
    );
    assert_empty(temporary.path());
}

/// The node stays off until it is started from the page, so the test only pays for a moment of
/// booting.
#[test]
fn web_page_and_attached_terminal_control_the_nodes() {
    let _turn = boot_slots::machine();
    let (out, temporary, profile) = (scratch(), scratch(), scratch());
    let mut run = run_command(out.path(), temporary.path());
    run.args(["--web", "--powered-off", "etcd-0"]);
    let mut child = run
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut output = BufReader::new(child.stderr.take().unwrap())
        .lines()
        .map_while(Result::ok);
    let address = output
        .find_map(|line| Some(line.split_once("control it: ")?.1.to_owned()))
        .expect("the page's address is said");
    // Drain the remaining output so that the pipe doesn't fill up.
    std::thread::spawn(move || output.for_each(drop));

    let page = Browser::open(&address, profile.path());
    page.await_text("0 of 1 members are healthy", 30);
    page.click("#start-etcd-0");
    page.await_text("done: start etcd-0", 30);
    page.await_text("starting", 30);
    let text = temporary.path().to_str().unwrap().to_owned();
    assert_eq!(processes_naming(&text).len(), 1, "the node's QEMU");

    let attach = |words: &[&str]| {
        let mut attach = imgbuild();
        attach.args(["run", "vm-1node", "--out"]).arg(out.path());
        attach.arg("--attach").args(words);
        attach
    };
    assert!(must(&mut attach(&["status"])).contains("starting"));
    let mut json = imgbuild();
    json.args(["run", "vm-1node", "--json", "--out"])
        .arg(out.path());
    let answer = message(&must(json.args(["--attach", "console", "etcd-0"])));
    assert_eq!(answer["type"], "answer");
    assert!(must(&mut attach(&["env"])).contains("ETCDCTL_ENDPOINTS=https://127.0.0.1:"));
    let error = must_fail(&mut attach(&["kill", "etcd-7"]), 9);
    assert!(error.contains("no such node: \"etcd-7\""), "{error}");
    page.click("#power-off-etcd-0");
    page.await_text("done: power-off etcd-0", 30);
    assert!(must(&mut attach(&["status"])).contains("off"));
    assert_eq!(processes_naming(&text), [""; 0]);

    // Requests without the full URL are rejected, and quitting removes the file used for attaching.
    let (host, _) = address.trim_end_matches('/').rsplit_once('/').unwrap();
    let mut guess = Command::new("curl");
    guess.args(["--silent", "--fail", "--noproxy", "*", "--data", "quit"]);
    let guessed = guess.arg(format!("{host}/do")).status().unwrap();
    assert_eq!(guessed.code(), Some(22));
    must(&mut attach(&["quit"]));
    assert!(ended(&mut child).success());
    let error = must_fail(&mut attach(&["status"]), 9);
    assert!(error.contains("these images are not running"), "{error}");
}

#[test]
fn ctrl_c_stops_all_processes_and_leaves_no_files() {
    let _turn = boot_slots::machine();
    let (out, temporary) = (scratch(), scratch());
    let mut child = started(out.path(), temporary.path());
    let begun = Instant::now();
    signal(&child, "INT");
    let status = ended(&mut child);
    let took = begun.elapsed();
    assert!(took < Duration::from_secs(10), "it took {took:?}");
    assert!(status.success(), "{status}");
    assert_eq!(
        processes_naming(temporary.path().to_str().unwrap()),
        [""; 0]
    );
    assert_empty(temporary.path());
}

#[test]
fn nothing_outlives_a_killed_run() {
    let _turn = boot_slots::machine();
    let (out, temporary) = (scratch(), scratch());
    let mut child = started(out.path(), temporary.path());
    signal(&child, "KILL");
    ended(&mut child);
    let deadline = Deadline::after_secs(10);
    while !processes_naming(temporary.path().to_str().unwrap()).is_empty() {
        assert!(!deadline.has_passed(), "a QEMU outlived its run");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Returns an `imgbuild run vm-1node` command that keeps its temporary files in `temporary`.
fn run_command(out: &Path, temporary: &Path) -> Command {
    let mut command = imgbuild();
    command
        .args(["run", "vm-1node", "--out"])
        .arg(out)
        .env("TMPDIR", temporary)
        .stdin(Stdio::null());
    command
}

/// Spawns `imgbuild run` and waits for the node's QEMU to start.
#[track_caller]
fn started(out: &Path, temporary: &Path) -> Child {
    let mut child = run_command(out, temporary)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let deadline = Deadline::after_secs(600);
    let text = temporary.to_str().unwrap();
    // The accelerator probe is also a QEMU process. Only the node's has a disk.
    while !processes_naming(text)
        .iter()
        .any(|line| line.contains("disk.img"))
    {
        assert_eq!(child.try_wait().unwrap(), None, "imgbuild run ended");
        assert!(!deadline.has_passed(), "no QEMU was started");
        std::thread::sleep(Duration::from_millis(50));
    }
    assert_eq!(processes_naming(text).len(), 1, "the node's alone");
    child
}

/// Sends a signal to a single process, not to its group.
#[track_caller]
fn signal(child: &Child, name: &str) {
    let id = child.id().to_string();
    must(Command::new("kill").args([&format!("-{name}"), &id]));
}

#[track_caller]
fn ended(child: &mut Child) -> std::process::ExitStatus {
    let deadline = Deadline::after_secs(60);
    loop {
        if let Some(status) = child.try_wait().unwrap() {
            return status;
        }
        assert!(!deadline.has_passed(), "imgbuild run did not end");
        std::thread::sleep(Duration::from_millis(20));
    }
}

#[track_caller]
fn assert_empty(dir: &Path) {
    let left: Vec<_> = fs_err::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name())
        .collect();
    assert!(left.is_empty(), "left behind: {left:?}");
}

#[test]
fn rejects_firmware_that_cannot_boot_the_image() {
    let out = scratch();
    // This lock predates images that support every firmware.
    let recipe = repository().join("tests/released/305cd8f/recipes/kubeadm-3node.toml");
    for (firmware, why) in [
        ("bios", "image.firmware = \"hybrid\""),
        ("secure-boot", "no boot loader that Secure Boot accepts"),
    ] {
        let mut run = imgbuild();
        run.arg("run")
            .arg(&recipe)
            .args(["--quiet", "--allow-expired", "--firmware", firmware]);
        let output = must_fail(run.arg("--out").arg(out.path()), 9);
        assert!(output.contains(why), "{output}");
    }
    let left = fs_err::read_dir(out.path()).unwrap().count();
    assert_eq!(left, 0, "something was built first");
}
