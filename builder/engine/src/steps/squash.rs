//! How the steps that write a shared layer do so.

use super::compressors;
use crate::graph::Facts;
use crate::realise::StepError;
use crate::realise::realisation::Realisation;
use imgbuild_base::{Epoch, Tree};
use imgbuild_formats::squashfs::{self, Level};
use imgbuild_formats::verity::{self, Trailer};
use imgbuild_store::VerifiedObject;
use std::io::Cursor;

/// The name of a layer among a step's objects.
pub(crate) const LAYER: &str = "layer";

/// How a shared layer is written as a squashfs.
#[derive(Clone, Copy, Debug)]
pub struct Squash {
    pub level: Level,
    /// The time of the file system, where the environment sets one; otherwise it follows from the
    /// content.
    pub epoch: Option<Epoch>,
    /// Whether a hash tree follows the file system.
    pub verity: bool,
}

impl Squash {
    /// Says what decides the bytes of the file system besides its content.
    pub(crate) fn describe(&self, facts: &mut Facts) {
        facts.text("zstd-level", self.level.get());
        describe_time(self.epoch, facts);
        facts.text("squashfs", compressors::squashfs());
        if self.verity {
            facts.text("verity", "sha256");
        }
    }
}

/// Times that follow from the inputs are decided by them.
pub(crate) fn describe_time(epoch: Option<Epoch>, facts: &mut Facts) {
    if let Some(epoch) = epoch {
        facts.text("epoch", epoch);
    }
}

impl Realisation {
    /// Writes a tree as a layer. It is as old as the newest file in it.
    pub(crate) fn squash(&self, tree: &Tree, how: Squash) -> Result<VerifiedObject, StepError> {
        let times = tree.iter().map(|(_, entry)| entry.meta.mtime);
        let epoch = how.epoch.or(times.max()).unwrap_or(Epoch::ZERO);
        let options = squashfs::SquashOptions {
            level: how.level,
            ..squashfs::SquashOptions::new(epoch)
        };
        if how.verity {
            let mut layer = Vec::new();
            squashfs::write(tree, &options, &mut Cursor::new(&mut layer))?;
            let root = verity::append_tree(&mut layer);
            return self.put(&[&layer, &Trailer { root, signed: None }.to_block()?]);
        }
        self.put_with(|writer| {
            squashfs::write(tree, &options, writer)?;
            Ok(())
        })
    }
}
