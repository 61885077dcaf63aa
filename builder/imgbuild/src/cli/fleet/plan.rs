//! `imgbuild fleet plan`: shows which worker would build each cluster, and which results are built
//! only once.

use crate::cli::args::GlobalArgs;
use crate::cli::request;
use crate::duration;
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::{Terminal, render_table};
use imgbuild_engine::fleet::{Fleet, Shard};
use imgbuild_engine::graph::stored_steps;
use imgbuild_store::StepKey;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;

pub(super) fn plan(
    terminal: &Terminal,
    global: &GlobalArgs,
    fleet: &Fleet,
    shards: NonZeroUsize,
) -> Result<()> {
    let plan = messages::fleet::FleetPlan {
        parts: Shard::all(shards)
            .map(|shard| plan_shard(fleet, shard))
            .collect(),
        shared: shared_results(terminal, global, fleet)?,
    };
    let rows: Vec<Vec<String>> = plan.parts.iter().map(shard_row).collect();
    let parts = render_table(&["part", "nodes", "clusters"], &rows);
    let rows: Vec<Vec<String>> = plan.shared.iter().map(shared_row).collect();
    let shared = render_table(&["built once", "clusters", "state"], &rows);
    terminal.print_result(&format!("{parts}\n\n{shared}"));
    terminal.print_json(&Message::FleetPlan(plan));
    Ok(())
}

fn plan_shard(fleet: &Fleet, shard: Shard) -> messages::fleet::PlannedShard {
    let own = fleet.shard_projects(shard);
    let names = own.iter().map(|project| project.name().to_owned());
    messages::fleet::PlannedShard {
        shard: shard.to_string(),
        nodes: own.iter().map(|project| project.recipe.nodes.len()).sum(),
        clusters: names.collect(),
    }
}

/// Returns the fleet's cacheable results, each listed once with the number of clusters that need
/// it.
fn shared_results(
    terminal: &Terminal,
    global: &GlobalArgs,
    fleet: &Fleet,
) -> Result<Vec<messages::fleet::SharedResult>> {
    let history = terminal.history();
    let mut shared: BTreeMap<StepKey, messages::fleet::SharedResult> = BTreeMap::new();
    for request in request::shared_requests(terminal, &global.resource_options()?, fleet) {
        let request = request?;
        let plan = request.plan()?;
        let at_hand = stored_steps(&plan.graph, &request.resources)?;
        let steps = plan.graph.views();
        for step in steps.filter(|step| step.kind().is_shared()) {
            let took = history.last_duration(step.kind().name());
            let first = || messages::fleet::SharedResult {
                step: step.name.to_string(),
                clusters: 0,
                stored: at_hand.contains(step.key),
                seconds: took.map(|took| took.as_secs_f64()),
            };
            let entry = shared.entry(step.key.clone()).or_insert_with(first);
            entry.clusters += 1;
        }
    }
    let mut shared: Vec<_> = shared.into_values().collect();
    shared.sort_by(|one, other| one.step.cmp(&other.step));
    Ok(shared)
}

fn shard_row(part: &messages::fleet::PlannedShard) -> Vec<String> {
    let clusters = part.clusters.join(" ");
    vec![part.shard.clone(), part.nodes.to_string(), clusters]
}

fn shared_row(shared: &messages::fleet::SharedResult) -> Vec<String> {
    let took = shared.seconds.map(std::time::Duration::from_secs_f64);
    let state = match (shared.stored, took) {
        (true, _) => "in the store".to_owned(),
        (false, None) => "to be built".to_owned(),
        (false, Some(took)) => format!(
            "not built yet, takes about {}",
            duration::format_rounded(took)
        ),
    };
    vec![shared.step.clone(), shared.clusters.to_string(), state]
}
