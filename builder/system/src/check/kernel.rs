//! Checks the kernel features that a recipe's files need: modules, file systems and network
//! devices.

use super::own::NodeFiles;
use crate::resolve::resolve;
use imgbuild_base::{Kind, Tree, TreePath};
use imgbuild_recipe::NodeFileError;
use imgbuild_systemd::UnitFile;
use std::collections::BTreeSet;

/// A program and its package.
type PackagedProgram = (&'static str, &'static str);

/// File systems that Debian's kernels build as modules, with the module name and any mount helper.
const FILE_SYSTEMS: [(&str, &str, Option<PackagedProgram>); 14] = [
    ("btrfs", "btrfs", None),
    ("ceph", "ceph", Some(("usr/sbin/mount.ceph", "ceph-common"))),
    ("cifs", "cifs", Some(("usr/sbin/mount.cifs", "cifs-utils"))),
    ("exfat", "exfat", None),
    ("f2fs", "f2fs", None),
    ("iso9660", "isofs", None),
    ("nfs", "nfs", Some(("usr/sbin/mount.nfs", "nfs-common"))),
    ("nfs4", "nfsv4", Some(("usr/sbin/mount.nfs4", "nfs-common"))),
    ("ntfs3", "ntfs3", None),
    ("smb3", "cifs", Some(("usr/sbin/mount.smb3", "cifs-utils"))),
    ("squashfs", "squashfs", None),
    ("udf", "udf", None),
    ("vfat", "vfat", None),
    ("xfs", "xfs", None),
];

/// Device kinds from systemd.netdev(5) and the kernel modules that they need.
const DEVICES: [(&str, &str); 22] = [
    ("bond", "bonding"),
    ("bridge", "bridge"),
    ("dummy", "dummy"),
    ("geneve", "geneve"),
    ("gre", "ip_gre"),
    ("gretap", "ip_gre"),
    ("ifb", "ifb"),
    ("ip6gre", "ip6_gre"),
    ("ip6tnl", "ip6_tunnel"),
    ("ipip", "ipip"),
    ("ipvlan", "ipvlan"),
    ("l2tp", "l2tp_eth"),
    ("macsec", "macsec"),
    ("macvlan", "macvlan"),
    ("macvtap", "macvtap"),
    ("sit", "sit"),
    ("tap", "tun"),
    ("tun", "tun"),
    ("veth", "veth"),
    ("vlan", "8021q"),
    ("vxlan", "vxlan"),
    ("wireguard", "wireguard"),
];

pub(super) fn check(own: &NodeFiles<'_>) -> Vec<NodeFileError> {
    let mut found = Vec::new();
    let mut modules: Option<BTreeSet<String>> = None;
    for (path, entry) in own.layer.iter() {
        let Kind::File(body) = &entry.kind else {
            continue;
        };
        let text = || String::from_utf8_lossy(body.bytes()).into_owned();
        let wanted = needed_modules(path, text);
        let mut say = |problem: String, instead: String| {
            found.push(NodeFileError {
                path: path.clone(),
                problem,
                instead,
            });
        };
        for NeededModule {
            what,
            module,
            program,
        } in wanted
        {
            let modules = modules.get_or_insert_with(|| module_names(&own.whole));
            if !modules.contains(&module) {
                say(
                    format!(
                        "{what} needs the kernel module {module}, which the image does not have"
                    ),
                    format!("add \"{module}\" to `kernel.modules`"),
                );
            }
            if let Some((program, package)) = program
                && resolve(&own.whole, program).is_none()
            {
                say(
                    format!("{what} needs /{program}, which the node does not have"),
                    format!("add \"{package}\" to `image.packages`"),
                );
            }
        }
    }
    found
}

struct NeededModule {
    what: String,
    module: String,
    program: Option<(&'static str, &'static str)>,
}

fn needed_modules(path: &TreePath, text: impl Fn() -> String) -> Vec<NeededModule> {
    let of_file_system = |name: &str| {
        let mut known = FILE_SYSTEMS.iter();
        let (_, module, program) = known.find(|(known, ..)| *known == name)?;
        Some(NeededModule {
            what: format!("a file system of type {name}"),
            module: (*module).to_owned(),
            program: *program,
        })
    };
    // Skip the generated recipe.conf: it comes from `kernel.modules`, which the lock already
    // covers.
    if path.is_within("etc/modules-load.d") && path.name() != "recipe.conf" {
        let text = text();
        return text
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with(['#', ';']))
            .map(|name| NeededModule {
                what: path.absolute(),
                module: name.replace('-', "_"),
                program: None,
            })
            .collect();
    }
    if path.as_str() == "etc/fstab" {
        return imgbuild_systemd::Mount::list_fstab(&text())
            .filter_map(|mount| of_file_system(&mount.file_system))
            .collect();
    }
    if path.name().ends_with(".mount") {
        let unit = UnitFile::parse(&text());
        return unit
            .value("Mount", "Type")
            .and_then(of_file_system)
            .into_iter()
            .collect();
    }
    if path.name().ends_with(".netdev") {
        let file = UnitFile::parse(&text());
        let kind = file.value("NetDev", "Kind").unwrap_or_default();
        let mut known = DEVICES.iter();
        return known
            .find(|(known, _)| *known == kind)
            .map(|(_, module)| NeededModule {
                what: format!("a network device of kind {kind}"),
                module: (*module).to_owned(),
                program: None,
            })
            .into_iter()
            .collect();
    }
    Vec::new()
}

/// Returns the names of all kernel modules in the image.
fn module_names(tree: &Tree) -> BTreeSet<String> {
    let Ok(dir) = TreePath::new("usr/lib/modules") else {
        return BTreeSet::new();
    };
    tree.below(&dir)
        .map(|(path, _)| path.name())
        .filter_map(|name| Some(name.split_once(".ko")?.0.replace('-', "_")))
        .collect()
}
