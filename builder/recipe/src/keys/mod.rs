//! The recipe's keys. Each is declared once, with its form, default, description and node override
//! rules, and is parsed according to that declaration. Each section has a submodule; this module
//! declares the top level.

pub(crate) mod access;
pub(crate) mod admin;
pub(crate) mod artifact;
pub(crate) mod cluster;
pub(crate) mod container_image;
pub(crate) mod directory;
pub(crate) mod disk;
pub(crate) mod download;
pub(crate) mod etcd;
pub(crate) mod file;
pub(crate) mod firewall;
mod forms;
pub(crate) mod group;
pub(crate) mod image;
pub(crate) mod kernel;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod package;
pub(crate) mod pki;
pub(crate) mod program;
pub(crate) mod repository;
pub(crate) mod secret;
pub(crate) mod snapshots;
mod suggest;
pub(crate) mod texts;
pub(crate) mod unit;
pub(crate) mod updates;
pub(crate) mod user;
pub(crate) mod words;

use crate::checker::{
    Key, ListOf, Located, Optional, RepeatedSection, SingleSection, TableKey, TablesKey, VarsForm,
};
use crate::language::DefaultSpec::{self, Depends, Mistake};
use crate::language::Section;
use crate::values::{SourcePath, Vars};

pub(crate) use forms::is_host_path;

/// The root section.
pub static RECIPE: Section = Section {
    name: "",
    doc: "A recipe describes one cluster: its images, its certificates, its nodes.",
    overrides: None,
    own: &[
        &EXTENDS.spec,
        &INCLUDE.spec,
        &CLUSTER.spec,
        &IMAGE.spec,
        &ETCD.spec,
        &PKI.spec,
        &NETWORK.spec,
        &FIREWALL.spec,
        &ACCESS.spec,
        &SNAPSHOTS.spec,
        &UPDATES.spec,
        &KERNEL.spec,
        &PACKAGE.spec,
        &REPOSITORY.spec,
        &USER.spec,
        &DOWNLOAD.spec,
        &PROGRAM.spec,
        &GROUP.spec,
        &DIRECTORY.spec,
        &DISK.spec,
        &VARS.spec,
        &CONTAINER_IMAGE.spec,
        &SECRET.spec,
        &FILE.spec,
        &UNIT.spec,
        &ADMIN.spec,
        &NODE.spec,
    ],
};

const EVERY_DEFAULT: DefaultSpec = Depends("every default");

pub(crate) static EXTENDS: Key<SourcePath, Optional> = Key::optional(
    "extends",
    &forms::RECIPE_FILE,
    "nothing",
    "The recipe to extend, relative to this file's directory. This file then needs only what \
     differs. Sections are merged key by key; values, arrays and repeated sections replace those of \
     the other recipe.",
)
.aliases(&["extend", "inherits", "base", "from"]);

pub(crate) static INCLUDE: Key<Vec<Located<SourcePath>>, Optional> = Key::optional(
    "include",
    &ListOf(&forms::RECIPE_FILE),
    "nothing",
    "Files whose settings are added to this recipe, relative to this file's directory. Sections and \
     arrays are merged. Two different values for one key are an error, unless this file sets the key.",
)
.aliases(&["includes", "import", "imports", "parts"]);

pub(crate) static CLUSTER: TableKey = TableKey::new(
    "cluster",
    &SingleSection(&cluster::CLUSTER),
    Mistake,
    "The cluster's identity.",
);

pub(crate) static IMAGE: TableKey = TableKey::new(
    "image",
    &SingleSection(&image::IMAGE),
    Mistake,
    "The content of the images.",
)
.aliases(&["debian", "os"]);

pub(crate) static ETCD: TableKey = TableKey::new(
    "etcd",
    &SingleSection(&etcd::ETCD),
    EVERY_DEFAULT,
    "etcd's version and settings.",
)
.disable_hint(etcd::WITHOUT);

pub(crate) static PKI: TableKey = TableKey::new(
    "pki",
    &SingleSection(&pki::PKI),
    EVERY_DEFAULT,
    "The certificates.",
)
.aliases(&["tls", "certificates", "certs", "ca"]);

pub(crate) static NETWORK: TableKey = TableKey::new(
    "network",
    &SingleSection(&network::NETWORK),
    Depends("each node needs its own `gateway`"),
    "The network between the nodes.",
)
.aliases(&["net", "networking"]);

pub(crate) static FIREWALL: TableKey = TableKey::new(
    "firewall",
    &SingleSection(&firewall::FIREWALL),
    Depends("off"),
    "The nodes' firewall.",
)
.aliases(&["nftables", "iptables"]);

pub(crate) static ACCESS: TableKey = TableKey::new(
    "access",
    &SingleSection(&access::ACCESS),
    EVERY_DEFAULT,
    "Access to the nodes.",
)
.aliases(&["ssh", "login"]);

pub(crate) static SNAPSHOTS: TableKey = TableKey::new(
    "snapshots",
    &SingleSection(&snapshots::SNAPSHOTS),
    Depends("daily, on each member"),
    "Automatic snapshots on the nodes.",
)
.aliases(&["snapshot", "backup", "backups"]);

pub(crate) static UPDATES: TableKey = TableKey::new(
    "updates",
    &SingleSection(&updates::UPDATES),
    Depends("none"),
    "Automatic updates of the nodes.",
)
.aliases(&["update", "upgrades", "pull"]);

