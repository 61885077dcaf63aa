//! Boots a recipe made of the manual's examples: a data disk, an NFS share, WireGuard and Docker Compose. It boots and
//! deploys with the commands in docs/ci.md.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, replace_in};
use crate::support::fixtures::manual::find_block;
use crate::support::nodes::containers::{eventually, output};
use crate::support::program::json_output::message;
use crate::support::vm::boot_slots;
use crate::support::{imgbuild, must, repository, run, scratch};
use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

const WARNING: [&str; 3] = [
    "app has data in RAM",
    "/opt/app (4 KiB, such as boots)",
    "`persist = true`",
];
const BOOT_ID: &str = "cat /proc/sys/kernel/random/boot_id";

/// A checkout whose last commit makes /opt/app persist.
struct Checkout {
    dir: tempfile::TempDir,
    key: String,
}

impl Checkout {
    fn create() -> Self {
        let dir = scratch();
        let key = new_ssh_key(dir.path(), "key");
        write_recipe(dir.path(), &key);
        let checkout = Self { dir, key };
        let commit = "git -c user.name=test -c user.email=test@example.org commit --quiet --all --message change";
        must(&mut checkout.shell(&format!(
            "imgbuild lock home; git init --quiet; git add .; {commit}"
        )));
        let section =
            "[[node.directory]]\npath = '/opt/app'\npersist = true\n\n# The container records";
        replace_in(
            &checkout.path("home.toml"),
            "# The container records",
            section,
        );
        must(&mut checkout.shell(commit));
        checkout
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Returns a shell in the checkout, with imgbuild in its PATH.
    fn shell(&self, script: &str) -> Command {
        let program = imgbuild();
        let bin = Path::new(program.get_program()).parent().unwrap();
        let mut shell = Command::new("sh");
        shell.envs(
            program
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        shell.env(
            "PATH",
            format!("{}:{}", bin.display(), std::env::var("PATH").unwrap()),
        );
        shell.current_dir(self.dir.path()).args(["-ec", script]);
        shell
    }

    fn imgbuild(&self, line: &str) -> Command {
        self.shell(&format!("imgbuild {line} --secret test.secret"))
    }

    /// Repeats a script on a node until it succeeds.
    #[track_caller]
    fn ssh(&self, node: &str, script: &str) -> String {
        let line = format!(
            "imgbuild ssh home {node} --secret test.secret -- -i {} \"$SCRIPT\"",
            self.key
        );
        let printed = eventually(script, || output(self.shell(&line).env("SCRIPT", script)));
        printed.trim().to_owned()
    }

    /// Returns `NODE PATH` for everything that `status` reports as data in RAM.
    fn list_data_in_ram(&self) -> Vec<String> {
        let status = eventually("a healthy cluster", || {
            output(&mut self.imgbuild("status home --json"))
        });
        let mut all = Vec::new();
        for node in message(&status)["data"]["nodes"].as_array().unwrap() {
            for data in node["data_in_ram"].as_array().unwrap() {
                all.push(format!("{} {}", node["node"], data["path"]).replace('"', ""));
            }
        }
        all
    }
}

fn write_recipe(dir: &Path, key: &str) {
    let write = |name: &str, text: &str| fs_err::write(dir.join(name), text).unwrap();
    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    write(
        "home.toml",
        &include_str!("workloads/home.toml").replace("KEY", public.trim()),
    );
    write(
        "disk.toml",
        &(find_block("disks.md", "path = \"/srv/data\"") + "nodes = ['store']\n"),
    );
    write("share.toml", &find_block("disks.md", "nfs-common"));
    write(
        "wireguard.toml",
        &find_block("networks.md", "wireguard-tools"),
    );
    write("wg0.conf.j2", &find_block("networks.md", "[Interface]"));
    // The tests reach no registry, so a local program stands in for the image.
    let compose = find_block("programs.md", "docker-compose")
        .replace("redis:8\"\n", "redis:8\"\nprogram = 'greeter'\n")
        .replace("docker.io/library/", "localhost/");
    write(
        "compose.toml",
        &(compose + "\n[[program]]\ngo = './greeter'\n"),
    );
    must(
        Command::new("cp")
            .arg("-R")
            .arg(repository().join("tests/recipes/files/greeter"))
            .arg(dir),
    );
}

/// The example of docs/ci.md, paused before and after its deploy.
struct Pipeline {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    log: PathBuf,
}

impl Pipeline {
    fn start(checkout: &Checkout) -> Self {
        // This checkout has its recipe at the top.
        let example = find_block("ci.md", "git worktree").replace("previous/recipes/", "previous/");
        let (boot, deploy) = example.split_once(" -- \\\n").unwrap();
        let test = format!(
            "echo paused; read -r _; {}; echo paused; read -r _; exit 7",
            deploy.trim()
        );
        let boot = boot.replace("imgbuild run", "exec imgbuild run");
        let log = checkout.path("run.log");
        let mut shell = checkout.shell(&format!(
            "{boot} --memory 768 --timeout 3000 -- sh -ec '{test}'"
        ));
        shell.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = shell
            .stderr(fs_err::File::create(&log).unwrap().into_parts().0)
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self { child, lines, log }
    }

    #[track_caller]
    fn await_pause(&mut self) {
        assert!(
            self.lines.any(|line| line.unwrap() == "paused"),
            "the pipeline has ended"
        );
    }

    fn resume(&mut self) {
        writeln!(self.child.stdin.as_ref().unwrap()).unwrap();
    }

    fn read_log(&self) -> String {
        fs_err::read_to_string(&self.log).unwrap()
    }
}

impl Drop for Pipeline {
    fn drop(&mut self) {
        eprintln!("{}", self.read_log());
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn disk_share_tunnel_and_volumes_keep_their_data() {
    let _slot = boot_slots::cluster(2);
    let checkout = Checkout::create();
    let mut pipeline = Pipeline::start(&checkout);
    pipeline.await_pause();

    let [store_boot, app_boot] = ["store", "app"].map(|node| checkout.ssh(node, BOOT_ID));
    let backup = format!("backup/{}", app_boot.replace('-', ""));
    assert_says(&checkout.ssh("app", "stat -f -c %T /mnt/backup"), &["nfs"]);
    assert_eq!(
        checkout.ssh("store", &format!("cat /srv/data/export/{backup}")),
        app_boot
    );
    checkout.ssh(
        "store",
        "test $(stat -c %d /srv/data) != $(stat -c %d /var)",
    );
    assert_eq!(checkout.list_data_in_ram(), ["app /opt/app"]);
    assert_says(&must(&mut checkout.imgbuild("status home")), &WARNING);
    let refused = run(&mut checkout.imgbuild("reboot home app --yes"));
    assert_says(&String::from_utf8_lossy(&refused.stderr), &WARNING);

    checkout.ssh("store", "echo scratch >/root/notes");
    let rebooted = run(&mut checkout.imgbuild("reboot home store --yes"));
    let printed = String::from_utf8_lossy(&rebooted.stderr);
    assert!(rebooted.status.success(), "{printed}");
    assert_ne!(checkout.ssh("store", BOOT_ID), store_boot);
    checkout.ssh("store", "test -e /root/notes");

    pipeline.resume();
    pipeline.await_pause();
    let boots = format!("{app_boot}\n{}", checkout.ssh("app", BOOT_ID));
    for volume in ["/srv/app/data", "/opt/app"] {
        let read = format!("test $(uniq {volume}/boots | wc -l) = 2 && uniq {volume}/boots");
        assert_eq!(checkout.ssh("app", &read), boots, "{volume}");
    }
    assert_eq!(checkout.ssh("app", &format!("cat /mnt/{backup}")), app_boot);
    checkout.ssh("store", "ping -c 1 -W 20 10.9.0.6");
    assert_eq!(checkout.list_data_in_ram(), [""; 0]);

    checkout.ssh("store", "echo 1 >/etc/late.conf");
    pipeline.resume();
    assert_eq!(pipeline.child.wait().unwrap().code(), Some(7));
    assert_says(
        &pipeline.read_log(),
        &["/etc/late.conf (4 KiB)", "the test failed"],
    );
}
