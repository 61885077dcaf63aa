//! Compiles etcd the way upstream does, for `imgbuild reproduce`: gets the compiler, puts the repository
//! together, compiles.

use super::go::{FetchToolchain, bundle_file, online, unpacked_go, with_sources};
use crate::graph::{Facts, Input, Kind, ResultStorage, Step, StepHandle};
use crate::realise::StepError;
use crate::realise::fetching::adopt;
use crate::realise::realisation::{Products, Realisation, StoredStep};
use imgbuild_base::{Arch, Digest, EtcdVersion};
use imgbuild_etcd::reproduce::MAIN_MODULES;
use imgbuild_golang::repository::{self, Bundles, Commit, RepositoryBuild, RepositoryRequest};
use imgbuild_golang::sandbox::Namespaces;
use imgbuild_golang::{CompiledProgram, GoSum, GoVersion, HostPlatform, ToolchainLock, toolchain};
use imgbuild_store::VerifiedObject;

/// Gets a Go compiler that no lock pins: Go's checksum database vouches for it, or the checksum
/// published next to the archive.
#[derive(Debug)]
pub struct DiscoverToolchain {
    pub version: GoVersion,
    /// For which kind of machine: this one.
    pub host: HostPlatform,
}

/// The name of a compiler's bundle among the step's objects.
const BUNDLE: &str = "bundle";

impl Step for DiscoverToolchain {
    const KIND: Kind = Kind {
        name: "discover-go-toolchain",
        version: 1,
        doing: ("fetching the Go toolchain", "getting the Go toolchain {}"),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    fn describe(&self, facts: &mut Facts) {
        facts.text("version", self.version).text("host", self.host);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.result(step).map(drop)
    }
}

impl StoredStep for DiscoverToolchain {
    type Inputs = ();

    fn inputs(&self, run: &Realisation) -> Result<(), StepError> {
        online(&run.resources, &format!("Go toolchain {}", self.version))
    }

    fn make(&self, (): (), run: &Realisation) -> Result<Products, StepError> {
        let scratch = run.store().scratch()?;
        let bundle = scratch.path().join("toolchain.bundle");
        let work = scratch.path().join("work");
        fs_err::create_dir(&work)?;
        let digest = with_sources(&run.resources, |sources| {
            toolchain::discover(self.version, self.host, sources, &work, &bundle)
        })?;
        let object = adopt(run.store(), &bundle, digest)?;
        Ok(Products::default().object(BUNDLE, &object))
    }
}

/// The compiler that upstream used.
#[derive(Clone, Debug)]
pub enum UpstreamToolchain {
    /// It is the one that the lock pins.
    Pinned(StepHandle<FetchToolchain>),
    Discovered(StepHandle<DiscoverToolchain>),
}

impl UpstreamToolchain {
    fn input(&self) -> Input {
        match self {
            Self::Pinned(step) => step.input(),
            Self::Discovered(step) => step.input(),
        }
    }
}

/// A compiler, and what pins it.
pub(crate) struct PinnedCompiler {
    lock: ToolchainLock,
    bundle: VerifiedObject,
}

/// Puts upstream's repository together from the modules that it publishes.
#[derive(Debug)]
pub struct AssembleRepository {
    pub version: EtcdVersion,
    /// Hashes that modules must have, where they are in it.
    pub known: GoSum,
    pub toolchain: UpstreamToolchain,
}

/// The names of a repository's two bundles among the step's objects.
const TREE: &str = "tree";
const MODULES: &str = "modules";

impl Step for AssembleRepository {
    const KIND: Kind = Kind {
        name: "etcd-repository",
        version: 1,
        doing: (
            "fetching the modules of etcd's repository",
            "getting the modules of etcd's repository at {}",
        ),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    fn describe(&self, facts: &mut Facts) {
        let known = self.known.to_string();
        facts
            .text("version", self.version)
            .digest("go.sum", Digest::of(known.as_bytes()))
            .inputs("toolchain", [self.toolchain.input()]);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.result(step).map(drop)
    }
}

impl StoredStep for AssembleRepository {
    type Inputs = PinnedCompiler;

    fn inputs(&self, run: &Realisation) -> Result<PinnedCompiler, StepError> {
        online(&run.resources, "etcd repository")?;
        run.compiler(&self.toolchain)
    }

