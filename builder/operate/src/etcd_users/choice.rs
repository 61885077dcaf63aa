//! Finds the cluster's list of users among those on its members.

use crate::node::{DatedList, NodeUsers, UserList};

/// The cluster that a node's data belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Provenance {
    Cluster,
    /// New disks may have founded a cluster, and applied the list that they were written with.
    Unknown,
}

pub(super) enum Choice {
    /// The data keeps the users that it has.
    NoList,
    Confirmed(UserList),
    Checkout,
}

/// Returns the last list that the node knows to have been the cluster's.
fn find_confirmed(users: &NodeUsers, provenance: Provenance) -> Option<DatedList> {
    // Without a list, the mark is left from a recipe that had users.
    let is_current = provenance == Provenance::Cluster && users.own.is_some();
    let applied = users
        .applied
        .filter(|_| is_current || users.stored.is_some());
    let stored = users.stored.as_ref().filter(|(_, list)| !list.is_empty());
    let stored = stored.map(|(time, list)| DatedList {
        time: *time,
        digest: list.digest,
    });
    applied
        .into_iter()
        .chain(stored)
        .max_by_key(|list| list.time)
}

/// Returns the newest confirmed list, with its text if any node has that.
pub(super) fn find_newest(members: &[(&NodeUsers, Provenance)]) -> Option<UserList> {
    let confirmed = members
        .iter()
        .filter_map(|(users, provenance)| find_confirmed(users, *provenance));
    let digest = confirmed.max_by_key(|list| list.time)?.digest;
    let text = members
        .iter()
        .flat_map(|(users, _)| {
            let stored = users.stored.as_ref().map(|(_, list)| list);
            users.own.iter().chain(stored)
        })
        .filter(|list| list.digest == digest)
        .find_map(|list| list.text.clone());
    Some(UserList { digest, text })
}

pub(super) fn choose_for_restore(
    members: &[(&NodeUsers, Provenance)],
    has_recipe_users: bool,
) -> Choice {
    let nodes = || members.iter().map(|(users, _)| *users);
    let runs_without_list =
        nodes().any(|users| users.has_data && users.own.is_none() && users.stored.is_none());
    // Older nodes apply their lists in any case, so the others need no text.
    let mut imposed = nodes()
        .filter(|users| users.is_too_old)
        .filter_map(|users| users.own.as_ref());
    match find_newest(members) {
        // The members that have a list are then older than the one without.
        _ if runs_without_list && !has_recipe_users => Choice::NoList,
        Some(list) if list.text.is_some() => Choice::Confirmed(list),
        Some(list) if imposed.any(|own| own.digest == list.digest) => Choice::Confirmed(list),
        Some(_) => Choice::Checkout,
        // The checkout's users have not been deployed.
        None if runs_without_list || nodes().all(|users| users.own.is_none()) => Choice::NoList,
        None => imposed
            .next()
            .map_or(Choice::Checkout, |own| Choice::Confirmed(own.clone())),
    }
}

#[cfg(test)]
mod tests {
    use super::Provenance::{Cluster, Unknown};
    use super::*;

    fn list(text: &str) -> UserList {
        UserList::new(text.to_owned())
    }

    fn spare(own: &str) -> NodeUsers {
        NodeUsers {
            own: (!own.is_empty()).then(|| list(own)),
            ..NodeUsers::default()
        }
    }

    fn member(own: &str, applied: &str, time: u64) -> NodeUsers {
        let digest = list(applied).digest;
        NodeUsers {
            applied: Some(DatedList { time, digest }),
            has_data: true,
            ..spare(own)
        }
    }

    fn choose(members: &[(&NodeUsers, Provenance)], has_recipe_users: bool) -> String {
        match choose_for_restore(members, has_recipe_users) {
            Choice::NoList => "no list".to_owned(),
            Choice::Confirmed(list) => list.text.unwrap().to_string(),
            Choice::Checkout => "checkout".to_owned(),
        }
    }

    #[test]
    fn restore_takes_the_newest_confirmed_list() {
        let (old, new) = (member("old", "old", 1), member("new", "new", 2));
        let members = [(&new, Cluster), (&old, Cluster), (&spare("x"), Unknown)];
        assert_eq!(choose(&members, true), "new");
        // Removing the users from the checkout is an undeployed edit, too.
        assert_eq!(choose(&members, false), "new");
    }

    #[test]
    fn list_of_a_cluster_that_spare_disks_have_founded_does_not_count() {
        let founder = member("first", "first", 9);
        assert_eq!(choose(&[(&founder, Unknown)], true), "checkout");
        let members = [(&founder, Unknown), (&member("new", "new", 2), Cluster)];
        assert_eq!(choose(&members, true), "new");
    }

    #[test]
    fn stored_list_outlasts_the_members_that_had_it_in_their_systems() {
        let stored = Some((5, list("new")));
        for mut node in [
            spare("first"),
            spare(""),
            member("first", "first", 5),
            member("first", "new", 6),
        ] {
            node.stored.clone_from(&stored);
            assert_eq!(choose(&[(&node, Unknown)], true), "new");
        }
    }

    #[test]
    fn cluster_without_a_list_gets_none() {
        let (current, backup) = (member("", "old", 1), member("old", "old", 1));
        let members = [(&current, Cluster), (&backup, Cluster)];
        assert_eq!(choose(&members, false), "no list");
        let members = [(&current, Cluster), (&spare("undeployed"), Unknown)];
        assert_eq!(choose(&members, true), "no list");
    }
}
