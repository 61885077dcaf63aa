//! Gives a recipe the pins of the release that it follows (`updates.release`).

use crate::lock::Lock;
use crate::plan::BuildPlan;
use crate::project::Project;
use crate::project::epoch::{self, shortest_validity_days};
use imgbuild_base::{AccountIds, AnyError, Events, Failure, IdTable, date};
use imgbuild_recipe::Recipe;
use std::collections::BTreeSet;

const OWN_RELEASE: &str = "the site keeps its IDs, because files on its disks have them. Remove `release` from its \
    [updates], and give it a release and a `url` of its own";

/// Returns a lock with the `released` pins, time and packages' IDs, and the project with that lock's defaults.
/// Everything that belongs to the cluster stays, but its certificates begin now if anything has changed.
pub fn take_pins(
    project: &Project,
    released: &Lock,
    may_downgrade: bool,
    events: &Events,
) -> Result<(Project, Lock), AnyError> {
    let old = project.lock()?;
    let mut draft = released.clone();
    match &old {
        Some(old) => draft.defaults = old.defaults.clone(),
        // The release's cluster may be old, and have short certificates for that reason.
        None => draft.defaults.retain(|key, _| !key.starts_with("pki.")),
    }
    let project = project.for_lock(&draft)?;
    let recipe = &project.recipe;
    if let Some(old) = &old {
        check_ids(recipe, old, released)?;
        check_age(old, released, may_downgrade)?;
    }
    let new = copy_pins(recipe, released)?.renewed(epoch::now(events)?);
    let mut new = (new.with_cluster_state(old.as_ref()))
        .with_oldest_certificates(old.as_ref(), shortest_validity_days(recipe));
    new.defaults = draft.defaults;
    new.ids.packages = released.ids.packages.clone();
    new.ids.pin_users(recipe);
    let lock = old.filter(|old| old.has_same_pins(&new)).unwrap_or(new);
    Ok((project, lock))
}

fn copy_pins(recipe: &Recipe, released: &Lock) -> Result<Lock, AnyError> {
    let machines = recipe.machines();
    if let Some(machine) = machines
        .iter()
        .find(|machine| !released.has_machine(**machine))
    {
        let error = Failure::Lock.error(format!("the release has no node for {machine}"));
        return Err(error.hint("add one to the release's recipe, and release it again"));
    }
    let mut etcds = Vec::new();
    for source in recipe.etcd_sources() {
        let etcd = released.etcd(source).map_err(|error| {
            let error = AnyError::from(error).while_doing("reading the release's lock");
            error.hint("give [etcd] the release's `version` and `source`")
        });
        etcds.extend(etcd?.cloned());
    }
    let first = released.debian(recipe.image.machine).clone();
    let others = machines.into_iter().skip(1);
    Ok(Lock::new(recipe, released.epoch, first, etcds)
        .with_packages_updated(released.packages_updated())
        .with_other_machines(others.map(|machine| (machine, released.debian(machine).clone())))
        .with_content(&released.content))
}

fn check_ids(recipe: &Recipe, old: &Lock, released: &Lock) -> Result<(), AnyError> {
    if old.ids.packages.is_empty() {
        let error =
            Failure::Lock.error("the lock does not record the IDs of the nodes' users and groups");
        return Err(error.hint("remove `release` from [updates], run `imgbuild deploy NAME --keep-ids`, and add it again"));
    }
    let mut conflicts = BTreeSet::new();
    for name in recipe.nodes.iter().map(|node| &node.name) {
        let AccountIds { users, groups } = released.ids.packages.for_node(name);
        let own = (old.ids.packages.for_node(name)).overlaid(&old.ids.recipe.for_node(name));
        conflicts.extend(list_conflicts("UID", &own.users, &users));
        conflicts.extend(list_conflicts("GID", &own.groups, &groups));
    }
    if conflicts.is_empty() {
        return Ok(());
    }
    let error = Failure::Lock.error(format!(
        "{} cannot follow this release, which has different IDs:{}",
        recipe.cluster.name,
        String::from_iter(conflicts)
    ));
    Err(error.hint(OWN_RELEASE))
}

fn list_conflicts(kind: &str, own: &IdTable, released: &IdTable) -> Vec<String> {
    let describe = |(name, id): (&str, u32)| {
        match released.get(name) {
        Some(other) if other == id => None,
        Some(other) => Some(format!("\n  {name} has the {kind} {id} here, and {other} in the release")),
        None => (released.has_id(id)).then(|| {
            format!("\n  {name} has the {kind} {id} here, which the release gives to a different account")
        }),
    }
    };
    own.iter().filter_map(describe).collect()
}

/// A signature stays valid forever, so a server could bring back a flaw.
fn check_age(old: &Lock, released: &Lock, may_downgrade: bool) -> Result<(), AnyError> {
    if released.epoch >= old.epoch || may_downgrade {
        return Ok(());
    }
    let error = Failure::Lock.error(format!(
        "the release's pins of {} are older than the lock's, of {}",
        date(released.epoch),
        date(old.epoch)
    ));
    Err(error
        .hint("that may undo security fixes. Publish a newer release, or pass --allow-downgrade"))
}

/// Fails if the recipe follows a release, so that it cannot choose its own pins.
pub(super) fn refuse_own_pins(recipe: &Recipe) -> Result<(), AnyError> {
    let Some(release) = recipe.followed_release() else {
        return Ok(());
    };
    let error = Failure::Lock.error(format!(
        "this recipe takes its pins from the releases of {release}"
    ));
    Err(error.hint(format!(
        "change and release {release} first. Then run `imgbuild lock NAME` and `imgbuild deploy NAME` for this one"
    )))
}

/// Fails if an edit since the lock has given a node different shared layers than the release has.
pub(crate) fn check_same_layers(plan: &BuildPlan, lock: &Lock) -> Result<(), AnyError> {
    let is_comparable = |imgbuild: &str| imgbuild == env!("CARGO_PKG_VERSION");
    let release = lock
        .release
        .iter()
        .filter(|release| is_comparable(&release.imgbuild));
    let differing = release
        .flat_map(|release| &release.nodes)
        .filter(|(name, node)| {
            (plan.find_platform(name)).is_some_and(|platform| platform.fingerprint() != node.steps)
        });
    let names = Vec::from_iter(differing.map(|(name, _)| name.as_str()));
    if names.is_empty() {
        return Ok(());
    }
    let error = Failure::Lock.error(format!(
        "the public settings or files of {} differ from those of the release that the lock follows, so the next \
         update would undo them",
        names.join(", ")
    ));
    Err(error
        .hint("run `imgbuild lock NAME`: it takes the newest release, or lists the differences"))
}
