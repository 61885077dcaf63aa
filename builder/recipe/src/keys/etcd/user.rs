//! Keys of `[[etcd.user]]`.

use crate::checker::{Key, ListOf, Located, Required};
use crate::keys::forms::{COMMON_NAME, ROLE};
use crate::language::Section;
use crate::values::{RoleName, SubjectName};

pub(crate) static USER: Section = Section {
    name: "etcd.user",
    doc: "A user of etcd, identified by the common name of its client certificate. If there are no \
          users, every client certificate has full access. If there are, all other certificates can \
          read metrics and health but no keys, except the administrator's (`root`) and a Kubernetes API \
          server's (`kube-apiserver-etcd-client`), which keep full access unless listed here.",
    overrides: None,
    own: &[&NAME.spec, &ROLES.spec],
};

pub(crate) static NAME: Key<SubjectName, Required> = Key::required(
    "name",
    &COMMON_NAME,
    "The certificate's common name, for example that of a [[pki.client]].",
)
.aka(&["common_name", "cn", "user", "client"]);

pub(crate) static ROLES: Key<Vec<Located<RoleName>>, Required> = Key::default(
    "roles",
    &ListOf(&ROLE),
    "[]",
    "Its roles: names of [[etcd.role]], or `root` for full access. Taking snapshots requires `root`; \
     metrics and health require no role.",
)
.aka(&["role"]);
