//! Tests the sandbox with real processes. This test has a custom `main` because the sandbox
//! re-executes the current binary. The same binary also serves as the sandboxed probe.

// Without the test harness, clippy does not recognize this as a test.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod probe;

use imgbuild_base::Events;
use imgbuild_golang::sandbox::{
    Confinement, Mount, MountAccess, Namespaces, Sandbox, SandboxOutput,
};
use nix::libc;
use probe::{INHERITED, Outside};
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use std::net::{TcpListener, UdpSocket};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// User ID for the unprivileged tests.
const NOBODY: u32 = 65534;

fn main() {
    imgbuild_golang::sandbox_main();
    let arguments: Vec<String> = std::env::args().collect();
    match arguments.get(1).map(String::as_str) {
        Some("probe") => return probe::probe(&arguments[2..]),
        Some("unprivileged") => return confined_everywhere(Path::new(&arguments[2])),
        Some("sleeper") => return sleeper(Path::new(&arguments[2])),
        Some("container") => return in_a_container(Path::new(&arguments[2])),
        Some("--list") => return,
        _ => {}
    }
    let tests: [(&str, fn()); 5] = [
        ("confined", confined),
        ("confined_without_privilege", confined_without_privilege),
        ("failures_are_told", failures_are_told),
        (
            "refusal_names_container_options",
            refusal_names_container_options,
        ),
        ("dies_with_its_parent", dies_with_its_parent),
    ];
    for (name, test) in tests {
        test();
        println!("test {name} ... ok");
    }
}

/// Returns default targets for the probe. Nothing listens on them until a test sets that up.
fn outside(dir: &Path) -> Outside {
    Outside {
        port: 1,
        scratch: "{scratch}".to_owned(),
        secret: dir.join("secret"),
        socket: dir.join("socket"),
        process: std::process::id(),
        seconds: 0,
    }
}

/// Builds a sandbox for the probe, creating a scratch directory, a root and a secret in `dir`.
fn sandbox(dir: &Path, outside: &Outside, namespaces: Namespaces) -> Sandbox {
    let (scratch, root) = (dir.join("scratch"), dir.join("root"));
    for new in [&scratch, &root] {
        fs_err::create_dir_all(new).unwrap();
    }
    fs_err::write(&outside.secret, "secret").unwrap();
    let mode = std::fs::Permissions::from_mode(0o600);
    fs_err::set_permissions(&outside.secret, mode).unwrap();
    let mount = |name: &str, host: PathBuf, inside: &str, access| Mount {
        name: name.to_owned(),
        host,
        inside: inside.into(),
        access,
    };
    let mut mounts = vec![
        mount(
            "probe",
            std::env::current_exe().unwrap(),
            "/probe",
            MountAccess::Read,
        ),
        mount("scratch", scratch, "/scratch", MountAccess::Write),
    ];
    // Libraries needed by a dynamically linked program.
    for dir in ["/lib", "/lib64", "/usr/lib"] {
        if Path::new(dir).exists() {
            mounts.push(mount(dir, dir.into(), dir, MountAccess::Read));
        }
    }
    let home = nix::unistd::User::from_uid(nix::unistd::geteuid())
        .unwrap()
        .map_or_else(|| "/root".into(), |user| user.dir);
    Sandbox {
        mounts,
        root,
        env: vec![
            ("GIVEN".to_owned(), "{scratch}".to_owned()),
            ("USERS_HOME".to_owned(), home.display().to_string()),
        ],
        argv: ["{probe}", "probe"]
            .map(str::to_owned)
            .into_iter()
            .chain(outside.to_arguments())
            .collect(),
        cwd: "{scratch}".to_owned(),
        namespaces,
    }
}

