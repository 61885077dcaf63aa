//! `imgbuild fleet`: builds many clusters across any number of workers.

mod plan;

use super::args::{FleetBuildArgs, FleetCommand, GlobalArgs};
use super::{cache, request, signing};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_attest::Layout;
use imgbuild_attest::manifest::Packing;
use imgbuild_base::{Failure, counted, quoted, with_causes};
use imgbuild_engine::build;
use imgbuild_engine::fleet::{self, Fleet, Shard, ShardError};
use imgbuild_engine::images::assembly::Assembly;
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::project::expiry::ExpiryPolicy;
use imgbuild_engine::project::request::{BuildOptions, BuildRequest};
use imgbuild_engine::project::{Project, hazards};
use imgbuild_engine::resources::ResourceOptions;
use imgbuild_publish::release::{self, ReleaseRequest, Signer};
use std::path::{Path, PathBuf};
use std::time::Instant;

pub(super) fn fleet(
    terminal: &Terminal,
    global: &GlobalArgs,
    command: &FleetCommand,
) -> Result<()> {
    match command {
        FleetCommand::Plan { recipes, shards } => {
            plan::plan(terminal, global, &load_fleet(terminal, recipes)?, *shards)
        }
        FleetCommand::Warm { recipes } => warm_cache(terminal, global, recipes),
        FleetCommand::Build(args) => build_shard(terminal, global, args),
        FleetCommand::Check { out } => {
            let whole = fleet::check(out)?;
            terminal.print_json(&Message::FleetCheck(messages::fleet::Check {
                clusters: whole.clusters,
                sums: whole.sums.clone(),
            }));
            terminal.print_summary(&format!(
                "the fleet is complete: {}; the checksums of all files are in {}",
                counted(whole.clusters, "cluster"),
                quoted(&whole.sums)
            ));
            Ok(())
        }
    }
}

fn load_fleet(terminal: &Terminal, recipes: &Path) -> Result<Fleet> {
    Fleet::find(recipes, |name| request::load_project(terminal, name))
}

fn warm_cache(terminal: &Terminal, global: &GlobalArgs, recipes: &Path) -> Result<()> {
    let fleet = load_fleet(terminal, recipes)?;
    let resources = cache::resource_options(terminal, global)?;
    for request in request::shared_requests(terminal, &resources, &fleet) {
        let request = request?;
        Assembly::realise(&request, request.plan()?, None)?;
    }
    let clusters = counted(fleet.projects().len(), "cluster");
    terminal.print_summary(&format!("the shared parts of {clusters} are built"));
    Ok(())
}

fn build_shard(terminal: &Terminal, global: &GlobalArgs, args: &FleetBuildArgs) -> Result<()> {
    let shard = resolve_shard(&args.shard)?;
    let signer = signing::read_signer(&args.signing, terminal)?;
    let mut fleet = load_fleet(terminal, &args.recipes)?;
    let resources = cache::resource_options(terminal, global)?;
    fs_err::create_dir_all(&args.out)?;
    if args.public {
        fleet.remove_followers();
    } else {
        keep_out_of_git(PrivateFile::Directory(&args.out), &terminal.events());
    }
    let own = fleet.shard_projects(shard);
    for project in &own {
        let out = args.out.join(project.name());
        let began = Instant::now();
        let files = if args.public {
            build_public_files(terminal, &resources, project, signer.clone(), out)?
        } else {
            build_cluster(terminal, &resources, project, args, out)?
        };
        terminal.print_summary(&format!(
            "{}: {} in {:.1} s",
            project.name(),
            counted(files, "file"),
            began.elapsed().as_secs_f64()
        ));
    }
    let record = fleet.write_record(shard, &args.out)?;
    terminal.print_summary(&format!(
        "shard {shard}: built {}; once all shards are done: imgbuild fleet check {}",
        counted(own.len(), "cluster"),
        quoted(&args.out)
    ));
    terminal.print_json(&Message::FleetBuild(messages::fleet::WorkerBuild {
        shard: shard.to_string(),
        clusters: own.iter().map(|one| one.name().to_owned()).collect(),
        record,
    }));
    Ok(())
}

/// Builds a cluster's images and returns the number of files.
fn build_cluster(
    terminal: &Terminal,
    resources: &ResourceOptions,
    project: &Project,
    args: &FleetBuildArgs,
    out: PathBuf,
) -> Result<usize> {
    let options = BuildOptions {
        out: Some(out),
        secret: args.opening.options(None),
        on_expiry: ExpiryPolicy::Warn,
        ..BuildOptions::default()
    };
    let request = BuildRequest::new(project.clone(), resources, &options, terminal.events())?;
    let built = build::build(&request)?;
    let (secret, is_new) = &built.secret;
    if *is_new {
        // A worker's disk may be ephemeral.
        terminal.events().warn(format!(
            "created a new secret for {}: back up {}, every key is derived from it",
            built.name,
            quoted(secret)
        ));
    }
    Ok(built.images.len())
}

/// Builds a cluster's public files and returns how many there are.
fn build_public_files(
    terminal: &Terminal,
    resources: &ResourceOptions,
    project: &Project,
    signer: Option<Signer>,
    out: PathBuf,
) -> Result<usize> {
    let build = BuildRequest::without_secrets(project.clone(), resources, terminal.events())?;
    hazards::refuse_for_release(&build)?;
    let released = release::release(&ReleaseRequest {
        formats: release::list_default_formats(&build.project.recipe),
        boot_keys: None,
        build,
        out,
        secrets: false,
        packing: Packing::Zstd,
        names: None,
        layout: Layout::Nested,
        signer,
    })?;
    Ok(released.files.len())
}

/// Returns the shard given by `text`, or for `auto`, the one that the scheduler assigned.
fn resolve_shard(text: &str) -> Result<Shard> {
    let Some(count) = text.strip_prefix("auto") else {
        return parse_shard(text);
    };
    let number = |name: &str| std::env::var(name).ok()?.parse::<usize>().ok();
    let known = match count.strip_prefix('/') {
        // Kubernetes indexes start at 0, and it does not export the total.
        Some(count) => number("JOB_COMPLETION_INDEX").map(|at| format!("{}/{count}", at + 1)),
        None => slurm_shard(number).or_else(|| {
            let (at, count) = (number("CI_NODE_INDEX")?, number("CI_NODE_TOTAL")?);
            Some(format!("{at}/{count}"))
        }),
    };
    let known = known.ok_or_else(|| {
        let text = "cannot determine this worker's shard: no scheduler variable is set";
        Failure::Usage.error(text).hint(
            "`auto` reads SLURM_ARRAY_TASK_ID and CI_NODE_INDEX, `auto/N` JOB_COMPLETION_INDEX; or pass --shard \
             I/N",
        )
    })?;
    parse_shard(&known)
}

fn parse_shard(text: &str) -> Result<Shard> {
    text.parse()
        .map_err(|error: ShardError| Failure::Usage.error(with_causes(&error)))
}

/// Returns the shard for a Slurm job array, whose index range is user-defined.
fn slurm_shard(number: impl Fn(&str) -> Option<usize>) -> Option<String> {
    let first = number("SLURM_ARRAY_TASK_MIN")?;
    let (at, count) = (
        number("SLURM_ARRAY_TASK_ID")?,
        number("SLURM_ARRAY_TASK_COUNT")?,
    );
    Some(format!("{}/{count}", at.checked_sub(first)? + 1))
}
