//! Keys of `[[etcd.role]]`.

use crate::checker::{Key, ListOf, Located, Required};
use crate::keys::forms::{KEYS, ROLE as ROLE_FORM};
use crate::language::Section;
use crate::values::{KeyPattern, RoleName};

pub(crate) static ROLE: Section = Section {
    name: "etcd.role",
    doc: "A role: which of etcd's keys its users can read and write. `/app/*` means every key that \
          starts with /app/, `*` all keys, and `/app` just that key.",
    overrides: None,
    own: &[&NAME.spec, &READ.spec, &WRITE.spec, &READ_WRITE.spec],
};

/// A recipe key whose value is a list of etcd key patterns.
pub(crate) type KeyPatterns = Key<Vec<Located<KeyPattern>>, Required>;

pub(crate) static NAME: Key<RoleName, Required> = Key::required(
    "name",
    &ROLE_FORM,
    "Its name, for the `roles` of users. `root` is built into etcd and has full access.",
);

pub(crate) static READ: KeyPatterns = Key::default(
    "read",
    &ListOf(&KEYS),
    "[]",
    "Keys that the role can read and watch.",
);

pub(crate) static WRITE: KeyPatterns = Key::default(
    "write",
    &ListOf(&KEYS),
    "[]",
    "Keys that the role can write and delete, but not read.",
);

pub(crate) static READ_WRITE: KeyPatterns = Key::default(
    "read_write",
    &ListOf(&KEYS),
    "[]",
    "Keys that the role can read, watch, write and delete.",
)
.aliases(&["readwrite", "keys", "prefix", "prefixes", "permissions"]);
