//! Runs built nodes as containers, each with its own systemd, at the speed of the host.
//!
//! Everything above the kernel and the initramfs is real, except that layers are unpacked instead of mounted. A power
//! cut loses no cached writes. See `containers/run.sh`.

use crate::support::deadline::Deadline;
use crate::support::nodes::namespaces::in_network_of;
use crate::support::program::hurry;
use crate::support::{extract_boot, imgbuild, must, repository, run, scratch};
use std::ffi::OsStr;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The limit of each wait: a first boot on a busy host.
const TIMEOUT: Duration = Duration::from_mins(10);

/// The disk and memory that nodes see.
#[derive(Clone, Copy)]
pub enum Size {
    Host,
    /// A disk of the image's size. Nothing enforces the memory.
    Image {
        memory_kb: u32,
    },
}

/// Running nodes, stopped on drop.
pub struct Containers {
    dir: tempfile::TempDir,
    /// Stops the nodes when its standard input closes, so they cannot outlive a killed test.
    supervisor: Child,
    nodes: Vec<String>,
    recipe: PathBuf,
    out: PathBuf,
}

impl Containers {
    /// Starts nodes from their raw images in `out`. `gateway` is the bridge's address, such as `10.40.0.1/24`.
    #[track_caller]
    pub fn start(recipe: &Path, out: &Path, gateway: &str, nodes: &[&str]) -> Self {
        Self::start_with_size(Size::Host, recipe, out, gateway, nodes)
    }

    /// Like `start`, for machines with 256 MB.
    #[track_caller]
    pub fn start_small(recipe: &Path, out: &Path, gateway: &str, nodes: &[&str]) -> Self {
        let size = Size::Image { memory_kb: 215_000 };
        Self::start_with_size(size, recipe, out, gateway, nodes)
    }

    #[track_caller]
    pub fn start_with_size(
        size: Size,
        recipe: &Path,
        out: &Path,
        gateway: &str,
        nodes: &[&str],
    ) -> Self {
        let mut supervisor = Command::new("env");
        if let Size::Image { memory_kb } = size {
            supervisor.arg(format!("MEMORY_KB={memory_kb}"));
            supervisor.args(["unshare", "--mount"]);
        }
        supervisor.arg("sh");
        let dir = scratch();
        supervisor.arg(repository().join("tests/support/nodes/containers/run.sh"));
        supervisor.arg(dir.path()).arg(out).arg(gateway).args(nodes);
        let mut containers = Self {
            dir,
            supervisor: supervisor.stdin(Stdio::piped()).spawn().unwrap(),
            nodes: nodes.iter().map(|&node| node.to_owned()).collect(),
            recipe: recipe.to_owned(),
            out: out.to_owned(),
        };
        eventually("the bridge", || {
            assert_eq!(containers.supervisor.try_wait().unwrap(), None);
            read_pid(containers.dir.path())
        });
        containers
    }

    /// Starts another node from its raw image, with the host's size.
    pub fn add(&mut self, node: &str) {
        writeln!(self.supervisor.stdin.as_mut().unwrap(), "{node}").unwrap();
        self.nodes.push(node.to_owned());
    }

