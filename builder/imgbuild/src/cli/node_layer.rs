//! `imgbuild node-layer`: writes the file that turns a published image into a specific node's.

use super::args::{GlobalArgs, NodeLayerArgs};
use super::request::{build_request, import_release};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_engine::build;
use imgbuild_engine::images::layout::LayerFile;
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::output::{make_private_dir, put_file};
use imgbuild_engine::project::release_dirs;

/// Runs `imgbuild node-layer`.
pub(crate) fn node_layer(
    terminal: &Terminal,
    global: &GlobalArgs,
    args: &NodeLayerArgs,
) -> Result<()> {
    let build = args.keys.build_args(vec![args.node.clone()]);
    let build = build.with_expiry(args.expiry.policy());
    let request = build_request(terminal, &args.release.restrict(global), &args.name, &build)?;
    let out = args
        .out
        .clone()
        .unwrap_or_else(|| request.out.join("layers"));
    release_dirs::refuse(&request.project, &out)?;
    import_release(&request, &args.release)?;
    let disks = build::node_disks(&request)?;
    make_private_dir(&out)?;
    keep_out_of_git(PrivateFile::Directory(&out), &terminal.events());
    for disk in &disks {
        let (node, LayerFile { name, body, .. }) = (&disk.node.name, disk.layer()?);
        put_file(&out, name, body.bytes(), 0o600)?;
        let path = out.join(name);
        terminal.print_json(&Message::NodeLayer(messages::card::NodeLayer {
            node: node.to_string(),
            path: path.clone(),
            sha256: body.digest().to_string(),
            size: body.bytes().len() as u64,
        }));
        terminal.print_result(&path.display().to_string());
        terminal.events().note(format!(
            "it holds the keys of {node}: copy it into layers/ on the boot partition of a published \
             image, and delete any other 20-….squashfs there"
        ));
    }
    Ok(())
}
