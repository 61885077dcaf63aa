//! The top-level steps that turn a recipe into a publishable directory.
//!
//! Unless [`ReleaseRequest::secrets`] is set, the release reveals nothing about the secret, and the
//! secret is read only if needed to sign for Secure Boot. [`imgbuild_attest`] defines how the files
//! refer to each other, and [`crate::verify`] checks those references.

mod about;
mod documents;
mod error;
mod go_programs;
mod images;
pub(crate) mod materials;
mod names;
mod notes;
mod page;
mod request;
pub(crate) mod results;
mod secure_boot;
mod staging;
mod templates;
mod updates;

pub(crate) use documents::sign_checksums;
pub use error::ReleaseError;
pub(crate) use names::{
    MANIFEST, PROVENANCE, SIGNATURE, SUMS, cosignature_name, input_path, is_sums_or_signature,
};
pub use request::{ReleaseRequest, Signer};
pub(crate) use secure_boot::{BOOT_CERTIFICATE, BOOT_SIGNATURES};
pub use templates::list_default_formats;

use documents::DocumentWriter;
use images::PlannedImage;
use imgbuild_attest::manifest::ImageRecord;
use imgbuild_attest::{FileRecord, Manifest};
use imgbuild_engine::images::assembly::Assembly;
use imgbuild_engine::images::layout::DiskLayout;
use imgbuild_engine::images::node_disk::NodeDisk;
use imgbuild_engine::images::shared_disk::SharedDisk;
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::project::passphrase;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::Node;
use staging::{FilePermissions, StagingDir};
use std::path::PathBuf;

#[derive(Debug)]
pub struct ReleaseOutput {
    pub path: PathBuf,
    pub manifest: Manifest,
    /// All files except the checksums and their signature, with sizes and digests.
    pub files: Vec<FileRecord>,
    /// The key ID and encoded public key, if the release is signed.
    pub key: Option<(String, String)>,
    /// Number of steps whose results were already in the store.
    pub reused: usize,
}

pub fn release(request: &ReleaseRequest) -> Result<ReleaseOutput, ReleaseError> {
    let build = &request.build;
    updates::check(request)?;
    let inputs = build.public_inputs()?;
    let access = if request.secrets {
        FilePermissions::Private
    } else {
        FilePermissions::Public
    };
    let secret = if request.secrets {
        Some(build.secret().read(build.secret_record(), &build.events)?)
    } else {
        None
    };
    let boot_keys = secure_boot::signing_keys(request)?;
    let staging =
        StagingDir::open(&request.out, access, &build.events)?.with_layout(request.layout);
    if request.secrets {
        keep_out_of_git(PrivateFile::Directory(&request.out), &build.events);
    }
    build.project.check_edition()?;
    let assembly = Assembly::realise(build, build.plan()?, boot_keys)?;
    assembly.check_config_lines()?;
    let secure_boot = secure_boot::write(&assembly, &staging)?;
    let images = write_images(request, &assembly, secret.as_ref(), &staging)?;
    let layers = write_layers(&assembly, &staging)?;
    let updates = updates::write(&assembly, &layers, &staging)?;
    let results = results::write(&assembly, &layers, &staging)?;
    let documents = DocumentWriter {
        request,
        inputs: &inputs,
        assembly: &assembly,
        staging: &staging,
        secret: secret.as_ref().map(ClusterSecret::fingerprint),
    };
    let (manifest, files) = documents.write(images, layers, updates, secure_boot, results)?;
    let key = request.signer.as_ref().map(Signer::public_key);
    Ok(ReleaseOutput {
        path: staging.publish()?,
        manifest,
        files,
        key: key.map(|key| (key.id().to_string(), key.to_line())),
        reused: assembly.steps().cached,
    })
}

