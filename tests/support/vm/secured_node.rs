//! A node with Secure Boot and encryption, whose disk, TPM and firmware can be modified while it is
//! off.

use crate::support::fixtures::inputs::{first_nodes, recipe_copy};
use crate::support::nodes::containers::{eventually, output};
use crate::support::program::json_output::message;
use crate::support::tools::pypi;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::power_cut::{SYSTEMD, await_console};
use crate::support::{imgbuild, must, on_boot_partition, repository, scratch, shared_store};
use aho_corasick::AhoCorasick;
use serde_json::Value;
use std::io::{BufReader, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;

pub const NODE: &str = "etcd-0";
pub const LOCKED: &str = "waiting for the state key";
pub const SEALING: &str = "sealing the state key";
const PAGE: &str = "docs/secure-boot.md";
/// Console messages that mark the end of a boot attempt.
const ENDS: [&str; 6] = [
    SYSTEMD,
    LOCKED,
    "rebooting in",
    "Kernel panic",
    "Failed to execute",
    "BdsDxe: failed to",
];
/// A value in etcd that must not be found on the disk.
pub const PRIVATE: &str = "for the members alone";

pub struct SecuredNode {
    pub cluster: Cluster,
    pub recipe: PathBuf,
    pub dir: tempfile::TempDir,
}

impl SecuredNode {
    /// Starts only the first node of `secure-3node`, with a shell on its console.
    pub fn start() -> Self {
        Self::start_with(imgbuild(), &[], |text| first_nodes(&text, 1).to_owned())
    }

    pub fn start_with(
        program: Command,
        options: &[&str],
        change: impl Fn(String) -> String,
    ) -> Self {
        let dir = scratch();
        let recipe = recipe_copy(&dir.path().join("recipes"), "secure-3node");
        add_shell(&recipe, change);
        Self::start_in(dir, recipe, program, options)
    }

    /// Starts the first node of `recipe`, a copy of `secure-3node` in `dir/recipes`. On its disk,
    /// the files of generation 0 are replaced with those of a different signed system, built from
    /// `dir/other`. The boot entry starts the real kernel, which is in the `real` directory with
    /// the other original files.
    pub fn start_with_swapped_files(
        dir: tempfile::TempDir,
        recipe: PathBuf,
        program: impl Fn() -> Command,
    ) -> Self {
        add_shell(&recipe, |text| first_nodes(&text, 1).to_owned());
        shell_in(
            dir.path(),
            r#"cp -r recipes other; printf '[kernel]\nargs = ["older"]\n' >>other/secure-3node.toml"#,
        );
        for (recipe, out) in [("recipes", "out"), ("other", "other/out")] {
            let recipe = dir.path().join(recipe).join("secure-3node.toml");
            let out = dir.path().join(out);
            must(program().arg("build").arg(recipe).arg("--out").arg(out));
        }
        shell_in(
            dir.path(),
            "mkdir etcd-0 real; cp --sparse=always out/etcd-0.img etcd-0/disk.img
             truncate -s '>512M' etcd-0/disk.img
             disk=etcd-0/disk.img@@1M
             for file in EFI/imgbuild/linux.efi loader/cmdline.txt; do
                 mcopy -i $disk ::$file real/
                 mcopy -o -i other/out/etcd-0.img@@1M ::$file swapped
                 mcopy -o -i $disk swapped ::$file
             done
             mcopy -i $disk ::loader/entries/0.conf real/
             mcopy -s -i $disk real ::
             sed s,EFI/imgbuild,real, real/0.conf | mcopy -o -i $disk - ::loader/entries/0.conf",
        );
        Self::start_in(dir, recipe, program(), &[])
    }

    pub fn start_in(
        dir: tempfile::TempDir,
        recipe: PathBuf,
        program: Command,
        options: &[&str],
    ) -> Self {
        let cluster = Cluster::start_by(
            program,
            dir.path(),
            &recipe,
            &dir.path().join("out"),
            options,
        );
        // Make the disk available under the name that the docs use.
        std::os::unix::fs::symlink(cluster.disk(NODE), dir.path().join("etcd-0.img")).unwrap();
        Self {
            cluster,
            recipe,
            dir,
        }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn disk(&self) -> PathBuf {
        self.cluster.disk(NODE)
    }

    /// Returns an imgbuild command for the running cluster. `line` omits the recipe.
    pub fn imgbuild(&self, line: &str) -> Command {
        let mut words = line.split(' ');
        let mut command = imgbuild();
        command.args(words.next()).arg(&self.recipe).args(words);
        command.arg("--out").arg(self.path("out"));
        command
    }

    /// Waits until `status` succeeds: etcd may be ready before the rest of the node.
    #[track_caller]
    pub fn status(&self) -> Value {
        let ask = || output(&mut self.imgbuild("status --json"));
        message(&eventually("a healthy cluster", ask))["data"].take()
    }

    /// Waits until the node has booted without errors, then stores [`PRIVATE`].
    #[track_caller]
    pub fn fill(&mut self) {
        self.await_end(0, SYSTEMD);
        self.cluster.wait_healthy(&[NODE], 900);
        self.cluster.wait_clean(&[NODE], 300);
        self.cluster.put(NODE, "private", PRIVATE);
    }

    #[track_caller]
    pub fn assert_data_kept(&mut self) {
        self.cluster.wait_healthy(&[NODE], 900);
        self.cluster.wait_clean(&[NODE], 300);
        assert_eq!(self.cluster.get(NODE, "private").as_deref(), Some(PRIVATE));
    }

    /// Cuts the power.
    #[track_caller]
    pub fn switch_off(&mut self) {
        self.cluster.ask_lab(&["power-off", NODE]);
        self.cluster
            .wait("the node off", 60, |nodes| nodes[NODE].state == "off");
    }

    /// Powers the node on and returns the console output of that boot, which must contain
    /// `expected`.
    #[track_caller]
    pub fn boot(&mut self, expected: &str) -> String {
        let before = self.cluster.console(NODE).len();
        self.cluster.command(&format!("start {NODE}"));
        self.await_end(before, expected)
    }

    #[track_caller]
    pub fn await_end(&mut self, before: usize, expected: &str) -> String {
        await_console(&mut self.cluster, NODE, before, &ENDS, 1200);
        self.cluster.await_console(NODE, before, expected, 60);
        self.cluster.console(NODE)[before..].to_owned()
    }

    /// Types a key at the console of a locked node and returns the response.
    #[track_caller]
    pub fn type_key(&mut self, key: &str, expected: &str) -> String {
        let before = self.cluster.console(NODE).len();
        let mut console = UnixStream::connect(self.cluster.console_socket(NODE)).unwrap();
        // The machine blocks if its connected console is not drained.
        let mut output = console.try_clone().unwrap();
        std::thread::spawn(move || std::io::copy(&mut output, &mut std::io::sink()));
        write!(console, "{}\r", key.trim()).unwrap();
        let answer = self.await_end(before, expected);
        console.shutdown(std::net::Shutdown::Both).unwrap();
        assert!(!answer.contains(key.trim()), "the key was echoed: {answer}");
        answer
    }

    /// Runs a script in the directory that contains `etcd-0.img` and `recipes`.
    #[track_caller]
    pub fn shell(&self, script: &str) -> String {
        shell_in(self.dir.path(), script)
    }

    /// Runs the documented command block that starts with `begins`.
    #[track_caller]
    fn follow_page(&self, begins: &str) -> String {
        let page = fs_err::read_to_string(repository().join(PAGE)).unwrap();
        let mut blocks = page
            .split("```sh tests/support/vm/secured_node.rs\n")
            .skip(1)
            .map(|block| block.split("```").next().unwrap());
        self.shell(blocks.find(|block| block.starts_with(begins)).unwrap())
    }

    /// Runs `inspect` as shown in the documentation, and returns its output.
    pub fn inspect(&self) -> String {
        self.follow_page("imgbuild inspect")
    }

    pub fn recover_by_layer(&self) {
        self.follow_page("imgbuild node-layer");
    }

    pub fn recover_boot_partition(&self) {
        self.follow_page("imgbuild flash");
    }

    pub fn state_key(&self) -> String {
        self.follow_page("imgbuild secret state-key")
    }

    pub fn replace_tpm(&self) {
        self.shell("rm -r etcd-0/tpm");
    }

    /// Edits the firmware's variables, as its setup menu or a hypervisor would.
    pub fn edit_firmware(&self, options: &[&str]) {
        let mut edit = pypi::script("virt-firmware==26.10", "virt-fw-vars");
        edit.current_dir(&self.dir)
            .args(["--inplace", "etcd-0/uefi-vars.fd"]);
        must(edit.args(options));
    }

    /// Saves a snapshot of the disk, TPM and firmware variables.
    pub fn save(&self, name: &str) {
        self.shell(&format!("mkdir {name}; cd etcd-0; cp -r disk.img uefi-vars.fd ../{name}; [ ! -e tpm ] || cp -r tpm ../{name}"));
    }

    pub fn restore(&mut self, name: &str) {
        self.switch_off();
        self.shell(&format!("cp -r {name}/. etcd-0"));
    }

    /// Edits the boot partition file that matches `pattern`.
    #[track_caller]
    pub fn edit_file(&self, pattern: &str, change: impl FnOnce(&mut Vec<u8>)) {
        edit_boot_file(&self.disk(), pattern, change);
    }
}

pub fn add_shell(recipe: &Path, change: impl Fn(String) -> String) {
    let text = fs_err::read_to_string(recipe).unwrap();
    let text = text.replace("[access]\n", "[access]\nconsole = \"shell\"\n");
    fs_err::write(recipe, change(text)).unwrap();
}

/// Runs a script with imgbuild on the PATH.
#[track_caller]
pub fn shell_in(dir: &Path, script: &str) -> String {
    let programs = Path::new(env!("CARGO_BIN_EXE_imgbuild")).parent().unwrap();
    let path = format!(
        "{}:{}:/usr/sbin",
        programs.display(),
        std::env::var("PATH").unwrap()
    );
    let mut shell = Command::new("sh");
    shell
        .current_dir(dir)
        .env("PATH", path)
        .env("IMGBUILD_STORE", shared_store());
    must(shell.args(["-euc", script]))
}

#[track_caller]
pub fn edit_boot_file(disk: &Path, pattern: &str, change: impl FnOnce(&mut Vec<u8>)) {
    let dir = scratch();
    let copy = dir.path().join("file");
    let path = on_boot_partition("mdir", disk, &["-b", &format!("::{pattern}")]);
    on_boot_partition("mcopy", disk, &[path.trim(), copy.to_str().unwrap()]);
    let mut bytes = fs_err::read(&copy).unwrap();
    change(&mut bytes);
    fs_err::write(&copy, bytes).unwrap();
    on_boot_partition("mcopy", disk, &["-o", copy.to_str().unwrap(), path.trim()]);
}

/// Scans a disk, including free space, for secrets that a thief could read. Returns the offsets of
/// sectors that start a node layer or contain [`PRIVATE`].
pub fn secrets_on(disk: &Path) -> Vec<u64> {
    let mut disk = BufReader::with_capacity(1 << 20, fs_err::File::open(disk).unwrap());
    let size = disk.get_ref().metadata().unwrap().len();
    let data = AhoCorasick::new([PRIVATE]).unwrap();
    let mut sector = [0; 512];
    (0..size)
        .step_by(512)
        .filter(|_| {
            disk.read_exact(&mut sector).unwrap();
            // The size in the superblock distinguishes a node layer from the shared ones.
            let is_small = || u64::from_le_bytes(sector[40..48].try_into().unwrap()) < 1 << 20;
            sector != [0; 512]
                && (sector.starts_with(b"hsqs") && is_small() || data.is_match(&sector))
        })
        .collect()
}