/// Runs the probe with a listener on every socket that it tries, and a target process for it to
/// signal.
fn run(dir: &Path, namespaces: Namespaces) -> (SandboxOutput, String) {
    let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = tcp.local_addr().unwrap().port();
    let udp = UdpSocket::bind(("127.0.0.1", port)).unwrap();
    udp.set_read_timeout(Some(Duration::from_millis(200)))
        .unwrap();
    let name = SocketAddr::from_abstract_name(port.to_string()).unwrap();
    let _abstract = UnixListener::bind_addr(&name).unwrap();
    let mut process = Command::new("sleep").arg("600").spawn().unwrap();
    let outside = Outside {
        port,
        process: process.id(),
        ..outside(dir)
    };
    let _ = fs_err::remove_file(&outside.socket);
    let _socket = UnixListener::bind(&outside.socket).unwrap();

    let sandbox = sandbox(dir, &outside, namespaces);
    leave_open(&outside.secret);
    let output = sandbox.run(&Events::none()).unwrap();
    let text = String::from_utf8(output.stdout.clone()).unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{text}{stderr}");

    assert!(udp.recv_from(&mut [0; 16]).is_err(), "a packet got out");
    assert_eq!(process.try_wait().unwrap(), None, "a signal got out");
    process.kill().unwrap();
    process.wait().unwrap();
    let mode = fs_err::metadata(&outside.secret).unwrap().permissions();
    assert_eq!(mode.mode() & 0o777, 0o600);
    assert!(!Path::new("/tmp/imgbuild-escaped").exists());
    fs_err::remove_file(dir.join("scratch/made")).unwrap();
    (output, text)
}

/// Opens a file on a descriptor that child processes inherit.
#[allow(unsafe_code)]
fn leave_open(path: &Path) {
    let file = fs_err::File::open(path).unwrap();
    // SAFETY: this program does not use the descriptor for anything else.
    let copied = unsafe { libc::dup2(std::os::fd::AsRawFd::as_raw_fd(&file), INHERITED) };
    assert_eq!(copied, INHERITED);
}

/// Asserts that the probe could do what it needs and nothing else, in any confinement mode.
fn assert_confined(text: &str) {
    const CAN: [&str; 7] = [
        "pair",
        "scratch",
        "fchmod",
        "null",
        "own-threads",
        "own-limits",
        "given",
    ];
    for line in text.lines() {
        let (what, can) = line.split_once('=').unwrap();
        if !matches!(what, "pid1" | "uid") {
            assert_eq!(can, CAN.contains(&what).to_string(), "{what} in:\n{text}");
        }
    }
    assert!(text.lines().count() > 34, "{text}");
}

/// Tests both modes as the current user: namespaces, as far as the host allows, and landlock only.
fn confined_everywhere(dir: &Path) {
    let (output, text) = run(dir, Namespaces::Try);
    assert_confined(&text);
    match output.confinement {
        Confinement::Namespaces { filter, .. } => {
            for line in ["pid1=true", "uid=1000"] {
                assert!(
                    text.lines().any(|found| found == line),
                    "no {line} in:\n{text}"
                );
            }
            assert!(filter);
            assert_eq!(output.confinement.warning(), None);
        }
        Confinement::Landlock { .. } => assert!(output.confinement.warning().is_some()),
    }
    println!("confined by {}", output.confinement);

    let (output, text) = run(dir, Namespaces::Avoid);
    assert_confined(&text);
    assert!(text.contains("pid1=false"), "{text}");
    assert_eq!(output.confinement, Confinement::Landlock { filter: true });
    let warning = output.confinement.warning().unwrap();
    assert!(warning.contains("denies user namespaces"), "{warning}");
    println!("confined by {}", output.confinement);
}

fn confined() {
    let dir = tempfile::tempdir().unwrap();
    let status = Command::new("/proc/self/exe")
        .arg("unprivileged")
        .arg(dir.path())
        .env("GOFLAGS", "-bogus")
        .status()
        .unwrap();
    assert!(status.success());
}

/// Repeats the test as an unprivileged user. Equivalent to [`confined`] unless the tests run as
/// root.
fn confined_without_privilege() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new("/proc/self/exe");
    command.arg("unprivileged").arg(dir.path());
    if nix::unistd::geteuid().is_root() {
        std::os::unix::fs::chown(dir.path(), Some(NOBODY), Some(NOBODY)).unwrap();
        command.uid(NOBODY).gid(NOBODY);
    }
    assert!(command.status().unwrap().success());
}

