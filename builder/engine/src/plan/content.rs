//! Plans a node's content layers.
//!
//! Each artifact gets its own layer, so that a new version of one sends only that layer. Above the
//! limit, artifacts share layers, which are chosen by name so that they rarely move.

use super::error::PlanError;
use super::go;
use super::input::PlanInput;
use crate::graph::{StepGraph, StepHandle};
use crate::lock::LockedBlob;
use crate::steps::base_layer::WriteBaseLayer;
use crate::steps::container_image::{FetchBlob, ImageContent, ImageFiles};
use crate::steps::content_layer::{ContentPart, LayerSource, PartOrigin, WriteContentLayer};
use crate::steps::download::{DownloadedFiles, FetchDownload};
use crate::steps::layer::{LayerName, PlannedLayer};
use crate::steps::program::InstalledProgram;
use crate::steps::public_files::PublicSections;
use crate::steps::released_layer::ReleasedLayer;
use crate::steps::squash::SquashSettings;
use imgbuild_base::{Arch, ByteSize, Digest};
use imgbuild_formats::oci::Blob;
use imgbuild_recipe::resolved::{Artifact, ArtifactSource, ContainerImage, ImageOrigin, Node};
use imgbuild_recipe::values::ArtifactName;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most layers for a node's artifacts. Each needs a loop device, and up to 90 of the 4096 bytes
/// of overlayfs's mount options.
const MAX_LAYERS: u8 = 24;
/// The limit with `secure_boot = "own"`, where each layer also needs 88 of the 2048 bytes of the
/// kernel's command line.
const MAX_SIGNED_LAYERS: u8 = 10;
/// Estimated cost of writing a layer, in bytes.
const COST: u64 = 20 << 20;

/// A content layer and the step that writes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContentLayer {
    pub name: LayerName,
    /// Whether it needs files next to the recipe, which a release does not contain.
    pub is_local: bool,
    pub(crate) step: StepHandle<WriteContentLayer>,
}

impl ContentLayer {
    pub(super) fn to_planned(&self) -> PlannedLayer {
        PlannedLayer::new(self.name.clone(), self.step.clone())
    }
}

pub(super) fn plan_layers(
    graph: &mut StepGraph,
    input: &PlanInput<'_>,
    node: &Node,
    base: &StepHandle<WriteBaseLayer>,
    squash: SquashSettings,
) -> Result<Vec<ContentLayer>, PlanError> {
    let limit = if squash.verity {
        MAX_SIGNED_LAYERS
    } else {
        MAX_LAYERS
    };
    let mut layers = Vec::new();
    for (name, artifacts) in group_artifacts(&node.system.artifacts, limit) {
        let is_local = artifacts.iter().any(|artifact| artifact.source.is_local());
        let parts = match released_part(input, node, &name).filter(|_| is_local) {
            Some(part) => vec![part?],
            None => plan_parts(graph, input, node.machine().arch, artifacts)?,
        };
        layers.push((name, is_local, parts));
    }
    if node.system.has_public() {
        let own = input.local.public.get(&node.name).map(|files| ContentPart {
            origin: PartOrigin::PublicFiles,
            source: Arc::new(PublicSections {
                files: Arc::clone(files),
                base: base.clone(),
            }),
        });
        let name = LayerName::PUBLIC_FILES;
        let part = released_part(input, node, &name).transpose()?.or(own);
        layers.push((name, true, Vec::from_iter(part)));
    }
    let plan = |(name, is_local, parts): (LayerName, bool, Vec<ContentPart>)| {
        let base = base.clone();
        let work = WriteContentLayer {
            parts,
            base,
            squash,
        };
        let subject = unused_subject(graph, name.subject(), node);
        ContentLayer {
            step: graph.add(subject, COST, work),
            name,
            is_local,
        }
    };
    Ok(layers.into_iter().map(plan).collect())
}

/// Appends the node's name if another node's layer already has this subject.
fn unused_subject(graph: &StepGraph, subject: &str, node: &Node) -> String {
    match graph.find(&format!("content-layer:{subject}")) {
        Some(_) => format!("{subject}-{}", node.name),
        None => subject.to_owned(),
    }
}

/// Adds the steps that provide the files of `artifacts`.
pub(super) fn plan_parts<'a>(
    graph: &mut StepGraph,
    input: &PlanInput<'_>,
    arch: Arch,
    artifacts: impl IntoIterator<Item = &'a Artifact>,
) -> Result<Vec<ContentPart>, PlanError> {
    let part = |artifact: &Artifact| {
        Ok(ContentPart {
            origin: PartOrigin::Artifact(artifact.name.clone()),
            source: plan_source(graph, input, arch, artifact)?,
        })
    };
    artifacts.into_iter().map(part).collect()
}

