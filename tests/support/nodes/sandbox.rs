//! A sandbox that contains only a node's programs, scripts and boot partition. See `sandbox.sh`.

use crate::support::fixtures::inputs::files_below;
use crate::support::nodes::programs::{self, BUSYBOX};
use crate::support::{must, repository, scratch};
use imgbuild_base::Body;
use imgbuild_formats::delta::{BlockIndex, Delta};
use imgbuild_operate::node::NodeState;
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};

pub const AGENT: &str = "/usr/lib/imgbuild/agent";
pub const BOOT: &str = "/run/initramfs/boot";
/// As systemd sets it for services.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin";

const SYSTEMCTL: &str = r#"echo "systemctl $*" >>/run/calls
case "$*" in
    is-system-running) cat /run/system-state ;;
    *--failed*) cat /run/failed-units ;;
    *is-enabled*) exit 4 ;;
esac"#;

/// File contents by relative path.
pub type Files = BTreeMap<String, Vec<u8>>;

pub struct Sandbox {
    /// Keeps the mount namespace alive.
    holder: Child,
    dir: tempfile::TempDir,
    /// The command that [`Self::call`] runs.
    pub agent: String,
}

impl Sandbox {
    pub fn new(boot: &Files) -> Self {
        let dir = scratch();
        fs_err::create_dir(dir.path().join("boot")).unwrap();
        for (path, content) in boot {
            let path = dir.path().join("boot").join(path);
            fs_err::create_dir_all(path.parent().unwrap()).unwrap();
            fs_err::write(path, content).unwrap();
        }
        let mut holder = Command::new("unshare")
            .args(["--mount", "--net", "sh"])
            .arg(repository().join("tests/support/nodes/sandbox.sh"))
            .arg(dir.path())
            .arg(programs::overlays())
            .arg(repository().join("tests/released"))
            .arg(programs::root())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut line = String::new();
        let mut stdout = BufReader::new(holder.stdout.take().unwrap());
        stdout.read_line(&mut line).unwrap();
        assert_eq!(line, "ready\n");
        let agent = AGENT.to_owned();
        let node = Self { holder, dir, agent };
        node.write("/run/system-state", "running\n");
        node.write("/run/failed-units", "");
        node.stub("systemctl", SYSTEMCTL);
        node.stub("systemd-run", r#"echo "systemd-run $*" >>/run/calls"#);
        // The agent hashes at a low priority, which is slow on a busy machine.
        node.stub("setsid", "exec sha256sum");
        node
    }

    /// Creates a sandbox with an empty boot partition.
    pub fn empty() -> Self {
        Self::new(&Files::new())
    }

    /// Replaces a program with a shell script. A relative `name` is in /usr/bin, and also hides
    /// the image's program of that name in other directories.
    pub fn stub(&self, name: &str, script: &str) {
        let mut path = name.to_owned();
        if !name.starts_with('/') {
            path = format!("/usr/bin/{name}");
            for dir in ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin"] {
                let _ = fs_err::remove_file(self.path(&format!("{dir}/{name}")));
            }
        }
        // It may be a link.
        let _ = fs_err::remove_file(self.path(&path));
        // To the sweep of failing commands, a stand-in is a single step.
        self.write(&path, &format!("#!/bin/sh\nunset LD_PRELOAD\n{script}\n"));
        fs_err::set_permissions(self.path(&path), std::fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Copies one of the host's programs with its libraries, and returns the command that runs it.
    pub fn import_program(&self, path: &str) -> String {
        fs_err::create_dir_all(self.path("/opt/host")).unwrap();
        let copy = |file: &str| {
            let target = format!("/opt/host/{}", file.rsplit('/').next().unwrap());
            fs_err::copy(file, self.path(&target)).unwrap();
            target
        };
        for word in must(Command::new("ldd").arg(path)).split_whitespace() {
            if word.starts_with('/') {
                copy(word);
            }
        }
        let program = copy(path);
        format!("/opt/host/ld-linux-x86-64.so.2 --library-path /opt/host {program}")
    }

    fn root(&self) -> PathBuf {
        self.dir.path().join("node/root")
    }

    /// Returns a command that runs its arguments in the sandbox.
    pub fn command(&self) -> Command {
        // To search a changed PATH, std would fork this large process, which is slow.
        let mut command = Command::new("/usr/bin/nsenter");
        command.args([
            "--mount",
            "--net",
            "--target",
            &self.holder.id().to_string(),
        ]);
        let root = self.path("/");
        command.args(["--root", "--wd"].map(|option| format!("{option}={}", root.display())));
        command.env_clear().env("PATH", PATH);
        command
    }

    /// Translates an absolute path in the sandbox into one that this process can access.
    pub fn path(&self, path: &str) -> PathBuf {
        format!(
            "/proc/{}/root{}{path}",
            self.holder.id(),
            self.root().display()
        )
        .into()
    }

    /// Returns the table of all mounts in the sandbox's namespace.
    pub fn mounts(&self) -> String {
        fs_err::read_to_string(format!("/proc/{}/mounts", self.holder.id())).unwrap()
    }

    pub fn read(&self, path: &str) -> String {
        fs_err::read_to_string(self.path(path)).unwrap()
    }

    pub fn write(&self, path: &str, content: &str) {
        let path = self.path(path);
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(path, content).unwrap();
    }

    /// Reads a text file from the boot partition.
    pub fn boot_file(&self, path: &str) -> String {
        self.read(&format!("{BOOT}/{path}"))
    }

    pub fn files(&self, dir: &str) -> Files {
        let dir = self.path(dir);
        files_below(&dir)
            .into_iter()
            .map(|file| {
                let name = file.strip_prefix(&dir).unwrap().display().to_string();
                (name, fs_err::read(file).unwrap())
            })
            .collect()
    }

    /// Returns a command that runs a script, which may also use busybox's grep, sed and so on.
    pub fn script(&self, script: &str) -> Command {
        let mut command = self.command();
        command.env("PATH", format!("{PATH}:{BUSYBOX}"));
        command.args(["sh", "-c", script]);
        command
    }

    /// Runs a script and asserts that it succeeds.
    #[track_caller]
    pub fn sh(&self, script: &str) -> String {
        must(&mut self.script(script))
    }

    /// Runs a script in the boot partition's directory, with the partition writable.
    pub fn edit_boot(&self, script: &str) {
        self.sh(&format!(
            "set -e; mount -o remount,rw {BOOT}; cd {BOOT}; {script}; mount -o remount,ro {BOOT}"
        ));
    }

    /// Calls the agent the way sshd does, prefixed with the `wrapper` command.
    pub fn try_call(&self, wrapper: &[&str], action: &str, input: &[u8]) -> Output {
        let mut child = self
            .command()
            .args(wrapper)
            .arg(&self.agent)
            .env("SSH_ORIGINAL_COMMAND", action)
            .env("SSH_CONNECTION", "127.0.0.1 50000 127.0.0.1 22")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        // The agent may exit without reading its input.
        let _ = child.stdin.take().unwrap().write_all(input);
        child.wait_with_output().unwrap()
    }

    /// Calls the agent and asserts that it succeeds.
    pub fn call(&self, action: &str, input: impl AsRef<[u8]>) -> String {
        let output = self.try_call(&[], action, input.as_ref());
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{} {action}: {stderr}", self.agent);
        String::from_utf8(output.stdout).unwrap()
    }

    /// Stores a file as `store/new` with `match` and `assemble`. Returns the number of bytes sent.
    pub fn send_delta(&self, role: &str, index: &BlockIndex, file: &[u8]) -> usize {
        let body = Body::new(file.to_vec());
        let steps = self.call(&format!("match {role} {}", file.len()), index.to_string());
        let mut input = Vec::new();
        Delta::new(&steps, body.bytes())
            .expect(&steps)
            .read_to_end(&mut input)
            .unwrap();
        self.call(&format!("assemble store/new {}", body.digest()), &input);
        assert!(fs_err::read(self.path(&format!("{BOOT}/store/new"))).unwrap() == file);
        input.len()
    }

    pub fn state(&self) -> NodeState {
        NodeState::parse(&self.call("state", "")).unwrap()
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        // `wait` closes the child's stdin first.
        let _ = self.holder.wait();
    }
}
