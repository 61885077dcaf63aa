//! Runtime kernel settings: modules to load, blocked modules and sysctls. The command line is on
//! the boot partition instead.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use imgbuild_recipe::resolved::KernelSettings;

/// The sysctl file, ordered after all of Debian's and the builder's (sysctl.d(5)).
const SETTINGS: &str = "etc/sysctl.d/90-recipe.conf";
/// The modules to load (modules-load.d(5)).
const LOAD: &str = "etc/modules-load.d/recipe.conf";
/// The blocked modules (modprobe.d(5)).
const BLACKLIST: &str = "etc/modprobe.d/recipe.conf";

/// Adds the kernel configuration files to a node's layer.
pub(crate) fn add(layer: &mut LayerTree, kernel: &KernelSettings) -> Result<(), ComposeNodeError> {
    let settings = kernel.sysctl.iter();
    add_unless_empty(
        layer,
        SETTINGS,
        settings.map(|(name, value)| format!("{name} = {value}\n")),
    )?;
    add_unless_empty(
        layer,
        LOAD,
        kernel.modules.iter().map(|name| format!("{name}\n")),
    )?;
    // `blacklist` prevents automatic loading for hardware, and `install` prevents all other
    // loading.
    let never = kernel.blacklist.iter();
    add_unless_empty(
        layer,
        BLACKLIST,
        never.map(|name| format!("blacklist {name}\ninstall {name} /usr/bin/false\n")),
    )
}

fn add_unless_empty(
    layer: &mut LayerTree,
    path: &str,
    lines: impl Iterator<Item = String>,
) -> Result<(), ComposeNodeError> {
    let text: String = lines.collect();
    if text.is_empty() {
        return Ok(());
    }
    layer.add_text(path, text)
}
