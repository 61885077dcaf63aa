//! The recipe's own files, and where their content comes from.

use crate::values::{AccountRef, FileMode, LinkTarget, SecretName, SourcePath, UnitName};
use imgbuild_base::{Digest, TreePath};
use serde::ser::SerializeStruct as _;
use serde::{Serialize, Serializer};

/// A user-supplied file, tree or link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserFile {
    /// The path on the node.
    pub path: TreePath,
    pub content: FileContent,
    /// `None` for the default, which depends on whether a template uses a secret.
    pub mode: Option<FileMode>,
    /// `None` for the default: root, or the owner of the replaced file.
    pub user: Option<AccountRef>,
    pub group: Option<AccountRef>,
    /// Whether it replaces a file from a package.
    pub replace: bool,
    /// Whether it is in a shared layer.
    pub public: bool,
    /// `None` if the recipe does not name them, so that a change needs a reboot.
    pub readers: Option<FileReaders>,
}

/// The units that a deploy restarts or reloads when a file changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileReaders {
    pub restart: Vec<UnitName>,
    pub reload: Vec<UnitName>,
}

impl UserFile {
    /// Returns the mode of the file, provided that it contains no secret.
    pub fn mode(&self) -> FileMode {
        self.mode_at(&self.path)
    }

    /// Returns the mode of the file at `path` in this tree, without its executable bits.
    pub fn mode_at(&self, path: &TreePath) -> FileMode {
        match self.mode {
            Some(mode) => mode,
            None if path.is_within("etc/sudoers.d") => FileMode::SUDOERS,
            None => FileMode::DEFAULT,
        }
    }

    pub fn user_or_root(&self) -> &str {
        self.user.as_ref().map_or("root", AccountRef::as_str)
    }

    pub fn group_or_root(&self) -> &str {
        self.group.as_ref().map_or("root", AccountRef::as_str)
    }

    /// Whether the section names a group other than root's, but no such user.
    pub fn is_group_owned(&self) -> bool {
        self.user.as_ref().is_none_or(AccountRef::is_root)
            && !self.group.as_ref().is_none_or(AccountRef::is_root)
    }

    /// Whether this is the file at `path`, or a tree that could contain it.
    pub fn covers(&self, path: &TreePath) -> bool {
        match self.content {
            FileContent::Tree(_) => path.is_within(self.path.as_str()),
            FileContent::Data(_) | FileContent::Link(_) | FileContent::Removed => {
                *path == self.path
            }
        }
    }
}

impl Serialize for UserFile {
    /// Serializes inline text as its digest. The text of a file that is not world-readable is
    /// hidden entirely, because a digest could confirm a guess.
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut fields = to.serialize_struct("File", 6)?;
        fields.serialize_field("path", &self.path.absolute())?;
        match self.content.data() {
            Some(ContentSource::Text(_)) if !self.mode().is_public() => {
                fields.serialize_field("content", "hidden")?;
            }
            _ => fields.serialize_field("content", &self.content)?,
        }
        let mode = match &self.content {
            FileContent::Data(ContentSource::Template(_) | ContentSource::Secret(_))
            | FileContent::Link(_)
            | FileContent::Removed => self.mode,
            FileContent::Data(_) | FileContent::Tree(_) => Some(self.mode()),
        };
        fields.serialize_field("mode", &mode)?;
        fields.serialize_field("user", self.user_or_root())?;
        fields.serialize_field("group", self.group_or_root())?;
        fields.serialize_field("replace", &self.replace)?;
        if self.public {
            fields.serialize_field("public", &true)?;
        }
        if let Some(readers) = &self.readers {
            fields.serialize_field("restart", &readers.restart)?;
            fields.serialize_field("reload", &readers.reload)?;
        }
        fields.end()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileContent {
    /// A single regular file.
    Data(ContentSource),
    /// A directory next to the recipe, read at build time.
    Tree(SourcePath),
    Link(LinkTarget),
    /// Hides the file of a package.
    Removed,
}

impl FileContent {
    /// Returns the content of a single regular file.
    pub const fn data(&self) -> Option<&ContentSource> {
        match self {
            Self::Data(content) => Some(content),
            Self::Tree(_) | Self::Link(_) | Self::Removed => None,
        }
    }
}

impl Serialize for FileContent {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Data(content) => content.serialize(to),
            Self::Tree(path) => to.collect_str(&format_args!("tree {path}/")),
            Self::Link(target) => to.collect_str(&format_args!("link {target}")),
            Self::Removed => to.serialize_str("removed"),
        }
    }
}

/// The source of a regular file's or a unit's content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContentSource {
    Text(String),
    /// A file next to the recipe, read at build time.
    Source(SourcePath),
    /// A Jinja template next to the recipe, rendered at build time.
    Template(SourcePath),
    /// The value of a secret. Units cannot have this.
    Secret(SecretName),
}

impl ContentSource {
    /// Returns the source file or template, unless the content is inline.
    pub fn source(&self) -> Option<&SourcePath> {
        match self {
            Self::Source(path) | Self::Template(path) => Some(path),
            Self::Text(_) | Self::Secret(_) => None,
        }
    }
}

impl Serialize for ContentSource {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Text(text) => {
                to.collect_str(&format_args!("sha256 {}", Digest::of(text.as_bytes())))
            }
            Self::Source(path) => to.collect_str(&format_args!("file {path}")),
            Self::Template(path) => to.collect_str(&format_args!("template {path}")),
            Self::Secret(name) => to.collect_str(&format_args!("secret {name}")),
        }
    }
}

/// An additional file in the admin bundle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AdminFile {
    /// Relative to the bundle.
    pub path: TreePath,
    #[serde(serialize_with = "hide_text")]
    pub content: ContentSource,
}

fn hide_text<S: Serializer>(content: &ContentSource, to: S) -> Result<S::Ok, S::Error> {
    match content {
        ContentSource::Text(_) => to.serialize_str("hidden"),
        content => content.serialize(to),
    }
}
