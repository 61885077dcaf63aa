use super::layout::{
    AT_THE_END, GRAIN, GRAIN_BLOCK, GRAIN_SECTORS, Marker, OVERHEAD, SECTOR, TABLE_ENTRIES,
    encode_descriptor, encode_header,
};
use super::{ContentId, VmdkWriteError};
use crate::FileName;
use crate::deflate::Deflater;
use crate::disk::{DiskImage, is_zero};
use crate::in_order::in_order;
use imgbuild_base::ByteSize;
use std::io::Write;

/// The maximum disk size that VMware allows in a single sparse file.
const LARGEST: u64 = (1 << 41) - GRAIN as u64;

/// Rounds a disk size up to a whole number of grains, with a minimum of one.
pub fn rounded(size: ByteSize) -> ByteSize {
    let grain = GRAIN as u64;
    ByteSize::bytes(size.get().div_ceil(grain).max(1).saturating_mul(grain))
}

/// Writes `image` with its size [`rounded`] up. `name` is the output file name, which the
/// descriptor records. The output depends only on `image`, `name` and `content`, not on the thread
/// count.
///
/// # Errors
/// Returns [`VmdkWriteError`] if the disk is too large or writing fails.
pub fn write<W: Write>(
    image: &DiskImage,
    name: &FileName,
    content: ContentId,
    out: &mut W,
) -> Result<(), VmdkWriteError> {
    let size = image.size().get();
    let too_large = || VmdkWriteError::TooLarge(size);
    if size > LARGEST {
        return Err(too_large());
    }
    let grains = rounded(image.size()).get() / GRAIN as u64;
    let capacity = grains * GRAIN_SECTORS;
    let tables = usize::try_from(grains.div_ceil(TABLE_ENTRIES as u64)).map_err(|_| too_large())?;
    let mut file = VmdkWriter {
        out,
        size,
        at: 0,
        directory: vec![0; tables],
        table: None,
    };
    file.append(&encode_header(capacity, AT_THE_END))?;
    file.append(&encode_descriptor(capacity, name, content))?;
    file.pad_to_sector(OVERHEAD)?;

    in_order(
        image.mapped_blocks(GRAIN_BLOCK).into_iter().flatten(),
        Deflater::zlib,
        |deflater, index| (index, encode_grain(image, index, deflater)),
        |(index, grain)| match grain {
            Some(grain) => file.write_grain(index, &grain),
            None => Ok(()),
        },
    )?;
    file.finish(capacity)
}

/// Encodes a grain with its marker, padded to whole sectors. Returns `None` if the grain is all
/// zero.
fn encode_grain(image: &DiskImage, index: u64, deflater: &mut Deflater) -> Option<Vec<u8>> {
    let bytes = image.cell(index, GRAIN);
    if is_zero(&bytes) {
        return None;
    }
    let deflated = deflater.deflate(&bytes);
    // The compressed data is at most slightly larger than a grain.
    let length = u32::try_from(deflated.len()).unwrap_or(u32::MAX);
    let mut grain = Vec::with_capacity(deflated.len() + SECTOR);
    grain.extend((index * GRAIN_SECTORS).to_le_bytes());
    grain.extend(length.to_le_bytes());
    grain.extend(deflated);
    grain.resize(grain.len().next_multiple_of(SECTOR), 0);
    Some(grain)
}

struct VmdkWriter<'o, W> {
    out: &'o mut W,
    /// The disk size, for error messages.
    size: u64,
    at: u64,
    directory: Vec<u32>,
    /// The directory index and the entries of the grain table being filled.
    table: Option<(usize, Vec<u32>)>,
}

impl<W: Write> VmdkWriter<'_, W> {
    fn write_grain(&mut self, index: u64, grain: &[u8]) -> Result<(), VmdkWriteError> {
        // The index fits in `usize` because the directory is held in memory.
        let index = usize::try_from(index).unwrap_or(usize::MAX);
        let number = index / TABLE_ENTRIES;
        if self.table.as_ref().is_some_and(|(open, _)| *open != number) {
            self.close_table()?;
        }
        let place = self.append(grain)?;
        let empty = || (number, vec![0; TABLE_ENTRIES]);
        let (_, entries) = self.table.get_or_insert_with(empty);
        entries[index % TABLE_ENTRIES] = place;
        Ok(())
    }

    fn close_table(&mut self) -> Result<(), VmdkWriteError> {
        if let Some((number, entries)) = self.table.take() {
            self.directory[number] =
                self.append_with_marker(Marker::GrainTable, &encode_table(&entries))?;
        }
        Ok(())
    }

    /// Writes whole sectors and returns the number of the first one.
    fn append(&mut self, sectors: &[u8]) -> Result<u32, VmdkWriteError> {
        let place = u32::try_from(self.at).map_err(|_| VmdkWriteError::TooLarge(self.size))?;
        self.out.write_all(sectors)?;
        self.at += (sectors.len() / SECTOR) as u64;
        Ok(place)
    }

    /// Writes a marker followed by `content`, padded to whole sectors.
    fn append_with_marker(
        &mut self,
        marker: Marker,
        content: &[u8],
    ) -> Result<u32, VmdkWriteError> {
        let mut content = content.to_vec();
        content.resize(content.len().next_multiple_of(SECTOR), 0);
        self.append(&marker.encode((content.len() / SECTOR) as u64))?;
        self.append(&content)
    }

    /// Pads with zeros until sector `up_to`.
    fn pad_to_sector(&mut self, up_to: u64) -> Result<(), VmdkWriteError> {
        while self.at < up_to {
            self.append(&[0; SECTOR])?;
        }
        Ok(())
    }

    fn finish(mut self, capacity: u64) -> Result<(), VmdkWriteError> {
        self.close_table()?;
        let directory = std::mem::take(&mut self.directory);
        let place = self.append_with_marker(Marker::GrainDirectory, &encode_table(&directory))?;
        self.append_with_marker(Marker::Footer, &encode_header(capacity, place.into()))?;
        self.append(&Marker::EndOfStream.encode(0))?;
        Ok(())
    }
}

fn encode_table(values: &[u32]) -> Vec<u8> {
    values
        .iter()
        .flat_map(|value| value.to_le_bytes())
        .collect()
}
