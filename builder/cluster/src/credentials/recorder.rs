//! Collects the credentials of a node while its layer is built.

use super::{Credential, CredentialId, CredentialRecord, Derivation};
use crate::layer::LayerTree;
use crate::render::credentials::SecretRef;
use crate::secrets::{SecretFiles, SecretValues};
use crate::{ComposeNodeError, KeyGenerations, access};
use imgbuild_base::{Digest, NodeName};
use imgbuild_pki::{Certificate, ClusterSecret, KeptKey};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{EtcdAccess, Node, Permission, ROOT, Secret, SecretSource};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// Part of the name of each user, role, right and password in etcd.
const ETCD_USER: &str = "the etcd user";
const RIGHT: &str = "the right of ";
const ROOT_ROLE: &str = "the role root of ";
const SECRET: &str = "the [[secret]] ";
const SSH_KEY: &str = "an ssh key of";
const PASSWORD: &str = "the password of";

/// Whether a recipe gives a credential to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    Given,
    Withheld,
    /// The value is in a file that was not read.
    Unknown,
}

impl Credential {
    /// Whether it is in the cluster's data, rather than in a node's files.
    pub fn is_of_etcd(&self) -> bool {
        self.name.contains(ETCD_USER)
    }

    /// Whether it allows all that the right `other` does: as a wider right of the same user, or as the role root.
    pub fn covers(&self, other: &Self) -> bool {
        let Some((user, verb, keys)) = other.parse_right() else {
            return false;
        };
        let is_wider = |(own_user, own_verb, own_keys): (&str, &str, &str)| {
            let has_keys = match own_keys.strip_suffix('*') {
                Some(prefix) => keys.starts_with(prefix),
                None => keys == own_keys,
            };
            own_user == user && own_verb == verb && has_keys
        };
        self.name.strip_prefix(ROOT_ROLE) == Some(user) || self.parse_right().is_some_and(is_wider)
    }

    /// Returns the user, the verb and the keys. Only the user can have spaces.
    fn parse_right(&self) -> Option<(&str, &str, &str)> {
        let (rest, keys) = self.name.strip_prefix(RIGHT)?.rsplit_once(' ')?;
        let (user, verb) = rest.rsplit_once(" to ")?;
        Some((user, verb, keys))
    }

    pub fn is_secret(&self) -> bool {
        self.name.starts_with(SECRET)
    }

    /// Whether it is the unchanged value of a derived `[[secret]]` that belongs to the node. A key pair that is not
    /// the node's alone does not count, because the node may have had its public key, to let its holder in.
    pub fn is_own_secret(&self, recipe: &Recipe, node: &NodeName, secret: &ClusterSecret) -> bool {
        let values = SecretValues::new(secret, SecretFiles::new());
        let recorder = CredentialRecorder::new(recipe, secret, &values);
        let mut declared = recipe.secrets.iter();
        let own = declared.find(|declared| name_secret(declared, Some(node)) == self.name);
        let own = own.filter(|own| own.per_node || !own.is_key_pair());
        let owner = own.filter(|own| own.per_node).map(|_| node);
        own.is_some_and(|own| recorder.add_secret(own, owner).is_ok())
            && recorder.has_found(&self.id.bring_forward(secret))
    }

    /// Whether it lets a person log in to a node.
    pub fn is_login(&self) -> bool {
        let is_of_kind = |kind| self.name.starts_with(kind);
        (is_of_kind(SSH_KEY) || is_of_kind(PASSWORD)) && !self.is_of_etcd()
    }
}

/// Looks for a credential among the node's, apart from those of etcd, without building its layer. So the
/// present value of a `[[secret]]` counts as given to every node.
pub fn find_grant(
    credential: &Credential,
    recipe: &Recipe,
    node: &Node,
    secret: &ClusterSecret,
    keys: KeyGenerations,
) -> Grant {
    let values = SecretValues::new(secret, SecretFiles::new());
    let recorder = CredentialRecorder::new(recipe, secret, &values);
    recorder.add_logins(node);
    let mut is_complete = recorder.add_system_keys(node, keys).is_ok();
    for secret in &recipe.secrets {
        let mut owners = recipe.nodes.iter().map(|owner| Some(&owner.name));
        // Deriving a key may take seconds.
        if let Some(owner) = owners.find(|owner| name_secret(secret, *owner) == credential.name) {
            is_complete &= recorder.add_secret(secret, owner).is_ok();
        }
    }
    if recorder.has_found(&credential.id.bring_forward(secret)) {
        Grant::Given
    } else if is_complete {
        Grant::Withheld
    } else {
        Grant::Unknown
    }
}

fn name_secret(secret: &Secret, node: Option<&NodeName>) -> String {
    let owner = node.filter(|_| secret.per_node);
    let owner = owner.map_or_default(|node| format!(" of {node}"));
    format!("{SECRET}{}{owner}", secret.name)
}

pub(crate) struct CredentialRecorder<'a> {
    recipe: &'a Recipe,
    secret: &'a ClusterSecret,
    values: &'a SecretValues,
    found: Mutex<BTreeSet<Credential>>,
}

impl<'a> CredentialRecorder<'a> {
    pub(crate) fn new(
        recipe: &'a Recipe,
        secret: &'a ClusterSecret,
        values: &'a SecretValues,
    ) -> Self {
        Self {
            recipe,
            secret,
            values,
            found: Mutex::default(),
        }
    }

