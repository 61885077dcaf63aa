//! Everything that `imgbuild status` reports: the [`advice`], and the findings that need the recipe,
//! its lock or the records in the output directory.

pub mod first_boot;

use crate::advice::revocations::{self, Checkout};
use crate::advice::unchecked::list_unchecked;
use crate::advice::{
    Advice, CureOrder, ExpectedCluster, Urgency, advice, consent_flag, cure_foreign_keys, packages,
    updates,
};
use crate::advice::{admin_copies, flaws, protection};
use crate::api::addresses::MemberAddress;
use crate::diagnosis::{CheckSubject, Diagnosis, Unchecked};
use crate::drift::moved_nodes::{MemberLookup, find_unmoved};
use crate::renew::new_secret;
use crate::renew::{LOST_NODE_STEPS, describe_next_ca_step};
use crate::restore::interrupted_restore::InterruptedRestore;
use crate::takeover;
use imgbuild_base::{DAY, Epoch, date, quoted};
use imgbuild_cluster::RotationStage;
use imgbuild_engine::lock::Lock;
use imgbuild_pki::{Certificate, ClusterSecret};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::path::Path;

/// Warn this many days before copies of certificates expire.
const EXPIRY_WARNING_DAYS: u64 = 30;

/// The local files and settings that describe a cluster.
#[derive(Clone, Copy)]
pub struct ClusterRecords<'a> {
    pub recipe: &'a Recipe,
    /// A machine that is used only for monitoring may not have it.
    pub lock: Option<&'a Lock>,
    /// A machine that is used only for monitoring does not have it.
    pub secret: Option<&'a ClusterSecret>,
    pub out: &'a Path,
    pub store: Option<&'a Path>,
    pub addresses: &'a [MemberAddress],
    /// The certificates of the CAs that the nodes should trust, in PEM.
    pub cas: &'a [u8],
    /// The result of [`takeover::TakeoverCheck::run`].
    pub takeover: &'a [Advice],
}

#[derive(Clone, Debug, Default)]
pub struct StatusReport {
    /// Most urgent first.
    pub advice: Vec<Advice>,
    /// Those that are the fault of a node are in `advice` too.
    pub unchecked: Vec<Unchecked>,
    /// When the oldest running packages were locked, or else those of the recipe.
    pub packages_locked: Option<Epoch>,
    /// When the copies from before the last renewal expire, in seconds since 1970.
    pub copies_until: Option<u64>,
    /// Whether those copies need no attention for more than a year.
    pub copies_last_long: bool,
}

/// Assesses a cluster from its diagnosis, the nodes' states in `expected`, and the records.
pub fn assess_cluster(
    diagnosis: &Diagnosis,
    records: ClusterRecords<'_>,
    expected: ExpectedCluster<'_>,
) -> StatusReport {
    let ClusterRecords { recipe, lock, .. } = records;
    let members = MemberLookup {
        addresses: records.addresses,
        survey: &diagnosis.survey,
    };
    let answers_ssh = |node: &Node| Some(expected.nodes.get(node.name.as_str())?.is_ok());
    let unmoved = find_unmoved(recipe, records.out, members, answers_ssh);
    let is_moving = unmoved.as_ref().is_some_and(Advice::is_urgent);
    let locked = lock.map(|lock| lock.epoch);
    let copies_until = lock.and_then(|lock| admin_copies::find_expiry(recipe, lock, expected.now));

    let name_recipe = |advice: Advice| Advice {
        remedy: advice.remedy.replace("NAME", expected.recipe),
        ..advice
    };
    let mut all = Vec::from_iter(unmoved.map(name_recipe));
    all.extend(check_restore(diagnosis, records.out, expected.recipe));
    all.extend(advice(
        diagnosis,
        ExpectedCluster {
            is_moving,
            ..expected
        },
    ));
    let mut more = Vec::from_iter(find_unchecked_nodes(recipe, expected));
    let unchecked = collect_unchecked(diagnosis, records, expected);
    more.extend(
        unchecked
            .iter()
            .filter(|it| it.is_fault)
            .map(|fault| advise_on_unchecked(fault, expected)),
    );
    more.extend_from_slice(records.takeover);
    more.extend(takeover::describe_progress(
        recipe,
        &diagnosis.survey,
        records.takeover,
    ));
    more.extend(check_protection(records, expected));
    more.extend(check_trusted_cas(records.cas, expected));
    more.extend(check_revocations(diagnosis, records, expected));
    more.extend(updates::check_refusals(
        &diagnosis.updates,
        recipe,
        expected,
    ));
    more.extend(packages::check_age(expected, lock));
    if let Some(lock) = lock {
        more.extend(copies_until.and_then(|until| check_copies(lock, until, expected.now)));
        more.extend(check_rotations(lock));
        more.extend(new_secret::list_exposed(recipe, lock));
    }
    all.extend(more.into_iter().map(name_recipe));
    all.sort_by_key(|advice| !advice.is_urgent());
    StatusReport {
        advice: all,
        unchecked,
        packages_locked: packages::find_oldest(expected).or(locked),
        copies_until,
        copies_last_long: lock.is_some_and(|it| admin_copies::last_long(recipe, it, expected.now)),
    }
}

