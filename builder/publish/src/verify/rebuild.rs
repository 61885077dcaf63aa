//! Compares a release with a local rebuild from its recipe and lock.

use super::error::VerifyError;
use super::files::ReleaseFiles;
use super::problems::ProblemList;
use super::request::VerifyRequest;
use super::secure_boot;
use crate::release::results::{STEPS, StepResults};
use crate::release::{self, ReleaseError};
use imgbuild_attest::manifest::ImageRecord;
use imgbuild_attest::{FileRecord, Layout, Manifest, ReleasePath};
use imgbuild_base::{AnyError, Body, Untrusted};
use imgbuild_engine::output::private_temp_dir;
use imgbuild_engine::plan::ReleasedLayers;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::epoch::BuildTimes;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_formats::boot_partition::{ARTIFACT_LAYER_PREFIX, PUBLIC_FILES_LAYER};
use imgbuild_media::description;
use imgbuild_recipe::resolved::ImageFormat;
use imgbuild_store::{StepOutput, StepResult};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Rebuilds the release without secrets or a signature, and compares everything that does not
/// depend on them. Returns the number of results that came from the store.
pub(super) fn check(
    request: &VerifyRequest<'_>,
    files: &ReleaseFiles,
    manifest: &Manifest,
    problems: &mut ProblemList,
) -> Result<usize, VerifyError> {
    let scratch = private_temp_dir("imgbuild-rebuild-")?;
    let copy = |file: &FileRecord, extension| {
        // Parsing keeps the manifest's name from leading out of the directory.
        let name = Layout::Nested.locate(&release::input_path(&manifest.name, extension));
        let to = scratch
            .path()
            .join(name.map_err(ReleaseError::from)?.as_str());
        copy_release_file(files, &file.path, &to).map(|()| to.display().to_string())
    };
    let recipe = copy(&manifest.recipe, "toml")?;
    copy(&manifest.lock, "lock")?;
    let project = Project::find(&recipe)?;
    let events = request.events.clone();
    let mut build = BuildRequest::for_release(
        project,
        content_layers(files, manifest),
        request.resources,
        events,
    )?;
    // A release's timestamp may differ from that of its lock.
    build.times = BuildTimes::at(manifest.epoch, &build.lock);
    let Some(packing) = manifest.images.first().map(|image| image.packing) else {
        problems.add("the release has no image that can be rebuilt");
        return Ok(0);
    };
    warn_about_local_layers(&build)?;
    let is_signed = build.project.recipe.image.secure_boot.is_own();
    let boot_keys = is_signed.then(|| secure_boot::recorded_keys(files, manifest));
    let again = release::release(&release::ReleaseRequest {
        build,
        out: scratch.path().join("release"),
        secrets: false,
        boot_keys: boot_keys.transpose()?,
        packing,
        formats: list_template_formats(manifest),
        names: None,
        layout: manifest.layout(),
        signer: None,
    })?;
    let secret = manifest.images.iter().filter(|image| image.secret);
    for image in secret {
        let path = &image.file.path;
        request.events.warn(format!(
            "{path} was not rebuilt: this needs the cluster's secret"
        ));
    }
    let public = manifest.images.iter().filter(|image| !image.secret);
    let built: BTreeMap<_, _> = again
        .manifest
        .images
        .iter()
        .map(|image| (&image.nodes, image))
        .collect();
    for image in public {
        let path = &image.file.path;
        // Image names are customisable, so match images by their nodes.
        let other = built.get(&image.nodes).map(|other| {
            let mut other = ImageRecord::clone(other);
            other.file.path = path.clone();
            other.block_map.path = image.block_map.path.clone();
            other.templates.clone_from(&image.templates);
            other
        });
        match other {
            None => problems.add(format!(
                "{path} cannot be reproduced from the recipe and lock"
            )),
            Some(other) => {
                for line in description::differences(&other.disk, &image.disk) {
                    problems.add(format!("{path}: {line} in the rebuild"));
                }
                if other.disk == image.disk && other != *image {
                    problems.add(format!("{path} is compressed differently in the rebuild"));
                }
            }
        }
    }
    for image in &manifest.images {
        check_templates(image, &again.manifest, problems);
    }
    if !manifest.results.is_empty() {
        check_results(files, manifest, &again.path, problems)?;
    }
    for kind in [
        (&manifest.layers, &again.manifest.layers),
        (&manifest.updates, &again.manifest.updates),
        (&manifest.secure_boot, &again.manifest.secure_boot),
        (
            &manifest.sboms.values().cloned().collect(),
            &again.manifest.sboms.values().cloned().collect(),
        ),
    ] {
        let (released, built) = kind;
        for file in released {
            if !built.contains(file) {
                let path = &file.path;
                problems.add(format!(
                    "{path} cannot be reproduced from the recipe and lock"
                ));
            }
        }
    }
    Ok(again.reused)
}

