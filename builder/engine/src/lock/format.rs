//! The lock's file: what it holds and how it is written.

use super::error::LockError;
use super::sets::PackageSet;
use imgbuild_base::Epoch;
use imgbuild_cluster::KeyGenerations;
use imgbuild_debian::lock::{LockedPackage, SuiteName};
use imgbuild_debian::relation::PackageName;
use imgbuild_etcd::{BuildLock, ReleaseLock};
use imgbuild_recipe::resolved::{BaseSpec, Board, EtcdSource};
use imgbuild_recipe::{LockInputs, Recipe};
use imgbuild_system::Problem;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The version of the file's format.
const VERSION: u32 = 1;

const HEAD: &str = "\
# Written by `imgbuild lock`; commit it together with its recipe. Every input of the images is pinned
# here by path and hash. Change it with `imgbuild lock`, not by hand.
";

/// Everything that is pinned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lock {
    version: u32,
    /// The time of every file: when the packages were last pinned again.
    pub epoch: Epoch,
    /// By what the cluster's secret is recognised, if `imgbuild secret pin` was called.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// The time from which certificates hold, unless it is the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    certificates: Option<Epoch>,
    /// The time from which those held that were replaced last: other machines may still have copies.
    #[serde(
        rename = "certificates-before",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    certificates_before: Option<Epoch>,
    /// Which keys are in use, unless they are the first ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    keys: Option<KeyGenerations>,
    /// The recipe's keys this was made for.
    pub inputs: LockInputs,
    pub debian: Debian,
    /// etcd, unless it is among the Debian packages; where nodes have several, the first.
    #[serde(skip_serializing_if = "Option::is_none")]
    etcd: Option<EtcdLock>,
    #[serde(
        rename = "further-etcd",
        default,
        skip_serializing_if = "Vec::is_empty"
    )]
    further_etcd: Vec<EtcdLock>,
}

/// What comes from Debian's archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Debian {
    /// The newest index that was used, as the snapshot archive names times.
    pub snapshot: String,
    /// An earlier time of the snapshot archive, which has the kernel that is held back for `[updates]`.
    #[serde(
        rename = "kernel-snapshot",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    pub kernel_snapshot: Option<String>,
    /// The suites that were looked into.
    pub suites: Vec<SuiteName>,
    #[serde(rename = "package")]
    pub packages: Vec<LockedPackage>,
    /// Those of them that the recipe names or that these need: nothing is cut from them but
    /// documentation.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub whole: BTreeSet<PackageName>,
    /// Which of them belong to which nodes, where not all have the same.
    #[serde(rename = "set", default, skip_serializing_if = "Vec::is_empty")]
    pub(super) sets: Vec<PackageSet>,
    /// Units that start because packages which the recipe names enable them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub services: BTreeSet<String>,
    /// What the packages' scripts could not do.
    #[serde(
        rename = "problem",
        default,
        skip_serializing_if = "BTreeSet::is_empty"
    )]
    pub problems: BTreeSet<ScriptProblem>,
}

/// A part of a package that does not do in an image what it does on a Debian system.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, thiserror::Error,
)]
#[serde(deny_unknown_fields)]
#[error(
    "{part} of package {package}: {reason}; the rest of its effects are missing from the image: add \
     them with [[file]] and [[unit]], and set `script = \"skip\"` in a [[package]] section for \
     {package:?}"
)]
pub struct ScriptProblem {
    pub package: String,
    /// `preinst`, `files`, `config` or `postinst`.
    pub part: String,
    /// The script's line, the command, and what is wrong with it.
    pub reason: String,
}

/// The package of Debian's boot loader that Microsoft has signed.
const SHIM: &str = "shim-signed";

/// Where dpkg has packages' scripts.
const DPKG: &str = "/var/lib/dpkg/";

impl ScriptProblem {
    /// What came of an installation.
    pub fn of(problem: &Problem) -> Self {
        let Problem {
            package,
            part,
            cause,
        } = problem;
        let reason = cause.to_string();
        let own = reason.strip_prefix(&format!("{package}: "));
        let own = own.unwrap_or(&reason);
        // The script that stops is mostly the package's own, which is named already.
        let own = match own.split_once(", ") {
            Some((script, rest)) if script.starts_with(DPKG) && script.ends_with(part) => rest,
            _ => own,
        };
        Self {
            package: package.clone(),
            part: (*part).to_owned(),
            reason: own.to_owned(),
        }
    }
}

/// Where etcd comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EtcdLock {
    Release(ReleaseLock),
    Build(BuildLock),
}

impl Debian {
    /// The packages of such a base layer.
    pub fn of(&self, base: &BaseSpec, board: Board) -> Result<Vec<&LockedPackage>, LockError> {
        if self.sets.is_empty() {
            return Ok(self.packages.iter().collect());
        }
        let set = self.sets.iter().find(|set| set.is_of(base, board));
        let set = set.ok_or_else(|| {
            let wished = base.packages.iter().map(ToString::to_string);
            LockError::NoSet(wished.collect())
        })?;
        let own = self.packages.iter();
        Ok(own
            .filter(|package| set.packages.contains(&package.name))
            .collect())
    }
}

