//! Files for running the cluster on libvirt: `libvirt/network.xml`, a `libvirt/NODE.domain.xml` per
//! node, and `libvirt/virt-install.sh`, which creates everything from the images.
//!
//! The files contain no build host paths. Disks are referenced as volumes in a storage pool, and
//! the script copies the images there so that the originals stay unmodified. Addresses are built
//! into the images, so no external configuration is needed.

mod cluster;
mod domain;
mod network;
mod script;

use super::target::{self, OutputFile};
use crate::built::BuiltImage;
use crate::images::assembly::Assembly;
use crate::output::OutDir;
use crate::project::formats;
use crate::project::request::BuildRequest;
use cluster::{LibvirtCluster, LibvirtGuest};
use imgbuild_base::{AnyError, Digest, Failure};
use imgbuild_recipe::resolved::{ImageFormat, Node};
use rayon::prelude::*;
use std::io::Write as _;

pub(super) use cluster::{MEMORY, arch_and_machine, mac_address};
pub(super) use network::{configured_gateway, host_address};

pub(super) const DIRECTORY: &str = "libvirt/";
pub(super) const NETWORK: &str = "network.xml";
pub(super) const SCRIPT: &str = "virt-install.sh";
/// Writes the files for the nodes among `images`, unless they are up to date.
pub(super) fn write(
    assembly: &Assembly<'_>,
    images: &[BuiltImage],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let request = assembly.request();
    let format = formats::libvirt_format(&request.formats);
    let cluster = describe_cluster(request, format, images)?;
    let mut texts = vec![
        (None, NETWORK.to_owned(), network::xml(&cluster)),
        (None, SCRIPT.to_owned(), script::render(&cluster)),
    ];
    for guest in &cluster.guests {
        let name = format!("{}.domain.xml", guest.node.name);
        texts.push((Some(guest.node), name, domain::xml(&cluster, guest)));
    }
    let files: Vec<(OutputFile<'_>, &str)> = texts
        .iter()
        .map(|(node, name, text)| {
            let name = format!("{DIRECTORY}{name}");
            let key = Digest::of(text.as_bytes());
            (
                OutputFile::new(out, ImageFormat::Libvirt, *node, name, key),
                &**text,
            )
        })
        .collect();
    let digests: Vec<Digest> = files
        .par_iter()
        .filter(|(target, _)| target.is_missing())
        .map(|(target, text)| {
            out.write(&target.name, |mut file| file.write_all(text.as_bytes()))?;
            Ok(Digest::of(text.as_bytes()))
        })
        .collect::<std::io::Result<_>>()?;
    let targets = files.into_iter().map(|(target, _)| target).collect();
    target::finish_all(targets, digests, out)
}

fn describe_cluster<'a>(
    request: &'a BuildRequest,
    format: Option<ImageFormat>,
    images: &'a [BuiltImage],
) -> Result<LibvirtCluster<'a>, AnyError> {
    let recipe = &request.project.recipe;
    let name = recipe.cluster.name.as_str();
    let mut nodes = request.nodes();
    nodes.retain(|node| ImageFormat::Libvirt.is_for(node.machine()));
    let of_format: Vec<&BuiltImage> = images
        .iter()
        .filter(|image| Some(image.format) == format)
        .collect();
    let guest = |node: &&'a Node| {
        let image = of_format
            .iter()
            .find(|image| image.belongs_to(&node.name))
            .ok_or_else(|| {
                Failure::Other.error(format!("{} has no image for libvirt", node.name))
            })?;
        Ok(LibvirtGuest {
            node,
            image: &image.name,
            name: format!("{name}-{}", node.name),
            mac: mac_address(node),
        })
    };
    Ok(LibvirtCluster {
        recipe,
        name,
        driver: match format {
            Some(ImageFormat::Img) => "raw",
            _ => "qcow2",
        },
        bases: of_format
            .iter()
            .filter(|image| image.owner.is_none())
            .map(|image| image.name.as_str())
            .collect(),
        firmware: match (
            recipe.image.secure_boot.is_own(),
            nodes
                .iter()
                .all(|node| request.lock.has_secure_boot(node.machine())),
        ) {
            // Setup mode, in which the image enrols its own keys.
            (true, _) => &[("secure-boot", "yes"), ("enrolled-keys", "no")],
            (false, true) => &[],
            (false, false) => &[("secure-boot", "no")],
        },
        guests: nodes.iter().map(guest).collect::<Result<_, AnyError>>()?,
    })
}

#[cfg(test)]
mod tests;
