//! Checks etcd's users against the generated certificates.

use crate::checker::Table;
use crate::keys;
use crate::resolved::{API_SERVER, EtcdAccess, HEALTHCHECK, Permission, ROOT, Recipe, Warning};

/// The etcd key prefix that nodes use to coordinate updates (`overlays/updates/update`).
const UPDATES: &str = "imgbuild/updates/";

/// Warns about users without a certificate and certificates without a user.
pub(super) fn check(root: &Table<'_>, recipe: &Recipe, warnings: &mut Vec<Warning>) {
    let Some(rights) = &recipe.rights else {
        let etcd = root.section(&keys::ETCD).ok();
        if etcd.is_some_and(|etcd| etcd.written_at(&keys::etcd::ROLE).is_some()) {
            warnings.push(Warning::RolesWithoutUsers);
        }
        return;
    };
    let clients = &recipe.pki.clients;
    let others = || {
        recipe
            .nodes
            .iter()
            .filter(|node| node.member().is_none())
            .map(|node| (node, node.pki.layout.client_name()))
    };
    for user in &rights.users {
        let name = user.name.as_str();
        let made = clients.iter().any(|client| client.common_name == user.name);
        let on_node = others().any(|(_, shown)| shown == name);
        if !made && !on_node && ![API_SERVER, HEALTHCHECK].contains(&name) {
            warnings.push(Warning::UserWithoutCertificate {
                user: user.name.clone(),
                cluster: recipe.cluster.name.clone(),
            });
        }
    }
    for client in clients {
        let is_it = |name: &str| name == client.common_name.as_str();
        let known = rights.users.iter().any(|user| is_it(user.name.as_str()));
        if !known && !is_it(ROOT) {
            warnings.push(Warning::ClientWithoutRights {
                user: client.common_name.clone(),
            });
        }
    }
    if recipe.updates.is_some() {
        let lacking = others().filter(|(_, user)| !may_update(rights, user));
        warnings.extend(lacking.map(|(node, user)| Warning::UpdatesWithoutRights {
            node: node.name.clone(),
            user,
        }));
    }
}

/// Whether a user can read and write the update coordination keys.
fn may_update(rights: &EtcdAccess, user: &str) -> bool {
    let user = rights
        .users
        .iter()
        .find(|known| known.name.as_str() == user);
    user.into_iter().flat_map(|user| &user.roles).any(|role| {
        let mut keys = rights
            .roles
            .iter()
            .filter(|known| known.name == *role)
            .flat_map(|role| &role.keys);
        let covers = |prefix: &str| UPDATES.starts_with(prefix);
        role.as_str() == ROOT
            || keys.any(|(keys, permission)| {
                *permission == Permission::ReadWrite && keys.prefix().is_some_and(covers)
            })
    })
}
