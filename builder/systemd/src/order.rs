//! Finds cycles of `After=` and `Before=`. systemd breaks one by not starting some unit in it.

use crate::files::{Definition, find};
use crate::name::NameParts;
use crate::root::UnitFiles;
use crate::syntax::UnitFile;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// File systems that are certainly not mounted over the network.
const LOCAL: [&str; 6] = ["btrfs", "exfat", "ext4", "tmpfs", "vfat", "xfs"];

/// Maps each unit to those that it waits for.
type OrderGraph = BTreeMap<String, BTreeSet<String>>;

/// Returns a cycle through one of `units`: each unit waits for the next, and the last is the first.
pub fn ordering_cycle(files: &impl UnitFiles, units: &[String]) -> Option<Vec<String>> {
    let order = read_order(files, units);
    units.iter().find_map(|unit| shortest_cycle(&order, unit))
}

fn read_order(files: &impl UnitFiles, units: &[String]) -> OrderGraph {
    let (mut order, mut seen, mut open) = (OrderGraph::new(), BTreeSet::new(), units.to_vec());
    while let Some(unit) = open.pop() {
        if seen.insert(unit.clone())
            && let Ok(Some(Definition::Unit { mut file, .. })) = find(files, &unit)
        {
            file.add(&format!("[Unit]\n{}", default_order(&unit, &file)));
            let others = |key| file.words("Unit", key).into_iter().filter(|it| *it != unit);
            order
                .entry(unit.clone())
                .or_default()
                .extend(others("After"));
            for later in others("Before") {
                order.entry(later).or_default().insert(unit.clone());
            }
            open.extend(others("After").chain(others("Before")));
        }
    }
    order
}

/// See "Default Dependencies" in the manual page of each unit type.
fn default_order(unit: &str, file: &UnitFile) -> &'static str {
    let key = "DefaultDependencies";
    if file.value("Unit", key).is_some() && !file.is_true("Unit", key) {
        return "";
    }
    let mount = |key| file.value("Mount", key).unwrap_or_default();
    let is_late = |option| matches!(option, "nofail" | "_netdev");
    match NameParts::of(unit).map_or("", |parts| parts.kind) {
        "service" => "After=sysinit.target basic.target",
        "socket" => "After=sysinit.target\nBefore=sockets.target",
        "path" => "After=sysinit.target\nBefore=paths.target",
        "timer" => "After=sysinit.target\nBefore=timers.target",
        "automount" => "Before=local-fs.target",
        "mount" if LOCAL.contains(&mount("Type")) && !mount("Options").split(',').any(is_late) => {
            "Before=local-fs.target"
        }
        _ => "",
    }
}

fn shortest_cycle(order: &OrderGraph, start: &str) -> Option<Vec<String>> {
    let mut seen = BTreeSet::new();
    let mut paths = VecDeque::from([vec![start.to_owned()]]);
    while let Some(path) = paths.pop_front() {
        for next in order.get(path.last()?).into_iter().flatten() {
            let longer = [path.as_slice(), std::slice::from_ref(next)].concat();
            if next == start {
                return Some(longer);
            }
            if seen.insert(next) {
                paths.push_back(longer);
            }
        }
    }
    None
}
