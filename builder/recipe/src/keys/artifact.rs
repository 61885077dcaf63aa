//! Keys that downloads, programs and container images have in common.

use super::file::declare_nodes;
use crate::checker::{Key, Located, Optional};
use crate::language::TextForm;
use crate::values::ArtifactName;
use imgbuild_base::NodeName;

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
)
.public();

pub(crate) static NODES: Key<Vec<Located<NodeName>>, Optional> = declare_nodes().public();
