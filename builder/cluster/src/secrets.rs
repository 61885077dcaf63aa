//! The values of `[[secret]]`, and the record of which files on a node contain one.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use imgbuild_base::{NodeName, Tree};
use imgbuild_pki::{ClusterSecret, IssueError, KeptKey, KeyLabel, SecretValue};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Secret, SecretKind, SecretSource};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// Holds an empty file at the path of each file that contains a secret or its public key. It keeps
/// `renew` from taking a key among them for one of the certificates' files.
const MARKERS: &str = "usr/lib/imgbuild/secrets";

/// The contents of the files that secrets name in `source`, by [`Secret::file`].
pub type SecretFiles = BTreeMap<String, SecretValue>;

/// Provides the values of a recipe's secrets.
pub struct SecretValues {
    cluster: ClusterSecret,
    files: SecretFiles,
    /// An RSA key takes up to seconds to derive, and many nodes may use it.
    derived: Mutex<BTreeMap<KeyLabel, SecretValue>>,
}

impl SecretValues {
    pub fn new(cluster: &ClusterSecret, files: SecretFiles) -> Self {
        Self {
            cluster: cluster.clone(),
            files,
            derived: Mutex::default(),
        }
    }

    /// Returns a secret's value. `node` matters only if each node has its own.
    ///
    /// # Errors
    /// Fails if the secret needs a node and none is given, or if its file was not read.
    pub fn get(
        &self,
        secret: &Secret,
        node: Option<&NodeName>,
    ) -> Result<SecretValue, ComposeNodeError> {
        let node = node.filter(|_| secret.per_node);
        if secret.per_node && node.is_none() {
            return Err(ComposeNodeError::SecretPerNode(secret.name.clone()));
        }
        let SecretSource::Derived { kind, generation } = secret.source else {
            let file = secret.file(node).unwrap_or_default();
            let value = self.files.get(&file).cloned();
            return value.ok_or_else(|| ComposeNodeError::SecretFile(secret.name.clone(), file));
        };
        let label = key_label(secret, kind, generation, node);
        let mut derived = self.derived.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = derived.get(&label) {
            return Ok(value.clone());
        }
        let key = KeptKey::Value(secret.name.to_string(), generation);
        let source = self.cluster.source_of(&key);
        let value = match kind {
            SecretKind::Password { length } => SecretValue::password(source, &label, length),
            SecretKind::Bytes { length } => SecretValue::bytes(source, &label, length),
            SecretKind::Key(kind) => {
                SecretValue::key(source, &label, kind).map_err(IssueError::from)?
            }
            SecretKind::Wireguard => SecretValue::wireguard(source, &label),
        };
        derived.insert(label, value.clone());
        Ok(value)
    }
}

/// Returns `secret`, the name, the kind with its length, the generation, and the node if any.
/// Changing this would lock owners out of their databases.
fn key_label(
    secret: &Secret,
    kind: SecretKind,
    generation: u32,
    node: Option<&NodeName>,
) -> KeyLabel {
    let kind = match kind {
        SecretKind::Password { length } => format!("password-{length}"),
        SecretKind::Bytes { length } => format!("bytes-{length}"),
        SecretKind::Key(kind) => kind.as_str().to_owned(),
        SecretKind::Wireguard => "wireguard".to_owned(),
    };
    let parts = [
        "secret",
        secret.name.as_str(),
        &kind,
        &generation.to_string(),
    ]
    .map(str::to_owned);
    KeyLabel::new(parts.into_iter().chain(node.map(NodeName::to_string)))
}

/// Returns stand-ins for the files of all secrets, for checks that must not need the real ones.
pub fn placeholders(recipe: &Recipe) -> SecretFiles {
    let value = SecretValue::of_file(b"placeholder".to_vec().into());
    recipe
        .secrets
        .iter()
        .flat_map(|secret| {
            recipe
                .nodes
                .iter()
                .map(|node| secret.file(Some(&node.name)))
        })
        .filter_map(|file| Some((file?, value.clone())))
        .collect()
}

/// Returns the path that records that the file at `path` contains a secret.
pub fn locate_marker(path: &str) -> String {
    format!("{MARKERS}/{path}")
}

/// Records that the file at `path` contains a secret.
pub(crate) fn mark_file(layer: &mut LayerTree, path: &str) -> Result<(), ComposeNodeError> {
    layer.add_text(&locate_marker(path), String::new())
}

/// Whether `path` records that another file contains a secret.
pub fn is_marker(path: &str) -> bool {
    path.strip_prefix(MARKERS)
        .is_some_and(|rest| rest.starts_with('/'))
}

/// Whether the file at `path` in a node's layer contains a secret.
pub fn holds_secret(layer: &Tree, path: &str) -> bool {
    layer.file(&locate_marker(path)).is_some()
}
