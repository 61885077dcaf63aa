//! Runs the nodes of vm-3node or a similar recipe in namespaces instead of VMs. They start within
//! seconds, and commands such as `imgbuild deploy` manage them over ssh. See `namespaces/run.sh`.

use crate::support::deadline::Deadline;
use crate::support::nodes::client::{Client, ClientLimits};
use crate::support::program::hurry;
use crate::support::{etcd_binaries, extract_boot, imgbuild, must, repository, run, scratch};
use nix::sched::{CloneFlags, setns};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// Node names and addresses from the recipe.
pub const NODES: [(&str, &str); 3] = [
    ("etcd-0", "10.40.0.10"),
    ("etcd-1", "10.40.0.11"),
    ("etcd-2", "10.40.0.12"),
];

/// Runs a closure in the network namespace of a process.
pub fn in_network_of<T: Send>(pid: &str, act: impl FnOnce() -> T + Send) -> T {
    let network = fs_err::File::open(format!("/proc/{pid}/ns/net")).unwrap();
    std::thread::scope(|scope| {
        // Only this thread and the threads it spawns enter the namespace.
        let visitor = scope.spawn(move || {
            setns(network, CloneFlags::CLONE_NEWNET).unwrap();
            act()
        });
        visitor.join().unwrap()
    })
}

/// Running nodes, stopped on drop.
pub struct Machines {
    dir: tempfile::TempDir,
    /// The process that keeps the namespaces alive.
    holder: Child,
    recipe: PathBuf,
    out: PathBuf,
}

impl Machines {
    /// Starts the first `count` nodes of a recipe from the images in `out`, and waits until they
    /// are healthy.
    #[track_caller]
    pub fn start(recipe: &Path, out: &Path, count: usize) -> Self {
        Self::start_nodes(recipe, out, &NODES[..count])
    }

    /// Like `start`, but for nodes with the given names and addresses.
    #[track_caller]
    pub fn start_nodes(recipe: &Path, out: &Path, nodes: &[(&str, &str)]) -> Self {
        let machines = Self::set_up(scratch(), recipe, out, nodes);
        machines.wait();
        machines
    }

    /// Like `start_nodes`, for systems with security flaws, which `status` does not accept.
    #[track_caller]
    pub fn start_flawed(recipe: &Path, out: &Path, nodes: &[(&str, &str)]) -> Self {
        let machines = Self::set_up(scratch(), recipe, out, nodes);
        machines.wait_despite_flaws();
        machines
    }

    /// Starts all three nodes, each with `uefi` or `bios`, and shortens the pauses of their scripts.
    /// Does not wait for etcd.
    #[track_caller]
    pub fn start_in_a_hurry(recipe: &Path, images: &Path, firmware: [&str; 3]) -> Self {
        let dir = scratch();
        fs_err::write(dir.path().join("hurry"), "").unwrap();
        for ((name, _), firmware) in NODES.into_iter().zip(firmware) {
            fs_err::create_dir(dir.path().join(name)).unwrap();
            fs_err::write(
                dir.path().join(name).join("firmware"),
                format!("{firmware}\n"),
            )
            .unwrap();
        }
        let mut machines = Self::set_up(dir, recipe, images, &NODES);
        machines.out = recipe.with_file_name("out");
        machines
    }

    /// Starts one node with `firmware` and the files in `programs`, as `node.sh` describes them, and
    /// waits until it is healthy.
    #[track_caller]
    pub fn start_with_programs(
        recipe: &Path,
        out: &Path,
        node: (&str, &str),
        firmware: &str,
        programs: &Path,
    ) -> Self {
        let dir = scratch();
        let own = dir.path().join(node.0);
        fs_err::create_dir(&own).unwrap();
        fs_err::write(own.join("firmware"), format!("{firmware}\n")).unwrap();
        fs_err::os::unix::fs::symlink(programs, own.join("programs")).unwrap();
        let machines = Self::set_up(dir, recipe, out, &[node]);
        machines.wait();
        machines
    }

    /// Sets up all three nodes without starting any.
    #[track_caller]
    pub fn switched_off(recipe: &Path, out: &Path) -> Self {
        let dir = scratch();
        for (name, _) in NODES {
            fs_err::create_dir(dir.path().join(name)).unwrap();
            fs_err::write(dir.path().join(name).join("off"), "").unwrap();
        }
        Self::set_up(dir, recipe, out, &NODES)
    }

