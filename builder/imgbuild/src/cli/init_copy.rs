//! The options of `imgbuild init --from`, and `imgbuild init --update`.

use super::args::InitArgs;
use super::ssh_keys;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::program::{CopyFile, CopyFileAction, UpdatedCopy};
use crate::terminal::Terminal;
use imgbuild_base::Failure;
use imgbuild_engine::project::origin::{CopyUpdate, FileAction};
use imgbuild_recipe::RecipeOrigin;
use imgbuild_recipe::adapt::{Adaptation, AdaptedGateway, AdaptedNodes};
use std::path::Path;

/// Collects the options that change a copy.
pub(super) fn read_adaptation(args: &InitArgs) -> Result<Adaptation> {
    let ssh_keys = args.ssh_key.iter().map(|file| ssh_keys::read(file));
    let servers = args.dns.iter().filter_map(|server| server.address());
    Ok(Adaptation {
        subnet: args.subnet,
        gateway: args.gateway.map_or(AdaptedGateway::Kept, |given| {
            given
                .address()
                .map_or(AdaptedGateway::Removed, AdaptedGateway::At)
        }),
        dns: (!args.dns.is_empty()).then(|| servers.collect()),
        nodes: match args.nodes {
            Some(count) => AdaptedNodes::Count(count),
            None if args.node.is_empty() => AdaptedNodes::Kept,
            None => AdaptedNodes::Listed(args.node.clone()),
        },
        ssh_keys: ssh_keys.collect::<Result<Vec<_>>>()?.concat(),
    })
}

/// Runs `imgbuild init --update`. It does not load the recipe, which an unfinished merge may have
/// left invalid.
pub(super) fn update_copy(terminal: &Terminal, given: &str, args: &InitArgs) -> Result<()> {
    let RecipeOrigin::File(path) = imgbuild_recipe::find(given, Path::new(""))?.origin else {
        let error = Failure::Recipe.error(format!("{given} is the built-in recipe, not a copy"));
        return Err(error.hint("pass the name or the path of your copy"));
    };
    let update = CopyUpdate::plan_for(&path)?;
    if !args.dry_run {
        update.write_files()?;
    }
    let lines: Vec<_> = update
        .list_actions()
        .map(|(file, action)| describe_action(file, action))
        .collect();
    let (shown, builtin) = (path.display(), update.builtin_name());
    let invocation = terminal.invocation().with_recipe(given);
    let summary = if lines.is_empty() {
        format!("{shown} is up to date with {builtin}")
    } else if args.dry_run {
        "changed nothing: to update the copy, run this again without --dry-run".to_owned()
    } else {
        let has_kept = (update.list_actions()).any(|(_, action)| action == FileAction::Keep);
        let merge = "merge each FILE.new into its file, and delete it: the other files may depend on that\n";
        format!(
            "updated {shown} from {builtin}\n{}next: {}\nthen: {}",
            if has_kept { merge } else { "" },
            invocation.follow_up_command("lock NAME"),
            invocation.follow_up_command("deploy NAME --dry-run")
        )
    };
    if !lines.is_empty() {
        terminal.print_result(&lines.join("\n"));
    }
    terminal.print_summary(&summary);
    let files = update.list_actions().map(|(file, action)| CopyFile {
        path: file.to_owned(),
        action: match action {
            FileAction::Add => CopyFileAction::Add,
            FileAction::Replace => CopyFileAction::Replace,
            FileAction::Keep => CopyFileAction::Keep,
            FileAction::Retire => CopyFileAction::Retire,
        },
    });
    terminal.print_json(&Message::UpdatedCopy(UpdatedCopy {
        path: path.clone(),
        from: builtin.to_owned(),
        dry_run: args.dry_run,
        files: files.collect(),
    }));
    Ok(())
}

fn describe_action(file: &Path, action: FileAction) -> String {
    let file = file.display();
    match action {
        FileAction::Add => format!("add      {file}"),
        FileAction::Replace => format!("replace  {file}"),
        FileAction::Keep => format!("keep     {file} (edited; new version: {file}.new)"),
        FileAction::Retire => format!("keep     {file} (no longer in the built-in recipe)"),
    }
}
