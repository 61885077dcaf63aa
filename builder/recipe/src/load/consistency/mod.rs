//! Cross-checks recipe values that are individually valid, so that impossible configurations fail
//! here instead of on a running node.
//!
//! The checks run on the resolved recipe and therefore cover inherited values too. They report
//! errors where the value is set, in the node's or the cluster's section, and return warnings for
//! settings that may be intentional.

mod advertised;
mod certificates;
mod container_images;
mod device_trees;
mod environment;
mod firewall;
mod idle_units;
mod interfaces;
mod kernel;
mod links;
mod listeners;
mod logging;
mod machines;
mod names;
mod node_scripts;
mod one_node;
mod options;
mod packages;
mod peers;
mod places;
mod readers;
mod rights;
mod routes;
mod servers;
mod snapshots;
mod subnets;
mod time;
mod tokens;
pub(super) mod unrendered;

use crate::checker::{Reported, Table};
use crate::keys;
use crate::resolved::{Recipe, Warning};
use one_node::{MemberContext, NodeContext, RecipeDocument};
use std::cell::RefCell;

/// Checks the whole recipe and returns its warnings.
pub(super) fn check(root: &Table<'_>, recipe: &Recipe) -> Result<Vec<Warning>, Reported> {
    let document = RecipeDocument {
        recipe,
        root,
        nodes: root.sections(&keys::NODE)?,
        reported: RefCell::default(),
    };
    let mut warnings = unrendered::check(recipe);
    for (at, node) in recipe.nodes.iter().enumerate() {
        let one = NodeContext {
            document: &document,
            index: at,
            node,
        };
        interfaces::check(&one, &mut warnings);
        links::check(&one);
        subnets::check(&one, &mut warnings);
        routes::check(&one, &mut warnings);
        let member = node.member().map(|node| MemberContext { node, one: &one });
        if let Some(member) = &member {
            listeners::check(member, &mut warnings);
            options::check(member, &mut warnings);
            tokens::check(member, &mut warnings);
            logging::check(member, &mut warnings);
            warnings.extend(snapshots::check(recipe, node));
        }
        places::check(&one);
        if let Some(member) = &member {
            certificates::check(member, &mut warnings);
            advertised::check(member, &mut warnings);
            environment::check(member, &mut warnings);
        }
        servers::check(&one, &mut warnings);
        firewall::check(&one, &mut warnings);
        peers::check(&one, &mut warnings);
        kernel::check(&one);
        machines::check_kernel(&one);
        names::check(&one, &mut warnings);
        packages::check(&one, &mut warnings);
        node_scripts::check(&one);
        container_images::check(&one, &mut warnings);
        readers::check(&one, &mut warnings);
        device_trees::check(&one, &mut warnings);
        idle_units::check(&one, &mut warnings);
    }
    warnings.extend(time::check_raft_timing(recipe));
    warnings.extend(machines::check_postgres(recipe));
    rights::check(recipe, &mut warnings);
    Ok(warnings)
}
