//! Compact help that fits on one screen, with the commands in groups and the shared options on a
//! separate page. The manual pages have the full details.

use clap::{Arg, Command, Id};
use std::ffi::OsString;
use std::fmt::Write as _;

/// The command groups, matching docs/commands.md.
const GROUPS: [(&str, &[&str]); 4] = [
    (
        "Build",
        &[
            "build", "lock", "check", "init", "recipes", "show", "diff", "why", "graph",
        ],
    ),
    (
        "Use the images",
        &[
            "run",
            "flash",
            "install",
            "inspect",
            "node-layer",
            "release",
            "verify",
            "reproduce",
        ],
    ),
    (
        "Run a cluster",
        &[
            "status",
            "logs",
            "ssh",
            "etcdctl",
            "snapshot",
            "updates",
            "defrag",
            "deploy",
            "upgrade",
            "renew",
            "member",
            "restore",
            "replace-disk",
            "reboot",
            "shutdown",
            "pki",
            "secret",
        ],
    ),
    (
        "Other",
        &["store", "cache", "fleet", "completions", "man", "reference"],
    ),
];

/// Commands that the list only names.
const RARE: [&str; 7] = [
    "graph",
    "reproduce",
    "node-layer",
    "replace-disk",
    "fleet",
    "man",
    "completions",
];

/// The `imgbuild help` topic for the shared options.
const SHARED: &str = "options";

const TOP: &str = "{about-with-newline}{usage-heading} {usage}{after-help}";
const BELOW: &str = "{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}";

/// Whether the arguments might request help.
pub(super) fn is_wanted(args: &[OsString]) -> bool {
    let asks = |arg: &OsString| ["-h", "--help", "help"].iter().any(|word| arg == word);
    args.iter().any(asks)
}

/// Returns `grammar` with compact help.
pub(super) fn with_compact_help(grammar: Command) -> Command {
    let shared: Vec<Arg> = grammar
        .get_arguments()
        .filter(|option| option.is_global_set())
        .cloned()
        .collect();
    let text = format_command_groups(&grammar);
    let grammar = grammar.mut_subcommands(|command| {
        let hidden = shared.iter().map(|option| option.clone().hide(true));
        // If the command already has the option, hide it instead of adding it again.
        let command = hidden.fold(command, |command, option| {
            let id = option.get_id().clone();
            let has_it = command.get_arguments().any(|own| *own.get_id() == id);
            if has_it {
                command.mut_arg(id, |own| own.hide(true))
            } else {
                command.arg(option)
            }
        });
        compact_options(command)
    });
    let grammar = summarize_build_options(grammar);
    let page = Command::new(SHARED).hide(true);
    let page = page.before_help("Options that many commands share.");
    grammar
        .mut_args(shorten_help)
        .subcommand(page.help_template("{before-help}{all-args}"))
        .long_about(None::<&str>)
        .override_usage(
            "imgbuild --recipe NAME    (short for `imgbuild build NAME`)\n       \
             imgbuild COMMAND [OPTIONS]",
        )
        .help_template(TOP)
        .after_help(text)
}

fn format_command_groups(grammar: &Command) -> String {
    let mut text = String::new();
    for (group, commands) in GROUPS {
        let _ = writeln!(text, "{group}:");
        for name in commands.iter().filter(|name| !RARE.contains(name)) {
            let about = grammar
                .find_subcommand(name)
                .and_then(Command::get_about)
                .map_or_default(ToString::to_string);
            let _ = writeln!(text, "  {name:<12} {about}");
        }
    }
    let _ = writeln!(text, "Also: {}", RARE.join(", "));
    text.push_str(
        "\n`imgbuild help COMMAND` shows its options, `imgbuild help options` shared ones.",
    );
    text
}

/// Keeps a command's full description but limits each option to one paragraph.
fn compact_options(command: Command) -> Command {
    let about = command
        .get_long_about()
        .or(command.get_about())
        .map_or_default(ToString::to_string);
    command
        .before_help(about)
        .long_about(None::<&str>)
        .help_template(BELOW)
        .after_help(format!("For more options, see: imgbuild help {SHARED}"))
        .mut_args(shorten_help)
        .mut_subcommands(compact_options)
}

