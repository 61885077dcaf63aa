//! Reads the local inputs of content layers.

use crate::plan::LocalContent;
use crate::project::Project;
use crate::steps::container_image::image_mistake;
use imgbuild_base::{AnyError, Body, Bounded};
use imgbuild_formats::oci::MAX_IMAGE;
use imgbuild_recipe::resolved::{ArtifactSource, ImageOrigin};
use imgbuild_recipe::values::{ArtifactName, SourcePath};
use std::io::Read as _;
use std::path::Path;

pub(crate) fn read(project: &Project) -> Result<LocalContent, AnyError> {
    let mut local = LocalContent::default();
    for artifact in project.recipe.artifacts() {
        if let ArtifactSource::ContainerImage(image) = &artifact.source
            && let ImageOrigin::Archive(path) = &image.origin
        {
            let archive = read_image(project, &artifact.name, path)?;
            local.images.insert(path.clone(), archive);
        }
    }
    Ok(local)
}

pub(crate) fn read_image(
    project: &Project,
    name: &ArtifactName,
    source: &SourcePath,
) -> Result<Body, AnyError> {
    let path = source.below(project.source_dir().unwrap_or(Path::new("")));
    let mut bytes = Vec::new();
    let read = fs_err::File::open(path)
        .and_then(|file| Bounded::new(file, MAX_IMAGE, source.to_string()).read_to_end(&mut bytes));
    read.map_err(|error| {
        let instead = "write the archive with `podman save` or `docker save`";
        project.underline_artifacts(vec![image_mistake(name, error.to_string(), instead)])
    })?;
    Ok(Body::new(bytes))
}
