//! `show`, `why` and `graph`: explain what a build would do and why.

use super::args::{BuildArgs, GlobalArgs};
use super::request::load_project;
use crate::failure::Result;
use crate::messages::explain::{StepState, StepsToRun};
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_base::{ByteSize, Failure, credentials};
use imgbuild_engine::dependents::explain_package;
use imgbuild_engine::graph::{ResultStorage, StepView, stored_steps};
use imgbuild_engine::images::summary::{self, StepRecord};
use imgbuild_engine::plan::BuildPlan;
use imgbuild_engine::project::expiry::ExpiryPolicy;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::steps::node;
use std::collections::BTreeMap;

/// Runs `imgbuild show`, which prints the recipe with all defaults and the pending work as
/// comments.
pub(crate) fn show(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    build: &BuildArgs,
) -> Result<()> {
    let project = load_project(terminal, name)?;
    let file = project.file_name();
    let places = project.places().clone();
    let complete = imgbuild_recipe::complete(project.text(), &file, &places, project.defaults())?;
    let complete =
        imgbuild_recipe::masked_text(&complete).map_err(|error| Failure::Recipe.error(error))?;
    let written = if places.is_empty() {
        ""
    } else {
        ", and the source of every other value"
    };
    let mut text = format!("# {file}, with every default{written}\n{complete}\n");
    let recipe = project.recipe.clone().masked();
    let request = BuildRequest::new(
        project,
        &global.resource_options()?,
        &build.with_expiry(ExpiryPolicy::Warn).options(),
        terminal.events(),
    );
    let shown = match request {
        Ok(request) => {
            let (steps, download) = pending_steps(&request)?;
            text.push_str("# what a build does\n");
            // Only a build can tell whether a node's own layer and images have changed.
            let of_nodes = [node::NODE_LAYER, node::DISK, node::OVERLAY].map(|kind| kind.name());
            for (kind, StepsToRun { all, to_do }) in &steps {
                if of_nodes.contains(kind) {
                    text.push_str(&format!("# {kind:12} {all} to build, unless up to date\n"));
                    continue;
                }
                text.push_str(&format!("# {kind:12} {to_do} of {all} steps to run\n"));
            }
            text.push_str(&format!("# to download: {}", ByteSize::bytes(download)));
            let services: Vec<String> = request.services().map(str::to_owned).collect();
            if !services.is_empty() {
                let services = services.join(", ");
                text.push_str(&format!("\n# started by packages: {services}"));
            }
            messages::explain::Show {
                recipe,
                places,
                steps,
                download,
                services,
                unlocked: None,
            }
        }
        // A recipe can be shown even if it is not locked yet.
        Err(error) if error.class().failure == Failure::Lock => {
            let lock = credentials::hide(&terminal.invocation().follow_up_command("lock NAME"));
            text.push_str(&format!(
                "# it cannot be built yet: {error}\n# next: {lock}"
            ));
            messages::explain::Show {
                recipe,
                places,
                steps: BTreeMap::new(),
                download: 0,
                services: Vec::new(),
                unlocked: Some(error.to_string()),
            }
        }
        Err(error) => return Err(error),
    };
    terminal.print_result(&text);
    terminal.print_json(&Message::Show(Box::new(shown)));
    Ok(())
}

/// Returns the pending steps by kind, and the download size in bytes.
fn pending_steps(request: &BuildRequest) -> Result<(BTreeMap<&'static str, StepsToRun>, u64)> {
    let plan = request.plan()?;
    let at_hand = stored_steps(&plan.graph, &request.resources)?;
    let needed = plan.graph.needed_steps_given(&plan.goals(), &at_hand);
    let mut steps: BTreeMap<&'static str, StepsToRun> = BTreeMap::new();
    for step in plan.graph.views() {
        steps.entry(step.kind().name()).or_default().all += 1;
    }
    for step in &needed {
        steps.entry(step.view().kind().name()).or_default().to_do += 1;
    }
    let packages = needed.iter().filter_map(|step| step.package());
    Ok((steps, packages.map(|package| package.size.get()).sum()))
}

/// Runs `imgbuild graph`, which prints the build steps as Graphviz DOT.
pub(crate) fn graph(terminal: &Terminal, request: &BuildRequest) -> Result<()> {
    let plan = request.plan()?;
    terminal.print_result(&render_dot(request, &plan)?);
    let steps = summary::step_records(&plan)
        .into_iter()
        .map(|(name, record)| (name, record_message(record)));
    terminal.print_json(&Message::Graph(steps.collect()));
    Ok(())
}

