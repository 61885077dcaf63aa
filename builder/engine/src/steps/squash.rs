//! Squashfs settings and helpers for the steps that write shared layers.

use super::compressors;
use crate::graph::StepFacts;
use crate::realise::StepError;
use crate::realise::realisation::Realisation;
use imgbuild_base::{Epoch, Tree};
use imgbuild_formats::squashfs::{self, Level, SquashOptions, SquashWriteError};
use imgbuild_formats::verity::{self, Trailer};
use imgbuild_store::VerifiedObject;
use std::io::{Cursor, Seek, Write};

/// Output name of a layer.
pub(crate) const LAYER: &str = "layer";

/// Squashfs settings for a shared layer.
#[derive(Clone, Copy, Debug)]
pub struct SquashSettings {
    pub level: Level,
    /// File system timestamp, if the environment sets one. Otherwise it is derived from the
    /// content.
    pub epoch: Option<Epoch>,
    /// Whether to append a hash tree to the file system.
    pub verity: bool,
    /// Whether to append a block index, which the hash tree then covers.
    pub index: bool,
}

impl SquashSettings {
    /// Records the settings that affect the file system's bytes, apart from its content.
    pub(crate) fn describe(&self, facts: &mut StepFacts) {
        facts.text("zstd-level", self.level.get());
        describe_time(self.epoch, facts);
        facts.text("squashfs", compressors::squashfs_version());
        if self.verity {
            facts.text("verity", "sha256");
        }
        if self.index {
            facts.text("block-index", 1);
        }
    }

    fn write(
        &self,
        tree: &Tree,
        options: &SquashOptions,
        out: &mut (impl Write + Seek),
    ) -> Result<(), SquashWriteError> {
        if self.index {
            squashfs::write_indexed(tree, options, out)
        } else {
            squashfs::write(tree, options, out).map(drop)
        }
    }
}

/// Records an explicit timestamp. Derived timestamps are already covered by the inputs.
pub(crate) fn describe_time(epoch: Option<Epoch>, facts: &mut StepFacts) {
    if let Some(epoch) = epoch {
        facts.text("epoch", epoch);
    }
}

impl Realisation {
    /// Writes a tree as a layer. Its timestamp defaults to that of the newest file.
    pub(crate) fn write_squashfs(
        &self,
        tree: &Tree,
        how: SquashSettings,
    ) -> Result<VerifiedObject, StepError> {
        let times = tree.iter().map(|(_, entry)| entry.meta.mtime);
        let epoch = how.epoch.or(times.max()).unwrap_or(Epoch::ZERO);
        let options = SquashOptions {
            level: how.level,
            ..SquashOptions::new(epoch)
        };
        if how.verity {
            let mut layer = Vec::new();
            how.write(tree, &options, &mut Cursor::new(&mut layer))?;
            let root = verity::append_tree(&mut layer);
            return self.store_parts(&[&layer, &Trailer { root, signed: None }.to_block()?]);
        }
        self.store_with(|writer| {
            how.write(tree, &options, writer)?;
            Ok(())
        })
    }
}
