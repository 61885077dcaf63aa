//! Warns about the recipe's files for networkd that have no effect, or that displace others.

use super::{bundles, links};
use crate::ComposeNodeError;
use crate::lower_layers::LowerLayers;
use imgbuild_base::{Kind, Tree, TreePath};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use imgbuild_systemd::{KnownInterface, Matches, UnitFile};
use std::collections::{BTreeMap, BTreeSet};

/// Highest priority first, which is also the order of their paths.
const DIRS: [&str; 2] = ["etc/systemd/network", "usr/lib/systemd/network"];

/// A .network, .netdev or .link file with its drop-ins applied.
struct NetworkFile<'a> {
    path: &'a TreePath,
    settings: UnitFile,
    is_generated: bool,
}

impl NetworkFile<'_> {
    fn has_address(&self) -> bool {
        let dhcp = self.settings.value("Network", "DHCP");
        self.settings.has("Address")
            || self.settings.value("Network", "Address").is_some()
            || dhcp.is_some_and(|dhcp| !matches!(dhcp, "no" | "false"))
    }

    /// Returns the interfaces that the file is meant for.
    fn interface_names(&self) -> Vec<String> {
        if self.is_generated {
            let name = self.path.name().strip_prefix("10-");
            let name = name.and_then(|name| name.strip_suffix(".network"));
            return name.map(str::to_owned).into_iter().collect();
        }
        (self.settings.values("Match", "Name").into_iter())
            .filter(|line| !line.starts_with('!'))
            .flat_map(str::split_whitespace)
            .filter(|name| !name.contains(['*', '?', '[']))
            .map(str::to_owned)
            .collect()
    }
}

/// By file name, which is networkd's order.
type NetworkFiles<'a> = BTreeMap<&'a str, NetworkFile<'a>>;

struct DropIn<'a> {
    path: &'a TreePath,
    /// The name of the file that it extends.
    extends: &'a str,
    text: &'a str,
}

pub(crate) fn warnings(
    recipe: &Recipe,
    node: &Node,
    below: &LowerLayers,
    layer: &Tree,
) -> Result<Vec<String>, ComposeNodeError> {
    if node.system.files.is_empty() {
        return Ok(Vec::new());
    }
    let generated = [
        links::render_files(recipe, node)?,
        bundles::render_files(&node.network)?,
    ]
    .concat();
    let generated = generated
        .iter()
        .map(|(name, _)| format!("{}/{name}", DIRS[0]));
    let (files, drop_ins) = read_network_files(layer, &generated.collect());
    let main = format!("10-{}.network", links::main_link_name(&node.network));
    let mut found: Vec<String> = files.values().filter_map(incomplete_file_warning).collect();
    found.extend(
        (drop_ins.iter()).filter_map(|it| misplaced_drop_in_warning(it, &files, below, &main)),
    );
    found.extend(
        files
            .values()
            .flat_map(|file| missing_devices(file, &files)),
    );
    for interface in known_interfaces(&files) {
        found.extend(displacement_warnings(&interface, &files));
    }
    Ok(found)
}

fn read_network_files<'a>(
    layer: &'a Tree,
    generated: &BTreeSet<String>,
) -> (NetworkFiles<'a>, Vec<DropIn<'a>>) {
    let (mut files, mut drop_ins) = (NetworkFiles::new(), Vec::new());
    for (path, entry) in layer.iter() {
        let inner = |dir: &&str| path.as_str().strip_prefix(dir)?.strip_prefix('/');
        let (Some(name), Kind::File(body)) = (DIRS.iter().find_map(inner), &entry.kind) else {
            continue;
        };
        let text = std::str::from_utf8(body.bytes()).unwrap_or_default();
        if let Some((dir, _)) = name.split_once('/') {
            let extends = dir.strip_suffix(".d");
            drop_ins.extend(extends.map(|extends| DropIn {
                path,
                extends,
                text,
            }));
        } else if !text.is_empty() {
            files.entry(name).or_insert_with(|| NetworkFile {
                path,
                settings: UnitFile::parse(text),
                is_generated: generated.contains(path.as_str()),
            });
        }
    }
    for drop_in in drop_ins
        .iter()
        .filter(|it| it.path.name().ends_with(".conf"))
    {
        if let Some(file) = files.get_mut(drop_in.extends) {
            file.settings.add(drop_in.text);
        }
    }
    (files, drop_ins)
}

fn incomplete_file_warning(NetworkFile { path, settings, .. }: &NetworkFile<'_>) -> Option<String> {
    let lacks = |key| settings.value("NetDev", key).is_none();
    let instead = match path.name().rsplit('.').next()? {
        "network" | "link" if settings.keys("Match").is_empty() => {
            "add a [Match] section that selects its interfaces"
        }
        "netdev" if lacks("Name") || lacks("Kind") => "set Name= and Kind= in [NetDev]",
        "conf" => "move it into a directory such as 10-eth0.network.d",
        _ => return None,
    };
    Some(format!("/{path} will not take effect: {instead}"))
}