/// Renders the steps as DOT. Steps whose result is in the store are filled.
fn render_dot(request: &BuildRequest, plan: &BuildPlan) -> Result<String> {
    let at_hand = stored_steps(&plan.graph, &request.resources)?;
    let mut text = format!("digraph \"{}\" {{\n  rankdir=LR;\n", request.project.name());
    for step in plan.graph.views() {
        let StepView { name, key, .. } = step;
        let style = match step.kind().kept() {
            ResultStorage::Store if at_hand.contains(key) => "filled",
            ResultStorage::Store => "solid",
            ResultStorage::Memory | ResultStorage::Output => "dashed",
        };
        text.push_str(&format!("  \"{name}\" [style={style}];\n"));
        for input in step.facts.all_inputs() {
            text.push_str(&format!("  \"{}\" -> \"{name}\";\n", input.name));
        }
    }
    text.push('}');
    Ok(text)
}

/// Runs `imgbuild why`, which explains a package or a step.
pub(crate) fn why(terminal: &Terminal, request: &BuildRequest, name: &str) -> Result<()> {
    if request
        .lock
        .packages()
        .any(|package| package.name.as_str() == name)
    {
        return why_package(terminal, request, name);
    }
    let plan = request.plan()?;
    let step = plan.graph.find(name).ok_or_else(|| {
        let packages = request
            .lock
            .packages()
            .map(|package| package.name.to_string());
        let steps = plan.graph.views().map(|step| step.name.to_string());
        let near = packages.chain(steps).find(|known| known.contains(name));
        let near = near.map_or_default(|near| format!("did you mean {near}? "));
        let recipe = request.project.name();
        let error = Failure::Usage.error(format!(
            "the build of {recipe} has no step or package {name:?}"
        ));
        error.hint(format!(
            "{near}`imgbuild graph` lists them all, such as base-layer:amd64 or disk:etcd-0"
        ))
    })?;
    let at_hand = stored_steps(&plan.graph, &request.resources)?;
    let record = summary::step_record(step);
    let state = step_state(step.kind().kept(), at_hand.contains(step.key));
    let key = step.key.digest();
    let mut text = format!("{name}\n  key {key}\n  {}\n", describe_state(state));
    if step.kind() == node::NODE_LAYER {
        text.push_str(
            "  `imgbuild show` prints the node's settings, and `imgbuild diff` what they change",
        );
    } else {
        for (what, value) in &record.decided_by {
            text.push_str(&format!("  {what} = {value}\n"));
        }
    }
    terminal.print_result(text.trim_end());
    terminal.print_json(&Message::Why(messages::explain::Why {
        step: step.name.to_string(),
        state,
        now: record_message(record),
    }));
    Ok(())
}

fn why_package(terminal: &Terminal, request: &BuildRequest, name: &str) -> Result<()> {
    for reasons in explain_package(request, name)? {
        let mut text = format!("{name} {} on {}", reasons.version, reasons.machine);
        if !reasons.needed_by.is_empty() {
            text.push_str(&format!("\n  needed by {}", reasons.needed_by.join(", ")));
        }
        let source = if reasons.is_from_recipe {
            "the recipe"
        } else {
            "imgbuild's own system"
        };
        text.push_str(&format!(
            "\n  {source} has {}",
            reasons.chain.join(", which needs ")
        ));
        terminal.print_result(&text);
        terminal.print_json(&Message::WhyPackage(messages::explain::WhyPackage {
            package: name.to_owned(),
            version: reasons.version,
            machine: reasons.machine.to_string(),
            needed_by: reasons.needed_by,
            chain: reasons.chain,
            from_recipe: reasons.is_from_recipe,
        }));
    }
    Ok(())
}

/// Converts a step record to its JSON form.
fn record_message(record: StepRecord) -> messages::explain::StepRecord {
    messages::explain::StepRecord {
        key: record.key,
        decided_by: record.decided_by,
    }
}

fn step_state(kept: ResultStorage, at_hand: bool) -> StepState {
    match (kept, at_hand) {
        (ResultStorage::Store, true) => StepState::Stored,
        (ResultStorage::Store, false) => StepState::ToBeMade,
        (ResultStorage::Memory, _) => StepState::Memory,
        (ResultStorage::Output, _) => StepState::Output,
    }
}

fn describe_state(state: StepState) -> &'static str {
    match state {
        StepState::Stored => "its result is in the store",
        StepState::ToBeMade => "not built yet",
        StepState::Memory => "built in memory when needed; never stored",
        StepState::Output => "written to the output directory",
    }
}
