//! Keys of `[[user]]`.

use super::forms::{ACCOUNT, HASH, PATH, SSH_KEY};
use crate::checker::{BooleanForm, IntegerRange, Key, ListOf, Located, Optional, Required};
use crate::keys::texts::AbsolutePath;
use crate::language::Section;
use crate::values::{AccountName, PasswordHash, SshKey};

pub(crate) static USER: Section = Section {
    name: "user",
    doc: "A user on all nodes, for people who log in or for services. For etcd users, see \
          `[[etcd.user]]`.",
    overrides: None,
    own: &[
        &NAME.spec,
        &UID.spec,
        &GROUPS.spec,
        &SHELL.spec,
        &HOME.spec,
        &SSH_KEYS.spec,
        &PASSWORD_HASH.spec,
        &LINGER.spec,
    ],
};

pub(crate) static NAME: Key<AccountName, Required> = Key::required(
    "name",
    &ACCOUNT,
    "Its name, which is also the name of its primary group.",
)
.aliases(&["username", "user", "login"]);

pub(crate) static UID: Key<u32, Optional> = Key::optional(
    "uid",
    &IntegerRange(1000, 59_999),
    "1000 for the first section, 1001 for the second, and so on",
    "Its UID, and the GID of its group. Ownership of files in /var depends on it. `imgbuild lock` pins \
     the default, so that it does not change when you add or remove other users. A container's files \
     need no [[user]]: give them a numeric owner, as in `user = \"472\"`.",
)
.aliases(&["id", "user_id"]);

pub(crate) static GROUPS: Key<Vec<Located<AccountName>>, Required> = Key::default(
    "groups",
    &ListOf(&ACCOUNT),
    "[]",
    "Additional groups, from the base system, a package, a `[[group]]` or another user. Members of \
     `adm` can read all logs. Members of `sudo` can become root, with their password if they have one.",
)
.aliases(&[
    "group",
    "extragroups",
    "extra_groups",
    "supplementary_groups",
]);

pub(crate) static SHELL: Key<AbsolutePath, Optional> = Key::optional(
    "shell",
    &PATH,
    "bash, or sh in images without it; without `ssh_keys` and `password_hash`, nologin",
    "Its login shell.",
)
.aliases(&["login_shell"]);

pub(crate) static HOME: Key<AbsolutePath, Optional> = Key::optional(
    "home",
    &PATH,
    "/var/home/NAME",
    "Its home directory, below /var or /home, where files survive a reboot. It is created at boot.",
)
.aliases(&["home_dir", "homedir", "home_directory", "dir"]);

pub(crate) static SSH_KEYS: Key<Vec<Located<SshKey>>, Required> = Key::default(
    "ssh_keys",
    &ListOf(&SSH_KEY),
    "[]",
    "Public keys with which it can log in over ssh. Setting any enables the ssh server.",
)
.aliases(&["ssh", "ssh_authorized_keys", "authorized_keys", "keys"]);

pub(crate) static PASSWORD_HASH: Key<PasswordHash, Optional> = Key::optional(
    "password_hash",
    &HASH,
    "no password",
    "The hash of its password, for the console and for `sudo`: the output of `mkpasswd` or `openssl \
     passwd -6`. It is stored only in the node's layer; the ssh server accepts only keys.",
)
.aliases(&["password", "passwd", "hashed_passwd", "hashed_password", "hashedpassword"]);

pub(crate) static LINGER: Key<bool, Required> = Key::default(
    "linger",
    &BooleanForm,
    "false",
    "Run its systemd user instance from boot to shutdown, for `systemctl --user` services and rootless containers.",
)
.aliases(&["lingering", "enable_linger"]);
