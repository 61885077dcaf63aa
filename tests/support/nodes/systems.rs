//! Nodes in namespaces without an ssh server, whose every step the test takes itself. This lets many
//! nodes update concurrently, and be powered off at critical moments. See `namespaces/node.sh`.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::files_below;
use crate::support::{extract_boot, must, repository, run};
use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

fn node_script() -> PathBuf {
    repository().join("tests/support/nodes/namespaces/node.sh")
}

/// The nodes' shared namespaces: a network that has the router's address, and all mounts.
pub struct Site {
    dir: tempfile::TempDir,
    holder: Child,
    away: AtomicUsize,
    /// Peak number of nodes that were down at once.
    most: AtomicUsize,
}

impl Site {
    /// Creates a network with the given router address.
    pub fn new(dir: tempfile::TempDir, router: &str) -> Self {
        let script = r#"sh "$3" router "$2"; touch "$1"; exec sleep infinity"#;
        let ready = dir.path().join("ready");
        let holder = Command::new("unshare")
            .args([
                "--net",
                "--mount",
                "--pid",
                "--fork",
                "--kill-child",
                "--mount-proc",
            ])
            .args(["sh", "-euc", script, "sh"])
            .arg(&ready)
            .arg(router)
            .arg(node_script())
            .stdin(Stdio::null())
            .spawn()
            .unwrap();
        let deadline = Deadline::after_secs(20);
        while !ready.exists() {
            assert!(!deadline.has_passed(), "no namespaces within 20 s");
            std::thread::sleep(Duration::from_millis(20));
        }
        Self {
            dir,
            holder,
            away: AtomicUsize::new(0),
            most: AtomicUsize::new(0),
        }
    }

    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Returns the PID of the process inside the namespaces, which is the only child of `unshare`.
    fn init_pid(&self) -> u32 {
        let children = format!("/proc/{0}/task/{0}/children", self.holder.id());
        let children = fs_err::read_to_string(children).unwrap();
        children.split_whitespace().next().unwrap().parse().unwrap()
    }

    /// Returns a command that runs `program` in the site's namespaces.
    pub fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        command
            .args(["--target", &self.init_pid().to_string()])
            .args(["--net", "--mount", "--pid", "--"])
            .arg(program);
        command
    }

    /// Like `command`, but with the arguments, directory and environment of `prepared`.
    pub fn inside(&self, prepared: &Command) -> Command {
        let mut command = self.command(prepared.get_program());
        command.args(prepared.get_args());
        if let Some(dir) = prepared.get_current_dir() {
            command.current_dir(dir);
        }
        for (name, value) in prepared.get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        command
    }

    /// Returns the peak number of nodes that were down at once since the last call.
    pub fn peak_nodes_down(&self) -> usize {
        self.most.swap(0, Ordering::SeqCst)
    }

    /// Returns the last lines of each member's log.
    fn logs(&self) -> String {
        let script = "tail -n 3 \"$1\"/*/var/etcd.log";
        must(
            Command::new("sh")
                .args(["-c", script, "sh"])
                .arg(self.path()),
        )
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        // Killing the first process tears down all processes and mounts in the namespaces.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}

/// A node, which may be powered on or off.
pub struct Node<'a> {
    site: &'a Site,
    pub name: String,
    dir: PathBuf,
    pub words: String,
    /// An older update script that the node was built with. Releases replace only the agent.
    pub older: Option<PathBuf>,
    /// Whether the node publishes its health. Its maintenance lock then has the real lifetime.
    pub publishes: bool,
}

/// Timeouts in the update script that would slow down tests, with their replacements.
const TIMEOUT_OVERRIDES: [(&str, &str); 4] = [
    ("\nTRIAL=900\n", "\nTRIAL=10\n"),
    ("\nRESTARTS=600\n", "\nRESTARTS=2\n"),
    ("\nPAUSE=15\n", "\nPAUSE=1\n"),
    ("\nSILENCE=60\n", "\nSILENCE=2\n"),
];

impl<'a> Node<'a> {
    /// Creates a never-booted node from its image and connects it to the network.
    pub fn new(site: &'a Site, name: &str, address: &str, image: &Path) -> Self {
        let dir = site.path().join(name);
        extract_boot(image, &dir.join("card"));
        let mut plug = site.command("sh");
        plug.arg(node_script()).arg("plug").arg(&dir);
        must(plug.arg(address).arg(dir.join("card")));
        fs_err::remove_dir_all(dir.join("card")).unwrap();
        Self {
            site,
            name: name.to_owned(),
            dir,
            words: String::new(),
            older: None,
            publishes: false,
        }
    }

    /// Returns the host path of the boot partition.
    fn boot(&self) -> PathBuf {
        let below = self.dir.strip_prefix("/").unwrap();
        let root = format!("/proc/{}/root", self.site.init_pid());
        Path::new(&root).join(below).join("boot")
    }

    fn switch(&self, action: &str) {
        let mut shell = self.site.command("sh");
        must(shell.arg(node_script()).arg(action).arg(&self.dir));
    }

    /// Powers the node on. A kernel with the argument `broken` fails to boot, which reboots the
    /// machine.
    pub fn start(&mut self) {
        self.switch("start");
        self.words = fs_err::read_to_string(self.root().join("run/booted/options")).unwrap();
        self.shorten();
        let _ = fs_err::remove_file(self.etcd_log());
        must(self.chroot().args(["systemctl", "start", "etcd.service"]));
        if self.publishes {
            let program = self.program_of("imgbuild-update-health.service");
            let script = format!("{program} >/var/health.log 2>&1 &");
            must(self.chroot().args(["sh", "-c", &script]));
        }
    }

