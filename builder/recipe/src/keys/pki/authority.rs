//! Keys of `[[pki.authority]]`.

use crate::checker::{IntegerRange, Key, ListOf, Located, OneOf, Optional, Required};
use crate::keys::forms::{
    ACCOUNT_REF, COMMON_NAME as COMMON_NAME_FORM, DAYS as DAYS_FORM, HOST, PATH, UNIT,
};
use crate::keys::texts::AbsolutePath;
use crate::language::Section;
use crate::lock::validity::DEFAULT_CA_DAYS;
use crate::resolved::{KeyKind, KeyMode};
use crate::values::{AccountRef, SubjectName, UnitName};
use imgbuild_base::{HostName, NodeName};

pub(crate) static AUTHORITY: Section = Section {
    name: "pki.authority",
    doc: "An additional CA, derived from the cluster's secret. etcd does not trust it. It signs the \
          clients and servers that name it in `authority`. All nodes and the admin bundle get \
          NAME-ca.crt, for verifying those certificates.",
    overrides: None,
    own: &[
        &NAME.spec,
        &DIR.spec,
        &NODES.spec,
        &OWNER.spec,
        &MODE.spec,
        &RELOAD.spec,
        &COMMON_NAME.spec,
        &DAYS.spec,
        &KEY.spec,
        &GENERATION.spec,
    ],
};

pub(crate) static NAME: Key<HostName, Required> =
    Key::required("name", &HOST, "Its name, from which its key is derived.");

pub(crate) static DIR: Key<AbsolutePath, Required> =
    Key::default("dir", &PATH, "\"/etc/pki\"", "Its directory on nodes.")
        .aliases(&["directory", "path"]);

pub(crate) static NODES: Key<Vec<Located<NodeName>>, Required> = Key::default(
    "nodes",
    &ListOf(&HOST),
    "[]",
    "The nodes that get its private key, for programs that sign certificates: NAME.key, with \
     NAME.crt.",
);

pub(crate) static OWNER: Key<AccountRef, Required> = Key::default(
    "owner",
    &ACCOUNT_REF,
    "\"root\"",
    "The user that owns the key.",
)
.aliases(&["user", "uid"]);

pub(crate) static MODE: Key<KeyMode, Required> =
    Key::default("mode", &OneOf::NEW, "\"0600\"", "The key's permissions.");

pub(crate) static RELOAD: Key<Vec<Located<UnitName>>, Required> = Key::default(
    "reload",
    &ListOf(&UNIT),
    "[]",
    "Units on these nodes to reload, or else restart, when `imgbuild renew` changes its files.",
)
.aliases(&["restart", "units", "services"]);

pub(crate) static COMMON_NAME: Key<SubjectName, Optional> = Key::optional(
    "common_name",
    &COMMON_NAME_FORM,
    "its name",
    "The common name of its certificate.",
)
.aliases(&["cn"]);

pub(crate) static DAYS: Key<u32, Required> = Key::default(
    "days",
    &DAYS_FORM,
    DEFAULT_CA_DAYS,
    "Its validity in days, from the lock's epoch.",
)
.aliases(&["ca_days"]);

pub(crate) static KEY: Key<KeyKind, Optional> =
    Key::optional("key", &OneOf::NEW, "as in `[pki]`", "Its key type.");

pub(crate) static GENERATION: Key<u32, Required> = Key::default(
    "generation",
    &IntegerRange(1, 65_535),
    "1",
    "Increase it to replace this CA immediately. `imgbuild renew --ca` replaces all CAs in stages.",
);
