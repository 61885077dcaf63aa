//! Pins Go toolchains and modules, for etcd and for a recipe's programs.
//!
//! That takes minutes, and has only one result for given versions. So pins are reused wherever those
//! are the same: from the previous lock, even in an update, or from the lock of a built-in recipe.

use super::update_policy::UpdatePolicy;
use crate::graph::Step as _;
use crate::kept_downloads::{discard_dir, is_failed_download};
use crate::lock::{EtcdLock, Lock, LockedProgram};
use crate::project::Project;
use crate::project::local_content::read_go_module;
use crate::realise::fetching::{fetch_through, import_file};
use crate::resources::Resources;
use crate::steps::go::{FetchToolchain, store_modules};
use imgbuild_base::{AnyError, Digest, Events, Failure};
use imgbuild_golang::program::{DEFAULT_GO, ProgramRequest, ProgramSource, ToolchainChoice};
use imgbuild_golang::toolchain::ToolchainSources;
use imgbuild_golang::{GoLock, GoVersion, HostGo, HostPlatform, Resolved, Resolver, ToolchainLock};
use imgbuild_recipe::builtin;
use imgbuild_recipe::resolved::GoProgram;
use imgbuild_recipe::values::{ArtifactName, GoSource};
use imgbuild_store::{ExpectedObject, StepKey, StepOutput, StepResult, Store};
use std::path::{Path, PathBuf};

/// Iterates over the locks of the built-in recipes that contain `text`. That saves parsing the rest.
pub(super) fn builtin_locks(text: &str) -> impl Iterator<Item = Lock> {
    let matching = builtin::ALL.iter().filter(move |it| it.lock.contains(text));
    matching.filter_map(|it| Lock::parse(it.lock, it.name, it.text).ok())
}

