//! The lock file format.

use super::content::ContentLock;
use super::error::LockError;
use super::followed::FollowedRelease;
use super::future::is_in_future;
use super::ids::LockedIds;
use super::script_problem::ScriptProblem;
use super::sets::PackageSet;
use imgbuild_base::{DAY, Epoch, EtcdVersion, TreePath, credentials};
use imgbuild_cluster::KeyGenerations;
use imgbuild_debian::lock::{LockedPackage, SuiteName};
use imgbuild_debian::relation::PackageName;
use imgbuild_etcd::{BuildLock, ReleaseLock};
use imgbuild_pki::{FormerSecret, KeptKey};
use imgbuild_recipe::resolved::{BaseSpec, EtcdSource, Machine};
use imgbuild_recipe::values::ValueError;
use imgbuild_recipe::{LOCK_VERSION, LockInputs, PinnedDefaults, Recipe, read_lock};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const HEAD: &str = "\
# Written by `imgbuild lock`; commit it together with its recipe. Every input of the images is pinned
# here by path and hash. Change it with `imgbuild lock`, not by hand.
";

/// All pinned inputs of a recipe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lock {
    version: u32,
    /// Timestamp of every file: the time at which the packages were last pinned.
    pub epoch: Epoch,
    /// Time at which all packages were last updated, if that was before `epoch`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    updated: Option<Epoch>,
    /// Fingerprint of the cluster secret, set by the first lock or by `imgbuild secret pin`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// Start of the certificates' validity, if different from `epoch`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    certificates: Option<Epoch>,
    /// Start of validity of replaced certificates, of which other machines may still have copies.
    #[serde(
        rename = "certificates-before",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    certificates_before: Option<Epoch>,
    /// Key generations in use, unless they are the initial ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    keys: Option<KeyGenerations>,
    /// Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_secrets: Vec<FormerSecret>,
    /// The recipe settings that this lock was created for.
    pub inputs: LockInputs,
    /// Former defaults, which the cluster's nodes still have.
    #[serde(default, skip_serializing_if = "PinnedDefaults::is_empty")]
    pub defaults: PinnedDefaults,
    #[serde(default, skip_serializing_if = "LockedIds::is_empty")]
    pub ids: LockedIds,
    /// Set if all pins come from a different cluster's release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<FollowedRelease>,
    /// The packages of the machine in `[image]`.
    debian: Debian,
    #[serde(
        rename = "machine",
        default,
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    other_machines: BTreeMap<MachineKey, MachineLock>,
    /// The first pinned etcd. `None` if etcd comes from Debian.
    #[serde(skip_serializing_if = "Option::is_none")]
    etcd: Option<EtcdLock>,
    #[serde(
        rename = "further-etcd",
        default,
        skip_serializing_if = "Vec::is_empty"
    )]
    further_etcd: Vec<EtcdLock>,
    #[serde(default, skip_serializing_if = "ContentLock::is_empty")]
    pub content: ContentLock,
}

/// A machine as the name of a table, such as `raspberry-pi/arm64`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
struct MachineKey(Machine);

impl From<MachineKey> for String {
    fn from(key: MachineKey) -> Self {
        key.0.to_string()
    }
}

impl TryFrom<String> for MachineKey {
    type Error = ValueError;

    fn try_from(text: String) -> Result<Self, ValueError> {
        text.parse().map(Self)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct MachineLock {
    debian: Debian,
}

/// Inputs pinned from the Debian archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Debian {
    /// Time of the newest index used, in the snapshot archive's format.
    pub snapshot: String,
    /// The suites that were searched.
    pub suites: Vec<SuiteName>,
    /// Paths of the packages that those suites no longer list, by a time at which they did.
    #[serde(
        rename = "earlier-snapshots",
        default,
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub(crate) earlier_snapshots: BTreeMap<String, BTreeSet<TreePath>>,
    #[serde(rename = "package")]
    pub packages: Vec<LockedPackage>,
    /// Packages listed in the recipe, and their dependencies. Only documentation is stripped from
    /// these.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub whole: BTreeSet<PackageName>,
    /// Per-node package sets, if the nodes differ.
    #[serde(rename = "set", default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) sets: Vec<PackageSet>,
    /// Units enabled by packages listed in the recipe.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub services: BTreeSet<String>,
    /// Packages whose scripts may leave out a command that cannot be interpreted.
    #[serde(
        rename = "extended-scripts",
        default,
        skip_serializing_if = "BTreeSet::is_empty"
    )]
    pub extended_scripts: BTreeSet<String>,
    /// Failures in the packages' maintainer scripts.
    #[serde(
        rename = "problem",
        default,
        skip_serializing_if = "BTreeSet::is_empty"
    )]
    pub problems: BTreeSet<ScriptProblem>,
}

