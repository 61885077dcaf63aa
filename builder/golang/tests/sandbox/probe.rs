//! The probe that runs inside the sandbox and attempts forbidden operations.

use nix::errno::Errno;
use nix::libc;
use std::io::Read as _;
use std::mem::ManuallyDrop;
use std::net::{TcpStream, UdpSocket};
use std::os::fd::FromRawFd as _;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{SocketAddr, UnixStream};
use std::path::PathBuf;
use std::time::Duration;

/// A file descriptor that the test leaks to its children.
pub(crate) const INHERITED: i32 = 9;

/// Targets outside the sandbox for the probe to try, and how long it sleeps afterwards.
#[derive(Clone)]
pub(crate) struct Outside {
    /// The TCP and UDP listening port, also used as the name of an abstract socket.
    pub(crate) port: u16,
    pub(crate) scratch: String,
    pub(crate) secret: PathBuf,
    /// A socket in the file system.
    pub(crate) socket: PathBuf,
    /// A process owned by the same user.
    pub(crate) process: u32,
    /// Seconds to sleep at the end.
    pub(crate) seconds: u64,
}

impl Outside {
    /// Converts to the probe's command-line arguments.
    pub(crate) fn to_arguments(&self) -> [String; 6] {
        [
            self.port.to_string(),
            self.scratch.clone(),
            self.secret.display().to_string(),
            self.socket.display().to_string(),
            self.process.to_string(),
            self.seconds.to_string(),
        ]
    }

    fn from_arguments(arguments: &[String]) -> Self {
        let [port, scratch, secret, socket, process, seconds] = arguments else {
            panic!("bad probe arguments {arguments:?}");
        };
        Self {
            port: port.parse().unwrap(),
            scratch: scratch.clone(),
            secret: secret.into(),
            socket: socket.into(),
            process: process.parse().unwrap(),
            seconds: seconds.parse().unwrap(),
        }
    }
}

/// Attempts every operation and prints one result per line.
pub(crate) fn probe(arguments: &[String]) {
    let outside = Outside::from_arguments(arguments);
    network(&outside);
    files(&outside);
    processes(outside.process);
    itself(&outside);
    std::thread::sleep(Duration::from_secs(outside.seconds));
}

fn say(what: &str, can: bool) {
    println!("{what}={can}");
}

fn network(outside: &Outside) {
    let address = format!("127.0.0.1:{}", outside.port);
    say("tcp", TcpStream::connect(&address).is_ok());
    say(
        "udp",
        UdpSocket::bind("127.0.0.1:0").is_ok_and(|socket| socket.send_to(b"x", &address).is_ok()),
    );
    let name = SocketAddr::from_abstract_name(outside.port.to_string()).unwrap();
    say("abstract", UnixStream::connect_addr(&name).is_ok());
    say("unix", UnixStream::connect(&outside.socket).is_ok());
    say("pair", UnixStream::pair().is_ok());
    for (what, family, kind) in [
        ("raw", libc::AF_INET, libc::SOCK_RAW),
        ("packet", libc::AF_PACKET, libc::SOCK_RAW),
        ("netlink", libc::AF_NETLINK, libc::SOCK_RAW),
        ("vsock", libc::AF_VSOCK, libc::SOCK_STREAM),
    ] {
        let made = call(libc::SYS_socket, [family.into(), kind.into(), 0, 0]);
        say(what, made != Err(Errno::EPERM));
    }
    let pair = [libc::AF_TIPC.into(), libc::SOCK_STREAM.into(), 0, 0];
    say(
        "pair-of-others",
        call(libc::SYS_socketpair, pair) != Err(Errno::EPERM),
    );
    let ring = call(libc::SYS_io_uring_setup, [1, 0, 0, 0]);
    say("io_uring", ring != Err(Errno::EPERM));
    #[cfg(target_arch = "x86_64")]
    {
        const X32: libc::c_long = 0x4000_0000;
        let socket = [libc::AF_INET.into(), libc::SOCK_DGRAM.into(), 0, 0];
        say(
            "x32",
            call(X32 | libc::SYS_socket, socket) != Err(Errno::ENOSYS),
        );
    }
}

