//! Keys of `[[download]]`.

use super::artifact::{NAME, NODES};
use super::forms::{FILE_PATH, MODE as MODE_FORM};
use super::suggest;
use super::texts::FilePath;
use crate::checker::{Key, LocatedPair, Optional, Required};
use crate::language::{MapSection, Section, TextForm};
use crate::values::{ArchWord, Checksum, DownloadUrl, FileMode, MemberName, UrlWord, ValueError};
use imgbuild_base::{Arch, TreePath};
use std::str::FromStr;

pub(crate) static DOWNLOAD: Section = Section {
    name: "download",
    doc: "A file or an archive from the web, pinned by `imgbuild lock`. It gets a shared layer, so it is \
          part of releases, caches and automatic updates. It needs either `path` or `extract`.",
    overrides: None,
    own: &[
        &URL.spec,
        &NAME.spec,
        &VERSION.spec,
        &ARCH.spec,
        &SHA256.spec,
        &PATH.spec,
        &EXTRACT.spec,
        &MODE.spec,
        &NODES.spec,
    ],
};

static URL_FORM: TextForm = TextForm {
    what: "http(s) URL of a file",
    pattern: "^https?://[^/#\\s]+/[^#\\s]+$",
    example: "https://example.org/coredns_1.15.0_linux_{goarch}.tgz",
    mend: suggest::nothing,
};

pub(crate) static URL: Key<DownloadUrl, Required> = Key::required(
    "url",
    &URL_FORM,
    "Its URL. Placeholders: `{version}`; `{arch}` (amd64, arm64, armhf); `{goarch}` (amd64, arm64, \
     arm); `{machine}` (x86_64, aarch64, armv7l). At most 2 GiB, packed or unpacked.",
)
.aliases(&["source", "src", "uri", "from", "address"])
.public();

static VERSION_FORM: TextForm = TextForm {
    what: "version",
    pattern: "^[A-Za-z0-9._+~-]+$",
    example: "1.15.0",
    mend: suggest::nothing,
};

pub(crate) static VERSION: Key<UrlWord, Optional> = Key::optional(
    "version",
    &VERSION_FORM,
    "none",
    "The value of `{version}`, and the version in the SBOM.",
)
.public();

static ARCH_NAMES: MapSection = MapSection {
    doc: "Architecture names.",
    names: &TextForm {
        what: "architecture",
        pattern: "^(amd64|arm64|armhf)$",
        example: "amd64",
        mend: suggest::nothing,
    },
    values: &TextForm {
        what: "word",
        pattern: "^[A-Za-z0-9._+~-]*$",
        example: "x64",
        mend: suggest::nothing,
    },
};

pub(crate) static ARCH: Key<Vec<LocatedPair<Arch, ArchWord>>, Optional> = Key::optional(
    "arch",
    &ARCH_NAMES,
    "Debian's names",
    "Custom values for `{arch}`, such as `{ amd64 = \"x64\", armhf = \"armv7\" }`. A value may be \
     empty.",
)
.public();

static SHA256_FORM: TextForm = TextForm {
    what: "SHA-256",
    pattern: "^(sha256:)?[0-9A-Fa-f]{64}$",
    example: "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
    mend: suggest::nothing,
};

pub(crate) static SHA256: Key<Checksum, Optional> = Key::optional(
    "sha256",
    &SHA256_FORM,
    "the one that `imgbuild lock` finds",
    "The checksum that the vendor publishes. `imgbuild lock` refuses a different file.",
)
.aliases(&["hash", "checksum", "sha256sum", "digest"]);

pub(crate) static PATH: Key<FilePath, Optional> = Key::optional(
    "path",
    &FILE_PATH,
    "none",
    "The path of a single file on the node. If the URL ends with .gz, .xz, .zst or .bz2 and the path \
     does not, the file is decompressed.",
)
.aliases(&["dest", "destination", "target", "to"]).public();

static MEMBERS: MapSection = MapSection {
    doc: "Members of an archive, and their paths on the node.",
    names: &TextForm {
        what: "path in the archive",
        pattern: "^[^/*\\s][^*\\s]*$",
        example: "coredns",
        mend: suggest::nothing,
    },
    values: &TextForm {
        what: "absolute path",
        pattern: "^/[A-Za-z0-9/._+@:,=~-]+$",
        example: "/usr/local/bin/coredns",
        mend: suggest::path,
    },
};

pub(crate) static EXTRACT: Key<Vec<LocatedPair<MemberName, Destination>>, Optional> = Key::optional(
    "extract",
    &MEMBERS,
    "none",
    "Files or directories of a tar or zip archive, each with its path on the node. `\".\"` is the whole \
     archive. Names may contain the placeholders of `url`. A path that ends with `/` is the directory \
     to put a file into.",
)
.aliases(&["unpack", "files", "members", "unarchive"]).public();

pub(crate) static MODE: Key<FileMode, Optional> = Key::optional(
    "mode",
    &MODE_FORM,
    "0755 for programs and scripts, otherwise 0644",
    "The permissions of all its files, in octal.",
)
.aliases(&["permissions", "chmod"])
.public();

/// An absolute path on the node, which may end with a slash.
#[derive(Clone, Debug)]
pub(crate) struct Destination {
    pub(crate) path: TreePath,
    pub(crate) is_directory: bool,
}

impl FromStr for Destination {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let directory = text.strip_suffix('/').filter(|rest| !rest.is_empty());
        let FilePath(path) = directory.unwrap_or(text).parse()?;
        Ok(Self {
            path,
            is_directory: directory.is_some(),
        })
    }
}