fn failures_are_told() {
    let dir = tempfile::tempdir().unwrap();
    let good = sandbox(dir.path(), &outside(dir.path()), Namespaces::Try);

    let mut missing = good.clone();
    missing.argv[0] = "{scratch}/no-such-program".to_owned();
    let error = missing.run(&Events::none()).unwrap_err().to_string();
    assert!(error.contains("no-such-program"), "{error}");

    let mut missing = good.clone();
    missing.mounts[1].host = "/no/such/input".into();
    let error = missing.run(&Events::none()).unwrap_err().to_string();
    assert!(error.contains("/no/such/input"), "{error}");

    // Files in writable mounts cannot be executed.
    let planted = dir.path().join("scratch/planted");
    fs_err::copy(std::env::current_exe().unwrap(), planted).unwrap();
    let mut planted = good.clone();
    planted.argv[0] = "{scratch}/planted".to_owned();
    planted.namespaces = Namespaces::Avoid;
    let error = planted.run(&Events::none()).unwrap_err().to_string();
    assert!(error.contains("ermission"), "{error}");

    let mut failing = good;
    failing.argv.truncate(2);
    let output = failing.run(&Events::none()).unwrap();
    assert_eq!(output.status.code(), Some(101));
    assert!(String::from_utf8_lossy(&output.stderr).contains("bad probe arguments"));
}

fn refusal_names_container_options() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new("/proc/self/exe");
    command.arg("container").arg(dir.path());
    assert!(command.status().unwrap().success());
}

/// Makes a system call fail in this process and its children.
fn deny(call: libc::c_long, errno: i32) {
    let filter = SeccompFilter::new(
        [(call, Vec::new())].into(),
        SeccompAction::Allow,
        SeccompAction::Errno(errno.unsigned_abs()),
        std::env::consts::ARCH.try_into().unwrap(),
    );
    seccompiler::apply_filter(&BpfProgram::try_from(filter.unwrap()).unwrap()).unwrap();
}

fn in_a_container(dir: &Path) {
    let sandbox = sandbox(dir, &outside(dir), Namespaces::Try);
    let made = dir.join("scratch/made");

    // Simulate Docker's default without CAP_SYS_ADMIN (moby/profiles, seccomp/default.json).
    deny(libc::SYS_unshare, libc::EPERM);
    let output = sandbox.run(&Events::none()).unwrap();
    assert_eq!(output.confinement, Confinement::Landlock { filter: true });
    fs_err::remove_file(&made).unwrap();

    // Simulate a kernel without CONFIG_SECURITY_LANDLOCK (kernel/sys_ni.c).
    deny(libc::SYS_landlock_create_ruleset, libc::ENOSYS);
    let error = sandbox.run(&Events::none()).unwrap_err();
    assert!(error.to_string().contains("cannot sandbox"), "{error}");
    let hint = error.class().hint.unwrap();
    for remedy in [
        "--security-opt seccomp=unconfined --security-opt apparmor=unconfined",
        "user.max_user_namespaces",
        "etcd.source = \"release\"",
    ] {
        assert!(hint.contains(remedy), "{hint}");
    }
    assert!(!made.exists(), "the program ran unconfined");
}

/// Acts as the parent process that the test kills.
fn sleeper(dir: &Path) {
    let outside = Outside {
        seconds: 600,
        ..outside(dir)
    };
    sandbox(dir, &outside, Namespaces::Try)
        .run(&Events::none())
        .unwrap();
}

fn dies_with_its_parent() {
    let dir = tempfile::tempdir().unwrap();
    let mut parent = Command::new("/proc/self/exe")
        .arg("sleeper")
        .arg(dir.path())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let made = dir.path().join("scratch/made");
    let secret = dir.path().join("secret").display().to_string();
    until("the probe runs", || {
        made.exists() && processes_with(&secret) == 1
    });
    parent.kill().unwrap();
    parent.wait().unwrap();
    until("the probe is gone", || processes_with(&secret) == 0);
}

fn until(what: &str, done: impl Fn() -> bool) {
    let start = Instant::now();
    while !done() {
        assert!(start.elapsed() < Duration::from_secs(30), "never: {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Counts the processes with `text` in their command line.
fn processes_with(text: &str) -> usize {
    fs_err::read_dir("/proc")
        .unwrap()
        .filter_map(|entry| fs_err::read(entry.ok()?.path().join("cmdline")).ok())
        .filter(|line| String::from_utf8_lossy(line).contains(text))
        .count()
}