fn collect_unchecked(
    diagnosis: &Diagnosis,
    records: ClusterRecords<'_>,
    expected: ExpectedCluster<'_>,
) -> Vec<Unchecked> {
    let mut all = list_unchecked(diagnosis, records.recipe, expected);
    if records.lock.is_none() {
        let remedy = "put the lock that was deployed next to the recipe";
        all.push(Unchecked::new(
            CheckSubject::Lock,
            "the recipe has no readable lock",
            remedy,
        ));
    }
    for one in &mut all {
        one.remedy = one.remedy.replace("NAME", expected.recipe);
    }
    all
}

fn advise_on_unchecked(fault: &Unchecked, expected: ExpectedCluster<'_>) -> Advice {
    let cure = match fault.nodes.first() {
        None => CureOrder::Startup.act("read etcd's log on the member that is named above"),
        Some(node) => match expected.nodes.get(node) {
            Some(Err(failure)) if failure.has_unknown_host_key => cure_foreign_keys(node, expected),
            Some(Err(_)) => {
                CureOrder::Power.act(format!("wait for ssh on {node}, or check firewall.ssh"))
            }
            _ => CureOrder::Service.read_log(node, ""),
        },
    };
    Advice {
        urgency: Urgency::Now(cure),
        finding: fault.to_string(),
        remedy: fault.remedy.clone(),
    }
}

fn check_revocations(
    diagnosis: &Diagnosis,
    records: ClusterRecords<'_>,
    expected: ExpectedCluster<'_>,
) -> Vec<Advice> {
    // Without them, no node was asked.
    let Some((secret, lock)) = records.secret.zip(records.lock) else {
        return Vec::new();
    };
    let checkout = Checkout {
        recipe: records.recipe,
        secret,
        keys: lock.keys(),
    };
    revocations::check(checkout, expected, consent_flag(&diagnosis.survey))
}