fn list_template_formats(manifest: &Manifest) -> Vec<ImageFormat> {
    let names = (manifest.images.iter()).flat_map(|image| image.templates.keys());
    let formats: BTreeSet<_> = names.filter_map(|name| name.parse().ok()).collect();
    formats.into_iter().collect()
}

fn check_templates(image: &ImageRecord, again: &Manifest, problems: &mut ProblemList) {
    let rebuilt = again.images.iter().find(|other| other.nodes == image.nodes);
    for (format, file) in &image.templates {
        let rebuilt = rebuilt.and_then(|rebuilt| rebuilt.templates.get(format));
        if rebuilt.is_none_or(|rebuilt| rebuilt.sha256 != file.sha256) {
            let path = &file.path;
            problems.add(format!(
                "{path} cannot be reproduced from the recipe and lock"
            ));
        }
    }
}

/// Compares the results that `--from` would import with those of the rebuild in `again`.
fn check_results(
    files: &ReleaseFiles,
    manifest: &Manifest,
    again: &Path,
    problems: &mut ProblemList,
) -> Result<(), VerifyError> {
    let parse = |text: &[u8]| serde_json::from_slice::<StepResults>(text).ok();
    let path = manifest
        .layout()
        .locate(STEPS)
        .map_err(ReleaseError::from)?;
    let rebuilt = imgbuild_base::input::read(again.join(path.as_str()))?;
    let rebuilt = parse(&rebuilt).unwrap_or_default();
    let Some(released) = files.read(&path).and_then(|text| parse(&text)) else {
        problems.add(format!("{STEPS} cannot be read"));
        return Ok(());
    };
    for (key, result) in &released {
        // A layer from files next to the recipe is only repacked, by a step with a different key.
        let is_repacked = |other: &StepResult| {
            key.starts_with("content-layer:")
                && other.what == result.what
                && other.outputs.get("layer") == result.outputs.get("layer")
        };
        let is_same = match rebuilt.get(key) {
            Some(other) => other == result,
            None => rebuilt.values().any(is_repacked),
        };
        let is_present =
            |output: &StepOutput| manifest.files().any(|file| file.sha256 == output.digest);
        if !is_same || !result.outputs.values().all(is_present) {
            let what = Untrusted(&result.what);
            problems.add(format!(
                "the result of {what} in {STEPS} cannot be reproduced from the recipe and lock"
            ));
        }
    }
    Ok(())
}

/// Returns each node's content layers. Missing or modified ones have already been reported.
fn content_layers(files: &ReleaseFiles, manifest: &Manifest) -> ReleasedLayers {
    let mut layers = ReleasedLayers::new();
    for image in manifest.images.iter().filter(|image| !image.secret) {
        let paths = image.disk.boot.files.keys();
        let own: BTreeMap<String, Body> = paths
            .filter_map(|path| path.strip_prefix("layers/"))
            .filter(|name| {
                name.starts_with(ARTIFACT_LAYER_PREFIX) || name.starts_with(PUBLIC_FILES_LAYER)
            })
            .filter_map(|name| {
                let file = manifest.find(&format!("layers/{name}"))?;
                Some((name.to_owned(), Body::new(files.read(&file.path)?)))
            })
            .collect();
        let nodes = image.nodes.iter().filter_map(|node| node.parse().ok());
        layers.extend(nodes.map(|node| (node, own.clone())));
    }
    layers
}

fn warn_about_local_layers(build: &BuildRequest) -> Result<(), AnyError> {
    let plan = build.plan()?;
    let layers = plan.platforms.iter().flat_map(|platform| &platform.content);
    let local: BTreeSet<&str> = layers
        .filter(|layer| layer.is_local)
        .map(|layer| layer.name.label())
        .collect();
    for label in local {
        build.events.warn(format!(
            "the layer with {label} was only repacked, not rebuilt: a release does not contain the files \
             next to its recipe"
        ));
    }
    Ok(())
}

fn copy_release_file(
    files: &ReleaseFiles,
    path: &ReleasePath,
    to: &Path,
) -> Result<(), VerifyError> {
    let bytes = files
        .read(path)
        .ok_or_else(|| VerifyError::Changed(path.clone()))?;
    fs_err::create_dir_all(to.with_file_name(""))?;
    Ok(fs_err::write(to, bytes)?)
}
