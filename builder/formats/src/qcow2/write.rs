use super::Qcow2WriteError;
use super::layout::{
    CLUSTER, CLUSTER_BLOCK, CLUSTER_BYTES, COPIED, L2_ENTRIES, LARGEST, Qcow2Header,
    REFCOUNT_ENTRIES, SECTOR, ZERO, compressed_entry,
};
use crate::FileName;
use crate::deflate::{Deflater, looks_compressed};
use crate::disk::{DiskImage, is_zero, merge_ranges};
use crate::in_order::in_order;
use std::borrow::Cow;
use std::io::{Seek, SeekFrom, Write};

/// A cluster is stored compressed only if it shrinks to at most this size.
const MAX_COMPRESSED_SIZE: usize = CLUSTER / 8 * 7;

/// Writes `image`, starting at the beginning of `out` and leaving the position at the end. The
/// output does not depend on the thread count. The disk size is rounded up to a multiple of 512.
///
/// # Errors
/// Returns [`Qcow2WriteError`] if the disk is too large or writing fails.
pub fn write<W: Write + Seek>(image: &DiskImage, out: &mut W) -> Result<(), Qcow2WriteError> {
    write_over(None, image, out)
}

/// Like [`write`], but stores only the clusters of `image` that differ from `base`. Reading the
/// result requires a qcow2 copy of `base` named `base_name` in the same directory, and that file
/// must never change. Clusters that are zero in `image` but not in `base` are explicitly marked as
/// zero. The two sizes may differ.
///
/// # Errors
/// Returns [`Qcow2WriteError`] if the disk is too large or writing fails.
pub fn write_thin<W: Write + Seek>(
    base: &DiskImage,
    base_name: &FileName,
    image: &DiskImage,
    out: &mut W,
) -> Result<(), Qcow2WriteError> {
    write_over(Some((base, base_name)), image, out)
}

fn write_over<W: Write + Seek>(
    backing: Option<(&DiskImage, &FileName)>,
    image: &DiskImage,
    out: &mut W,
) -> Result<(), Qcow2WriteError> {
    let size = image.size().get();
    if size > LARGEST {
        return Err(Qcow2WriteError::TooLarge(size));
    }
    let base = backing.map(|(base, _)| base);
    // The size is at most LARGEST, so the L1 table fits in memory.
    let tables = size.div_ceil(CLUSTER_BYTES * L2_ENTRIES);
    let mut file = Qcow2Writer {
        out,
        at: CLUSTER_BYTES,
        refcounts: vec![1],
        l1: vec![0; usize::try_from(tables).map_err(|_| Qcow2WriteError::TooLarge(size))?],
        l2: None,
    };
    file.out.seek(SeekFrom::Start(CLUSTER_BYTES))?;
    in_order(
        touched_clusters(image, base),
        Deflater::raw_4k,
        |deflater, index| (index, encode_cluster(image, base, index, deflater)),
        |(index, cluster)| match cluster {
            Some(cluster) => file.write_cluster(index, &cluster),
            None => Ok(()),
        },
    )?;
    file.finish(size, backing.map(|(_, name)| name))
}

/// Returns the indices of the clusters that overlap an extent in either image.
fn touched_clusters(image: &DiskImage, base: Option<&DiskImage>) -> impl Iterator<Item = u64> {
    let end = image.size().get().div_ceil(CLUSTER_BYTES);
    let touched = [Some(image), base]
        .into_iter()
        .flatten()
        .flat_map(|image| image.mapped_blocks(CLUSTER_BLOCK));
    merge_ranges(touched.collect())
        .into_iter()
        .flatten()
        .take_while(move |&index| index < end)
}

/// A cluster encoded for writing.
enum Qcow2Cluster<'a> {
    Zero,
    Plain(Cow<'a, [u8]>),
    Deflated(Vec<u8>),
}

/// Encodes a cluster. Returns `None` if it would read correctly without being stored.
fn encode_cluster<'a>(
    image: &'a DiskImage,
    base: Option<&DiskImage>,
    index: u64,
    deflater: &mut Deflater,
) -> Option<Qcow2Cluster<'a>> {
    let bytes = image.cell(index, CLUSTER);
    let zero = is_zero(&bytes);
    match base.map(|base| base.cell(index, CLUSTER)) {
        None if zero => return None,
        None => {}
        // Compare pointers first, which is enough for files that both images share.
        Some(below) if std::ptr::eq(&*below, &*bytes) || below == bytes => return None,
        Some(_) if zero => return Some(Qcow2Cluster::Zero),
        Some(_) => {}
    }
    if looks_compressed(&bytes) {
        return Some(Qcow2Cluster::Plain(bytes));
    }
    Some(match deflater.deflate_within(&bytes, MAX_COMPRESSED_SIZE) {
        Some(deflated) => Qcow2Cluster::Deflated(deflated),
        None => Qcow2Cluster::Plain(bytes),
    })
}

