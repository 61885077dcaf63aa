//! Keys of `[[package]]` and `[[node.package]]`.

use super::forms::{DEB, PACKAGE as PACKAGE_FORM, REPOSITORY as REPOSITORY_FORM};
use super::words::{PackageSuite, Script};
use crate::checker::{Key, OneOf, Optional, Required};
use crate::language::{KeySpec, Section};
use crate::values::{DebPath, PackageName, RepositoryName};

pub(crate) static PACKAGE: Section = Section {
    name: "package",
    doc: "Settings for a Debian package in the images. To install a package, add it to \
          `image.packages` or `node.packages`.",
    overrides: None,
    own: KEYS,
};

pub(crate) static NODE_PACKAGE: Section = Section {
    name: "node.package",
    doc: "Settings for a Debian package on this node. They replace the cluster's section for the \
          same package.",
    overrides: None,
    own: KEYS,
};

const KEYS: &[&KeySpec] = &[
    &NAME.spec,
    &SOURCE.spec,
    &REPOSITORY.spec,
    &SCRIPT.spec,
    &SUITE.spec,
];

pub(crate) static NAME: Key<PackageName, Required> =
    Key::required("name", &PACKAGE_FORM, "The package.")
        .aliases(&["package", "id"])
        .public();

pub(crate) static SOURCE: Key<DebPath, Optional> = Key::optional(
    "source",
    &DEB,
    "Debian's archive",
    "A local .deb file to install it from, relative to the recipe's directory. `lock` pins its hash and \
     takes its dependencies from Debian.",
)
.aliases(&["src", "file", "deb", "path", "packagedirectories"]).public();

pub(crate) static REPOSITORY: Key<RepositoryName, Optional> = Key::optional(
    "repository",
    &REPOSITORY_FORM,
    "Debian, if it has the package",
    "The `[[repository]]` to install it from, even if Debian has it, too.",
)
.aliases(&["repo", "origin", "pin"])
.public();

pub(crate) static SCRIPT: Key<Script, Optional> = Key::optional(
    "script",
    &OneOf::NEW,
    "interpreted",
    "What to do with the package's maintainer scripts. `lock` lists scripts that cannot be \
     interpreted.",
)
.aliases(&["scripts", "postinst", "maintainer_script"])
.public();

pub(crate) static SUITE: Key<PackageSuite, Optional> = Key::optional(
    "suite",
    &OneOf::NEW,
    "`image.suite`",
    "The suite to install it from. Its dependencies come from there only if no other suite satisfies \
     them.",
)
.aliases(&["release", "from"]).public();
