//! Volume options and the resulting layout.

use crate::disk::Extent;
use imgbuild_base::{ByteSize, Epoch, TreePath};
use std::str::FromStr;

/// The smallest volume that is unambiguously FAT32. Firmware treats volumes with fewer than 65525
/// clusters as FAT16.
pub const SMALLEST: ByteSize = ByteSize::mib(33);

/// A volume label of 1 to 11 characters from `A-Z`, `0-9`, `-`, `_` and inner spaces.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
pub struct Label(String);

/// An invalid FAT volume label.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a valid FAT volume label: expected 1 to 11 of A-Z, 0-9, '-', '_' and inner spaces"
)]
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

/// The properties of a volume other than its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeOptions {
    /// The serial number. Tools display it as `ABCD-1234`, and udev and findfs treat it as the
    /// UUID.
    pub volume_id: u32,
    pub label: Label,
    /// The total size, which must be a multiple of 512 bytes and at least [`SMALLEST`].
    pub size: ByteSize,
    /// The timestamp of all entries. Times before 1980, FAT's first year, are clamped to 1980.
    pub epoch: Epoch,
    /// The partition's start sector on the disk.
    pub hidden_sectors: u32,
    /// Files and directory listings to place at the end of the volume, after the free space, in
    /// this order.
    pub last: Vec<TreePath>,
}

/// A laid-out volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FatVolume {
    /// The volume's contents, with offsets relative to its start.
    pub extents: Vec<Extent>,
    pub size: ByteSize,
    pub cluster: ByteSize,
    /// The remaining free space, in whole clusters.
    pub free: ByteSize,
    /// The byte offset within the volume at which the [`VolumeOptions::last`] entries start.
    pub last: u64,
}