    #[track_caller]
    fn set_up(dir: tempfile::TempDir, recipe: &Path, out: &Path, nodes: &[(&str, &str)]) -> Self {
        let mut holder = Command::new("unshare");
        holder.args(["--net", "--mount", "--pid", "--fork", "--kill-child"]);
        holder.args(["--mount-proc", "sh"]);
        holder.arg(repository().join("tests/support/nodes/namespaces/run.sh"));
        holder.arg(dir.path()).arg("10.40.0.1");
        for (name, address) in nodes {
            let boot = dir.path().join(format!("{name}.boot"));
            extract_boot(&out.join(format!("{name}.img")), &boot);
            holder.arg(format!("{name}={address}={}", boot.display()));
        }
        let holder = holder.stdin(Stdio::null()).spawn().unwrap();
        let machines = Self {
            dir,
            holder,
            recipe: recipe.to_owned(),
            out: out.to_owned(),
        };
        let deadline = Deadline::after_secs(300);
        while !machines.dir.path().join("ready").exists() {
            assert!(!deadline.has_passed(), "the nodes do not start");
            std::thread::sleep(Duration::from_millis(100));
        }
        machines
    }

    /// Returns a command that runs `program` in the nodes' network namespace.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let inside = self.inside();
        let mut command = Command::new(&inside[0]);
        command.args(&inside[1..]).arg(program);
        command
    }

    /// Returns a command that runs a host program in a node's network namespace, so that it
    /// connects from the node's address.
    pub fn command_from(&self, node: &str, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        command.args([
            "--target",
            &self.init_pid(),
            "--mount",
            "--pid",
            "--",
            "nsenter",
        ]);
        command.arg(format!("--net=/run/netns/{node}")).arg(program);
        command
    }

    /// Returns a command that runs a shell script on `node` as `account`.
    pub fn shell(&self, node: &str, account: &str, script: &str) -> Command {
        let passwd = fs_err::read_to_string(self.root(node).join("etc/passwd")).unwrap();
        let fields = passwd
            .lines()
            .map(|line| line.split(':').collect::<Vec<_>>())
            .find(|fields| fields[0] == account)
            .unwrap();
        let mut command = self.command_from(node, "chroot");
        command
            .arg(format!("--userspec=+{}:+{}", fields[2], fields[3]))
            .arg("--groups=")
            .arg(self.dir.path().join(node).join("root"))
            .args(["/bin/sh", "-c"])
            .arg(format!(
                "export PATH=/usr/local/sbin:/usr/sbin:/usr/bin; {script}"
            ));
        command
    }

    /// Returns the host path of a running node's root directory.
    pub fn root(&self, node: &str) -> PathBuf {
        let dir = self.dir.path().display();
        format!("/proc/{}/root{dir}/{node}/root", self.init_pid()).into()
    }

    /// Returns the command prefix that enters the nodes' network namespace.
    pub fn inside(&self) -> Vec<String> {
        let words = ["nsenter", "--target", &self.init_pid(), "--net", "--"];
        words.map(str::to_owned).into()
    }

    /// Runs a closure in the nodes' network namespace, without spawning a process.
    pub fn visit<T: Send>(&self, act: impl FnOnce() -> T + Send) -> T {
        in_network_of(&self.init_pid(), act)
    }

    /// Returns the PID of the process inside the namespaces, which is the only child of `unshare`.
    fn init_pid(&self) -> String {
        let children = format!("/proc/{0}/task/{0}/children", self.holder.id());
        let children = fs_err::read_to_string(children).unwrap();
        children.trim().to_owned()
    }

    /// Returns `imgbuild COMMAND RECIPE WORDS...`, run in the nodes' network namespace with short pauses.
    pub fn imgbuild(&self, line: &str) -> Command {
        let program = imgbuild();
        let mut command = self.command("env");
        command.arg(hurry::preload()).arg(program.get_program());
        command.current_dir(self.recipe.parent().unwrap());
        for (name, value) in program.get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        let (verb, words) = line.split_once(' ').unwrap_or((line, ""));
        command.arg(verb).arg(&self.recipe).arg("--out");
        command.arg(&self.out).args(words.split_whitespace());
        command
    }

    /// Powers a node off.
    pub fn switch_off(&self, name: &str) {
        fs_err::write(self.dir.path().join(name).join("off"), "").unwrap();
    }

    /// Powers a node back on.
    pub fn switch_on(&self, name: &str) {
        fs_err::remove_file(self.dir.path().join(name).join("off")).unwrap();
    }

    /// Cuts a node's power, and starts it again. The script `systemctl` describes the `fate` of that boot.
    #[track_caller]
    pub fn cycle_power(&self, name: &str, fate: &str) {
        let await_power = |is_on| {
            let deadline = Deadline::after_secs(300);
            while self.is_on(name) != is_on {
                assert!(!deadline.has_passed(), "{name} ignores its switch");
                std::thread::sleep(Duration::from_millis(100));
            }
        };
        self.switch_off(name);
        await_power(false);
        fs_err::write(
            self.dir.path().join(name).join("var/fate"),
            format!("{fate}\n"),
        )
        .unwrap();
        self.switch_on(name);
        await_power(true);
    }

    pub fn is_switched_off(&self, name: &str) -> bool {
        self.dir.path().join(name).join("off").exists()
    }

    /// Whether a node has booted, and has not begun to go down.
    pub fn is_on(&self, name: &str) -> bool {
        self.dir.path().join(name).join("on").exists()
    }

    /// Lets the timer of a node's trial expire: that of the initramfs, or else systemd's.
    pub fn end_trial(&self, name: &str) {
        let script = "if [ -p /run/imgbuild/trial ]; then : >/run/reboot; else sh /run/timer; fi";
        let mut shell = self.command_from(name, "chroot");
        shell.arg(self.dir.path().join(name).join("root"));
        // The reboot may kill it.
        run(shell
            .args(["/bin/sh", "-c", script])
            .env("PATH", "/usr/sbin:/usr/bin"));
    }

    /// Returns a line `NODE OTHER` for each time since the last call that a command has stopped a node
    /// while another was down or on trial.
    pub fn take_risky_stops(&self) -> String {
        let file = self.dir.path().join("stops");
        let stops = fs_err::read_to_string(&file).unwrap_or_default();
        let _ = fs_err::remove_file(file);
        stops
    }

    /// Waits until `status` reports no urgent problems.
    #[track_caller]
    pub fn wait(&self) {
        self.wait_until(|_| false);
    }

    /// Like `wait`, but accepts the problems that only a deploy repairs.
    #[track_caller]
    pub fn wait_despite_flaws(&self) {
        self.wait_until(|report| {
            let findings = Vec::from_iter(report.split("\nnow: ").skip(1));
            let is_flaw = |finding: &&str| finding.contains("\n  `imgbuild deploy ");
            !findings.is_empty() && findings.iter().all(is_flaw)
        });
    }

    /// Like `wait`, but also ends at a report that `is_acceptable`.
    #[track_caller]
    pub fn wait_until(&self, is_acceptable: impl Fn(&str) -> bool) {
        let deadline = Deadline::after_secs(300);
        loop {
            let output = run(&mut self.imgbuild("status"));
            let printed = String::from_utf8_lossy_owned(output.stdout);
            if output.status.success() || is_acceptable(&printed) {
                return;
            }
            assert!(!deadline.has_passed(), "{printed}");
            std::thread::sleep(Duration::from_millis(500));
        }
    }

    /// Returns a curl command that queries a member using the credentials in the `admin` bundle.
    pub fn curl(&self, number: usize, admin: &Path, path: &str) -> Command {
        let mut curl = self.command("curl");
        curl.args(["--silent", "--fail", "--max-time", "20", "--noproxy", "*"]);
        for (option, file) in [
            ("--cacert", "ca.crt"),
            ("--cert", "client.crt"),
            ("--key", "client.key"),
        ] {
            curl.arg(option).arg(admin.join(file));
        }
        curl.arg(format!("https://{}:2379{path}", NODES[number].1));
        curl
    }

    /// Returns the comma-separated client URLs of all members.
    pub fn endpoints(&self) -> String {
        NODES
            .map(|(_, address)| format!("https://{address}:2379"))
            .join(",")
    }

    pub fn admin(&self) -> PathBuf {
        self.out.join("admin")
    }

    /// Starts a client of all members, with the credentials in the bundle `admin`.
    pub fn start_client(&self, admin: &Path, limits: ClientLimits) -> Client {
        // This may download etcd, which is not possible in the nodes' network.
        etcd_binaries();
        self.visit(|| Client::start(admin, &self.endpoints(), limits))
    }

    /// Writes a 1 MB value to a base64-encoded key. Returns whether etcd accepted it.
    pub fn put_large(&self, admin: &Path, key: &str) -> bool {
        let file = self.dir.path().join("value");
        let body = format!(r#"{{"key":"{key}","value":"{}"}}"#, "x".repeat(1_000_000));
        fs_err::write(&file, body).unwrap();
        let mut curl = self.curl(0, admin, "/v3/kv/put");
        let output = run(curl.args(["--data", &format!("@{}", file.display())]));
        output.status.success()
    }

    /// Writes until etcd's quota is exhausted.
    #[track_caller]
    pub fn fill(&self) {
        let is_full = (1000..1100).any(|at| !self.put_large(&self.admin(), &at.to_string()));
        assert!(is_full, "the quota was never reached");
    }

    /// Returns the value of a key.
    #[track_caller]
    pub fn get(&self, key: &str) -> String {
        let printed = must(&mut self.imgbuild(&format!("etcdctl get --print-value-only {key}")));
        printed.trim().to_owned()
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        // Killing the first process tears down all processes and mounts in the namespaces.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
