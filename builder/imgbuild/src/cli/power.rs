//! `imgbuild reboot` and `imgbuild shutdown`.

use super::args::{GlobalArgs, PowerArgs, RebootArgs, ShutdownArgs};
use super::request::running_nodes_request;
use crate::failure::{PrintError, Result};
use crate::messages::{Message, deploy::PoweredNodes};
use crate::terminal::Terminal;
use imgbuild_base::Failure;
use imgbuild_engine::project::expiry::ExpiryPolicy;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_operate::reboot;
use imgbuild_operate::reboot::{ram_warning, shutdown};

pub(crate) fn reboot(terminal: &Terminal, global: &GlobalArgs, args: &RebootArgs) -> Result<()> {
    let options = args.discard.apply_to(args.power.options());
    let args = &args.power;
    let request = select_nodes(terminal, global, args)?;
    let which = args.node.as_deref().unwrap_or("all nodes, one at a time");
    confirm_action(terminal, args, &format!("reboot {which}"))?;
    let nodes = reboot::run(&request, &options)?;
    terminal.print_summary(&format!("rebooted {}", nodes.join(", ")));
    terminal.print_json(&Message::Reboot(PoweredNodes { nodes }));
    Ok(())
}

pub(crate) fn shutdown(
    terminal: &Terminal,
    global: &GlobalArgs,
    args: &ShutdownArgs,
) -> Result<()> {
    let request = select_nodes(terminal, global, &args.power)?;
    let nodes = if let Some(node) = &args.power.node {
        if args.power.yes || terminal.can_ask() {
            ram_warning::warn_about_request(&request)?;
        }
        confirm_action(terminal, &args.power, &format!("power off {node}"))?;
        shutdown::node(&request, &args.power.options())?
    } else {
        confirm_name(terminal, &request, args)?;
        shutdown::cluster(&request)?
    };
    terminal.print_summary(&format!("shut down {}", nodes.join(", ")));
    terminal.print_json(&Message::Shutdown(PoweredNodes { nodes }));
    Ok(())
}

fn select_nodes(
    terminal: &Terminal,
    global: &GlobalArgs,
    args: &PowerArgs,
) -> Result<BuildRequest> {
    let build = args.nodes.build_args(args.node.iter().cloned().collect());
    running_nodes_request(
        terminal,
        global,
        &args.nodes.name,
        &build.with_expiry(ExpiryPolicy::Warn),
    )
}

fn confirm_action(terminal: &Terminal, args: &PowerArgs, action: &str) -> Result<()> {
    let question = format!("This will {action}. Continue? [y/N] ");
    if args.yes
        || matches!(
            &*ask_for_answer(terminal, &question)?.to_lowercase(),
            "y" | "yes"
        )
    {
        return Ok(());
    }
    let error = Failure::Usage.error(format!("this would {action}"));
    Err(error.hint("to confirm, pass --yes"))
}

fn confirm_name(terminal: &Terminal, request: &BuildRequest, args: &ShutdownArgs) -> Result<()> {
    let name = request.project.recipe.cluster.name.as_str();
    if args
        .confirm
        .as_ref()
        .map_or(terminal.can_ask(), |answer| answer == name)
    {
        ram_warning::warn_about_request(request)?;
    }
    let question =
        format!("This powers off all nodes. To continue, type the cluster's name ({name}): ");
    let answer = args.confirm.clone();
    if answer.map_or_else(|| ask_for_answer(terminal, &question), Ok)? == name {
        return Ok(());
    }
    let error = Failure::Usage.error(format!("this would power off all nodes of {name}"));
    Err(error.hint(format!("to confirm, pass --confirm {name}")))
}

/// The answer is empty without a terminal.
fn ask_for_answer(terminal: &Terminal, question: &str) -> Result<String> {
    if !terminal.can_ask() {
        return Ok(String::new());
    }
    let answer = terminal.ask(question).map_err(PrintError::Ask)?;
    Ok(answer.unwrap_or_default())
}
