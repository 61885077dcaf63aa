//! `imgbuild diff`: shows what a change would do to the nodes.

use super::args::{DiffArgs, GlobalArgs};
use super::cache;
use super::plan_text::{self, format_sections};
use super::request::load_project;
use crate::failure::{Result, to_plain_message};
use crate::messages::Message;
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, ByteSize, Failure, Untrusted, counted, quoted};
use imgbuild_engine::preview::find_quoted_file;
use imgbuild_engine::preview::history::find_matching;
use imgbuild_engine::preview::revision::{RecipeState, RevisionError};
use imgbuild_engine::project::Project;
use imgbuild_operate::deploy::{DeployEffect, Obstacle, ObstacleKind};
use imgbuild_operate::diff::{
    self, ClusterDiff, FileChange, FilePlace, FileState, NodeDiff, Pairing, UnlockedChanges,
};

/// The number of changed lines that are shown for each file, without `--all`.
const MOST_LINES: usize = 20;

/// Properties that are not mentioned for an added file.
const USUAL: [&str; 3] = ["a file", "mode 0644", "owner 0:0"];

/// Runs `imgbuild diff`.
pub(super) fn diff(terminal: &Terminal, global: &GlobalArgs, args: &DiffArgs) -> Result<()> {
    let name = args.other.as_ref().unwrap_or(&args.name);
    let changes = compare(terminal, global, args, name);
    let changes = changes.map_err(|error| withhold_private(name_revision(error), args))?;
    terminal.print_result(format_diff(&changes, name, args.all).trim_start());
    terminal.print_json(&Message::Diff((&changes).into()));
    if args.exit_code && changes.differs() {
        return Err(Failure::Difference.error("the two states differ"));
    }
    Ok(())
}

fn compare(
    terminal: &Terminal,
    global: &GlobalArgs,
    args: &DiffArgs,
    name: &str,
) -> Result<ClusterDiff> {
    let (resources, events) = (
        cache::resource_options(terminal, global)?,
        terminal.events(),
    );
    let rev = args.rev.as_deref().unwrap_or("HEAD");
    let new = load_project(terminal, name)?;
    let (first, mut old, pairing) = if args.other.is_some() {
        let first = Project::find(&args.name)?;
        (first.clone(), Some(first.into()), Pairing::ByNameOrOrder)
    } else {
        let old = RecipeState::in_revision(&new, rev)?;
        (new.clone(), old, Pairing::ByName)
    };
    // While staging tries an edit of a shared base, production has never been built from it.
    if let Some(state) = &mut old
        && !state.project.list_unlocked_lines().is_empty()
        && let Some((commit, built)) = find_matching(&first, rev, &state.project)
    {
        events.note(format!(
            "the old state is {} in {commit}, the last commit that matches its lock",
            first.file_name()
        ));
        *state = built;
    }
    diff::compare(old, new.into(), pairing, (&resources, &events))
}

/// Writes the paths in a revision's error as git does, since their temporary copies are gone.
fn name_revision(error: AnyError) -> AnyError {
    let Some(found) = error.downcast_ref::<RevisionError>() else {
        return error;
    };
    let cause = to_plain_message(&found.cause).text;
    let copy = format!("{}/", found.copy.display());
    let cause = cause.replace(&copy, &format!("{}:", found.revision));
    let class = error.class();
    let named = class.failure.error(format!("{found}:\n{}", cause.trim()));
    named.hint(class.hint.unwrap_or_default())
}

/// Errors quote the lines that cause them, and the log of a pull request may be public.
fn withhold_private(error: AnyError, args: &DiffArgs) -> AnyError {
    let text = to_plain_message(&error).text;
    let mut recipes = [&args.name].into_iter().chain(&args.other);
    let Some((recipe, file)) = recipes.find_map(|it| Some((it, find_quoted_file(it, &text)?)))
    else {
        return error;
    };
    let withheld = error.class().failure.error(format!(
        "there is an error, which is not shown because it may quote {}, which git ignores or filters",
        file.display()
    ));
    withheld.hint(format!(
        "run `imgbuild check {}`, here or in the old revision",
        quoted(recipe)
    ))
}