/// Debian's package for the Microsoft-signed boot loader.
const SHIM: &str = "shim-signed";

/// A pinned source of etcd.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EtcdLock {
    Release(ReleaseLock),
    Build(BuildLock),
}

impl Debian {
    /// Returns the packages of the given base layer.
    pub fn base_packages(&self, base: &BaseSpec) -> Result<Vec<&LockedPackage>, LockError> {
        if self.sets.is_empty() {
            return Ok(self.packages.iter().collect());
        }
        let set = self
            .sets
            .iter()
            .find(|set| set.matches_base(base))
            .ok_or_else(|| {
                let wished = base.packages.iter().map(ToString::to_string);
                LockError::NoSet(wished.collect())
            })?;
        Ok(self
            .packages
            .iter()
            .filter(|package| set.contains(package))
            .collect())
    }

    /// Returns the locked versions that a base layer can keep when it is resolved again. Of two
    /// versions of a package, the preferred one comes last.
    pub(crate) fn versions_for<'d>(
        &'d self,
        base: &'d BaseSpec,
    ) -> impl Iterator<Item = &'d LockedPackage> {
        let own = self.base_packages(base).unwrap_or_default();
        self.packages.iter().chain(own).filter(|package| {
            let chosen = base.versions.get(&package.name);
            chosen.is_none_or(|chosen| chosen.matches(&package.version.to_string()))
        })
    }
}

impl EtcdLock {
    pub const fn version(&self) -> EtcdVersion {
        match self {
            Self::Release(lock) => lock.version,
            Self::Build(lock) => lock.version,
        }
    }

    /// Whether this entry matches a recipe's etcd source.
    pub fn matches_source(&self, source: EtcdSource) -> bool {
        let (version, pinned) = match (self, source) {
            (Self::Release(lock), EtcdSource::Release { version }) => (version, lock.version),
            (Self::Build(lock), EtcdSource::Build { version }) => (version, lock.version),
            _ => return false,
        };
        version == pinned
    }
}

impl Lock {
    /// Creates a lock from resolved inputs. `etcds` is ordered by the first node that uses each.
    /// `debian` is for the machine of `[image]`.
    pub(crate) fn new(recipe: &Recipe, epoch: Epoch, debian: Debian, etcds: Vec<EtcdLock>) -> Self {
        let mut etcds = etcds.into_iter();
        Self {
            version: LOCK_VERSION,
            epoch,
            updated: None,
            secret: None,
            certificates: None,
            certificates_before: None,
            keys: None,
            former_secrets: Vec::new(),
            inputs: LockInputs::of(recipe),
            defaults: PinnedDefaults::new(),
            ids: LockedIds::default(),
            release: None,
            debian,
            other_machines: BTreeMap::new(),
            etcd: etcds.next(),
            further_etcd: etcds.collect(),
            content: ContentLock::default(),
        }
    }

    pub(crate) fn with_other_machines(
        self,
        others: impl IntoIterator<Item = (Machine, Debian)>,
    ) -> Self {
        let entry = |(machine, debian)| (MachineKey(machine), MachineLock { debian });
        Self {
            other_machines: others.into_iter().map(entry).collect(),
            ..self
        }
    }

    /// Returns the packages of `machine`, or those of the first machine if the lock lacks it. A lock
    /// that matches a recipe has all of its machines.
    pub fn debian(&self, machine: Machine) -> &Debian {
        let other = self.other_machines.get(&MachineKey(machine));
        other.map_or(&self.debian, |other| &other.debian)
    }

    pub(crate) fn debian_mut(&mut self, machine: Machine) -> &mut Debian {
        let other = self.other_machines.get_mut(&MachineKey(machine));
        other.map_or(&mut self.debian, |other| &mut other.debian)
    }

