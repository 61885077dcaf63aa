//! Provides etcd's programs for the host in the version that the cluster runs, regardless of the
//! nodes' architecture.

use crate::graph::StepGraph;
use crate::lock::{EtcdLock, Lock};
use crate::locking::host_client::HostClient;
use crate::plan::programs;
use crate::project::epoch;
use crate::project::request::BuildRequest;
use crate::realise::Realisation;
use crate::resources::{ResourceOptions, Resources};
use crate::steps::fetch::FetchPackage;
use crate::steps::unpack::UnpackPackage;
use imgbuild_base::{AnyError, Events, Failure, Kind};
use imgbuild_golang::HostPlatform;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::EtcdSource;
use imgbuild_system::Overlays;
use imgbuild_system::prune::{KeepRules, PruneOptions};
use std::error::Error;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

/// Writes `etcdctl` to `dir` and returns the command that runs it. It is fetched or compiled if it
/// is not in the store.
pub fn etcdctl(
    recipe: &Recipe,
    lock: &Lock,
    options: &ResourceOptions,
    events: &Events,
    dir: &Path,
) -> Result<Command, AnyError> {
    let resources = Resources::for_lock(options, recipe, lock, events)?;
    let host = client_for_host(recipe, &resources, &["etcd-client"], events)?;
    let source = recipe.etcd_sources().first().copied();
    let [etcdctl] = provide_programs(&host, lock, source, ["etcdctl"], dir)?;
    Ok(etcdctl)
}

/// Like [`etcdctl`], for `etcd` and `etcdutl`. They have the oldest version among the members, so
/// that all can read their data.
pub fn etcd_and_etcdutl(request: &BuildRequest, dir: &Path) -> Result<[Command; 2], AnyError> {
    let recipe = &request.project.recipe;
    let packages = &["etcd-client", "etcd-server"];
    let host = client_for_host(recipe, &request.resources, packages, &request.events)?;
    let oldest = recipe.members().min_by_key(|node| node.etcd.series());
    let source = oldest.map(|node| node.etcd.source);
    provide_programs(&host, &request.lock, source, ["etcd", "etcdutl"], dir)
}

fn client_for_host<'a>(
    recipe: &'a Recipe,
    resources: &'a Resources,
    packages: &'a [&'a str],
    events: &'a Events,
) -> Result<HostClient<'a>, AnyError> {
    let host = HostPlatform::current().ok_or_else(|| {
        unavailable_error("etcd's binaries are not available for this architecture")
    })?;
    Ok(HostClient {
        arch: host.arch(),
        packages,
        recipe,
        resources,
        now: epoch::now(events)?,
        events,
    })
}

fn provide_programs<const N: usize>(
    client: &HostClient<'_>,
    lock: &Lock,
    source: Option<EtcdSource>,
    names: [&'static str; N],
    dir: &Path,
) -> Result<[Command; N], AnyError> {
    let source = source.ok_or_else(|| unavailable_error("the recipe has no etcd"))?;
    // After an edit that is not locked, the cluster still runs the lock's etcd.
    let locked = lock
        .etcd(source)
        .unwrap_or_else(|_| lock.pinned_etcds().next());
    let etcd = match locked {
        None => return install_debian_programs(client, lock, names, dir),
        Some(EtcdLock::Release(locked)) => EtcdLock::Release(client.pin_release(locked)?),
        Some(compiled @ EtcdLock::Build(_)) => compiled.clone(),
    };
    let mut graph = StepGraph::default();
    let programs = programs::provide(&mut graph, &etcd, client.arch).map_err(unavailable_error)?;
    let subject = format!("{}-{}", source.as_str(), client.arch.debian());
    let programs = graph.add(subject, 1, programs);
    let run = Realisation::new(client.resources, client.events);
    run.realise(&graph, &[programs.key().clone()].into())?;
    for name in names {
        write_executable(dir, name, run.read_etcd_binary(&programs, name)?.bytes())?;
    }
    Ok(names.map(|name| Command::new(dir.join(name))))
}

/// Writes Debian's programs to `dir` together with Debian's C library, since the host's may be older
/// or not glibc at all.
fn install_debian_programs<const N: usize>(
    client: &HostClient<'_>,
    lock: &Lock,
    names: [&str; N],
    dir: &Path,
) -> Result<[Command; N], AnyError> {
    let options = PruneOptions {
        docs: false,
        modules: false,
        firmware: false,
    };
    let keep =
        Arc::new(KeepRules::for_base(&Overlays::builtin(), options).map_err(unavailable_error)?);
    let mut graph = StepGraph::default();
    let mut steps = Vec::new();
    for package in client.pin_packages(lock)? {
        let (name, cost) = (package.name.to_string(), package.size.get());
        let unpack = UnpackPackage {
            package: graph.add(&name, cost, FetchPackage { package }),
            keep: Arc::clone(&keep),
        };
        steps.push(graph.add(&name, cost, unpack));
    }
    let run = Realisation::new(client.resources, client.events);
    run.realise(
        &graph,
        &steps.iter().map(|step| step.key().clone()).collect(),
    )?;
    let libraries = format!("lib/{}", client.arch.triplet());
    let mut loader = None;
    for package in run.read_packages(&steps)? {
        for (path, entry) in package.tree().iter() {
            let (parent, name) = path.as_str().rsplit_once('/').unwrap_or_default();
            if let Kind::File(body) = &entry.kind
                && (parent.ends_with(&libraries) || parent == "usr/bin" && names.contains(&name))
            {
                let file = write_executable(dir, name, body.bytes())?;
                if name.starts_with("ld-linux") {
                    loader = Some(file);
                }
            }
        }
    }
    let loader =
        loader.ok_or_else(|| unavailable_error("Debian's libc6 contains no dynamic loader"))?;
    Ok(names.map(|name| {
        let mut command = Command::new(&loader);
        command.arg("--library-path").arg(dir).arg(dir.join(name));
        command
    }))
}

fn write_executable(dir: &Path, name: &str, bytes: &[u8]) -> Result<PathBuf, AnyError> {
    let path = dir.join(name);
    fs_err::write(&path, bytes)?;
    fs_err::set_permissions(&path, Permissions::from_mode(0o755))?;
    Ok(path)
}

/// Returns the error for when no matching client is available for the host.
fn unavailable_error(why: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
    Failure::Other.error(why).hint(
        "install etcdctl yourself, for example from Debian's package etcd-client: imgbuild then uses \
         it",
    )
}
