//! The key that signs the tokens of clients that log in with a password.
//!
//! etcd's default tokens name the raft index at which they were issued, and a member waits for that
//! index before it answers. A restore starts the index again, so such clients would hang. A signed
//! token is accepted or refused at once, and a refused client logs in again.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::layout::{CertificatePaths, IssueContext};
use crate::rights::user_password;
use crate::secrets::SecretValues;
use imgbuild_base::Digest;
use imgbuild_pki::{KeyLabel, PrivateText, SecretValue};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::etcd_options::OptionValue;
use imgbuild_recipe::resolved::{MemberNode, ROOT};

pub(crate) const OPTION: &str = "auth-token";
const FILE_NAME: &str = "auth-token.key";
/// In bytes: the size of HS256's hash (RFC 7518 3.2).
const KEY_LEN: usize = 32;

/// Ten years, like certificates. Each member judges the expiry by its own clock, and boards without
/// a battery may be months apart. Also, use does not extend a signed token, as it does a default one.
const LIFETIME_SECONDS: u64 = 3650 * 24 * 60 * 60;

/// Whether the file at `path` in a node's layer is that key, which etcd reads only when it starts.
pub fn is_token_key(path: &str) -> bool {
    path.rsplit('/').next() == Some(FILE_NAME)
}

/// Returns the key's path, unless etcd has no users or the recipe chooses the tokens itself. It is next
/// to the CA's certificate, because a pod sees only that directory.
pub(crate) fn find_path(
    recipe: &Recipe,
    node: MemberNode<'_>,
    files: &CertificatePaths,
) -> Option<String> {
    let (dir, _) = files.ca.rsplit_once('/')?;
    let is_used = recipe.applied_rights().is_some() && !node.tuning.options.contains_key(OPTION);
    is_used.then(|| format!("{dir}/{FILE_NAME}"))
}

pub(crate) fn format_option(node: MemberNode<'_>, path: &str) -> String {
    // etcd itself applies this option only to its default tokens.
    let seconds = match node.tuning.options.get("auth-token-ttl") {
        Some(OptionValue::Number(seconds)) => *seconds,
        _ => LIFETIME_SECONDS,
    };
    format!("jwt,priv-key={path},sign-method=HS256,ttl={seconds}s")
}

/// Derives the key, which all members share. It changes whenever their TLS keys do.
pub(crate) fn derive(
    recipe: &Recipe,
    issuing: &IssueContext<'_>,
    secrets: &SecretValues,
) -> Result<PrivateText, ComposeNodeError> {
    let generation = recipe.pki.leaf.generation + issuing.issuance.keys.exchanged;
    let mut label = KeyLabel::new([OPTION]).with(generation.to_string());
    // After a change of password, etcd refuses older tokens for keys, but not for administration.
    for user in recipe.rights.iter().flat_map(|rights| &rights.users) {
        if user.roles.iter().any(|role| role.as_str() == ROOT)
            && let Some(password) = user_password(recipe, user, secrets)?
        {
            label = label.with(Digest::of(password.expose().as_bytes()).to_string());
        }
    }
    Ok(SecretValue::bytes(issuing.secret, &label, KEY_LEN).to_text())
}

pub(crate) fn add(
    layer: &mut LayerTree,
    path: &str,
    key: &PrivateText,
    owner: Owner,
) -> Result<(), ComposeNodeError> {
    layer.add_issued(|layer| layer.add_private_key(path.trim_start_matches('/'), owner, key))
}
