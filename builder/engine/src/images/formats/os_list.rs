//! Writes `os-list.json`, a custom image repository for Raspberry Pi Imager. The format follows
//! os-list-schema.json in Imager's source; `init_format` and `devices` follow its official list.
//!
//! Imager does not support relative URLs, so the user must supply a base URL. It verifies the
//! SHA-256 of both the download and the written image.

use super::target::OutputFile;
use crate::built::BuiltImage;
use crate::images::assembly::Assembly;
use crate::images::node_disk::{NodeDisk, disks_for_format, read_disks};
use crate::output::OutDir;
use crate::project::formats;
use imgbuild_base::{AnyError, Arch, Digest, Failure, Hasher, Tree, date};
use imgbuild_formats::disk;
use imgbuild_recipe::resolved::{ImageFormat, Node};
use serde::Serialize;
use std::io::Write as _;

pub(super) const NAME: &str = "os-list.json";
/// Output format version. Changing it causes an existing list to be regenerated.
const VERSION: &str = "imgbuild os list 2";
/// An icon bundled with Imager.
const ICON: &str = "icons/use_custom.png";

#[derive(Serialize)]
struct OsListFile<'a> {
    imager: serde_json::Value,
    os_list: Vec<OsListEntry<'a>>,
}

#[derive(Serialize)]
struct OsListEntry<'a> {
    name: String,
    description: String,
    icon: &'static str,
    url: String,
    extract_size: u64,
    extract_sha256: Digest,
    image_download_size: u64,
    image_download_sha256: Digest,
    release_date: &'a str,
    /// Turns off Imager's customisation, since nodes are configured by the recipe.
    init_format: &'static str,
    devices: &'a [&'static str],
}

/// Returns Imager's names for the boards that an image can boot on, based on its device trees.
fn imager_devices(arch: Arch, boot: &Tree) -> Vec<&'static str> {
    // A Zero 2 W counts as a Pi 3, and a CM4 as a Pi 4.
    let boards: &[(&str, &str)] = match arch {
        Arch::Arm64 => &[
            ("bcm2712-", "pi5-64bit"),
            ("bcm2711-", "pi4-64bit"),
            ("bcm2837-", "pi3-64bit"),
        ],
        Arch::Armhf => &[("bcm2837-", "pi3-32bit"), ("bcm2836-", "pi2-32bit")],
        Arch::Amd64 => &[],
    };
    let is_there = |chip: &str| boot.iter().any(|(path, _)| path.as_str().starts_with(chip));
    boards
        .iter()
        .filter(|(chip, _)| is_there(chip))
        .map(|(_, name)| *name)
        .collect()
}

/// Writes the list of these images, unless it already exists.
pub(super) fn write(
    assembly: &Assembly<'_>,
    disks: &[NodeDisk<'_>],
    files: &[BuiltImage],
    out: &mut OutDir,
) -> Result<BuiltImage, AnyError> {
    let request = assembly.request();
    let base = request
        .base_url
        .as_ref()
        .ok_or_else(formats::missing_base_url_error)?;
    let format = formats::os_list_format(&request.formats);
    let disks = disks_for_format(disks, ImageFormat::OsList);
    let is_listed = |file: &&BuiltImage| {
        Some(file.format) == format && disks.iter().any(|disk| file.belongs_to(&disk.node.name))
    };
    let images: Vec<&BuiltImage> = files.iter().filter(is_listed).collect();
    let mut key = Hasher::new();
    key.field(VERSION).field(base.as_str());
    for (image, one) in images.iter().zip(&disks) {
        key.field(&image.name).field(one.key.as_bytes());
    }
    let target = OutputFile::new(
        out,
        ImageFormat::OsList,
        None,
        NAME.to_owned(),
        key.finish(),
    );
    if !target.is_missing() {
        return target.finish(out, None);
    }
    let read = read_disks(&disks)?;
    let raw: Vec<_> = read.iter().map(|disk| (&disk.image, disk.own)).collect();
    let (raw, head) = disk::digests(&raw, out.prefix_digest());
    let recipe = &request.project.recipe;
    let date = date(assembly.plan().epoch);
    let etcd = |node: &Node| match node.etcd_binaries().map(|(source, _)| source.version()) {
        Some(Some(version)) => format!("etcd {version}"),
        Some(None) => "etcd".to_owned(),
        None => recipe.cluster.name.to_string(),
    };
    let devices = disks
        .iter()
        .map(|disk| Ok(imager_devices(disk.node.machine().arch, disk.boot_files()?)))
        .collect::<Result<Vec<_>, AnyError>>()?;
    let items = images.iter().zip(&disks).zip(raw).zip(&read).zip(&devices);
    let os_list = items
        .map(|((((image, one), raw), disk), devices)| OsListEntry {
            name: format!("{} of {}", one.node.name, recipe.cluster.name),
            description: format!("{} at {}", etcd(one.node), one.node.address),
            icon: ICON,
            url: format!("{}{}", base.as_str(), image.name),
            extract_size: disk.image.size().get(),
            extract_sha256: raw,
            image_download_size: image.size,
            image_download_sha256: image.sha256,
            release_date: &date,
            init_format: "none",
            devices,
        })
        .collect();
    // Imager 2 first asks for one of these devices. Without tags, it shows every image.
    let device = serde_json::json!({
        "name": "Raspberry Pi",
        "description": "Any board that these images support",
        "tags": [],
    });
    let imager = serde_json::json!({ "devices": [device] });
    let mut text = serde_json::to_vec_pretty(&OsListFile { imager, os_list })
        .map_err(|error| Failure::Other.error(error))?;
    text.push(b'\n');
    out.write(NAME, |mut file| file.write_all(&text))?;
    out.record_prefix_digest(head);
    target.finish(out, Some(Digest::of(&text)))
}
