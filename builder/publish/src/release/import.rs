//! From a disk to a machine on each platform, by the commands of its vendor.
//!
//! There is one source of them: the pages that docs/ has on platforms. In their blocks of commands, the
//! example's names are replaced with a release's. A section is a platform; of its blocks, those count whose
//! file can be made from a raw disk.

use imgbuild_base::Arch;
use imgbuild_recipe::resolved::Node;

const PAGES: [&str; 2] = [
    include_str!("../../../../docs/hypervisors.md"),
    include_str!("../../../../docs/clouds.md"),
];

/// What the pages' commands are shown with.
const RECIPES: [&str; 2] = ["vm-3node", "vm-1node-arm64"];
const NODE: &str = "etcd-0";
const ADDRESS: &str = "10.40.0.10";
const ARCH: &str = "x86_64";

/// Platforms whose machines have one kind of processor.
const AMD64_ONLY: [&str; 4] = ["Proxmox VE", "VMware", "VirtualBox", "Hyper-V"];
const ARM64_ONLY: [&str; 1] = ["UTM"];

/// A platform, and how it takes a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Platform {
    pub(super) name: &'static str,
    /// What follows the node's name in the name of the file that it takes.
    suffix: &'static str,
    commands: Vec<&'static str>,
}

/// Those with machines for an architecture, in the order of the pages.
pub(super) fn platforms(arch: Arch) -> impl Iterator<Item = Platform> {
    let others: &[&str] = match arch {
        Arch::Amd64 => &ARM64_ONLY,
        Arch::Arm64 | Arch::Armhf => &AMD64_ONLY,
    };
    let all = PAGES.into_iter().flat_map(read);
    all.filter(|platform| !others.contains(&platform.name))
}

fn read(page: &'static str) -> Vec<Platform> {
    let mut found = Vec::new();
    let mut name = "";
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        if let Some(heading) = line.strip_prefix("## ") {
            name = heading;
        }
        if !line.starts_with("```") {
            continue;
        }
        let commands: Vec<&str> = lines.by_ref().take_while(|line| *line != "```").collect();
        let suffix = commands.iter().find_map(|command| suffix(command));
        found.extend(suffix.map(|suffix| Platform {
            name,
            suffix,
            commands,
        }));
    }
    found
}

/// The end of the name of the file that a command takes, if such a file can be made here.
fn suffix(command: &'static str) -> Option<&'static str> {
    let rest = RECIPES.iter().find_map(|recipe| {
        let (_, rest) = command.split_once(&format!("images/{recipe}/{NODE}"))?;
        Some(rest)
    })?;
    let length = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '.');
    let suffix = length.map_or(rest, |length| &rest[..length]);
    CONVERSIONS
        .iter()
        .find_map(|(known, _)| (*known == suffix).then_some(*known))
}

/// How each kind of file is made from NODE.img.
const CONVERSIONS: [(&str, &[&str]); 6] = [
    (".img", &[]),
    (
        ".qcow2",
        &["qemu-img convert -c -O qcow2 NODE.img NODE.qcow2"],
    ),
    (
        ".vmdk",
        &["qemu-img convert -O vmdk -o subformat=streamOptimized NODE.img NODE.vmdk"],
    ),
    (
        ".vhd",
        &["qemu-img convert -O vpc -o subformat=fixed,force_size=on NODE.img NODE.vhd"],
    ),
    (".vhdx", &["qemu-img convert -O vhdx NODE.img NODE.vhdx"]),
    (
        ".gcp.tar.gz",
        &[
            "cp --sparse=always NODE.img disk.raw",
            "truncate --size=%1G disk.raw",
            "tar --format=oldgnu -Sczf NODE.gcp.tar.gz disk.raw",
        ],
    ),
];

impl Platform {
    /// The commands that make its file from the node's raw disk, which is in the same directory.
    pub(super) fn conversion(&self, node: &Node) -> Vec<String> {
        let known = CONVERSIONS
            .iter()
            .find(|(suffix, _)| *suffix == self.suffix);
        let commands = known.map_or([].as_slice(), |(_, commands)| commands);
        let name = node.name.as_str();
        commands
            .iter()
            .map(|command| command.replace("NODE", name))
            .collect()
    }

    /// The vendor's commands for a node of a recipe, with the file in the same directory.
    pub(super) fn commands(&self, recipe: &str, arch: Arch, node: &Node) -> Vec<String> {
        let arch = match arch {
            Arch::Amd64 => ARCH,
            Arch::Arm64 | Arch::Armhf => "arm64",
        };
        let ours = |command: &&str| {
            let mut text = (*command).to_owned();
            for example in RECIPES {
                text = text.replace(&format!("images/{example}/"), "");
                text = text.replace(example, recipe);
            }
            text.replace(ADDRESS, &node.address.to_string())
                .replace(ARCH, arch)
                .replace(NODE, node.name.as_str())
        };
        self.commands.iter().map(ours).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// What the documentation promises.
    const PROMISED: [&str; 13] = [
        "Proxmox VE",
        "libvirt",
        "VMware",
        "VirtualBox",
        "Hyper-V",
        "UTM",
        "Incus",
        "KubeVirt",
        "Amazon EC2",
        "Google Cloud",
        "Azure",
        "OpenStack",
        "Hetzner Cloud",
    ];

    #[test]
    fn every_platform_of_the_pages_is_there_once() {
        let all: Vec<Platform> = PAGES.into_iter().flat_map(read).collect();
        let names: Vec<&str> = all.iter().map(|platform| platform.name).collect();
        assert_eq!(names, PROMISED);
        let limited: BTreeSet<&str> = AMD64_ONLY.into_iter().chain(ARM64_ONLY).collect();
        assert!(limited.iter().all(|name| names.contains(name)));
        let count = |arch| platforms(arch).count();
        assert_eq!((count(Arch::Amd64), count(Arch::Arm64)), (12, 9));
    }

    #[test]
    fn no_name_of_the_example_is_left() {
        let recipe = imgbuild_recipe::find("pi-2node", std::path::Path::new("")).unwrap();
        let recipe = recipe.settle().unwrap().recipe;
        let node = &recipe.nodes[1];
        for platform in platforms(Arch::Arm64) {
            let commands = platform.commands("mine", Arch::Arm64, node);
            let text = [platform.conversion(node), commands].concat().join("\n");
            for example in ["images/", "etcd-0", "NODE", "10.40.0", "vm-3node", "x86_64"] {
                assert!(
                    !text.contains(example),
                    "{}: {example}: {text}",
                    platform.name
                );
            }
            assert!(text.contains("controller-1"), "{text}");
        }
    }
}
