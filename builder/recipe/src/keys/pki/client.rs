//! Keys of `[[pki.client]]`.

use crate::checker::{BooleanForm, Key, ListOf, Located, OneOf, Optional, Required};
use crate::keys::forms::{
    ACCOUNT_REF, COMMON_NAME as COMMON_NAME_FORM, COMMON_NAME_OR_NONE, DAYS as DAYS_FORM, HOST,
    PATH, UNIT,
};
use crate::keys::texts::{AbsolutePath, CommonName};
use crate::language::Section;
use crate::resolved::{KeyKind, KeyMode};
use crate::values::{AccountRef, SubjectName, UnitName};
use imgbuild_base::{HostName, NodeName};

pub(crate) static CLIENT: Section = Section {
    name: "pki.client",
    doc: "An additional client certificate: in the admin bundle, on nodes, or both.",
    overrides: None,
    own: &[
        &NAME.spec,
        &AUTHORITY.spec,
        &COMMON_NAME.spec,
        &ORGANISATION.spec,
        &DAYS.spec,
        &KEY.spec,
        &ADMIN.spec,
        &DIR.spec,
        &NODES.spec,
        &OWNER.spec,
        &MODE.spec,
        &RELOAD.spec,
    ],
};

pub(crate) static NAME: Key<HostName, Required> = Key::required(
    "name",
    &HOST,
    "Its name. Its files are NAME.crt and NAME.key, and its key is derived from it.",
);

pub(crate) static COMMON_NAME: Key<CommonName, Optional> = Key::optional(
    "common_name",
    &COMMON_NAME_OR_NONE,
    "its name",
    "The certificate's common name, which is the etcd user if authentication is on. With `{name}`, \
     `{hostname}` or `{address}`, each node gets its own certificate and key. With `\"\"` it has none, \
     as etcd's JSON gateway requires once there are users.",
)
.aliases(&["cn", "user"]);

pub(crate) static ORGANISATION: Key<SubjectName, Optional> = Key::optional(
    "organisation",
    &COMMON_NAME_FORM,
    "none; its name if it has no common name",
    "The certificate's organisation, with the same placeholders.",
)
.aliases(&["o", "organization", "group"]);

pub(crate) static DAYS: Key<u32, Optional> = Key::optional(
    "days",
    &DAYS_FORM,
    "`leaf_days`",
    "Its validity in days, from the lock's epoch.",
);

pub(crate) static KEY: Key<KeyKind, Optional> =
    Key::optional("key", &OneOf::NEW, "as in `[pki]`", "Its key type.");

pub(crate) static ADMIN: Key<bool, Optional> = Key::optional(
    "admin",
    &BooleanForm,
    "true, unless each node has its own",
    "Whether to put it into the admin bundle.",
);

pub(crate) static DIR: Key<AbsolutePath, Optional> = Key::optional(
    "dir",
    &PATH,
    "not stored on nodes",
    "Its directory on nodes.",
);

pub(crate) static NODES: Key<Vec<Located<NodeName>>, Optional> = Key::optional(
    "nodes",
    &ListOf(&HOST),
    "with `dir`: every node",
    "The nodes that store it.",
);

pub(crate) static OWNER: Key<AccountRef, Required> = Key::default(
    "owner",
    &ACCOUNT_REF,
    "\"root\"",
    "The user that owns the key on nodes, from the base system, a package or a `[[user]]`. The key's \
     group is that user's primary group.",
)
.aliases(&["user", "uid"]);

pub(crate) static MODE: Key<KeyMode, Required> = Key::default(
    "mode",
    &OneOf::NEW,
    "\"0600\"",
    "The key's permissions on nodes.",
);

pub(crate) static AUTHORITY: Key<HostName, Optional> = Key::optional(
    "authority",
    &HOST,
    "the cluster's CA",
    "The [[pki.authority]] that signs it.",
)
.aliases(&["ca", "issuer", "signed_by"]);

pub(crate) static RELOAD: Key<Vec<Located<UnitName>>, Required> = Key::default(
    "reload",
    &ListOf(&UNIT),
    "[]",
    "Units to reload when `imgbuild renew` installs a new certificate, or to restart if they cannot \
     reload.",
)
.aliases(&["restart", "units", "services"]);
