//! Finds out how long the CA certificates are valid that a member's etcd has loaded.
//!
//! etcd reads its own certificates at each handshake, but its CAs only when it starts: one file, for both
//! clients and peers. It reports nothing about them, so they follow from the node's generations:
//!
//! - After a boot, they are those of the running generation.
//! - A generation that came without a reboot has a [record](Generation::loaded_ca). It covers all CA
//!   certificates since the last boot or the last restart by a deploy, so it also holds if etcd has
//!   restarted for any other reason.
//! - Older versions wrote no record. The generation that was booted is still on the node, and stands in.
//!
//! An agent reports only the digests of files. A CA certificate is therefore recognised by deriving it again.

use crate::api::addresses::ClusterAddresses;
use crate::node::{
    CaPeriod, EntryContent, Generation, GenerationState, LayerEntries, LoadedCa, NodeError,
    NodeReplies, NodeState, RemoteNode, SshKeys, describe_failure, query_each,
};
use imgbuild_base::{DAY, Digest, Epoch};
use imgbuild_cluster::live::PathRule;
use imgbuild_cluster::{CERTIFICATES_FROM, Composer, Issuance, KeyGenerations, RecipeFiles};
use imgbuild_engine::lock::{Lock, first_valid_time};
use imgbuild_pki::{Certificate, ClusterSecret};
use imgbuild_recipe::Recipe;

/// How long after the locking of its packages the issue time of a layer is searched for. Each day takes
/// 86,400 hashes.
const SEARCHED_DAYS: u64 = 100;

/// The CA certificates of a lock, and the means to derive their predecessors.
pub struct KnownCas {
    recipe: Recipe,
    secret: ClusterSecret,
    issuance: Issuance,
    /// The certificates that members trust with this lock.
    trusted: Vec<Certificate>,
    /// The times at which the lock is known to have issued certificates.
    issue_times: Vec<Epoch>,
}

impl KnownCas {
    pub(crate) fn new(
        recipe: &Recipe,
        lock: &Lock,
        secret: &ClusterSecret,
        issuance: Issuance,
        composer: &Composer<'_>,
    ) -> Self {
        let mut issue_times = vec![issuance.from, lock.epoch];
        issue_times.extend(lock.previous_certificates_start());
        Self {
            recipe: recipe.clone(),
            secret: secret.clone(),
            issuance,
            trusted: composer.trusted().to_vec(),
            issue_times,
        }
    }

    /// Returns the validity of the lock's CA certificates.
    pub(crate) fn period(&self) -> Option<CaPeriod> {
        CaPeriod::of(&self.trusted)
    }

    /// Returns the validity of the longest-lived certificate in the lock that etcd has to verify.
    pub(crate) fn leaf_period(&self) -> CaPeriod {
        let pki = &self.recipe.pki;
        let nodes = self.recipe.nodes.iter().map(|node| node.pki.leaf.days);
        let clients = pki.etcd_clients().map(|client| client.leaf.days);
        let days = nodes.chain(clients).fold(pki.leaf.days, u32::max);
        let end = Epoch::try_from(self.issuance.from.seconds() + u64::from(days) * DAY);
        let wanted = CaPeriod {
            from: first_valid_time(self.issuance.from),
            until: end.unwrap_or(Epoch::from_u32(u32::MAX)),
        };
        wanted.intersect(self.period().unwrap_or(wanted))
    }

    /// Sets [`NodeState::loaded_ca`] in the answers to `health`. Only a member that an older version has
    /// changed since its boot is asked for more.
    pub fn add_loaded(
        &self,
        addresses: &ClusterAddresses,
        keys: &SshKeys,
        nodes: &mut NodeReplies,
    ) {
        let names = Vec::from_iter(self.recipe.members().map(|member| member.name.to_string()));
        let answers = query_each(&names, |name| {
            let health = nodes.get(name).and_then(|answer| answer.as_ref().ok());
            let Some(running) = health.and_then(find_live_generation) else {
                return Ok(None);
            };
            if let Some(period) = running.loaded_ca {
                return Ok(Some(LoadedCa::Known(period)));
            }
            let node = RemoteNode::find(name, addresses, keys)?;
            self.find_loaded(&node, &node.state()?).map(Some)
        });
        for (name, answer) in names.iter().zip(answers) {
            let Some(Ok(state)) = nodes.get_mut(name) else {
                continue;
            };
            match answer {
                Ok(loaded) => state.loaded_ca = loaded,
                Err(error) => state
                    .problems
                    .push(describe_failure("check etcd's CA certificate", &error)),
            }
        }
    }

