//! Derives problems and their remedies from a cluster's state.

pub(crate) mod admin_copies;
mod certificates;
mod cure;
mod data_in_ram;
mod disks;
mod etcd_start;
mod faults;
mod finding;
pub mod flaws;
pub mod packages;
pub mod protection;
mod recovery;
pub(crate) mod revocations;
mod services;
mod silence;
mod snapshots;
mod space;
pub(crate) mod unchecked;
pub(crate) mod updates;

pub use cure::{Cure, CureOrder};
pub use finding::{Advice, ExpectedCluster, Urgency, choose_cure};
pub(crate) use silence::cure_foreign_keys;
pub use space::check_file_systems;
pub(crate) use space::check_sizes;

use crate::api::{AlarmKind, MemberId};
use crate::diagnosis::Diagnosis;
use crate::node::kept_files;
use crate::node::{EtcdStart, FirstBoot, NodeState, PROTOCOL_VERSION};
use crate::survey::{MemberStatus, Survey, SurveyedMember};
use imgbuild_base::ByteSize;
use std::collections::BTreeSet;

/// Tolerated clock skew in seconds. Certificates are backdated by a day, but leases and logs need
/// accurate time.
const MAX_CLOCK_SKEW: u64 = 10;
/// Defragmenting is recommended once this many bytes, and more than half of the database, are
/// unused.
const DEFRAG_THRESHOLD: u64 = 64 << 20;

/// Returns all problems with their remedies, most urgent first.
pub fn advice(diagnosis: &Diagnosis, expected: ExpectedCluster<'_>) -> Vec<Advice> {
    let survey = &diagnosis.survey;
    let mut all = certificates::check_expiry(survey, expected);
    all.extend(etcd_start::check(survey, expected));
    all.extend(faults::advise_on_faults(diagnosis, expected));
    all.extend(space::check_disks(diagnosis, expected));
    all.extend(snapshots::check_snapshots(expected.nodes, expected.recipe));
    // Members that cannot be queried for this reason may be running, and a restart would also end the
    // connections that still work.
    let is_locked_out = |member| certificates::is_locked_out(member, expected);
    // A member with an unknown certificate is reachable, and may have a quorum.
    if !survey.members.iter().any(is_locked_out)
        && !refuses_credentials(survey, expected)
        && !etcd_start::is_any_waiting(survey, expected)
    {
        all.extend(faults::check_quorum(survey, expected));
    }
    check_alarms(diagnosis, expected, &mut all);
    for member in &survey.members {
        let report = recovery::find_report(member, expected);
        match &member.answer {
            Ok(answer) => check_member(member, answer, expected, consent_flag(survey), &mut all),
            Err(_) if is_locked_out(member) || survey.strangers.contains(&member.name) => {}
            Err(_) if report.is_some() => {}
            Err(reason) => all.push(silence::advise_on_member(survey, member, reason, expected)),
        }
        if !report.is_some_and(EtcdStart::rules_out_certificates) {
            all.extend(certificates::check_clock(member, expected));
        }
    }
    check_versions(survey, expected, &mut all);
    for (name, answer) in expected.nodes {
        let member = survey.find_by_name(name);
        match answer {
            Ok(state) => {
                let report = member.and_then(|member| recovery::find_report(member, expected));
                all.extend(services::check(name, state, report, expected.recipe));
                check_node(name, state, expected.recipe, &mut all);
            }
            // Unresponsive members were reported above.
            Err(_) if member.is_some() => {}
            Err(failure) => all.push(silence::advise_on_node(name, failure)),
        }
    }
    all.sort_by_key(|advice| !advice.is_urgent());
    all
}

fn refuses_credentials(survey: &Survey, expected: ExpectedCluster<'_>) -> bool {
    let mut reasons = survey
        .members
        .iter()
        .filter_map(|it| it.answer.as_ref().err());
    // A member that responds reports whether there is a leader.
    (survey.leader.is_some() || survey.responding().count() == 0)
        && reasons.any(|reason| certificates::explain_refusal(reason, expected).is_some())
}

