//! Keys of `[[unit]]` and `[[node.unit]]`.

use super::file::{NODES, PUBLIC, TEMPLATE};
use super::forms::{
    CONTENT as CONTENT_FORM, DROP_IN as DROP_IN_FORM, SOURCE as SOURCE_FORM, UNIT as UNIT_FORM,
};
use crate::checker::{BooleanForm, Key, ListOf, Located, Optional, Required};
use crate::language::Section;
use crate::values::{DropInName, FileText, SourcePath, UnitName};

pub(crate) static UNIT: Section = Section {
    name: "unit",
    doc: "A systemd unit. `content`, `source` or `template` creates the unit; together with \
          `drop_in`, it extends an existing unit. `mask` masks an existing unit. `enable` alone \
          enables or disables a package's unit.",
    overrides: None,
    own: &[
        &NAME.spec,
        &CONTENT.spec,
        &SOURCE.spec,
        &TEMPLATE.spec,
        &DROP_IN.spec,
        &ENABLE.spec,
        &WANTED_BY.spec,
        &MASK.spec,
        &REPLACE.spec,
        &PUBLIC.spec,
        &NODES.spec,
    ],
};

pub(crate) static NODE_UNIT: Section = Section {
    name: "node.unit",
    doc: "A systemd unit on this node. It replaces the cluster's section with the same name and \
          drop-in.",
    overrides: None,
    own: &[
        &NAME.spec,
        &CONTENT.spec,
        &SOURCE.spec,
        &TEMPLATE.spec,
        &DROP_IN.spec,
        &ENABLE.spec,
        &WANTED_BY.spec,
        &MASK.spec,
        &REPLACE.spec,
        &PUBLIC.spec,
    ],
};

pub(crate) static NAME: Key<UnitName, Required> = Key::required(
    "name",
    &UNIT_FORM,
    "The unit's name with its type, such as backup.timer.",
)
.aliases(&["unit", "id"]);

pub(crate) static CONTENT: Key<FileText, Optional> = Key::optional(
    "content",
    &CONTENT_FORM,
    "none",
    "The content of the unit or drop-in.",
)
.aliases(&["text", "contents"]);

pub(crate) static SOURCE: Key<SourcePath, Optional> = Key::optional(
    "source",
    &SOURCE_FORM,
    "none",
    "A file with that content, relative to the recipe's directory.",
)
.aliases(&["src", "from", "file"]);

pub(crate) static DROP_IN: Key<DropInName, Optional> = Key::optional(
    "drop_in",
    &DROP_IN_FORM,
    "none",
    "Install the text as a drop-in with this name: /etc/systemd/system/UNIT.d/NAME.conf.",
)
.aliases(&["dropin", "override", "drop-in"]);

pub(crate) static ENABLE: Key<bool, Optional> = Key::optional(
    "enable",
    &BooleanForm,
    "true with `wanted_by`, else false",
    "Enable the unit, according to its [Install] section.",
)
.aliases(&["enabled", "start"]);

pub(crate) static WANTED_BY: Key<Vec<Located<UnitName>>, Optional> = Key::optional(
    "wanted_by",
    &ListOf(&UNIT_FORM),
    "as in its [Install] section",
    "The units that start it, instead of those in its [Install] section.",
)
.aliases(&["wantedby", "wanted-by"]);

pub(crate) static MASK: Key<bool, Required> = Key::default(
    "mask",
    &BooleanForm,
    "false",
    "Mask it, so that nothing can start it.",
)
.aliases(&["masked", "disable"]);

pub(crate) static REPLACE: Key<bool, Required> = Key::default(
    "replace",
    &BooleanForm,
    "false",
    "Replace a Debian package's unit of the same name.",
)
.aliases(&["overwrite", "force"]);
