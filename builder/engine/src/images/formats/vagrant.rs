//! Boxes for Vagrant's libvirt provider, one for each node.
//!
//! A node is configured by its image and has no Vagrant user. Each box therefore includes a
//! Vagrantfile that disables Vagrant's SSH steps and attaches the VM to the cluster network with
//! the node's address.

use super::hypervisor::write_each;
use super::libvirt::{MEMORY, arch_and_machine, configured_gateway, host_address, mac_address};
use crate::built::BuiltImage;
use crate::images::assembly::Assembly;
use crate::images::node_disk::NodeDisk;
use crate::output::OutDir;
use imgbuild_base::{AnyError, Arch, Digest};
use imgbuild_formats::disk::DiskImage;
use imgbuild_formats::vagrant;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Addressing, Firmware, ImageFormat, Node};
use std::net::IpAddr;

/// Output format version. Changing it causes existing boxes to be regenerated.
const VERSION: &str = "2";

/// Writes the boxes, unless they are up to date.
pub(super) fn write(
    assembly: &Assembly<'_>,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let request = assembly.request();
    let recipe = &request.project.recipe;
    let made = assembly.plan().epoch;
    let write = |one: &NodeDisk<'_>, disk: &DiskImage, mut file: &fs_err::File| {
        vagrant::write(disk, &render_vagrantfile(recipe, one.node), made, &mut file)
    };
    // A node's settings depend on the whole recipe, since the network's gateway may come from any
    // node.
    let settings = recipe
        .nodes
        .iter()
        .map(|node| render_vagrantfile(recipe, node));
    let version = format!(
        "{VERSION} {}",
        Digest::of(settings.collect::<String>().as_bytes())
    );
    write_each(
        request,
        ImageFormat::VagrantLibvirt,
        &version,
        disks,
        out,
        write,
    )
}

/// Renders the Vagrantfile for a node's box.
fn render_vagrantfile(recipe: &Recipe, node: &Node) -> String {
    let (_, machine) = arch_and_machine(node.machine().arch);
    format!(
        r#"# {name} of the cluster {cluster}. Your own Vagrantfile comes on top of this one.

# The image is already configured and has no user for Vagrant, so nothing is done over ssh.
unless defined?(ImgbuildNode)
  class ImgbuildNode < Vagrant.plugin("2", :communicator)
    def ready?
      true
    end
  end

  class ImgbuildPlugin < Vagrant.plugin("2")
    name "imgbuild"
    communicator("imgbuild") {{ ImgbuildNode }}
  end
end

Vagrant.configure("2") do |config|
  config.vm.communicator = "imgbuild"
  config.vm.guest = :linux
  config.vm.synced_folder ".", "/vagrant", disabled: true
  config.vm.network :private_network, {network}

  config.vm.provider :libvirt do |libvirt|
    libvirt.memory = {MEMORY}
    libvirt.machine_type = "{machine}"
    # The node has only the cluster's network, and its address is known.
    libvirt.mgmt_attach = false
    libvirt.qemu_use_agent = true
{loader}  end
end
"#,
        name = node.name,
        cluster = recipe.cluster.name,
        network = network_options(recipe, node),
        loader = firmware_lines(node),
    )
}

/// Returns the lines that select UEFI firmware, or an empty string if the disk can also boot from a
/// BIOS.
fn firmware_lines(node: &Node) -> String {
    let file = match (node.image.firmware, node.machine().arch) {
        (Firmware::Hybrid, _) => return String::new(),
        (Firmware::Uefi, Arch::Amd64) => "/usr/share/ovmf/OVMF.fd",
        (Firmware::Uefi, _) => "/usr/share/qemu-efi-aarch64/QEMU_EFI.fd",
    };
    format!(
        "    # UEFI firmware, as on Debian and Ubuntu; on other systems, set its path in your own Vagrantfile.\n\
         \u{20}   libvirt.loader = \"{file}\"\n"
    )
}

/// Returns the options for the cluster network, named as in `--format libvirt`. Vagrant creates the
/// network if it is missing, unless the nodes use DHCP or IPv6, which Vagrant's networks do not
/// support.
fn network_options(recipe: &Recipe, node: &Node) -> String {
    let mut options = vec![
        format!("libvirt__network_name: \"{}\"", recipe.cluster.name),
        format!("mac: \"{}\"", mac_address(node)),
    ];
    let is_static = matches!(node.network.addressing, Addressing::Static { .. });
    if let (true, IpAddr::V4(address), Some(host)) = (is_static, node.address, host_address(recipe))
    {
        let forward = match configured_gateway(recipe) {
            Some(_) => "nat",
            None => "none",
        };
        options.extend([
            format!("ip: \"{address}\""),
            format!("libvirt__netmask: \"{}\"", node.subnet.netmask()),
            format!("libvirt__host_ip: \"{host}\""),
            format!("libvirt__forward_mode: \"{forward}\""),
            "libvirt__dhcp_enabled: false".to_owned(),
        ]);
    }
    options.join(",\n    ")
}