    /// Returns the machine of the recipe's `[image]`.
    pub fn first_machine(&self) -> Machine {
        self.inputs.machine().unwrap_or(Machine::PC)
    }

    /// Iterates over the machines with their packages, starting with that of `[image]`.
    pub fn machines(&self) -> impl Iterator<Item = (Machine, &Debian)> {
        let others = self
            .other_machines
            .iter()
            .map(|(key, other)| (key.0, &other.debian));
        std::iter::once((self.first_machine(), &self.debian)).chain(others)
    }

    pub fn has_machine(&self, machine: Machine) -> bool {
        self.machines().any(|(own, _)| own == machine)
    }

    /// Iterates over the packages of all machines. One that several have is repeated.
    pub fn packages(&self) -> impl Iterator<Item = &LockedPackage> {
        self.machines().flat_map(|(_, debian)| &debian.packages)
    }

    /// Returns the time at which all packages were last updated. Adding or updating single ones
    /// does not count.
    pub fn packages_updated(&self) -> Epoch {
        self.updated.unwrap_or(self.epoch)
    }

    pub(crate) fn with_packages_updated(self, time: Epoch) -> Self {
        Self {
            updated: (time < self.epoch).then_some(time),
            ..self
        }
    }

    /// Returns the lock with certificates valid from `now`. Everything except the node layers stays
    /// bit-for-bit identical, unless the lock itself is from the future. It then gets the time `now`, too,
    /// because nodes would take all later locks and releases for older ones.
    pub fn renewed(self, now: Epoch) -> Self {
        let correct = |time| if is_in_future(time, now) { now } else { time };
        let (epoch, updated) = (correct(self.epoch), correct(self.packages_updated()));
        let before = self.replaced_certificates_start(now);
        Self {
            epoch,
            certificates_before: before.filter(|before| !is_in_future(*before, now)),
            certificates: (now != epoch).then_some(now),
            ..self
        }
        .with_packages_updated(updated)
    }

    /// Forgets the earlier certificates at the end of a CA rotation, which has revoked them. Those from
    /// the time of its `last_stage` still work.
    #[must_use]
    pub fn without_revoked_copies(self, last_stage: Epoch) -> Self {
        Self {
            certificates_before: self
                .certificates_before
                .filter(|before| *before == last_stage),
            ..self
        }
    }

    /// Returns the lock with the recipe's current inputs and these versions of etcd.
    pub(crate) fn with_etcds(self, recipe: &Recipe, etcds: Vec<EtcdLock>) -> Self {
        let mut etcds = etcds.into_iter();
        Self {
            inputs: LockInputs::of(recipe),
            etcd: etcds.next(),
            further_etcd: etcds.collect(),
            ..self
        }
    }

    pub(crate) fn with_content(self, content: &ContentLock) -> Self {
        Self {
            content: content.clone(),
            ..self
        }
    }

    /// Removes the credentials that older versions recorded in URLs.
    pub(crate) fn without_credentials(mut self) -> Self {
        self.inputs = self.inputs.without_credentials();
        for download in &mut self.content.downloads {
            download.url = credentials::remove(&download.url);
        }
        self.content.downloads.sort();
        self
    }

    /// Returns the lock with the given key generations.
    pub fn with_keys(self, keys: KeyGenerations) -> Self {
        Self {
            keys: (keys != KeyGenerations::default()).then_some(keys),
            ..self
        }
    }

    /// Carries over the secret fingerprint, key state, defaults and account numbers from the cluster's previous lock.
    pub fn with_cluster_state(self, old: Option<&Self>) -> Self {
        Self {
            secret: old.and_then(|old| old.secret.clone()),
            certificates_before: old
                .and_then(|old| old.replaced_certificates_start(self.certificates_start())),
            keys: old.and_then(|old| old.keys),
            former_secrets: old.map_or_default(|old| old.former_secrets.clone()),
            defaults: old.map_or_default(|old| old.defaults.clone()),
            ids: old.map_or_default(|old| old.ids.clone()),
            ..self
        }
    }

