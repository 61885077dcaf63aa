//! Shell completion for recipe names, and for the nodes of the recipe that is already on the
//! command line.
//!
//! The script from `imgbuild completions` calls back into the program with the words typed so far,
//! signalled by an environment variable. Completions therefore always match the current binary and
//! directory.

use super::machine::ImitatedMachine;
use clap::{ArgMatches, Command};
use clap_complete::CompleteEnv;
use clap_complete::engine::{
    ArgValueCompleter, CompletionCandidate, PathCompleter, ValueCompleter,
};
use clap_complete::env::Shells;
use std::ffi::{OsStr, OsString};
use std::io;
use std::path::Path;
use std::sync::OnceLock;

/// The environment variable that the script sets when it calls back.
const VARIABLE: &str = "IMGBUILD_COMPLETE";

/// The program name that the script looks up in PATH.
const PROGRAM: &str = "imgbuild";

/// Builds the clap command to complete against.
type CommandFactoryFn = fn() -> Command;

/// Set before completion starts. The option definitions refer to the completers here, which in turn
/// need to parse the whole command line.
static COMMAND: OnceLock<CommandFactoryFn> = OnceLock::new();

/// Prints completions and exits if the program was invoked by a completion script.
pub(crate) fn answer_if_requested(command: CommandFactoryFn) {
    COMMAND.get_or_init(|| command);
    CompleteEnv::with_factory(command)
        .var(VARIABLE)
        .completer(PROGRAM)
        .complete();
}

/// Returns the completion script for `shell`.
pub(crate) fn script(shell: clap_complete::Shell) -> io::Result<String> {
    let name = shell.to_string();
    let unknown = || io::Error::other(format!("{name} is not supported"));
    let shells = Shells::builtins();
    let completer = shells.completer(&name).ok_or_else(unknown)?;
    let mut script = Vec::new();
    completer.write_registration(VARIABLE, PROGRAM, PROGRAM, PROGRAM, &mut script)?;
    String::from_utf8(script).map_err(io::Error::other)
}

/// Completes a recipe name or file path.
pub(super) fn recipes() -> ArgValueCompleter {
    ArgValueCompleter::new(offered_recipes)
}

/// Completes a node's name.
pub(super) fn nodes() -> ArgValueCompleter {
    ArgValueCompleter::new(offered_nodes)
}

/// Completes a node's name, optionally after `USER@`.
pub(super) fn logins() -> ArgValueCompleter {
    nodes_after('@')
}

/// Completes a node's name, optionally after `LOCAL:`.
pub(super) fn forwards() -> ArgValueCompleter {
    nodes_after(':')
}

fn nodes_after(separator: char) -> ArgValueCompleter {
    ArgValueCompleter::new(move |current: &OsStr| {
        let text = current.to_string_lossy();
        let (prefix, node) = text.split_at(text.find(separator).map_or(0, |at| at + 1));
        let nodes = offered_nodes(OsStr::new(node)).into_iter();
        nodes
            .map(|node| node.add_prefix(prefix))
            .collect::<Vec<_>>()
    })
}

/// Completes a machine kind for `run`, optionally after `NODE=`.
pub(super) fn machines() -> ArgValueCompleter {
    ArgValueCompleter::new(|current: &OsStr| {
        let text = current.to_string_lossy();
        let node = text
            .split_once('=')
            .map_or_default(|(node, _)| format!("{node}="));
        let named = ImitatedMachine::names_and_descriptions().map(|(name, about)| {
            CompletionCandidate::new(format!("{node}{name}")).help(Some(about.into()))
        });
        filter_by_prefix(current, named)
    })
}

/// Completes a recipe, then one of its nodes, then a file.
pub(super) fn recipe_node_device() -> ArgValueCompleter {
    ArgValueCompleter::new(|current: &OsStr| match flash_arg_count(typed_words()) {
        0 | 1 => offered_recipes(current),
        2 => offered_nodes(current),
        _ => PathCompleter::any().complete(current),
    })
}

/// Counts the positional arguments of `flash`, including the one being completed.
fn flash_arg_count(words: Vec<OsString>) -> usize {
    let matches = parse_partial(words);
    let flash = matches.as_ref().and_then(|matches| matches.subcommand());
    flash
        .and_then(|(_, flash)| flash.try_get_many::<String>("what").ok().flatten())
        .map_or(0, Iterator::count)
}

