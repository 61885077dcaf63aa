//! Tracks whether an output file is up to date.

use crate::built::{BuiltImage, OwningNode};
use crate::graph::StepName;
use crate::output::OutDir;
use crate::project::request::BuildRequest;
use crate::realise::timing::run_timed;
use crate::steps::node;
use imgbuild_base::{AnyError, Digest, Events, Failure};
use imgbuild_recipe::resolved::{ImageFormat, Node};

/// A file that the build must produce, unless it is already up to date.
pub(super) struct OutputFile<'a> {
    format: ImageFormat,
    /// File name in the output directory.
    pub(super) name: String,
    /// `None` if the file is shared by several nodes.
    node: Option<&'a Node>,
    key: Digest,
    /// The digest of the file, if it already exists.
    found: Option<Digest>,
}

impl<'a> OutputFile<'a> {
    pub(super) fn of(
        request: &BuildRequest,
        out: &OutDir,
        format: ImageFormat,
        node: &'a Node,
        key: Digest,
    ) -> Self {
        let name = request.names.file_name(&node.name, format);
        Self::new(out, format, Some(node), name, key)
    }

    pub(super) fn new(
        out: &OutDir,
        format: ImageFormat,
        node: Option<&'a Node>,
        name: String,
        key: Digest,
    ) -> Self {
        Self {
            found: out.unchanged_state(&name, key).map(|state| state.sha256),
            format,
            name,
            node,
            key,
        }
    }

    /// Whether the file needs to be written.
    pub(super) const fn is_missing(&self) -> bool {
        self.found.is_none()
    }

    /// Runs `write` and reports how long it took.
    pub(super) fn write_timed<T, E>(
        &self,
        events: &Events,
        write: impl FnOnce() -> Result<T, E>,
    ) -> Result<T, E> {
        let kind = match self.format {
            ImageFormat::Overlay => node::OVERLAY,
            _ => node::DISK,
        };
        run_timed(events, &StepName::new(kind, self.name.as_str()), write)
    }

    /// Records the finished file. `written` is its digest if this build wrote it.
    pub(super) fn finish(
        self,
        out: &mut OutDir,
        written: Option<Digest>,
    ) -> Result<BuiltImage, AnyError> {
        let sha256 = self.found.or(written).ok_or_else(|| {
            Failure::Other.error(format!("internal error: {} was not hashed", self.name))
        })?;
        let owner = self.node.map(|node| &node.name);
        let size = out.record_image(&self.name, owner, self.key, sha256)?;
        Ok(BuiltImage {
            owner: self.node.map(|node| OwningNode {
                node: node.name.clone(),
                address: node.address,
            }),
            format: self.format,
            path: out.path().join(&self.name),
            name: self.name,
            sha256,
            size,
            content: size,
            block_map: None,
            unchanged: self.found.is_some(),
        })
    }
}

/// Records all `targets`. `written` holds the digests of those that were missing, in order.
pub(super) fn finish_all(
    targets: Vec<OutputFile<'_>>,
    written: Vec<Digest>,
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let mut written = written.into_iter();
    targets
        .into_iter()
        .map(|target| {
            let digest = if target.is_missing() {
                written.next()
            } else {
                None
            };
            target.finish(out, digest)
        })
        .collect()
}
