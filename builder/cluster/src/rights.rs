//! etcd's own users and roles, where the recipe has any: what is to be, and the units that bring it to
//! the cluster, from `overlays/etcd/users*`.
//!
//! Users are part of etcd's data, so it takes a running cluster to make them. Every node does it, for
//! the others as well: whichever comes first.

use crate::ComposeNodeError;
use crate::data_dir::kept;
use crate::layer::{LayerTree, Owner};
use crate::template::{Template, overlay};
use imgbuild_recipe::resolved::{API_SERVER, Etcd, EtcdAccess, Permission, ROOT};
use imgbuild_recipe::values::KeyPattern;
use minijinja::context;
use std::fmt::Write as _;

const SCRIPT: &str = include_str!("../../../overlays/etcd/users");
const SERVICE: Template = overlay!("etcd/users.service");
const PATH: Template = overlay!("etcd/users.path");

/// Where the script is, below the root.
const PROGRAM: &str = "usr/local/lib/imgbuild/etcd-users";

/// The file of a node's layer with the users and roles that etcd is to have; it counts as soon as it is
/// another.
pub const ETCD_USERS: &str = "usr/local/lib/imgbuild/etcd-users.txt";

/// Adds them to a node's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    rights: &EtcdAccess,
    etcd: &Etcd,
) -> Result<(), ComposeNodeError> {
    layer.file(PROGRAM, 0o755, Owner::ROOT, SCRIPT)?;
    layer.text(ETCD_USERS, wished(rights))?;
    let values = context! {
        program => format!("/{PROGRAM}"),
        wished => format!("/{ETCD_USERS}"),
        mark => format!("{}/member/imgbuild-users", kept(&etcd.data_dir)?),
    };
    const UNITS: &str = "etc/systemd/system";
    for (unit, template) in [("service", &SERVICE), ("path", &PATH)] {
        let text = template.render(values.clone())?;
        layer.text(&format!("{UNITS}/etcd-users.{unit}"), text)?;
    }
    layer.link(
        &format!("{UNITS}/etcd.service.wants/etcd-users.service"),
        "/etc/systemd/system/etcd-users.service",
    )?;
    layer.enable("etcd-users.path", "/etc/systemd/system")
}

/// What the script reads.
fn wished(rights: &EtcdAccess) -> String {
    let mut out = format!(
        "# etcd's users and roles, from [[etcd.user]] and [[etcd.role]] in the recipe.\n\
         role {ROOT}\n"
    );
    // Writing to a string cannot fail.
    for role in &rights.roles {
        let _ = writeln!(out, "role {}", role.name);
        for (keys, permission) in &role.keys {
            let _ = writeln!(out, "keys {}", permit(keys, *permission));
        }
    }
    let mut user = |name: &str, roles: &[&str]| {
        let _ = writeln!(out, "user {name}");
        for role in roles {
            let _ = writeln!(out, "has {role}");
        }
    };
    user(ROOT, &[ROOT]);
    // It did everything before there were users. It also compacts, which only this role may.
    if !rights
        .users
        .iter()
        .any(|known| known.name.as_str() == API_SERVER)
    {
        user(API_SERVER, &[ROOT]);
    }
    for one in &rights.users {
        let roles: Vec<&str> = one.roles.iter().map(|role| role.as_str()).collect();
        user(one.name.as_str(), &roles);
    }
    out
}

/// A permission as `etcdctl role get --write-out=fields` shows it, and as it is told to etcdctl.
fn permit(keys: &KeyPattern, permission: Permission) -> String {
    let what = match permission {
        Permission::Read => "READ",
        Permission::Write => "WRITE",
        Permission::ReadWrite => "READWRITE",
    };
    match keys.prefix() {
        None => format!("{what} \"{keys}\" \"\" --prefix=false {keys}"),
        // From the first key of all on, without an end.
        Some("") => format!(r#"{what} "\x00" "\x00" --prefix=true"#),
        Some(prefix) => {
            let end = behind(prefix);
            format!("{what} \"{prefix}\" \"{end}\" --prefix=true {prefix}")
        }
    }
}

/// The first text behind all that begin with `prefix`, which is ASCII.
fn behind(prefix: &str) -> String {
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
    fn keys_are_said_as_etcdctl_shows_them() {
        let said = |keys: &str| permit(&keys.parse().unwrap(), Permission::Read);
        assert_eq!(said("/a"), r#"READ "/a" "" --prefix=false /a"#);
        assert_eq!(said("/a/*"), r#"READ "/a/" "/a0" --prefix=true /a/"#);
        assert_eq!(said("z*"), r#"READ "z" "{" --prefix=true z"#);
        assert_eq!(said("*"), r#"READ "\x00" "\x00" --prefix=true"#);
    }
}
