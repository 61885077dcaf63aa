//! The result of reading the section of a download, a program or a container image.

use crate::checker::{KeyDeclaration, Located, Table};
use crate::resolved::{ArtifactPlace, ArtifactSource};
use crate::values::ArtifactName;
use std::ops::Range;

/// A section, apart from its `name` and `nodes`.
pub(crate) struct ArtifactDeclaration {
    pub(crate) source: ArtifactSource,
    pub(crate) default_name: ArtifactName,
    /// Spans for errors that are found later. The first one is the fallback.
    pub(crate) places: Vec<PlaceSpan>,
}

/// The location of a part of a section in the recipe.
pub(crate) struct PlaceSpan {
    pub(crate) place: ArtifactPlace,
    /// The dotted key.
    pub(crate) key: String,
    pub(crate) span: Range<usize>,
}

impl PlaceSpan {
    pub(super) fn new<T>(
        place: ArtifactPlace,
        table: &Table<'_>,
        key: &'static dyn KeyDeclaration,
        value: &Located<T>,
    ) -> Self {
        Self {
            place,
            key: table.key_path(key),
            span: value.span.clone(),
        }
    }
}

impl ArtifactDeclaration {
    /// Returns the location of `place`. For a path, this is the innermost destination that contains
    /// it, or else one below it.
    pub(crate) fn locate(&self, place: &ArtifactPlace) -> Option<&PlaceSpan> {
        let closeness = |own: &PlaceSpan| match (&own.place, place) {
            (ArtifactPlace::Path(own), ArtifactPlace::Path(path)) => {
                if path.is_within(own.as_str()) {
                    Some(own.as_str().len())
                } else {
                    own.is_within(path.as_str()).then_some(0)
                }
            }
            (own, place) => (own == place).then_some(0),
        };
        let matching = self.places.iter().filter(|own| closeness(own).is_some());
        matching.max_by_key(|own| closeness(own))
    }
}
