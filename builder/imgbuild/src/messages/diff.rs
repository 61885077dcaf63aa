//! JSON output of `diff`.

use super::deploy::{Effect, PackageChange, RebootCause, UnitChange};
use imgbuild_operate::deploy::DeployEffect;
use imgbuild_operate::diff;
use schemars::JsonSchema;
use serde::Serialize;

/// The differences between two states of a cluster.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Diff {
    /// Whether anything differs.
    pub(crate) differs: bool,
    /// The nodes that both states have.
    pub(crate) nodes: Vec<NodeDiff>,
    /// The nodes that only the new state has.
    pub(crate) added_nodes: Vec<String>,
    /// The nodes that only the old state has.
    pub(crate) removed_nodes: Vec<String>,
    /// The changed paths in `admin/`.
    pub(crate) admin_files: Vec<FileChange>,
    /// Sentences about the cluster's secret and keys, the certificates in `admin/`, and files that git filters.
    pub(crate) notable: Vec<String>,
    /// The secrets and the files that git ignores, unless both states have their own.
    pub(crate) not_compared: Vec<String>,
    /// The settings that are not locked. If there are any, `nodes` may be empty, and covers only the node layers:
    /// a deploy may do more than it shows.
    pub(crate) unlocked: Vec<String>,
}

/// The differences on one node.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct NodeDiff {
    /// Its name in the new state.
    pub(crate) node: String,
    /// The node of the old state that it is compared with.
    pub(crate) former: String,
    /// The effect of a deploy, once it has no obstacle.
    pub(crate) effect: Effect,
    /// The reasons why a deploy refuses the node.
    pub(crate) obstacles: Vec<Obstacle>,
    /// The units that a deploy affects without a reboot.
    pub(crate) units: Vec<UnitChange>,
    /// Whether a deploy reboots the node.
    pub(crate) reboots: bool,
    /// Empty unless a deploy reboots the node.
    pub(crate) reboot_causes: Vec<RebootCause>,
    /// Sentences about CAs, the names in certificates, who has access, and what a deploy cannot change.
    pub(crate) notable: Vec<String>,
    /// Sentences about the changes that no file shows, such as the image's size.
    pub(crate) settings: Vec<String>,
    /// Changed packages, etcd, downloads, programs and container images.
    pub(crate) packages: Vec<PackageChange>,
    /// The size of the old shared layers, in bytes.
    pub(crate) old_size: u64,
    /// The size of the new shared layers, in bytes.
    pub(crate) new_size: u64,
    /// Every changed path, except for directories that come or go with their content.
    pub(crate) files: Vec<FileChange>,
}

/// A reason why a deploy refuses a node.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Obstacle {
    /// The error of `deploy`.
    pub(crate) text: String,
    /// Its hint, with `NAME` for the recipe.
    pub(crate) hint: String,
    /// The option of `deploy` that overcomes it, if there is one.
    pub(crate) flag: Option<String>,
}

/// A path that differs.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct FileChange {
    /// The part of the system that it is in.
    pub(crate) place: FilePlace,
    /// Without a leading slash.
    pub(crate) path: String,
    /// Null if it is added.
    pub(crate) old: Option<FileState>,
    /// Null if it is removed.
    pub(crate) new: Option<FileState>,
    /// The removed and added lines, after `-` and `+`. Empty if the file is private or not text.
    pub(crate) lines: Vec<String>,
}

/// A part of a node's system.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FilePlace {
    /// The node layer.
    Node,
    /// The layers of downloads, programs, container images and public files.
    Content,
    /// The layers of the packages, the kernel's modules and etcd.
    System,
    /// The boot files.
    BootPartition,
    /// The admin bundle.
    Admin,
}

/// A path in one of the two states.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct FileState {
    /// Such as `a file`, `a directory` or `a link to TARGET`.
    pub(crate) kind: String,
    /// Its permissions, in octal.
    pub(crate) mode: String,
    /// The ID of its owner.
    pub(crate) uid: u32,
    /// The ID of its group.
    pub(crate) gid: u32,
    /// In bytes; null unless it is a file that everyone may read, and that has nothing hidden.
    pub(crate) size: Option<u64>,
}

impl From<&diff::ClusterDiff> for Diff {
    fn from(diff: &diff::ClusterDiff) -> Self {
        Self {
            differs: diff.differs(),
            nodes: diff.nodes.iter().map(Into::into).collect(),
            added_nodes: diff.added_nodes.clone(),
            removed_nodes: diff.removed_nodes.clone(),
            admin_files: diff.admin.files.iter().map(Into::into).collect(),
            notable: (diff
                .notable
                .iter()
                .chain(&diff.admin.outline.notable)
                .cloned())
            .collect(),
            not_compared: diff.not_compared.iter().cloned().collect(),
            unlocked: (diff.unlocked.iter())
                .flat_map(|unlocked| unlocked.lines.clone())
                .collect(),
        }
    }
}

impl From<&diff::NodeDiff> for NodeDiff {
    fn from(node: &diff::NodeDiff) -> Self {
        let deploy = &node.deploy;
        let obstacles = deploy.obstacles.iter().map(|obstacle| Obstacle {
            text: obstacle.finding.clone(),
            hint: obstacle.remedy.clone(),
            flag: obstacle.kind.flag().map(str::to_owned),
        });
        let findings = deploy.obstacles.iter().map(|obstacle| &obstacle.finding);
        Self {
            node: node.node.clone(),
            former: node.former.clone(),
            effect: deploy.effect.into(),
            obstacles: obstacles.collect(),
            settings: node.settings.clone(),
            units: deploy.units.iter().map(Into::into).collect(),
            reboots: deploy.effect == DeployEffect::Restart,
            reboot_causes: deploy.reboot_causes.iter().map(Into::into).collect(),
            notable: deploy
                .outline
                .notable
                .iter()
                .chain(findings)
                .cloned()
                .collect(),
            packages: node.packages.iter().map(Into::into).collect(),
            old_size: node.sizes.0.get(),
            new_size: node.sizes.1.get(),
            files: node.files.iter().map(Into::into).collect(),
        }
    }
}

impl From<&diff::FileChange> for FileChange {
    fn from(file: &diff::FileChange) -> Self {
        let convert = |state: &diff::FileState| FileState {
            kind: state.kind.clone(),
            mode: format!("{:04o}", state.mode),
            uid: state.uid,
            gid: state.gid,
            size: state.size,
        };
        Self {
            place: match file.place {
                diff::FilePlace::Node => FilePlace::Node,
                diff::FilePlace::Content => FilePlace::Content,
                diff::FilePlace::System => FilePlace::System,
                diff::FilePlace::BootPartition => FilePlace::BootPartition,
                diff::FilePlace::Admin => FilePlace::Admin,
            },
            path: file.path.clone(),
            old: file.old.as_ref().map(convert),
            new: file.new.as_ref().map(convert),
            lines: file.lines.clone(),
        }
    }
}
