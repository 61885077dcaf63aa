//! `index.html`: the release's web page, which works both from a web server and from a local
//! directory.
//!
//! The page is a single self-contained file, and all content is available without JavaScript.
//! Scripts only add the package search, which can be preset in the URL fragment (`index.html#ssl`).

use super::about::ReleaseDraft;
use imgbuild_attest::manifest::{BootRecord, ImageRecord};
use imgbuild_attest::sbom::{Bom, ListedPackage};
use imgbuild_base::{Arch, ByteSize, date};
use minijinja::value::Serde;
use minijinja::{Environment, Value, context};
use serde::Serialize;
use std::collections::BTreeMap;

const TEMPLATE: &str = include_str!("index.html");

/// The labels of the shared layers, by file name.
pub(super) type LayerLabels<'a> = BTreeMap<&'a str, &'a str>;

pub(super) fn html(
    about: &ReleaseDraft<'_>,
    bills: &BTreeMap<Arch, Bom>,
    labels: &LayerLabels<'_>,
) -> Result<String, minijinja::Error> {
    let mut contents: Vec<ListedPackage<'_>> = Vec::new();
    for bill in bills.values() {
        let new: Vec<_> = bill
            .listed()
            .filter(|package| !contents.contains(package))
            .collect();
        contents.extend(new);
    }
    let mut environment = Environment::new();
    environment.add_filter("size", |bytes: u64| ByteSize::bytes(bytes).to_string());
    let page = context! {
        name => about.name,
        recipe => about.recipe_file.as_str(),
        lock => about.lock_file.as_str(),
        builder => env!("CARGO_PKG_VERSION"),
        date => date(about.epoch),
        machine => about.describe_machines(),
        arch => about.describe_archs(),
        archs => Value::from_iter(bills.keys().map(|arch| arch.debian())),
        suite => about.recipe.image.suite.as_str(),
        what => about.describe_cluster(),
        etcd_on => about.etcd_prefix(),
        nodes => Value::from_iter(about.node_names()),
        key => about.key.map(|key| key.id().to_string()),
        checks => Serde(about.verify_instructions()),
        ways => Serde(about.install_instructions()),
        images => Serde(about.images),
        pictures => Value::from_iter(about.images.iter().map(|image| Serde(ImageSizes::of(image, labels)))),
        contents => Serde(contents),
    };
    // The template name's extension selects the escaping mode.
    environment.add_template("index.html", TEMPLATE)?;
    environment.get_template("index.html")?.render(page)
}

/// The sizes of an image's files, grouped by purpose.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct ImageSizes<'a> {
    image: &'a str,
    /// Total size of all parts in bytes.
    total: u64,
    parts: Vec<PageLayer<'a>>,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
struct PageLayer<'a> {
    what: &'a str,
    size: u64,
}

const NODE_LAYER: &str = "the node's own: address, certificates, keys";

impl<'a> ImageSizes<'a> {
    fn of(image: &'a ImageRecord, labels: &LayerLabels<'a>) -> Self {
        let parts = Self::group_by_purpose(&image.disk.boot, labels);
        Self {
            image: image.file.path.as_str(),
            total: parts.iter().map(|part| part.size).sum(),
            parts,
        }
    }

    fn group_by_purpose(boot: &BootRecord, labels: &LayerLabels<'a>) -> Vec<PageLayer<'a>> {
        let what = |path: &str| match path.strip_prefix("layers/") {
            Some(name) => labels.get(name).copied().unwrap_or(NODE_LAYER),
            None => "kernel and firmware",
        };
        let mut parts: Vec<PageLayer<'a>> = Vec::new();
        for (path, file) in &boot.files {
            let what = what(path);
            match parts.iter_mut().find(|part| part.what == what) {
                Some(part) => part.size += file.size,
                None => parts.push(PageLayer {
                    what,
                    size: file.size,
                }),
            }
        }
        parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_attest::manifest::BootFile;
    use imgbuild_base::Digest;

    #[test]
    fn groups_file_sizes_by_purpose() {
        let file = |path: &str, size| {
            let sha256 = Digest::of(path.as_bytes());
            (path.to_owned(), BootFile { size, sha256 })
        };
        let boot = BootRecord {
            label: "BOOT".to_owned(),
            volume_id: 1,
            files: [
                file("EFI/BOOT/BOOTX64.EFI", 5),
                file("vmlinuz", 7),
                file("layers/00-base-amd64-1.squashfs", 100),
                file("layers/05-modules-amd64-1.squashfs", 10),
                file("layers/20-etcd-0-1.squashfs", 30),
            ]
            .into(),
        };
        let labels = LayerLabels::from([
            ("00-base-amd64-1.squashfs", "operating system"),
            ("05-modules-amd64-1.squashfs", "kernel modules"),
        ]);
        let parts = ImageSizes::group_by_purpose(&boot, &labels);
        let told: Vec<(&str, u64)> = parts.iter().map(|part| (part.what, part.size)).collect();
        assert_eq!(
            told,
            [
                ("kernel and firmware", 12),
                ("operating system", 100),
                ("kernel modules", 10),
                (NODE_LAYER, 30)
            ]
        );
    }
}
