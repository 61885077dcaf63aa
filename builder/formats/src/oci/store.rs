//! The on-disk layout used by the containers/storage overlay driver. See `images.go`, `layers.go`
//! and `drivers/overlay` in that project.

use super::{Assembled, OciError, OciImage, oci_digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use imgbuild_base::{Digest, Epoch, Meta, Tree, TreePath};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// Builds a store of `images` in the directory `at`, for use in `additionalimagestores` in
/// storage.conf(5). The store's metadata files are timestamped `epoch`, while the images' files
/// keep their own times.
///
/// # Errors
/// Returns [`OciError`] if an image cannot be assembled or two images are duplicates.
pub fn store(images: &[OciImage], at: &TreePath, epoch: Epoch) -> Result<Tree, OciError> {
    let assembled = images
        .iter()
        .map(OciImage::assemble)
        .collect::<Result<Vec<_>, _>>()?;
    for (nth, image) in assembled.iter().enumerate() {
        let same = |other: &&Assembled| {
            other.name == image.name || other.layer.digest == image.layer.digest
        };
        if let Some(other) = assembled.iter().take(nth).find(same) {
            return Err(OciError::Twice(other.name.clone(), image.name.clone()));
        }
    }
    let mut store = ContainerStore {
        tree: Tree::new(),
        at,
        epoch,
    };
    for image in &assembled {
        store.put_layer(image)?;
        store.put_image(image)?;
    }
    let layers: Vec<LayerRecord<'_>> = assembled.iter().map(LayerRecord::of).collect();
    store.put_file("overlay-layers/layers.json", serde_json::to_vec(&layers)?)?;
    store.put_file("overlay-layers/layers.lock", Vec::new())?;
    let images: Vec<StoredImage<'_>> = assembled.iter().map(StoredImage::of).collect();
    store.put_file("overlay-images/images.json", serde_json::to_vec(&images)?)?;
    store.put_file("overlay-images/images.lock", Vec::new())?;
    Ok(store.tree)
}

struct ContainerStore<'a> {
    tree: Tree,
    at: &'a TreePath,
    epoch: Epoch,
}

impl ContainerStore<'_> {
    fn put_file(&mut self, path: &str, bytes: impl Into<Bytes>) -> Result<(), OciError> {
        let meta = Meta::root(0o644, self.epoch);
        self.tree.put_file(self.at.join(path)?, meta, bytes);
        Ok(())
    }

    fn put_layer(&mut self, image: &Assembled) -> Result<(), OciError> {
        let dir = format!("overlay/{}", image.layer.digest);
        let link = short_link_name(image.layer.digest);
        let diff = self.at.join(&format!("{dir}/diff"))?;
        self.tree
            .put_dir(diff.clone(), Meta::root(0o755, self.epoch));
        for (path, entry) in image.layer.root.iter() {
            self.tree.put(diff.join(path.as_str())?, entry.clone());
        }
        let target = format!("../{}/diff", image.layer.digest);
        let short = self.at.join(&format!("overlay/l/{link}"))?;
        self.tree.put_link(short, target, self.epoch);
        self.put_file(&format!("{dir}/link"), link)
    }

    fn put_image(&mut self, image: &Assembled) -> Result<(), OciError> {
        let dir = format!("overlay-images/{}", Digest::of(&image.config));
        for (name, bytes) in big_data(image) {
            self.put_file(&format!("{dir}/{}", file_name(&name)), bytes)?;
        }
        Ok(())
    }
}

/// Returns a layer's short link name of 26 uppercase letters and digits. podman picks this at
/// random, but here it is derived from the layer digest.
fn short_link_name(layer: Digest) -> String {
    layer.to_string().to_uppercase().chars().take(26).collect()
}

/// Returns the named data items stored with an image: the manifest, under two names, and the
/// configuration.
fn big_data(image: &Assembled) -> BTreeMap<String, Bytes> {
    let manifest = oci_digest(Digest::of(&image.manifest));
    let config = oci_digest(Digest::of(&image.config));
    BTreeMap::from([
        ("manifest".to_owned(), image.manifest.clone()),
        (format!("manifest-{manifest}"), image.manifest.clone()),
        (config, image.config.clone()),
    ])
}

/// Returns the file name for a data item. Names with only lowercase letters, digits and dots are
/// used as is. Any other name becomes `=` followed by its Base64 encoding.
fn file_name(name: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'.';
    if name.bytes().all(plain) {
        name.to_owned()
    } else {
        format!("={}", BASE64.encode(name))
    }
}

/// An entry in layers.json.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct LayerRecord<'a> {
    id: String,
    created: &'a str,
    compressed_diff_digest: String,
    compressed_size: u64,
    diff_digest: String,
    diff_size: u64,
    #[serde(rename = "uidset")]
    users: &'a BTreeSet<u32>,
    #[serde(rename = "gidset")]
    groups: &'a BTreeSet<u32>,
}

impl<'a> LayerRecord<'a> {
    fn of(image: &'a Assembled) -> Self {
        let layer = &image.layer;
        Self {
            id: layer.digest.to_string(),
            created: &image.created,
            compressed_diff_digest: oci_digest(layer.digest),
            compressed_size: layer.size,
            diff_digest: oci_digest(layer.digest),
            diff_size: layer.size,
            users: &layer.users,
            groups: &layer.groups,
        }
    }
}

/// An entry in images.json.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct StoredImage<'a> {
    id: String,
    digest: String,
    names: [&'a str; 1],
    layer: String,
    created: &'a str,
    big_data_names: Vec<String>,
    big_data_sizes: BTreeMap<String, usize>,
    big_data_digests: BTreeMap<String, String>,
}

impl<'a> StoredImage<'a> {
    fn of(image: &'a Assembled) -> Self {
        let data = big_data(image);
        let digest = |bytes: &Bytes| oci_digest(Digest::of(bytes));
        Self {
            id: Digest::of(&image.config).to_string(),
            digest: digest(&image.manifest),
            names: [image.name.as_str()],
            layer: image.layer.digest.to_string(),
            created: &image.created,
            big_data_names: data.keys().cloned().collect(),
            big_data_sizes: data.iter().map(|(k, v)| (k.clone(), v.len())).collect(),
            big_data_digests: data.iter().map(|(k, v)| (k.clone(), digest(v))).collect(),
        }
    }
}
