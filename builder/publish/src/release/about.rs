//! The description of a release, for its notes and its web page.

use super::names::SUMS;
use imgbuild_attest::manifest::ImageRecord;
use imgbuild_attest::{FileRecord, PublicKey, ReleasePath};
use imgbuild_base::{Arch, Epoch};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Board, Machine};
use serde::Serialize;
use std::collections::BTreeSet;

/// The information about a release that is available before its documents are written.
#[derive(Clone, Copy)]
pub(super) struct ReleaseDraft<'a> {
    pub(super) name: &'a str,
    pub(super) recipe: &'a Recipe,
    pub(super) epoch: Epoch,
    pub(super) images: &'a [ImageRecord],
    pub(super) layers: &'a [FileRecord],
    pub(super) recipe_file: &'a ReleasePath,
    pub(super) lock_file: &'a ReleasePath,
    pub(super) key: Option<&'a PublicKey>,
}

/// Shell commands that accomplish one task.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) struct Instructions {
    pub(super) to: String,
    pub(super) commands: Vec<String>,
}

impl Instructions {
    fn new(to: impl Into<String>, commands: impl IntoIterator<Item = String>) -> Self {
        Self {
            to: to.into(),
            commands: commands.into_iter().collect(),
        }
    }
}

impl ReleaseDraft<'_> {
    /// Returns the kinds of machine that the images boot on.
    pub(super) fn describe_machines(&self) -> &'static str {
        let machines = self.recipe.machines();
        let has_board = |board| machines.iter().any(|machine| machine.board == board);
        match (has_board(Board::Vm), has_board(Board::RaspberryPi)) {
            (true, true) => "virtual machines and Raspberry Pi",
            (true, false) => "virtual machines",
            (false, _) => "Raspberry Pi",
        }
    }

    pub(super) fn describe_archs(&self) -> String {
        Vec::from_iter(self.recipe.archs().into_iter().map(Arch::debian)).join(" and ")
    }

    /// Returns the kind of cluster that the images are for.
    pub(super) fn describe_cluster(&self) -> &'static str {
        match self.recipe.members().next() {
            Some(_) => "an etcd cluster",
            None => "a cluster",
        }
    }

    /// Returns the etcd versions in the images as a prefix for the OS name, or an empty string if
    /// there is no etcd.
    pub(super) fn etcd_prefix(&self) -> String {
        let versions: BTreeSet<String> = self
            .recipe
            .etcd_sources()
            .into_iter()
            .map(|source| match source.version() {
                Some(version) => format!("etcd {version}"),
                None => "Debian's etcd".to_owned(),
            })
            .collect();
        if versions.is_empty() {
            String::new()
        } else {
            format!("{} on ", Vec::from_iter(versions).join(", "))
        }
    }

    pub(super) fn node_names(&self) -> Vec<&str> {
        self.recipe
            .nodes
            .iter()
            .map(|node| node.name.as_str())
            .collect()
    }

    /// Returns instructions for verifying the files, quickest method first.
    pub(super) fn verify_instructions(&self) -> [Instructions; 2] {
        let sums = format!("sha256sum -c --ignore-missing {SUMS}");
        let key = self.key.map(PublicKey::to_line);
        let signature = key
            .iter()
            .map(|line| format!("minisign -V -P {line} -m {SUMS}"));
        let own = match &key {
            Some(line) => format!("imgbuild verify . --key {line}"),
            None => "imgbuild verify .".to_owned(),
        };
        [
            Instructions::new(
                "The files that you have downloaded, with common tools",
                signature.chain([sums]),
            ),
            Instructions::new(
                "A complete copy, including the files inside the images",
                [own],
            ),
        ]
    }

    /// Returns instructions for turning the release into a node's disk, for each of
    /// the recipe's machines. They are run next to the recipe, because their output has keys.
    pub(super) fn install_instructions(&self) -> Vec<Instructions> {
        let machines = self.recipe.machines();
        let mut all = Vec::new();
        for &machine in &machines {
            let mut ways = self.instructions_for_machine(machine);
            for way in ways.iter_mut().filter(|_| machines.len() > 1) {
                way.to = format!("{} ({machine})", way.to);
            }
            all.extend(ways);
        }
        all
    }

    /// Uses the machine's first node as the example.
    fn instructions_for_machine(&self, machine: Machine) -> Vec<Instructions> {
        let Some(node) = self.recipe.nodes_on(machine).nodes.first().copied() else {
            return Vec::new();
        };
        let (name, node) = (self.name, node.name.to_string());
        let find_image = |secret: bool| {
            (self.images.iter()).find(|image| image.secret == secret && image.nodes.contains(&node))
        };
        let disk = match machine.board {
            Board::Vm => "A disk or stick",
            Board::RaspberryPi => "An SD card",
        };
        // Without a signature, the shared parts are built again from the recipe's own inputs.
        let from = (self.key.map(PublicKey::to_line))
            .map_or_default(|key| format!(" --from RELEASE --key {key}"));
        let flash = match find_image(true) {
            Some(image) => format!(
                "imgbuild flash --image RELEASE/{} /dev/sdX",
                image.file.path
            ),
            None => format!("imgbuild flash {name} {node} /dev/sdX{from}"),
        };
        let mut ways = vec![Instructions::new(disk, [flash])];
        let build = |format| format!("imgbuild build {name} --format {format}{from}");
        let template = find_image(false).and_then(|image| image.templates.values().next());
        if let Some(template) = template {
            let to = format!("The configuration disks for clones of {}", template.path);
            ways.push(Instructions::new(to, [build("config-disk")]));
        }
        if machine.board == Board::Vm {
            let to = "A whole disk for each virtual machine";
            ways.push(Instructions::new(to, [build("qcow2")]));
        }
        ways
    }
}
