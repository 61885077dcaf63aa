//! etcd users and roles, if the recipe defines any: the desired state, and the units that apply it
//! to the cluster. Rendered from `overlays/etcd/users*`.
//!
//! Users are stored in etcd's data, so creating them requires a running cluster. Every node tries,
//! and the first to succeed applies them for all.

use crate::ComposeNodeError;
use crate::data_dir::persistent_path;
use crate::layer::{LayerTree, Owner};
use crate::secrets::{self, SecretValues};
use crate::template::{Template, overlay};
use imgbuild_pki::PrivateText;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{
    API_SERVER, Etcd, EtcdAccess, EtcdUser, MAX_PASSWORD, Permission, ROOT,
};
use imgbuild_recipe::values::KeyPattern;
use minijinja::context;
use std::fmt::Write as _;

const SCRIPT: &str = include_str!("../../../overlays/etcd/users");
const SERVICE: Template = overlay!("etcd/users.service");
const PATH: Template = overlay!("etcd/users.path");

/// Root-relative path of the script.
const PROGRAM: &str = "usr/local/lib/imgbuild/etcd-users";

/// File in a node's layer with the desired etcd users and roles. Changes take effect immediately.
pub const ETCD_USERS: &str = "usr/local/lib/imgbuild/etcd-users.txt";

/// An empty role of all users with a password from the recipe. It tells the script which passwords
/// to remove later. Roles in recipes cannot contain ':'.
const PASSWORD_ROLE: &str = "imgbuild:password";

/// Adds the script, the desired state and the units to a node's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    rights: &EtcdAccess,
    etcd: &Etcd,
    secrets: &SecretValues,
) -> Result<(), ComposeNodeError> {
    layer.add_file(PROGRAM, 0o755, Owner::ROOT, SCRIPT)?;
    let state = desired_state(rights, |user| user_password(recipe, user, secrets))?;
    if rights.has_passwords() {
        layer.add_file(ETCD_USERS, 0o600, Owner::ROOT, state)?;
        secrets::mark_file(layer, ETCD_USERS)?;
    } else {
        layer.add_text(ETCD_USERS, state)?;
    }
    let values = context! {
        program => format!("/{PROGRAM}"),
        wished => format!("/{ETCD_USERS}"),
        mark => format!("{}/member/imgbuild-users", persistent_path(&etcd.data_dir)?),
    };
    const UNITS: &str = "etc/systemd/system";
    for (unit, template) in [("service", &SERVICE), ("path", &PATH)] {
        let text = template.render(values.clone())?;
        layer.add_text(&format!("{UNITS}/etcd-users.{unit}"), text)?;
    }
    layer.add_link(
        &format!("{UNITS}/etcd.service.wants/etcd-users.service"),
        "/etc/systemd/system/etcd-users.service",
    )?;
    layer.enable_unit("etcd-users.path", "/etc/systemd/system")
}

/// Returns a user's password, which etcdctl must be able to read from its standard input.
pub(crate) fn user_password(
    recipe: &Recipe,
    user: &EtcdUser,
    secrets: &SecretValues,
) -> Result<Option<PrivateText>, ComposeNodeError> {
    let Some(name) = &user.password else {
        return Ok(None);
    };
    let secret = recipe.secret(name.as_str());
    let secret = secret.ok_or_else(|| ComposeNodeError::NoSecret(name.to_string()))?;
    let value = secrets.get(secret, user.node.as_ref())?;
    let bytes = value.expose();
    if (1..=MAX_PASSWORD).contains(&bytes.len()) && bytes.iter().all(u8::is_ascii_graphic) {
        Ok(Some(value.to_text()))
    } else {
        Err(ComposeNodeError::EtcdPassword(name.clone()))
    }
}

/// Renders the desired users and roles in the script's input format.
pub(crate) fn desired_state(
    rights: &EtcdAccess,
    password: impl Fn(&EtcdUser) -> Result<Option<PrivateText>, ComposeNodeError>,
) -> Result<String, ComposeNodeError> {
    let mut out = format!(
        "# etcd's users and roles, from [[etcd.user]] and [[etcd.role]] in the recipe.\n\
         role {ROOT}\n"
    );
    // Writing to a string cannot fail.
    for role in &rights.roles {
        let _ = writeln!(out, "role {}", role.name);
        for (keys, permission) in &role.keys {
            let _ = writeln!(out, "keys {}", format_permission(keys, *permission));
        }
    }
    if rights.has_passwords() {
        let _ = writeln!(out, "role {PASSWORD_ROLE}");
    }
    let mut user = |name: &str, roles: &[&str], password: Option<PrivateText>| {
        let _ = writeln!(out, "user {name}");
        for role in roles {
            let _ = writeln!(out, "has {role}");
        }
        if let Some(password) = password {
            let _ = writeln!(out, "has {PASSWORD_ROLE}\npassword {}", password.expose());
        }
    };
    user(ROOT, &[ROOT], None);
    // The API server had full access before users existed. It also compacts, which requires the
    // root role.
    if !rights
        .users
        .iter()
        .any(|known| known.name.as_str() == API_SERVER)
    {
        user(API_SERVER, &[ROOT], None);
    }
    for one in &rights.users {
        let roles: Vec<&str> = one.roles.iter().map(|role| role.as_str()).collect();
        user(one.name.as_str(), &roles, password(one)?);
    }
    Ok(out)
}

/// Formats a permission as `etcdctl role get --write-out=fields` shows it, followed by the etcdctl
/// arguments that grant it.
fn format_permission(keys: &KeyPattern, permission: Permission) -> String {
    let what = match permission {
        Permission::Read => "READ",
        Permission::Write => "WRITE",
        Permission::ReadWrite => "READWRITE",
    };
    match keys.prefix() {
        None => format!("{what} \"{keys}\" \"\" --prefix=false {keys}"),
        // The range from the very first key, with no upper bound.
        Some("") => format!(r#"{what} "\x00" "\x00" --prefix=true"#),
        Some(prefix) => {
            let end = prefix_end(prefix);
            format!("{what} \"{prefix}\" \"{end}\" --prefix=true {prefix}")
        }
    }
}

/// Returns the smallest string greater than all strings that start with `prefix`, which must be
/// ASCII.
fn prefix_end(prefix: &str) -> String {
    let mut end = prefix.to_owned();
    if let Some(last) = end.pop().and_then(|last| u8::try_from(last).ok()) {
        end.push(char::from(last + 1));
    }
    end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_key_ranges_like_etcdctl() {
        let message = |keys: &str| format_permission(&keys.parse().unwrap(), Permission::Read);
        assert_eq!(message("/a"), r#"READ "/a" "" --prefix=false /a"#);
        assert_eq!(message("/a/*"), r#"READ "/a/" "/a0" --prefix=true /a/"#);
        assert_eq!(message("z*"), r#"READ "z" "{" --prefix=true z"#);
        assert_eq!(message("*"), r#"READ "\x00" "\x00" --prefix=true"#);
    }
}
