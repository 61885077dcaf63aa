//! A cluster that has lived, on containers with the default disk. New operations are tested on it.
//!
//! Its database is at nine tenths of the quota. It has users from the recipe and others made by hand, a removed user and
//! ssh key, and a renewal and a restore behind it. Its checkout has an unlocked edit, and spare disks
//! ([`Containers::replace_disk`]) come from its first build. `owner` types commands, and `judge` examines the result.

pub mod judge;
mod owner;

use crate::support::fixtures::inputs::{
    first_nodes, keep_few_modules, new_ssh_key, recipe_copy, replace_in,
};
use crate::support::nodes::containers::{Containers, eventually};
use crate::support::{build, must, scratch};
use imgbuild_operate::api::{Credentials, EtcdClient};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

pub const CLUSTER: &str = "vm-3node";
/// The recipe as its owner types it.
pub const RECIPE: &str = "vm-3node.toml";

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];
const UNLOCKED_EDIT: &str = "packages = ['tcpdump']\n";
/// Fills four of bbolt's pages.
const VALUE_BYTES: usize = 15_000;
const WRITERS: usize = 16;

pub struct Past {
    pub nodes: Containers,
    pub members: &'static [&'static str],
    pub recipe: PathBuf,
    /// The number of keys below `data/`.
    values: Cell<usize>,
    /// The keys below `notes/`.
    notes: RefCell<BTreeSet<String>>,
    dir: tempfile::TempDir,
}

impl Past {
    #[track_caller]
    pub fn start(members: usize) -> Self {
        let past = Self::start_new(members);
        past.remove_colleague();
        past.type_command("imgbuild renew NAME");
        past.commit();
        past.type_command("imgbuild snapshot NAME ../early.db");
        past.type_command("imgbuild restore NAME ../early.db");
        past.add_users_by_hand();
        past.fill_to(past.quota() / 10 * 9);
        past.make_unlocked_edit();
        past
    }

    /// Starts the cluster as it was on its first day.
    #[track_caller]
    pub fn start_new(members: usize) -> Self {
        let dir = scratch();
        let recipe = recipe_copy(&dir.path().join("checkout"), CLUSTER);
        let text = fs_err::read_to_string(&recipe).unwrap();
        let text = [
            first_nodes(&text, members),
            &describe_client("app"),
            &describe_client("former"),
        ];
        fs_err::write(&recipe, text.concat()).unwrap();
        keep_few_modules(&recipe);
        let keys = ["owner", "former"].map(|name| {
            new_ssh_key(dir.path(), name);
            describe_ssh_key(dir.path(), name)
        });
        let access = format!("[access]\nssh_keys = [\n{}]\n", keys.concat());
        replace_in(&recipe, "[access]\n", &access);
        Self::build_and_start(dir, recipe, &NODES[..members])
    }

    /// Starts an empty cluster with the same recipe, but a new name and secret. The judge expects this one's data in it.
    #[track_caller]
    pub fn start_successor(&self) -> Self {
        let dir = scratch();
        let recipe = self.copy_deployed_checkout(&dir.path().join("checkout"));
        fs_err::remove_file(recipe.with_extension("secret")).unwrap();
        for key in ["owner", "former"] {
            fs_err::copy(self.path(key), dir.path().join(key)).unwrap();
        }
        replace_in(
            &recipe,
            &format!("name = {CLUSTER:?}"),
            "name = 'successor'",
        );
        let successor = Self::build_and_start(dir, recipe, self.members);
        successor.values.set(self.values.get());
        successor.notes.replace(self.notes.borrow().clone());
        successor
    }

