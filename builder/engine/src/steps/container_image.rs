//! Fetches the blobs of a `[[container_image]]`, and packs the image for its layer.

use super::content_layer::{LayerSource, MTIME};
use super::fetch::FETCH;
use crate::graph::{Step, StepFacts, StepHandle, StepKind, StoredAs};
use crate::realise::StepError;
use crate::realise::fetching::fetch_one;
use crate::realise::realisation::{FixedOutput, Realisation};
use bytes::Bytes;
use imgbuild_base::{Arch, Body, Digest, Kind as EntryKind, Meta, Tree, TreePath};
use imgbuild_fetch::{FetchItem, Length, Location};
use imgbuild_formats::archive::{self, Limits};
use imgbuild_formats::oci::{Blob, ContainerImage, ImageError, ImageReference, OciError, OciImage};
use imgbuild_recipe::ArtifactProblem;
use imgbuild_recipe::resolved::ArtifactPlace;
use imgbuild_recipe::values::{ArtifactName, ImageName};
use imgbuild_store::VerifiedObject;
use std::sync::Arc;

/// The directory that /usr/lib/imgbuild/import-images reads.
const IMAGES: &str = "usr/lib/imgbuild/images";
/// Increase this if the same image would now give different files.
const PACK_VERSION: u32 = 1;

#[derive(Debug)]
pub struct FetchBlob {
    pub image: ImageName,
    pub blob: Blob,
}

impl Step for FetchBlob {
    const KIND: StepKind = StepKind {
        doing: ("fetching container images", "fetching {}"),
        ..FETCH
    };

    fn describe(&self, facts: &mut StepFacts) {
        facts.digest("sha256", self.blob.digest);
    }

    fn stored_as(&self) -> StoredAs {
        StoredAs::locked_object(self)
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.ensure_file(step)
    }
}

impl FixedOutput for FetchBlob {
    fn expected(&self) -> Result<(Digest, Option<u64>), StepError> {
        Ok((self.blob.digest, Some(self.blob.size)))
    }

    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError> {
        let Self { image, blob } = step.work();
        let (host, name, _) = image.reference.parts();
        let fetcher = &run.resources.fetcher;
        let fetched = fetcher.open_repository(host, name).and_then(|repository| {
            let item = fetch_item(step.name().subject(), *blob, repository.blob(blob.digest));
            fetch_one(fetcher, run.store(), item)
        });
        fetched.map_err(|source| StepError::FetchImage {
            image: image.reference.clone(),
            hint: fetcher.repository_hint(host, name, &source),
            source,
        })
    }
}

pub(crate) fn fetch_item(what: &str, blob: Blob, place: Location) -> FetchItem {
    FetchItem {
        what: what.to_owned(),
        candidates: vec![place],
        digest: blob.digest,
        length: Length::Exactly(blob.size),
    }
}

/// The files that a container image puts on a node.
#[derive(Debug)]
pub(crate) struct ImageFiles {
    pub(crate) name: ArtifactName,
    pub(crate) reference: ImageReference,
    pub(crate) arch: Arch,
    pub(crate) content: ImageContent,
}

#[derive(Debug)]
pub(crate) enum ImageContent {
    Blobs {
        config: StepHandle<FetchBlob>,
        layers: Vec<StepHandle<FetchBlob>>,
    },
    Archive(Body),
    Program(Arc<dyn LayerSource>),
}

impl LayerSource for ImageFiles {
    fn describe(&self, facts: &mut StepFacts) {
        facts
            .text("name", &self.name)
            .text("image", &self.reference)
            .text("arch", self.arch)
            .text("pack", PACK_VERSION);
        match &self.content {
            ImageContent::Blobs { config, layers } => {
                let blobs = [config].into_iter().chain(layers);
                // Inputs have no order, but layers do.
                facts.list("order", blobs.clone().map(|it| it.work().blob.digest));
                facts.inputs("blobs", blobs.map(StepHandle::as_input));
            }
            ImageContent::Archive(file) => {
                facts.digest("archive", file.digest());
            }
            ImageContent::Program(program) => program.describe(facts),
        }
    }

