//! Writes one disk in the format of a hypervisor or a cloud: a node's own, or a template.

use crate::images::layout::LayerFile;
use crate::images::shared_disk::SharedDisk;
use imgbuild_base::{Digest, Hasher};
use imgbuild_formats::gpt::Guid;
use imgbuild_formats::ova::{self, Appliance, OvfFirmware};
use imgbuild_formats::vmdk::{self, ContentId};
use imgbuild_formats::{gce, qcow2, vhd, vhdx};
use imgbuild_recipe::resolved::ImageFormat;
use std::error::Error;
use std::num::{NonZeroU16, NonZeroU32};

/// An appliance's CPU count and memory in MiB. The memory is twice the required amount.
const CPUS: NonZeroU16 = NonZeroU16::MIN;
const MEMORY: NonZeroU32 = NonZeroU32::new(512).expect("512 is not zero");

/// An error from one of the formats' writers.
pub type WriterError = Box<dyn Error + Send + Sync>;

#[derive(Clone, Copy, Debug)]
pub struct VirtualDisk<'a> {
    pub shared: &'a SharedDisk,
    /// `None` for a template.
    pub node_layer: Option<&'a LayerFile>,
    /// The name of the machine in an appliance.
    pub machine: &'a str,
    pub file_name: &'a str,
}

impl VirtualDisk<'_> {
    /// Writes the disk in a format for which [`ImageFormat::is_virtual_disk`] is true. Each writer
    /// uses all CPUs, and reads none of the empty space.
    pub fn write(&self, format: ImageFormat, mut file: &fs_err::File) -> Result<(), WriterError> {
        let lay_out = |size| self.shared.lay_out(self.node_layer, size);
        let (disk, id) = (lay_out(None)?.image, self.identify());
        let made = self.shared.options().epoch;
        match format {
            ImageFormat::Qcow2 => qcow2::write(&disk, &mut file)?,
            ImageFormat::Vmdk => {
                let name = self.file_name.parse()?;
                vmdk::write(&disk, &name, ContentId::derived(id), &mut file)?;
            }
            ImageFormat::Vhd => vhd::write(&disk, Guid::derived("vhd", id), made, &mut file)?,
            ImageFormat::Vhdx => vhdx::write(&disk, Guid::derived("vhdx", id), &mut file)?,
            ImageFormat::Ova => {
                let appliance = Appliance {
                    name: self.machine.parse()?,
                    cpus: CPUS,
                    memory_mib: MEMORY,
                    firmware: OvfFirmware::Efi,
                    disk: id,
                    made,
                };
                ova::write(&disk, &appliance, &mut file)?;
            }
            ImageFormat::Gcp => {
                let size = gce::rounded(disk.size());
                let size = Some(size).filter(|size| *size != disk.size());
                gce::write(&lay_out(size)?.image, made, &mut file)?;
            }
            other => return Err(format!("{other} is not the format of a virtual disk").into()),
        }
        Ok(())
    }

    /// Returns the digest from which the formats derive their identifiers. It covers the disk's
    /// content and size.
    fn identify(&self) -> Digest {
        let mut hasher = Hasher::new();
        hasher.field("disk ID").field(self.shared.key.as_bytes());
        if let Some(layer) = self.node_layer {
            hasher.field(layer.body.digest().as_bytes());
        }
        hasher.finish()
    }
}