    /// Keeps track of the oldest certificates that are still valid, if they last `days`. A new lock
    /// does not ask for their copies to be replaced, so they may be in use until they expire.
    pub(crate) fn with_oldest_certificates(self, old: Option<&Self>, days: u32) -> Self {
        let now = self.certificates_start().seconds();
        let is_valid = |start: &Epoch| start.seconds() + u64::from(days) * DAY > now;
        let oldest = old.and_then(|old| old.certificates_before).filter(is_valid);
        Self {
            certificates_before: oldest.or(self.certificates_before),
            ..self
        }
    }

    /// Whether the two differ at most in their certificates' times and the followed release.
    pub(crate) fn has_same_pins(&self, other: &Self) -> bool {
        *self
            == Self {
                certificates: self.certificates,
                certificates_before: self.certificates_before,
                release: self.release.clone(),
                ..other.clone()
            }
    }

    /// Whether `key` is still derived from a former secret.
    pub fn keeps(&self, key: &KeptKey) -> bool {
        let last = self.former_secrets.last();
        last.is_some_and(|former| former.provides(key))
    }

    /// Returns the generation of the old CA, if it is being replaced together with the secret.
    pub fn retiring_authority(&self) -> Option<u32> {
        let keys = self.keys();
        let old = keys.other?.max(keys.authority).checked_sub(1)?;
        self.keeps(&KeptKey::Authority(old)).then_some(old)
    }

    /// Returns the key generations in use.
    pub fn keys(&self) -> KeyGenerations {
        self.keys.unwrap_or_default()
    }

    /// Returns the start of validity of the certificates replaced at `now`. Repeating an
    /// interrupted renewal does not replace any that are in use.
    fn replaced_certificates_start(&self, now: Epoch) -> Option<Epoch> {
        let last = self.certificates_start();
        match self.certificates_before {
            Some(before) if now.seconds() < last.seconds() + DAY => Some(before),
            _ => Some(last).filter(|last| *last < now),
        }
    }

    /// Returns the start of the certificates' validity before their last renewal.
    pub const fn previous_certificates_start(&self) -> Option<Epoch> {
        self.certificates_before
    }

    /// Returns the start of the certificates' validity.
    pub fn certificates_start(&self) -> Epoch {
        self.certificates.unwrap_or(self.epoch)
    }

    /// Iterates over every pinned etcd that does not come from Debian.
    pub fn pinned_etcds(&self) -> impl Iterator<Item = &EtcdLock> {
        self.etcd.iter().chain(&self.further_etcd)
    }

    /// Returns the entry for an etcd source, or `None` if it is the Debian package.
    pub fn etcd(&self, source: EtcdSource) -> Result<Option<&EtcdLock>, LockError> {
        if source == EtcdSource::Debian {
            return Ok(None);
        }
        self.pinned_etcds()
            .find(|etcd| etcd.matches_source(source))
            .map(Some)
            .ok_or_else(|| LockError::NoEtcd {
                version: source.version().map(|version| version.to_string()),
                source_key: source.as_str(),
            })
    }

    /// Whether the images have a boot loader that Secure Boot accepts.
    pub fn has_secure_boot(&self, machine: Machine) -> bool {
        self.debian(machine)
            .packages
            .iter()
            .any(|package| package.name.as_str() == SHIM)
    }

    /// Parses a lock of any version. `name` is the file name used in errors, and `recipe` the text of
    /// its recipe, without which [`Self::defaults`] is only a guess.
    pub fn parse(text: &str, name: &str, recipe: &str) -> Result<Self, LockError> {
        read_lock(text, recipe).map_err(|source| LockError::Read {
            name: name.to_owned(),
            source,
        })
    }

    /// Whether `text` is this lock, in today's format.
    pub(crate) fn is_written_as(&self, text: &str) -> bool {
        toml::from_str(text).is_ok_and(|written: Self| written == *self)
    }

    pub fn to_text(&self) -> Result<String, LockError> {
        let body = toml::to_string(self)?;
        Ok(format!("{HEAD}{body}"))
    }

    /// Checks that the lock matches `recipe`.
    pub fn check(&self, recipe: &Recipe) -> Result<(), LockError> {
        let differences = LockInputs::of(recipe).differences(&self.inputs);
        if !differences.is_empty() {
            return Err(LockError::OtherRecipe(differences));
        }
        let mut machines = recipe.machines().into_iter();
        match machines.find(|machine| !self.has_machine(*machine)) {
            Some(machine) => Err(LockError::NoMachine(machine)),
            None => Ok(()),
        }
    }
}
