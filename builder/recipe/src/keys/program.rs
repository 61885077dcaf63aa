//! Keys of `[[program]]`.

use super::artifact::{NAME, NODES};
use super::forms::PATH;
use super::suggest;
use super::texts::AbsolutePath;
use crate::checker::{Key, ListOf, Located, LocatedPair, Optional, Required};
use crate::language::{MapSection, Section, TextForm};
use crate::values::{
    BuildTag, CommandPath, GoRelease, GoSource, LinkerValue, LinkerVariable, ModulePattern,
    ModuleVersion,
};

pub(crate) static PROGRAM: Section = Section {
    name: "program",
    doc: "A Go program, pinned by `imgbuild lock` and compiled from source, without cgo. It gets a \
          shared layer, so its binaries are part of releases, caches and automatic updates.",
    overrides: None,
    own: &[
        &GO.spec,
        &NAME.spec,
        &COMMANDS.spec,
        &TAGS.spec,
        &SET.spec,
        &REPLACE.spec,
        &TOOLCHAIN.spec,
        &BIN_DIR.spec,
        &NODES.spec,
    ],
};

pub(crate) static SOURCE_FORM: TextForm = TextForm {
    what: "`PATH@VERSION` or directory",
    pattern: "^[^/\\u0000-\\u001f][^\\u0000-\\u001f]*$",
    example: "example.org/exporter@v1.2.0",
    mend: suggest_source,
};

fn suggest_source(text: &str) -> Option<String> {
    let text = text.split_once("://").map_or(text, |(_, rest)| rest);
    let (path, version) = text.split_once('@').unwrap_or((text, "latest"));
    let path = path.trim_end_matches('/').trim_end_matches(".git");
    [format!("{path}@{version}"), format!("{path}@v{version}")]
        .into_iter()
        .find(|guess| guess.parse::<GoSource>().is_ok())
}

pub(crate) static GO: Key<GoSource, Required> = Key::required(
    "go",
    &SOURCE_FORM,
    "A module or package with a version, as for `go install`, or a directory with a go.mod, relative to \
     the recipe. `imgbuild lock` resolves a commit, a branch or `latest` to a version.",
)
.aliases(&["source", "src", "module", "package", "url", "golang", "dir"]).public();

static COMMAND_FORM: TextForm = TextForm {
    what: "directory of a main package",
    pattern: "^[A-Za-z0-9._~+][A-Za-z0-9._~+/-]*$",
    example: "cmd/server",
    mend: suggest::nothing,
};

pub(crate) static COMMANDS: Key<Vec<Located<CommandPath>>, Required> = Key::default(
    "commands",
    &ListOf(&COMMAND_FORM),
    "[\".\"]",
    "The main packages to compile, relative to `go`. Each binary is named after its directory; the \
     binary for `\".\"` uses `name`, if that is set.",
)
.aliases(&[
    "command",
    "cmd",
    "packages",
    "subpackages",
    "binaries",
    "main",
])
.public();

static TAG_FORM: TextForm = TextForm {
    what: "build tag",
    pattern: "^[A-Za-z0-9_][A-Za-z0-9_.]*$",
    example: "netgo",
    mend: suggest::nothing,
};

pub(crate) static TAGS: Key<Vec<Located<BuildTag>>, Required> = Key::default(
    "tags",
    &ListOf(&TAG_FORM),
    "[]",
    "Build tags, as for `go build -tags`.",
)
.aliases(&["tag", "build_tags"])
.public();

static VARIABLES: MapSection = MapSection {
    doc: "Variables and their values.",
    names: &TextForm {
        what: "`PACKAGE.NAME` in quotes",
        pattern: "^[A-Za-z0-9._~+/-]+\\.[^./\\s]+$",
        example: "main.version",
        mend: suggest::nothing,
    },
    values: &TextForm {
        what: "line of text",
        pattern: "^[^\\u0000-\\u001f\\u007f]*$",
        example: "1.2.0",
        mend: suggest::nothing,
    },
};

pub(crate) static SET: Key<Vec<LocatedPair<LinkerVariable, LinkerValue>>, Optional> = Key::optional(
    "set",
    &VARIABLES,
    "none",
    "String variables to set, as with `-ldflags -X`: `{ \"main.version\" = \"1.2.0\" }`. The values are \
     part of releases.",
)
.aliases(&["ldflags", "variables", "vars", "define"]).public();

static REPLACEMENTS: MapSection = MapSection {
    doc: "Modules and their versions.",
    names: &TextForm {
        what: "module path or pattern",
        pattern: "^([A-Za-z0-9._~+/-]+\\*?|\\*)$",
        example: "k8s.io/*",
        mend: suggest::nothing,
    },
    values: &TextForm {
        what: "module version",
        pattern: "^v[0-9]+\\.[0-9]+\\.[0-9]+[A-Za-z0-9.+-]*$",
        example: "v0.37.3",
        mend: |text| Some(format!("v{text}")).filter(|it| it.parse::<ModuleVersion>().is_ok()),
    },
};

pub(crate) static REPLACE: Key<Vec<LocatedPair<ModulePattern, ModuleVersion>>, Optional> =
    Key::optional(
        "replace",
        &REPLACEMENTS,
        "none",
        "Versions for the modules that a published go.mod replaces with directories: \
     `{ \"k8s.io/*\" = \"v0.37.3\" }`. The most specific pattern applies.",
    )
    .aliases(&["replaces", "replacements"])
    .public();

static RELEASE_FORM: TextForm = TextForm {
    what: "Go version",
    pattern: "^1\\.[0-9]+\\.[0-9]+$",
    example: "1.27.5",
    mend: |text| Some(text.strip_prefix("go")?.to_owned()),
};

pub(crate) static TOOLCHAIN: Key<GoRelease, Optional> = Key::optional(
    "toolchain",
    &RELEASE_FORM,
    "imgbuild's default when the program is locked, or a newer one that go.mod requires",
    "The version of Go that compiles it.",
)
.aliases(&["go_version", "compiler"])
.public();

pub(crate) static BIN_DIR: Key<AbsolutePath, Required> = Key::default(
    "bin_dir",
    &PATH,
    "\"/usr/local/bin\"",
    "The directory of its binaries on the node.",
)
.aliases(&["path", "dest", "destination", "prefix", "install"])
.public();