/// Returns the recipe's subnet, unless this machine would reach the nodes from an address in it.
pub fn find_foreign_subnet(recipe: &Recipe) -> Option<String> {
    let (subnet, node) = (recipe.subnet?, recipe.nodes.first()?.address);
    let any: IpAddr = match node {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    // This only looks up the route, and sends nothing.
    let source = UdpSocket::bind((any, 0)).and_then(|socket| {
        socket.connect((node, 1))?;
        socket.local_addr()
    });
    let is_inside = source.is_ok_and(|source| subnet.contains(&source.ip()));
    (!is_inside).then(|| subnet.to_string())
}

const fn advise_soon(finding: String, remedy: String) -> Advice {
    Advice {
        urgency: Urgency::Soon,
        finding,
        remedy,
    }
}

fn check_restore(diagnosis: &Diagnosis, out: &Path, recipe: &str) -> Option<Advice> {
    let file = InterruptedRestore::of(out).recent_snapshot()?;
    (diagnosis.survey.responding().count() == 0).then(|| Advice {
        urgency: Urgency::Now(CureOrder::Unfinished.run(format!("restore NAME {}", quoted(&file)))),
        finding: "a restore was interrupted after it had stopped the members".to_owned(),
        remedy: format!("resume it: `imgbuild restore {recipe} {}`", file.display()),
    })
}

fn find_unchecked_nodes(recipe: &Recipe, expected: ExpectedCluster<'_>) -> Option<Advice> {
    let with_checks = recipe.nodes.iter().filter(|node| !node.checks.is_empty());
    let mut names: Vec<&str> = with_checks.map(|node| node.name.as_str()).collect();
    names.retain(|name| !expected.nodes.get(*name).is_some_and(Result::is_ok));
    let remedy =
        "they need the cluster's secret, `access.deploy`, and an ssh connection to the node";
    (!names.is_empty()).then(|| {
        let finding = format!("the checks of {} were not run", names.join(", "));
        advise_soon(finding, remedy.to_owned())
    })
}

/// Reports nodes that have less protection than the recipe requires, or an old boot loader.
fn check_protection(records: ClusterRecords<'_>, expected: ExpectedCluster<'_>) -> Vec<Advice> {
    let mut all = Vec::new();
    for node in &records.recipe.nodes {
        let name = node.name.as_str();
        let Some(Ok(state)) = expected.nodes.get(name) else {
            continue;
        };
        all.extend(protection::advice(records.recipe, node, &state.protection));
        all.extend(flaws::advice(records.recipe, node, &state.protection));
        all.extend(protection::compare_loaders(
            name,
            &state.protection,
            |loader| loader.find_digest(records.lock?, state.arch, records.store),
        ));
    }
    all
}

fn check_trusted_cas(pem: &[u8], expected: ExpectedCluster<'_>) -> Option<Advice> {
    let cas = Certificate::parse_all(std::str::from_utf8(pem).ok()?).ok()?;
    let is_known = |key: &String| cas.iter().any(|ca| ca.key().short() == *key);
    let names = Vec::from_iter(expected.nodes.iter().filter_map(|(name, state)| {
        let trusted = &state.as_ref().ok()?.protection.trusted_cas;
        (!trusted.iter().all(is_known)).then_some(name.as_str())
    }));
    (!names.is_empty()).then(|| Advice {
        urgency: Urgency::Now(CureOrder::System.run("deploy NAME")),
        finding: format!(
            "a CA that is not in the lock is trusted by {}: revoked keys may work",
            names.join(", ")
        ),
        remedy: "run `imgbuild deploy NAME`, unless a different checkout has a newer lock"
            .to_owned(),
    })
}

fn check_copies(lock: &Lock, until: u64, now: Epoch) -> Option<Advice> {
    let left = (until - now.seconds()) / DAY;
    let renewed = date(lock.certificates_start());
    (left < EXPIRY_WARNING_DAYS).then(|| {
        advise_soon(
            format!("certificates copied to other machines before {renewed} expire in {left} days"),
            "copy the files below to machines that still have the old ones".to_owned(),
        )
    })
}

/// Reports the replacements of keys that have not finished.
fn check_rotations(lock: &Lock) -> impl Iterator<Item = Advice> {
    let boot_key = lock
        .keys()
        .boot
        .is_some_and(|key| key.unfinished)
        .then_some((
            "the Secure Boot signing key is being replaced",
            "finish the replacement with `imgbuild renew NAME --boot-key`",
        ));
    let stage = lock.keys().rotation_stage();
    let resume = format!("run `imgbuild renew NAME --ca` again. {LOST_NODE_STEPS}");
    let ca = (stage != RotationStage::Settled).then(|| {
        let subject = lock.retiring_authority().map_or("CA", |_| "secret");
        advise_soon(
            format!("the {subject} is being replaced: the old keys still work"),
            describe_next_ca_step(stage).map_or(resume, str::to_owned),
        )
    });
    let boot_key =
        boot_key.map(|(finding, remedy)| advise_soon(finding.to_owned(), remedy.to_owned()));
    boot_key.into_iter().chain(ca)
}
