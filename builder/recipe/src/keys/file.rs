//! Keys of `[[file]]` and `[[node.file]]`.

use super::forms::{
    ACCOUNT_REF, CONTENT as CONTENT_FORM, FILE_PATH, HOST, LINK as LINK_FORM, MODE as MODE_FORM,
    SECRET as SECRET_FORM, SOURCE as SOURCE_FORM, UNIT,
};
use crate::checker::{BooleanForm, Key, ListOf, Located, Optional, Required};
use crate::keys::texts::{FileOrTree, FilePath};
use crate::language::Section;
use crate::values::{AccountRef, FileMode, FileText, LinkTarget, SecretName, SourcePath, UnitName};
use imgbuild_base::NodeName;

pub(crate) static FILE: Section = Section {
    name: "file",
    doc: "A file, a tree of files or a link, from one of `content`, `source`, `template`, `secret` and \
          `link`. It is part of the node's layer, so every reboot restores it. Below /var and /home, \
          and in a persistent directory, it is updated from the image unless the node has changed it. \
          /run, /tmp and /boot cannot contain such files.",
    overrides: None,
    own: &[
        &PATH.spec,
        &CONTENT.spec,
        &SOURCE.spec,
        &TEMPLATE.spec,
        &SECRET.spec,
        &LINK.spec,
        &MODE.spec,
        &USER.spec,
        &GROUP.spec,
        &REPLACE.spec,
        &REMOVE.spec,
        &PUBLIC.spec,
        &RESTART.spec,
        &RELOAD.spec,
        &NODES.spec,
    ],
};

pub(crate) static NODE_FILE: Section = Section {
    name: "node.file",
    doc: "A file on this node. It replaces the cluster's file at the same path.",
    overrides: None,
    own: &[
        &PATH.spec,
        &CONTENT.spec,
        &SOURCE.spec,
        &TEMPLATE.spec,
        &SECRET.spec,
        &LINK.spec,
        &MODE.spec,
        &USER.spec,
        &GROUP.spec,
        &REPLACE.spec,
        &REMOVE.spec,
        &PUBLIC.spec,
        &RESTART.spec,
        &RELOAD.spec,
    ],
};

pub(crate) static PATH: Key<FilePath, Required> = Key::required(
    "path",
    &FILE_PATH,
    "Its path on the node. Missing directories are created with owner root and mode 0755.",
)
.aliases(&["name", "dest", "destination", "target", "to"]);

pub(crate) static CONTENT: Key<FileText, Optional> =
    Key::optional("content", &CONTENT_FORM, "none", "Its content.")
        .aliases(&["text", "contents", "data"]);

pub(crate) static SOURCE: Key<FileOrTree, Optional> = Key::optional(
    "source",
    &SOURCE_FORM,
    "none",
    "The file to copy, relative to the recipe's directory, at most 64 MiB. With a trailing slash, \
     a directory with its links and executable bits. It is read in every build.",
)
.aliases(&["src", "from", "file", "tree", "directory"]);

pub(crate) static TEMPLATE: Key<SourcePath, Optional> = Key::optional(
    "template",
    &SOURCE_FORM,
    "none",
    "The Jinja template to render, relative to the recipe's directory.",
)
.aliases(&["jinja", "j2", "tmpl"]);

pub(crate) static SECRET: Key<SecretName, Optional> = Key::optional(
    "secret",
    &SECRET_FORM,
    "none",
    "The [[secret]] to write, with nothing added.",
);

pub(crate) static LINK: Key<LinkTarget, Optional> = Key::optional(
    "link",
    &LINK_FORM,
    "none",
    "Create a symbolic link to this path.",
)
.aliases(&["symlink", "link_to"]);

pub(crate) static NODES: Key<Vec<Located<NodeName>>, Optional> = declare_nodes();

pub(super) const fn declare_nodes() -> Key<Vec<Located<NodeName>>, Optional> {
    Key::optional(
        "nodes",
        const { &ListOf(&HOST) },
        "all nodes",
        "The nodes to install it on.",
    )
    .cluster_only("a node's own section applies to that node")
    .aliases(&["node", "hosts", "only"])
}

pub(crate) static MODE: Key<FileMode, Required> = Key::default(
    "mode",
    &MODE_FORM,
    "\"0644\"",
    "Its permissions, in octal. By default, files in /etc/sudoers.d get 0440, as sudo's checks require, \
     and files with a secret or a private key get 0600, or 0640 if only `group` is set. In a tree, \
     directories and executable files can also be executed by the users who can read them.",
)
.aliases(&["permissions", "chmod"]);

pub(crate) static USER: Key<AccountRef, Required> = Key::default(
    "user",
    &ACCOUNT_REF,
    "\"root\"",
    "Its owner: a user name, or a UID in quotes. In a home directory, the default is its user.",
)
.aliases(&["owner", "uid"]);

pub(crate) static GROUP: Key<AccountRef, Required> =
    Key::default("group", &ACCOUNT_REF, "\"root\"", "Its group.").aliases(&["gid"]);

pub(crate) static REPLACE: Key<bool, Required> = Key::default(
    "replace",
    &BooleanForm,
    "false",
    "Replace the file of a Debian package at this path. Without this, the build reports an error. \
     The package's file then provides the defaults of `user`, `group` and `mode`.",
)
.aliases(&["overwrite", "force"]);

pub(crate) static REMOVE: Key<bool, Required> = Key::default(
    "remove",
    &BooleanForm,
    "false",
    "Remove the file or link of a Debian package at this path, instead of writing one.",
)
.aliases(&["delete", "absent"]);

pub(crate) static PUBLIC: Key<bool, Required> = Key::default(
    "public",
    &BooleanForm,
    "false",
    "Put it into a shared layer, which releases and caches publish and automatic updates deliver. It \
     then belongs to root, is readable by all users, and cannot contain a secret or a node's value.",
)
.aliases(&["shared", "publish", "release"]);

pub(crate) static RESTART: Key<Vec<Located<UnitName>>, Optional> = Key::optional(
    "restart",
    &ListOf(&UNIT),
    "the node reboots, unless `reload` is set",
    "Units that `imgbuild deploy` restarts when the file changes, instead of rebooting the node. With \
     an empty list, it only replaces the file.",
)
.aliases(&["notify", "restart_units", "units", "services"]);

pub(crate) static RELOAD: Key<Vec<Located<UnitName>>, Optional> = Key::optional(
    "reload",
    &ListOf(&UNIT),
    "none",
    "Like `restart`, but the units reload. A unit that cannot reload restarts.",
)
.aliases(&["reload_units"]);