/// Calls `work` with a resolver that knows the toolchains of `lock`, and keeps its files in
/// `scratch`. `subject` identifies the request, whose downloads may remain from an interrupted run.
pub(super) fn with_resolver<T>(
    resources: &Resources,
    events: &Events,
    subject: &str,
    lock: Option<&Lock>,
    scratch: &Path,
    work: impl FnOnce(&Resolver<'_>) -> Result<T, AnyError>,
) -> Result<T, AnyError> {
    let go = HostGo::find();
    let downloads = resources.download_dir(subject, scratch)?;
    let fetch = fetch_through(&resources.fetcher, &downloads);
    let sources = ToolchainSources {
        go: go.as_ref(),
        fetch: &fetch,
    };
    let known = |version| known_toolchain(&resources.store, lock, version);
    Resolver::new(sources, &known, scratch, &downloads, events)
        .and_then(|resolver| work(&resolver))
        .map_err(|error| {
            if !is_failed_download(&error) {
                discard_dir(&downloads);
            }
            match error.class().failure {
                Failure::Other => error.as_failure(Failure::Fetch),
                _ => error,
            }
        })
}

/// Runs `resolve` and adds the files that it pins to the store. `old` is the previous lock.
pub(super) fn pin<T>(
    resources: &Resources,
    events: &Events,
    subject: &str,
    old: Option<&Lock>,
    resolve: impl FnOnce(&Resolver<'_>) -> Result<(Resolved, T), AnyError>,
) -> Result<(GoLock, T), AnyError> {
    let store = &resources.store;
    let scratch = store.scratch()?;
    let (resolved, details) =
        with_resolver(resources, events, subject, old, scratch.path(), resolve)?;
    let mut lock = resolved.lock;
    // A proxy that merely compresses the modules differently must not change the lock, which would
    // change the images.
    if let Some(old) = list_go_pins(old).find(|old| old.go_sum == lock.go_sum) {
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

fn list_go_pins(lock: Option<&Lock>) -> impl Iterator<Item = &GoLock> {
    let of_etcd = lock
        .into_iter()
        .flat_map(Lock::pinned_etcds)
        .filter_map(|etcd| match etcd {
            EtcdLock::Build(build) => Some(&build.go),
            EtcdLock::Release(_) => None,
        });
    let programs = lock.into_iter().flat_map(|lock| &lock.content.programs);
    of_etcd.chain(programs.map(|one| &one.go))
}

/// Returns the pin of a Go release from `lock` or from an earlier run, with its bundle in the store.
fn known_toolchain(
    store: &Store,
    lock: Option<&Lock>,
    version: GoVersion,
) -> Option<(ToolchainLock, PathBuf)> {
    let mut locked = list_go_pins(lock).map(|go| &go.toolchain);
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
    pub(super) old: Option<&'a Lock>,
    pub(super) update: &'a UpdatePolicy,
    pub(super) resources: &'a Resources,
    pub(super) events: &'a Events,
    pub(super) name: &'a ArtifactName,
    pub(super) program: &'a GoProgram,
}

impl ProgramPinner<'_> {
    /// Returns the program's pins, which are worked out only if no lock has them.
    pub(super) fn pin(&self) -> Result<LockedProgram, AnyError> {
        let Self { name, program, .. } = *self;
        let is_updated = self.update.should_update(name.as_str());
        let earlier = self.find_earlier().filter(|_| !is_updated);
        let local;
        let (source, requirements) = match &program.go {
            GoSource::Published { path, version } => {
                let locked = earlier.and_then(|earlier| earlier.version.as_ref());
                let source = ProgramSource::Published {
                    path,
                    version: locked.unwrap_or(version),
                    replace: &program.replace,
                };
                (source, None)
            }
            GoSource::Local(dir) => {
                local = read_go_module(self.project, name, dir, program)?;
                (ProgramSource::Local(&local), Some(local.requirements()))
            }
        };
        let same = self
            .old
            .and_then(|old| old.content.find_program(name, program))
            .filter(|same| same.requirements == requirements);
        if let Some(same) = same
            && (!is_updated || self.is_current(same)?)
        {
            return Ok(same.clone());
        }
        if let Some(builtin) = self
            .find_builtin(requirements)
            .filter(|_| earlier.is_none())
            && self.is_current(&builtin)?
        {
            return Ok(builtin);
        }
        self.resolve(source, self.choose_toolchain(earlier)?, requirements)
    }

    /// Returns the previous pins of the same source, even if other settings have changed. Adding a
    /// command must not move a branch or the compiler.
    fn find_earlier(&self) -> Option<&LockedProgram> {
        let content = &self.old?.content;
        let source = format!("{} ", self.program.go);
        let is_alike = |one: &&LockedProgram| {
            one.name == self.name.as_str() && format!("{} ", one.settings).starts_with(&source)
        };
        let same = content.find_program(self.name, self.program);
        same.or_else(|| content.programs.iter().find(is_alike))
    }

    /// Returns a built-in recipe's pins for the same settings. The directory of a local module does
    /// not matter, since a copy of the recipe may rename it.
    fn find_builtin(&self, requirements: Option<Digest>) -> Option<LockedProgram> {
        let settings = self.program.lock_input();
        let is_same = |one: &LockedProgram| {
            let skipped = usize::from(self.program.is_local());
            let [own, other] = [&settings, &one.settings].map(|it| it.split(' ').skip(skipped));
            one.requirements == requirements && own.eq(other)
        };
        let sign = requirements.map_or_else(|| settings.clone(), |it| it.to_string());
        let mut programs = builtin_locks(&sign).flat_map(|lock| lock.content.programs);
        programs.find(is_same).map(|found| LockedProgram {
            name: self.name.to_string(),
            settings: settings.clone(),
            ..found
        })
    }

    /// Whether working out `pins` again, for the same settings, would give the same ones.
    fn is_current(&self, pins: &LockedProgram) -> Result<bool, AnyError> {
        if self.program.toolchain.is_none() && pins.go.toolchain.version < DEFAULT_GO {
            return Ok(false);
        }
        let GoSource::Published { path, version } = &self.program.go else {
            return Ok(true);
        };
        // `go` rewrites a replacement such as a branch to the version that it found.
        let is_exact = |version: &String| pins.go.go_mod.contains(&format!(" {version}\n"));
        if !self.program.replace.values().all(is_exact) {
            return Ok(false);
        }
        if pins.version.as_ref() == Some(version) {
            return Ok(true);
        }
        self.require_network()?;
        let scratch = self.resources.store.scratch()?;
        let newest = with_resolver(
            self.resources,
            self.events,
            path,
            self.old,
            scratch.path(),
            |resolver| resolver.find_version(path, version),
        );
        let newest = newest.map_err(|error| self.project.underline_program(self.name, error))?;
        Ok(pins.version == Some(newest))
    }

    fn choose_toolchain(
        &self,
        earlier: Option<&LockedProgram>,
    ) -> Result<ToolchainChoice, AnyError> {
        if let Some(version) = &self.program.toolchain {
            let version = version
                .parse()
                .map_err(|error| Failure::Recipe.error(error));
            return version.map(ToolchainChoice::Exactly);
        }
        // A release that the recipe no longer sets is not kept.
        let kept = earlier.filter(|earlier| {
            let setting = format!(" go{}", earlier.go.toolchain.version);
            !earlier.settings.ends_with(&setting)
        });
        let least = kept.map_or(DEFAULT_GO, |kept| kept.go.toolchain.version.min(DEFAULT_GO));
        Ok(ToolchainChoice::AtLeast(least))
    }

    fn require_network(&self) -> Result<(), AnyError> {
        if self.resources.offline {
            let message = format!("cannot pin the program {} with --offline", self.name);
            let error = Failure::Fetch.error(message);
            return Err(error.hint("omit --offline: its modules must be resolved once"));
        }
        Ok(())
    }

    fn resolve(
        &self,
        source: ProgramSource<'_>,
        toolchain: ToolchainChoice,
        requirements: Option<Digest>,
    ) -> Result<LockedProgram, AnyError> {
        let Self { name, program, .. } = *self;
        self.require_network()?;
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
            toolchain,
            archs: &archs,
        };
        let subject = format!("{} {requirements:?}", program.lock_input());
        let pinned = pin(
            self.resources,
            self.events,
            &subject,
            self.old,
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
