//! Keys of `[access]` and `[node.access]`.

use super::forms::{HASH, SSH_KEY};
use super::words::ConsoleKind;
use crate::checker::{BooleanForm, Key, ListOf, Located, OneOf, Optional, Required};
use crate::language::Section;
use crate::values::{PasswordHash, SshKey};

pub(crate) static ACCESS: Section = Section {
    name: "access",
    doc: "Access to the nodes. Logging in is impossible unless the recipe allows it.",
    overrides: None,
    own: &[
        &SSH_KEYS.spec,
        &DEPLOY.spec,
        &CONSOLE.spec,
        &ROOT_PASSWORD_HASH.spec,
    ],
};

pub(crate) static NODE_ACCESS: Section = Section {
    name: "node.access",
    doc: "Overrides the access settings for this node.",
    overrides: Some(&ACCESS),
    own: &[],
};

pub(crate) static SSH_KEYS: Key<Vec<Located<SshKey>>, Required> = Key::default(
    "ssh_keys",
    &ListOf(&SSH_KEY),
    "[]",
    "Public keys that can log in as root over ssh. The ssh server accepts only keys. Without any, \
     there is no ssh server, unless `deploy` needs one.",
)
.aliases(&["ssh", "authorized_keys", "keys"]);

pub(crate) static DEPLOY: Key<bool, Required> = Key::default(
    "deploy",
    &BooleanForm,
    "false",
    "Whether `imgbuild deploy` and `imgbuild renew` can change the running node. They use its ssh \
     server, with a key that is derived from the cluster's secret. That key gets no shell, but it can \
     install any system, so it is as powerful as root.",
)
.aliases(&["update", "updates", "agent"]);

pub(crate) static CONSOLE: Key<ConsoleKind, Required> = Key::default(
    "console",
    &OneOf::NEW,
    "\"log\"",
    "What is available on the serial console and the screen.",
);

pub(crate) static ROOT_PASSWORD_HASH: Key<PasswordHash, Optional> = Key::optional(
    "root_password_hash",
    &HASH,
    "none",
    "The hash of root's password, for `console = \"login\"`: the output of `mkpasswd` or `openssl \
     passwd -6`. It is stored only in the node's layer.",
)
.aliases(&["root_password", "password", "password_hash", "root_hash"]);
