//! Keys of `[[container_image]]`.

use super::artifact::{NAME_FORM, NODES};
use super::forms::SOURCE as SOURCE_FORM;
use crate::checker::{Key, Optional, Required};
use crate::language::{Section, TextForm};
use crate::values::{ArtifactName, ImageName, SourcePath};

pub(crate) static CONTAINER_IMAGE: Section = Section {
    name: "container_image",
    doc: "A container image that is preloaded on the nodes. It gets a shared layer, from which podman, \
          docker or containerd imports it at boot. At most 2 GiB and 128 layers.",
    overrides: None,
    own: &[&NAME.spec, &SOURCE.spec, &PROGRAM.spec, &NODES.spec],
};

static IMAGE_FORM: TextForm = TextForm {
    what: "image name with registry and tag",
    pattern: "^[a-z0-9.:-]+/[a-z0-9/._-]+:[A-Za-z0-9_.-]+(@sha256:[0-9a-f]{64})?$",
    example: "registry.example.org/library/haproxy:3.2",
    mend: ImageName::expand_short_name,
};

pub(crate) static NAME: Key<ImageName, Required> = Key::required(
    "name",
    &IMAGE_FORM,
    "Its name on the nodes. Without `source` or `program`, `imgbuild lock` looks it up in its registry. \
     Append `@sha256:DIGEST` to require a particular digest.",
)
.aliases(&["image", "reference", "tag", "url"]).public();

pub(crate) static SOURCE: Key<SourcePath, Optional> = Key::optional(
    "source",
    &SOURCE_FORM,
    "none",
    "An archive from `podman save` or `docker save`, relative to the recipe's directory.",
)
.aliases(&["file", "archive", "src", "from"])
.public();

pub(crate) static PROGRAM: Key<ArtifactName, Optional> = Key::optional(
    "program",
    &NAME_FORM,
    "none",
    "The name of a [[program]]. The image then has only its commands, and starts the one with the same \
     name as the image, or else the first in alphabetical order.",
).public();
