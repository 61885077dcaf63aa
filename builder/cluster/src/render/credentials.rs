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

type Item = items::Item<SecretRef>;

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
            Self::ClientCertificate(client) => issuing.client(client)?.pem().into(),
            Self::ClientKey(client) => issuing.client(client)?.key.expose().into(),
            Self::Bundle(name) => {
                let trusted = issuing.under(name.as_ref())?.trusted;
                trusted
                    .iter()
                    .map(Certificate::pem)
                    .collect::<String>()
                    .into()
            }
        })
    }
}

pub(super) fn secrets(recipe: &Recipe, node: Option<&Node>) -> Item {
    Item::map(recipe.secrets.iter().map(|secret| {
        let item = match node {
            None if secret.per_node => Item::Refused(
                "each node has its own value, and the admin bundle is not specific to a node"
                    .to_owned(),
            ),
            _ => Item::Secret(SecretRef::Value(
                secret.clone(),
                node.map(|node| node.name.clone()),
            )),
        };
        (secret.name.as_str(), item)
    }))
}

pub(super) fn public_keys(recipe: &Recipe, node: Option<&Node>) -> Item {
    let pairs = recipe.secrets.iter().filter(|secret| secret.is_key_pair());
    Item::map(pairs.map(|secret| {
        let item = match node {
            None if secret.per_node => Item::Refused(
                "each node has its own key: use `nodes[0].public_key`, or loop over `nodes`"
                    .to_owned(),
            ),
            _ => Item::Derived(SecretRef::PublicKey(
                secret.clone(),
                node.map(|node| node.name.clone()),
            )),
        };
        (secret.name.as_str(), item)
    }))
}

pub(super) fn pki(recipe: &Recipe, node: Option<&Node>) -> Item {
    let clients = recipe.pki.clients.iter().map(|client| &client.name);
    let servers = recipe.pki.servers.iter().map(|server| &server.name);
    let mut items: BTreeMap<String, Item> = clients
        .chain(servers)
        .map(|name| (name.to_string(), Item::Absent))
        .collect();
    items.extend(match node {
        Some(node) => on_node(recipe, node),
        None => in_bundle(recipe),
    });
    Item::map(items)
}

fn on_node(recipe: &Recipe, node: &Node) -> BTreeMap<String, Item> {
    let cluster_ca = format!("/{}/{}", node.pki.layout.dir(), node.pki.files.ca);
    let paths = |cert: Option<String>, key: Option<String>, ca: &str| {
        let hint = "`imgbuild renew` would not renew a copy of it on a node: use the path instead";
        let copies =
            ["cert_pem", "key_pem", "ca_pem"].map(|name| (name, Item::Refused(hint.to_owned())));
        let paths = [
            ("cert", Item::optional(cert)),
            ("key", Item::optional(key)),
            ("ca", Item::text(ca)),
        ];
        Item::map(paths.into_iter().chain(copies))
    };
    let mut items = BTreeMap::new();
    for pair in recipe.pki.pairs_of(&node.name) {
        let ca = pair
            .authority
            .map_or(cluster_ca.clone(), ServiceAuthority::bundle_path);
        let hint = "a [[pki.client]] and a [[pki.server]] have this name: rename one of them";
        items
            .entry(pair.name.to_string())
            .and_modify(|item| *item = Item::Refused(hint.to_owned()))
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
        .or_insert(Item::text(cluster_ca));
    items
}

fn in_bundle(recipe: &Recipe) -> BTreeMap<String, Item> {
    let trusted = |authority: Option<&ServiceAuthority>| {
        let file = authority.map_or("ca.crt".to_owned(), ServiceAuthority::bundle_name);
        let bundle = SecretRef::Bundle(authority.map(|authority| authority.name.clone()));
        [("ca", Item::text(file)), ("ca_pem", Item::Derived(bundle))]
    };
    let clients = recipe.pki.clients.iter().filter(|client| client.admin);
    let clients = clients.map(|client| {
        let (name, signer) = (&client.name, client.authority.as_ref());
        let signer = signer.and_then(|signer| recipe.pki.service_authority(signer));
        let own = [
            ("cert", Item::text(format_args!("{name}.crt"))),
            ("key", Item::text(format_args!("{name}.key"))),
            (
                "cert_pem",
                Item::Derived(SecretRef::ClientCertificate(client.clone())),
            ),
            (
                "key_pem",
                Item::Secret(SecretRef::ClientKey(client.clone())),
            ),
        ];
        (
            name.to_string(),
            Item::map(own.into_iter().chain(trusted(signer))),
        )
    });
    let authorities = recipe.pki.authorities.iter();
    authorities
        .map(|authority| {
            (
                authority.name.to_string(),
                Item::map(trusted(Some(authority))),
            )
        })
        .chain(clients)
        .chain([("ca".to_owned(), Item::text("ca.crt"))])
        .collect()
}
