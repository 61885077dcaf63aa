//! Writes images to cards and disks and verifies the result.
//!
//! [`host`] lists this machine's disks and detects those that are unsafe to write. [`content`]
//! provides the data: a node's disk assembled in memory, or an image file. [`preparation`] plans
//! the other changes to the medium, and [`write_device`] applies everything in order.
//! [`keep_state`] preserves the data and the [`boot_options`] of a [`used_disk`], for which
//! [`boot_volume`] may have to lay out the boot partition again. [`state_from`] copies both from an
//! [`old_disk`] instead. [`device`] accesses the medium, and [`capacity`] detects a fake capacity.

mod boot_options;
mod boot_volume;
mod capacity;
pub mod content;
mod device;
pub mod host;
mod keep_state;
mod old_disk;
mod preparation;
mod state_from;
mod target;
mod used_disk;
mod write;

pub use imgbuild_formats::install_plan::OldData;
pub use old_disk::OldDisk;

use crate::inspect::{Inspection, NodeIdentity, read_time};
use crate::medium::{LARGEST, Medium};
use crate::opened::OpenedDisk;
use content::{DiskContent, ImageFile};
use device::OpenDevice;
use host::{DiskRefusal, PathKind, SysRoot};
use imgbuild_base::{AnyError, ByteSize, Epoch, Events, Failure, quoted, with_causes};
use imgbuild_cluster::{CERTIFICATES_FROM, CERTIFICATES_UNTIL};
use imgbuild_formats::boot_partition::{BOOT_OPTIONS, PI_COMMAND_LINE, VM_COMMAND_LINE};
use imgbuild_formats::source::Source as _;
use keep_state::SystemImage;
use preparation::{WritePreparation, unreadable_image_error};
use state_from::MovedDisk;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;
use target::WriteTarget;
pub use used_disk::identify_card;

/// The result of a successful, verified flash.
#[derive(Debug)]
pub struct FlashReport {
    pub device: PathBuf,
    pub written: u64,
    /// The number of bytes zeroed before writing.
    pub erased: u64,
    /// Elapsed time, including verification.
    pub seconds: f64,
}

/// Suggested file size, enough for any typical image. The file is sparse, so only written data
/// takes up space.
const SUGGESTED_FILE_SIZE: ByteSize = ByteSize::mib(4 << 10);

/// Returns a shell command that creates a file of `size` and, if needed, its parent directory.
fn create_file_command(size: ByteSize, path: &Path) -> String {
    let dir = path.parent().filter(|dir| *dir != Path::new(""));
    let dir = dir.filter(|dir| !dir.exists());
    let dir = dir.map(|dir| format!("mkdir -p {} && ", quoted(dir)));
    let truncate = format!("truncate --size={} {}", size.get(), quoted(path));
    dir.unwrap_or_default() + &truncate
}

/// Returns the capacity of a device or file, or `None` if unknown.
pub fn free_space(host: &SysRoot, path: &Path) -> Option<ByteSize> {
    match host.classify_path(path).ok()? {
        PathKind::Disk(disk) => Some(ByteSize::bytes(disk.size)),
        PathKind::File(size) => Some(size),
        PathKind::Partition(_) | PathKind::Backing(_) | PathKind::Neither => None,
    }
}

/// Rejects an image that is not a complete disk, or that is the same file as `device`.
pub fn check_image(
    path: &Path,
    content: &dyn DiskContent,
    device: Option<&Path>,
) -> Result<(), AnyError> {
    WritePreparation::new(content, content.size().get()).map_err(|error| {
        let error = error.while_doing(format!("{} is not a disk image", path.display()));
        error.hint(
            "expected a raw, .zst or .xz image; if this is one, it is damaged or truncated: download it \
             again",
        )
    })?;
    let same = |device: &&Path| {
        let real = |path| fs_err::canonicalize(path).ok();
        real(*device).is_some_and(|device| Some(device) == real(path))
    };
    match device.filter(same) {
        None => Ok(()),
        Some(device) => {
            let error = Failure::Device.error(format!("{} is the image itself", device.display()));
            Err(error.hint("pass the device or file to write it to"))
        }
    }
}