/// Returns the flag that a command needs to stop a member when the cluster has none to spare.
pub(crate) fn consent_flag(survey: &Survey) -> &'static str {
    match survey.failure_tolerance() {
        Some(0) => " --yes",
        _ => "",
    }
}

fn check_alarms(diagnosis: &Diagnosis, expected: ExpectedCluster<'_>, all: &mut Vec<Advice>) {
    let survey = &diagnosis.survey;
    let yes = consent_flag(survey);
    for alarm in &survey.alarms {
        let name = survey.name_of(alarm.member);
        let recipe = expected.recipe;
        let (finding, remedy, cure) = match alarm.kind {
            AlarmKind::NoSpace if diagnosis.is_full_of_live_data => (
                format!("the database of {name} has reached its quota with live data: writes fail"),
                space::describe_quota_remedy(&name, expected, yes),
                space::cure_quota(&name, expected),
            ),
            AlarmKind::NoSpace => (
                format!("the database of {name} has reached its quota: writes fail"),
                format!(
                    "wait five minutes: the members discard the history of keys, unless \
                     etcd.auto_compaction is off. Or run `imgbuild defrag {recipe} --compact{yes}`"
                ),
                // Only nodes that report a quota are known to do that.
                match space::find_quota(&name, expected) {
                    Some(_) => {
                        CureOrder::Quota.act("wait five minutes, while the members free space")
                    }
                    None => CureOrder::Quota.run(format!("defrag NAME --compact{yes}")),
                },
            ),
            AlarmKind::Corrupt if alarm.member == MemberId::UNKNOWN => (
                "the members' data is inconsistent, and etcd cannot determine which copy is wrong"
                    .to_owned(),
                faults::describe_choice(recipe),
                faults::choose_copy(),
            ),
            AlarmKind::Corrupt => (
                format!("the data of {name} is inconsistent with the other members"),
                faults::describe_replacement(&name, recipe),
                faults::replace_member(&name),
            ),
        };
        all.push(Advice {
            urgency: Urgency::Now(cure),
            finding,
            remedy,
        });
    }
}

fn check_member(
    member: &SurveyedMember,
    answer: &MemberStatus,
    expected: ExpectedCluster<'_>,
    yes: &str,
    all: &mut Vec<Advice>,
) {
    let (name, status) = (&member.name, &answer.status);
    let mut add = |urgency, finding, remedy| {
        all.push(Advice {
            urgency,
            finding,
            remedy,
        });
    };
    if status.is_learner {
        let id = status.id();
        add(
            Urgency::Soon,
            format!("{name} is a learner: it has no vote yet"),
            format!(
                "once it has caught up: `imgbuild etcdctl {} member promote {id}`",
                expected.recipe
            ),
        );
    }
    if let Some(ahead) = answer.clock_ahead
        && ahead.unsigned_abs() > MAX_CLOCK_SKEW
    {
        let way = if ahead > 0 { "ahead of" } else { "behind" };
        let seconds = ahead.unsigned_abs();
        add(
            Urgency::Soon,
            format!("the clock of {name} is {seconds} s {way} this machine's"),
            "make sure that both can reach a time server (network.ntp)".to_owned(),
        );
    }
    let quota = match status.quota {
        0 => space::find_quota(name, expected).map_or(0, |quota| quota.bytes),
        quota => quota,
    };
    // Members leave this little only if live data needs the rest. An alarm has its own advice.
    if quota > 0 && status.in_use > quota / 5 * 4 && status.alarms().next().is_none() {
        let [size, quota] = [status.in_use, quota].map(ByteSize::bytes);
        add(
            Urgency::Soon,
            format!("the database of {name} uses {size} of its {quota} quota"),
            space::describe_quota_remedy(name, expected, yes),
        );
    }
    let waste = status.size.saturating_sub(status.in_use);
    // New history soon takes the space of the old.
    let is_reused = space::find_shortened_history(expected).is_some();
    if waste > DEFRAG_THRESHOLD && waste > status.in_use && !is_reused {
        let waste = ByteSize::bytes(waste);
        add(
            Urgency::Soon,
            format!("{waste} of the database of {name} is unused"),
            format!("`imgbuild defrag {}{yes}`", expected.recipe),
        );
    }
}

