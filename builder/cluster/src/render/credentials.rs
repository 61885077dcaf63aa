//! The variables `secret`, `public_key` and `pki`. Without a node, they are for the admin bundle.

use super::items;
use crate::ComposeNodeError;
use crate::layout::IssueContext;
use crate::secrets::SecretValues;
use imgbuild_base::{HostName, NodeName};
use imgbuild_pki::{Certificate, SecretValue};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Node, PkiClient, Secret, ServiceAuthority};
use minijinja::Value;
use std::collections::BTreeMap;

type ContextItem = items::TemplateItem<SecretRef>;

/// Identifies a value that needs the cluster's secret or one of the user's.
pub(crate) enum SecretRef {
    Value(Secret, Option<NodeName>),
    PublicKey(Secret, Option<NodeName>),
    ClientCertificate(PkiClient),
    ClientKey(PkiClient),
    /// The trusted certificates of an additional CA, or of the cluster's.
    Bundle(Option<HostName>),
}

impl SecretRef {
    pub(crate) fn reveal(
        &self,
        secrets: &SecretValues,
        issuing: &IssueContext<'_>,
    ) -> Result<Value, ComposeNodeError> {
        Ok(match self {
            Self::Value(secret, node) => match secrets.get(secret, node.as_ref())? {
                SecretValue::Bytes(bytes) => Value::from_bytes(bytes.to_vec()),
                text => text.to_text().expose().into(),
            },
            Self::PublicKey(secret, node) => {
                let pair = secrets.get(secret, node.as_ref())?;
                pair.public().unwrap_or_default().into()
            }
            Self::ClientCertificate(client) => issuing.issue_client(client)?.pem().into(),
            Self::ClientKey(client) => issuing.issue_client(client)?.key.expose().into(),
            Self::Bundle(name) => {
                let trusted = issuing.for_authority(name.as_ref())?.trusted;
                trusted
                    .iter()
                    .map(Certificate::pem)
                    .collect::<String>()
                    .into()
            }
        })
    }
}

pub(super) fn secrets_item(recipe: &Recipe, node: Option<&Node>) -> ContextItem {
    ContextItem::map(recipe.secrets.iter().map(|secret| {
        let item = match node {
            None if secret.per_node => ContextItem::Refused(
                "each node has its own value, and the admin bundle is not specific to a node"
                    .to_owned(),
            ),
            _ => ContextItem::Secret(SecretRef::Value(
                secret.clone(),
                node.map(|node| node.name.clone()),
            )),
        };
        (secret.name.as_str(), item)
    }))
}

pub(super) fn public_keys(recipe: &Recipe, node: Option<&Node>) -> ContextItem {
    let pairs = recipe.secrets.iter().filter(|secret| secret.is_key_pair());
    ContextItem::map(pairs.map(|secret| {
        let item = match node {
            None if secret.per_node => ContextItem::Refused(
                "each node has its own key: use `nodes[0].public_key`, or loop over `nodes`"
                    .to_owned(),
            ),
            _ => ContextItem::Derived(SecretRef::PublicKey(
                secret.clone(),
                node.map(|node| node.name.clone()),
            )),
        };
        (secret.name.as_str(), item)
    }))
}

pub(super) fn pki_item(recipe: &Recipe, node: Option<&Node>) -> ContextItem {
    let clients = recipe.pki.clients.iter().map(|client| &client.name);
    let servers = recipe.pki.servers.iter().map(|server| &server.name);
    let mut items: BTreeMap<String, ContextItem> = clients
        .chain(servers)
        .map(|name| (name.to_string(), ContextItem::Absent))
        .collect();
    items.extend(match node {
        Some(node) => node_pki_items(recipe, node),
        None => bundle_pki_items(recipe),
    });
    ContextItem::map(items)
}

fn node_pki_items(recipe: &Recipe, node: &Node) -> BTreeMap<String, ContextItem> {
    let cluster_ca = format!("/{}/{}", node.pki.layout.dir(), node.pki.files.ca);
    let paths = |cert: Option<String>, key: Option<String>, ca: &str| {
        let hint = "`imgbuild renew` would not renew a copy of it on a node: use the path instead";
        let copies = ["cert_pem", "key_pem", "ca_pem"]
            .map(|name| (name, ContextItem::Refused(hint.to_owned())));
        let paths = [
            ("cert", ContextItem::optional(cert)),
            ("key", ContextItem::optional(key)),
            ("ca", ContextItem::text(ca)),
        ];
        ContextItem::map(paths.into_iter().chain(copies))
    };
    let mut items = BTreeMap::new();
    for pair in recipe.pki.pairs_of(&node.name) {
        let ca = pair
            .authority
            .map_or(cluster_ca.clone(), ServiceAuthority::bundle_path);
        let hint = "a [[pki.client]] and a [[pki.server]] have this name: rename one of them";
        items
            .entry(pair.name.to_string())
            .and_modify(|item| *item = ContextItem::Refused(hint.to_owned()))
            .or_insert_with(|| paths(Some(pair.cert_path()), Some(pair.key_path()), &ca));
    }
    for authority in &recipe.pki.authorities {
        let without_key = || paths(None, None, &authority.bundle_path());
        items
            .entry(authority.name.to_string())
            .or_insert_with(without_key);
    }
    items
        .entry("ca".to_owned())
        .or_insert(ContextItem::text(cluster_ca));
    items
}

fn bundle_pki_items(recipe: &Recipe) -> BTreeMap<String, ContextItem> {
    let trusted = |authority: Option<&ServiceAuthority>| {
        let file = authority.map_or("ca.crt".to_owned(), ServiceAuthority::bundle_name);
        let bundle = SecretRef::Bundle(authority.map(|authority| authority.name.clone()));
        [
            ("ca", ContextItem::text(file)),
            ("ca_pem", ContextItem::Derived(bundle)),
        ]
    };
    let clients = recipe.pki.clients.iter().filter(|client| client.admin);
    let clients = clients.map(|client| {
        let (name, signer) = (&client.name, client.authority.as_ref());
        let signer = signer.and_then(|signer| recipe.pki.service_authority(signer));
        let own = [
            ("cert", ContextItem::text(format_args!("{name}.crt"))),
            ("key", ContextItem::text(format_args!("{name}.key"))),
            (
                "cert_pem",
                ContextItem::Derived(SecretRef::ClientCertificate(client.clone())),
            ),
            (
                "key_pem",
                ContextItem::Secret(SecretRef::ClientKey(client.clone())),
            ),
        ];
        (
            name.to_string(),
            ContextItem::map(own.into_iter().chain(trusted(signer))),
        )
    });
    let authorities = recipe.pki.authorities.iter();
    authorities
        .map(|authority| {
            (
                authority.name.to_string(),
                ContextItem::map(trusted(Some(authority))),
            )
        })
        .chain(clients)
        .chain([("ca".to_owned(), ContextItem::text("ca.crt"))])
        .collect()
}