/// The properties of an image file that matter before it is written.
#[derive(Clone, Copy, Debug)]
pub struct ImageProperties {
    /// [`OldData::Erase`] if the image is for an encrypted node, or if it cannot be unpacked to check.
    pub old_data: OldData,
    /// When the certificates were issued, if the image has a node layer.
    pub certificates_from: Option<Epoch>,
    /// When the first certificate expires, if the image has a node layer.
    pub certificates_until: Option<Epoch>,
    /// Whether it is one of imgbuild's images, without a node layer.
    pub lacks_keys: bool,
}

/// Reads an image's properties. It need not be one of imgbuild's, but if it is, its layers are checked.
pub fn examine_image(image: &ImageFile, events: &Events) -> Result<ImageProperties, AnyError> {
    let unknown = |old_data| ImageProperties {
        old_data,
        certificates_from: None,
        certificates_until: None,
        lacks_keys: false,
    };
    let Some(medium) = image.unpacked() else {
        events.warn("not checking the image's layers, because TMPDIR has no space to unpack it");
        return Ok(unknown(OldData::Erase));
    };
    let disk = match OpenedDisk::new(medium) {
        Ok(disk) if disk.has_base_layer() => disk,
        Err(error) if error.is_lost() => return Err(error.into()),
        Ok(_) | Err(_) => return Ok(unknown(OldData::Leave)),
    };
    let found = Inspection::of(&disk, medium.size())?;
    found.check_layers()?;
    let is_encrypted = [VM_COMMAND_LINE, PI_COMMAND_LINE]
        .into_iter()
        .filter_map(|file| disk.read_text(file).ok().flatten())
        .any(|line| line.contains("imgbuild.encrypt="));
    Ok(ImageProperties {
        old_data: if is_encrypted {
            OldData::Erase
        } else {
            OldData::Leave
        },
        certificates_from: read_time(&disk, CERTIFICATES_FROM),
        certificates_until: read_time(&disk, CERTIFICATES_UNTIL),
        lacks_keys: found.node.is_none() && !found.is_encrypted,
    })
}

/// Checks that an image of `needed` bytes can safely be written to a device. `needed` is `None` if
/// the size is not known yet.
pub fn check(
    host: &SysRoot,
    path: &Path,
    needed: Option<ByteSize>,
    fixed: bool,
) -> Result<PathKind, AnyError> {
    let found = host
        .classify_path(path)
        .map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => missing_device_error(path, needed),
            _ => AnyError::from(error).as_failure(Failure::Device),
        })?;
    let needed = needed.unwrap_or_default();
    let refused = |why: String| {
        Failure::Device.error(format!("{} cannot be written to: {why}", path.display()))
    };
    match &found {
        PathKind::Partition(disk) => {
            let why = format!("it is a partition of {}", disk.display());
            Err(refused(why).hint("use the whole disk"))
        }
        PathKind::Backing(device) => Err(refused(format!("it is part of /dev/{device}"))),
        PathKind::Disk(disk) => match disk.refusal(needed, fixed) {
            Some(refusal) => Err(refused(refusal.to_string())
                .hint("`imgbuild flash` lists the disks that can be written to")),
            None => Ok(found),
        },
        PathKind::Neither => Err(
            refused("it is neither a block device nor a file".to_owned())
                .hint("pass a whole disk, such as /dev/sdX, or a file"),
        ),
        PathKind::File(has) if *has < needed => {
            let refusal = DiskRefusal::TooSmall { has: *has, needed };
            let hint = format!("enlarge it first: {}", create_file_command(needed, path));
            Err(refused(refusal.to_string()).hint(hint))
        }
        PathKind::File(_) => Ok(found),
    }
}

