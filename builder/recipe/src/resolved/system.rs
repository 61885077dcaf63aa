//! Customizations of a node's operating system: packages, files, units and kernel settings.

use super::artifact::Artifact;
use super::disk::DataDisk;
use super::{BaseSpec, ContentSource, Directory, FileContent, Lifetime, UserFile};
use crate::values::{
    AccountName, ConfigLine, DropInName, KernelArg, ModuleName, PasswordHash, SourcePath, SshKey,
    SysctlName, SysctlValue, UnitName, Vars,
};
use imgbuild_base::{AccountIds, TreePath};
use serde::Serialize;
use std::collections::BTreeMap;

/// Customizations of a node's operating system, merged from the cluster's and the node's settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct System {
    /// The contents of the base layer.
    #[serde(flatten)]
    pub base: BaseSpec,
    /// Kernel parameters, modules and sysctl settings.
    pub kernel: KernelSettings,
    /// Additional lines for a Raspberry Pi's config.txt, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub config_txt: Vec<ConfigLine>,
    /// Users, with unique names and UIDs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accounts: Vec<Account>,
    /// Downloads, programs and container images.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub artifacts: Vec<Artifact>,
    /// Groups, with unique names and GIDs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<Group>,
    /// Directories, with unique paths.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub directories: Vec<Directory>,
    /// Data disks, with unique names. No path is inside another.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub disks: Vec<DataDisk>,
    /// The numbers that the lock pins; see [`Self::pin_ids`].
    #[serde(skip)]
    pub pinned_ids: AccountIds,
    /// Files, with unique paths.
    pub files: Vec<UserFile>,
    /// Unit changes, unique by unit name and drop-in name.
    pub units: Vec<UnitChange>,
    /// Variables for templates.
    #[serde(skip_serializing_if = "Vars::is_empty")]
    pub vars: Vars,
}

/// The default UID of the first user (`UID_MIN` in login.defs(5)).
pub(crate) const FIRST_UID: u32 = 1000;

impl System {
    /// Whether `path` outlives a reboot: in /var, in a persistent directory, or on a data disk.
    pub fn is_persistent(&self, path: &TreePath) -> bool {
        let contains = |dir: &Directory| {
            dir.lifetime == Lifetime::Persistent && path.is_within(dir.path.as_str())
        };
        path.is_within("var")
            || self.directories.iter().any(contains)
            || (self.disks.iter()).any(|disk| path.is_within(disk.path.as_str()))
    }

    /// Whether the node has `essential = false`, and no packages, downloads, programs or container
    /// images. A change of any of these needs a new lock.
    pub(crate) fn is_minimal(&self) -> bool {
        !self.base.essential
            && self.base.named_packages().next().is_none()
            && self.artifacts.is_empty()
    }

    /// Whether any file or unit is in a shared layer.
    pub fn has_public(&self) -> bool {
        self.files.iter().any(|file| file.public) || self.units.iter().any(|unit| unit.public)
    }

    /// Removes the files and units of the node layer.
    pub fn retain_public(&mut self) {
        self.files.retain(|file| file.public);
        self.units.retain(|unit| unit.public);
    }

    /// Numbers the users without a `uid`: as pinned, or else by position, skipping the numbers of
    /// other users, including removed ones.
    pub fn pin_ids(&mut self, pinned: AccountIds) {
        let set = self.accounts.iter().filter(|account| account.is_uid_set);
        let mut taken: Vec<u32> = set.map(|account| account.uid).collect();
        taken.extend(self.groups.iter().filter_map(|group| group.gid));
        for (account, usual) in self.accounts.iter_mut().zip(FIRST_UID..) {
            if account.is_uid_set {
                continue;
            }
            let own = pinned.users.get(account.name.as_str());
            let unpinned =
                (usual..).filter(|id| !pinned.users.has_id(*id) && !pinned.groups.has_id(*id));
            let mut candidates = own.into_iter().chain(unpinned);
            let uid = candidates.find(|id| *id >= FIRST_UID && !taken.contains(id));
            account.uid = uid.unwrap_or(usual);
            taken.push(account.uid);
        }
        self.pinned_ids = pinned;
    }

    /// Returns the content of the units and single files.
    pub fn contents(&self) -> impl Iterator<Item = &ContentSource> {
        let files = self.files.iter().filter_map(|file| file.content.data());
        let units = self.units.iter().filter_map(|unit| unit.action.content());
        files.chain(units)
    }