    /// Returns the CA certificates of the etcd on a node with this full `state`.
    pub(crate) fn find_loaded(
        &self,
        node: &RemoteNode<'_>,
        state: &NodeState,
    ) -> Result<LoadedCa, NodeError> {
        let record = |number| state.generations.get(&number)?.loaded_ca;
        let identify = |number| match state.generations.get(&number) {
            Some(generation) => Ok(self.identify(&node.node_layer_entries(generation)?, state)),
            None => Ok::<_, NodeError>(None),
        };
        let in_files =
            || Ok::<_, NodeError>(identify(state.running)?.or_else(|| leaf_period(state)));
        let booted = state.booted.filter(|booted| *booted != state.running);
        let loaded = match (booted, record(state.running)) {
            (None, _) => in_files()?,
            (Some(_), Some(period)) => Some(period),
            (Some(booted), None) => identify(booted)?
                .zip(in_files()?)
                .map(|(first, last)| first.intersect(last)),
        };
        // An interrupted run may have copied the CA's file already.
        let copied = state.applying.and_then(record);
        Ok(loaded.map_or(LoadedCa::Unknown, |period| {
            LoadedCa::Known(period.intersect(copied.unwrap_or(period)))
        }))
    }

    /// Returns the validity of the CA certificates in a node layer, if they can be recognised.
    fn identify(&self, layer: &LayerEntries, state: &NodeState) -> Option<CaPeriod> {
        if has_ca_file(layer, &self.trusted) {
            return self.period();
        }
        let current = self.issuance.keys;
        let former = (1..current.authority)
            .rev()
            .map(|authority| KeyGenerations {
                authority,
                ..KeyGenerations::default()
            });
        let (times, sources) = (self.list_issue_times(layer, state), RecipeFiles::default());
        let mut candidates = std::iter::once(current)
            .chain(former)
            .flat_map(|keys| times.iter().map(move |&from| Issuance { from, keys }));
        candidates.find_map(|issuance| {
            // This fails for the owner's CA, which cannot be derived.
            let composer = Composer::new(&self.recipe, &self.secret, issuance, &sources).ok()?;
            CaPeriod::of(composer.bundle()).filter(|_| has_ca_file(layer, composer.bundle()))
        })
    }

    /// Returns the times at which a layer's certificates may have been issued.
    fn list_issue_times(&self, layer: &LayerEntries, state: &NodeState) -> Vec<Epoch> {
        let of_node = [state.certificates_from, state.packages_locked];
        let known = of_node
            .into_iter()
            .flatten()
            .chain(self.issue_times.clone());
        let stamp = layer
            .paths
            .get(CERTIFICATES_FROM)
            .map(|entry| &entry.content);
        let Some(EntryContent::File(digest)) = stamp else {
            return known.collect();
        };
        // Certificates are issued when the packages are locked, or later.
        let first = state.packages_locked.map_or(0, Epoch::seconds);
        let last = state.certificates_from.map_or(0, Epoch::seconds);
        let later = (first..last.min(first + SEARCHED_DAYS * DAY)).flat_map(Epoch::try_from);
        let digest = digest.parse::<Digest>().ok();
        let is_stamp = |time: &Epoch| Some(Digest::of(format!("{time}\n").as_bytes())) == digest;
        Vec::from_iter(known.chain(later).find(is_stamp))
    }
}

/// Returns the running generation, if it is confirmed and came without a reboot.
fn find_live_generation(health: &NodeState) -> Option<&Generation> {
    let running = health.generations.get(&health.running)?;
    let is_live = running.state == GenerationState::Confirmed && !health.on_trial;
    (is_live && !health.is_outdated()).then_some(running)
}

/// Whether imgbuild has put a file with exactly these certificates into the layer.
fn has_ca_file(layer: &LayerEntries, certificates: &[Certificate]) -> bool {
    let pem: String = certificates.iter().map(Certificate::pem).collect();
    let content = EntryContent::File(Digest::of(pem.as_bytes()).to_string());
    layer.paths.iter().any(|(path, entry)| {
        let rules = layer.rules.as_ref();
        entry.content == content
            && rules.is_none_or(|rules| rules.paths.get(path) == Some(&PathRule::Certificate))
    })
}

/// Returns the validity of the node's own certificates. Their CA lasts at least as long.
pub(crate) fn leaf_period(state: &NodeState) -> Option<CaPeriod> {
    Some(CaPeriod {
        from: state
            .certificates_from
            .map_or(Epoch::ZERO, first_valid_time),
        until: state.certificates_until?,
    })
}
