//! Access to the partition table, boot partition and files of an image or card.
//!
//! All input is untrusted. Each structure is validated by its reader in `imgbuild-formats`, and
//! file reads are bounded by the caller.

use imgbuild_base::{Classified, Digest, ErrorClass, Failure, Hasher, TreePath};
use imgbuild_formats::boot_partition::{
    BASE_LAYER, FileRole, GenerationList, LAYERS, PRIVATE, confirmed_generation, grub,
    is_node_layer, list_path, raspberry_pi,
};
use imgbuild_formats::fat::{self, Listed, ListedKind, Stretches};
use imgbuild_formats::partitions::{Partitions, PartitionsError};
use imgbuild_formats::source::{Source, SourceRange};
use std::collections::BTreeMap;
use std::io::{self, Read};

/// File that identifies the node once the node layer has moved into the encrypted state.
pub(crate) const ENCRYPTED_NODE: &str = "node.json";

/// Maximum number of bytes to read from a text file.
const MAX_TEXT_LEN: u64 = 64 << 10;

/// Buffer size for hashing, in bytes.
const BLOCK: usize = 256 << 10;

/// An error for a disk that is damaged or is not an imgbuild disk.
#[derive(Debug, thiserror::Error)]
pub enum OpenDiskError {
    #[error(transparent)]
    Partitions(#[from] PartitionsError),
    #[error("the partition table is empty: expected the boot partition first")]
    NoPartition,
    #[error("the boot partition cannot be read")]
    Read(#[from] io::Error),
    #[error("the first partition is not a boot partition")]
    Fat(#[from] fat::FatReadError),
    #[error(
        "the file list of generation {0}, the next to boot, is missing or damaged: the node will not boot"
    )]
    NoList(u32),
    #[error("generation {number}, the next to boot, lacks {layer}: the node will not boot")]
    NoLayer { number: u32, layer: TreePath },
    #[error("the first partition has no layers: expected layers/*.squashfs on it")]
    NoLayers,
}

impl OpenDiskError {
    /// Whether this is an imgbuild disk that no longer boots.
    pub(crate) const fn is_lost(&self) -> bool {
        matches!(self, Self::NoList(_) | Self::NoLayer { .. })
    }
}

impl Classified for OpenDiskError {
    fn class(&self) -> ErrorClass {
        Failure::Verify.into()
    }
}

#[derive(Debug)]
pub struct OpenedDisk<S> {
    partitions: Partitions,
    boot: SourceRange<S>,
    files: BTreeMap<TreePath, Listed>,
    /// The generation that boots, if the node has been updated since it was flashed.
    later: Option<GenerationLayers>,
}

/// The files of a generation other than 0.
#[derive(Debug)]
struct GenerationLayers {
    number: u32,
    kernel: Option<String>,
    /// The layers, lowest first.
    layers: Vec<(TreePath, Digest)>,
}

impl GenerationLayers {
    /// Parses a generation's file list. Returns `None` if it is corrupt.
    fn parse_list(number: u32, list: &str) -> Option<Self> {
        let list = GenerationList::parse(list)?;
        Some(Self {
            number,
            kernel: list.path_of(FileRole::Kernel).map(str::to_owned),
            layers: list
                .files_of(FileRole::Layer)
                .map(|(digest, path)| Some((TreePath::new(path).ok()?, digest)))
                .collect::<Option<_>>()?,
        })
    }
}

/// A layer on the boot partition.
#[derive(Clone, Copy, Debug)]
pub struct FoundLayer<'a> {
    pub name: &'a str,
    /// Location on the boot partition.
    pub content: &'a Stretches,
    /// Whether this is a node layer.
    pub is_own: bool,
    /// The digest recorded in the generation's file list.
    listed: Option<Digest>,
}

impl FoundLayer<'_> {
    /// Whether `content` matches the expected digest, taken from the generation's file list or from
    /// the short digest in the file name. The name of a node layer cannot be verified without the
    /// cluster's secret.
    pub fn matches_digest(&self, content: Digest) -> bool {
        let by_name = || {
            let plain = self.name.strip_suffix(".squashfs")?;
            plain.rsplit_once('-').map(|(_, digits)| digits)
        };
        match self.listed {
            Some(listed) => listed == content,
            None => self.is_own || by_name().is_some_and(|digits| digits == content.short()),
        }
    }
}

impl<S: Source> OpenedDisk<S> {
    /// Reads a disk's partition table and lists its boot files, without reading any layers.
    pub fn new(disk: S) -> Result<Self, OpenDiskError> {
        let partitions = Partitions::read(&disk)?;
        let first = partitions.ranges().first().cloned();
        let boot = SourceRange::new(disk, first.ok_or(OpenDiskError::NoPartition)?)?;
        let files = fat::list(&boot)?;
        let mut opened = Self {
            partitions,
            boot,
            files,
            later: None,
        };
        opened.later = opened.later_generation()?;
        if opened.layers().is_empty() {
            return Err(OpenDiskError::NoLayers);
        }
        Ok(opened)
    }

    pub const fn partitions(&self) -> &Partitions {
        &self.partitions
    }

