//! Plans the rollback of a node.

use super::credentials::CredentialChange;
use super::packages::ComparedLayer;
use super::plan::DeployPlanner;
use super::regressions::rollback_error;
use super::source::{DeploySource, no_previous_generation_error};
use super::{DeployEffect, NodeChanges, NodePlan, versions};
use crate::drift::running_etcd::parse_debian_version;
use crate::node::{FileRole, NodeState, RemoteNode};
use crate::stage::RebootReason;
use crate::survey::SurveyedMember;
use imgbuild_base::{AnyError, EtcdNote};
use imgbuild_recipe::values::EtcdVersion;

impl<'a> DeployPlanner<'a> {
    /// Plans to undo the unfinished change of a node, or else its last one. A node that has already
    /// rolled back on request needs nothing.
    pub(super) fn plan_rollback(&self, name: &'a str) -> Result<NodePlan<'a>, AnyError> {
        let (node, state) = self.inspect_node(name)?;
        // A deploy cannot go on until a trial has ended.
        if !state.on_trial {
            node.require_current(&state)?;
        }
        let running = state.generations.get(&state.running);
        let is_rollback = running.is_some_and(|running| running.is_rollback);
        let (number, changes) = if is_rollback && state.on_trial && state.applying.is_none() {
            (
                state.running,
                NodeChanges::new(DeployEffect::AwaitConfirmation),
            )
        } else if is_rollback && !state.is_changing() {
            (state.running, NodeChanges::new(DeployEffect::Nothing))
        } else {
            let before = if state.is_changing() {
                state.rollback_target()
            } else {
                state.fallback_generation(state.running)
            };
            let before = before.ok_or_else(|| no_previous_generation_error(name))?;
            self.check_version(&node, &state, before)?;
            if !state.is_changing() {
                self.check_revocations(&node, &state, before)?;
            }
            let mut changes = NodeChanges::new(DeployEffect::Restart);
            changes.what.push(format!("back to generation {before}"));
            changes.require_reboot(RebootReason::Rollback, None);
            (before, changes)
        };
        let target = state
            .generations
            .get(&number)
            .map(ComparedLayer::from_generation);
        self.with_upload(NodePlan {
            packages: self.compare_packages(&node, &state, &target.unwrap_or_default())?,
            ..NodePlan::new(node, state.clone(), DeploySource::Before(number), changes)
        })
    }

    /// Rejects an earlier generation with a credential that the running one has taken away.
    fn check_revocations(
        &self,
        node: &RemoteNode<'_>,
        state: &NodeState,
        before: u32,
    ) -> Result<(), AnyError> {
        let read = |number| {
            let generation = state.generations.get(&number);
            let generation = generation.ok_or_else(|| no_previous_generation_error(node.name))?;
            Ok::<_, AnyError>(node.node_layer_entries(generation)?)
        };
        let (old, new) = (read(before)?, read(state.running)?);
        let mut change = CredentialChange::between(&old, &new, self.secret);
        // The deploy has judged them by its recipe, which may be newer than this checkout's.
        let revoked = state.generations.get(&state.running).into_iter();
        let revoked = revoked.flat_map(|running| &running.revoked);
        let revoked = Vec::from_iter(revoked.map(|id| id.bring_forward(self.secret)));
        change.excuse_secrets(self.secret, |dropped| {
            !revoked.contains(&dropped.id.bring_forward(self.secret))
        });
        if change.taken_away.is_empty() {
            return Ok(());
        }
        Err(rollback_error(node.name, before, &change.taken_away))
    }

    /// Rejects an earlier generation whose etcd cannot read the current data.
    fn check_version(
        &self,
        node: &RemoteNode<'_>,
        state: &NodeState,
        before: u32,
    ) -> Result<(), AnyError> {
        let seen = self
            .survey
            .members
            .iter()
            .find(|member: &&SurveyedMember| member.name == node.name);
        let answer = seen.and_then(|seen| seen.answer.as_ref().ok());
        let layers = |number| -> Vec<_> {
            let generation = state.generations.get(&number);
            generation
                .into_iter()
                .flat_map(|it| &it.parts)
                .filter(|(role, ..)| *role == FileRole::Layer)
                .collect()
        };
        let running: Vec<_> = layers(state.running).iter().map(|part| part.1).collect();
        for (_, digest, path) in layers(before) {
            if running.contains(digest) {
                continue;
            }
            let note = node.etcd_origin(path)?;
            if let (Some(answer), Some(to)) = (answer, note.as_deref().and_then(parse_etcd_version))
            {
                versions::check(&answer.status, to)?;
            }
        }
        Ok(())
    }
}

/// Parses the upstream version from a layer's etcd origin note.
fn parse_etcd_version(note: &str) -> Option<EtcdVersion> {
    let note: EtcdNote = serde_json::from_str(note).ok()?;
    let of_package = || parse_debian_version(note.debian_version()?);
    note.upstream_version().or_else(of_package)
}
