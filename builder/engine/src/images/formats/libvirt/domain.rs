//! Domain XML for a node's VM (libvirt's `formatdomain`).

use super::cluster::{LibvirtCluster, LibvirtGuest, MEMORY, POOL, arch_and_machine};

const TPM: &str = r#"    <tpm>
      <backend type="emulator" version="2.0"/>
    </tpm>
"#;

fn firmware_xml(cluster: &LibvirtCluster<'_>) -> String {
    if cluster.firmware.is_empty() {
        return String::new();
    }
    let features: String = cluster
        .firmware
        .iter()
        .map(|(name, enabled)| format!("      <feature enabled=\"{enabled}\" name=\"{name}\"/>\n"))
        .collect();
    format!("    <firmware>\n{features}    </firmware>\n")
}

/// Renders the domain: virtio disk and network, a serial console and no display. libvirt picks a
/// UEFI firmware that can boot the images.
pub(super) fn xml(cluster: &LibvirtCluster<'_>, guest: &LibvirtGuest<'_>) -> String {
    let (arch, machine) = arch_and_machine(guest.node.machine().arch);
    format!(
        r#"<domain type="kvm">
  <name>{name}</name>
  <memory unit="MiB">{MEMORY}</memory>
  <vcpu>1</vcpu>
  <os firmware="efi">
    <type arch="{arch}" machine="{machine}">hvm</type>
{features}    <boot dev="hd"/>
  </os>
  <features>
    <acpi/>
  </features>
  <cpu mode="maximum"/>
  <clock offset="utc"/>
  <devices>
    <disk type="volume" device="disk">
      <driver name="qemu" type="{driver}" discard="unmap"/>
      <source pool="{POOL}" volume="{volume}"/>
      <target dev="vda" bus="virtio"/>
    </disk>
    <interface type="network">
      <mac address="{mac}"/>
      <source network="{network}"/>
      <model type="virtio"/>
    </interface>
    <console type="pty"/>
    <rng model="virtio">
      <backend model="random">/dev/urandom</backend>
    </rng>
{tpm}  </devices>
</domain>
"#,
        name = guest.name,
        features = firmware_xml(cluster),
        tpm = if guest.has_tpm() { TPM } else { "" },
        driver = cluster.driver,
        volume = guest.volume_name(cluster),
        mac = guest.mac,
        network = cluster.name,
    )
}