    fn make(&self, compiler: PinnedCompiler, run: &Realisation) -> Result<Products, StepError> {
        let scratch = run.store().scratch()?;
        let go = unpacked_go(&compiler.lock, &compiler.bundle, scratch.path())?;
        let request = RepositoryRequest {
            version: &self.version.tag(),
            programs: &MAIN_MODULES,
            known: &self.known,
        };
        let work = scratch.path().join("repository");
        fs_err::create_dir(&work)?;
        let Bundles { tree, modules } =
            repository::acquire(&request, &go, &work).map_err(StepError::fetching_go)?;
        let mut products = Products::default();
        for (name, bundle) in [(TREE, tree), (MODULES, modules)] {
            products = products.object(name, &adopt(run.store(), &bundle.path, bundle.digest)?);
        }
        Ok(products)
    }
}

/// Compiles the programs in upstream's repository.
#[derive(Debug)]
pub struct CompileAsUpstream {
    pub toolchain: UpstreamToolchain,
    pub repository: StepHandle<AssembleRepository>,
    pub arch: Arch,
    /// Flags for `go build`.
    pub flags: Vec<String>,
    /// What the programs are stamped with.
    pub commit: Option<Commit>,
    /// The path of the module at the repository's top, where go derived versions from tags.
    pub top: Option<&'static str>,
}

/// A repository's modules, and those that they need.
pub(crate) struct RepositoryModules {
    tree: VerifiedObject,
    modules: VerifiedObject,
}

impl Step for CompileAsUpstream {
    const KIND: Kind = Kind {
        name: "etcd-as-upstream",
        version: 1,
        doing: (
            "compiling etcd as upstream does",
            "compiling etcd {} as upstream does",
        ),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    fn describe(&self, facts: &mut Facts) {
        let commit = self.commit.as_ref().map(Commit::git);
        facts
            .inputs("toolchain", [self.toolchain.input()])
            .inputs("repository", [self.repository.input()])
            .text("arch", self.arch)
            .list("flags", &self.flags)
            .list("commit", commit.map(|git| Digest::of(git.as_bytes())))
            .list("top", self.top);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.result(step).map(drop)
    }
}

impl StoredStep for CompileAsUpstream {
    type Inputs = (PinnedCompiler, RepositoryModules);

    fn inputs(&self, run: &Realisation) -> Result<Self::Inputs, StepError> {
        let repository = RepositoryModules {
            tree: run.object(&self.repository, TREE)?,
            modules: run.object(&self.repository, MODULES)?,
        };
        Ok((run.compiler(&self.toolchain)?, repository))
    }

    fn make(
        &self,
        (compiler, repository): Self::Inputs,
        run: &Realisation,
    ) -> Result<Products, StepError> {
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
        let built = repository::build(&request, &run.events).map_err(StepError::compiling)?;
        built
            .iter()
            .try_fold(Products::default(), |products, program| {
                let object = run.put(&[&program.bytes])?;
                Ok(products.object(&program.name, &object))
            })
    }
}

impl Realisation {
    /// A compiler that upstream used.
    fn compiler(&self, toolchain: &UpstreamToolchain) -> Result<PinnedCompiler, StepError> {
        match toolchain {
            UpstreamToolchain::Pinned(step) => Ok(PinnedCompiler {
                lock: step.work().lock.clone(),
                bundle: self.file(step)?,
            }),
            UpstreamToolchain::Discovered(step) => {
                let bundle = self.object(step, BUNDLE)?;
                let DiscoverToolchain { version, host } = *step.work();
                let lock = ToolchainLock {
                    version,
                    bundles: [(host, bundle.digest())].into(),
                };
                Ok(PinnedCompiler { lock, bundle })
            }
        }
    }

    /// The programs, compiled as upstream does.
    pub(crate) fn programs_as_upstream(
        &self,
        step: &StepHandle<CompileAsUpstream>,
    ) -> Result<Vec<CompiledProgram>, StepError> {
        let programs = MAIN_MODULES.into_iter().map(|module| {
            let object = self.object(step, module.name)?;
            Ok(CompiledProgram {
                name: module.name.to_owned(),
                bytes: object.bytes().to_vec(),
            })
        });
        programs.collect()
    }
}
