//! Checks etcd's users against the generated certificates.

use crate::resolved::{
    API_SERVER, EtcdAccess, HEALTHCHECK, Permission, PkiAuthority, ROOT, Recipe, Warning,
};

/// The etcd key prefix that nodes use to coordinate updates (`overlays/updates/update`).
const UPDATES: &str = "imgbuild/updates/";

/// Packages that reach etcd through its JSON gateway instead of gRPC.
const GATEWAY_CLIENTS: [&str; 3] = ["apisix", "patroni", "python3-etcd3gw"];

/// Warns about users without a certificate and certificates without a user.
pub(super) fn check(recipe: &Recipe, warnings: &mut Vec<Warning>) {
    for client in &recipe.pki.clients {
        let names = client.common_name.iter().chain(&client.organisation);
        let unknown = names.filter(|name| name.as_str().contains('{'));
        warnings.extend(unknown.map(|name| Warning::UnknownPlaceholder {
            name: name.to_string(),
        }));
    }
    let Some(rights) = &recipe.rights else {
        return;
    };
    let clients = || recipe.pki.etcd_clients();
    let others = || {
        recipe
            .nodes
            .iter()
            .filter(|node| node.member().is_none())
            .map(|node| (node, node.pki.layout.client_name()))
    };
    // Its owner issues certificates that the recipe does not list.
    let has_own_ca = matches!(recipe.pki.authority, PkiAuthority::Own { .. });
    for user in rights.users.iter().filter(|_| !has_own_ca) {
        let name = user.name.as_str();
        let made = clients().any(|client| client.common_name.as_ref() == Some(&user.name));
        let on_node = others().any(|(_, shown)| shown == name);
        if user.password.is_some() {
            if clients().all(|client| client.common_name.is_some()) {
                let user = user.name.clone();
                warnings.push(Warning::PasswordWithoutCertificate { user });
            }
        } else if user.node.is_none()
            && !made
            && !on_node
            && ![API_SERVER, HEALTHCHECK].contains(&name)
        {
            warnings.push(Warning::UserWithoutCertificate {
                user: user.name.clone(),
                cluster: recipe.cluster.name.clone(),
            });
        }
    }
    for client in clients() {
        let Some(common_name) = &client.common_name else {
            if rights.users.iter().all(|user| user.password.is_none()) {
                let client = client.name.clone();
                warnings.push(Warning::CertificateWithoutPassword { client });
            }
            continue;
        };
        let is_it = |name: &str| name == common_name.as_str();
        let known = rights.users.iter().any(|user| is_it(user.name.as_str()));
        if !known && !is_it(ROOT) {
            warnings.push(Warning::ClientWithoutRights {
                user: common_name.clone(),
            });
        }
    }
    check_gateway_clients(recipe, warnings);
    if recipe.updates.is_some() {
        let lacking = others().filter(|(_, user)| !may_update(rights, user));
        warnings.extend(lacking.map(|(node, user)| Warning::UpdatesWithoutRights {
            node: node.name.clone(),
            user,
        }));
    }
}

/// Warns about packages that cannot reach etcd with any certificate on their node.
fn check_gateway_clients(recipe: &Recipe, warnings: &mut Vec<Warning>) {
    for node in &recipe.nodes {
        let mut clients = recipe.pki.clients_of(&node.name);
        if clients.any(|(client, _)| client.authority.is_none() && client.common_name.is_none()) {
            continue;
        }
        let packages = node.system.base.named_packages();
        let refused = packages.filter(|package| GATEWAY_CLIENTS.contains(&package.as_str()));
        warnings.extend(refused.map(|package| Warning::GatewayClient {
            node: node.name.clone(),
            package: package.clone(),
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
