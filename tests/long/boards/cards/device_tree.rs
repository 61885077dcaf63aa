//! Parses the enabled devices of a device tree, and their suppliers, from dtc output.

use crate::support::tool;
use std::collections::BTreeMap;
use std::path::Path;

/// Properties that list suppliers, each paired with the supplier's property that holds its argument
/// count. See `of_supplier_bindings` in Linux's drivers/of/property.c.
const SUPPLIERS_WITH_ARGS: [(&str, &str); 13] = [
    ("clocks", "#clock-cells"),
    ("dmas", "#dma-cells"),
    ("hwlocks", "#hwlock-cells"),
    ("interconnects", "#interconnect-cells"),
    ("interrupts-extended", "#interrupt-cells"),
    ("io-channels", "#io-channel-cells"),
    ("iommus", "#iommu-cells"),
    ("mboxes", "#mbox-cells"),
    ("msi-parent", "#msi-cells"),
    ("phys", "#phy-cells"),
    ("power-domains", "#power-domain-cells"),
    ("pwms", "#pwm-cells"),
    ("resets", "#reset-cells"),
];

/// Properties that list suppliers without arguments.
const SUPPLIERS_WITHOUT_ARGS: [&str; 7] = [
    "extcon",
    "firmware",
    "i2c-parent",
    "interrupt-parent",
    "mmc-pwrseq",
    "nvmem-cells",
    "phy-handle",
];

#[derive(Default)]
struct Node {
    name: String,
    parent: Option<usize>,
    properties: BTreeMap<String, String>,
}

impl Node {
    fn strings(&self, property: &str) -> Vec<String> {
        let value = self.properties.get(property).map_or("", String::as_str);
        value
            .split('"')
            .skip(1)
            .step_by(2)
            .flat_map(|text| text.split("\\0"))
            .map(str::to_owned)
            .collect()
    }

    fn cells(&self, property: &str) -> Vec<usize> {
        let value = self.properties.get(property).map_or("", String::as_str);
        value
            .split(['<', '>', ' '])
            .filter_map(|word| usize::from_str_radix(word.strip_prefix("0x")?, 16).ok())
            .collect()
    }
}

/// A node with a `compatible` property, together with any children that lack one.
pub(super) struct Device {
    /// The node's generic name: `mmc`, `usb`, `ethernet`.
    pub(super) class: String,
    pub(super) compatible: Vec<String>,
    /// Indices of the devices that need a driver before this one, including the parent.
    pub(super) suppliers: Vec<usize>,
    pub(super) parent: Option<usize>,
    pub(super) led_triggers: Vec<String>,
}

pub(super) fn devices(file: &Path) -> BTreeMap<usize, Device> {
    let nodes = parse(&tool("dtc", &["-q", "-O", "dts", file.to_str().unwrap()]));
    let lineage = |at: usize| std::iter::successors(Some(at), |&at| nodes[at].parent);
    let is_enabled = |at| {
        lineage(at)
            .flat_map(|at| nodes[at].strings("status"))
            .all(|status| status.starts_with("ok"))
    };
    // The root describes the board, which needs no driver.
    let device_of =
        |at| lineage(at).find(|&at| at != 0 && nodes[at].properties.contains_key("compatible"));
    let mut devices = BTreeMap::new();
    for (at, node) in nodes.iter().enumerate().filter(|(at, _)| is_enabled(*at)) {
        let Some(number) = device_of(at) else {
            continue;
        };
        let device = devices.entry(number).or_insert_with(|| {
            let parent = node.parent.and_then(device_of);
            Device {
                class: node.name.split('@').next().unwrap().to_owned(),
                compatible: node.strings("compatible"),
                suppliers: parent.into_iter().collect(),
                parent,
                led_triggers: Vec::new(),
            }
        });
        let suppliers = suppliers(node, &nodes).into_iter();
        device
            .suppliers
            .extend(suppliers.filter(|&at| is_enabled(at)).filter_map(device_of));
        device
            .led_triggers
            .extend(node.strings("linux,default-trigger"));
    }
    assert!(devices.len() > 20, "{}", file.display());
    devices
}

fn parse(source: &str) -> Vec<Node> {
    let mut nodes: Vec<Node> = Vec::new();
    let mut current = None;
    for line in source.lines().map(str::trim) {
        if let Some(name) = line.strip_suffix(" {") {
            nodes.push(Node {
                name: name.to_owned(),
                parent: current,
                ..Node::default()
            });
            current = Some(nodes.len() - 1);
        } else if let (Some(at), Some(line)) = (current, line.strip_suffix(';')) {
            if line == "}" {
                current = nodes[at].parent;
            } else {
                let (name, value) = line.split_once(" = ").unwrap_or((line, ""));
                nodes[at]
                    .properties
                    .insert(name.to_owned(), value.to_owned());
            }
        }
    }
    nodes
}

/// Returns the indices of the nodes that `node` references as suppliers.
fn suppliers(node: &Node, nodes: &[Node]) -> Vec<usize> {
    let mut found = Vec::new();
    for property in node.properties.keys().map(String::as_str) {
        let pin_state = property.strip_prefix("pinctrl-");
        let count = if let Some((_, count)) = SUPPLIERS_WITH_ARGS
            .iter()
            .find(|(list, _)| *list == property)
        {
            *count
        } else if matches!(property.rsplit('-').next(), Some("gpio" | "gpios")) {
            // A GPIO hog lists its parent's pin numbers, not suppliers.
            if node.properties.contains_key("gpio-hog") {
                continue;
            }
            "#gpio-cells"
        } else if SUPPLIERS_WITHOUT_ARGS.contains(&property)
            || property.ends_with("-supply")
            || pin_state.is_some_and(|state| state.parse::<u8>().is_ok())
        {
            ""
        } else {
            continue;
        };
        let cells = node.cells(property);
        let mut at = 0;
        while let Some(&phandle) = cells.get(at) {
            at += 1;
            // A zero phandle marks an empty slot in the list.
            if phandle != 0 {
                let supplier = nodes
                    .iter()
                    .position(|node| node.cells("phandle") == [phandle])
                    .unwrap_or_else(|| panic!("{property} of {}", node.name));
                at += nodes[supplier].cells(count).first().unwrap_or(&0);
                found.push(supplier);
            }
        }
    }
    found
}
