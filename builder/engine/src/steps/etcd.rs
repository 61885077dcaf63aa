//! Provides the etcd binaries from one of three sources: upstream's archive, Go modules or Debian's
//! packages.

use super::fetch::FetchRelease;
use super::go::{FetchModules, FetchToolchain, bundle_file};
use super::unpack::UnpackPackage;
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind};
use crate::realise::StepError;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use imgbuild_base::{Arch, Body, Digest, Tree};
use imgbuild_debian::deb::UnpackedDeb;
use imgbuild_debian::lock::LockedPackage;
use imgbuild_etcd::{BuildLock, EtcdBinaries, PROGRAMS, ReleaseLock, debian};
use imgbuild_golang::sandbox::Namespaces;
use imgbuild_golang::{CompileRequest, Reuse, collect_licences, compile};
use imgbuild_store::VerifiedObject;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Output name of the origin metadata. Each binary is stored under its own name.
const ORIGIN: &str = "origin";
/// Output name of the licences of the Go modules, which only a compilation has.
pub(super) const LICENCES: &str = "licences";

#[derive(Debug)]
pub enum ProvideEtcd {
    /// Extracts the binaries from upstream's archive.
    Release { archive: StepHandle<FetchRelease> },
    Build {
        toolchain: StepHandle<FetchToolchain>,
        modules: StepHandle<FetchModules>,
        /// The pinned inputs of the compilation.
        lock: BuildLock,
        arch: Arch,
    },
    /// Extracts the binaries from Debian's packages.
    Debian {
        packages: Vec<StepHandle<UnpackPackage>>,
        arch: Arch,
    },
}

impl ProvideEtcd {
    /// Returns the target architecture of the binaries.
    pub fn arch(&self) -> Arch {
        match self {
            Self::Release { archive } => archive.work().arch,
            Self::Build { arch, .. } | Self::Debian { arch, .. } => *arch,
        }
    }
}

impl Step for ProvideEtcd {
    const KIND: StepKind = StepKind {
        name: "etcd",
        version: 1,
        doing: ("unpacking etcd", "unpacking etcd ({})"),
        kept: ResultStorage::Store,
        is_shared: true,
    };

    fn kind(&self) -> StepKind {
        match self {
            Self::Build { .. } => StepKind {
                version: 2,
                doing: ("compiling etcd", "compiling etcd ({})"),
                ..Self::KIND
            },
            Self::Release { .. } | Self::Debian { .. } => Self::KIND,
        }
    }

    fn describe(&self, facts: &mut StepFacts) {
        facts.text("arch", self.arch());
        match self {
            Self::Release { archive } => {
                facts
                    .text("source", "release")
                    .text("version", archive.work().lock.version)
                    .inputs("archive", [archive.as_input()]);
            }
            Self::Build {
                toolchain,
                modules,
                lock,
                ..
            } => {
                let programs = lock.go.programs.iter();
                facts
                    .text("source", "build")
                    .text("version", lock.version)
                    .inputs("toolchain", [toolchain.as_input()])
                    .inputs("modules", [modules.as_input()])
                    .list(
                        "programs",
                        programs.map(|(name, path)| format!("{name}={path}")),
                    )
                    .digest("go.mod", Digest::of(lock.go.go_mod.as_bytes()))
                    .digest("go.sum", Digest::of(lock.go.go_sum.to_string().as_bytes()));
            }
            Self::Debian { packages, .. } => {
                facts
                    .text("source", "debian")
                    .inputs("packages", packages.iter().map(StepHandle::as_input));
            }
        }
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.step_result(step).map(drop)
    }
}

/// The inputs from which the etcd binaries are extracted or compiled.
pub(crate) enum EtcdInputs {
    Release {
        lock: ReleaseLock,
        archive: VerifiedObject,
    },
    Build {
        lock: Box<BuildLock>,
        toolchain: VerifiedObject,
        modules: VerifiedObject,
    },
    Debian(Vec<(LockedPackage, Arc<UnpackedDeb>)>),
}

impl StoredStep for ProvideEtcd {
    type Inputs = EtcdInputs;

