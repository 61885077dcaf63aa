//! Keys that downloads, programs and container images have in common.

pub(crate) use super::file::NODES;

use crate::checker::{Key, Optional};
use crate::language::TextForm;
use crate::values::ArtifactName;

pub(super) static NAME_FORM: TextForm = TextForm {
    what: "name",
    pattern: "^[a-z0-9_-]{1,32}$",
    example: "coredns",
    mend: |text| Some(ArtifactName::derive_from(text).to_string()),
};

pub(crate) static NAME: Key<ArtifactName, Optional> = Key::optional(
    "name",
    &NAME_FORM,
    "the name of its first file",
    "Its name, used in messages, its layer's name, the SBOM and `imgbuild lock --update`.",
);
