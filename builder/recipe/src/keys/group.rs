//! Keys of `[[group]]`.

use super::forms::ACCOUNT;
use crate::checker::{IntegerRange, Key, Optional, Required};
use crate::language::Section;
use crate::values::AccountName;

pub(crate) static GROUP: Section = Section {
    name: "group",
    doc: "A group on all nodes. Users join it with `groups` in their `[[user]]`.",
    overrides: None,
    own: &[&NAME.spec, &GID.spec],
};

pub(crate) static NAME: Key<AccountName, Required> = Key::required(
    "name",
    &ACCOUNT,
    "Its name. If a package has a group with this name, that one is used.",
)
.aliases(&["groupname"]);

pub(crate) static GID: Key<u32, Optional> = Key::optional(
    "gid",
    &IntegerRange(100, 59_999),
    "a free GID below 1000, derived from its name",
    "Its GID.",
)
.aliases(&["id", "group_id"]);