impl EtcdLock {
    /// Whether it is what a recipe means by this.
    pub fn is(&self, source: EtcdSource) -> bool {
        let (version, pinned) = match (self, source) {
            (Self::Release(lock), EtcdSource::Release { version }) => (version, lock.version),
            (Self::Build(lock), EtcdSource::Build { version }) => (version, lock.version),
            _ => return false,
        };
        version == pinned
    }
}

impl Lock {
    /// A lock of what was resolved; `etcds` in the order of the nodes that have them first.
    pub fn new(recipe: &Recipe, epoch: Epoch, debian: Debian, etcds: Vec<EtcdLock>) -> Self {
        let mut etcds = etcds.into_iter();
        Self {
            version: VERSION,
            epoch,
            secret: None,
            certificates: None,
            certificates_before: None,
            keys: None,
            inputs: LockInputs::of(recipe),
            debian,
            etcd: etcds.next(),
            further_etcd: etcds.collect(),
        }
    }

    /// The same with certificates that hold from `now` on. Apart from nodes' own layers everything
    /// stays as it is, bit for bit.
    #[must_use]
    pub fn renewed(self, now: Epoch) -> Self {
        Self {
            certificates_before: self.replaced_at(now),
            certificates: (now != self.epoch).then_some(now),
            ..self
        }
    }

    /// The same with other keys.
    #[must_use]
    pub fn with_keys(self, keys: KeyGenerations) -> Self {
        Self {
            keys: (keys != KeyGenerations::default()).then_some(keys),
            ..self
        }
    }

    /// The same with what an older lock of the cluster knows of its secret and its keys.
    #[must_use]
    pub fn of_same_cluster(self, old: Option<&Self>) -> Self {
        Self {
            secret: old.and_then(|old| old.secret.clone()),
            certificates_before: old.and_then(|old| old.replaced_at(self.certificates())),
            keys: old.and_then(|old| old.keys),
            ..self
        }
    }

    /// Which keys are in use.
    #[must_use]
    pub fn keys(&self) -> KeyGenerations {
        self.keys.unwrap_or_default()
    }

    /// The start of validity of the certificates that are replaced at `now`. Repeating an
    /// interrupted renewal replaces none that are in use.
    fn replaced_at(&self, now: Epoch) -> Option<Epoch> {
        const DAY: u64 = 24 * 60 * 60;
        let last = self.certificates();
        match self.certificates_before {
            Some(before) if now.seconds() < last.seconds() + DAY => Some(before),
            _ => Some(last).filter(|last| *last < now),
        }
    }

    /// The time from which certificates held before they were last renewed.
    #[must_use]
    pub const fn certificates_before(&self) -> Option<Epoch> {
        self.certificates_before
    }

    /// The time from which certificates hold.
    #[must_use]
    pub fn certificates(&self) -> Epoch {
        self.certificates.unwrap_or(self.epoch)
    }

    /// Every etcd that is not among the Debian packages.
    pub fn etcds(&self) -> impl Iterator<Item = &EtcdLock> {
        self.etcd.iter().chain(&self.further_etcd)
    }

    /// What is pinned of an etcd; nothing where it is among the Debian packages.
    pub fn etcd(&self, source: EtcdSource) -> Result<Option<&EtcdLock>, LockError> {
        if source == EtcdSource::Debian {
            return Ok(None);
        }
        let found = self.etcds().find(|etcd| etcd.is(source));
        found.map(Some).ok_or_else(|| LockError::NoEtcd {
            version: source.version().map(|version| version.to_string()),
            source_key: source.as_str(),
        })
    }

    /// Whether images have a boot loader that firmware with Secure Boot starts.
    #[must_use]
    pub fn has_secure_boot(&self) -> bool {
        let mut packages = self.debian.packages.iter();
        packages.any(|package| package.name.as_str() == SHIM)
    }

    /// Reads the text of the file `name`.
    pub fn parse(text: &str, name: &str) -> Result<Self, LockError> {
        let lock: Self = toml::from_str(text).map_err(|source| LockError::Parse {
            name: name.to_owned(),
            source: Box::new(source),
        })?;
        match lock.version {
            VERSION => Ok(lock),
            found => Err(LockError::Version {
                name: name.to_owned(),
                found,
                expected: VERSION,
            }),
        }
    }

    pub fn to_text(&self) -> Result<String, LockError> {
        let body = toml::to_string(self)?;
        Ok(format!("{HEAD}{body}"))
    }

    /// Compares the lock with the recipe that it is to be for.
    pub fn check(&self, recipe: &Recipe) -> Result<(), LockError> {
        match LockInputs::of(recipe).differences(&self.inputs) {
            differences if differences.is_empty() => Ok(()),
            differences => Err(LockError::OtherRecipe(differences)),
        }
    }
}
