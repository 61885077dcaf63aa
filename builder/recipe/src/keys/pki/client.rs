//! Keys of `[[pki.client]]`.

use crate::checker::{Flag, Key, ListOf, Located, OneOf, Optional, Required};
use crate::keys::forms::{ACCOUNT, COMMON_NAME as COMMON_NAME_FORM, DAYS as DAYS_FORM, HOST, PATH};
use crate::keys::texts::AbsolutePath;
use crate::language::Section;
use crate::resolved::{KeyKind, KeyMode};
use crate::values::{AccountName, SubjectName};
use imgbuild_base::{HostName, NodeName};

pub(crate) static CLIENT: Section = Section {
    name: "pki.client",
    doc: "An additional client certificate: in the admin bundle, on nodes, or both.",
    overrides: None,
    own: &[
        &NAME.spec,
        &COMMON_NAME.spec,
        &ORGANISATION.spec,
        &DAYS.spec,
        &KEY.spec,
        &ADMIN.spec,
        &DIR.spec,
        &NODES.spec,
        &OWNER.spec,
        &MODE.spec,
    ],
};

pub(crate) static NAME: Key<HostName, Required> = Key::required(
    "name",
    &HOST,
    "Its name. Its files are NAME.crt and NAME.key, and its key is derived from it.",
);

pub(crate) static COMMON_NAME: Key<SubjectName, Optional> = Key::optional(
    "common_name",
    &COMMON_NAME_FORM,
    "its name",
    "The certificate's common name, which is the etcd user if authentication is on.",
)
.aka(&["cn", "user"]);

pub(crate) static ORGANISATION: Key<SubjectName, Optional> = Key::optional(
    "organisation",
    &COMMON_NAME_FORM,
    "none",
    "The certificate's organisation.",
)
.aka(&["o", "organization", "group"]);

pub(crate) static DAYS: Key<u32, Optional> = Key::optional(
    "days",
    &DAYS_FORM,
    "`leaf_days`",
    "Its validity in days, from the lock's epoch.",
);

pub(crate) static KEY: Key<KeyKind, Optional> =
    Key::optional("key", &OneOf::NEW, "as in `[pki]`", "The kind of its key.");

pub(crate) static ADMIN: Key<bool, Required> = Key::default(
    "admin",
    &Flag,
    "true",
    "Whether to put it into the admin bundle.",
);

pub(crate) static DIR: Key<AbsolutePath, Optional> =
    Key::optional("dir", &PATH, "on no node", "Its directory on nodes.");

pub(crate) static NODES: Key<Vec<Located<NodeName>>, Optional> = Key::optional(
    "nodes",
    &ListOf(&HOST),
    "with `dir`: every node",
    "The nodes that store it.",
);

pub(crate) static OWNER: Key<AccountName, Required> = Key::default(
    "owner",
    &ACCOUNT,
    "\"root\"",
    "The user that owns the key on nodes: of the base system, of a package, or a `[[user]]`. The \
     key's group is that user's own.",
)
.aka(&["user", "uid"]);

pub(crate) static MODE: Key<KeyMode, Required> = Key::default(
    "mode",
    &OneOf::NEW,
    "\"0600\"",
    "The key's permissions on nodes.",
);
