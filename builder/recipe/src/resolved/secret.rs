//! Secrets for services.

use crate::values::{SecretName, UserFilePath};
use imgbuild_base::{KeyKind, NodeName};
use serde::Serialize;

/// The declaration of a secret. It never holds the value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Secret {
    pub name: SecretName,
    /// Whether each node has its own value.
    pub per_node: bool,
    pub source: SecretSource,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "from")]
pub enum SecretSource {
    Derived { kind: SecretKind, generation: u32 },
    File { path: UserFilePath },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum SecretKind {
    Password { length: usize },
    Bytes { length: usize },
    Key(KeyKind),
    Wireguard,
}

impl Secret {
    /// Returns the path of the file with the value for `node`, unless the value is derived.
    pub fn file(&self, node: Option<&NodeName>) -> Option<String> {
        let SecretSource::File { path } = &self.source else {
            return None;
        };
        Some(match node {
            Some(node) => path.as_str().replace("{name}", node.as_str()),
            None => path.as_str().to_owned(),
        })
    }

    /// Returns the kind of a derived secret.
    pub const fn kind(&self) -> Option<SecretKind> {
        match self.source {
            SecretSource::Derived { kind, .. } => Some(kind),
            SecretSource::File { .. } => None,
        }
    }

    /// Whether the secret has a public half.
    pub const fn is_key_pair(&self) -> bool {
        matches!(
            self.kind(),
            Some(SecretKind::Key(_) | SecretKind::Wireguard)
        )
    }
}