fn missing_devices(file: &NetworkFile<'_>, files: &NetworkFiles<'_>) -> Vec<String> {
    let keys = [
        "Bond", "Bridge", "IPVLAN", "MACVLAN", "Tunnel", "VLAN", "VRF", "VXLAN",
    ];
    (keys.into_iter())
        .flat_map(|key| file.settings.values("Network", key))
        .filter(|name| find_netdev(files, name).is_none())
        .map(|name| {
            format!(
                "/{} or its drop-in refers to {name}, which networkd ignores: \
            add a .netdev file for it",
                file.path
            )
        })
        .collect()
}

fn find_netdev<'a>(files: &'a NetworkFiles<'_>, name: &str) -> Option<&'a UnitFile> {
    let mut all = files.values().map(|file| &file.settings);
    all.find(|file| file.value("NetDev", "Name") == Some(name))
}

/// `main` is the file with the node's address.
fn misplaced_drop_in_warning(
    drop_in: &DropIn<'_>,
    files: &NetworkFiles<'_>,
    below: &LowerLayers,
    main: &str,
) -> Option<String> {
    let DropIn {
        path,
        extends,
        text,
    } = drop_in;
    let settings = UnitFile::parse(text);
    let needs_address = settings.has("Route")
        || (["Gateway", "DNS", "NTP"].iter()).any(|key| settings.value("Network", key).is_some());
    let is_packaged =
        (DIRS.iter()).any(|dir| below.read_text(&format!("{dir}/{extends}")).is_some());
    let advice = format!("for the interface with the node's address, move it to {main}.d");
    let why = match files.get(extends) {
        _ if settings == UnitFile::default() => return None,
        _ if !path.name().ends_with(".conf") => "rename it so that it ends with .conf".to_owned(),
        None if !is_packaged => format!("the node has no {extends}; {advice}"),
        Some(file) if file.is_generated && needs_address && !file.has_address() => {
            format!("the interface of {extends} has no address; {advice}")
        }
        _ => return None,
    };
    Some(format!("/{path} will not take effect: {why}"))
}

fn known_interfaces(files: &NetworkFiles<'_>) -> Vec<KnownInterface> {
    let names: BTreeSet<String> = files
        .values()
        .flat_map(NetworkFile::interface_names)
        .collect();
    let interface = |name: String| {
        let own = files.get(format!("10-{name}.network").as_str());
        let mac = own.and_then(|file| file.settings.value("Match", "MACAddress"));
        let kind = find_netdev(files, &name).and_then(|file| file.value("NetDev", "Kind"));
        KnownInterface {
            mac: mac.map(str::to_owned),
            kind: kind.map(str::to_owned),
            name,
        }
    };
    names.into_iter().map(interface).collect()
}

fn displacement_warnings(interface: &KnownInterface, files: &NetworkFiles<'_>) -> Vec<String> {
    let mut found = Vec::new();
    let mut earlier: Option<(&NetworkFile<'_>, Matches)> = None;
    for file in files
        .values()
        .filter(|it| it.path.name().ends_with(".network"))
    {
        match (interface.matches(&file.settings), earlier) {
            (Matches::Yes, Some((first, certainty)))
                if !(first.is_generated && file.is_generated) =>
            {
                found.push(describe_displacement(
                    &interface.name,
                    first,
                    certainty,
                    file,
                ));
            }
            (Matches::Yes, None) => earlier = Some((file, Matches::Yes)),
            // With an address of its own, such a file is probably meant for a different card.
            (Matches::Maybe, None) if !file.is_generated && !file.has_address() => {
                earlier = Some((file, Matches::Maybe));
            }
            _ => {}
        }
    }
    found
}

fn describe_displacement(
    name: &str,
    first: &NetworkFile<'_>,
    certainty: Matches,
    ignored: &NetworkFile<'_>,
) -> String {
    let verb = if certainty == Matches::Yes {
        "displaces"
    } else {
        "may displace"
    };
    let loses_address = ignored.has_address() && !first.has_address();
    let loss = if loses_address {
        ", which then has no address"
    } else {
        ""
    };
    let (kept, moved) = if ignored.is_generated {
        (ignored, first)
    } else {
        (first, ignored)
    };
    format!(
        "/{} {verb} {} for {name}{loss}: networkd uses only the first file that matches; move the \
         settings of {} to a drop-in in /{}.d, or exclude {name} in its [Match]",
        first.path,
        ignored.path.name(),
        moved.path.name(),
        kept.path,
    )
}