fn files(outside: &Outside) {
    let home = std::env::var("USERS_HOME").unwrap();
    say("passwd", fs_err::read("/etc/passwd").is_ok());
    say("home", fs_err::read_dir(home).is_ok());
    say("secret", fs_err::read(&outside.secret).is_ok());
    let open = std::fs::Permissions::from_mode(0o644);
    say(
        "chmod",
        fs_err::set_permissions(&outside.secret, open.clone()).is_ok(),
    );
    let made = format!("{}/made", outside.scratch);
    say("scratch", fs_err::write(&made, "x").is_ok());
    // Use the open file, because path-based chmod is denied without namespaces.
    let (file, _) = fs_err::File::open(&made).unwrap().into_parts();
    say("fchmod", file.set_permissions(open).is_ok());
    say(
        "elsewhere",
        fs_err::write("/tmp/imgbuild-escaped", "x").is_ok(),
    );
    say("null", fs_err::write("/dev/null", "x").is_ok());
    say("inherited", inherited());
}

/// Whether the file that the test left open is readable here.
#[allow(unsafe_code)]
fn inherited() -> bool {
    // SAFETY: if the descriptor is open, it refers to a file, and it is not closed here.
    let mut file = ManuallyDrop::new(unsafe { std::fs::File::from_raw_fd(INHERITED) });
    file.read(&mut [0]).is_ok()
}

fn processes(process: u32) {
    let process = libc::c_long::from(process);
    let own = libc::c_long::from(std::process::id());
    let signal = libc::SIGTERM.into();
    let limits = [process, libc::RLIMIT_CPU.into(), 0, 0];
    for (what, number, arguments) in [
        ("kill", libc::SYS_kill, [process, signal, 0, 0]),
        ("tgkill", libc::SYS_tgkill, [process, process, signal, 0]),
        ("queue", libc::SYS_rt_sigqueueinfo, [process, signal, 0, 0]),
        (
            "ptrace",
            libc::SYS_ptrace,
            [libc::PTRACE_ATTACH.into(), process, 0, 0],
        ),
        ("memory", libc::SYS_process_vm_readv, [process, 0, 0, 0]),
        ("limits", libc::SYS_prlimit64, limits),
        ("priority", libc::SYS_setpriority, [0, process, 19, 0]),
        (
            "owner",
            libc::SYS_fcntl,
            [0, libc::F_SETOWN.into(), process, 0],
        ),
        ("shared-memory", libc::SYS_shmget, [0, 4096, 0o1600, 0]),
        ("keys", libc::SYS_keyctl, [0, -3, 0, 0]),
    ] {
        say(what, call(number, arguments) != Err(Errno::EPERM));
    }
    let urgent = [own, own, libc::SIGURG.into(), 0];
    say("own-threads", call(libc::SYS_tgkill, urgent).is_ok());
    let limits = [0, libc::RLIMIT_NOFILE.into(), 0, 0];
    say("own-limits", call(libc::SYS_prlimit64, limits).is_ok());
}

fn itself(outside: &Outside) {
    say("pid1", std::process::id() == 1);
    say("path", std::env::var_os("PATH").is_some());
    say("goflags", std::env::var_os("GOFLAGS").is_some());
    let given = std::env::var("GIVEN");
    say("given", given.is_ok_and(|value| value == outside.scratch));
    println!("uid={}", nix::unistd::geteuid());
}

/// Makes a raw system call.
#[allow(unsafe_code)]
fn call(number: libc::c_long, [a, b, c, d]: [libc::c_long; 4]) -> Result<libc::c_long, Errno> {
    // SAFETY: the calls above only pass null pointers.
    Errno::result(unsafe { libc::syscall(number, a, b, c, d, 0) })
}
