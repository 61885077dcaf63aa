//! The files from which a node's agent reads the `before_restart` and `after_restart` commands.
//! Each has the timeout in seconds, then one command per line. It is absent without commands.

use crate::ComposeNodeError;
use crate::contents::ContentResolver;
use crate::layer::LayerTree;
use imgbuild_recipe::resolved::Node;
use imgbuild_recipe::values::CheckCommand;

pub const BEFORE_RESTART: &str = "usr/local/lib/imgbuild/before-restart";
pub const AFTER_RESTART: &str = "usr/local/lib/imgbuild/after-restart";

pub(crate) fn add(
    layer: &mut LayerTree,
    node: &Node,
    contents: &ContentResolver<'_>,
) -> Result<(), ComposeNodeError> {
    let hooks = [
        (BEFORE_RESTART, &node.before_restart),
        (AFTER_RESTART, &node.after_restart),
    ];
    for (path, hook) in hooks.into_iter().filter(|(_, hook)| !hook.is_empty()) {
        let commands = render_lines(&hook.commands, contents)?;
        layer.add_text(path, format!("{}\n{commands}", hook.timeout))?;
    }
    Ok(())
}

/// Returns the commands with their variables filled in, one per line.
pub(crate) fn render_lines(
    commands: &[CheckCommand],
    contents: &ContentResolver<'_>,
) -> Result<String, ComposeNodeError> {
    let line = |command| Ok(contents.render_command(command)? + "\n");
    commands.iter().map(line).collect()
}
