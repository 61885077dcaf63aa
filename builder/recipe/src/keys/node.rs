//! Keys of `[[node]]`.

use super::access::NODE_ACCESS;
use super::directory::NODE_DIRECTORY;
use super::etcd::NODE_ETCD;
use super::file::NODE_FILE;
use super::firewall::NODE_FIREWALL;
use super::forms::{CERTIFICATE_NAME, COMMAND, DISK_ID, HOST, NODE_ADDRESS, PACKAGE_REQUEST};
use super::image::NODE_IMAGE;
use super::kernel::NODE_KERNEL;
use super::network::NODE_NETWORK;
use super::package::NODE_PACKAGE;
use super::pki::NODE_PKI;
use super::unit::NODE_UNIT;
use crate::checker::{
    BooleanForm, Key, ListOf, Located, Optional, RepeatedSection, Required, SingleSection,
    TableKey, TablesKey, VarsForm,
};
use crate::keys::texts::{CertificateName, NodeAddress};
use crate::language::{DefaultSpec, Section};
use crate::values::{CheckCommand, DiskId, PackageRequest, SourcePath, Vars};
use imgbuild_base::{HostName, NodeName};

pub(crate) static NODE: Section = Section {
    name: "node",
    doc: "A node. Its own sections override the cluster's settings.",
    overrides: None,
    own: &[
        &NAME.spec,
        &HOSTNAME.spec,
        &ADDRESS.spec,
        &MEMBER.spec,
        &INCLUDE.spec,
        &EXTRA_SANS.spec,
        &INSTALL_DISK.spec,
        &super::disk::SELECTORS.spec,
        &IMAGE.spec,
        &NETWORK.spec,
        &FIREWALL.spec,
        &ETCD.spec,
        &PKI.spec,
        &PACKAGES.spec,
        &CHECKS.spec,
        &BEFORE_RESTART.spec,
        &AFTER_RESTART.spec,
        &ACCESS.spec,
        &KERNEL.spec,
        &PACKAGE.spec,
        &VARS.spec,
        &DIRECTORY.spec,
        &FILE.spec,
        &UNIT.spec,
    ],
};

pub(crate) static NAME: Key<NodeName, Required> = Key::required(
    "name",
    &HOST,
    "The node's name, used for the etcd member and the image files. Its keys are derived from it.",
)
.public();

pub(crate) static INSTALL_DISK: Key<DiskId, Optional> = Key::optional(
    "install_disk",
    &DISK_ID,
    "the only usable disk; the ISO asks",
    "The serial number, WWID or device name of the disk to install the node on. The format `iso` \
     then installs without a question, but only if that disk is blank.",
);

pub(crate) static HOSTNAME: Key<HostName, Optional> = Key::optional(
    "hostname",
    &HOST,
    "its name",
    "Its host name, if it differs from `name`. It appears in /etc/hostname, on the console and, in \
     addition to `name`, in every /etc/hosts, the node's certificates and the admin bundle's \
     `ssh_known_hosts`.",
)
.aliases(&["host", "host_name"]);

pub(crate) static ADDRESS: Key<NodeAddress, Required> = Key::required(
    "address",
    &NODE_ADDRESS,
    "Its address, in `network.subnet`. Without that key, it may have a prefix length, which \
     defaults to /32 or /128.",
)
.aliases(&["ip", "addr"]);

pub(crate) static MEMBER: Key<bool, Optional> = Key::optional(
    "member",
    &BooleanForm,
    "true, unless `cluster.etcd` is false",
    "Whether the node is a member of the etcd cluster. With `false`, it only uses the cluster: it has \
     etcdctl, which queries all members, and a client certificate.",
)
.aliases(&["is_member", "role", "type", "kind"]).public();

pub(crate) static INCLUDE: Key<Vec<Located<SourcePath>>, Optional> = Key::optional(
    "include",
    &ListOf(&super::forms::RECIPE_FILE),
    "nothing",
    "Files whose settings are added for this node alone. They have the same format as those in the \
     recipe's `include`.",
)
.aliases(&["includes", "import", "imports", "parts", "roles"]);

pub(crate) static EXTRA_SANS: Key<Vec<Located<CertificateName>>, Required> = Key::default(
    "extra_sans",
    &ListOf(&CERTIFICATE_NAME),
    "[]",
    "Additional names (SANs) in this node's certificates.",
)
.aliases(&["sans", "san", "alt_names"]);