/// Lists the build-only options of `run` by name. `run` builds missing images, but those options
/// are explained under `build`.
fn summarize_build_options(grammar: Command) -> Command {
    let explained = ["images", "node"];
    let options = |name: &str| {
        grammar
            .find_subcommand(name)
            .into_iter()
            .flat_map(Command::get_opts)
            .collect::<Vec<_>>()
    };
    let of_build = options("build");
    let is_of_build = |option: &&&Arg| {
        let id = option.get_id();
        !option.is_hide_set()
            && !explained.iter().any(|explained| id == explained)
            && of_build.iter().any(|other| other.get_id() == id)
    };
    let named: Vec<&Arg> = options("run").iter().filter(is_of_build).copied().collect();
    let names: Vec<String> = named
        .iter()
        .filter_map(|option| option.get_long())
        .map(|name| format!("--{name}"))
        .collect();
    let ids: Vec<Id> = named.iter().map(|option| option.get_id().clone()).collect();
    let text = format!(
        "It also takes these options of `imgbuild build`: {}.\n\nFor more options, see: imgbuild help {SHARED}",
        names.join(", ")
    );
    grammar.mut_subcommand("run", |run| {
        let hide = |run: Command, id| run.mut_arg(id, |option| option.hide(true));
        ids.into_iter().fold(run, hide).after_help(text)
    })
}

/// Drops an option's long help and the descriptions of its values.
fn shorten_help(option: Arg) -> Arg {
    let option = option.long_help(None::<&str>).hide_env_values(true);
    let values = option.get_possible_values();
    if option.is_hide_possible_values_set() || values.iter().all(|value| value.get_help().is_none())
    {
        return option;
    }
    let values: Vec<&str> = values
        .iter()
        .filter(|value| !value.is_hide_set())
        .map(|value| value.get_name())
        .collect();
    let help = option.get_help().map(ToString::to_string);
    let help = format!("{} [{}]", help.unwrap_or_default(), values.join(", "));
    option.help(help).hide_possible_values(true)
}

#[cfg(test)]
mod tests {
    use super::{GROUPS, with_compact_help};
    use crate::cli::args::grammar;
    use clap::Command;

    #[test]
    fn command_groups_match_the_docs() {
        let page = include_str!("../../../../docs/commands.md");
        let mut grouped = Vec::new();
        for (group, commands) in GROUPS {
            let (_, section) = page.split_once(&format!("\n## {group}\n")).unwrap();
            let section = section.split("\n## ").next().unwrap();
            for command in commands {
                assert!(
                    section.contains(&format!("| `imgbuild {command}")),
                    "{command}"
                );
                grouped.push(*command);
            }
        }
        let grammar = grammar();
        let mut all: Vec<&str> = grammar.get_subcommands().map(Command::get_name).collect();
        all.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, all);
    }

    /// A screen is 50 lines of 100 characters. The command list must also fit in 80 columns.
    #[test]
    fn help_fits_on_one_screen() {
        fn paths(command: &Command, above: &[String], into: &mut Vec<Vec<String>>) {
            into.push(above.to_vec());
            for below in command
                .get_subcommands()
                .filter(|it| it.get_name() != super::SHARED)
            {
                let path = [above, &[below.get_name().to_owned()]].concat();
                paths(below, &path, into);
            }
        }
        let full = grammar();
        let grammar = with_compact_help(grammar()).term_width(100);
        let mut all = Vec::new();
        paths(&grammar, &["imgbuild".to_owned()], &mut all);
        assert!(all.len() > 33, "{}", all.len());
        for path in all {
            let asked = path.iter().cloned().chain(["--help".to_owned()]);
            let help = grammar.clone().try_get_matches_from(asked).unwrap_err();
            let help = help.to_string();
            assert!(help.lines().count() <= 50, "{path:?}:\n{help}");
            let command = path[1..]
                .iter()
                .fold(&full, |above, name| above.find_subcommand(name).unwrap());
            let named = command.get_opts().filter(|option| !option.is_hide_set());
            // The top-level page lists only commands, and global options are on the shared page.
            let is_top = path.len() == 1;
            for option in named.filter(|option| !is_top && !option.is_global_set()) {
                let name = option.get_long().unwrap();
                assert!(help.contains(&format!("--{name}")), "{path:?}: {name}");
            }
            assert!(
                !is_top || help.lines().all(|line| line.chars().count() <= 80),
                "{help}"
            );
        }
    }
}
