//! Keys of `[admin]` and `[[admin.file]]`.

use super::file::{CONTENT, TEMPLATE};
use super::forms::SOURCE as SOURCE_FORM;
use super::suggest;
use crate::checker::{Key, Optional, RepeatedSection, Required, TablesKey};
use crate::keys::texts::BundlePath;
use crate::language::{DefaultSpec, Section, TextForm};
use crate::values::SourcePath;

pub(crate) static ADMIN: Section = Section {
    name: "admin",
    doc: "The admin bundle: the directory `admin` next to the images.",
    overrides: None,
    own: &[&FILE.spec],
};

pub(crate) static FILE: TablesKey = TablesKey::new(
    "file",
    &RepeatedSection(&ADMIN_FILE),
    DefaultSpec::Depends("none"),
    "Additional files in the bundle.",
)
.cluster_only("the bundle belongs to the cluster")
.aliases(&["files"]);

static ADMIN_FILE: Section = Section {
    name: "admin.file",
    doc: "A file in the admin bundle, such as a client's configuration. Only its owner can read \
          it. A template has all variables except `node`.",
    overrides: None,
    own: &[&PATH.spec, &CONTENT.spec, &SOURCE.spec, &TEMPLATE.spec],
};

static PATH_FORM: TextForm = TextForm {
    what: "path inside the admin bundle",
    pattern: "^[A-Za-z0-9._+-][A-Za-z0-9/._+-]*$",
    example: "kubeconfig",
    mend: suggest::source,
};

pub(crate) static PATH: Key<BundlePath, Required> =
    Key::required("path", &PATH_FORM, "Its path, relative to the bundle.").aliases(&[
        "name",
        "dest",
        "destination",
        "target",
        "to",
    ]);

static SOURCE: Key<SourcePath, Optional> = Key::optional(
    "source",
    &SOURCE_FORM,
    "none",
    "The file to copy, relative to the recipe's directory.",
)
.aliases(&["src", "from", "file"]);