    fn files(&self, run: &Realisation) -> Result<Tree, StepError> {
        let packed = self.load_image(run)?.to_archive(&self.reference);
        let packed = packed.map_err(|error| self.packing_error(&error))?;
        let id = format!("{} {} {}\n", self.reference, packed.config, packed.manifest);
        self.archive_tree(packed.tar, id)
    }

    fn preview(&self, run: &Realisation) -> Result<Tree, StepError> {
        if let ImageContent::Archive(_) = self.content {
            self.load_image(run)?;
        }
        self.archive_tree(Bytes::new(), String::new())
    }
}

impl ImageFiles {
    fn load_image(&self, run: &Realisation) -> Result<ContainerImage, StepError> {
        let image = match &self.content {
            ImageContent::Blobs { config, layers } => {
                let read = |blob| Ok::<_, StepError>(run.pinned_file(blob)?.bytes().clone());
                let layers = layers.iter().map(read).collect::<Result<_, _>>()?;
                ContainerImage::new(read(config)?, layers, self.arch)
            }
            ImageContent::Archive(file) => {
                let members = archive::unpack(file.bytes(), &Limits::default());
                let members = members
                    .map_err(|error| image_problem(&self.name, error.to_string(), SAVE_HINT))?;
                ContainerImage::from_archive(&members, self.arch)
            }
            ImageContent::Program(program) => return self.build_image(program.files(run)?),
        };
        image.map_err(|error| unusable_image_problem(&self.name, &error).into())
    }

    /// Builds an image that starts the command named like the image, or else the first one.
    fn build_image(&self, root: Tree) -> Result<ContainerImage, StepError> {
        let commands = root.iter().filter(|(_, entry)| {
            matches!(entry.kind, EntryKind::File(_)) && entry.meta.mode & 0o111 != 0
        });
        let command = commands.min_by_key(|(path, _)| path.name() != self.reference.short_name());
        let Some((command, _)) = command else {
            let problem = "it has no executable file".to_owned();
            return Err(image_problem(&self.name, problem, "specify a [[program]]").into());
        };
        let path = command
            .parent()
            .map(|dir| format!("PATH={}", dir.absolute()));
        let image = OciImage {
            name: self.reference.clone(),
            arch: self.arch,
            created: MTIME,
            entrypoint: vec![command.absolute()],
            environment: Vec::from_iter(path),
            root,
        };
        ContainerImage::build(&image).map_err(|error| self.packing_error(&error))
    }

    fn archive_tree(&self, archive: Bytes, id: String) -> Result<Tree, StepError> {
        let path = |suffix: &str| TreePath::new(&format!("{IMAGES}/{}.{suffix}", self.name));
        let mut tree = Tree::new();
        tree.put_file(path("tar")?, Meta::root(0o644, MTIME), archive);
        tree.put_file(path("id")?, Meta::root(0o644, MTIME), id);
        Ok(tree)
    }

    fn packing_error(&self, error: &OciError) -> StepError {
        image_problem(&self.name, error.to_string(), "use shorter paths").into()
    }
}

const SAVE_HINT: &str = "write the archive with `podman save` or `docker save`, for a single image";

pub(crate) fn unusable_image_problem(name: &ArtifactName, error: &ImageError) -> ArtifactProblem {
    let instead = match error {
        ImageError::Platform { .. } => "use an image that was built for the nodes' architecture",
        ImageError::Mislabelled { .. } => {
            "use a different tag, and report this one to its publisher"
        }
        ImageError::TooLarge(_) | ImageError::TooManyLayers(_) => {
            "use a smaller image, or let the nodes pull this one"
        }
        ImageError::SeveralImages | ImageError::Missing(_) => SAVE_HINT,
        _ => "use an image that `podman pull` or `podman load` accepts",
    };
    image_problem(name, error.to_string(), instead)
}

pub(crate) fn image_problem(
    name: &ArtifactName,
    problem: String,
    instead: &str,
) -> ArtifactProblem {
    ArtifactProblem {
        artifact: name.clone(),
        place: ArtifactPlace::Source,
        problem,
        instead: instead.to_owned(),
    }
}
