//! The former defaults that recipes have no key for, and the lookup of a recipe's own values.

use toml::de::{DeTable, DeValue};

/// If it is 1, the recipe's files must be checked before they are built by today's rules.
pub const EDITION_KEY: &str = "cluster.edition";
/// If it is `serial`, physical PCs have a serial console. Recipes add one to `kernel.args` instead.
pub(crate) const CONSOLE_KEY: &str = "kernel.console";
/// If it is `image`, every boot resets /srv. Recipes have a `[[directory]]` instead.
pub(crate) const SRV_KEY: &str = "directory.srv";

/// Looks up a value by dotted key.
pub(super) fn find_value<'t>(table: &'t DeTable<'_>, key: &str) -> Option<&'t DeValue<'t>> {
    let (section, name) = key.split_once('.')?;
    let section = table.get(section)?.get_ref().as_table()?;
    Some(section.get(name)?.get_ref())
}
