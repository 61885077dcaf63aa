//! Keys of `[[secret]]`.

use super::forms::{SECRET as SECRET_NAME, SECRET_FILE};
use super::words::SecretWord;
use crate::checker::{BooleanForm, IntegerRange, Key, OneOf, Optional, Required};
use crate::language::Section;
use crate::values::{SecretName, UserFilePath};

pub(crate) static SECRET: Section = Section {
    name: "secret",
    doc: "A password or key for your services, derived from the cluster's secret or read from a file. \
          Templates use it as `secret.NAME`, and only nodes that use it get it.",
    overrides: None,
    own: &[
        &NAME.spec,
        &KIND.spec,
        &LENGTH.spec,
        &PER_NODE.spec,
        &GENERATION.spec,
        &SOURCE.spec,
    ],
};

pub(crate) static NAME: Key<SecretName, Required> = Key::required(
    "name",
    &SECRET_NAME,
    "Its name. Renaming a derived secret changes its value.",
);

pub(crate) static KIND: Key<SecretWord, Required> = Key::default(
    "kind",
    &OneOf::NEW,
    "\"password\"",
    "The kind of value to derive.",
)
.aliases(&["type", "format", "algorithm"]);

pub(crate) static LENGTH: Key<usize, Required> = Key::default(
    "length",
    &IntegerRange(8, 1024),
    "32",
    "The length: in characters for a password, otherwise in bytes.",
)
.aliases(&["size", "len", "bytes"]);

pub(crate) static PER_NODE: Key<bool, Required> = Key::default(
    "per_node",
    &BooleanForm,
    "false",
    "Whether each node has its own value. A `source` then needs `{name}` in its path.",
);

pub(crate) static GENERATION: Key<u32, Required> = Key::default(
    "generation",
    &IntegerRange(1, 65_535),
    "1",
    "Increase it to derive a new value. `imgbuild renew` never does.",
)
.aliases(&["version", "revision"]);

pub(crate) static SOURCE: Key<UserFilePath, Optional> = Key::optional(
    "source",
    &SECRET_FILE,
    "derived from the cluster's secret",
    "A file with the value, plain or encrypted with age. A single line is used without its line \
     ending.",
)
.aliases(&["file", "path", "from"]);
