//! Resolves the requested output formats and the formats that they depend on.

use crate::project::base_url::BaseUrl;
use imgbuild_base::{AnyError, Failure};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ImageFormat, Machine, Node};
use std::collections::BTreeSet;

/// Returns the requested formats plus those that they depend on, without those that fit none of
/// the selected `nodes`.
pub(crate) fn with_dependencies(
    asked: &[ImageFormat],
    recipe: &Recipe,
    nodes: &[&Node],
    base_url: Option<&BaseUrl>,
) -> Result<BTreeSet<ImageFormat>, AnyError> {
    let image = &recipe.image;
    let is_for = |format: &ImageFormat, nodes: &[&Node]| {
        nodes.iter().any(|node| format.is_for(node.machine()))
    };
    let all = recipe.all_nodes().nodes;
    if let Some(format) = asked.iter().find(|format| !is_for(format, &all)) {
        return Err(unsupported_format_error(image.machine, *format));
    }
    let mut formats: BTreeSet<ImageFormat> = asked.iter().copied().collect();
    formats.retain(|format| is_for(format, nodes));
    let has_none = |node: &&&Node| !formats.iter().any(|format| format.is_for(node.machine()));
    if let (Some(node), Some(format)) = (nodes.iter().find(has_none), asked.first()) {
        return Err(unsupported_format_error(node.machine(), *format)
            .while_doing(format!("choosing a format for {}", node.name)));
    }
    if formats.contains(&ImageFormat::Iso) && !image.secure_boot.is_debian() {
        let error =
            Failure::Recipe.error("the format iso does not support `secure_boot = \"own\"`");
        return Err(
            error.hint("install from a live system with `imgbuild install NAME NODE USER@HOST`")
        );
    }
    if formats.contains(&ImageFormat::ConfigDisk) {
        check_config_disks(recipe, nodes)?;
    }
    if formats.contains(&ImageFormat::OsList) {
        base_url.ok_or_else(missing_base_url_error)?;
        if os_list_format(&formats).is_none() {
            formats.insert(ImageFormat::ImgXz);
        }
    }
    if formats.contains(&ImageFormat::Libvirt) && libvirt_format(&formats).is_none() {
        formats.insert(ImageFormat::Qcow2);
    }
    Ok(formats)
}

/// Such nodes do not take a layer from another disk, which nothing has verified or encrypted.
fn check_config_disks(recipe: &Recipe, nodes: &[&Node]) -> Result<(), AnyError> {
    let is_encrypted =
        |node: &&Node| ImageFormat::ConfigDisk.is_for(node.machine()) && node.image.encrypt.is_on();
    let setting = if recipe.image.secure_boot.is_own() {
        "secure_boot = \"own\""
    } else if nodes.iter().any(is_encrypted) {
        "encrypt"
    } else {
        return Ok(());
    };
    Err(Failure::Recipe
        .error(format!(
            "the format config-disk does not support `{setting}`"
        ))
        .hint("give each machine its own disk, for example with --format qcow2"))
}

fn unsupported_format_error(machine: Machine, format: ImageFormat) -> AnyError {
    let Machine { board, arch } = machine;
    let fitting = ImageFormat::ALL
        .into_iter()
        .filter(|one| one.is_for(machine));
    let fitting: Vec<&str> = fitting.map(ImageFormat::as_str).collect();
    Failure::Recipe
        .error(format!(
            "board {board} ({arch}) does not support the {format} format"
        ))
        .hint(format!("it supports {}", fitting.join(", ")))
}

/// Rejects formats that define one virtual network, if the nodes do not share one.
pub(crate) fn check_subnet(
    formats: &BTreeSet<ImageFormat>,
    recipe: &Recipe,
) -> Result<(), AnyError> {
    let needs_subnet = |format: &&ImageFormat| {
        matches!(format, ImageFormat::Libvirt | ImageFormat::VagrantLibvirt)
    };
    match formats.iter().find(needs_subnet) {
        Some(format) if recipe.subnet.is_none() => Err(Failure::Recipe
            .error(format!("the format {format} needs all nodes in one subnet"))
            .hint(
                "set `network.subnet`, or use the format qcow2 and define the networks yourself",
            )),
        _ => Ok(()),
    }
}

/// Returns the error for requesting the Raspberry Pi Imager list without a base URL.
pub(crate) fn missing_base_url_error() -> AnyError {
    Failure::Other
        .error("os-list needs the URL where the images will be available")
        .hint(
            "pass it with --base-url, for example https://images.example.org/home/ or \
             file:///srv/images/home/: Raspberry Pi Imager does not support relative URLs",
        )
}

/// Picks the format that Imager will download.
pub(crate) fn os_list_format(formats: &BTreeSet<ImageFormat>) -> Option<ImageFormat> {
    [ImageFormat::ImgXz, ImageFormat::ImgZst, ImageFormat::Img]
        .into_iter()
        .find(|format| formats.contains(format))
}

/// Picks the disk format for libvirt VMs.
pub(crate) fn libvirt_format(formats: &BTreeSet<ImageFormat>) -> Option<ImageFormat> {
    [ImageFormat::Qcow2, ImageFormat::Qcow2Thin, ImageFormat::Img]
        .into_iter()
        .find(|format| formats.contains(format))
}