pub(crate) static IMAGE: TableKey = TableKey::new(
    "image",
    &SingleSection(&NODE_IMAGE),
    DefaultSpec::Inherited("image"),
    "Overrides the image settings for this node.",
);

pub(crate) static NETWORK: TableKey = TableKey::new(
    "network",
    &SingleSection(&NODE_NETWORK),
    DefaultSpec::Inherited("network"),
    "Overrides the network settings for this node.",
);

pub(crate) static FIREWALL: TableKey = TableKey::new(
    "firewall",
    &SingleSection(&NODE_FIREWALL),
    DefaultSpec::Inherited("firewall"),
    "Overrides the firewall settings for this node.",
);

pub(crate) static ETCD: TableKey = TableKey::new(
    "etcd",
    &SingleSection(&NODE_ETCD),
    DefaultSpec::Inherited("etcd"),
    "Overrides the etcd settings for this node. With `member = false`, only `source`, `version` and \
     `bin_dir`.",
)
.disable_hint(super::etcd::WITHOUT);

pub(crate) static PKI: TableKey = TableKey::new(
    "pki",
    &SingleSection(&NODE_PKI),
    DefaultSpec::Inherited("pki"),
    "Overrides the certificate settings for this node.",
);

pub(crate) static PACKAGES: Key<Vec<Located<PackageRequest>>, Required> = Key::default(
    "packages",
    &ListOf(&PACKAGE_REQUEST),
    "[]",
    "Extra Debian packages for this node, in addition to `image.packages`. Such a node has its own base \
     layer. `NAME=VERSION` replaces the cluster's choice of version.",
).public();

pub(crate) static CHECKS: Key<Vec<Located<CheckCommand>>, Required> = Key::default(
    "checks",
    &ListOf(&COMMAND),
    "[]",
    "Extra commands that must succeed on this node before it keeps an update or a deploy, in addition \
     to `updates.checks`.",
)
.aliases(&["check", "healthcheck", "health_checks"]);

pub(crate) static BEFORE_RESTART: Key<Vec<Located<CheckCommand>>, Required> = Key::default(
    "before_restart",
    &ListOf(&COMMAND),
    "[]",
    "Commands that run before this node restarts, after those of `updates.before_restart`.",
)
.aliases(&["before_reboot", "pre_reboot", "pre_restart", "drain"]);

pub(crate) static AFTER_RESTART: Key<Vec<Located<CheckCommand>>, Required> = Key::default(
    "after_restart",
    &ListOf(&COMMAND),
    "[]",
    "Commands that run once this node has restarted, after those of `updates.after_restart`.",
)
.aliases(&["after_reboot", "post_reboot", "post_restart", "uncordon"]);

pub(crate) static ACCESS: TableKey = TableKey::new(
    "access",
    &SingleSection(&NODE_ACCESS),
    DefaultSpec::Inherited("access"),
    "Overrides the access settings for this node.",
);

pub(crate) static KERNEL: TableKey = TableKey::new(
    "kernel",
    &SingleSection(&NODE_KERNEL),
    DefaultSpec::Inherited("kernel"),
    "Overrides the kernel settings for this node.",
);

pub(crate) static PACKAGE: TablesKey = TablesKey::new(
    "package",
    &RepeatedSection(&NODE_PACKAGE),
    DefaultSpec::Depends("as in `[[package]]`"),
    "Per-package settings for this node.",
)
.aliases(&["deb"]);

pub(crate) static VARS: Key<Vars, Optional> = Key::optional(
    "vars",
    &VarsForm,
    "as in `[vars]`",
    "Overrides template variables for this node. Tables are merged key by key.",
)
.aliases(&["var", "variables", "values"]);

pub(crate) static DIRECTORY: TablesKey = TablesKey::new(
    "directory",
    &RepeatedSection(&NODE_DIRECTORY),
    DefaultSpec::Depends("those of `[[directory]]`"),
    "Additional directories on this node.",
)
.aliases(&["directories"]);

pub(crate) static FILE: TablesKey = TablesKey::new(
    "file",
    &RepeatedSection(&NODE_FILE),
    DefaultSpec::Depends("those of `[[file]]`"),
    "Additional files on this node.",
)
.aliases(&["files"]);

pub(crate) static UNIT: TablesKey = TablesKey::new(
    "unit",
    &RepeatedSection(&NODE_UNIT),
    DefaultSpec::Depends("those of `[[unit]]`"),
    "Additional units on this node.",
)
.aliases(&["units", "service", "services"]);
