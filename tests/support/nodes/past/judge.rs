//! etcdctl and ssh judge the cluster's data, users, rights, logins and snapshots.

use super::{Past, data_key, data_value};
use crate::support::nodes::containers::{eventually, output};
use crate::support::{etcd_binaries, run};
use serde_json::Value;
use std::collections::BTreeSet;

/// The etcd users that the cluster must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Users {
    /// The recipe's, and those that were made by hand.
    Unchanged,
    OfTheRecipe,
}

impl Past {
    #[track_caller]
    pub fn assert_intact(&self, users: Users) {
        self.assert_healthy();
        self.assert_data();
        self.assert_users(users);
        for node in self.members {
            assert!(self.logs_in("owner", node), "{node} refuses the owner");
            assert!(!self.logs_in("former", node), "{node} takes a removed key");
            self.assert_snapshot(node);
        }
    }

    #[track_caller]
    fn assert_healthy(&self) {
        let verdict = eventually("a healthy cluster", || self.read_verdict());
        assert!(verdict.starts_with("healthy"), "{verdict}");
    }

    /// Reading everything would take etcd more memory than these nodes have. So the members compare hashes, and each
    /// one shows its keys and some values.
    #[track_caller]
    pub fn assert_data(&self) {
        let count = self.values.get();
        let notes = self.notes.borrow();
        let notes = Vec::from_iter(notes.iter().map(|name| format!("notes/{name}")));
        let keys = Vec::from_iter((0..count).map(data_key));
        let read = |node, words: &str| eventually(words, || self.etcdctl("client", node, words));
        let read_json = |node, words: &str| -> Value {
            serde_json::from_str(&read(node, &format!("{words} --write-out json"))).unwrap()
        };
        let revision = read_json(self.members[0], "put judged yes")["header"]["revision"].take();
        let mut hashes = BTreeSet::new();
        for node in self.members {
            let listed = read(node, "get --prefix --keys-only notes/");
            assert_eq!(Vec::from_iter(listed.split_whitespace()), notes, "{node}");
            let listed = read(node, &format!("get --keys-only data/ {}", data_key(count)));
            assert!(listed.split_whitespace().eq(&keys), "{node} lacks data");
            for number in (0..count).rev().step_by(count / 2 + 1) {
                let value = read(node, &format!("get --print-value-only {}", keys[number]));
                assert!(value.trim() == data_value(number), "{node}: {number}");
            }
            let answer = read_json(node, &format!("endpoint hashkv --rev {revision}"));
            hashes.insert(answer[0]["HashKV"]["hash"].as_u64().unwrap());
        }
        assert_eq!(hashes.len(), 1, "the members' data differs");
    }

    /// A member applies its list after it has become healthy.
    #[track_caller]
    pub fn await_users(&self) {
        for node in self.members {
            let script = "systemctl show --value --property=ActiveState etcd-users.service";
            eventually("the member's users", || {
                let state = self.sh(node, script);
                (state.trim() == "inactive").then_some(()).ok_or(state)
            });
        }
    }

    #[track_caller]
    pub fn assert_users(&self, users: Users) {
        self.await_users();
        let has_manual = users == Users::Unchanged;
        let mut expected = vec!["app", "billing", "manual", "root"];
        expected.retain(|name| has_manual || *name != "manual");
        for list in ["user list", "role list"] {
            let listed = eventually(list, || self.etcdctl("client", self.members[0], list));
            let listed = listed.lines().filter(|name| !name.starts_with("kube-"));
            assert_eq!(Vec::from_iter(listed), expected, "{list}");
        }
        // Valid certificates for all, so that only etcd's users decide.
        for user in ["app", "billing", "manual", "former"] {
            let issued =
                self.try_command(&format!("imgbuild pki NAME client {user} --out ../clients"));
            assert!(issued.status.success(), "{issued:?}");
        }
        for (user, key, is_allowed) in [
            ("app", "/app/key", true),
            ("app", "/billing/key", false),
            ("app", "/shared", has_manual),
            ("billing", "/billing/key", true),
            ("manual", "/manual/key", has_manual),
            ("former", "/former/key", false),
        ] {
            assert_eq!(self.may_read(user, key), is_allowed, "{user} and {key}");
        }
    }

    #[track_caller]
    fn may_read(&self, user: &str, key: &str) -> bool {
        let node = self.members.last().unwrap();
        eventually("an answer to a read", || {
            match self.etcdctl(user, node, &format!("get {key}")) {
                Ok(_) => Ok(true),
                Err(error) if error.contains("permission denied") => Ok(false),
                Err(error) => Err(error),
            }
        })
    }

    /// Runs etcdctl on the owner's machine. `client` is the administrator.
    pub fn etcdctl(&self, user: &str, node: &str, words: &str) -> Result<String, String> {
        let mut etcdctl = self.nodes.command(etcd_binaries().join("etcdctl"));
        etcdctl.current_dir(match user {
            "client" => self.nodes.admin(),
            _ => self.path("clients"),
        });
        etcdctl.arg(format!("--endpoints=https://{}:2379", self.address(node)));
        etcdctl.args([format!("--cert={user}.crt"), format!("--key={user}.key")]);
        etcdctl.args(["--cacert=ca.crt", "--command-timeout=60s"]);
        output(etcdctl.args(words.split(' ')))
    }

    /// Runs a script as a node's root, with one of the two ssh keys.
    pub fn ssh(&self, key: &str, node: &str, script: &str) -> std::process::Output {
        let known = self.nodes.admin().join("ssh_known_hosts");
        let mut ssh = self.nodes.command("ssh");
        ssh.args(["-F", "none", "-oBatchMode=yes", "-oIdentitiesOnly=yes"]);
        ssh.arg(format!("-oUserKnownHostsFile={}", known.display()));
        ssh.arg("-i").arg(self.path(key));
        run(ssh.arg(format!("root@{}", self.address(node))).arg(script))
    }

    #[track_caller]
    fn logs_in(&self, key: &str, node: &str) -> bool {
        let login = self.ssh(key, node, "true");
        let error = String::from_utf8_lossy(&login.stderr);
        let is_refused = error.contains("Permission denied (publickey)");
        assert!(login.status.success() || is_refused, "{node}: {error}");
        !is_refused
    }

    /// Asserts that a member has a snapshot with all the data, or can take one.
    #[track_caller]
    fn assert_snapshot(&self, node: &str) {
        let size = self.values.get() * data_value(0).len();
        let has_one = || {
            let dir = self.nodes.var(node).join("lib/etcd-snapshots");
            let files = fs_err::read_dir(dir).into_iter().flatten().flatten();
            files
                .filter(|file| file.path().extension().is_some_and(|kind| kind == "db"))
                .any(|file| file.metadata().is_ok_and(|file| file.len() > size as u64))
        };
        if !has_one() {
            let script = "systemctl start etcd-snapshot || journalctl -n 20 -u etcd-snapshot
                du -m -d 3 /var/lib; df -m /var";
            let log = self.sh(node, script);
            assert!(has_one(), "{node} cannot take a snapshot:\n{log}");
        }
    }
}
