//! Warns about device tree parameters, which the device trees of Debian's kernels do not support.

use super::one_node::NodeContext;
use crate::resolved::Warning;

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let lines = &at.node.system.config_txt;
    // Parameters after an overlay line apply to that overlay.
    let mut base = lines.iter().take_while(|line| line.overlay().is_none());
    if let Some(line) = base.find(|line| line.key() == "dtparam") {
        warnings.push(Warning::IdleDeviceTreeParameter {
            node: at.node.name.clone(),
            line: line.clone(),
        });
    }
}
