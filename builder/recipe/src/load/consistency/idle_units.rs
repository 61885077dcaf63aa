//! Warns about units that the recipe defines but nothing starts.

use super::one_node::NodeContext;
use crate::checker::Table;
use crate::keys::{self, node, unit};
use crate::resolved::{ContentSource, StartMode, UnitAction, Warning};

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let system = &at.node.system;
    for own in &system.units {
        let UnitAction::Write {
            start: StartMode::Never,
            ..
        } = own.action
        else {
            continue;
        };
        let name = own.name.as_str();
        let stem = name.split_once('.').map_or(name, |(stem, _)| stem);
        let is_silent = |other: &crate::resolved::UnitChange| {
            let of_same_stem = other.name.as_str().split_once('.').map(|(stem, _)| stem);
            match other.action.content() {
                _ if other.name == own.name => true,
                // A timer, socket or path unit starts the service of the same name.
                _ if of_same_stem == Some(stem) => false,
                Some(ContentSource::Text(text)) => !text.contains(name),
                // The content of a source file is not known until build time.
                Some(
                    ContentSource::Source(_)
                    | ContentSource::Template(_)
                    | ContentSource::Secret(_),
                ) => false,
                None => true,
            }
        };
        let is_called = system.files.iter().any(|file| match file.content.data() {
            Some(ContentSource::Text(text)) => text.contains(stem),
            _ => true,
        });
        let is_idle = !own.name.is_template() && !is_called && system.units.iter().all(is_silent);
        if is_idle && !has_explicit_enable(at, name) {
            warnings.push(Warning::IdleUnit {
                node: at.node.name.clone(),
                unit: own.name.clone(),
            });
        }
    }
}

/// Whether the recipe sets `enable` explicitly for the unit.
fn has_explicit_enable(at: &NodeContext<'_>, name: &str) -> bool {
    let own = at.document.nodes.get(at.index);
    let own = own.and_then(|own| own.sections(&node::UNIT).ok());
    let shared = at.document.root.sections(&keys::UNIT).ok();
    let is_it = |table: &Table<'_>| {
        let named = table.get(&unit::NAME);
        named.is_ok_and(|own| own.value.as_str() == name) && table.span_of(&unit::ENABLE).is_some()
    };
    own.into_iter()
        .chain(shared)
        .flatten()
        .any(|table| is_it(&table))
}
