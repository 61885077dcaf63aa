//! Compares the users and roles that were made by hand with those of a recipe.

use crate::api::{AuthState, Grant};
use imgbuild_recipe::resolved::{API_SERVER, EtcdAccess, EtcdUser, ROOT, Role};

/// Returns as much of `state` as a recipe can express.
pub(crate) fn convert(state: &AuthState) -> EtcdAccess {
    let convert_role = |(name, grants): (&String, &Vec<Grant>)| {
        let keys = grants
            .iter()
            .filter_map(|grant| Some((grant.to_pattern()?, grant.permission)));
        let role = Role {
            name: name.parse().ok().filter(|_| name != ROOT)?,
            keys: keys.collect(),
        };
        (!role.keys.is_empty()).then_some(role)
    };
    let roles = Vec::from_iter(state.roles.iter().filter_map(convert_role));
    let exists =
        |name: &&String| *name == ROOT || roles.iter().any(|role| role.name.as_str() == *name);
    let mut users = state.users.clone();
    users.remove(ROOT);
    // Unless a recipe lists this user, it has full access.
    users.entry(API_SERVER.to_owned()).or_default();
    let convert_user = |(name, granted): (&String, &Vec<String>)| {
        Some(EtcdUser {
            // Braces would be placeholders.
            name: name.parse().ok().filter(|_| !name.contains('{'))?,
            roles: granted
                .iter()
                .filter(exists)
                .flat_map(|role| role.parse())
                .collect(),
            password: None,
            node: None,
        })
    };
    EtcdAccess {
        users: users.iter().filter_map(convert_user).collect(),
        roles,
    }
}

/// Names everything in `state` that applying `rights` would remove.
pub(crate) fn list_losses(state: &AuthState, rights: &EtcdAccess) -> Vec<String> {
    let mut losses = Vec::new();
    for (name, roles) in &state.users {
        let kept = match rights.users.iter().find(|user| user.name.as_str() == name) {
            Some(user) => Vec::from_iter(user.roles.iter().map(|role| role.as_str())),
            None if [ROOT, API_SERVER].contains(&name.as_str()) => vec![ROOT],
            None => {
                losses.push(format!("the user {name}"));
                continue;
            }
        };
        let lost = roles.iter().filter(|role| !kept.contains(&role.as_str()));
        losses.extend(lost.map(|role| format!("the role {role} of the user {name}")));
    }
    for (name, grants) in state.roles.iter().filter(|(name, _)| *name != ROOT) {
        let Some(role) = rights.roles.iter().find(|role| role.name.as_str() == name) else {
            losses.push(format!("the role {name}"));
            continue;
        };
        let is_lost = |grant: &&Grant| {
            let kept = grant
                .to_pattern()
                .and_then(|keys| role.keys.get(&keys).copied());
            kept.is_none_or(|kept| kept.union(grant.permission) != kept)
        };
        let lost = grants.iter().filter(is_lost);
        losses.extend(lost.map(|grant| format!("the permission of {name} to {grant}")));
    }
    losses
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_recipe::resolved::Permission;

    #[test]
    fn everything_that_a_recipe_cannot_express_is_listed() {
        let grant = |first: &str, end: &str| Grant {
            permission: Permission::Read,
            first: first.into(),
            end: end.into(),
        };
        let texts = |all: &[&str]| Vec::from_iter(all.iter().map(|&text| text.to_owned()));
        let grants = [
            ("/a/", "/a0"),
            ("/b", ""),
            ("\0", "\0"),
            ("c", "x"),
            ("d*", ""),
        ];
        let state = AuthState {
            users: [
                ("root".to_owned(), texts(&["root"])),
                ("app".to_owned(), texts(&["app", "empty"])),
                ("{name}".to_owned(), texts(&["root"])),
            ]
            .into(),
            roles: [
                (
                    "app".to_owned(),
                    grants.map(|(first, end)| grant(first, end)).into(),
                ),
                ("empty".to_owned(), Vec::new()),
                ("root".to_owned(), Vec::new()),
            ]
            .into(),
        };
        let rights = convert(&state);
        let keys = Vec::from_iter(rights.roles[0].keys.keys().map(ToString::to_string));
        assert_eq!(keys, ["*", "/a/*", "/b"]);
        assert_eq!(
            list_losses(&state, &rights),
            [
                "the role empty of the user app",
                "the user {name}",
                "the permission of app to read from \"c\" to \"x\"",
                "the permission of app to read \"d*\"",
                "the role empty",
            ]
        );
    }
}