    /// Records a `[[secret]]` that one of the node's files uses, if only through its public key.
    pub(crate) fn add_reference(&self, reference: &SecretRef) -> Result<(), ComposeNodeError> {
        match reference {
            SecretRef::Value(secret, node) | SecretRef::PublicKey(secret, node) => {
                self.add_secret(secret, node.as_ref())
            }
            SecretRef::ClientCertificate(_) | SecretRef::ClientKey(_) | SecretRef::Bundle(_) => {
                Ok(())
            }
        }
    }

    /// Returns the record of the node's finished `layer`.
    pub(crate) fn finish(
        &self,
        node: &Node,
        keys: KeyGenerations,
        layer: &LayerTree,
    ) -> Result<CredentialRecord, ComposeNodeError> {
        self.add_logins(node);
        self.add_system_keys(node, keys)?;
        if let Some(rights) = self
            .recipe
            .applied_rights()
            .filter(|_| node.member().is_some())
        {
            self.add_etcd_users(rights)?;
        }
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(CredentialRecord {
            credentials: found.clone(),
            certificates: identify_certificates(layer),
        })
    }

    fn add_logins(&self, node: &Node) {
        let of_root = node.access.ssh.iter().map(|ssh| ("root", &ssh.keys));
        let accounts = node.system.accounts.iter();
        let of_users = accounts.map(|account| (account.name.as_str(), &account.ssh_keys));
        for (user, keys) in of_root.chain(of_users) {
            for key in keys {
                self.add(format!("{SSH_KEY} {user}"), key.data().as_bytes(), None);
            }
        }
        for (user, hash) in access::password_hashes(node) {
            if hash != access::NO_PASSWORD {
                self.add(format!("{PASSWORD} {user}"), hash.as_bytes(), None);
            }
        }
    }

    /// Adds the keys that let their holders replace the node's system.
    fn add_system_keys(&self, node: &Node, keys: KeyGenerations) -> Result<(), ComposeNodeError> {
        if node.access.deploy {
            let key = access::deploy_key(self.secret)?;
            self.add(
                "the key for deploys".to_owned(),
                key.public().as_bytes(),
                None,
            );
        }
        if let Some(updates) = &self.recipe.updates {
            // Fewer signers are a weaker lock, so the keys count as one credential.
            let key: String = updates.keys().map(ToString::to_string).collect();
            self.add("the key for updates".to_owned(), key.as_bytes(), None);
        }
        if self.recipe.image.secure_boot.is_own() {
            let number = keys.boot.unwrap_or_default().replaced.to_string();
            self.add("the key for booting".to_owned(), number.as_bytes(), None);
        }
        Ok(())
    }

    fn add_etcd_users(&self, rights: &EtcdAccess) -> Result<(), ComposeNodeError> {
        for user in &rights.users {
            let name = format!("{ETCD_USER} {}", user.name);
            self.add(name.clone(), b"", None);
            if user.roles.iter().any(|role| role.as_str() == ROOT) {
                self.add(format!("{ROOT_ROLE}{name}"), b"", None);
            }
            let roles = rights
                .roles
                .iter()
                .filter(|role| user.roles.contains(&role.name));
            for (keys, permission) in roles.flat_map(|role| &role.keys) {
                let verbs: &[&str] = match permission {
                    Permission::Read => &["read"],
                    Permission::Write => &["write"],
                    Permission::ReadWrite => &["read", "write"],
                };
                for verb in verbs {
                    self.add(format!("{RIGHT}{name} to {verb} {keys}"), b"", None);
                }
            }
            let password = user.password.as_ref();
            if let Some(secret) = password.and_then(|name| self.recipe.secret(name.as_str())) {
                self.add_secret(secret, user.node.as_ref())?;
                let value = self.values.get(secret, user.node.as_ref())?;
                self.add(format!("the password of {name}"), value.expose(), None);
            }
        }
        Ok(())
    }

    fn add_secret(&self, secret: &Secret, node: Option<&NodeName>) -> Result<(), ComposeNodeError> {
        let derivation = match secret.source {
            SecretSource::Derived { generation, .. } => {
                let key = KeptKey::Value(secret.name.to_string(), generation);
                let source = self.secret.source_of(&key).fingerprint().to_string();
                Some(Derivation { generation, source })
            }
            _ => None,
        };
        let value = self.values.get(secret, node)?;
        self.add(name_secret(secret, node), value.expose(), derivation);
        Ok(())
    }

    fn has_found(&self, id: &CredentialId) -> bool {
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        found.iter().any(|credential| credential.id == *id)
    }

    fn add(&self, name: String, value: &[u8], derivation: Option<Derivation>) {
        let credential = Credential {
            id: CredentialId::new(self.secret, &name, value),
            name,
            derivation,
        };
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        found.insert(credential);
    }
}

fn identify_certificates(layer: &LayerTree) -> BTreeMap<String, Digest> {
    let identities = layer.issued().iter().filter_map(|path| {
        let text = std::str::from_utf8(layer.as_tree().file(path.as_str())?).ok()?;
        let identity = Certificate::parse_all(text)
            .ok()?
            .first()?
            .identify_holder()?;
        Some((path.to_string(), identity))
    });
    identities.collect()
}
