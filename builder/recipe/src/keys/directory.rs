//! Keys of `[[directory]]` and `[[node.directory]]`.

use super::file::NODES;
use super::forms::{ACCOUNT_REF, MODE as MODE_FORM, PATH as PATH_FORM};
use crate::checker::{BooleanForm, Key, Optional, Required};
use crate::keys::texts::AbsolutePath;
use crate::language::Section;
use crate::values::{AccountRef, FileMode};

pub(crate) static DIRECTORY: Section = Section {
    name: "directory",
    doc: "A directory on the nodes. Below /var, /home, /root and /srv, and with `persist`, its content \
          survives reboots and deploys.",
    overrides: None,
    own: &[
        &PATH.spec,
        &USER.spec,
        &GROUP.spec,
        &MODE.spec,
        &PERSIST.spec,
        &NODES.spec,
    ],
};

pub(crate) static NODE_DIRECTORY: Section = Section {
    name: "node.directory",
    doc: "A directory on this node. It replaces the cluster's directory at the same path.",
    overrides: None,
    own: &[
        &PATH.spec,
        &USER.spec,
        &GROUP.spec,
        &MODE.spec,
        &PERSIST.spec,
    ],
};

pub(crate) static PATH: Key<AbsolutePath, Required> =
    Key::required("path", &PATH_FORM, "Its path on the node.").aliases(&["name", "dir", "dest"]);

pub(crate) static USER: Key<AccountRef, Optional> = Key::optional(
    "user",
    &ACCOUNT_REF,
    "the owner of the package's directory or home directory, otherwise root",
    "Its owner: a user name, or a UID in quotes.",
)
.aliases(&["owner", "uid"]);

pub(crate) static GROUP: Key<AccountRef, Optional> =
    Key::optional("group", &ACCOUNT_REF, "the owner's group", "Its group.").aliases(&["gid"]);

pub(crate) static MODE: Key<FileMode, Optional> = Key::optional(
    "mode",
    &MODE_FORM,
    "the mode of the package's directory, otherwise \"0755\"",
    "Its permissions, in octal.",
)
.aliases(&["permissions", "chmod"]);

pub(crate) static PERSIST: Key<bool, Required> = Key::default(
    "persist",
    &BooleanForm,
    "false",
    "Keep the directory's content across reboots. The directory is mounted from /var/persist, and \
     filled from the image. Files that the node has not changed are updated from later images. \
     The default is `true` for /root, /srv, and the directories in which well-known packages \
     keep their state, such as /etc/letsencrypt.",
)
.aliases(&["persistent", "keep", "state", "writable"]);
