//! Pins a container image.

use crate::lock::{LockedBlob, LockedImage};
use crate::project::Project;
use crate::project::local_content::read_image;
use crate::realise::fetching::fetch_one;
use crate::resources::Resources;
use crate::steps::container_image::{fetch_item, image_problem, unusable_image_problem};
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Arch, Classified as _, Digest, Events, Failure, with_causes};
use imgbuild_fetch::FetchError;
use imgbuild_formats::oci::{Blob, ContainerImage, ImageError, MAX_DOCUMENT, Manifest};
use imgbuild_recipe::values::{ArtifactName, ImageName, SourcePath};

pub(super) struct ImagePinner<'a> {
    pub(super) project: &'a Project,
    pub(super) resources: &'a Resources,
    pub(super) events: &'a Events,
    pub(super) name: &'a ArtifactName,
    pub(super) image: &'a ImageName,
    pub(super) arch: Arch,
}

#[derive(Debug, thiserror::Error)]
enum PullError {
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error(transparent)]
    Image(#[from] ImageError),
}

impl ImagePinner<'_> {
    /// Pins the manifest for the architecture. The layers are fetched by the first build.
    pub(super) fn pin_from_registry(&self) -> Result<LockedImage, AnyError> {
        let task = self
            .events
            .start(format!("pinning {}", self.name), None, Unit::Items);
        let (host, name, _) = self.image.reference.parts();
        let manifest = self.fetch_manifest().map_err(|error| {
            let (failure, mistake) = match error {
                PullError::Fetch(error) => (
                    error.class().failure,
                    image_problem(
                        self.name,
                        with_causes(&error),
                        &self.resources.fetcher.repository_hint(host, name, &error),
                    ),
                ),
                PullError::Image(error) => {
                    (Failure::Recipe, unusable_image_problem(self.name, &error))
                }
            };
            AnyError::from(self.project.underline_artifacts(vec![mistake])).as_failure(failure)
        })?;
        task.done();
        let reference = &self.image.reference;
        self.events
            .note(format!("pinned {reference}: sha256 {}", manifest.digest));
        let locked = |blob: &Blob| LockedBlob {
            sha256: blob.digest,
            size: blob.size,
        };
        Ok(LockedImage {
            name: self.image.to_string(),
            source: None,
            arch: None,
            sha256: manifest.digest,
            size: manifest.layers.iter().map(|layer| layer.size).sum(),
            config: Some(locked(&manifest.config)),
            layers: manifest.layers.iter().map(locked).collect(),
        })
    }

    pub(super) fn pin_archive(&self, path: &SourcePath) -> Result<LockedImage, AnyError> {
        let file = read_image(self.project, self.name, path)?;
        Ok(LockedImage {
            name: self.image.to_string(),
            source: Some(path.to_string()),
            arch: None,
            sha256: file.digest(),
            size: file.bytes().len() as u64,
            config: None,
            layers: Vec::new(),
        })
    }

    fn fetch_manifest(&self) -> Result<Manifest, PullError> {
        let Resources { fetcher, store, .. } = self.resources;
        let (host, name, tag) = self.image.reference.parts();
        let (what, arch) = (self.image.reference.as_str(), self.arch);
        let repository = fetcher.open_repository(host, name)?;
        let by_digest = |digest: Digest| repository.manifest(&format!("sha256:{digest}"));
        let place = self
            .image
            .digest
            .map_or_else(|| repository.manifest(tag), by_digest);
        let (top, _) = fetcher.get_unpinned(what, &[place], MAX_DOCUMENT.get())?;
        // Without a digest in the recipe, the tag is trusted on first use.
        let top = top.verify(|bytes| match self.image.digest {
            Some(digest) if digest != Digest::of(&bytes) => {
                Err(ImageError::Damaged(digest.to_string()))
            }
            _ => Ok(bytes),
        })?;
        let fetch = |blob, place| {
            let object = fetch_one(fetcher, store, fetch_item(what, blob, place))?;
            Ok::<_, PullError>(object.bytes().clone())
        };
        let manifest = Manifest::select(&top, arch, |blob| fetch(blob, by_digest(blob.digest)))?;
        let config = fetch(manifest.config, repository.blob(manifest.config.digest))?;
        ContainerImage::check_listed(&manifest, &config, arch)?;
        Ok(manifest)
    }
}
