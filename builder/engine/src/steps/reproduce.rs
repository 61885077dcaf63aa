//! Compiles etcd the way upstream does, for `imgbuild reproduce`: fetches the toolchain, assembles
//! the repository and compiles it.

use super::go::{FetchToolchain, bundle_file, require_online, unpack_toolchain, with_sources};
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepInput, StepKind};
use crate::realise::StepError;
use crate::realise::fetching::import_file;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use imgbuild_base::{Arch, Digest, EtcdVersion};
use imgbuild_etcd::reproduce::MAIN_MODULES;
use imgbuild_golang::repository::{self, Bundles, Commit, RepositoryBuild, RepositoryRequest};
use imgbuild_golang::sandbox::Namespaces;
use imgbuild_golang::{CompiledProgram, GoSum, GoVersion, HostPlatform, ToolchainLock, toolchain};
use imgbuild_store::VerifiedObject;

/// Fetches a Go toolchain that is not pinned in a lock. It is verified against Go's checksum
/// database or the checksum published next to the archive.
#[derive(Debug)]
pub struct DiscoverToolchain {
    pub version: GoVersion,
    /// The platform of the current machine.
    pub host: HostPlatform,
}

/// Output name of the toolchain bundle.
const BUNDLE: &str = "bundle";

impl Step for DiscoverToolchain {
    const KIND: StepKind = StepKind {
        name: "discover-go-toolchain",
        version: 1,
        doing: ("fetching the Go toolchain", "fetching the Go toolchain {}"),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    fn describe(&self, facts: &mut StepFacts) {
        facts.text("version", self.version).text("host", self.host);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.step_result(step).map(drop)
    }
}

impl StoredStep for DiscoverToolchain {
    type Inputs = ();

    fn inputs(&self, run: &Realisation) -> Result<(), StepError> {
        require_online(&run.resources, &format!("Go toolchain {}", self.version))
    }

    fn make(&self, (): (), run: &Realisation) -> Result<StepProducts, StepError> {
        let scratch = run.store().scratch()?;
        let bundle = scratch.path().join("toolchain.bundle");
        let work = scratch.path().join("work");
        fs_err::create_dir(&work)?;
        let digest = with_sources(&run.resources, |sources| {
            toolchain::discover(self.version, self.host, sources, &work, &bundle)
        })?;
        let object = import_file(run.store(), &bundle, digest)?;
        Ok(StepProducts::default().with_object(BUNDLE, &object))
    }
}

/// The toolchain that upstream used.
#[derive(Clone, Debug)]
pub enum UpstreamToolchain {
    /// Upstream's toolchain matches the one in the lock.
    Pinned(StepHandle<FetchToolchain>),
    Discovered(StepHandle<DiscoverToolchain>),
}

impl UpstreamToolchain {
    fn as_input(&self) -> StepInput {
        match self {
            Self::Pinned(step) => step.as_input(),
            Self::Discovered(step) => step.as_input(),
        }
    }
}

/// A toolchain bundle and its lock entry.
pub(crate) struct PinnedCompiler {
    lock: ToolchainLock,
    bundle: VerifiedObject,
}

/// Reconstructs upstream's repository from its published modules.
#[derive(Debug)]
pub struct AssembleRepository {
    pub version: EtcdVersion,
    /// Expected hashes, enforced for the modules that are listed.
    pub known: GoSum,
    pub toolchain: UpstreamToolchain,
}

/// Output names of the repository's two bundles.
const TREE: &str = "tree";
const MODULES: &str = "modules";

impl Step for AssembleRepository {
    const KIND: StepKind = StepKind {
        name: "etcd-repository",
        version: 1,
        doing: (
            "fetching the modules of etcd's repository",
            "fetching the modules of etcd's repository at {}",
        ),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    fn describe(&self, facts: &mut StepFacts) {
        let known = self.known.to_string();
        facts
            .text("version", self.version)
            .digest("go.sum", Digest::of(known.as_bytes()))
            .inputs("toolchain", [self.toolchain.as_input()]);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.step_result(step).map(drop)
    }
}

impl StoredStep for AssembleRepository {
    type Inputs = PinnedCompiler;

    fn inputs(&self, run: &Realisation) -> Result<PinnedCompiler, StepError> {
        require_online(&run.resources, "etcd repository")?;
        run.load_compiler(&self.toolchain)
    }