fn format_diff(diff: &ClusterDiff, recipe: &str, shows_all: bool) -> String {
    let section = |title, list: &dyn Fn(&NodeDiff) -> Vec<String>| {
        format_sections(
            title,
            diff.nodes
                .iter()
                .map(|node| (node.node.as_str(), list(node))),
        )
    };
    let mut text: String = diff
        .notable
        .iter()
        .map(|change| format!("\n! {}", Untrusted(change)))
        .collect();
    for (title, nodes) in [
        ("added", &diff.added_nodes),
        ("removed", &diff.removed_nodes),
    ] {
        text.extend(
            (!nodes.is_empty()).then(|| format!("\n! {title} nodes: {}", nodes.join(", "))),
        );
    }
    let renamed = diff.nodes.iter().filter(|node| node.node != node.former);
    text.extend(renamed.map(|node| format!("\n{} is compared with {}", node.node, node.former)));
    text += &section("packages on", &|node| {
        plan_text::format_packages(&node.packages, "old")
    });
    text += &section("changes on", &|node| list_changes(node, shows_all));
    let admin = list_admin_changes(diff, shows_all);
    text += &format_sections("changes in", [("admin/", admin)].into_iter());
    text += &match &diff.unlocked {
        None => section("a deploy to", &|node| list_effects(node, &quoted(recipe))),
        Some(unlocked) => format_unlocked(unlocked, &quoted(recipe)),
    };
    if !diff.differs() {
        text += "\nno changes";
    } else if text.is_empty() {
        text += "only the timestamps or the layout of the disk images differ";
    }
    if !diff.not_compared.is_empty() {
        let files: Vec<String> = diff
            .not_compared
            .iter()
            .map(|file| Untrusted(file).to_string())
            .collect();
        text += &format!(
            "\n\nnot compared, because they cannot be read in both states: {}",
            files.join(", ")
        );
    }
    text
}

fn format_unlocked(unlocked: &UnlockedChanges, recipe: &str) -> String {
    let lines = unlocked.lines.iter();
    let lines: String = lines
        .map(|line| format!("\n  {}", Untrusted(line)))
        .collect();
    let missing = match &unlocked.obstacle {
        None => "packages and the other shared layers, and the effect of a deploy".to_owned(),
        Some(obstacle) => {
            let reason = Untrusted(obstacle.lines().next().unwrap_or_default());
            format!(
                "the nodes' systems ({})",
                reason.to_string().trim_end_matches(':')
            )
        }
    };
    format!(
        "\n\nnot locked:{lines}\n\nnot compared: {missing}\n\
         `imgbuild lock {recipe} --dry-run` lists the packages. Lock them to compare everything"
    )
}

fn list_effects(node: &NodeDiff, recipe: &str) -> Vec<String> {
    let (deploy, obstacles) = (&node.deploy, node.deploy.obstacles.iter());
    let mut items = Vec::from_iter(obstacles.clone().map(|it| format_obstacle(it, recipe)));
    if deploy.effect == DeployEffect::Nothing
        || obstacles.clone().any(|it| it.kind.flag().is_none())
    {
        return items;
    }
    let details = [
        plan_text::list_unit_actions(&deploy.units),
        plan_text::list_reboot_causes(&deploy.reboot_causes),
    ];
    let details: String = details
        .concat()
        .iter()
        .map(|detail| format!("\n  {}", detail.replace('\n', "\n  ")))
        .collect();
    let effect = plan_text::describe_effect(deploy.effect);
    items.push(format!("{effect}{details}"));
    items
}

/// Those with a flag do not name the node, so that they appear once for all nodes.
fn format_obstacle(obstacle: &Obstacle, recipe: &str) -> String {
    let reason = match obstacle.kind {
        ObstacleKind::NewAddress => "the address changes",
        ObstacleKind::RevokedAccess => "revoked access returns",
        ObstacleKind::OlderLock => "the lock is older",
        ObstacleKind::NewPiKernel => "a Raspberry Pi may not roll back from a new kernel",
        ObstacleKind::Impossible | ObstacleKind::NewSecretValue => {
            let remedy = obstacle.remedy.replace(" NAME", &format!(" {recipe}"));
            return format!("! is refused: {}\n  {remedy}", obstacle.finding);
        }
    };
    let flag = obstacle.kind.flag().unwrap_or_default();
    format!("! needs {flag}, because {reason}")
}

