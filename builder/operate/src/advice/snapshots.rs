//! The members' automatic snapshots. One member's snapshot has all the data, so the cluster is safe
//! while any member makes them.

use super::cure::CureOrder;
use super::finding::{Advice, Urgency};
use super::space::blame_former_data;
use crate::node::{LastSnapshot, NodeReplies, NodeSnapshots};

pub(super) fn check_snapshots(nodes: &NodeReplies, recipe: &str) -> Vec<Advice> {
    let members: Vec<(&str, &NodeSnapshots)> = nodes
        .iter()
        .filter_map(|(name, state)| Some((name.as_str(), &state.as_ref().ok()?.snapshots)))
        .collect();
    let local = check_ages(&members, recipe, "snapshot", |member| member.local);
    let off_site = check_ages(&members, recipe, "off-site copy", |member| member.off_site);
    let space = nodes.iter().filter_map(|(name, state)| {
        let state = state.as_ref().ok()?;
        let advice = check_space(name, &state.snapshots)?;
        Some(blame_former_data(advice, &state.space, recipe))
    });
    local.into_iter().chain(off_site).chain(space).collect()
}

fn check_ages(
    members: &[(&str, &NodeSnapshots)],
    recipe: &str,
    kind: &str,
    last_of: fn(&NodeSnapshots) -> Option<LastSnapshot>,
) -> Option<Advice> {
    let overdue: Vec<&str> = members
        .iter()
        .filter(|(_, member)| last_of(member).is_some_and(|last| member.is_overdue(last)))
        .map(|(name, _)| *name)
        .collect();
    let first = overdue.first()?;
    let has_recent = members
        .iter()
        .any(|(_, member)| last_of(member).is_some_and(|last| member.is_recent(last)));
    let (urgency, finding) = if has_recent {
        let names = overdue.join(", ");
        (Urgency::Soon, format!("the {kind} of {names} is overdue"))
    } else {
        let finding = format!("no member has made a new {kind} for two periods");
        let cure = CureOrder::Service.read_log(first, "etcd-snapshot");
        (Urgency::Now(cure), finding)
    };
    Some(Advice {
        urgency,
        finding,
        remedy: format!("check the log: `imgbuild logs {recipe} {first} etcd-snapshot`"),
    })
}

fn check_space(name: &str, member: &NodeSnapshots) -> Option<Advice> {
    let mib = member.missing_space?.get().div_ceil(1 << 20);
    Some(Advice {
        urgency: Urgency::Soon,
        finding: format!("no snapshot fits on the disk of {name}"),
        remedy: format!(
            "delete {mib} MiB of unneeded files, or enlarge the disk and reboot. The member tries \
             again within an hour"
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::NodeState;

    /// Each member has the age of its daily snapshot and the time that it has missed, in hours.
    fn findings(members: &[(Option<u64>, u64)]) -> Vec<(Urgency, String)> {
        let node = |(name, (age, missed)): (char, &(Option<u64>, u64))| {
            let age = age.map_or("none".to_owned(), |hours| (hours * 3600).to_string());
            let text = format!(
                "snapshot every daily\nsnapshot local {age}\nsnapshot local-missed {}",
                missed * 3600
            );
            (name.to_string(), Ok(NodeState::parse(&text).unwrap()))
        };
        let nodes = ('a'..).zip(members).map(node).collect();
        let all = check_snapshots(&nodes, "home").into_iter();
        all.map(|advice| (advice.urgency, advice.finding)).collect()
    }

    #[test]
    fn age_counts_only_once_two_periods_were_missed() {
        assert_eq!(findings(&[(None, 0), (Some(170), 0), (Some(47), 47)]), []);
    }

    #[test]
    fn one_recent_snapshot_keeps_the_cluster_safe() {
        let expected = "the snapshot of a, b is overdue".to_owned();
        let found = findings(&[(None, 49), (Some(49), 49), (Some(47), 47)]);
        assert_eq!(found, [(Urgency::Soon, expected)]);
    }

    #[test]
    fn restarted_or_new_member_does_not_hide_that_all_snapshots_are_old() {
        let expected = "no member has made a new snapshot for two periods".to_owned();
        let found = findings(&[(Some(49), 49), (Some(60), 0), (None, 0)]);
        assert_eq!(
            found,
            [(
                Urgency::Now(CureOrder::Service.read_log("a", "etcd-snapshot")),
                expected
            )]
        );
    }
}