    /// Returns a command that runs a host program on the bridge, with the gateway's address.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let pid = read_pid(self.dir.path()).unwrap();
        let mut command = Command::new("nsenter");
        command.args(["--target", &pid, "--net", "--"]).arg(program);
        command
    }

    /// Runs a closure on the bridge.
    pub fn visit<T: Send>(&self, act: impl FnOnce() -> T + Send) -> T {
        in_network_of(&read_pid(self.dir.path()).unwrap(), act)
    }

    /// Like `command`, but in the recipe's directory and with the environment of [`imgbuild`].
    pub fn project_command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = self.command(program);
        command.current_dir(self.recipe.parent().unwrap());
        for (name, value) in imgbuild().get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        command
    }

    /// Returns `imgbuild COMMAND RECIPE WORDS...`, run on the bridge with short pauses.
    pub fn imgbuild(&self, line: &str) -> Command {
        self.imgbuild_with(&[hurry::preload()], line)
    }

    /// Like `imgbuild`, for tests in which time is the subject: crash loops, leases, and services that must settle.
    pub fn imgbuild_in_real_time(&self, line: &str) -> Command {
        self.imgbuild_with(&[], line)
    }

    fn imgbuild_with(&self, variables: &[&str], line: &str) -> Command {
        let mut command = self.project_command("env");
        command.args(variables).arg(imgbuild().get_program());
        let (verb, words) = line.split_once(' ').unwrap_or((line, ""));
        command.arg(verb).arg(&self.recipe).arg("--out");
        command.arg(&self.out).args(words.split_whitespace());
        command
    }

    /// Returns a command that runs a script as a node's root. Waits until the node has started.
    #[track_caller]
    pub fn shell(&self, node: &str, script: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args([
            "--target",
            &self.pid(node),
            "--all",
            "--",
            "/usr/bin/env",
            "-i",
        ]);
        command.arg("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin");
        command.args(["HOME=/root", "sh", "-ec", script]);
        command
    }

    /// Returns the host path of a running node's root directory, for reading.
    #[track_caller]
    pub fn root(&self, node: &str) -> PathBuf {
        format!("/proc/{}/root", self.pid(node)).into()
    }

    #[track_caller]
    pub fn boot_id(&self, node: &str) -> String {
        must(&mut self.shell(node, "cat /proc/sys/kernel/random/boot_id"))
    }

    pub fn admin(&self) -> PathBuf {
        self.out.join("admin")
    }

    /// Cuts a node's power, and waits until its processes are gone.
    #[track_caller]
    pub fn power_off(&self, node: &str) {
        let dir = self.dir.path().join(node);
        fs_err::write(dir.join("off"), "").unwrap();
        eventually("the power cut", || match read_pid(&dir) {
            Ok(pid) => Err(format!("{node} still runs as process {pid}")),
            Err(_) => Ok(()),
        });
    }

    pub fn power_on(&self, node: &str) {
        fs_err::remove_file(self.dir.path().join(node).join("off")).unwrap();
    }

    /// Powers a node off, and replaces its disk with the image that it first started from.
    #[track_caller]
    pub fn replace_disk(&self, node: &str) {
        self.power_off(node);
        fs_err::write(self.dir.path().join(node).join("new"), "").unwrap();
    }

    /// Gives a node that is off the boot partition of `disk`, and keeps its /var.
    #[track_caller]
    pub fn replace_system(&self, node: &str, disk: &Path) {
        let dir = self.dir.path().join(node);
        extract_boot(disk, &dir.join("system"));
        let mut chown = Command::new("chown");
        chown.args(["--recursive", "--reference"]).arg(&dir);
        must(chown.arg(dir.join("system")));
    }

    /// Returns the host path of a node's /var, also while the node is off.
    pub fn var(&self, node: &str) -> PathBuf {
        let dir = self.dir.path().join(node).join("var");
        format!("/proc/{}/root{}", self.supervisor.id(), dir.display()).into()
    }

    /// Enlarges the [`Size::Image`] disk of a node that is off, and its /var, as a hypervisor and the initramfs would.
    #[track_caller]
    pub fn enlarge_disk(&self, node: &str, mib: u32) {
        let script = r#"options=$(findmnt --noheadings --output OPTIONS "$0/var")
            umount "$0/var"
            until [ -z "$(losetup --associated "$0/var.img")" ]; do sleep 0.1; done
            truncate --size "+$1M" "$0/var.img"
            resize2fs -f "$0/var.img"
            mount -o "loop,$options" "$0/var.img" "$0/var""#;
        let mut shell = Command::new("nsenter");
        shell.args(["--mount", "--target", &self.supervisor.id().to_string()]);
        shell.args(["sh", "-euc", script]);
        must(shell.arg(self.dir.path().join(node)).arg(mib.to_string()));
    }

    /// Waits until `status` succeeds.
    #[track_caller]
    pub fn wait_healthy(&self) {
        eventually("a healthy cluster", || output(&mut self.imgbuild("status")));
    }

    /// Waits for the end of a node's boot, and asserts that no unit has failed.
    #[track_caller]
    pub fn wait_running(&self, node: &str) {
        let script = "systemctl is-system-running --wait || { systemctl --failed; false; }";
        must(&mut self.shell(node, script));
    }

    /// Asserts that no node has written data that a reboot would lose.
    #[track_caller]
    pub fn assert_no_data_in_ram(&self) {
        let status = eventually("a healthy cluster", || output(&mut self.imgbuild("status")));
        assert!(!status.contains("data in RAM"), "{status}");
    }

    #[track_caller]
    fn pid(&self, node: &str) -> String {
        eventually("a running node", || read_pid(&self.dir.path().join(node)))
    }

    fn print_journals(&self) {
        for node in &self.nodes {
            if read_pid(&self.dir.path().join(node)).is_ok() {
                let journal = output(&mut self.shell(node, "journalctl -T etcd -n 150"));
                eprintln!("{node}:\n{}", journal.unwrap_or_else(|error| error));
            }
        }
    }
}

impl Drop for Containers {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_journals();
        }
        // This closes its standard input first.
        let _ = self.supervisor.wait();
        let usage = fs_err::read_to_string(self.dir.path().join("usage"));
        eprint!("{}", usage.unwrap_or_default());
    }
}

fn read_pid(dir: &Path) -> Result<String, String> {
    let text = fs_err::read_to_string(dir.join("pid")).map_err(|error| error.to_string())?;
    let pid = text.strip_suffix('\n').ok_or("incomplete PID file")?;
    Ok(pid.to_owned())
}

/// Returns a command's standard output, or all that it printed if it fails.
#[track_caller]
pub fn output(command: &mut Command) -> Result<String, String> {
    let output = run(command);
    let printed = String::from_utf8_lossy_owned(output.stdout);
    if output.status.success() {
        Ok(printed)
    } else {
        Err(printed + &*String::from_utf8_lossy(&output.stderr))
    }
}

/// Repeats `attempt`, less and less often, until it succeeds.
#[track_caller]
pub fn eventually<T>(what: &str, mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let deadline = Deadline::after(TIMEOUT);
    let mut pause = Duration::from_millis(250);
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(error) => assert!(
                !deadline.has_passed(),
                "timed out waiting for {what}: {error}"
            ),
        }
        std::thread::sleep(pause);
        pause = (pause * 2).min(Duration::from_secs(5));
    }
}
