//! Ordinary changes in a seeded order, each followed by its undoing. A command may need a flag only if etcdctl or ssh
//! then finds that access has returned, or a file has lost its content.

use crate::support::fixtures::inputs::replace_in;
use crate::support::nodes::containers::{eventually, output};
use crate::support::nodes::past::Past;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use std::assert_matches;
use std::collections::BTreeSet;

const NODE: &str = "etcd-0";
const SECRET: &str = "[[secret]]\nname = 'payroll'\n";
const SECRET_FILE: &str = "[[file]]\npath = '/etc/payroll'\nsecret = 'payroll'\nrestart = []\n";
const FILE: &str = "[[file]]\npath = '/etc/app.conf'\ncontent = 'one'\nrestart = []\n";
/// From a package and from the recipe.
const EDITED_FILES: [&str; 2] = ["/etc/debian_version", "/etc/app.conf"];

enum Change {
    /// Replaces a text in the recipe.
    Recipe(String, String),
    /// Appends to a file on the node.
    ByHand(&'static str),
}

fn list_changes(past: &Past) -> Vec<Change> {
    let former = fs_err::read_to_string(past.path("former.pub")).unwrap();
    let edits = [
        ("'/app/*'", "'/*'"),
        ("'/app/*'", "'/app/*', '/app/a/*'"),
        ("'/app/*'", "'/app/a/*'"),
        ("read_write = ['/app/*']", "read = ['/app/*']"),
        ("roles = ['app']", "roles = ['root']"),
        ("roles = ['app']", "roles = ['app', 'former']"),
        (&format!("'{}',\n", former.trim()), ""),
        (SECRET_FILE, ""),
        (&format!("{SECRET}{SECRET_FILE}"), ""),
        (SECRET, &format!("{SECRET}generation = 2\n")),
        (FILE, ""),
        ("content = 'one'", "content = 'two'"),
    ];
    let edits = edits.map(|(old, new)| Change::Recipe(old.to_owned(), new.to_owned()));
    let by_hand = EDITED_FILES.map(Change::ByHand);
    edits.into_iter().chain(by_hand).collect()
}

struct Owner {
    past: Past,
    /// All access that there has ever been.
    known: BTreeSet<String>,
}

impl Owner {
    fn start() -> Self {
        let past = Past::start_new(1);
        let text = fs_err::read_to_string(&past.recipe).unwrap();
        fs_err::write(&past.recipe, [&text, SECRET, SECRET_FILE, FILE].concat()).unwrap();
        past.type_command("imgbuild deploy NAME --yes");
        past.type_command("imgbuild pki NAME client app --out ../clients");
        Self {
            past,
            known: BTreeSet::new(),
        }
    }

    /// Returns what the etcd user may do, who may log in, and which secret is valid.
    fn probe_access(&self) -> BTreeSet<String> {
        let past = &self.past;
        past.await_users();
        let mut access = BTreeSet::new();
        for key in ["/app/a/1", "/app/b", "/former/1", "/other", "other"] {
            for request in [format!("get {key}"), format!("put {key} 1")] {
                let is_allowed =
                    eventually(&request, || match past.etcdctl("app", NODE, &request) {
                        Err(error) if !error.contains("permission denied") => Err(error),
                        answer => Ok(answer.is_ok()),
                    });
                access.extend(is_allowed.then_some(request));
            }
        }
        if past.ssh("former", NODE, "true").status.success() {
            access.insert("login".to_owned());
        }
        access
    }

    /// A secret stays valid while the recipe has it, even if the node does not use it.
    fn probe_secret(&self) -> Option<String> {
        let shown = self.past.try_command("imgbuild secret show NAME payroll");
        let value = String::from_utf8(shown.stdout).unwrap();
        shown.status.success().then_some(value)
    }

    fn read_files(&self) -> Vec<Option<String>> {
        let read = |path| output(&mut self.past.nodes.shell(NODE, &format!("cat {path}"))).ok();
        EDITED_FILES.map(read).to_vec()
    }

    /// Runs the first of the commands that is not refused. Returns whether there was a refusal, which must be for harm.
    fn change(&mut self, secret: Option<String>, commands: &[&str]) -> bool {
        let before = BTreeSet::from_iter(self.probe_access().into_iter().chain(secret));
        self.known.extend(before.clone());
        let files = self.read_files();
        let succeeds = |line: &&str| {
            let output = self.past.try_command(&format!("imgbuild {line} --yes"));
            eprintln!("$ {line}\n{}", String::from_utf8_lossy(&output.stderr));
            assert_matches!(output.status.code(), Some(0 | 9));
            output.status.success()
        };
        let used = commands.iter().position(succeeds).unwrap();
        let after = BTreeSet::from_iter(self.probe_access().into_iter().chain(self.probe_secret()));
        let has_returned = (&after - &before).iter().any(|it| self.known.contains(it));
        let is_harmful = if commands[used].contains("--discard") {
            self.read_files() != files
        } else {
            has_returned
        };
        assert!(used == 0 || is_harmful, "`{}` was refused", commands[0]);
        used > 0
    }

    fn edit_and_undo(&mut self, old: &str, new: &str, random: &mut StdRng) {
        const DEPLOY: [&str; 2] = ["deploy NAME", "deploy NAME --allow-revoked"];
        const ROLLBACK: [&str; 2] = ["deploy NAME --rollback", DEPLOY[1]];
        let text = fs_err::read_to_string(&self.past.recipe).unwrap();
        let (access, secret) = (self.probe_access(), self.probe_secret());
        replace_in(&self.past.recipe, old, new);
        self.change(secret.clone(), &DEPLOY);

        let new_secret = self.probe_secret();
        let was_revoked = !access.is_subset(&self.probe_access()) || new_secret != secret;
        fs_err::write(&self.past.recipe, text).unwrap();
        let commands = if random.random() { DEPLOY } else { ROLLBACK };
        assert_eq!(self.change(new_secret, &commands), was_revoked);
        assert_eq!(self.probe_access(), access);
    }

    fn append_and_undo(&mut self, path: &str) {
        const REBOOT: [&str; 2] = ["reboot NAME", "reboot NAME --discard-data-in-ram"];
        let append = format!("cp {path} /tmp/saved; sleep 1; echo more >>{path}");
        self.past
            .sh(NODE, &format!("{append}; cat /tmp/saved >{path}"));
        assert!(!self.change(self.probe_secret(), &REBOOT));
        self.past.sh(NODE, &append);
        assert!(self.change(self.probe_secret(), &REBOOT));
    }
}

fn play(seed: u64) {
    let mut owner = Owner::start();
    let mut random = StdRng::seed_from_u64(seed);
    let mut changes = list_changes(&owner.past);
    changes.shuffle(&mut random);
    for change in changes {
        match change {
            Change::Recipe(old, new) => {
                eprintln!("== {old:?} becomes {new:?}");
                owner.edit_and_undo(&old, &new, &mut random);
            }
            Change::ByHand(path) => {
                eprintln!("== {path} is edited");
                owner.append_and_undo(path);
            }
        }
    }
}

/// With `SEEDS` such as `7,100`, it plays those instead.
#[test]
fn flag_is_needed_only_for_harm() {
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| "0,1".to_owned());
    for seed in seeds.split(',').flat_map(super::random::parse_seeds) {
        play(seed);
    }
}
