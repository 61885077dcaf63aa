//! Reads `[[container_image]]`.

use super::declaration::{ArtifactDeclaration, PlaceSpan};
use crate::checker::{Reported, Table, error_at};
use crate::keys::container_image as keys;
use crate::resolved::{ArtifactPlace, ArtifactSource, ContainerImage, ImageOrigin};
use crate::values::ArtifactName;
use imgbuild_base::{Arch, Digest};
use imgbuild_formats::oci::ImageReference;

pub(super) fn read(table: &Table<'_>, _: Arch) -> Result<ArtifactDeclaration, Reported> {
    let name = table.get(&keys::NAME);
    let (source, program) = (
        table.get_optional(&keys::SOURCE),
        table.get_optional(&keys::PROGRAM),
    );
    let name = name?;
    let (origin, place) = match (source?, program?) {
        (Some(source), Some(program)) => {
            let message =
                "`container_image.source` and `container_image.program` cannot be combined";
            let wrong = error_at(program.span, message).label("a second source");
            let wrong = wrong.also(source.span, "the first");
            return Err(table.checker().report(wrong.help("remove one of them")));
        }
        (Some(source), None) => {
            let place = PlaceSpan::new(ArtifactPlace::Source, table, &keys::SOURCE, &source);
            (ImageOrigin::Archive(source.value), place)
        }
        (None, Some(program)) => {
            let place = PlaceSpan::new(ArtifactPlace::Source, table, &keys::PROGRAM, &program);
            (
                ImageOrigin::Program {
                    name: program.value,
                    is_local: false,
                },
                place,
            )
        }
        (None, None) => {
            let place = PlaceSpan::new(ArtifactPlace::Source, table, &keys::NAME, &name);
            (ImageOrigin::Registry, place)
        }
    };
    if name.value.digest.is_some() && origin != ImageOrigin::Registry {
        let message = "`container_image.name` has a digest, but the image is not from a registry";
        let wrong = error_at(name.span, message).label("cannot be checked");
        let help = format!("did you mean \"{}\"?", name.value.reference);
        return Err(table.checker().report(wrong.help(help)));
    }
    Ok(ArtifactDeclaration {
        default_name: layer_name(&name.value.reference),
        source: ArtifactSource::ContainerImage(ContainerImage {
            name: name.value,
            origin,
        }),
        places: vec![place],
    })
}

/// Returns a name that differs from that of a program in the image, and between two tags.
fn layer_name(reference: &ImageReference) -> ArtifactName {
    let digest = Digest::of(reference.as_str().as_bytes()).to_string();
    ArtifactName::derive_from(&format!("{:.24}-{digest:.6}", reference.short_name()))
}