    /// Shortens the update script's timeouts from minutes to seconds.
    fn shorten(&self) {
        let script = self.root().join("usr/local/lib/imgbuild/update");
        let from = self.older.as_ref().unwrap_or(&script);
        let mut text = fs_err::read_to_string(from).unwrap();
        for (long, short) in TIMEOUT_OVERRIDES {
            assert!(text.contains(long), "{long:?}");
            if !(self.publishes && long.contains("TRIAL")) {
                text = text.replace(long, short);
            }
        }
        let parts = from.with_extension("d");
        if self.older.is_some() && parts.exists() {
            must(
                Command::new("cp")
                    .arg("-rLT")
                    .arg(parts)
                    .arg(script.with_extension("d")),
            );
        }
        fs_err::write(script, text).unwrap();
    }

    /// Returns the host path of the node's root directory.
    fn root(&self) -> PathBuf {
        self.boot().with_file_name("root")
    }

    fn etcd_log(&self) -> PathBuf {
        self.dir.join("var/etcd.log")
    }

    /// Returns the `ExecStart` command of one of the node's units.
    pub fn program_of(&self, unit: &str) -> String {
        let unit = self.root().join("etc/systemd/system").join(unit);
        let unit = fs_err::read_to_string(unit).unwrap().replace("\\\n", " ");
        unit.lines()
            .find_map(|line| line.strip_prefix("ExecStart="))
            .unwrap()
            .to_owned()
    }

    fn chroot(&self) -> Command {
        let mut command = self.site.command("nsenter");
        command.arg(format!("--net=/run/netns/{}", self.name));
        command.arg("chroot").arg(self.dir.join("root"));
        command.env("PATH", "/usr/local/sbin:/usr/sbin:/usr/bin");
        command
    }

    /// Runs a command on the node as root.
    pub fn run(&self, words: &[&str]) -> Output {
        run(self.chroot().args(words))
    }

    /// Invokes the agent as if over ssh. Returns its output, or its error message.
    pub fn agent(&self, words: &str, input: &[u8]) -> Result<String, String> {
        self.agent_by(&["/usr/lib/imgbuild/agent"], words, input)
    }

    /// Like `agent`, but runs `program` as the agent.
    pub fn agent_by(&self, program: &[&str], words: &str, input: &[u8]) -> Result<String, String> {
        let mut agent = self.chroot();
        agent.env("SSH_ORIGINAL_COMMAND", words);
        agent.args(program).stdin(Stdio::piped());
        agent.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut agent = agent.spawn().unwrap();
        // The agent may exit without reading its input.
        let _ = agent.stdin.take().unwrap().write_all(input);
        let output = agent.wait_with_output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() {
            Ok(text(&output.stdout))
        } else {
            Err(text(&output.stderr))
        }
    }

    /// Returns the files on the boot partition.
    pub fn stored(&self) -> BTreeSet<PathBuf> {
        files_below(&self.boot()).into_iter().collect()
    }

    /// Limits the boot partition to `free` bytes of free space, or removes the limit for `None`.
    pub fn set_free_space(&self, free: Option<u64>) {
        let files = files_below(&self.boot());
        let sizes = files.iter().map(|file| fs_err::metadata(file).unwrap());
        // tmpfs allocates whole pages.
        let used: u64 = sizes.map(|file| file.len().next_multiple_of(4096)).sum();
        // A tmpfs without any limit reports no free space.
        let size = used + free.unwrap_or(1 << 30);
        let mut mount = self.site.command("mount");
        mount.args(["-o", &format!("remount,size={size}")]);
        must(mount.arg(self.dir.join("boot")));
    }

    /// Runs the update script and returns its output.
    pub fn update(&self, words: &[&str]) -> String {
        let output = self.run(&[&["/usr/local/lib/imgbuild/update"], words].concat());
        let printed = String::from_utf8_lossy_owned(output.stdout);
        let wrong = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{}: {printed}{wrong}", self.name);
        printed
    }

    /// Waits until the node's member serves requests.
    #[track_caller]
    pub fn wait(&self) {
        let deadline = Deadline::after_secs(60);
        while !self.run(&["etcdctl", "get", "x"]).status.success() {
            assert!(!deadline.has_passed(), "no quorum:\n{}", self.site.logs());
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    /// Waits until the member logs that it is ready. etcdctl may only notice seconds later, by
    /// which time another node may have seen it and gone down.
    fn await_member(&self) {
        let log = self.etcd_log();
        let deadline = Deadline::after_secs(60);
        while !fs_err::read_to_string(&log).is_ok_and(|log| log.contains("ready to serve client")) {
            assert!(!deadline.has_passed(), "{}", self.site.logs());
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    pub fn stop(&mut self) {
        self.switch("stop");
    }

    /// Whether the node has requested a reboot.
    pub fn restarts(&self) -> bool {
        self.root().join("run/reboot").exists()
    }

    /// Powers the node off, calls `later`, powers it on again, and runs the post-boot health check.
    pub fn restart(&mut self, later: impl FnOnce()) {
        let away = self.site.away.fetch_add(1, Ordering::SeqCst) + 1;
        self.site.most.fetch_max(away, Ordering::SeqCst);
        self.stop();
        later();
        self.start();
        self.await_member();
        self.site.away.fetch_sub(1, Ordering::SeqCst);
        self.wait();
        self.update(&["judge"]);
        // The health check must have confirmed the generation.
        assert!(!self.root().join("run/imgbuild/trial").exists());
    }
}