pub(crate) static KERNEL: TableKey = TableKey::new(
    "kernel",
    &SingleSection(&kernel::KERNEL),
    EVERY_DEFAULT,
    "Kernel parameters, modules and sysctl settings.",
)
.aliases(&["boot", "sysctl", "sysctls", "modules"]);

pub(crate) static PACKAGE: TablesKey = TablesKey::new(
    "package",
    &RepeatedSection(&package::PACKAGE),
    Depends("none"),
    "Per-package settings.",
)
.aliases(&["deb"]);

pub(crate) static REPOSITORY: TablesKey = TablesKey::new(
    "repository",
    &RepeatedSection(&repository::REPOSITORY),
    Depends("none"),
    "Third-party apt repositories.",
)
.cluster_only("all nodes' packages are resolved together")
.aliases(&["repositories", "repo", "repos", "apt", "sources"]);

pub(crate) static PROGRAM: TablesKey = TablesKey::new(
    "program",
    &RepeatedSection(&program::PROGRAM),
    Depends("none"),
    "Go programs, compiled from source.",
)
.cluster_only("select nodes with `program.nodes`")
.aliases(&["programs", "go", "golang"]);

pub(crate) static USER: TablesKey = TablesKey::new(
    "user",
    &RepeatedSection(&user::USER),
    Depends("none"),
    "Users on all nodes.",
)
.cluster_only("a user has the same UID on all nodes")
.aliases(&["users", "account", "accounts", "passwd"]);

pub(crate) static DOWNLOAD: TablesKey = TablesKey::new(
    "download",
    &RepeatedSection(&download::DOWNLOAD),
    Depends("none"),
    "Files and archives from the web.",
)
.cluster_only("select nodes with its `nodes` key")
.aliases(&["downloads", "fetch", "archive"]);
pub(crate) static SECRET: TablesKey = TablesKey::new(
    "secret",
    &RepeatedSection(&secret::SECRET),
    Depends("none"),
    "Passwords and keys for services.",
)
.cluster_only("only nodes that use a secret get it, and `per_node` gives each its own")
.aliases(&["secrets", "password", "credential", "credentials"]);

pub(crate) static VARS: Key<Vars, Optional> = Key::optional(
    "vars",
    &VarsForm,
    "none",
    "Variables of any type, which templates use as `vars.NAME`.",
)
.aliases(&["var", "variables", "values"]);

pub(crate) static ADMIN: TableKey = TableKey::new(
    "admin",
    &SingleSection(&admin::ADMIN),
    Depends("none"),
    "Additions to the admin bundle.",
);
pub(crate) static CONTAINER_IMAGE: TablesKey = TablesKey::new(
    "container_image",
    &RepeatedSection(&container_image::CONTAINER_IMAGE),
    Depends("none"),
    "Container images that are available from the first boot.",
)
.cluster_only("select nodes with its `nodes` key")
.aliases(&[
    "container",
    "containers",
    "container_images",
    "container-image",
]);

pub(crate) static GROUP: TablesKey = TablesKey::new(
    "group",
    &RepeatedSection(&group::GROUP),
    Depends("none"),
    "Groups on all nodes.",
)
.cluster_only("a group has the same GID on all nodes")
.aliases(&["groups"]);

pub(crate) static DIRECTORY: TablesKey = TablesKey::new(
    "directory",
    &RepeatedSection(&directory::DIRECTORY),
    Depends("none"),
    "Directories on the nodes.",
)
.aliases(&["directories", "dir", "dirs", "folder", "volume", "persist"]);

pub(crate) static DISK: TablesKey = TablesKey::new(
    "disk",
    &RepeatedSection(&disk::DISK),
    Depends("none"),
    "Data disks of the nodes.",
)
.cluster_only("select nodes with its `nodes` key")
.aliases(&["disks", "drive", "storage"]);

pub(crate) static FILE: TablesKey = TablesKey::new(
    "file",
    &RepeatedSection(&file::FILE),
    Depends("none"),
    "Files on all nodes.",
)
.aliases(&["files"]);

pub(crate) static UNIT: TablesKey = TablesKey::new(
    "unit",
    &RepeatedSection(&unit::UNIT),
    Depends("none"),
    "systemd units on all nodes.",
)
.aliases(&["units", "service", "services"]);

pub(crate) static NODE: TablesKey = TablesKey::new(
    "node",
    &RepeatedSection(&node::NODE),
    Mistake,
    "The nodes; each gets its own image.",
)
.aliases(&["nodes", "member", "members"]);

#[cfg(test)]
mod tests {
    use super::RECIPE;
    use crate::language::{DefaultSpec, Section};
    use toml::de::DeValue;

    fn check(section: &'static Section) {
        for key in section.keys() {
            let name = format!("{}.{}", section.name, key.spec.name);
            match key.absent {
                DefaultSpec::Default(text) => assert!(DeValue::parse(text).is_ok(), "{name}"),
                DefaultSpec::By(cases) => {
                    for (_, text) in cases.cases() {
                        assert!(
                            text.is_none_or(|text| DeValue::parse(text).is_ok()),
                            "{name}"
                        );
                    }
                }
                DefaultSpec::Mistake | DefaultSpec::Depends(_) | DefaultSpec::Inherited(_) => {}
            }
        }
        section.sections().for_each(check);
    }

    #[test]
    fn every_default_is_valid_toml() {
        check(&RECIPE);
    }
}
