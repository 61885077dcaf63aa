//! The stages of a build, from a recipe and its lock to the images. `docs/contributing/how-it-works.md`
//! describes them.

mod admin;
mod nodes;

pub use crate::output::ADMIN;
pub use admin::{find_reissued_files, renew_admin};
pub use nodes::{node_disks, node_systems, renewed_systems};

use crate::built::BuildOutput;
use crate::checks::compare;
use crate::images::assembly::Assembly;
use crate::images::{formats, summary};
use crate::output::node_history::NodeHistory;
use crate::output::{OutDir, find_changed, make_private_dir, private_temp_dir, ssh_addresses};
use crate::plan::BuildPlan;
use crate::prepare::{self, BuildKeys, PrivateInputs};
use crate::project::last_keys::check_output;
use crate::project::release_dirs;
use crate::project::request::BuildRequest;
use crate::project::{boot_keys, hazards};
use imgbuild_base::AnyError;
use imgbuild_base::event::Unit;
use imgbuild_system::boot::signed;
use std::path::PathBuf;
use std::time::Instant;

/// Builds the images of a request.
pub fn build(request: &BuildRequest) -> Result<BuildOutput, AnyError> {
    let started = Instant::now();
    release_dirs::refuse(&request.project, &request.out)?;
    hazards::check_build(request)?;
    let plan = prepare::plan_checked(request)?;
    let inputs = PrivateInputs::read(request)?;
    let out = OutDir::open(&request.out, &request.events)?;
    prepare::protect_from_git(request);
    let keys = BuildKeys::read_or_create(request, inputs)?;
    build_into(out, request, plan, &keys, started)
}

/// Makes the checks of a build that concern its recipe, its lock and its secret.
pub fn check_before(request: &BuildRequest) -> Result<(), AnyError> {
    release_dirs::refuse(&request.project, &request.out)?;
    hazards::check_build(request)?;
    request.project.check_edition()?;
    let secret = request
        .secret()
        .read_matching(request.secret_record(), &request.events)?;
    secret.map_or(Ok(()), |secret| {
        check_output(request, &request.composer(&secret)?)
    })
}

fn build_into(
    mut out: OutDir,
    request: &BuildRequest,
    plan: BuildPlan,
    keys: &BuildKeys,
    started: Instant,
) -> Result<BuildOutput, AnyError> {
    let recipe = &request.project.recipe;
    let composer = keys.composer(request)?;

    // The store and the shared layers: fetch, verify, compile and compose whatever is missing.
    let assembly = Assembly::realise(request, plan, request.boot_keys(&keys.secret)?)?;
    match assembly.check_config_lines() {
        Err(error) if keys.is_new || hazards::may_found_cluster(request) => return Err(error),
        Err(error) => request.events.warn(error.to_string()),
        Ok(()) => {}
    }
    // Each node's layer, and its disk in each format.
    let images = formats::write(&assembly, &composer, &keys.secret, &mut out)?;

    record_nodes(request)?;
    let admin = out.put_tree(ADMIN, &composer.admin_bundle()?)?;
    ssh_addresses::record(&composer, recipe, out.path())?;
    write_enrolment(&assembly, &out)?;
    summary::write(&assembly, keys.secret.fingerprint(), &mut out)?;
    let path = out.path().to_owned();
    out.finish()?;
    Ok(BuildOutput {
        name: request.project.name().to_owned(),
        recipe: recipe.clone(),
        out: path,
        names: request.names.clone(),
        images,
        boards: assembly.nodes_by_boards(),
        admin,
        secret: (request.secret().path().to_owned(), keys.is_new),
        facts: composer.summary()?,
        expiry: request.expiry.clone(),
        packages_locked: request.lock.packages_updated(),
        steps: assembly.steps(),
        took: started.elapsed(),
    })
}

/// Records the nodes' names and addresses, and warns if they have changed. Call it before the admin
/// bundle is replaced, which is the only record in an older output directory.
fn record_nodes(request: &BuildRequest) -> Result<(), AnyError> {
    let history = NodeHistory::read(&request.project.recipe, &request.out);
    if let Some(warning) = history.describe_changes(request.project.name()) {
        request.events.warn(warning);
    }
    Ok(history.write(&request.out)?)
}

/// Writes the Secure Boot public keys, for platforms that enrol them externally.
fn write_enrolment(assembly: &Assembly<'_>, out: &OutDir) -> Result<(), AnyError> {
    let Some(keys) = assembly.boot_keys() else {
        return Ok(());
    };
    make_private_dir(&out.path().join(boot_keys::DIRECTORY))?;
    for (name, bytes) in signed::enrolment_files(keys)? {
        out.put_with_mode(&format!("{}/{name}", boot_keys::DIRECTORY), &bytes, 0o644)?;
    }
    Ok(())
}

/// Returns the nodes' images that [`build`] would set aside, because they have changed since they
/// were built.
pub fn find_changed_images(request: &BuildRequest) -> Vec<PathBuf> {
    let names = request.nodes().into_iter().flat_map(|node| {
        let formats = request.formats.iter().filter(|it| it.suffix().is_some());
        formats.map(move |format| request.names.file_name(&node.name, *format))
    });
    find_changed(&request.out, names)
}

/// Rebuilds everything from the inputs, without cached results, and compares it with the first
/// build.
pub fn check(request: &BuildRequest, first: &BuildOutput) -> Result<(), AnyError> {
    let task = request
        .events
        .start("building a second time", None, Unit::Items);
    let scratch = private_temp_dir("imgbuild-check-")?;
    let second = request.for_second_build(scratch.path())?;
    let out = OutDir::open(&second.out, &second.events)?;
    let keys = BuildKeys::read_or_create(&second, PrivateInputs::read(&second)?)?;
    let again = build_into(out, &second, second.plan()?, &keys, Instant::now())?;
    task.done();
    compare::images(first, &again)
}
