//! Pins Go toolchains and modules, for etcd and for a recipe's programs.

use crate::graph::Step as _;
use crate::kept_downloads::{discard_dir, is_failed_download};
use crate::lock::{EtcdLock, Lock, LockedProgram};
use crate::project::Project;
use crate::project::local_content::read_go_module;
use crate::realise::fetching::{fetch_through, import_file};
use crate::resources::Resources;
use crate::steps::go::{FetchToolchain, store_modules};
use imgbuild_base::{AnyError, Digest, Events, Failure};
use imgbuild_golang::program::{ProgramRequest, ProgramSource};
use imgbuild_golang::resolve::KnownToolchains;
use imgbuild_golang::toolchain::ToolchainSources;
use imgbuild_golang::{GoLock, GoVersion, HostGo, HostPlatform, Resolved, Resolver, ToolchainLock};
use imgbuild_recipe::resolved::GoProgram;
use imgbuild_recipe::values::{ArtifactName, GoSource};
use imgbuild_store::{ExpectedObject, StepKey, StepOutput, StepResult, Store};
use std::path::PathBuf;

/// Runs `resolve` and adds the files that it pins to the store. `old` has the pins being replaced.
/// `subject` identifies the request, whose downloads may remain from an interrupted run.
pub(super) fn pin<T>(
    resources: &Resources,
    events: &Events,
    subject: &str,
    old: Option<&GoLock>,
    known: KnownToolchains<'_>,
    resolve: impl FnOnce(&Resolver<'_>) -> Result<(Resolved, T), AnyError>,
) -> Result<(GoLock, T), AnyError> {
    let store = &resources.store;
    let scratch = store.scratch()?;
    let go = HostGo::find();
    let downloads = resources.download_dir(subject, scratch.path())?;
    let fetch = fetch_through(&resources.fetcher, &downloads);
    let sources = ToolchainSources {
        go: go.as_ref(),
        fetch: &fetch,
    };
    let (resolved, details) = Resolver::new(sources, known, scratch.path(), &downloads, events)
        .and_then(|resolver| resolve(&resolver))
        .map_err(|error| {
            if !is_failed_download(&error) {
                discard_dir(&downloads);
            }
            match error.class().failure {
                Failure::Other => error.as_failure(Failure::Fetch),
                _ => error,
            }
        })?;
    let mut lock = resolved.lock;
    // A proxy that merely compresses the modules differently must not change the lock, which would
    // change the images.
    if let Some(old) = old.filter(|old| old.go_sum == lock.go_sum) {
        lock.modules = old.modules;
    }
    let mut pinned = StepResult {
        what: format!("Go {}", lock.toolchain.version),
        ..StepResult::default()
    };
    for (host, bundle) in HostPlatform::ALL.iter().zip(&resolved.toolchains) {
        let object = import_file(store, &bundle.path, bundle.digest)?;
        pinned
            .outputs
            .insert(host.to_string(), StepOutput::from(&object));
    }
    if !pinned.outputs.is_empty() {
        store.record(&toolchain_key(lock.toolchain.version), &pinned)?;
    }
    store_modules(store, &lock, &resolved.modules)?;
    Ok((lock, details))
}

/// Returns the key of the store's record of a Go release, which saves downloading it for each lock.
fn toolchain_key(version: GoVersion) -> StepKey {
    let name = format!("pinned go{version}");
    StepKey::new(
        FetchToolchain::KIND.store_kind(),
        Digest::of(name.as_bytes()),
    )
}

/// Returns the pin of a Go release from `lock` or from an earlier run, with its bundle in the store.
fn known_toolchain(
    store: &Store,
    lock: Option<&Lock>,
    version: GoVersion,
) -> Option<(ToolchainLock, PathBuf)> {
    let of_etcd = lock
        .into_iter()
        .flat_map(Lock::pinned_etcds)
        .filter_map(|etcd| match etcd {
            EtcdLock::Build(build) => Some(&build.go),
            EtcdLock::Release(_) => None,
        });
    let programs = lock.into_iter().flat_map(|lock| &lock.content.programs);
    let mut locked = of_etcd
        .chain(programs.map(|one| &one.go))
        .map(|go| &go.toolchain);
    let recorded = || {
        let outputs = store.result(&toolchain_key(version)).ok()??.outputs;
        let digest = |host: HostPlatform| Some((host, outputs.get(&host.to_string())?.digest));
        let bundles = HostPlatform::ALL
            .into_iter()
            .map(digest)
            .collect::<Option<_>>()?;
        Some(ToolchainLock { version, bundles })
    };
    let pin = locked
        .find(|pin| pin.version == version)
        .cloned()
        .or_else(recorded)?;
    let bundle = store.read(&ExpectedObject {
        digest: *pin.bundles.get(&HostPlatform::current()?)?,
        len: None,
        what: "the Go toolchain",
    });
    Some((pin, bundle.ok()??.path().to_owned()))
}

pub(super) struct ProgramPinner<'a> {
    pub(super) project: &'a Project,
    pub(super) resources: &'a Resources,
    pub(super) events: &'a Events,
}

impl ProgramPinner<'_> {
    /// Returns `kept` if it still applies, and otherwise new pins to replace `old`.
    pub(super) fn pin(
        &self,
        name: &ArtifactName,
        program: &GoProgram,
        old: Option<&LockedProgram>,
        kept: Option<&LockedProgram>,
    ) -> Result<LockedProgram, AnyError> {
        let local;
        let (source, requirements) = match &program.go {
            GoSource::Published { path, version } => {
                let replace = &program.replace;
                (
                    ProgramSource::Published {
                        path,
                        version,
                        replace,
                    },
                    None,
                )
            }
            GoSource::Local(dir) => {
                local = read_go_module(self.project, name, dir, program)?;
                (ProgramSource::Local(&local), Some(local.requirements()))
            }
        };
        if let Some(kept) = kept.filter(|kept| kept.requirements == requirements) {
            return Ok(kept.clone());
        }
        if self.resources.offline {
            let error =
                Failure::Fetch.error(format!("cannot pin the program {name} with --offline"));
            return Err(error.hint("omit --offline: its modules must be resolved once"));
        }
        let toolchain = program.toolchain.as_deref().map(str::parse::<GoVersion>);
        let recipe = &self.project.recipe;
        let mut archs = recipe.archs();
        archs.retain(|arch| {
            recipe
                .nodes_with_arch(*arch)
                .artifacts()
                .iter()
                .any(|one| one.name == *name)
        });
        let request = ProgramRequest {
            source,
            commands: &program.commands,
            tags: &program.tags,
            toolchain: toolchain
                .transpose()
                .map_err(|error| Failure::Recipe.error(error))?,
            archs: &archs,
        };
        let old = old.map(|old| &old.go);
        let lock = self.project.lock()?;
        let known = |version| known_toolchain(&self.resources.store, lock.as_ref(), version);
        let subject = format!("{} {requirements:?}", program.lock_input());
        let pinned = pin(
            self.resources,
            self.events,
            &subject,
            old,
            &known,
            |resolver| {
                let resolved = resolver.program(&request)?;
                Ok((resolved.pins, (resolved.module, resolved.version)))
            },
        );
        let (go, (module, version)) =
            pinned.map_err(|error| self.project.underline_program(name, error))?;
        Ok(LockedProgram {
            name: name.to_string(),
            settings: program.lock_input(),
            module,
            version,
            requirements,
            go,
        })
    }
}
