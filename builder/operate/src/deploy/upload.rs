//! Sends a node the files of its next generation, or only the blocks that it lacks.

use super::generation_file::GenerationFile;
use super::new_generation::NewGeneration;
use super::source::Recipient;
use super::space::{SpacePlan, make_space};
use crate::node::{AgentErrorKind, FileRole, NodeError, NodeState, RemoteNode};
use crate::progress::patience::with_progress;
use imgbuild_base::{AnyError, Body, ByteSize, Digest, Events, event::Unit};
use imgbuild_formats::delta::{BlockIndex, Delta};
use imgbuild_formats::squashfs;
use std::collections::BTreeMap;

#[derive(Debug)]
pub(super) struct UploadPlan {
    pub(super) placement: SpacePlan,
    /// By the digest of the new file. All other files are sent whole.
    deltas: BTreeMap<Digest, Delta>,
}

impl UploadPlan {
    pub(super) fn new(recipient: Recipient<'_>, events: &Events) -> Result<Self, AnyError> {
        let placement = SpacePlan::predict(recipient, recipient.state)?;
        let mut deltas = BTreeMap::new();
        for file in &placement.target.parts {
            if let Some(delta) = find_delta(recipient, file, events)? {
                deltas.insert(file.digest, delta);
            }
        }
        Ok(Self { placement, deltas })
    }

    pub(super) fn bytes_sent(&self) -> ByteSize {
        ByteSize::bytes(bytes_to_send(&self.placement.target, &self.deltas))
    }

    pub(super) fn bytes_stored(&self) -> ByteSize {
        self.placement.target.missing_size()
    }

    /// Uploads the files that the node lacks. They belong to no generation until its list is
    /// stored.
    pub(super) fn run(
        &self,
        recipient: Recipient<'_>,
        events: &Events,
    ) -> Result<NewGeneration, AnyError> {
        let target = make_space(recipient)?;
        let node = recipient.node;
        let size = bytes_to_send(&target, &self.deltas);
        let task = events.start(format!("sending to {}", node.name), Some(size), Unit::Bytes);
        for (path, body) in target.missing_files() {
            match self.deltas.get(&body.digest()) {
                None => node.upload(path, body.bytes(), &task)?,
                Some(delta) => match node.upload_delta(path, body.digest(), delta.clone(), &task) {
                    Err(error) if allows_fallback(&error) => {
                        resend_whole_file(node, path, body, &error, events)?
                    }
                    result => result?,
                },
            }
        }
        task.done();
        Ok(target)
    }
}

fn bytes_to_send(target: &NewGeneration, deltas: &BTreeMap<Digest, Delta>) -> u64 {
    let sizes = target.missing_files().map(|(_, body)| {
        let delta = deltas.get(&body.digest());
        delta.map_or(body.bytes().len() as u64, Delta::size)
    });
    sizes.sum()
}

/// Returns the index of a file, if the node can make use of it.
fn index_of(role: FileRole, body: &Body, state: &NodeState) -> Option<BlockIndex> {
    match role {
        _ if state.is_outdated() => None,
        FileRole::Layer => squashfs::read_index(body.bytes()),
        FileRole::Kernel if state.protection.signer.is_some() => {
            BlockIndex::of_signed_kernel(body.bytes())
        }
        _ => None,
    }
}

fn find_delta(
    recipient: Recipient<'_>,
    file: &GenerationFile,
    events: &Events,
) -> Result<Option<Delta>, NodeError> {
    let Some(body) = &file.missing else {
        return Ok(None);
    };
    let Some(index) = index_of(file.role, body, recipient.state) else {
        return Ok(None);
    };
    let what = format!("looking for reusable blocks on {}", recipient.node.name);
    let ask = || recipient.node.match_blocks(file.role, &index, body.bytes());
    match with_progress(&what, events, ask) {
        Ok(delta) => Ok((delta.size() < body.bytes().len() as u64).then_some(delta)),
        Err(error) if allows_fallback(&error) => {
            warn_about_fallback(&error, events);
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// Whether the node's old files may be the cause. They must not block the deploy that replaces them.
const fn allows_fallback(error: &NodeError) -> bool {
    matches!(
        error,
        NodeError::Answer { .. }
            | NodeError::Refused {
                kind: AgentErrorKind::Other | AgentErrorKind::UnknownAction,
                ..
            }
    )
}

fn warn_about_fallback(error: &NodeError, events: &Events) {
    events.warn(format!(
        "{error}. Sending the whole file, because the files that the node runs may be damaged"
    ));
}

fn resend_whole_file(
    node: &RemoteNode<'_>,
    path: &str,
    body: &Body,
    cause: &NodeError,
    events: &Events,
) -> Result<(), NodeError> {
    warn_about_fallback(cause, events);
    let what = format!("sending the whole file to {}", node.name);
    let task = events.start(what, Some(body.bytes().len() as u64), Unit::Bytes);
    node.upload(path, body.bytes(), &task)?;
    task.done();
    Ok(())
}
