//! The file from which a node's agent reads the `before_restart` commands.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use imgbuild_recipe::resolved::BeforeRestart;

/// The timeout in seconds, then one command per line. Absent if there are no commands.
pub const BEFORE_RESTART: &str = "usr/local/lib/imgbuild/before-restart";

pub(crate) fn add(layer: &mut LayerTree, hook: &BeforeRestart) -> Result<(), ComposeNodeError> {
    if hook.is_empty() {
        return Ok(());
    }
    let commands: String = hook
        .commands
        .iter()
        .map(|line| format!("{line}\n"))
        .collect();
    layer.text(BEFORE_RESTART, format!("{}\n{commands}", hook.timeout))
}
