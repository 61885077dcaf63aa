//! Writes a build's output files in every requested format.
//!
//! Each node's disk is assembled once ([`NodeDisk`](super::node_disk::NodeDisk)) and written
//! directly from the layers in each format: [`raw`] and [`packed`] images with their
//! [`block_maps`], standalone [`hypervisor`] images, [`thin`] images, [`vagrant`] boxes and [`iso`]s.
//! [`layers`] and [`overlay`]s need no disk. The [`os_list`] and [`libvirt`] files describe images
//! written in other formats. Up-to-date files are left untouched; they are recognised by a keyed
//! digest of all their inputs ([`target`]).

mod block_maps;
mod hypervisor;
mod iso;
mod layers;
mod libvirt;
mod os_list;
mod overlay;
mod packed;
mod raw;
mod target;
mod thin;
mod vagrant;

use crate::built::BuiltImage;
use crate::images::assembly::Assembly;
use crate::output::disk_space;
use crate::output::{ImageState, OutDir};
use crate::project::last_keys::check_output;
use crate::project::request::BuildRequest;
use imgbuild_base::{AnyError, NodeName};
use imgbuild_cluster::Composer;
use imgbuild_formats::compress::Codec;
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::ImageFormat;
use std::collections::BTreeSet;

/// Writes a build's files unless they are up to date, grouped by format, in recipe order. Removes
/// obsolete files from earlier builds.
pub(crate) fn write(
    assembly: &Assembly<'_>,
    composer: &Composer<'_>,
    secret: &ClusterSecret,
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    // Overlay archives and the admin bundle have keys too, but need no disks.
    check_output(assembly.request(), composer)?;
    write_all(assembly, composer, secret, out)
        .map_err(|error| disk_space::explain_full_disk(error, out.path(), None))
}

fn write_all(
    assembly: &Assembly<'_>,
    composer: &Composer<'_>,
    secret: &ClusterSecret,
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let request = assembly.request();
    let wanted = |format| request.formats.contains(&format);
    let mut files = Vec::new();
    if request.formats.iter().any(|format| format.has_system()) {
        let disks = assembly.node_disks(composer, secret)?;
        if wanted(ImageFormat::Img) {
            files.extend(raw::write(request, &disks, out)?);
        }
        for (format, codec) in [
            (ImageFormat::ImgZst, Codec::Zstd),
            (ImageFormat::ImgXz, Codec::Xz),
        ] {
            if wanted(format) {
                files.extend(packed::write(request, format, codec, &disks, out)?);
            }
        }
        block_maps::write(request, &disks, &mut files, out)?;
        for &format in &request.formats {
            if format.is_virtual_disk() {
                files.extend(hypervisor::write(request, format, &disks, out)?);
            } else if format == ImageFormat::Qcow2Thin {
                files.extend(thin::write(assembly, &disks, out)?);
            }
        }
        if wanted(ImageFormat::VagrantLibvirt) {
            files.extend(vagrant::write(assembly, &disks, out)?);
        }
        if wanted(ImageFormat::Iso) {
            files.extend(iso::write(assembly, &disks, out)?);
        }
        if wanted(ImageFormat::ConfigDisk) {
            files.extend(hypervisor::write_config_disks(request, &disks, out)?);
        }
        if wanted(ImageFormat::Layers) {
            files.extend(layers::write(assembly, &disks, out)?);
        }
        if wanted(ImageFormat::OsList) {
            let list = os_list::write(assembly, &disks, &files, out)?;
            files.push(list);
        }
        if wanted(ImageFormat::Libvirt) {
            files.extend(libvirt::write(assembly, &files, out)?);
        }
    }
    if wanted(ImageFormat::Overlay) {
        files.extend(overlay::write(assembly, composer, secret, out)?);
    }
    let current: BTreeSet<String> = files.iter().map(|file| file.name.clone()).collect();
    let is_wanted = |name: &str, state: &ImageState| {
        current.contains(name) || should_keep(request, name, state)
    };
    out.retain(|name, state| name.starts_with(thin::BASE) || is_wanted(name, state))?;
    // A thin disk that stays, because a machine has used it, is useless without its backing file.
    let suffix = ImageFormat::Qcow2Thin.suffix().unwrap_or_default();
    if !out.has_file(|name| name.contains(suffix) && !current.contains(name))? {
        out.retain(is_wanted)?;
    }
    out.record_names(request.names.template());
    Ok(files)
}

/// Whether to keep a file that this build did not write, such as a node's image in a different
/// format, or a file of an unselected node. Content-addressed files are only known to be obsolete
/// if this build wrote all files of their kind.
fn should_keep(request: &BuildRequest, name: &str, state: &ImageState) -> bool {
    let recipe = &request.project.recipe;
    let all = request.nodes().len() == recipe.nodes.len();
    let is_complete = |format| all && request.formats.contains(&format);
    if name.starts_with(layers::DIRECTORY) {
        return !is_complete(ImageFormat::Layers);
    }
    if name.starts_with(thin::BASE) {
        return !is_complete(ImageFormat::Qcow2Thin);
    }
    let own = name.trim_prefix(libvirt::DIRECTORY);
    let whose = own.split_once('.').map_or(own, |(whose, _)| whose);
    let whose = state.owner.as_deref().unwrap_or(whose);
    let is_for_all = [os_list::NAME, libvirt::NETWORK, libvirt::SCRIPT].contains(&own);
    let node = recipe
        .nodes
        .iter()
        .map(|node| &node.name)
        .find(|node| node.as_str() == whose);
    is_for_all || node.is_some_and(|node| own != name || !is_renamed(request, name, node))
}

/// Whether this build wrote the same node's file under a different name.
fn is_renamed(request: &BuildRequest, name: &str, node: &NodeName) -> bool {
    let has_name = name.strip_prefix(request.names.stem(node));
    if has_name.is_some_and(|rest| rest.starts_with('.')) {
        return false;
    }
    let image = name.trim_suffix(".bmap");
    let ends = |format: &ImageFormat| format.suffix().filter(|suffix| image.ends_with(suffix));
    // `.thin.qcow2` is also a `.qcow2`.
    let format = ImageFormat::ALL
        .into_iter()
        .filter(|format| ends(format).is_some());
    let format = format.max_by_key(|format| ends(format).map(str::len));
    let is_written = request.nodes().iter().any(|wanted| wanted.name == *node);
    is_written && format.is_some_and(|format| request.formats.contains(&format))
}