fn offered_recipes(current: &OsStr) -> Vec<CompletionCandidate> {
    let names = imgbuild_recipe::list(Path::new("")).unwrap_or_default();
    let named = names.iter().map(|source| {
        CompletionCandidate::new(&source.name).help(Some(source.summary().to_owned().into()))
    });
    let mut offered = filter_by_prefix(current, named);
    if offered.is_empty() {
        let toml = |path: &Path| path.extension().is_some_and(|end| end == "toml");
        let paths = PathCompleter::any().filter(move |path| path.is_dir() || toml(path));
        offered = paths.complete(current);
    }
    offered
}

fn offered_nodes(current: &OsStr) -> Vec<CompletionCandidate> {
    let nodes = named_recipe(typed_words())
        .and_then(|name| imgbuild_recipe::find(&name, Path::new("")).ok())
        .and_then(|source| source.load().ok())
        .map_or_default(|settled| settled.recipe.nodes);
    let named = nodes.iter().map(|node| {
        CompletionCandidate::new(node.name.as_str()).help(Some(node.address.to_string().into()))
    });
    filter_by_prefix(current, named)
}

fn filter_by_prefix(
    current: &OsStr,
    all: impl Iterator<Item = CompletionCandidate>,
) -> Vec<CompletionCandidate> {
    let current = current.as_encoded_bytes();
    let fits = |one: &CompletionCandidate| one.get_value().as_encoded_bytes().starts_with(current);
    all.filter(fits).collect()
}

/// Returns the words that the shell passes after `--`, dropping each `=` that bash splits into a
/// separate word.
fn typed_words() -> Vec<OsString> {
    std::env::args_os()
        .skip_while(|word| word != "--")
        .skip(1)
        .filter(|word| word != "=")
        .collect()
}

/// Parses an incomplete command line, ignoring errors.
fn parse_partial(words: Vec<OsString>) -> Option<ArgMatches> {
    let command = COMMAND.get()?();
    command.ignore_errors(true).try_get_matches_from(words).ok()
}

/// Returns the recipe named on an incomplete command line.
fn named_recipe(words: Vec<OsString>) -> Option<String> {
    find_recipe_argument(&parse_partial(words)?)
}

/// Finds the recipe in `--recipe` or the subcommand's NAME, which for `flash` is the first
/// positional argument.
fn find_recipe_argument(matches: &ArgMatches) -> Option<String> {
    let given = |id: &str| matches.try_get_one::<String>(id).ok().flatten();
    ["name", "recipe", "what"]
        .into_iter()
        .find_map(given)
        .cloned()
        .or_else(|| find_recipe_argument(matches.subcommand()?.1))
}

#[cfg(test)]
mod tests {
    use super::super::Cli;
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn finds_recipe_on_an_incomplete_line() {
        COMMAND.get_or_init(|| Cli::command);
        let named = |line: &str| named_recipe(line.split(' ').map(OsString::from).collect());
        let some = |name: &str| Some(name.to_owned());
        assert_eq!(named("imgbuild build vm-3node --node "), some("vm-3node"));
        assert_eq!(
            named("imgbuild --recipe pi-2node --node "),
            some("pi-2node")
        );
        assert_eq!(named("imgbuild -r pi-2node --node con"), some("pi-2node"));
        assert_eq!(
            named("imgbuild run vm-3node --powered-off "),
            some("vm-3node")
        );
        assert_eq!(named("imgbuild build --node "), None);
        assert_eq!(named("imgbuild flash vm-3node et"), some("vm-3node"));
    }

    #[test]
    fn counts_positional_arguments_of_flash() {
        COMMAND.get_or_init(|| Cli::command);
        let count = |line: &str| flash_arg_count(line.split(' ').map(OsString::from).collect());
        assert_eq!(count("imgbuild flash vm-"), 1);
        assert_eq!(count("imgbuild flash --yes vm-3node "), 2);
        assert_eq!(count("imgbuild flash vm-3node etcd-0 /dev/s"), 3);
    }
}
