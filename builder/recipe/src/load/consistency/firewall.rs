//! Warns if the firewall blocks access that the recipe grants elsewhere.

use super::one_node::OneNode;
use crate::resolved::Warning;

pub(super) fn check(at: &OneNode<'_>, warnings: &mut Vec<Warning>) {
    let firewall = at.node.firewall.as_ref();
    if at.node.access.ssh.is_some() && firewall.is_some_and(|own| own.ssh.is_empty()) {
        warnings.push(Warning::ClosedSsh {
            node: at.node.name.clone(),
        });
    }
}
