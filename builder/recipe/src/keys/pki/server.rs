//! Keys of `[[pki.server]]`.

use crate::checker::{Key, ListOf, Located, OneOf, Optional, Required};
use crate::keys::forms::{
    ACCOUNT_REF, CERTIFICATE_NAME, COMMON_NAME as COMMON_NAME_FORM, DAYS as DAYS_FORM, HOST, PATH,
    TEMPLATE_VARIABLE, UNIT,
};
use crate::keys::texts::{AbsolutePath, CertificateName};
use crate::language::Section;
use crate::resolved::{KeyKind, KeyMode};
use crate::values::{AccountRef, SubjectName, UnitName, VariableName};
use imgbuild_base::{HostName, NodeName};

pub(crate) static SERVER: Section = Section {
    name: "pki.server",
    doc: "A certificate for a service on nodes, such as a DNS or web server. Each node has its own, \
          with its names and addresses. It is for servers only: etcd does not accept it from a client.",
    overrides: None,
    own: &[
        &NAME.spec,
        &AUTHORITY.spec,
        &DIR.spec,
        &SANS.spec,
        &SANS_FROM_VARS.spec,
        &NODES.spec,
        &OWNER.spec,
        &MODE.spec,
        &RELOAD.spec,
        &COMMON_NAME.spec,
        &ORGANISATION.spec,
        &DAYS.spec,
        &KEY.spec,
    ],
};

pub(crate) static NAME: Key<HostName, Required> = Key::required(
    "name",
    &HOST,
    "Its name. Its files are NAME.crt and NAME.key, and its keys are derived from it.",
);

pub(crate) static DIR: Key<AbsolutePath, Required> =
    Key::required("dir", &PATH, "Its directory on nodes.").aliases(&["directory", "path"]);

pub(crate) static SANS: Key<Vec<Located<CertificateName>>, Required> = Key::default(
    "sans",
    &ListOf(&CERTIFICATE_NAME),
    "[]",
    "Additional names and addresses (SANs), by which clients reach the service. A name may \
     be a wildcard, such as `*.example.org`.",
)
.aliases(&[
    "san",
    "dns_names",
    "dnsnames",
    "alt_names",
    "extra_sans",
    "domains",
]);

pub(crate) static SANS_FROM_VARS: Key<Vec<Located<VariableName>>, Required> = Key::default(
    "sans_from_vars",
    &ListOf(&TEMPLATE_VARIABLE),
    "[]",
    "Variables in the cluster's `[vars]` that each hold one more SAN, such as an address that \
     templates need too.",
);

pub(crate) static NODES: Key<Vec<Located<NodeName>>, Optional> = Key::optional(
    "nodes",
    &ListOf(&HOST),
    "every node",
    "The nodes that get a certificate.",
);

pub(crate) static OWNER: Key<AccountRef, Required> = Key::default(
    "owner",
    &ACCOUNT_REF,
    "\"root\"",
    "The user that owns the key, from the base system, a package or a `[[user]]`.",
)
.aliases(&["user", "uid", "group"]);

pub(crate) static MODE: Key<KeyMode, Required> =
    Key::default("mode", &OneOf::NEW, "\"0600\"", "The key's permissions.");

pub(crate) static RELOAD: Key<Vec<Located<UnitName>>, Required> = Key::default(
    "reload",
    &ListOf(&UNIT),
    "[]",
    "Units to reload when `imgbuild renew` installs a new certificate, or to restart if they cannot \
     reload.",
)
.aliases(&[
    "reload_services",
    "reloadservices",
    "restart",
    "units",
    "services",
]);

pub(crate) static COMMON_NAME: Key<SubjectName, Optional> = Key::optional(
    "common_name",
    &COMMON_NAME_FORM,
    "the node's name",
    "The certificate's common name, in which `{name}`, `{hostname}` and `{address}` expand to the \
     node's values. Clients check only the SANs.",
)
.aliases(&["cn"]);

pub(crate) static ORGANISATION: Key<SubjectName, Optional> = Key::optional(
    "organisation",
    &COMMON_NAME_FORM,
    "none",
    "The certificate's organisation.",
)
.aliases(&["o", "organization"]);

pub(crate) static DAYS: Key<u32, Optional> = Key::optional(
    "days",
    &DAYS_FORM,
    "`leaf_days`",
    "Its validity in days, from the lock's epoch.",
);

pub(crate) static KEY: Key<KeyKind, Optional> =
    Key::optional("key", &OneOf::NEW, "as in `[pki]`", "Its key type.");

pub(crate) static AUTHORITY: Key<HostName, Optional> = Key::optional(
    "authority",
    &HOST,
    "the cluster's CA",
    "The [[pki.authority]] that signs it.",
)
.aliases(&["ca", "issuer", "signed_by"]);
