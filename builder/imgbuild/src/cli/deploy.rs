//! The commands that change running nodes: `deploy`, `renew`, `upgrade` and `member`.

use super::args::{DeployArgs, GlobalArgs, MemberArgs, NodesArgs, RenewArgs, UpgradeArgs};
use super::missing_pins::{Pinning, pin_and_request};
use super::request::{import_release, running_nodes_request};
use super::{cache, stage};
use crate::failure::{PrintError, Result};
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_base::Failure;
use imgbuild_engine::project::expiry::ExpiryPolicy;
use imgbuild_engine::project::request::RequestSource;
use imgbuild_operate::deploy::{DeployCallbacks, Question};
use imgbuild_operate::member::MemberChange;
use imgbuild_operate::stage::StageCallback;
use imgbuild_operate::{deploy, member, moving, renew, upgrade};

pub(crate) fn deploy(terminal: &Terminal, global: &GlobalArgs, args: &DeployArgs) -> Result<()> {
    let build = args.nodes.build_args(args.node.clone());
    let report: StageCallback<'_> = &|done| stage::print(terminal, done);
    let consent = |question| ask_to_continue(terminal, args, question);
    if args.keep_ids {
        let source = RequestSource {
            recipe: &args.nodes.name,
            resources: &cache::resource_options(terminal, global)?,
            build: &build.options(),
            events: &terminal.events(),
        };
        return deploy::run_keeping_ids(&source, args.options(), &consent, report);
    }
    if args.rollback {
        let request = running_nodes_request(terminal, global, &args.nodes.name, &build)?;
        let callbacks = DeployCallbacks {
            record: &|| Ok(()),
            consent: &consent,
            report,
        };
        return deploy::run(&request, args.options(), callbacks);
    }
    let pinning = if args.dry_run {
        Pinning::Preview
    } else {
        Pinning::Add
    };
    let global = &args.release.restrict(global);
    let (request, pins) = pin_and_request(terminal, global, &args.nodes.name, &build, pinning)?;
    import_release(&request, &args.release)?;
    let callbacks = DeployCallbacks {
        record: &|| pins.save(terminal, &request.project),
        consent: &consent,
        report,
    };
    if args.moves {
        return moving::run(&request, args.options(), &args.moved_from, callbacks);
    }
    deploy::run(&request, args.options(), callbacks)
}

/// Without a terminal, only a question about a loss stops the deploy.
fn ask_to_continue(terminal: &Terminal, args: &DeployArgs, question: Question) -> Result<()> {
    let prompt = match question {
        Question::RemoveUsers if args.remove_users => return Ok(()),
        Question::RemoveUsers if terminal.can_ask() => "Remove these from etcd? [y/N] ",
        Question::RemoveUsers => {
            let error = Failure::Usage
                .error("this deploy would remove users or permissions that were made by hand");
            return Err(
                error.hint("no node was changed. Add them to the recipe, or pass --remove-users")
            );
        }
        Question::Continue if !terminal.can_ask() => return Ok(()),
        Question::Continue if args.moves => "Continue? [y/N] ",
        Question::Continue => "Continue anyway? [y/N] ",
    };
    let answer = terminal.ask(prompt).map_err(PrintError::Ask)?;
    if matches!(&*answer.unwrap_or_default().to_lowercase(), "y" | "yes") {
        return Ok(());
    }
    Err(Failure::Usage.error("no node was changed"))
}

pub(crate) fn renew(terminal: &Terminal, global: &GlobalArgs, args: &RenewArgs) -> Result<()> {
    with_source(terminal, global, &args.nodes, |source| {
        let report: StageCallback<'_> = &|done| stage::print(terminal, done);
        if args.boot_key {
            renew::replace_boot_key(source, args.options().rollout, report)
        } else {
            renew::run(source, args.options(), report)
        }
    })
}

pub(crate) fn upgrade(terminal: &Terminal, global: &GlobalArgs, args: &UpgradeArgs) -> Result<()> {
    let options = args.options(global.keyring.clone());
    with_source(terminal, global, &args.nodes, |source| {
        upgrade::run(source, options, &|done| stage::print(terminal, done))
    })
}

/// Calls `act` with a [`RequestSource`], for commands that need to reload the recipe or lock.
fn with_source(
    terminal: &Terminal,
    global: &GlobalArgs,
    nodes: &NodesArgs,
    act: impl FnOnce(&RequestSource<'_>) -> Result<()>,
) -> Result<()> {
    act(&RequestSource {
        recipe: &nodes.name,
        resources: &cache::resource_options(terminal, global)?,
        build: &nodes.build_args(Vec::new()).options(),
        events: &terminal.events(),
    })
}

pub(crate) fn member(terminal: &Terminal, global: &GlobalArgs, args: &MemberArgs) -> Result<()> {
    let mut build = args.nodes.build_args(args.node.clone());
    if args.change() == MemberChange::Remove {
        build.on_expiry = ExpiryPolicy::Warn;
    }
    let request = running_nodes_request(terminal, global, &args.nodes.name, &build)?;
    let members = member::run(&request, args.change())?;
    let members: Vec<String> = members.iter().map(ToString::to_string).collect();
    terminal.print_summary(&format!("members: {}", members.join(", ")));
    for node in &args.node {
        terminal.print_json(&Message::Member(messages::deploy::Members {
            node: node.clone(),
            members: members.clone(),
        }));
    }
    Ok(())
}