    /// Returns the files next to the recipe, including templates, that provide content for files
    /// and units.
    pub fn sources(&self) -> impl Iterator<Item = &SourcePath> {
        self.contents().filter_map(ContentSource::source)
    }

    /// Returns the directories next to the recipe that are copied to the node.
    pub fn trees(&self) -> impl Iterator<Item = &SourcePath> {
        self.files.iter().filter_map(|file| match &file.content {
            FileContent::Tree(path) => Some(path),
            FileContent::Data(_) | FileContent::Link(_) | FileContent::Removed => None,
        })
    }

    /// Returns the paths at which to look for device tree overlays that Debian does not ship.
    pub fn overlay_files(&self) -> impl Iterator<Item = SourcePath> {
        self.config_txt.iter().filter_map(ConfigLine::overlay_file)
    }
}

/// A user defined by the recipe rather than by a package.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Account {
    pub name: AccountName,
    /// The UID, which is also the GID of the user's primary group.
    pub uid: u32,
    /// Whether the recipe sets `uid`. Otherwise the lock may pin it.
    #[serde(skip)]
    pub is_uid_set: bool,
    /// Supplementary groups.
    pub groups: Vec<AccountName>,
    /// The login shell. If `None`, users who can log in get the default shell and others get none.
    pub shell: Option<TreePath>,
    /// Always below /var.
    pub home: TreePath,
    pub ssh_keys: Vec<SshKey>,
    pub password: Option<PasswordHash>,
    /// Whether the user's own systemd runs without a login.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub linger: bool,
}

impl Account {
    /// Whether the user has an ssh key or a password.
    pub fn can_log_in(&self) -> bool {
        !self.ssh_keys.is_empty() || self.password.is_some()
    }

    pub fn is_sudoer(&self) -> bool {
        self.groups.iter().any(|group| group.as_str() == "sudo")
    }

    /// Returns the user with the innermost home directory that contains `path`.
    pub fn owner_of<'a>(accounts: &'a [Self], path: &TreePath) -> Option<&'a Self> {
        accounts
            .iter()
            .filter(|account| path.is_within(account.home.as_str()))
            .max_by_key(|account| &account.home)
    }
}

/// A group defined by the recipe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Group {
    pub name: AccountName,
    pub gid: Option<u32>,
}

/// A node's kernel settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct KernelSettings {
    /// Additional command-line parameters, in order.
    pub args: Vec<KernelArg>,
    /// Modules that are loaded at boot, in order.
    pub modules: Vec<ModuleName>,
    /// Modules that are never loaded.
    pub blacklist: Vec<ModuleName>,
    pub sysctl: BTreeMap<SysctlName, SysctlValue>,
}

/// A change to a systemd unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UnitChange {
    pub name: UnitName,
    pub action: UnitAction,
    /// Whether it is in a shared layer.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub public: bool,
}

impl UnitChange {
    /// Returns the path and the content of the unit or drop-in that the section writes, if any.
    pub fn file(&self) -> Option<(TreePath, &ContentSource)> {
        let name = match &self.action {
            UnitAction::DropIn { name, .. } => format!("{}.d/{name}.conf", self.name),
            _ => self.name.to_string(),
        };
        let path = TreePath::new(&format!("{}/{name}", imgbuild_systemd::ADMIN_DIR));
        Some((path.ok()?, self.action.content()?))
    }
}

/// The kind of change made to a unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum UnitAction {
    Write {
        content: ContentSource,
        /// Whether it replaces a unit from a package.
        replace: bool,
        start: StartMode,
    },
    /// Adds a drop-in to the unit.
    DropIn {
        name: DropInName,
        content: ContentSource,
    },
    /// Enables a unit from a package.
    Enable { start: StartMode },
    /// Disables a unit that its package enables.
    Disable,
    /// Masks the unit.
    Mask,
}

impl UnitAction {
    /// Returns the content of the unit or drop-in, if any.
    pub fn content(&self) -> Option<&ContentSource> {
        match self {
            Self::Write { content, .. } | Self::DropIn { content, .. } => Some(content),
            Self::Enable { .. } | Self::Disable | Self::Mask => None,
        }
    }
}

/// The way that a unit is started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "by", content = "units")]
pub enum StartMode {
    /// Only on demand.
    Never,
    /// According to the unit's `[Install]` section.
    Install,
    WantedBy(Vec<UnitName>),
}
