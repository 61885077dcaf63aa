//! Selects the units that start at boot: those that requested packages enable on installation, and
//! those in `overlays/base/units.txt`.

use super::error::ComposeError;
use super::request::BaseRequest;
use crate::requested_packages::RequestedPackages;
use crate::resolve::resolve;
use crate::{OverlayError, units};
use imgbuild_base::{Kind, Tree, TreePath};
use imgbuild_systemd::{ADMIN_DIR, UNIT_DIRS};
use std::collections::BTreeSet;

pub(super) const LIST: &str = "base/units.txt";

/// Disables the units of packages that only the base pulled in, since Debian's defaults enable much
/// more than a node needs.
pub(super) fn disable_unrequested_units(named: &RequestedPackages<'_>, tree: &mut Tree) {
    let is_unneeded = |path: &TreePath| {
        let unit = resolve(tree, path.as_str());
        let is_unit = |unit: &TreePath| UNIT_DIRS.iter().any(|dir| unit.is_within(dir));
        path.is_within(ADMIN_DIR)
            && unit.is_some_and(|unit| is_unit(&unit) && named.is_only_in_base(&unit))
    };
    let links: Vec<TreePath> = tree
        .iter()
        .filter_map(|(path, entry)| match &entry.kind {
            Kind::Symlink(_) if is_unneeded(path) => Some(path.clone()),
            _ => None,
        })
        .collect();
    for link in links {
        tree.remove(&link);
    }
}

/// Removes the generators that add ssh listeners and mounts which the recipe does not describe.
/// They come with the whole of systemd, as soon as a requested package depends on it.
pub(super) fn remove_generators(tree: &mut Tree) {
    tree.retain(|path, _| {
        !path.is_within("usr/lib/systemd/system-generators")
            || !matches!(
                path.name(),
                "systemd-ssh-generator" | "systemd-gpt-auto-generator"
            )
    });
}

/// Returns the units enabled so far, excluding those that packages enable statically.
pub(super) fn enabled_units(tree: &Tree, named: &RequestedPackages<'_>) -> BTreeSet<String> {
    units::enabled_links(tree)
        .into_iter()
        .filter(|(link, _)| link.is_within(ADMIN_DIR))
        .map(|(_, unit)| unit)
        .chain(init_script_units(tree, named))
        .collect()
}

/// The generator that converts init scripts to units at boot.
pub(super) const INIT_SCRIPT_GENERATOR: &str =
    "usr/lib/systemd/system-generators/systemd-sysv-generator";

/// Returns the units that systemd-sysv-generator(8) will create for requested packages: one per
/// init script that is enabled in any of runlevels 2 to 5 and has no native unit.
pub(super) fn init_script_units(tree: &Tree, named: &RequestedPackages<'_>) -> BTreeSet<String> {
    let runlevels = (2..=5).map(|level| format!("etc/rc{level}.d"));
    let starts = |path: &&TreePath| path.name().starts_with('S');
    let mut found = BTreeSet::new();
    for dir in runlevels.filter_map(|dir| TreePath::new(&dir).ok()) {
        let links = tree.below(&dir).map(|(path, _)| path);
        for script in links
            .filter(starts)
            .filter_map(|path| resolve(tree, path.as_str()))
        {
            let unit = format!("{}.service", script.name());
            if !named.is_only_in_base(&script) && !units::exists(tree, &unit) {
                found.insert(unit);
            }
        }
    }
    found
}

/// Enables and masks units according to `overlays/base/units.txt`.
pub(super) fn set_up(
    tree: &mut Tree,
    named: &RequestedPackages<'_>,
    request: &BaseRequest<'_>,
) -> Result<(), ComposeError> {
    let epoch = request.epoch;
    for (line, text) in request.overlays.list_lines(LIST)? {
        let words: Vec<&str> = text.split_whitespace().collect();
        let mut halves = words.splitn(2, |word| *word == "unless");
        let words = halves.next().unwrap_or_default();
        let holds =
            |word: &&str| named.contains(word) || *word == "all-modules" && request.all_modules;
        let is_void = halves.next().unwrap_or_default().iter().any(holds);
        match words {
            ["enable" | "mask", _] if is_void => {}
            ["enable", unit, "if", "present"] if !units::exists(tree, unit) => {}
            ["enable", unit, "if", "present"] => units::enable_unit(tree, unit, epoch)?,
            ["enable", unit] => units::enable_unit(tree, unit, epoch)?,
            ["mask", unit] => units::mask(tree, unit, epoch)?,
            _ => {
                let problem = format!(
                    "{text:?} is not `enable UNIT [if present]` or `mask UNIT`, optionally followed by \
                     `unless PACKAGE`"
                );
                let file = LIST.to_owned();
                return Err(OverlayError::Line {
                    file,
                    line,
                    problem,
                }
                .into());
            }
        }
    }
    Ok(())
}
