//! Reads image indexes and manifests, in OCI's and Docker's formats, which have the same fields.

use super::ImageError;
use imgbuild_base::{Arch, ByteSize, Digest};
use serde::Deserialize;
use std::collections::BTreeMap;

/// Maximum size of an index, manifest or configuration, as recommended by the distribution-spec.
pub const MAX_DOCUMENT: ByteSize = ByteSize::mib(4);
/// Maximum size of an image. It is assembled in memory, and must fit into one file on FAT.
pub const MAX_IMAGE: ByteSize = ByteSize::mib(2048);
/// Container engines cannot stack more.
const MAX_LAYERS: usize = 128;
/// Maximum number of nested indexes.
const MAX_NESTING: usize = 4;
/// The annotations with which containerd and BuildKit name the image that an entry is about.
const REFERRER_ANNOTATIONS: [&str; 2] = [
    "io.containerd.manifest.subject",
    "vnd.docker.reference.digest",
];
/// The values of `artifactType` that an image can have.
const IMAGE_TYPES: [&str; 3] = [
    "",
    "application/vnd.oci.image.config.v1+json",
    "application/vnd.docker.container.image.v1+json",
];

/// A reference to content by its digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Blob {
    pub digest: Digest,
    pub size: u64,
}

/// The parts of an image for one architecture.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// The digest of the manifest itself.
    pub digest: Digest,
    pub config: Blob,
    pub layers: Vec<Blob>,
    /// Whether an index lists the manifest for the architecture.
    pub(super) is_labelled: bool,
}

impl Manifest {
    /// Returns the manifest for `arch`. `top` is that manifest or an index, in which case `read`
    /// must return the verified content of the documents that it refers to.
    pub fn select<E: From<ImageError>>(
        top: &[u8],
        arch: Arch,
        mut read: impl FnMut(Blob) -> Result<bytes::Bytes, E>,
    ) -> Result<Self, E> {
        let mut bytes = bytes::Bytes::copy_from_slice(top);
        let mut is_labelled = false;
        for _ in 0..=MAX_NESTING {
            let document: Document = parse_document("manifest", &bytes)?;
            match (document.config, document.manifests) {
                (Some(config), _) => {
                    let digest = Digest::of(&bytes);
                    return Ok(Self::new(digest, &config, &document.layers, is_labelled)?);
                }
                (None, Some(entries)) => {
                    let entry = choose_manifest(&entries, arch)?;
                    is_labelled |= entry.platform.is_some();
                    bytes = read(entry.to_blob(MAX_DOCUMENT)?)?;
                }
                (None, None) => break,
            }
        }
        Err(ImageError::NotAnImage.into())
    }

    fn new(
        digest: Digest,
        config: &Descriptor,
        layers: &[Descriptor],
        is_labelled: bool,
    ) -> Result<Self, ImageError> {
        let layers = layers.iter().map(|layer| layer.to_blob(MAX_IMAGE));
        let layers = layers.collect::<Result<Vec<_>, _>>()?;
        check_limits(layers.iter().map(|layer| layer.size))?;
        Ok(Self {
            digest,
            config: config.to_blob(MAX_DOCUMENT)?,
            layers,
            is_labelled,
        })
    }
}

/// Checks the number and total size of an image's layers.
pub(super) fn check_limits(sizes: impl ExactSizeIterator<Item = u64>) -> Result<(), ImageError> {
    if sizes.len() > MAX_LAYERS {
        return Err(ImageError::TooManyLayers(MAX_LAYERS));
    }
    if sizes.fold(0, u64::saturating_add) > MAX_IMAGE.get() {
        return Err(ImageError::TooLarge(MAX_IMAGE));
    }
    Ok(())
}

pub(super) fn parse_document<'a, T: Deserialize<'a>>(
    what: &'static str,
    bytes: &'a [u8],
) -> Result<T, ImageError> {
    if bytes.len() as u64 > MAX_DOCUMENT.get() {
        return Err(ImageError::TooLarge(MAX_DOCUMENT));
    }
    serde_json::from_slice(bytes).map_err(|source| ImageError::Json { what, source })
}

#[derive(Deserialize)]
struct Document {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    #[serde(default)]
    layers: Vec<Descriptor>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    size: u64,
    platform: Option<Platform>,
    #[serde(rename = "artifactType")]
    artifact_type: Option<String>,
    annotations: Option<BTreeMap<String, serde_json::Value>>,
}

impl Descriptor {
    /// Whether this is a signature, an attestation or other data about an image.
    fn is_referrer(&self) -> bool {
        let mut names = self.annotations.iter().flat_map(BTreeMap::keys);
        let mut types = self.artifact_type.iter();
        names.any(|name| REFERRER_ANNOTATIONS.contains(&name.as_str()))
            || types.any(|name| !IMAGE_TYPES.contains(&name.as_str()))
    }

    fn to_blob(&self, limit: ByteSize) -> Result<Blob, ImageError> {
        if self.size > limit.get() {
            return Err(ImageError::TooLarge(limit));
        }
        let hex = self.digest.strip_prefix("sha256:");
        let digest = hex.and_then(|hex| hex.parse().ok());
        Ok(Blob {
            digest: digest.ok_or_else(|| ImageError::Digest(self.digest.clone()))?,
            size: self.size,
        })
    }
}

#[derive(Deserialize)]
pub(super) struct Platform {
    os: String,
    architecture: String,
    #[serde(default)]
    variant: String,
}

impl Platform {
    /// Returns how well this platform suits `arch`, with 0 as the best, or `None` if it does not run
    /// on every machine of that architecture.
    pub(super) fn rank(&self, arch: Arch) -> Option<usize> {
        let variants: &[&str] = match arch {
            Arch::Amd64 => &["", "v1"],
            Arch::Arm64 => &["", "v8"],
            Arch::Armhf => &["v7", "", "v6", "v5"],
        };
        let rank = variants.iter().position(|one| *one == self.variant)?;
        (self.os == "linux" && self.architecture == arch.goarch()).then_some(rank)
    }

    pub(super) fn name(&self) -> String {
        let name = format!("{}/{}/{}", self.os, self.architecture, self.variant);
        name.trim_end_matches('/').to_owned()
    }
}

fn choose_manifest(entries: &[Descriptor], arch: Arch) -> Result<&Descriptor, ImageError> {
    let ranked = entries
        .iter()
        .filter_map(|entry| Some((entry.platform.as_ref()?.rank(arch)?, entry)));
    if let Some((_, best)) = ranked.min_by_key(|(rank, _)| *rank) {
        return Ok(best);
    }
    // The index of an archive names no platform, and has one entry for each name of an image.
    let mut unlabelled = entries
        .iter()
        .filter(|entry| entry.platform.is_none() && (entries.len() == 1 || !entry.is_referrer()));
    match unlabelled.next() {
        Some(first) if unlabelled.all(|other| other.digest == first.digest) => Ok(first),
        Some(_) => Err(ImageError::SeveralImages),
        None => {
            let platforms = entries.iter().filter_map(|entry| entry.platform.as_ref());
            // Attestations are listed with an unknown platform.
            let real = platforms.filter(|platform| platform.os != "unknown");
            let found = real.map(Platform::name).collect();
            Err(ImageError::Platform { arch, found })
        }
    }
}
