//! Single-layer container images (OCI image-spec 1.1), and a read-only store that podman can use in
//! place as an additional image store (the containers/storage overlay driver).
//!
//! A [`ContainerImage`] from a registry's [`Manifest`] or from an archive may have several layers.
//!
//! An [`OciImage`] consists of a name, a file tree and an entrypoint. [`OciImage::assemble`]
//! generates its manifest and configuration and computes the digests that identify them.
//! [`store()`] lays images out the way podman expects. The layer archive is only hashed, never
//! stored. Its files go into the store unpacked, so a disk image layer that also contains them
//! elsewhere stores them only once.
//!
//! ```text
//! overlay/LAYER/{diff/…, link}     the files; LAYER: SHA-256 of the layer's tar
//! overlay/l/LINK ─► ../LAYER/diff  a short name, because mount options are short
//! overlay-layers/layers.json       which layers there are
//! overlay-images/images.json       which images, by name
//! overlay-images/IMAGE/…           manifest and configuration; IMAGE: SHA-256 of the latter
//! overlay-{layers,images}/*.lock   empty; readers lock them
//! ```

mod archive;
mod error;
mod layer;
mod manifest;
mod reference;
mod store;
#[cfg(test)]
mod tests;

pub use archive::{ContainerImage, ImageArchive};
pub use error::{ImageError, OciError};
pub use manifest::{Blob, MAX_DOCUMENT, MAX_IMAGE, Manifest};
pub use reference::{ImageReference, ReferenceError};
pub use store::store;

use bytes::Bytes;
use imgbuild_base::{Arch, Digest, Epoch, Tree};
use layer::OciLayer;
use serde::Serialize;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
const LAYER: &str = "application/vnd.oci.image.layer.v1.tar";

/// The definition of an image to build.
#[derive(Clone, Debug)]
pub struct OciImage {
    pub name: ImageReference,
    /// The architecture of the image's binaries.
    pub arch: Arch,
    /// The creation time.
    pub created: Epoch,
    pub root: Tree,
    /// The default program and its arguments.
    pub entrypoint: Vec<String>,
    /// Environment variables, as `NAME=value`.
    pub environment: Vec<String>,
}

/// An assembled image with its manifest, configuration and layer.
#[derive(Clone, Debug)]
pub struct Assembled {
    pub name: ImageReference,
    /// The creation time in RFC 3339 format.
    created: String,
    /// The manifest. Its SHA-256 is the digest used to pull the image.
    pub manifest: Bytes,
    /// The configuration. Its SHA-256 is the image ID.
    pub config: Bytes,
    layer: OciLayer,
}

impl OciImage {
    /// Generates the manifest, configuration and digests. The JSON is compact and has a fixed key
    /// order, so the output is reproducible.
    ///
    /// # Errors
    /// Returns [`OciError`] if a file cannot be represented in a tar archive.
    pub fn assemble(&self) -> Result<Assembled, OciError> {
        let layer = OciLayer::from_tree(&self.root)?;
        let created = format_rfc3339(self.created)?;
        let diff = oci_digest(layer.digest);
        let config = serde_json::to_vec(&Config {
            architecture: self.arch.goarch(),
            config: OciProcess {
                entrypoint: &self.entrypoint,
                env: &self.environment,
            },
            created: &created,
            history: [OciHistory { created: &created }],
            os: "linux",
            rootfs: RootFs {
                diff_ids: [&diff],
                kind: "layers",
            },
            variant: (self.arch == Arch::Armhf).then_some("v7"),
        })?;
        let manifest = serde_json::to_vec(&OciManifest {
            config: BlobDescriptor {
                digest: oci_digest(Digest::of(&config)),
                media_type: CONFIG,
                size: config.len() as u64,
            },
            layers: [BlobDescriptor {
                digest: diff.clone(),
                media_type: LAYER,
                size: layer.size,
            }],
            media_type: MANIFEST,
            schema_version: 2,
        })?;
        Ok(Assembled {
            name: self.name.clone(),
            created,
            manifest: manifest.into(),
            config: config.into(),
            layer,
        })
    }
}

/// Formats a digest as `sha256:` followed by 64 hexadecimal digits.
fn oci_digest(digest: Digest) -> String {
    format!("sha256:{digest}")
}

fn format_rfc3339(epoch: Epoch) -> Result<String, OciError> {
    let wrong = |error: &dyn std::fmt::Display| OciError::Time(error.to_string());
    let seconds = i64::try_from(epoch.seconds()).map_err(|error| wrong(&error))?;
    OffsetDateTime::from_unix_timestamp(seconds)
        .map_err(|error| wrong(&error))?
        .format(&Rfc3339)
        .map_err(|error| wrong(&error))
}

#[derive(Serialize)]
struct Config<'a> {
    architecture: &'a str,
    config: OciProcess<'a>,
    created: &'a str,
    history: [OciHistory<'a>; 1],
    os: &'a str,
    rootfs: RootFs<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    variant: Option<&'a str>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct OciProcess<'a> {
    entrypoint: &'a [String],
    env: &'a [String],
}

#[derive(Serialize)]
struct OciHistory<'a> {
    created: &'a str,
}

#[derive(Serialize)]
struct RootFs<'a> {
    diff_ids: [&'a str; 1],
    #[serde(rename = "type")]
    kind: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct OciManifest {
    config: BlobDescriptor,
    layers: [BlobDescriptor; 1],
    media_type: &'static str,
    schema_version: u8,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BlobDescriptor {
    digest: String,
    media_type: &'static str,
    size: u64,
}