    #[track_caller]
    fn build_and_start(
        dir: tempfile::TempDir,
        recipe: PathBuf,
        members: &'static [&'static str],
    ) -> Self {
        fs_err::write(recipe.with_file_name(".gitignore"), "/images\n*.secret\n").unwrap();
        let out = recipe.with_file_name("images").join(CLUSTER);
        build(recipe.to_str().unwrap(), &out);
        let past = Self {
            nodes: Containers::start_small(&recipe, &out, "10.40.0.1/24", members),
            members,
            recipe,
            values: Cell::new(0),
            notes: RefCell::default(),
            dir,
        };
        past.git("init --quiet");
        past.git("config user.name owner");
        past.git("config user.email owner@example.org");
        past.commit();
        past.nodes.wait_healthy();
        past
    }

    /// Returns a path outside the checkout.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Returns a node's address in the recipe.
    pub fn address(&self, node: &str) -> String {
        let text = fs_err::read_to_string(&self.recipe).unwrap();
        let recipe: toml::Table = text.parse().unwrap();
        let mut nodes = recipe["node"].as_array().unwrap().iter();
        let table = nodes.find(|table| table["name"].as_str() == Some(node));
        table.unwrap()["address"].as_str().unwrap().to_owned()
    }

    #[track_caller]
    pub fn sh(&self, node: &str, script: &str) -> String {
        must(&mut self.nodes.shell(node, script))
    }

    /// Copies the recipe without its unlocked edit, the lock and the secret into a new directory. Returns the recipe.
    pub fn copy_deployed_checkout(&self, dir: &Path) -> PathBuf {
        let copy = dir.join(RECIPE);
        fs_err::create_dir(dir).unwrap();
        for kind in ["toml", "lock", "secret"] {
            fs_err::copy(self.recipe.with_extension(kind), copy.with_extension(kind)).unwrap();
        }
        replace_in(&copy, UNLOCKED_EDIT, "");
        copy
    }

    pub fn make_unlocked_edit(&self) {
        let edited = format!("[image]\n{UNLOCKED_EDIT}");
        replace_in(&self.recipe, "[image]\n", &edited);
    }

    /// Changes the recipe and commits that, without the unlocked edit.
    #[track_caller]
    pub fn commit_edit(&self, edit: impl FnOnce(&str) -> String) {
        self.undo_unlocked_edit();
        let text = fs_err::read_to_string(&self.recipe).unwrap();
        fs_err::write(&self.recipe, edit(&text)).unwrap();
        self.commit();
        self.make_unlocked_edit();
    }

    #[track_caller]
    pub fn commit_lock(&self) {
        self.git(&format!("commit --quiet --message renewed {CLUSTER}.lock"));
    }

    pub fn undo_unlocked_edit(&self) {
        replace_in(&self.recipe, UNLOCKED_EDIT, "");
    }

    #[track_caller]
    pub fn commit(&self) {
        self.git("add --all");
        self.git("commit --quiet --allow-empty --message deployed");
    }

    #[track_caller]
    fn git(&self, words: &str) {
        let mut git = Command::new("git");
        git.current_dir(self.recipe.parent().unwrap());
        must(git.args(words.split(' ')));
    }

    fn remove_colleague(&self) {
        let (former, billing) = (describe_client("former"), describe_client("billing"));
        replace_in(&self.recipe, &former, &billing);
        let key = describe_ssh_key(self.dir.path(), "former");
        replace_in(&self.recipe, &key, "");
        self.type_command("imgbuild deploy NAME");
        self.commit();
    }

    #[track_caller]
    pub fn add_users_by_hand(&self) {
        let script = "etcdctl role add manual
            etcdctl role grant-permission --prefix manual readwrite /manual/
            etcdctl user add --no-password manual
            etcdctl user grant-role manual manual
            etcdctl role grant-permission app read /shared";
        self.sh(self.members[0], script);
    }

    /// Starts these nodes from the disks of the first build.
    #[track_caller]
    pub fn give_spare_disks(&self, nodes: &[&str]) {
        nodes.iter().for_each(|node| self.nodes.replace_disk(node));
        nodes.iter().for_each(|node| self.nodes.power_on(node));
    }

    /// Returns the smallest quota of all members, in bytes.
    #[track_caller]
    pub fn quota(&self) -> u64 {
        let quotas = self.members.iter().map(|node| {
            let text = self.sh(node, "cat /var/lib/etcd/imgbuild-quota");
            text.split_whitespace().next().unwrap().parse().unwrap()
        });
        quotas.min().unwrap()
    }

    /// Adds keys until the database has `size` bytes, or etcd refuses one because of its quota.
    #[track_caller]
    pub fn fill_to(&self, size: u64) {
        let credentials = Credentials::read(&self.nodes.admin()).unwrap();
        let url = format!("https://{}:2379", self.address(self.members[0]));
        let mut count = self.values.get();
        self.nodes.visit(|| {
            let (client, member) = (EtcdClient::new(&credentials).unwrap(), url.parse().unwrap());
            let is_stored = |number| {
                eventually("an answer to a write", || {
                    match client.put(&member, &data_key(number), &data_value(number)) {
                        Err(error) if !error.is_no_space() => Err(error.reason()),
                        answer => Ok(answer.is_ok()),
                    }
                })
            };
            let measure = || client.status(&member).map_err(|error| error.reason());
            while eventually("the database's size", measure).0.size < size {
                let stored: Vec<bool> = std::thread::scope(|scope| {
                    let numbers = count..count + WRITERS;
                    let writers = numbers.map(|number| scope.spawn(move || is_stored(number)));
                    let writers = Vec::from_iter(writers).into_iter();
                    writers.map(|writer| writer.join().unwrap()).collect()
                });
                if stored.contains(&false) {
                    break;
                }
                count += WRITERS;
            }
        });
        self.values.set(count);
    }

    /// Writes a key that the judge then expects.
    #[track_caller]
    pub fn write_note(&self, name: &str) {
        let put = format!("put notes/{name} yes");
        eventually("a write", || self.etcdctl("client", self.members[0], &put));
        self.notes.borrow_mut().insert(name.to_owned());
    }

    /// Tells the judge that a key must be gone.
    pub fn forget_note(&self, name: &str) {
        assert!(self.notes.borrow_mut().remove(name), "{name}");
    }
}

fn data_key(number: usize) -> String {
    format!("data/{number:06}")
}

fn data_value(number: usize) -> String {
    format!("{number:09},").repeat(VALUE_BYTES / 10)
}

/// Returns the sections for an etcd user that may use the keys below its name.
fn describe_client(name: &str) -> String {
    format!(
        "\n[[pki.client]]\nname = '{name}'\n\
         \n[[etcd.role]]\nname = '{name}'\nread_write = ['/{name}/*']\n\
         \n[[etcd.user]]\nname = '{name}'\nroles = ['{name}']\n"
    )
}

/// Returns a line of `access.ssh_keys`.
fn describe_ssh_key(dir: &Path, name: &str) -> String {
    let public = fs_err::read_to_string(dir.join(format!("{name}.pub"))).unwrap();
    format!("'{}',\n", public.trim())
}