    fn inputs(&self, run: &Realisation) -> Result<EtcdInputs, StepError> {
        Ok(match self {
            Self::Release { archive } => EtcdInputs::Release {
                lock: archive.work().lock.clone(),
                archive: run.pinned_file(archive)?,
            },
            Self::Build {
                toolchain,
                modules,
                lock,
                ..
            } => EtcdInputs::Build {
                lock: Box::new(lock.clone()),
                modules: run.go_modules(modules)?,
                toolchain: run.pinned_file(toolchain)?,
            },
            Self::Debian { packages, .. } => {
                let unpacked = run.read_packages(packages)?;
                let locked = packages
                    .iter()
                    .map(|step| step.work().package.work())
                    .map(|fetch| fetch.package.clone());
                EtcdInputs::Debian(locked.zip(unpacked).collect())
            }
        })
    }

    fn make(&self, inputs: EtcdInputs, run: &Realisation) -> Result<StepProducts, StepError> {
        let arch = self.arch();
        let mut products = StepProducts::default();
        let binaries = match inputs {
            EtcdInputs::Release { lock, archive } => lock.unpack(arch, archive.bytes())?,
            EtcdInputs::Build {
                lock,
                toolchain,
                modules,
            } => {
                let licences = collect_licences(&lock.go.go_sum, modules.bytes())
                    .map_err(StepError::from_compiler)?;
                products = products.with_object(LICENCES, &run.store_parts(&[&licences])?);
                compile_binaries(&lock, arch, &toolchain, &modules, run)?
            }
            EtcdInputs::Debian(packages) => extract_debian_binaries(&packages, arch)?,
        };
        let origin = serde_json::to_vec(binaries.origin())?;
        products = products.with_object(ORIGIN, &run.store_parts(&[&origin])?);
        for (name, bytes) in binaries.iter() {
            products = products.with_object(name, &run.store_parts(&[bytes])?);
        }
        Ok(products)
    }
}

fn compile_binaries(
    lock: &BuildLock,
    arch: Arch,
    toolchain: &VerifiedObject,
    modules: &VerifiedObject,
    run: &Realisation,
) -> Result<EtcdBinaries, StepError> {
    let _permit = run.slots.admit_compiler();
    let scratch = run.store().scratch()?;
    let compiled = compile(
        &CompileRequest {
            lock: &lock.go,
            toolchain: toolchain.path(),
            modules: &bundle_file(modules),
            arch,
            local: None,
            values: &[],
            flags: &[],
            reuse: Reuse::Never,
            scratch: scratch.path(),
            namespaces: Namespaces::Try,
        },
        &run.events,
    )
    .map_err(StepError::from_compiler)?;
    Ok(lock.binaries(arch, compiled)?)
}

fn extract_debian_binaries(
    packages: &[(LockedPackage, Arc<UnpackedDeb>)],
    arch: Arch,
) -> Result<EtcdBinaries, StepError> {
    let mut tree = Tree::new();
    let mut digests = BTreeMap::new();
    for (locked, package) in packages {
        tree.merge(package.tree())?;
        let name = format!("{}={}", locked.name, locked.version);
        digests.insert(name, locked.sha256);
    }
    Ok(debian::extract_binaries(&tree, arch, digests)?)
}

impl Realisation {
    pub(crate) fn read_etcd_binary(
        &self,
        step: &StepHandle<ProvideEtcd>,
        name: &'static str,
    ) -> Result<VerifiedObject, StepError> {
        self.read_output(step, name)
    }

    pub(crate) fn read_etcd_binaries(
        &self,
        step: &StepHandle<ProvideEtcd>,
    ) -> Result<Arc<EtcdBinaries>, StepError> {
        self.programs.get_or_make(step.key(), || {
            let programs = PROGRAMS
                .into_iter()
                .map(|name| {
                    let object = self.read_output(step, name)?;
                    let body = Body::known(object.bytes().clone(), object.digest());
                    Ok((name.to_owned(), body))
                })
                .collect::<Result<_, StepError>>()?;
            let origin = serde_json::from_slice(self.read_output(step, ORIGIN)?.bytes())?;
            let binaries = EtcdBinaries::from_hashed(step.work().arch(), programs, origin)?;
            Ok(Arc::new(binaries))
        })
    }
}
