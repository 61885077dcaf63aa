//! The errors and warnings that come before a build.

use crate::lock::selection::describe_missing_for_users;
use crate::locking::following::check_same_layers;
use crate::plan::BuildPlan;
use crate::project::request::BuildRequest;
use crate::project::role_bypasses::warn_about_role_bypasses;
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::Composer;
use imgbuild_recipe::resolved::{ImageFormat, PkiAuthority};
use std::collections::BTreeSet;

const REPLACED_CA: &str = "the lock records that your own CA was replaced, so it is not used: remove `ca_cert` and \
    `ca_key` from the recipe. For a new cluster with your CA, remove `replaced_own` from the lock instead";

/// Plans a build, with the errors and warnings that need no secret.
pub(crate) fn plan_checked(request: &BuildRequest) -> Result<BuildPlan, AnyError> {
    request.project.check_edition()?;
    check_overlay(request)?;
    let plan = request.plan()?;
    warn_about_role_bypasses(&request.project.recipe, &request.lock, &request.events);
    // An error would stand in the way of a repair. `check` makes it one.
    if let Err(error) = check_same_layers(&plan, &request.lock) {
        request.events.warn_once(error.to_string());
    }
    if !plan.platforms.is_empty() {
        for problem in request.script_problems() {
            request.events.warn_once(problem.to_string());
        }
        warn_about_users(request)?;
    }
    Ok(plan)
}

/// Warns about the ssh servers and the CA.
pub(crate) fn warn_about_access(request: &BuildRequest, composer: &Composer<'_>) {
    let nodes = request.project.recipe.nodes.iter();
    let mut servers = nodes.filter_map(|node| composer.sshd_config(node).ok()?);
    if let Some(warning) = servers.find_map(|sshd| sshd.root_login_warning()) {
        request.events.warn(warning);
    }
    let names_own_ca = matches!(
        request.project.recipe.pki.authority,
        PkiAuthority::Own { .. }
    );
    if names_own_ca && composer.keys().replaced_own {
        request.events.warn_once(REPLACED_CA.to_owned());
    }
    if !composer.authority().has_root() {
        request.events.warn(
            "OpenSSL, and therefore Python, will reject this cluster's certificates: pki.ca_cert lacks \
             the CA that signed yours. Append its certificate to that file",
        );
    }
}

fn warn_about_users(request: &BuildRequest) -> Result<(), AnyError> {
    let mut effects = BTreeSet::new();
    for (machine, debian) in request.lock.machines() {
        let is_locked = |name: &str| debian.packages.iter().any(|one| one.name.as_str() == name);
        let missing = describe_missing_for_users(&request.project.recipe, machine, is_locked);
        effects.extend(missing.map_err(|error| Failure::Other.error(error))?);
    }
    for effect in effects {
        request.events.warn(format!(
            "{effect}: run `imgbuild lock` for this recipe to add the missing packages"
        ));
    }
    Ok(())
}

/// Rejects the overlay format if no selected node is a member, since an overlay archive only serves
/// to make a machine a member.
fn check_overlay(request: &BuildRequest) -> Result<(), AnyError> {
    let nodes = request.nodes();
    let has_member = nodes.iter().any(|node| node.member().is_some());
    if has_member || !request.formats.contains(&ImageFormat::Overlay) {
        return Ok(());
    }
    let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
    let error = Failure::Recipe.error(format!(
        "an overlay archive turns a machine into an etcd member, but the recipe has no etcd on {}",
        names.join(", ")
    ));
    Err(error.hint("build images instead, for example with `--format img`"))
}