/// Writes the public images and, if a secret is given, the per-node images.
fn write_images(
    request: &ReleaseRequest,
    assembly: &Assembly<'_>,
    secret: Option<&ClusterSecret>,
    staging: &StagingDir,
) -> Result<Vec<ImageRecord>, ReleaseError> {
    let build = &request.build;
    let shared = assembly.shared_disks();
    let blanks: Vec<DiskLayout> = shared
        .iter()
        .map(|disk| disk.without_node())
        .collect::<Result<_, _>>()?;
    let if_other = |machine| Some(machine).filter(|own| *own != build.project.recipe.image.machine);
    let mut planned: Vec<PlannedImage<'_>> = shared
        .iter()
        .zip(&blanks)
        .enumerate()
        .map(|(at, (shared, blank))| PlannedImage {
            stem: blank_image_stem(request, at, shared),
            machine: if_other(shared.machine()),
            nodes: shared.nodes.iter().map(ToString::to_string).collect(),
            access: FilePermissions::Public,
            disk: &blank.image,
        })
        .collect();
    let own = match secret {
        Some(secret) => build_node_disks(build, assembly, secret)?,
        None => Vec::new(),
    };
    for disk in &own {
        planned.push(PlannedImage {
            stem: format!("{}.SECRET", node_image_stem(request, disk.node)),
            nodes: vec![disk.node.name.to_string()],
            machine: if_other(disk.node.machine()),
            access: FilePermissions::Private,
            disk: &disk.disk()?.image,
        });
    }
    let owners: Vec<String> = planned.iter().map(|image| image.nodes.join(", ")).collect();
    let stems = planned.iter().map(|image| image.stem.as_str());
    imgbuild_engine::output::names::check(stems.zip(owners.iter().map(String::as_str)))?;
    let mut records = images::write(&planned, request.packing, staging, &build.events)?;
    for ((record, image), disk) in records.iter_mut().zip(&planned).zip(shared) {
        record.templates = templates::write(request, disk, &image.stem, staging)?;
    }
    Ok(records)
}

/// Returns the file stem of a blank image. If there are several, each additional one is named after
/// its first node.
fn blank_image_stem(request: &ReleaseRequest, at: usize, shared: &SharedDisk) -> String {
    let build = &request.build;
    let recipe = &build.project.recipe;
    let first = recipe
        .nodes
        .iter()
        .find(|node| shared.nodes.contains(&node.name));
    if let (Some(template), Some(node)) = (&request.names, first) {
        let called = match at {
            0 => "all",
            _ => node.name.as_str(),
        };
        return template.expand(recipe, &build.lock, node, called);
    }
    let plain = format!("{}-{}", build.project.name(), shared.machine().arch);
    match (at, shared.nodes.first()) {
        (0, _) | (_, None) => plain,
        (_, Some(node)) => format!("{plain}-{node}"),
    }
}

/// Returns the file stem of a per-node image.
fn node_image_stem(request: &ReleaseRequest, node: &Node) -> String {
    let (build, name) = (&request.build, node.name.as_str());
    let template = request.names.clone().unwrap_or_default();
    template.expand(&build.project.recipe, &build.lock, node, name)
}

/// Builds the disks of all nodes.
fn build_node_disks<'a>(
    build: &BuildRequest,
    assembly: &Assembly<'a>,
    secret: &ClusterSecret,
) -> Result<Vec<NodeDisk<'a>>, ReleaseError> {
    let passphrases = passphrase::read(&build.project, &build.nodes(), &build.events)?;
    let composer = build
        .composer(secret)?
        .with_passphrases(passphrases)
        .with_secret_files(build.secret_files()?);
    Ok(assembly.node_disks(&composer, secret)?)
}

/// Writes each shared layer once.
fn write_layers(
    assembly: &Assembly<'_>,
    staging: &StagingDir,
) -> Result<Vec<FileRecord>, ReleaseError> {
    assembly
        .disk_layers()
        .into_iter()
        .map(|(name, layer)| {
            let layer = assembly.read_layer(layer)?;
            staging.put_public(&format!("layers/{name}"), layer.body.bytes())
        })
        .collect()
}
