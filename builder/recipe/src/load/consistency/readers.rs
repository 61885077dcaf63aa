//! Warns about `restart` and `reload` on files that only a reboot can change.

use super::one_node::NodeContext;
use crate::resolved::Warning;

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let system = &at.node.system;
    for file in system.files.iter().filter(|file| file.readers.is_some()) {
        let category = if file.public {
            "a public file"
        } else if system.is_persistent(&file.path) {
            "a file in /var, /home or a persistent directory"
        } else {
            continue;
        };
        warnings.push(Warning::AlwaysReboots {
            node: at.node.name.clone(),
            path: file.path.absolute(),
            category,
        });
    }
}