fn list_admin_changes(diff: &ClusterDiff, shows_all: bool) -> Vec<String> {
    let admin = &diff.admin;
    let files = admin.files.iter();
    let files = files.filter(|file| !admin.outline.reissued.contains(&file.path));
    let mut outline = admin.outline.clone();
    // One line says it for the nodes and the bundle.
    if diff
        .nodes
        .iter()
        .any(|node| !node.deploy.outline.reissued.is_empty())
    {
        outline.reissued.clear();
    }
    let mut items = plan_text::list_outline(&outline);
    items.extend(files.map(|file| format_file(file, shows_all)));
    items
}

fn list_changes(node: &NodeDiff, shows_all: bool) -> Vec<String> {
    let deploy = &node.deploy;
    let mut items = plan_text::list_outline(&deploy.outline);
    items.extend(node.settings.iter().cloned());
    let is_routine = |file: &FileChange| {
        file.place == FilePlace::Node
            && (deploy.metadata.contains(&file.path)
                || deploy.outline.reissued.contains(&file.path))
    };
    // The table of packages explains these.
    let is_of_package = |file: &&FileChange| {
        file.place == FilePlace::System
            && (!node.packages.is_empty() || file.path.starts_with("var/lib/dpkg/"))
            && !file.path.starts_with("etc/")
            && !shows_all
    };
    let files = node.files.iter().filter(|file| !is_routine(file));
    let (of_packages, files): (Vec<_>, Vec<_>) = files.partition(is_of_package);
    for files in files.chunk_by(|a, b| a.place == b.place) {
        let describe = |index: usize| format_file(files[index], shows_all);
        if shows_all {
            items.extend((0..files.len()).map(describe));
        } else {
            let paths: Vec<&str> = files.iter().map(|file| file.path.as_str()).collect();
            items.extend(plan_text::list_paths(&paths, describe));
        }
    }
    if !of_packages.is_empty() {
        items.push(format!(
            "{} of packages (--all lists them)",
            counted(of_packages.len(), "path")
        ));
    }
    let (old, new) = node.sizes;
    items.extend((old != new).then(|| format!("the shared layers had {old}, and have {new}")));
    items
}

fn format_file(file: &FileChange, shows_all: bool) -> String {
    let place = match file.place {
        FilePlace::BootPartition => " on the boot partition",
        _ => "",
    };
    let mut text = format!("{}{place}", Untrusted(&file.path));
    let remarks = list_remarks(file);
    if !remarks.is_empty() {
        text += &format!(" ({})", remarks.join(", "));
    }
    let shown = if shows_all { usize::MAX } else { MOST_LINES };
    for line in file.lines.iter().take(shown) {
        text += &format!("\n  {}", Untrusted(line.replace('\t', "    ")));
    }
    if file.lines.len() > shown {
        text += &format!(
            "\n  and {} (--all shows them)",
            counted(file.lines.len() - shown, "more line")
        );
    }
    text
}

/// Describes the changes of a file that its lines do not show.
fn list_remarks(file: &FileChange) -> Vec<String> {
    let describe = |state: &FileState| {
        [
            Untrusted(&state.kind).to_string(),
            if state.kind.starts_with("a link") {
                String::new()
            } else {
                format!("mode {:04o}", state.mode)
            },
            format!("owner {}:{}", state.uid, state.gid),
            (state.size.filter(|_| file.lines.is_empty()))
                .map_or_default(|size| ByteSize::bytes(size).to_string()),
        ]
    };
    let mut remarks = match [&file.old, &file.new].map(|state| state.as_ref().map(describe)) {
        [None, Some(new)] => {
            let is_unusual = |remark: &String| !USUAL.contains(&remark.as_str());
            let unusual = new.into_iter().filter(is_unusual);
            ["added".to_owned()].into_iter().chain(unusual).collect()
        }
        [Some(old), Some(new)] => {
            let changed = old
                .into_iter()
                .zip(new)
                .filter(|(old, new)| old != new && !old.is_empty() && !new.is_empty());
            let hidden = (file.has_new_content && file.lines.is_empty())
                .then(|| "content not shown".to_owned());
            hidden
                .into_iter()
                .chain(changed.map(|(old, new)| format!("{old} -> {new}")))
                .collect()
        }
        [_, None] => vec!["removed".to_owned()],
    };
    remarks.retain(|remark| !remark.is_empty());
    remarks
}