    fn make(&self, compiler: PinnedCompiler, run: &Realisation) -> Result<StepProducts, StepError> {
        let scratch = run.store().scratch()?;
        let go = unpack_toolchain(&compiler.lock, &compiler.bundle, scratch.path())?;
        let request = RepositoryRequest {
            version: &self.version.tag(),
            programs: &MAIN_MODULES,
            known: &self.known,
        };
        let work = scratch.path().join("repository");
        fs_err::create_dir(&work)?;
        let Bundles { tree, modules } =
            repository::acquire(&request, &go, &work).map_err(StepError::from_go_fetch)?;
        let mut products = StepProducts::default();
        for (name, bundle) in [(TREE, tree), (MODULES, modules)] {
            products = products.with_object(
                name,
                &import_file(run.store(), &bundle.path, bundle.digest)?,
            );
        }
        Ok(products)
    }
}

/// Compiles the binaries in upstream's repository.
#[derive(Debug)]
pub struct CompileAsUpstream {
    pub toolchain: UpstreamToolchain,
    pub repository: StepHandle<AssembleRepository>,
    pub arch: Arch,
    /// Flags for `go build`.
    pub flags: Vec<String>,
    /// Commit to stamp into the binaries.
    pub commit: Option<Commit>,
    /// Path of the repository's root module, if Go derived versions from tags.
    pub top: Option<&'static str>,
}

/// A repository's modules and their dependencies.
pub(crate) struct RepositoryModules {
    tree: VerifiedObject,
    modules: VerifiedObject,
}

impl Step for CompileAsUpstream {
    const KIND: StepKind = StepKind {
        name: "etcd-as-upstream",
        version: 1,
        doing: (
            "compiling etcd as upstream does",
            "compiling etcd {} as upstream does",
        ),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    fn describe(&self, facts: &mut StepFacts) {
        let commit = self.commit.as_ref().map(Commit::git);
        facts
            .inputs("toolchain", [self.toolchain.as_input()])
            .inputs("repository", [self.repository.as_input()])
            .text("arch", self.arch)
            .list("flags", &self.flags)
            .list("commit", commit.map(|git| Digest::of(git.as_bytes())))
            .list("top", self.top);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.step_result(step).map(drop)
    }
}

impl StoredStep for CompileAsUpstream {
    type Inputs = (PinnedCompiler, RepositoryModules);

    fn inputs(&self, run: &Realisation) -> Result<Self::Inputs, StepError> {
        let repository = RepositoryModules {
            tree: run.read_output(&self.repository, TREE)?,
            modules: run.read_output(&self.repository, MODULES)?,
        };
        Ok((run.load_compiler(&self.toolchain)?, repository))
    }

    fn make(
        &self,
        (compiler, repository): Self::Inputs,
        run: &Realisation,
    ) -> Result<StepProducts, StepError> {
        let scratch = run.store().scratch()?;
        let bundles = Bundles {
            tree: bundle_file(&repository.tree),
            modules: bundle_file(&repository.modules),
        };
        let request = RepositoryBuild {
            toolchain: (&compiler.lock, compiler.bundle.path()),
            bundles: &bundles,
            programs: &MAIN_MODULES,
            arch: self.arch,
            flags: &self.flags,
            commit: self.commit.as_ref(),
            top: self.top,
            scratch: scratch.path(),
            namespaces: Namespaces::Try,
        };
        let built = repository::build(&request, &run.events).map_err(StepError::from_compiler)?;
        built
            .iter()
            .try_fold(StepProducts::default(), |products, program| {
                let object = run.store_parts(&[&program.bytes])?;
                Ok(products.with_object(&program.name, &object))
            })
    }
}

impl Realisation {
    /// Loads the toolchain that upstream used.
    fn load_compiler(&self, toolchain: &UpstreamToolchain) -> Result<PinnedCompiler, StepError> {
        match toolchain {
            UpstreamToolchain::Pinned(step) => Ok(PinnedCompiler {
                lock: step.work().lock.clone(),
                bundle: self.pinned_file(step)?,
            }),
            UpstreamToolchain::Discovered(step) => {
                let bundle = self.read_output(step, BUNDLE)?;
                let DiscoverToolchain { version, host } = *step.work();
                let lock = ToolchainLock {
                    version,
                    bundles: [(host, bundle.digest())].into(),
                };
                Ok(PinnedCompiler { lock, bundle })
            }
        }
    }

    /// Returns the binaries compiled the way upstream does.
    pub(crate) fn programs_as_upstream(
        &self,
        step: &StepHandle<CompileAsUpstream>,
    ) -> Result<Vec<CompiledProgram>, StepError> {
        MAIN_MODULES
            .into_iter()
            .map(|module| {
                let object = self.read_output(step, module.name)?;
                Ok(CompiledProgram {
                    name: module.name.to_owned(),
                    bytes: object.bytes().to_vec(),
                })
            })
            .collect()
    }
}
