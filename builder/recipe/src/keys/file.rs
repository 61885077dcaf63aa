//! Keys of `[[file]]` and `[[node.file]]`.

use super::forms::{
    ACCOUNT, CONTENT as CONTENT_FORM, FILE_PATH, MODE as MODE_FORM, SOURCE as SOURCE_FORM,
};
use crate::checker::{Flag, Key, Optional, Required};
use crate::keys::texts::FilePath;
use crate::language::{KeySpec, Section};
use crate::values::{AccountName, FileMode, FileText, SourcePath};

pub(crate) static FILE: Section = Section {
    name: "file",
    doc: "A file on all nodes, from either `content` or `source`. It is part of the node's layer, so \
          every reboot restores it. /var, /run, /tmp and /boot \
          cannot contain such files, because other file systems are mounted there.",
    overrides: None,
    own: KEYS,
};

pub(crate) static NODE_FILE: Section = Section {
    name: "node.file",
    doc: "A file on this node. It replaces the cluster's file at the same path.",
    overrides: None,
    own: KEYS,
};

const KEYS: &[&KeySpec] = &[
    &PATH.spec,
    &CONTENT.spec,
    &SOURCE.spec,
    &MODE.spec,
    &USER.spec,
    &GROUP.spec,
    &REPLACE.spec,
];

pub(crate) static PATH: Key<FilePath, Required> = Key::required(
    "path",
    &FILE_PATH,
    "Its path on the node. Missing directories are created with owner root and mode 0755.",
)
.aka(&["name", "dest", "destination", "target", "to"]);

pub(crate) static CONTENT: Key<FileText, Optional> =
    Key::optional("content", &CONTENT_FORM, "none", "Its content.")
        .aka(&["text", "contents", "data"]);

pub(crate) static SOURCE: Key<SourcePath, Optional> = Key::optional(
    "source",
    &SOURCE_FORM,
    "none",
    "The file to copy, relative to the recipe's directory, at most 64 MiB. It is read in every \
     build. Not available in built-in recipes.",
)
.aka(&["src", "from", "file"]);

pub(crate) static MODE: Key<FileMode, Required> = Key::default(
    "mode",
    &MODE_FORM,
    "\"0644\"",
    "Its permissions, in octal digits. Where this is left out, files in /etc/sudoers.d get 0440, which \
     sudo's own checks ask for.",
)
.aka(&["permissions", "chmod"]);

pub(crate) static USER: Key<AccountName, Required> = Key::default(
    "user",
    &ACCOUNT,
    "\"root\"",
    "Its owner: a user from the base system or a package.",
)
.aka(&["owner", "uid"]);

pub(crate) static GROUP: Key<AccountName, Required> =
    Key::default("group", &ACCOUNT, "\"root\"", "Its group.").aka(&["gid"]);

pub(crate) static REPLACE: Key<bool, Required> = Key::default(
    "replace",
    &Flag,
    "false",
    "Replace the file of a Debian package at this path. Without this, the build reports an error.",
)
.aka(&["overwrite", "force"]);
