//! Vendor commands for creating a machine from a disk on each platform.
//!
//! The commands are extracted from the platform pages in docs/, with the example names replaced by
//! those of the release. Each section covers one platform. A code block is used only if its input
//! file can be created from a raw disk.

use imgbuild_base::Arch;
use imgbuild_recipe::resolved::Node;

const PAGES: [&str; 2] = [
    include_str!("../../../../docs/hypervisors.md"),
    include_str!("../../../../docs/clouds.md"),
];

/// Example recipes used by the commands in the docs.
const RECIPES: [&str; 2] = ["vm-3node", "vm-1node-arm64"];
const NODE: &str = "etcd-0";
const ADDRESS: &str = "10.40.0.10";
const ARCH: &str = "x86_64";

/// Platforms that support only one architecture.
const AMD64_ONLY: [&str; 4] = ["Proxmox VE", "VMware", "VirtualBox", "Hyper-V"];
const ARM64_ONLY: [&str; 1] = ["UTM"];

/// A platform and its commands for importing a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Platform {
    pub(super) name: &'static str,
    /// Suffix of the imported file's name, after the node name.
    suffix: &'static str,
    commands: Vec<&'static str>,
}

/// Returns the platforms that support `arch`, in documentation order.
pub(super) fn platforms(arch: Arch) -> impl Iterator<Item = Platform> {
    let others: &[&str] = match arch {
        Arch::Amd64 => &ARM64_ONLY,
        Arch::Arm64 | Arch::Armhf => &AMD64_ONLY,
    };
    PAGES
        .into_iter()
        .flat_map(parse_platforms)
        .filter(|platform| !others.contains(&platform.name))
}

fn parse_platforms(page: &'static str) -> Vec<Platform> {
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
        let suffix = commands.iter().find_map(|command| input_suffix(command));
        found.extend(suffix.map(|suffix| Platform {
            name,
            suffix,
            commands,
        }));
    }
    found
}

/// Returns the suffix of a command's input file, if there is a conversion to that format.
fn input_suffix(command: &'static str) -> Option<&'static str> {
    // It assembles the raw disk itself, and checks the machine and its disk first.
    if command.starts_with("imgbuild install ") {
        return Some(".img");
    }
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

/// Commands that convert NODE.img to each format.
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
    /// Returns the commands that convert the node's raw disk to the platform's format, in the same
    /// directory.
    pub(super) fn conversion_commands(&self, node: &Node) -> Vec<String> {
        let commands = CONVERSIONS
            .iter()
            .find(|(suffix, _)| *suffix == self.suffix)
            .map_or([].as_slice(), |(_, commands)| commands);
        let name = node.name.as_str();
        commands
            .iter()
            .map(|command| command.replace("NODE", name))
            .collect()
    }

    /// Returns the vendor's commands for a node, assuming that the file is in the current
    /// directory.
    pub(super) fn import_commands(&self, recipe: &str, arch: Arch, node: &Node) -> Vec<String> {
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

    /// The platforms listed in the documentation.
    const DOCUMENTED_PLATFORMS: [&str; 13] = [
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
    fn finds_each_documented_platform_once() {
        let all: Vec<Platform> = PAGES.into_iter().flat_map(parse_platforms).collect();
        let names: Vec<&str> = all.iter().map(|platform| platform.name).collect();
        assert_eq!(names, DOCUMENTED_PLATFORMS);
        let limited: BTreeSet<&str> = AMD64_ONLY.into_iter().chain(ARM64_ONLY).collect();
        assert!(limited.iter().all(|name| names.contains(name)));
        let count = |arch| platforms(arch).count();
        assert_eq!((count(Arch::Amd64), count(Arch::Arm64)), (12, 9));
    }

    #[test]
    fn hetzner_is_installed_as_in_the_manual() {
        let recipe = imgbuild_recipe::find("vm-3node", std::path::Path::new("")).unwrap();
        let node = &recipe.load().unwrap().recipe.nodes[1];
        let hetzner = platforms(Arch::Amd64).find(|it| it.name == "Hetzner Cloud");
        let text = hetzner
            .unwrap()
            .import_commands("mine", Arch::Amd64, node)
            .join("\n");
        assert!(
            text.contains("imgbuild install mine etcd-1 root@SERVER"),
            "{text}"
        );
        assert!(!text.contains("dd "), "{text}");
    }

    #[test]
    fn replaces_all_example_names() {
        let recipe = imgbuild_recipe::find("pi-2node", std::path::Path::new("")).unwrap();
        let recipe = recipe.load().unwrap().recipe;
        let node = &recipe.nodes[1];
        for platform in platforms(Arch::Arm64) {
            let commands = platform.import_commands("mine", Arch::Arm64, node);
            let text = [platform.conversion_commands(node), commands]
                .concat()
                .join("\n");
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
