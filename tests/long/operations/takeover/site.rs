//! An owner's network and working directory, with the cluster that was set up by hand.

use super::by_hand::{Leaf, OldMachine, Series, create_ca};
use crate::support::fixtures::inputs::{keep_few_modules, replace_in};
use crate::support::nodes::client::{Client, ClientLimits};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::{etcd_binaries, imgbuild, must, repository, run, scratch};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

/// An election takes up to two seconds. A write that a leader takes with it fails only after etcd's timeout of seven.
const LONGEST_PAUSE_SECONDS: u64 = 12;

pub(super) struct Site {
    old: BTreeMap<&'static str, OldMachine>,
    pub(super) nodes: Containers,
    /// With the last number of each one's address.
    pub(super) members: &'static [(&'static str, u8)],
    /// The first three numbers of the addresses.
    network: &'static str,
    pub(super) series: Series,
    dir: tempfile::TempDir,
}

impl Site {
    /// Creates the network, the CA, and `client.pem` for the user root.
    pub(super) fn new(
        network: &'static str,
        members: &'static [(&'static str, u8)],
        series: Series,
        ca: &str,
    ) -> Self {
        let dir = scratch();
        create_ca(dir.path(), "ca", ca);
        Leaf::CLIENT.issue(dir.path(), "client");
        let (recipe, out) = (dir.path().join("home.toml"), dir.path().join("images/home"));
        Self {
            old: BTreeMap::new(),
            nodes: Containers::start(&recipe, &out, &format!("{network}.1/24"), &[]),
            members,
            network,
            series,
            dir,
        }
    }

    pub(super) fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub(super) fn recipe(&self) -> PathBuf {
        self.dir().join("home.toml")
    }

    pub(super) fn address(&self, member: &str) -> String {
        let (_, number) = self
            .members
            .iter()
            .find(|(name, _)| *name == member)
            .unwrap();
        format!("{}.{number}", self.network)
    }

    fn join_members(&self, format: impl Fn(&str, String) -> String) -> String {
        let members = self.members.iter();
        Vec::from_iter(members.map(|(name, _)| format(name, self.address(name)))).join(",")
    }

    pub(super) fn endpoints(&self) -> String {
        self.join_members(|_, address| format!("https://{address}:2379"))
    }

    /// Issues `FILE.pem` for all members' addresses.
    pub(super) fn issue_shared(&self, file: &str, leaf: Leaf<'_>) {
        let addresses = self.join_members(|_, address| format!("IP:{address}"));
        let names = &format!("{addresses},IP:127.0.0.1{}", leaf.names);
        Leaf { names, ..leaf }.issue(self.dir(), file);
    }

    /// Starts all members with the files `server` and `peer`, in which `NAME` stands for the member. `flags` override
    /// the usual ones.
    pub(super) fn start_old(&mut self, server: &str, peer: &str, flags: &str) {
        let cluster = self.join_members(|name, address| format!("{name}=https://{address}:2380"));
        for (name, _) in self.members {
            let address = self.address(name);
            let (clients, peers) = (
                format!("https://{address}:2379"),
                format!("https://{address}:2380"),
            );
            let flags = format!(
                "--name NAME --data-dir NAME.data --initial-cluster {cluster} --initial-cluster-token etcd-cluster-0 \
                 --listen-client-urls {clients},https://127.0.0.1:2379 --advertise-client-urls {clients} \
                 --listen-peer-urls {peers} --initial-advertise-peer-urls {peers} \
                 --cert-file {server}.pem --key-file {server}-key.pem --trusted-ca-file ca.pem --client-cert-auth \
                 --peer-cert-file {peer}.pem --peer-key-file {peer}-key.pem --peer-trusted-ca-file ca.pem \
                 --peer-client-cert-auth {flags}"
            );
            let machine = OldMachine::start(
                &self.nodes,
                self.dir(),
                &address,
                self.series,
                &flags.replace("NAME", name),
            );
            self.old.insert(name, machine);
        }
        eventually("the old cluster", || {
            output(&mut self.etcdctl("client", "endpoint health"))
        });
    }

    /// Stops all members, and deletes their data.
    pub(super) fn destroy_old(&mut self) {
        for (name, machine) in std::mem::take(&mut self.old) {
            drop(machine);
            fs_err::remove_dir_all(self.dir().join(format!("{name}.data"))).unwrap();
        }
        must(self.nodes.command("ip").args(["neighbour", "flush", "all"]));
    }

    #[track_caller]
    pub(super) fn assert_old_running(&mut self) {
        assert!(self.old.values_mut().all(OldMachine::is_running));
    }

    /// Returns the owner's etcdctl for all members, with the certificate `FILE.pem`.
    pub(super) fn etcdctl(&self, file: &str, words: &str) -> Command {
        let mut etcdctl = self.nodes.project_command(etcd_binaries().join("etcdctl"));
        let options = format!(
            "--endpoints {} --command-timeout 30s --cacert ca.pem --cert {file}.pem --key {file}-key.pem {words}",
            self.endpoints()
        );
        etcdctl.args(options.split(' '));
        etcdctl
    }

    /// Starts a client that has only the owner's files.
    pub(super) fn start_client(&self, file: &str) -> Client {
        let admin = self.dir().join("owner");
        fs_err::create_dir(&admin).unwrap();
        for (from, to) in [
            ("ca.pem", "ca.crt"),
            (&*format!("{file}.pem"), "client.crt"),
            (&*format!("{file}-key.pem"), "client.key"),
        ] {
            fs_err::copy(self.dir().join(from), admin.join(to)).unwrap();
        }
        let (endpoints, limits) = (
            self.endpoints(),
            ClientLimits::with_outage(LONGEST_PAUSE_SECONDS),
        );
        self.nodes
            .visit(|| Client::start(&admin, &endpoints, limits))
    }

    /// Returns imgbuild with these arguments, in the owner's directory.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = self.nodes.project_command(imgbuild().get_program());
        command.args(line.split_whitespace());
        command
    }

    /// Writes the recipe, and returns all that `init` prints.
    #[track_caller]
    pub(super) fn init(&self) -> String {
        let source = if self.series == Series::V3_6 {
            "build"
        } else {
            "debian"
        };
        let printed = run(&mut self.command(&format!(
            "init --name home --out home.toml --force --source {source} --from-cluster https://{}:2379 \
             --cacert ca.pem --cert client.pem --key client-key.pem --ca-key ca-key.pem",
            self.address(self.members[0].0)
        )));
        let text = String::from_utf8([printed.stdout, printed.stderr].concat()).unwrap();
        assert!(printed.status.success(), "{text}");
        eprintln!("{text}");
        text
    }

    /// Locks with the pins of a built-in recipe, so that the store has the layers, and builds.
    #[track_caller]
    pub(super) fn build(&self) {
        let (recipe, lock) = (self.recipe(), self.dir().join("home.lock"));
        if !lock.exists() {
            let builtin = if self.series == Series::V3_6 {
                "vm-3node"
            } else {
                "debian-3node"
            };
            fs_err::copy(repository().join(format!("recipes/{builtin}.lock")), lock).unwrap();
            replace_in(&recipe, "[image]\n", "[image]\nessential = false\n");
            keep_few_modules(&recipe);
        }
        // The bridge has no route to the mirror.
        for command in ["lock", "build"] {
            must(
                imgbuild()
                    .current_dir(self.dir())
                    .args([command, "home.toml"]),
            );
        }
    }

    /// Returns the exit code of `status`, and its text without the line breaks.
    pub(super) fn status(&self) -> (Option<i32>, String) {
        let printed = run(&mut self.nodes.imgbuild("status"));
        let text = String::from_utf8([printed.stdout, printed.stderr].concat()).unwrap();
        (
            printed.status.code(),
            Vec::from_iter(text.split_whitespace()).join(" "),
        )
    }

    /// Waits until `status` has these words, and returns its exit code.
    #[track_caller]
    pub(super) fn await_status(&self, words: &str) -> Option<i32> {
        let deadline = crate::support::deadline::Deadline::after_secs(60);
        loop {
            let (code, text) = self.status();
            if text.contains(words) {
                return code;
            }
            assert!(!deadline.has_passed(), "{words}: {text}");
            std::thread::sleep(std::time::Duration::from_secs(2));
        }
    }

    /// Shuts a machine down, and starts it from its image.
    pub(super) fn flash(&mut self, member: &str) {
        self.old.remove(member).unwrap().shut_down();
        self.nodes.add(member);
        // A real machine keeps its hardware address.
        self.nodes.boot_id(member);
        must(self.nodes.command("ip").args(["neighbour", "flush", "all"]));
    }

    #[track_caller]
    pub(super) fn move_member(&mut self, member: &str) {
        self.flash(member);
        must(&mut self.nodes.imgbuild(&format!("member replace {member}")));
        self.assert_old_running();
    }

    /// Does what `status` advises once all members are moved.
    #[track_caller]
    pub(super) fn end_takeover(&self) {
        assert_eq!(
            self.await_status("all members are moved remove `takeover = true`"),
            Some(0)
        );
        replace_in(&self.recipe(), "takeover = true\n", "");
    }
}
