//! A volume: what it is besides its files, and where its bytes are.

use crate::disk::Extent;
use imgbuild_base::{ByteSize, Epoch, TreePath};
use std::str::FromStr;

/// The smallest volume that is FAT32 beyond doubt: firmware takes fewer than 65525 clusters
/// for FAT16.
pub const SMALLEST: ByteSize = ByteSize::mib(33);

/// A volume's name: 1 to 11 characters out of `A-Z`, `0-9`, `-`, `_` and inner spaces.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
pub struct Label(String);

/// The text cannot name a FAT volume.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} cannot name a FAT volume: expected 1 to 11 of A-Z, 0-9, '-', '_' and inner spaces")]
pub struct LabelError(pub String);

impl FromStr for Label {
    type Err = LabelError;

    fn from_str(text: &str) -> Result<Self, LabelError> {
        let allowed =
            |c: u8| c.is_ascii_uppercase() || c.is_ascii_digit() || matches!(c, b'-' | b'_' | b' ');
        if (1..=11).contains(&text.len()) && text.bytes().all(allowed) && text.trim() == text {
            return Ok(Self(text.to_owned()));
        }
        Err(LabelError(text.to_owned()))
    }
}

impl Label {
    pub(super) fn padded(&self) -> [u8; 11] {
        let mut bytes = [b' '; 11];
        bytes[..self.0.len()].copy_from_slice(self.0.as_bytes());
        bytes
    }
}

/// What a volume is besides its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeOptions {
    /// The serial number; tools show it as `ABCD-1234`, udev and findfs as UUID.
    pub volume_id: u32,
    pub label: Label,
    /// The whole size: a multiple of 512 bytes from [`SMALLEST`] up.
    pub size: ByteSize,
    /// The time of everything on it; before 1980, FAT's first year, it is 1980.
    pub epoch: Epoch,
    /// How many sectors lie before the volume on the disk: the partition's start.
    pub hidden_sectors: u32,
    /// Files, and directories' own listings, that are to lie at the end of the volume, behind
    /// what is free, in this order.
    pub last: Vec<TreePath>,
}

/// A volume laid out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FatVolume {
    /// Where its bytes are, from the start of the volume.
    pub extents: Vec<Extent>,
    pub size: ByteSize,
    pub cluster: ByteSize,
    /// What is still free, in whole clusters.
    pub free: ByteSize,
    /// Where that begins which [`VolumeOptions::last`] names, in bytes from the volume's start.
    pub last: u64,
}