fn missing_device_error(path: &Path, needed: Option<ByteSize>) -> AnyError {
    let error = Failure::Device.error(format!("{} does not exist", path.display()));
    let listed = "`imgbuild flash` lists this machine's disks";
    error.hint(if path.starts_with("/dev") {
        listed.to_owned()
    } else {
        format!(
            "{listed}; to write to a file, create it first: {}",
            create_file_command(needed.unwrap_or(SUGGESTED_FILE_SIZE), path)
        )
    })
}

/// Writes content to a device and reads it back.
pub fn flash(
    path: &Path,
    content: &dyn DiskContent,
    old_data: OldData,
    events: &Events,
) -> Result<FlashReport, AnyError> {
    let started = Instant::now();
    let mut device = open_device(path)?;
    let preparation =
        WritePreparation::new(content, device.size())?.with_erase(old_data, device.size());
    write_device(&mut device, path, content, &preparation, started, events)
}

/// Writes a node's image to that node's existing disk, preserving its data.
pub fn flash_keeping_state(
    path: &Path,
    content: &dyn DiskContent,
    node: &NodeIdentity,
    old_data: OldData,
    events: &Events,
) -> Result<FlashReport, AnyError> {
    let started = Instant::now();
    let mut device = open_device(path)?;
    let keep = |error: AnyError| {
        let error = error.as_failure(Failure::Device);
        error.while_doing(format!("{} was not changed", path.display()))
    };
    let card = Medium::open(path, LARGEST).map_err(keep)?;
    let kept = SystemImage::find(&card, content, node).map_err(keep)?;
    for note in kept.list_notes() {
        events.note(note);
    }
    let preparation = kept
        .preparation()
        .map_err(unreadable_image_error)?
        .with_erase(old_data, kept.size().get());
    write_device(&mut device, path, &kept, &preparation, started, events)
}

/// Writes a node's image to a new disk, with the old disk's boot options and state partition.
pub fn flash_with_state(
    path: &Path,
    content: &dyn DiskContent,
    old: &OldDisk,
    old_data: OldData,
    events: &Events,
) -> Result<FlashReport, AnyError> {
    let started = Instant::now();
    let mut device = open_device(path)?;
    let unchanged =
        |error: AnyError| error.while_doing(format!("{} was not changed", path.display()));
    let with_options = old.add_options(content).map_err(unchanged)?;
    if with_options.is_some() {
        events.note(format!("keeping {BOOT_OPTIONS}"));
    }
    let content = with_options.as_ref().map_or(content, |disk| disk);
    let moved = (old.state.clone())
        .map(|state| MovedDisk::new(content, &old.medium, state, device.size()))
        .transpose()
        .map_err(unchanged)?;
    let content = moved.as_ref().map_or(content, |disk| disk);
    let preparation =
        WritePreparation::new(content, device.size())?.with_erase(old_data, device.size());
    write_device(&mut device, path, content, &preparation, started, events)
}

fn open_device(path: &Path) -> Result<OpenDevice, AnyError> {
    OpenDevice::open(path).map_err(|error| error.while_doing(format!("opening {}", path.display())))
}

fn write_device(
    device: &mut OpenDevice,
    path: &Path,
    content: &dyn DiskContent,
    preparation: &WritePreparation,
    started: Instant,
    events: &Events,
) -> Result<FlashReport, AnyError> {
    let written = write::write(device, content, preparation, events).map_err(|error| {
        let text = format!("flashing {}: {}", path.display(), with_causes(&error));
        Failure::Device.error(text).hint(if error.is_full() {
"the file system is full: free some space, and flash it again"
} else {
"it will not boot in this state: flash it again, and if that fails at the same offset, use a different \
                 device"
})
    })?;
    Ok(FlashReport {
        device: path.to_owned(),
        written,
        erased: preparation.erased.end - preparation.erased.start,
        seconds: started.elapsed().as_secs_f64(),
    })
}