fn check_versions(survey: &Survey, expected: ExpectedCluster<'_>, all: &mut Vec<Advice>) {
    let versions: BTreeSet<&str> = survey
        .members
        .iter()
        .flat_map(|member| &member.answer)
        .map(|answer| &*answer.status.version)
        .collect();
    if versions.len() > 1 && survey.list_foreign().is_empty() {
        let versions: Vec<&str> = versions.into_iter().collect();
        all.push(Advice {
            urgency: Urgency::Soon,
            finding: format!(
                "members run different versions of etcd: {}",
                versions.join(", ")
            ),
            remedy: format!(
                "deploy the recipe's version to all of them: `imgbuild deploy {}{}`",
                expected.recipe,
                consent_flag(survey)
            ),
        });
    }
}

fn check_node(name: &str, state: &NodeState, recipe: &str, all: &mut Vec<Advice>) {
    all.extend(data_in_ram::check(name, state, recipe));
    let data_disks = state.data_disks.iter();
    all.extend(data_disks.filter_map(|disk| disks::check_state(name, disk, recipe)));
    let mut add = |finding, remedy| {
        all.push(Advice {
            urgency: Urgency::Soon,
            finding,
            remedy,
        });
    };
    if state.protocol < PROTOCOL_VERSION {
        let version = env!("CARGO_PKG_VERSION");
        add(
            format!("{name} was built by an older imgbuild, and lacks the fixes in {version}"),
            format!("read the changelog's upgrade steps, then `imgbuild deploy {recipe}`"),
        );
    }
    let (running, next) = (state.running, state.next_to_boot());
    let fallback = |number| state.generations.get(&number)?.fallback;
    if let Some((first_boot, fallback)) = state.first_boot.zip(fallback(running)) {
        let finding = format!("{name} has booted generation {running} for the first time");
        match first_boot {
            FirstBoot::Timed => add(
                finding,
                format!(
                    "it is about to confirm itself, and otherwise falls back to generation {fallback}"
                ),
            ),
            FirstBoot::WaitingForPeers => add(
                format!("{finding}, and is waiting for other nodes"),
                "start them: it neither confirms itself nor falls back until then".to_owned(),
            ),
        }
    } else if state.is_changing() && !state.on_trial {
        let finding = match state.applying {
            Some(number) => format!("{name} has only some files of generation {number}"),
            None => format!("{name} runs generation {running}, but would boot generation {next}"),
        };
        add(
            finding,
            format!("finish the interrupted deploy: `imgbuild deploy {recipe}`"),
        );
    } else if state.on_trial {
        add(
            format!("{name} runs generation {} on trial", state.running),
            format!(
                "run `imgbuild deploy {recipe}` to continue; otherwise the node rolls back automatically"
            ),
        );
    }
    for given_up in state.failed_trials() {
        let is_boot = state.has_failed_first_boot(given_up);
        let what = if is_boot { "first boot" } else { "trial" };
        add(
            format!("generation {given_up} of {name} failed its {what} and was rolled back"),
            format!(
                "fix the recipe and deploy again; `imgbuild logs {recipe} {name} --previous` shows the previous boot"
            ),
        );
    }
    if let Some(finding) = kept_files::describe(name, state) {
        add(finding, kept_files::REMEDY.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::Endpoint;
    use crate::node::NodeProblem;
    use imgbuild_base::Epoch;
    use imgbuild_engine::project::upkeep::MaintenanceHints;
    use std::collections::BTreeMap;

    const REJECTED_BY_0_6_0: &str = "problem restarting etcd.service\noutput the cluster already exists \
        without this node: run 'imgbuild member NAME add', or 'replace' for a new disk";

    static UPKEEP: MaintenanceHints = MaintenanceHints {
        builtin: None,
        can_deploy: true,
    };

    /// Returns the context of a cluster on 2026-09-21.
    fn expected(nodes: &crate::node::NodeReplies) -> ExpectedCluster<'_> {
        ExpectedCluster {
            nodes,
            recipe: "home",
            upkeep: &UPKEEP,
            administrator: None,
            now: Epoch::from_u32(1_790_000_000),
            foreign_subnet: None,
            is_moving: false,
        }
    }

    /// Returns a survey in which the members a and b fail for these reasons.
    fn failing(reasons: [&str; 2]) -> Diagnosis {
        let member = |(name, reason): (&str, &str)| SurveyedMember {
            name: name.to_owned(),
            endpoint: None,
            listed: None,
            answer: Err(reason.to_owned()),
        };
        Survey {
            members: ["a", "b"].into_iter().zip(reasons).map(member).collect(),
            ..Survey::default()
        }
        .into()
    }

    #[test]
    fn expired_member_does_not_hide_one_that_is_down() {
        let survey = failing([
            "its certificate expired on 2026-09-01",
            "connection refused",
        ]);
        let all = advice(&survey, expected(&BTreeMap::new()));
        let findings: Vec<&str> = all.iter().map(|one| one.finding.as_str()).collect();
        let expired = "the certificates expired on 2026-09-01 (a)";
        assert_eq!(
            findings,
            [expired, "b does not respond: connection refused"]
        );
        assert_eq!(all[0].remedy, "run `imgbuild renew home`");
    }

    #[test]
    fn expired_administrator_is_not_reported_as_an_outage() {
        let survey = failing(["received fatal alert: CertificateExpired", "broken pipe"]);
        let nodes = BTreeMap::new();
        let expected = ExpectedCluster {
            administrator: imgbuild_pki::Validity::starting(Epoch::from_u32(1_788_913_600), 1).ok(),
            ..expected(&nodes)
        };
        let all = advice(&survey, expected);
        assert_eq!(all.len(), 1, "{all:?}");
        assert_eq!(
            all[0].finding,
            "the administrator's certificate expired on 2026-09-10"
        );
    }

    #[test]
    fn node_without_etcd_reports_its_own_expiry() {
        let node = |name: &str, until: u32| {
            let text = format!("protocol {PROTOCOL_VERSION}\ncertificates-until {until}");
            (name.to_owned(), Ok(NodeState::parse(&text).unwrap()))
        };
        let nodes = [
            node("late", 1_789_000_000),
            node("near", 1_791_000_000),
            node("safe", 1_800_000_000),
        ];
        let all = advice(&Diagnosis::default(), expected(&nodes.into()));
        let found: Vec<_> = all
            .iter()
            .map(|one| (one.is_urgent(), &*one.finding))
            .collect();
        assert_eq!(
            found,
            [
                (true, "the certificates expired on 2026-09-10 (late)"),
                (false, "the certificate of near expires in 11 days")
            ]
        );
    }

    #[test]
    fn untrusted_certificate_is_not_reported_as_an_outage() {
        let survey = failing([
            "invalid peer certificate: UnknownIssuer",
            "connection refused",
        ]);
        let all = advice(&survey, expected(&BTreeMap::new()));
        let about = |name: &str| {
            all.iter()
                .find(|one| one.finding.starts_with(name))
                .unwrap()
                .remedy
                .clone()
        };
        assert!(about("a ").contains("secret fingerprint home"), "{all:?}");
        assert!(about("b ").contains("its power"), "{all:?}");
    }

    /// Returns the cure for silent members whose nodes have these reports. `off` stands for no reply, and
    /// `problem` for that line of `problems`.
    fn find_cure(reports: &[&str]) -> String {
        let mut survey = Survey::default();
        let mut nodes = BTreeMap::new();
        for (name, report) in ["a", "b", "c"].into_iter().zip(reports) {
            survey.members.push(SurveyedMember {
                name: name.to_owned(),
                endpoint: Some(Endpoint::loopback(1)),
                listed: None,
                answer: Err("no route to host".to_owned()),
            });
            let mut state = NodeState::parse(report).unwrap();
            state.problems = NodeProblem::parse_list(report.strip_prefix("problem ").unwrap_or(""));
            state.etcd_start.read_problems(&state.problems);
            if *report != "off" {
                nodes.insert(name.to_owned(), Ok(state));
            }
        }
        let all = advice(&survey.into(), expected(&nodes));
        choose_cure(&all).unwrap().step.clone()
    }

    #[test]
    fn cure_loses_as_little_data_as_possible() {
        let (waits, damaged) = ("etcd-awaits a has-data", "etcd-damaged-database");
        let with_snapshot = |age: u32| format!("{damaged}\nsnapshot local {age}");
        let full = format!("{damaged}\nstate 900000000 0");
        for (reports, step) in [
            (&["", waits][..], "run `imgbuild member NAME replace b`"),
            (&[damaged, ""], "run `imgbuild member NAME replace a`"),
            (&[damaged, "off"], "switch on b"),
            (&["", &full], "delete unneeded files in /var on b"),
            (&["", waits, damaged], "restore NAME --from-survivor`"),
            (&["", waits, "off"], "switch on c"),
            (&["", "", damaged], "wait for the members to meet"),
            (
                &["etcd-awaits b silent", ""],
                "wait for the members to meet",
            ),
            (&[&with_snapshot(9), &with_snapshot(5)], "--from-member b`"),
            (&[&with_snapshot(9), "etcd-damaged-log"], "--from-survivor`"),
            (&[damaged], "restore a snapshot of your own"),
            (&["", REJECTED_BY_0_6_0], "replace b`"),
            (&[""], "wait for etcd on a"),
            (
                &["", "problem restarting etcd.service"],
                "logs NAME b etcd`",
            ),
            (
                &["", "stopped etcd.service"],
                "run `imgbuild reboot NAME b`",
            ),
        ] {
            let found = find_cure(reports);
            assert!(found.contains(step), "{reports:?}: {found}");
        }
    }

    fn with_protocol(version: u32) -> NodeState {
        NodeState::parse(&format!("protocol {version}")).unwrap()
    }

    #[test]
    fn only_a_node_with_an_older_agent_needs_a_deploy() {
        let mut all = Vec::new();
        for (name, version) in [
            ("older", PROTOCOL_VERSION - 1),
            ("current", PROTOCOL_VERSION),
            ("newer", PROTOCOL_VERSION + 1),
        ] {
            check_node(name, &with_protocol(version), "home", &mut all);
        }
        assert_eq!(all.len(), 1, "{all:?}");
        assert_eq!(all[0].urgency, Urgency::Soon);
        assert!(all[0].finding.starts_with("older was built"), "{all:?}");
    }

    #[test]
    fn unreachable_node_without_etcd_is_urgent() {
        let nodes = [
            (
                "ns1".to_owned(),
                Err(crate::node::QueryFailure {
                    has_unknown_host_key: false,
                    reason: "Connection refused".to_owned(),
                    is_local: false,
                }),
            ),
            ("ns2".to_owned(), Ok(with_protocol(PROTOCOL_VERSION))),
        ];
        let all = advice(&Diagnosis::default(), expected(&nodes.into()));
        assert_eq!(all.len(), 1, "{all:?}");
        assert!(all[0].is_urgent());
        assert_eq!(all[0].finding, "ns1 does not respond: Connection refused");
    }
}
