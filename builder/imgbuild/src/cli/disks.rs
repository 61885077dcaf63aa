//! `imgbuild replace-disk`, and the data disks in `imgbuild status`.

use super::args::ReplaceDiskArgs;
use super::node;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::disks::ReplacedDisk;
use crate::messages::operate::NodeState;
use crate::terminal::{Terminal, render_table};
use imgbuild_base::ByteSize;
use imgbuild_engine::project::Project;

pub(super) fn replace_disk(terminal: &Terminal, args: &ReplaceDiskArgs) -> Result<()> {
    let (recipe, name, disk) = (&args.cluster.name, &args.node, &args.disk);
    let project = Project::find(recipe)?;
    let device = node::find_node(terminal, &project, &args.cluster, name)?.replace_disk(disk)?;
    terminal.print_summary(&format!(
        "formatted {device} as the disk {disk} of {name}; to use it, run `imgbuild reboot {recipe} {name}`"
    ));
    terminal.print_json(&Message::ReplaceDisk(ReplacedDisk {
        node: name.clone(),
        disk: disk.clone(),
        device,
    }));
    Ok(())
}

/// Formats the data disks, if any node has some.
pub(super) fn format_table(nodes: &[NodeState]) -> Option<String> {
    let format_size =
        |bytes: Option<u64>| bytes.map_or("-".to_owned(), |it| ByteSize::bytes(it).to_string());
    let mut rows = Vec::new();
    for node in nodes {
        rows.extend(node.data_disks.iter().map(|disk| {
            vec![
                node.node.clone(),
                disk.name.clone(),
                disk.path.clone(),
                disk.device.as_deref().unwrap_or("-").to_owned(),
                format_size(disk.size),
                format_size(disk.free),
                disk.state.to_owned(),
            ]
        }));
    }
    let head = ["node", "disk", "path", "device", "size", "free", "state"];
    (!rows.is_empty()).then(|| render_table(&head, &rows))
}
