//! Images as tar archives. The layers stay as they are: only a node's engine unpacks them.

use super::layer::write_tar;
use super::manifest::{Blob, Manifest, Platform, check_limits, parse_document};
use super::{CONFIG, ImageError, ImageReference, LAYER, MANIFEST, OciError, OciImage, oci_digest};
use bytes::Bytes;
use imgbuild_base::{Arch, Digest, Epoch, Kind, Meta, Tree, TreePath};
use serde::Deserialize;
use serde_json::json;

const GZIP: [u8; 2] = [0x1f, 0x8b];
const ZSTD: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// An image whose configuration matches its layers and the nodes' architecture.
#[derive(Clone, Debug)]
pub struct ContainerImage {
    config: Bytes,
    layers: Vec<Bytes>,
}

/// An archive that podman, docker and containerd can all import.
#[derive(Clone, Debug)]
pub struct ImageArchive {
    pub tar: Bytes,
    /// The image ID in podman and in docker's classic store.
    pub config: Digest,
    /// The image ID in containerd.
    pub manifest: Digest,
}

#[derive(Deserialize)]
struct Config {
    #[serde(flatten)]
    platform: Platform,
    rootfs: RootFs,
}

#[derive(Deserialize)]
struct RootFs {
    diff_ids: Vec<String>,
}

/// An entry in the manifest.json of `docker save`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SavedImage {
    config: String,
    layers: Vec<String>,
}

impl ContainerImage {
    pub fn new(config: Bytes, layers: Vec<Bytes>, arch: Arch) -> Result<Self, ImageError> {
        check_limits(layers.iter().map(|layer| layer.len() as u64))?;
        let diff_ids = Self::check_config(&config, layers.len(), arch)?;
        for (layer, expected) in layers.iter().zip(diff_ids) {
            if media_type_suffix(layer).is_empty() && oci_digest(Digest::of(layer)) != expected {
                return Err(ImageError::Damaged(expected));
            }
        }
        Ok(Self { config, layers })
    }

    /// Checks the configuration that a manifest refers to.
    pub fn check_listed(manifest: &Manifest, config: &[u8], arch: Arch) -> Result<(), ImageError> {
        match Self::check_config(config, manifest.layers.len(), arch) {
            Err(ImageError::Platform { arch, found }) if manifest.is_labelled => {
                let found = found.concat();
                Err(ImageError::Mislabelled { arch, found })
            }
            result => result.map(drop),
        }
    }

    /// Checks the configuration of an image with this number of layers, and returns the digests of
    /// their uncompressed content.
    fn check_config(config: &[u8], layers: usize, arch: Arch) -> Result<Vec<String>, ImageError> {
        let Config { platform, rootfs } = parse_document("configuration", config)?;
        if platform.rank(arch).is_none() {
            let found = vec![platform.name()];
            return Err(ImageError::Platform { arch, found });
        }
        if rootfs.diff_ids.len() != layers {
            return Err(ImageError::NotAnImage);
        }
        Ok(rootfs.diff_ids)
    }

    /// Builds an image with a single layer.
    pub fn build(image: &OciImage) -> Result<Self, OciError> {
        Ok(Self {
            config: image.assemble()?.config,
            layers: vec![write_tar(&image.root, Vec::new())?.into()],
        })
    }

    /// Reads the files of an OCI archive, or of one from `docker save`.
    pub fn from_archive(files: &Tree, arch: Arch) -> Result<Self, ImageError> {
        let (config, layers) = match (
            read_member(files, "index.json"),
            read_member(files, "manifest.json"),
        ) {
            (Ok(index), _) => {
                let manifest =
                    Manifest::select(&index, arch, |blob| read_verified_blob(files, blob))?;
                let config = read_verified_blob(files, manifest.config)?;
                Self::check_listed(&manifest, &config, arch)?;
                let layers = manifest
                    .layers
                    .iter()
                    .map(|&blob| read_verified_blob(files, blob));
                let layers = layers.collect::<Result<_, _>>()?;
                (config, layers)
            }
            (_, Ok(list)) => {
                let images: Vec<SavedImage> = parse_document("manifest.json", &list)?;
                let [image] = images.as_slice() else {
                    return Err(ImageError::SeveralImages);
                };
                let layers = image.layers.iter().map(|path| read_member(files, path));
                let layers = layers.collect::<Result<_, _>>()?;
                (read_member(files, &image.config)?, layers)
            }
            _ => return Err(ImageError::NotAnImage),
        };
        Self::new(config, layers, arch)
    }

