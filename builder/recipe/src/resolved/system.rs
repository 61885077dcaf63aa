//! What a node's operating system has beyond the base: packages, files, units, what the kernel
//! is told.

use super::BaseSpec;
use crate::values::{
    AccountName, ConfigLine, DropInName, FileMode, KernelArg, ModuleName, PasswordHash, SourcePath,
    SshKey, SysctlName, SysctlValue, UnitName,
};
use imgbuild_base::{Digest, TreePath};
use serde::ser::SerializeStruct as _;
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

/// What a node's operating system has beyond the base: the cluster's and its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct System {
    /// What its base layer is made of.
    #[serde(flatten)]
    pub base: BaseSpec,
    /// Kernel parameters, modules and sysctl settings.
    pub kernel: KernelSettings,
    /// Further lines of a Raspberry Pi's config.txt, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub config_txt: Vec<ConfigLine>,
    /// Users, names and numbers distinct.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accounts: Vec<Account>,
    /// Files, at most one for each path.
    pub files: Vec<UserFile>,
    /// Units and what changes them; at most one of each name, or name and drop-in.
    pub units: Vec<UnitChange>,
}

impl System {
    /// Files next to the recipe that files and units take their content from.
    pub fn sources(&self) -> impl Iterator<Item = &SourcePath> {
        let files = self.files.iter().map(|file| &file.content);
        let units = self.units.iter().filter_map(|unit| unit.action.content());
        files.chain(units).filter_map(ContentSource::source)
    }

    /// Where device tree overlays of the user's are, if they are none of Debian's.
    pub fn overlay_files(&self) -> impl Iterator<Item = SourcePath> {
        self.config_txt.iter().filter_map(ConfigLine::overlay_file)
    }
}

/// A user of the node's, beside those of its packages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Account {
    pub name: AccountName,
    /// Its number, and that of its own group.
    pub uid: u32,
    /// Further groups.
    pub groups: Vec<AccountName>,
    /// What runs when it logs in; without one, the usual shell for who can, and none for others.
    pub shell: Option<TreePath>,
    /// Below /var.
    pub home: TreePath,
    pub ssh_keys: Vec<SshKey>,
    pub password: Option<PasswordHash>,
}

impl Account {
    /// Whether it has a way to log in.
    #[must_use]
    pub fn can_log_in(&self) -> bool {
        !self.ssh_keys.is_empty() || self.password.is_some()
    }
}

/// Settings of a node's kernel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct KernelSettings {
    /// Additional words of its command line, in order.
    pub args: Vec<KernelArg>,
    /// Modules that are loaded at boot, in order.
    pub modules: Vec<ModuleName>,
    /// Modules that are never loaded.
    pub blacklist: Vec<ModuleName>,
    pub sysctl: BTreeMap<SysctlName, SysctlValue>,
}

/// A file of the user's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserFile {
    /// Where it is on the node.
    pub path: TreePath,
    pub content: ContentSource,
    pub mode: FileMode,
    pub user: AccountName,
    pub group: AccountName,
    /// Whether it replaces a file of a package.
    pub replace: bool,
}

impl Serialize for UserFile {
    /// Inline text is shown as its digest; that of a file which not everybody on the node may
    /// read is not shown at all, because a digest confirms a guess.
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut fields = to.serialize_struct("File", 6)?;
        fields.serialize_field("path", &self.path.absolute())?;
        match &self.content {
            ContentSource::Text(_) if !self.mode.is_public() => {
                fields.serialize_field("content", "hidden")?;
            }
            content => fields.serialize_field("content", content)?,
        }
        fields.serialize_field("mode", &self.mode)?;
        fields.serialize_field("user", &self.user)?;
        fields.serialize_field("group", &self.group)?;
        fields.serialize_field("replace", &self.replace)?;
        fields.end()
    }
}

/// Where a file's content is from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContentSource {
    Text(String),
    /// A file next to the recipe, read when building.
    Source(SourcePath),
}

impl ContentSource {
    /// The file next to the recipe.
    #[must_use]
    pub fn source(&self) -> Option<&SourcePath> {
        match self {
            Self::Source(path) => Some(path),
            Self::Text(_) => None,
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
        }
    }
}

/// Something done to a unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UnitChange {
    pub name: UnitName,
    pub action: UnitAction,
}

/// What is done to a unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum UnitAction {
    Write {
        content: ContentSource,
        /// Whether it replaces a unit of a package.
        replace: bool,
        start: Start,
    },
    /// A drop-in is added to it.
    DropIn {
        name: DropInName,
        content: ContentSource,
    },
    /// It is there, of a package, and is started.
    Enable { start: Start },
    /// It is there, of a package that starts it with the system, and is not started so.
    Disable,
    /// It is always hidden.
    Mask,
}

impl UnitAction {
    /// The text that it brings.
    #[must_use]
    pub fn content(&self) -> Option<&ContentSource> {
        match self {
            Self::Write { content, .. } | Self::DropIn { content, .. } => Some(content),
            Self::Enable { .. } | Self::Disable | Self::Mask => None,
        }
    }
}

/// What starts a unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "by", content = "units")]
pub enum Start {
    /// Nothing but what asks for it.
    Never,
    /// What its own `[Install]` section names.
    Install,
    WantedBy(Vec<UnitName>),
}
