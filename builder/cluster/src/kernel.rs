//! Settings of the running kernel: modules to load, modules never to load, sysctls. Its
//! command line is not here: it is on the boot partition.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use imgbuild_recipe::resolved::KernelSettings;

/// The settings, behind all of Debian's and the builder's (sysctl.d(5)).
const SETTINGS: &str = "etc/sysctl.d/90-recipe.conf";
/// The modules to load (modules-load.d(5)).
const LOAD: &str = "etc/modules-load.d/recipe.conf";
/// The modules never to load (modprobe.d(5)).
const NEVER: &str = "etc/modprobe.d/recipe.conf";

/// Adds the files to a node's layer.
pub(crate) fn add(layer: &mut LayerTree, kernel: &KernelSettings) -> Result<(), ComposeNodeError> {
    let settings = kernel.sysctl.iter();
    put(
        layer,
        SETTINGS,
        settings.map(|(name, value)| format!("{name} = {value}\n")),
    )?;
    put(
        layer,
        LOAD,
        kernel.modules.iter().map(|name| format!("{name}\n")),
    )?;
    // `blacklist` stops automatic loading for hardware, `install` all other loading.
    let never = kernel.blacklist.iter();
    put(
        layer,
        NEVER,
        never.map(|name| format!("blacklist {name}\ninstall {name} /usr/bin/false\n")),
    )
}

fn put(
    layer: &mut LayerTree,
    path: &str,
    lines: impl Iterator<Item = String>,
) -> Result<(), ComposeNodeError> {
    let text: String = lines.collect();
    if text.is_empty() {
        return Ok(());
    }
    layer.text(path, text)
}