    /// Returns the boot partition's volume information.
    pub fn volume_info(&self) -> Result<fat::Info, OpenDiskError> {
        Ok(fat::info(&self.boot)?)
    }

    /// Iterates over the files on the boot partition in path order.
    pub fn files(&self) -> impl Iterator<Item = (&TreePath, &Stretches)> {
        self.files
            .iter()
            .filter_map(|(path, entry)| match &entry.kind {
                ListedKind::File(content) => Some((path, content)),
                ListedKind::Directory => None,
            })
    }

    /// Returns the generation that boots. Generation 0 ships with the image, and `imgbuild deploy`
    /// adds later ones.
    pub fn generation(&self) -> u32 {
        self.later.as_ref().map_or(0, |later| later.number)
    }

    /// Returns the layers that the node boots with, lowest first.
    pub fn layers(&self) -> Vec<FoundLayer<'_>> {
        match &self.later {
            Some(later) => self.layers_of(later),
            None => self.first_layers(),
        }
    }

    /// Whether the layers are imgbuild's. Other systems may have a directory of that name too.
    pub(crate) fn has_base_layer(&self) -> bool {
        let is_base = |layer: &FoundLayer<'_>| layer.name.starts_with(BASE_LAYER);
        self.later.is_some() || self.first_layers().iter().any(is_base)
    }

    /// Returns the layers that shipped with the image.
    fn first_layers(&self) -> Vec<FoundLayer<'_>> {
        self.files()
            .filter_map(|(path, content)| {
                let name = path.as_str().strip_prefix(LAYERS)?.strip_prefix('/')?;
                // The node's shell skips hidden files, such as the `._NAME` that macOS adds.
                let is_layer =
                    name.ends_with(".squashfs") && !name.contains('/') && !name.starts_with('.');
                is_layer.then_some(FoundLayer {
                    name,
                    content,
                    is_own: is_node_layer(name),
                    listed: None,
                })
            })
            .collect()
    }

    fn layers_of<'a>(&'a self, later: &'a GenerationLayers) -> Vec<FoundLayer<'a>> {
        let own = later.layers.len().saturating_sub(1);
        later
            .layers
            .iter()
            .enumerate()
            .filter_map(|(at, (path, digest))| {
                Some(FoundLayer {
                    name: path.name(),
                    content: self.find_file(path)?,
                    is_own: at == own,
                    listed: Some(*digest),
                })
            })
            .collect()
    }

    /// Reads the generation that boots, or returns `None` for generation 0.
    fn later_generation(&self) -> Result<Option<GenerationLayers>, OpenDiskError> {
        let chosen = self.read_text(raspberry_pi::CHOSEN)?;
        let environment = self.read_text(grub::ENVIRONMENT)?;
        let paths = self.files.keys().map(TreePath::as_str);
        let number = confirmed_generation(chosen.as_deref(), environment.as_deref(), paths);
        let Some(number) = number.filter(|number| *number > 0) else {
            return Ok(None);
        };
        let list = self.read_text(&list_path(number))?;
        let later = list
            .and_then(|list| GenerationLayers::parse_list(number, &list))
            .ok_or(OpenDiskError::NoList(number))?;
        let mut layers = later.layers.iter();
        match layers.find(|(path, _)| !path.is_within(PRIVATE) && self.find_file(path).is_none()) {
            None => Ok(Some(later)),
            Some((layer, _)) => Err(OpenDiskError::NoLayer {
                number,
                layer: layer.clone(),
            }),
        }
    }

    /// Looks up a file on the boot partition.
    fn find_file(&self, path: &TreePath) -> Option<&Stretches> {
        match &self.files.get(path)?.kind {
            ListedKind::File(content) => Some(content),
            ListedKind::Directory => None,
        }
    }

    /// Returns the path of the kernel that boots, or `None` for generation 0.
    pub(crate) fn later_kernel(&self) -> Option<&str> {
        self.later.as_ref()?.kernel.as_deref()
    }

    /// Reads a short text file from the boot partition, replacing invalid UTF-8.
    pub(crate) fn read_text(&self, path: &str) -> io::Result<Option<String>> {
        let path = TreePath::new(path).ok();
        let Some(content) = path.and_then(|path| self.find_file(&path)) else {
            return Ok(None);
        };
        let mut text = Vec::new();
        let reader = content.reader(&self.boot);
        reader.take(MAX_TEXT_LEN).read_to_end(&mut text)?;
        Ok(Some(String::from_utf8_lossy_owned(text)))
    }

    /// Computes the SHA-256 of a file on the boot partition.
    pub fn hash_file(&self, content: &Stretches) -> io::Result<Digest> {
        let mut reader = content.reader(&self.boot);
        let mut hasher = Hasher::new();
        let mut block = vec![0; BLOCK];
        loop {
            match reader.read(&mut block)? {
                0 => return Ok(hasher.finish()),
                count => hasher.update(&block[..count]),
            };
        }
    }

    /// Returns a byte source for a file on the boot partition.
    pub fn file_source<'a>(&'a self, content: &'a Stretches) -> impl Source + 'a {
        content.source(&self.boot)
    }
}
