//! A PC in QEMU. In a private network namespace, its ports are at the node's real address.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{first_nodes, own_recipe};
use crate::support::vm::boot_slots::{self, BootSlot};
use crate::support::{imgbuild, must, scratch, shared_store};
use imgbuild_base::Arch;
use imgbuild_lab::accel::Accelerator;
use std::io::{Read as _, Write as _};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, SystemTime};

pub(super) const ADDRESS: &str = "203.0.113.5";
pub(super) const MAC: &str = "52:54:00:00:00:01";
/// Enough for a boot or an installation without KVM, on a busy host.
const TIMEOUT: Duration = Duration::from_mins(20);

pub(super) struct Pc {
    dir: tempfile::TempDir,
    /// Keeps the namespace alive.
    holder: Child,
    _slot: BootSlot,
}

impl Pc {
    /// Writes the recipe physical.toml with the single node `a`, which gets `node_keys`.
    pub(super) fn new(node_keys: &str) -> Self {
        let dir = scratch();
        let recipe = own_recipe(dir.path(), "physical");
        let text = fs_err::read_to_string(&recipe)
            .unwrap()
            .replace("100.64.0.7", "203.0.113.1");
        fs_err::write(recipe, format!("{}\n{node_keys}\n", first_nodes(&text, 1))).unwrap();
        // QEMU presents connections from 127.0.0.1 as coming from the gateway.
        let script = format!(
            "ip link set lo up; ip route add local {ADDRESS} dev lo src 127.0.0.1; echo; exec cat"
        );
        let mut unshare = Command::new("unshare");
        unshare.args(["--net", "sh", "-ec", &script]);
        let mut holder = unshare
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        holder.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        Self {
            dir,
            holder,
            _slot: boot_slots::machine(),
        }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(super) fn command(&self, program: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--net", "--target", &self.holder.id().to_string(), program]);
        command
            .current_dir(self.dir.path())
            .env("IMGBUILD_STORE", shared_store());
        command
    }

    #[track_caller]
    pub(super) fn sh(&self, script: &str) -> String {
        must(self.command("sh").args(["-ec", script]))
    }

    pub(super) fn imgbuild(&self, arguments: &str) -> Command {
        let mut command = self.command(env!("CARGO_BIN_EXE_imgbuild"));
        command.args(arguments.split_whitespace());
        command
    }

    /// Builds the recipe into `out`. This runs outside the namespace, because it may download.
    #[track_caller]
    pub(super) fn build(&self, options: &[&str]) -> String {
        let mut build = imgbuild();
        build.args(["build", "physical.toml", "--out", "out"]);
        must(build.args(options).current_dir(self.dir.path()))
    }

    /// Returns the time of the last write to each disk.
    pub(super) fn last_writes(&self, disks: &[&str]) -> Vec<SystemTime> {
        let modified = |disk: &&str| {
            fs_err::metadata(self.path(disk))
                .unwrap()
                .modified()
                .unwrap()
        };
        disks.iter().map(modified).collect()
    }

    #[track_caller]
    pub(super) fn assert_equals_flash(&self, disk: &str) {
        self.sh(&format!("truncate --reference {disk} flashed"));
        must(&mut self.imgbuild("flash physical.toml a flashed --yes"));
        self.sh(&format!(
            "qemu-img compare -f raw -F raw {disk} flashed; rm flashed"
        ));
    }

    /// Runs a command in the monitor of the running QEMU.
    #[track_caller]
    pub(super) fn tell_monitor(&self, command: &str) {
        self.sh(&format!(
            "(echo '{command}'; sleep 1) | socat - UNIX-CONNECT:monitor"
        ));
    }

    /// Switches the PC on. Each disk is a file and its device. `arguments` are shell words.
    pub(super) fn start(&self, disks: &[(&str, &str)], arguments: &str) -> Running {
        let cpu = Accelerator::Tcg.cpu_model(Arch::Amd64);
        let [ssh, etcd] =
            [22, 2379].map(|port| format!("hostfwd=tcp:{ADDRESS}:{port}-{ADDRESS}:{port}"));
        let mut line = format!(
            "exec qemu-system-x86_64 -machine q35 -accel tcg -cpu {cpu} -nodefaults -no-reboot -display none \
             -monitor unix:monitor,server=on,wait=off -serial stdio -device qemu-xhci -device e1000,netdev=net,mac={MAC},romfile= \
             -netdev user,id=net,net=203.0.113.0/26,host=203.0.113.1,dhcpstart={ADDRESS},{ssh},{etcd} {arguments}"
        );
        for (file, device) in disks {
            line += &format!(
                " -drive file={file},id={file},format=raw,if=none,cache=unsafe -device {device},drive={file}"
            );
        }
        let log = self.path("console.log");
        let console = fs_err::File::create(&log).unwrap().into_parts().0;
        let mut qemu = self.command("sh");
        qemu.args(["-c", &line])
            .stdin(Stdio::piped())
            .stdout(console);
        Running {
            qemu: qemu.spawn().unwrap(),
            log,
            seen: 0,
        }
    }
}

impl Drop for Pc {
    fn drop(&mut self) {
        // `wait` closes the child's stdin first.
        let _ = self.holder.wait();
    }
}

/// Dropping it cuts the power.
pub(super) struct Running {
    qemu: Child,
    log: PathBuf,
    /// The end of the last expected text on the console.
    seen: usize,
}

impl Running {
    pub(super) fn console(&self) -> String {
        String::from_utf8_lossy(&fs_err::read(&self.log).unwrap()).into_owned()
    }

    pub(super) fn is_off(&mut self) -> bool {
        self.qemu.try_wait().unwrap().is_some()
    }

    #[track_caller]
    pub(super) fn wait_until(&mut self, what: &str, mut condition: impl FnMut(&mut Self) -> bool) {
        let deadline = Deadline::after(TIMEOUT);
        loop {
            let is_over =
                self.is_off() || deadline.has_passed() || self.console().contains("CANNOT");
            if condition(self) {
                return;
            }
            assert!(!is_over, "expected {what}:\n{}", self.console());
            std::thread::sleep(Duration::from_secs(2));
        }
    }

    #[track_caller]
    pub(super) fn expect(&mut self, text: &str) {
        self.wait_until(text, |pc| {
            let found = pc.console()[pc.seen..].find(text);
            pc.seen += found.map_or(0, |at| at + text.len());
            found.is_some()
        });
    }

    pub(super) fn type_line(&mut self, line: &str) {
        writeln!(self.qemu.stdin.as_mut().unwrap(), "{line}").unwrap();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.qemu.kill();
        let _ = self.qemu.wait();
    }
}
