//! The files from which a node's agent reads the `before_restart` and `after_restart` commands.
//! Each has the timeout in seconds, then one command per line. It is absent without commands.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use imgbuild_recipe::resolved::Node;

pub const BEFORE_RESTART: &str = "usr/local/lib/imgbuild/before-restart";
pub const AFTER_RESTART: &str = "usr/local/lib/imgbuild/after-restart";

pub(crate) fn add(layer: &mut LayerTree, node: &Node) -> Result<(), ComposeNodeError> {
    let hooks = [
        (BEFORE_RESTART, &node.before_restart),
        (AFTER_RESTART, &node.after_restart),
    ];
    for (path, hook) in hooks.into_iter().filter(|(_, hook)| !hook.is_empty()) {
        let commands: String = hook.commands.iter().map(|it| format!("{it}\n")).collect();
        layer.add_text(path, format!("{}\n{commands}", hook.timeout))?;
    }
    Ok(())
}
