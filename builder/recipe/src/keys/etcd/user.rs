//! Keys of `[[etcd.user]]`.

use crate::checker::{Key, ListOf, Located, Required, SingleSection, TableKey};
use crate::keys::forms::{COMMON_NAME, ROLE, SECRET};
use crate::language::{DefaultSpec, Section};
use crate::values::{RoleName, SecretName, SubjectName};

pub(crate) static USER: Section = Section {
    name: "etcd.user",
    doc: "An etcd user, identified by the common name of its client certificate. If there are no users, \
          every client certificate has full access. If there are, all other certificates can read \
          metrics and health but no keys, except the administrator's (`root`) and a Kubernetes API \
          server's (`kube-apiserver-etcd-client`), which keep full access unless listed here.",
    overrides: None,
    own: &[&NAME.spec, &ROLES.spec, &PASSWORD.spec],
};

pub(crate) static NAME: Key<SubjectName, Required> = Key::required(
    "name",
    &COMMON_NAME,
    "The certificate's common name, for example that of a [[pki.client]]. With `{name}`, `{hostname}` \
     or `{address}`, there is one user for each node.",
)
.aliases(&["common_name", "cn", "user", "client"]);

pub(crate) static ROLES: Key<Vec<Located<RoleName>>, Required> = Key::default(
    "roles",
    &ListOf(&ROLE),
    "[]",
    "Its roles: names of [[etcd.role]], or `root` for full access. Taking snapshots requires `root`; \
     metrics and health require no role.",
)
.aliases(&["role"]);

pub(crate) static PASSWORD: TableKey = TableKey::new(
    "password",
    &SingleSection(&PASSWORD_SECTION),
    DefaultSpec::Depends("none"),
    "Its password, as `{ secret = \"NAME\" }`.",
)
.aliases(&["secret", "pass", "passwd"]);

static PASSWORD_SECTION: Section = Section {
    name: "etcd.user.password",
    doc: "A password for clients of etcd's JSON gateway, which cannot log in by certificate. They \
          also need a [[pki.client]] with `common_name = \"\"`.",
    overrides: None,
    own: &[&PASSWORD_SECRET.spec],
};

pub(crate) static PASSWORD_SECRET: Key<SecretName, Required> = Key::required(
    "secret",
    &SECRET,
    "The [[secret]] with the password: up to 72 ASCII characters without spaces.",
);
