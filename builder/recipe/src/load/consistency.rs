//! What the values of a recipe mean for each other, once each is right by itself: nothing that
//! could never work is left to be found on a running node.
//!
//! These checks run on the resolved recipe, so that what a node inherits is judged too. They
//! report mistakes where the value is written, in the node's section or in the cluster's, and
//! return warnings of what could be meant.

mod advertised;
mod certificates;
mod device_trees;
mod environment;
mod firewall;
mod idle_units;
mod interfaces;
mod kernel;
mod links;
mod listeners;
mod logging;
mod names;
mod one_node;
mod options;
mod packages;
mod places;
mod rights;
mod routes;
mod servers;
mod sysctl;
mod time;
mod tokens;

use crate::checker::{Reported, Table};
use crate::keys;
use crate::resolved::{Recipe, Warning};
use one_node::{Document, OneMember, OneNode};
use std::cell::RefCell;

/// Checks the whole recipe, and returns what the user should know.
pub(super) fn check(root: &Table<'_>, recipe: &Recipe) -> Result<Vec<Warning>, Reported> {
    let document = Document {
        recipe,
        root,
        nodes: root.sections(&keys::NODE)?,
        reported: RefCell::default(),
    };
    let mut warnings = Vec::new();
    for (at, node) in recipe.nodes.iter().enumerate() {
        let one = OneNode {
            document: &document,
            index: at,
            node,
        };
        interfaces::check(&one, &mut warnings);
        links::check(&one);
        routes::check(&one);
        let member = node.member().map(|node| OneMember { node, one: &one });
        if let Some(member) = &member {
            listeners::check(member, &mut warnings);
            options::check(member, &mut warnings);
            tokens::check(member, &mut warnings);
            logging::check(member, &mut warnings);
        }
        places::check(&one);
        if let Some(member) = &member {
            certificates::check(member, &mut warnings);
            advertised::check(member, &mut warnings);
            environment::check(member, &mut warnings);
        }
        servers::check(&one, &mut warnings);
        firewall::check(&one, &mut warnings);
        kernel::check(&one);
        sysctl::check(&one, &mut warnings);
        names::check(&one, &mut warnings);
        packages::check(&one, &mut warnings);
        device_trees::check(&one, &mut warnings);
        idle_units::check(&one, &mut warnings);
    }
    warnings.extend(time::check_pace(recipe));
    rights::check(root, recipe, &mut warnings);
    Ok(warnings)
}