struct Qcow2Writer<'o, W> {
    out: &'o mut W,
    /// The current write offset.
    at: u64,
    /// The refcount of each cluster up to `at`.
    refcounts: Vec<u16>,
    l1: Vec<u64>,
    /// The index in `l1` and the entries of the L2 table being filled.
    l2: Option<(usize, Vec<u64>)>,
}

impl<W: Write + Seek> Qcow2Writer<'_, W> {
    fn write_cluster(
        &mut self,
        index: u64,
        cluster: &Qcow2Cluster<'_>,
    ) -> Result<(), Qcow2WriteError> {
        let table = to_usize(index / L2_ENTRIES);
        if self.l2.as_ref().is_some_and(|(open, _)| *open != table) {
            self.close_l2()?;
        }
        let entry = match cluster {
            Qcow2Cluster::Zero => ZERO,
            Qcow2Cluster::Plain(bytes) => self.append_aligned(bytes)? | COPIED,
            Qcow2Cluster::Deflated(bytes) => {
                let offset = self.append(bytes)?;
                compressed_entry(offset, bytes.len() as u64)
            }
        };
        let empty = || (table, vec![0; to_usize(L2_ENTRIES)]);
        let (_, entries) = self.l2.get_or_insert_with(empty);
        entries[to_usize(index % L2_ENTRIES)] = entry;
        Ok(())
    }

    fn close_l2(&mut self) -> Result<(), Qcow2WriteError> {
        if let Some((table, entries)) = self.l2.take() {
            self.l1[table] = self.append_aligned(&encode_table(&entries))? | COPIED;
        }
        Ok(())
    }

    /// Writes `bytes` at the current offset and increments the refcount of each cluster that they
    /// touch.
    fn append(&mut self, bytes: &[u8]) -> Result<u64, Qcow2WriteError> {
        let offset = self.at;
        self.out.write_all(bytes)?;
        self.at += bytes.len() as u64;
        let touched = to_usize(offset / CLUSTER_BYTES)..to_usize(self.at.div_ceil(CLUSTER_BYTES));
        self.refcounts.resize(touched.end, 0);
        for count in &mut self.refcounts[touched] {
            // A compressed cluster is at least dozens of bytes, so at most a few thousand share one
            // cluster.
            *count = count.saturating_add(1);
        }
        Ok(offset)
    }

    /// Writes `bytes` at the next cluster boundary, zero-padded to whole clusters.
    fn append_aligned(&mut self, bytes: &[u8]) -> Result<u64, Qcow2WriteError> {
        self.pad_to_cluster()?;
        let offset = self.append(bytes)?;
        self.pad_to_cluster()?;
        Ok(offset)
    }

    /// Pads with zeros to the next cluster boundary.
    fn pad_to_cluster(&mut self) -> Result<(), Qcow2WriteError> {
        let next = self.at.next_multiple_of(CLUSTER_BYTES);
        self.out.write_all(&vec![0; to_usize(next - self.at)])?;
        self.at = next;
        Ok(())
    }

    /// Writes the tables and the header.
    fn finish(mut self, size: u64, backing: Option<&FileName>) -> Result<(), Qcow2WriteError> {
        self.close_l2()?;
        let l1 = std::mem::take(&mut self.l1);
        let l1_offset = self.append_aligned(&encode_table(&l1))?;
        self.pad_to_cluster()?;

        // The refcount blocks and table need refcounts too, so iterate until their sizes converge.
        let used = to_usize(self.at / CLUSTER_BYTES);
        let (mut blocks, mut table) = (0, 0);
        loop {
            let needed = (used + blocks + table).div_ceil(REFCOUNT_ENTRIES);
            let needed_table = needed.div_ceil(to_usize(L2_ENTRIES));
            if (needed, needed_table) == (blocks, table) {
                break;
            }
            (blocks, table) = (needed, needed_table);
        }
        let mut refcounts = std::mem::take(&mut self.refcounts);
        refcounts.resize(used + blocks + table, 1);
        let blocks_offset = self.at;
        let counts: Vec<u8> = refcounts.into_iter().flat_map(u16::to_be_bytes).collect();
        self.append_aligned(&counts)?;
        let places: Vec<u64> = (0..blocks as u64)
            .map(|block| blocks_offset + block * CLUSTER_BYTES)
            .collect();
        let refcount_offset = self.append_aligned(&encode_table(&places))?;

        let narrow =
            |count: usize| u32::try_from(count).map_err(|_| Qcow2WriteError::TooLarge(size));
        let header = Qcow2Header {
            size: size.next_multiple_of(SECTOR),
            l1_entries: narrow(l1.len())?,
            l1_offset,
            refcount_offset,
            refcount_clusters: narrow(table)?,
            backing,
        };
        let mut first = header.encode();
        first.resize(CLUSTER, 0);
        self.out.seek(SeekFrom::Start(0))?;
        self.out.write_all(&first)?;
        self.out.seek(SeekFrom::Start(self.at))?;
        Ok(())
    }
}

/// Converts an in-memory count or index to `usize`.
fn to_usize(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

fn encode_table(values: &[u64]) -> Vec<u8> {
    values
        .iter()
        .flat_map(|value| value.to_be_bytes())
        .collect()
}
