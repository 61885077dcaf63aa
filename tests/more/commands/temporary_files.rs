//! An interrupted command leaves nothing in TMPDIR. `tests/more/boots/run.rs` has the same for `run`.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::small_copy;
use crate::support::fixtures::published::{IMAGE, published};
use crate::support::servers::http::{Manner, Server};
use crate::support::vm::secured_node::shell_in;
use crate::support::{build, imgbuild, scratch, shared_store};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

const SIGNALS: [Signal; 3] = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP];

/// Runs its arguments in a network in which the nodes' addresses are silent.
const SILENT_NETWORK: &str = r#"ip link add near up address 02:00:00:00:00:01 type veth peer name far
    ip link set far up
    ip address add 10.40.0.1/24 dev near
    for last in 10 11 12; do ip neighbour add 10.40.0.$last lladdr 02:00:00:00:00:02 dev near; done
    exec "$@""#;

/// Sends the signal once a path in TMPDIR ends with `awaited`. A command that ends first is started again.
#[track_caller]
fn assert_leaves_nothing(command: &mut Command, awaited: &str, signal: Signal) {
    let (temporary, deadline) = (scratch(), Deadline::after_secs(300));
    command.env("TMPDIR", temporary.path());
    command.stdin(Stdio::null()).stdout(Stdio::null());
    let list = || {
        let mut find = Command::new("find");
        let found = find.arg(temporary.path()).args(["-mindepth", "1"]).output();
        String::from_utf8(found.unwrap().stdout).unwrap()
    };
    loop {
        let mut child = command.spawn().unwrap();
        while child.try_wait().unwrap().is_none() {
            assert!(!deadline.has_passed(), "{command:?} makes no {awaited:?}");
            if list().lines().any(|path| path.ends_with(awaited)) {
                kill(Pid::from_raw(child.id().cast_signed()), signal).unwrap();
                break;
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        let status = child.wait().unwrap();
        if status.code() == Some(130) || signal == Signal::SIGKILL && status.code().is_none() {
            break;
        }
        assert!(!deadline.has_passed(), "{command:?} ends with {status}");
    }
    // A child that has outlived it may delay the removal.
    while !list().is_empty() {
        assert!(
            !deadline.has_passed(),
            "{signal} to {command:?}: {}",
            list()
        );
        std::thread::sleep(Duration::from_millis(50));
    }
}

fn in_silent_network(dir: &Path, line: &str) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--net", "sh", "-ec", SILENT_NETWORK, "sh"]);
    command.arg(imgbuild().get_program()).args(line.split(' '));
    command
        .current_dir(dir)
        .env("IMGBUILD_STORE", shared_store());
    command
}

#[test]
fn commands_for_a_recipe_leave_nothing() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-3node");
    build(
        recipe.to_str().unwrap(),
        &dir.path().join("images/vm-3node"),
    );
    let commit = "git -c user.name=a -c user.email=a@example.org commit --quiet --message first";
    shell_in(
        dir.path(),
        &format!("git init --quiet; git add *.toml *.lock; {commit}"),
    );
    let with_kill = [&SIGNALS[..], &[Signal::SIGKILL]].concat();
    for (line, awaited, signals) in [
        (
            "etcdctl vm-3node.toml watch /app",
            "client.key",
            &with_kill[..],
        ),
        ("logs vm-3node.toml etcd-0", "key.pub", &with_kill),
        ("diff vm-3node.toml", "vm-3node.lock", &with_kill),
        (
            "install vm-3node.toml etcd-0 root@10.40.0.10",
            "",
            &[Signal::SIGINT],
        ),
        ("build vm-3node.toml --check", "", &[Signal::SIGTERM]),
    ] {
        for &signal in signals {
            assert_leaves_nothing(&mut in_silent_network(dir.path(), line), awaited, signal);
        }
    }
}

#[test]
fn verify_leaves_nothing() {
    let release = &published().release;
    let server = Server::start(release);
    server.always(IMAGE, Manner::Stall(1000));
    for signal in SIGNALS {
        assert_leaves_nothing(imgbuild().arg("verify").arg(server.url("")), "", signal);
    }
    let mut rebuild = imgbuild();
    rebuild.arg("verify").arg(release).arg("--rebuild");
    assert_leaves_nothing(&mut rebuild, ".lock", Signal::SIGINT);
}