    /// Writes an OCI image layout that also has the manifest.json that docker needs.
    pub fn to_archive(&self, name: &ImageReference) -> Result<ImageArchive, OciError> {
        let mut files = Tree::new();
        let mut put = |path: &str, bytes: Bytes| {
            files.put_file(TreePath::new(path)?, Meta::root(0o644, Epoch::ZERO), bytes);
            Ok::<_, OciError>(())
        };
        let mut put_blob = |media_type: &str, bytes: &Bytes| {
            let digest = Digest::of(bytes);
            put(&blob_path(digest), bytes.clone())?;
            let descriptor = json!({
                "digest": oci_digest(digest), "mediaType": media_type, "size": bytes.len(),
            });
            Ok::<_, OciError>((digest, descriptor))
        };
        let (config, config_descriptor) = put_blob(CONFIG, &self.config)?;
        let layers = self.layers.iter();
        let layers =
            layers.map(|layer| put_blob(&format!("{LAYER}{}", media_type_suffix(layer)), layer));
        let (digests, descriptors): (Vec<_>, Vec<_>) = layers.collect::<Result<_, _>>()?;
        let manifest = json!({
            "config": config_descriptor, "layers": descriptors, "mediaType": MANIFEST,
            "schemaVersion": 2,
        });
        let (manifest, mut entry) = put_blob(MANIFEST, &manifest.to_string().into())?;
        entry["annotations"] = json!({
            "io.containerd.image.name": name.as_str(),
            "org.opencontainers.image.ref.name": name.as_str(),
        });
        let paths: Vec<String> = digests.into_iter().map(blob_path).collect();
        let saved = json!([{
            "Config": blob_path(config), "Layers": paths, "RepoTags": [name.as_str()],
        }]);
        for (path, document) in [
            (
                "index.json",
                json!({ "manifests": [entry], "schemaVersion": 2 }),
            ),
            ("manifest.json", saved),
            ("oci-layout", json!({ "imageLayoutVersion": "1.0.0" })),
        ] {
            put(path, document.to_string().into())?;
        }
        Ok(ImageArchive {
            tar: write_tar(&files, Vec::new())?.into(),
            config,
            manifest,
        })
    }
}

/// Returns the suffix of a layer's media type.
fn media_type_suffix(layer: &[u8]) -> &'static str {
    if layer.starts_with(&GZIP) {
        "+gzip"
    } else if layer.starts_with(&ZSTD) {
        "+zstd"
    } else {
        ""
    }
}

fn blob_path(digest: Digest) -> String {
    format!("blobs/sha256/{digest}")
}

fn read_verified_blob(files: &Tree, blob: Blob) -> Result<Bytes, ImageError> {
    let bytes = read_member(files, &blob_path(blob.digest))?;
    if Digest::of(&bytes) != blob.digest {
        return Err(ImageError::Damaged(oci_digest(blob.digest)));
    }
    Ok(bytes)
}

/// Returns a file of the archive. `docker save` writes a repeated layer as a link to `../ID/FILE`.
fn read_member(files: &Tree, path: &str) -> Result<Bytes, ImageError> {
    let kind = |path: &str| Some(&files.get(&TreePath::new(path).ok()?)?.kind);
    let found = match kind(path) {
        Some(Kind::Symlink(target)) => target.strip_prefix("../").and_then(kind),
        other => other,
    };
    match found {
        Some(Kind::File(body)) => Ok(body.bytes().clone()),
        _ => Err(ImageError::Missing(path.to_owned())),
    }
}
