//! Writes the templates: an image without a node layer, in the formats of hypervisors and clouds.

use super::error::ReleaseError;
use super::request::ReleaseRequest;
use super::staging::{FilePermissions, StagingDir};
use imgbuild_attest::FileRecord;
use imgbuild_base::Failure;
use imgbuild_base::event::Unit;
use imgbuild_engine::images::shared_disk::SharedDisk;
use imgbuild_engine::images::virtual_disk::VirtualDisk;
use imgbuild_formats::source::FileSource;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::ImageFormat;
use std::collections::BTreeMap;

/// Returns the recipe's formats, without those of clouds that cannot attach a configuration disk. A `vhd` is also
/// as large as the whole disk.
pub fn list_default_formats(recipe: &Recipe) -> Vec<ImageFormat> {
    let formats = recipe.image.formats.iter().copied();
    (formats.filter(|format| !matches!(format, ImageFormat::Vhd | ImageFormat::Gcp))).collect()
}

/// Writes a disk in each format that fits it. Returns the files by the name of their format.
pub(super) fn write(
    request: &ReleaseRequest,
    disk: &SharedDisk,
    stem: &str,
    staging: &StagingDir,
) -> Result<BTreeMap<String, FileRecord>, ReleaseError> {
    let events = &request.build.events;
    let cluster = request.build.project.recipe.cluster.name.as_str();
    let fits = |format: &&ImageFormat| format.is_virtual_disk() && format.is_for(disk.machine());
    let mut templates = BTreeMap::new();
    for &format in request.formats.iter().filter(fits) {
        if !disk.can_be_template() {
            events.note(format!(
                "{stem} has no template: nodes with own Secure Boot keys or encryption cannot use a \
                 configuration disk. `imgbuild build NAME --from RELEASE` writes their disks"
            ));
            break;
        }
        let suffix = format.suffix().unwrap_or_default();
        let name = format!("{stem}{suffix}");
        let task = events.start(format!("writing {name}"), None, Unit::Items);
        let path = staging.locate(&name)?;
        let file = staging.create_file(&path, FilePermissions::Public)?;
        let template = VirtualDisk {
            shared: disk,
            node_layer: None,
            machine: cluster,
            // Nothing depends on the name in a VMDK, and a rebuild does not know the file's own.
            file_name: &format!("{cluster}{suffix}"),
        };
        template.write(format, &file).map_err(|error| {
            let error = Failure::Storage.error(error);
            error.while_doing(format!("writing {name}"))
        })?;
        file.sync_data()?;
        let record = FileRecord {
            size: file.metadata()?.len(),
            sha256: FileSource::hash(&fs_err::File::open(file.path())?)?,
            path,
        };
        templates.insert(format.to_string(), record);
        task.done();
    }
    Ok(templates)
}
