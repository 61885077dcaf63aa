//! Declares the spellings that all commands share, for help, completions and manual pages: a node as
//! an argument or with `--node`, and an optional recipe. `cli::shorthand` rewrites them into the one
//! form that a command's own arguments define.

use super::complete;
use clap::{Arg, ArgAction, Command};

/// The ID of `--node` in a command that defines its node as an argument.
pub(crate) const NODE_OPTION: &str = "node_option";

/// The ID of the arguments that stand for an option.
pub(crate) const EXTRA_WORDS: &str = "extra_words";

/// Commands that erase data, and so need the recipe's name. With words, only these make it so.
const ERASING: [(&str, &[&str]); 6] = [
    ("flash", &[]),
    ("install", &[]),
    ("restore", &[]),
    ("member", &["remove", "replace"]),
    ("defrag", &["--compact"]),
    (
        "etcdctl",
        &["del", "delete", "remove", "revoke", "compaction", "txn"],
    ),
];

/// Whether a command erases data if its line has the words for which `has` is true.
pub(crate) fn erases_data(command: &Command, has: impl Fn(&str) -> bool) -> bool {
    ERASING.iter().any(|(name, words)| {
        *name == command.get_name() && (words.is_empty() || words.iter().any(|word| has(word)))
    })
}

/// Whether the first argument of a command is a recipe.
pub(crate) fn takes_recipe(command: &Command) -> bool {
    let first = command.get_positionals().next();
    first.is_some_and(|first| first.get_id() == "name" || first.get_id() == "what")
}

/// Returns the position of the argument that names a node.
pub(crate) fn find_node_argument(command: &Command) -> Option<usize> {
    if command.get_name() == "flash" {
        return Some(1);
    }
    let mut own = command
        .get_positionals()
        .filter(|it| it.get_id() != EXTRA_WORDS);
    own.position(|argument| value_placeholder(argument).ends_with("NODE"))
}

/// Returns the option that arguments after the command's own stand for.
pub(crate) fn find_extra_option(command: &Command) -> Option<&Arg> {
    let id = match command.get_name() {
        "init" => "name",
        _ if takes_recipe(command) => "node",
        _ => return None,
    };
    command
        .get_arguments()
        .find(|it| it.get_id() == id && !it.is_positional())
}

fn value_placeholder(argument: &Arg) -> String {
    match argument.get_value_names() {
        Some([name, ..]) => name.to_string(),
        _ => argument.get_id().as_str().to_uppercase(),
    }
}

pub(super) fn declare_spellings(grammar: Command) -> Command {
    declare_below(grammar, "imgbuild")
}

fn declare_below(parent: Command, path: &str) -> Command {
    parent.mut_subcommands(|command| {
        let path = format!("{path} {}", command.get_name());
        declare_below(declare_optional_recipe(declare_node(command), &path), &path)
    })
}

fn declare_node(command: Command) -> Command {
    if find_node_argument(&command).is_some() {
        let is_flash = command.get_name() == "flash";
        let option = Arg::new(NODE_OPTION)
            .long("node")
            .value_name("NODE")
            .help("The node, instead of the argument")
            .add(complete::nodes());
        return command.arg(if is_flash {
            option.requires("what").conflicts_with_all(["all", "image"])
        } else {
            option
        });
    }
    let Some(option) = find_extra_option(&command) else {
        return command;
    };
    // Only words after `--` are not rewritten, and no command reads them from here.
    let refuse = |_: &str| Err::<String, _>("pass it without `--`");
    let words = Arg::new(EXTRA_WORDS)
        .help(format!("As --{}", option.get_id()))
        .value_parser(refuse);
    let words = match option.get_action() {
        _ if option.get_id() == "name" => words.value_name("NAME"),
        ArgAction::Append => words
            .value_name("NODE")
            .action(ArgAction::Append)
            .add(complete::nodes()),
        _ => words.value_name("NODE").add(complete::nodes()),
    };
    let last = command.get_positionals().find(|it| it.is_last_set());
    match last.map(|it| it.get_id().to_string()) {
        // `mut_arg` moves it to the end.
        Some(last) => command.arg(words).mut_arg(last, |it| it),
        None => command.arg(words),
    }
}

/// clap cannot have an optional argument before a required one, so only the usage line shows it.
fn declare_optional_recipe(command: Command, path: &str) -> Command {
    if !takes_recipe(&command) || erases_data(&command, |_| false) {
        return command;
    }
    let describe = |(at, argument): (usize, &Arg)| {
        let name = value_placeholder(argument);
        let dots = if matches!(argument.get_action(), ArgAction::Append) {
            "..."
        } else {
            ""
        };
        match (argument.is_last_set(), at > 0 && argument.is_required_set()) {
            (true, _) => format!(" [-- <{name}>{dots}]"),
            (false, true) => format!(" <{name}>{dots}"),
            (false, false) => format!(" [{name}]{dots}"),
        }
    };
    let arguments: String = command
        .get_positionals()
        .enumerate()
        .map(describe)
        .collect();
    let more = if command.has_subcommands() {
        " [COMMAND]"
    } else {
        ""
    };
    command.override_usage(format!("{path} [OPTIONS]{arguments}{more}"))
}