fn plan_source(
    graph: &mut StepGraph,
    input: &PlanInput<'_>,
    arch: Arch,
    artifact: &Artifact,
) -> Result<Arc<dyn LayerSource>, PlanError> {
    let name = &artifact.name;
    match &artifact.source {
        ArtifactSource::Program(program) => Ok(Arc::new(InstalledProgram {
            program: go::plan_compile(graph, input, arch, name, program)?,
            bin_dir: program.bin_dir.clone(),
        })),
        ArtifactSource::Download(download) => {
            let locked = input.lock.content.find_download(name, &download.url);
            let locked = locked.ok_or_else(|| PlanError::NotLocked(name.clone()))?;
            let fetch = FetchDownload {
                name: name.clone(),
                url: download.url.clone(),
                sha256: locked.sha256,
                size: locked.size,
            };
            let mut subject = download.url.file_name().to_owned();
            if arch != input.recipe.image.machine.arch {
                subject.extend(["@", arch.debian()]);
            }
            Ok(Arc::new(DownloadedFiles {
                file: graph.add(subject, locked.size, fetch),
                download: download.clone(),
            }))
        }
        ArtifactSource::ContainerImage(image) => Ok(Arc::new(ImageFiles {
            name: name.clone(),
            reference: image.name.reference.clone(),
            arch,
            content: image_content(graph, input, arch, name, image)?,
        })),
    }
}

fn image_content(
    graph: &mut StepGraph,
    input: &PlanInput<'_>,
    arch: Arch,
    name: &ArtifactName,
    image: &ContainerImage,
) -> Result<ImageContent, PlanError> {
    let not_locked = || PlanError::NotLocked(name.clone());
    let locked = input
        .lock
        .content
        .find_image(image, arch)
        .ok_or_else(not_locked);
    match &image.origin {
        ImageOrigin::Registry => {
            let mut fetch = |locked: &LockedBlob| {
                let (digest, size) = (locked.sha256, locked.size);
                let subject = format!("{}-{}", image.name.reference.short_name(), digest.short());
                let work = FetchBlob {
                    image: image.name.clone(),
                    blob: Blob { digest, size },
                };
                graph.add(subject, size, work)
            };
            let locked = locked?;
            Ok(ImageContent::Blobs {
                config: fetch(locked.config.as_ref().ok_or_else(not_locked)?),
                layers: locked.layers.iter().map(fetch).collect(),
            })
        }
        ImageOrigin::Archive(path) => {
            let (pinned, file) = (locked?.sha256, input.local.images.get(path));
            let file = file.filter(|file| file.digest() == pinned);
            let file = file.ok_or_else(|| PlanError::ChangedArchive(path.clone()))?;
            Ok(ImageContent::Archive(file.clone()))
        }
        ImageOrigin::Program { name, .. } => {
            // A download is read for one architecture.
            let own = input.recipe.nodes_with_arch(arch).artifacts();
            let mut all = own.into_iter().chain(input.recipe.artifacts());
            let program = all.find(|one| one.name == *name).ok_or_else(not_locked)?;
            Ok(ImageContent::Program(plan_source(
                graph, input, arch, program,
            )?))
        }
    }
}

/// Estimates the space that a node's images take in /var, where engines keep them unpacked,
/// sometimes in addition to the compressed layers.
pub(super) fn space_for_images(input: &PlanInput<'_>, node: &Node) -> ByteSize {
    let size = |artifact: &Artifact| match &artifact.source {
        ArtifactSource::ContainerImage(image) => Some(
            input
                .lock
                .content
                .find_image(image, node.machine().arch)?
                .size,
        ),
        _ => None,
    };
    let sizes = node.system.artifacts.iter().filter_map(size);
    ByteSize::bytes(sizes.fold(0, u64::saturating_add).saturating_mul(4))
}

/// Returns the release's copy of a layer, if a release is being rebuilt.
fn released_part(
    input: &PlanInput<'_>,
    node: &Node,
    name: &LayerName,
) -> Option<Result<ContentPart, PlanError>> {
    let mut files = input
        .local
        .released
        .as_ref()?
        .get(&node.name)
        .into_iter()
        .flatten();
    Some(match files.find(|(file, _)| name.matches_file(file)) {
        Some((_, layer)) => Ok(ContentPart {
            origin: PartOrigin::Release,
            source: Arc::new(ReleasedLayer(layer.clone())),
        }),
        None => Err(PlanError::NotReleased(name.label().to_owned())),
    })
}

/// Distributes artifacts over at most `limit` layers.
fn group_artifacts(artifacts: &[Artifact], limit: u8) -> Vec<(LayerName, Vec<&Artifact>)> {
    let mut sorted: Vec<&Artifact> = artifacts.iter().collect();
    sorted.sort_by_key(|artifact| &artifact.name);
    let mut groups: BTreeMap<usize, Vec<&Artifact>> = BTreeMap::new();
    for (index, artifact) in sorted.into_iter().enumerate() {
        let group = if artifacts.len() <= usize::from(limit) {
            index
        } else {
            usize::from(Digest::of(artifact.name.as_str().as_bytes()).as_bytes()[0] % limit)
        };
        groups.entry(group).or_default().push(artifact);
    }
    let named = groups
        .into_values()
        .map(|all| (LayerName::for_artifacts(&all), all));
    named.collect()
}
