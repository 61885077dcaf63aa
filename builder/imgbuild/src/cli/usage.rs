//! Parses the command line, and reports errors as text or JSON.

use super::args::{Cli, grammar, private_files};
use super::help;
use super::shorthand::{expand_shorthand, explain_missing_recipe};
use crate::failure;
use crate::invocation::CliInvocation;
use crate::messages::{Message, work};
use crate::terminal::{ColorMode, OutputStyle, Terminal};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{ArgMatches, ColorChoice, FromArgMatches, ValueEnum};
use imgbuild_base::{Failure, credentials, quoted};
use imgbuild_recipe::RecipeOrigin;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Commands of other tools, each with its equivalent.
const SYNONYMS: [(&str, &str); 7] = [
    ("list", "recipes"),
    ("ls", "recipes"),
    ("version", "--version"),
    ("backup", "snapshot"),
    ("rollback", "deploy --rollback"),
    ("validate", "check"),
    ("new", "init"),
];

/// Parses the command line, including the program name. Prints any error or requested help and
/// returns its exit code.
pub(super) fn parse_or_report(args: Vec<OsString>) -> Result<(Cli, CliInvocation), ExitCode> {
    let style = output_style(&args);
    let color = match style.color {
        ColorMode::Auto => ColorChoice::Auto,
        ColorMode::Always => ColorChoice::Always,
        ColorMode::Never => ColorChoice::Never,
    };
    let args: Vec<OsString> = args.into_iter().map(expand_tilde).collect();
    let grammar = if help::is_wanted(&args) {
        help::with_compact_help(grammar())
    } else {
        grammar()
    };
    parse_arguments(grammar.color(color), args).map_err(|error| {
        let code = if error.use_stderr() {
            failure::exit_code(Failure::Usage)
        } else {
            0
        };
        let terminal =
            || Terminal::new(style, CliInvocation::unknown(super::args::grammar()), None);
        // Errors quote arguments, and the help quotes the environment.
        let original = error.render().to_string();
        let text = credentials::hide(&original);
        if style.json && code != 0 {
            terminal().print_json(&Message::Error(work::Error {
                exit_code: code,
                text: text.trim_end().to_owned(),
                hint: None,
            }));
        } else if text != original && code != 0 {
            terminal().print_rejection(&text);
        } else if text != original {
            terminal().print_result(&text);
        } else {
            // The pipe may be closed.
            let _ = error.print();
        }
        ExitCode::from(code)
    })
}

fn parse_arguments(
    mut grammar: clap::Command,
    args: Vec<OsString>,
) -> Result<(Cli, CliInvocation), clap::Error> {
    grammar.build();
    let args = expand_shorthand(&grammar, args, Path::new(""));
    let matches = grammar
        .try_get_matches_from_mut(&args)
        .map_err(|error| improve_error(error, &grammar, &args))?;
    if let Some(error) = find_misplaced_option(&mut grammar, &matches) {
        return Err(error);
    }
    let mut cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut grammar))?;
    cli.global.private_files = private_files(&matches);
    if cli.command.is_none() && cli.recipe.is_none() {
        let program = args.first().map_or_default(quoted);
        let text = suggest_first_steps(&program, Path::new(""));
        return Err(clap::Error::raw(ErrorKind::MissingRequiredArgument, text));
    }
    let invocation = CliInvocation::new(grammar, &args, &matches, store_from_environment());
    Ok((cli, invocation))
}

/// Returns an error if a non-global option precedes the command. Such options belong to the
/// implicit build that runs when there is no command.
fn find_misplaced_option(grammar: &mut clap::Command, matches: &ArgMatches) -> Option<clap::Error> {
    let (command, _) = matches.subcommand()?;
    let given = |id: &str| matches.value_source(id) == Some(ValueSource::CommandLine);
    // clap also reports options that a command shares with its subcommands as given at the top
    // level.
    let shared: Vec<&clap::Id> = grammar
        .find_subcommand(command)
        .into_iter()
        .flat_map(clap::Command::get_arguments)
        .filter(|option| option.is_global_set())
        .map(clap::Arg::get_id)
        .collect();
    let option = grammar
        .get_arguments()
        .filter(|option| !option.is_global_set() && !shared.contains(&option.get_id()))
        .find(|option| given(option.get_id().as_str()))?;
    let text = format!(
        "--{} must come after `{command}`, if that command supports it",
        option.get_long().unwrap_or_default()
    );
    Some(grammar.error(ErrorKind::ArgumentConflict, text))
}

/// Improves clap's errors: adds the usage for an invalid value, and suggests the full command for a
/// subcommand given at the top level.
fn improve_error(
    mut error: clap::Error,
    grammar: &clap::Command,
    args: &[OsString],
) -> clap::Error {
    if let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand) {
        let groups = grammar.get_subcommands();
        let meant: Vec<String> = groups
            .filter(|group| group.find_subcommand(name).is_some())
            .map(|group| format!("{} {name}", group.get_name()))
            .collect();
        if !meant.is_empty() {
            let meant = ContextValue::Strings(meant);
            error.insert(ContextKind::SuggestedSubcommand, meant);
        }
    }
    if let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand)
        && let Some((_, meant)) = SYNONYMS.iter().find(|(word, _)| word == name)
    {
        let meant = ContextValue::Strings(vec![(*meant).to_owned()]);
        error.insert(ContextKind::SuggestedSubcommand, meant);
    }
    // In `member replace NODE`, clap takes the verb for the recipe, and the node for the verb.
    if error.get(ContextKind::InvalidArg) == Some(&ContextValue::String("<CHANGE>".to_owned()))
        && explain_missing_recipe(grammar, args, Path::new("")).is_some()
    {
        error = clap::Error::new(ErrorKind::MissingRequiredArgument).with_cmd(grammar);
        let missing = ContextValue::Strings(vec!["<NAME>".to_owned()]);
        error.insert(ContextKind::InvalidArg, missing);
    }
    if error.kind() == ErrorKind::MissingRequiredArgument
        && let Some(tip) = explain_missing_recipe(grammar, args, Path::new(""))
    {
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![tip.into()]),
        );
    }
    // If a recipe is given instead of a command, suggest building it.
    if let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand)
        && error.get(ContextKind::SuggestedSubcommand).is_none()
        && imgbuild_recipe::find::find(name, Path::new("")).is_ok()
    {
        let meant = ContextValue::Strings(vec![format!("build {name}")]);
        error.insert(ContextKind::SuggestedSubcommand, meant);
    }
    // The tip "to pass '--x' as a value, use '-- --x'" never applies here.
    if let Some(ContextValue::StyledStrs(mut tips)) = error.remove(ContextKind::Suggested) {
        tips.retain(|tip| !tip.to_string().contains("as a value"));
        if !tips.is_empty() {
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
        }
    }
    if error.use_stderr() && error.get(ContextKind::Usage).is_none() {
        let usage = deepest_subcommand(grammar, args).render_usage();
        error.insert(ContextKind::Usage, ContextValue::StyledStr(usage));
    }
    error
}

/// Returns the deepest subcommand named in `args`.
fn deepest_subcommand(grammar: &clap::Command, args: &[OsString]) -> clap::Command {
    let mut command = grammar.clone();
    for word in args {
        if let Some(own) = command.find_subcommand(word).cloned() {
            command = own;
        }
    }
    command
}

/// Returns suggestions for an invocation in `dir` that has neither a recipe nor a command.
fn suggest_first_steps(program: &str, dir: &Path) -> String {
    let recipes = imgbuild_recipe::list(dir).unwrap_or_default();
    let own = recipes
        .iter()
        .find(|recipe| matches!(recipe.origin, RecipeOrigin::File(_)));
    let (head, build, name) = match own {
        Some(recipe) => (
            "no recipe or command was given",
            "build yours",
            &*recipe.name,
        ),
        None => (
            "no cluster was given, and there are no recipes here yet",
            "build an example",
            "vm-3node",
        ),
    };
    let lines = [
        ("write a recipe", "init".to_owned()),
        (build, format!("build {name}")),
        ("list all recipes", "recipes".to_owned()),
        ("everything else", "--help".to_owned()),
    ]
    .map(|(what, command)| format!("  {what:<17} {program} {command}\n"));
    format!("{head}\n\n{}", lines.concat())
}

/// Returns the store set by environment variables, which sudo would not pass on to root.
fn store_from_environment() -> Option<PathBuf> {
    let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
    let cache = || set("XDG_CACHE_HOME").map(|cache| PathBuf::from(cache).join("imgbuild"));
    set("IMGBUILD_STORE").map(PathBuf::from).or_else(cache)
}

/// Expands the `~` in `--option=~/file`, which shells leave alone.
fn expand_tilde(word: OsString) -> OsString {
    let expanded = || {
        let (option, path) = word.to_str()?.split_once("=~/")?;
        let home = std::env::home_dir().filter(|_| option.starts_with("--"))?;
        let mut expanded = OsString::from(format!("{option}="));
        expanded.push(home.join(path));
        Some(expanded)
    };
    expanded().unwrap_or(word)
}

/// Extracts the output style from a command line, even an invalid one.
fn output_style(args: &[OsString]) -> OutputStyle {
    let words: Vec<&str> = args
        .iter()
        .map(|word| OsStr::to_str(word).unwrap_or_default())
        .take_while(|word| *word != "--")
        .collect();
    let color = words.iter().enumerate().find_map(|(at, word)| {
        let value = match word.strip_prefix("--color")? {
            "" => words.get(at + 1)?,
            value => value.strip_prefix('=')?,
        };
        ColorMode::from_str(value, false).ok()
    });
    OutputStyle {
        quiet: false,
        json: words.contains(&"--json"),
        color: color.unwrap_or(ColorMode::Auto),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    #[test]
    fn invalid_command_line_still_sets_the_output_style() {
        let style = output_style(&words("imgbuild nonsense --color never --json"));
        assert!(style.json);
        assert_eq!(style.color, ColorMode::Never);
        assert_eq!(
            output_style(&words("imgbuild --color=always")).color,
            ColorMode::Always
        );
        let style = output_style(&words("imgbuild run x -- --json --color=never"));
        assert!(!style.json);
        assert_eq!(style.color, ColorMode::Auto);
    }

    #[test]
    fn requires_a_recipe_or_a_command() {
        let parsed = |line| parse_arguments(grammar(), words(line)).map_err(|error| error.kind());
        assert!(parsed("imgbuild -r x").is_ok() && parsed("imgbuild recipes").is_ok());
        let missing = Some(ErrorKind::MissingRequiredArgument);
        assert_eq!(parsed("imgbuild --json").err(), missing);
    }

    /// Global options may come before or after the command. Build options must come after it.
    #[test]
    fn only_global_options_may_precede_the_command() {
        let parsed = |line| parse_arguments(grammar(), words(line)).map_err(|error| error.kind());
        let (cli, _) = parsed("imgbuild --store s --quiet build x --jobs 2").unwrap();
        assert_eq!(cli.global.store.as_deref(), Some(Path::new("s")));
        assert!(cli.global.quiet && cli.global.jobs.is_some());
        assert!(parsed("imgbuild pki x --secret s").is_ok());
        let conflict = Some(ErrorKind::ArgumentConflict);
        for line in [
            "imgbuild --recipe x build y",
            "imgbuild --node a build y",
            "imgbuild --out o store gc",
        ] {
            assert_eq!(parsed(line).err(), conflict, "{line}");
        }
    }

    #[test]
    fn errors_include_usage_and_suggestions() {
        let message = |line| match parse_arguments(grammar(), words(line)) {
            Ok(_) => panic!("{line} is right"),
            Err(error) => error.render().to_string(),
        };
        for (line, has) in [
            ("imgbuild init --board pi5", "Usage: imgbuild init"),
            (
                "imgbuild store gc --older-than 30x",
                "Usage: imgbuild store gc",
            ),
            ("imgbuild verify x --key", "Usage: imgbuild verify"),
            ("imgbuild gc --older-than 30d", "store gc"),
            ("imgbuild vm-3node", "'build vm-3node'"),
            ("imgbuild list", "'recipes'"),
            ("imgbuild rollback", "'deploy --rollback'"),
            ("imgbuild logs", "there is no recipe in this directory"),
            ("imgbuild logs", "logs [OPTIONS] [NAME] <NODE> [UNIT]"),
        ] {
            let message = message(line);
            assert!(message.contains(has), "{line}: {message}");
        }
        let message = message("imgbuild flash vm-3node --nodes a");
        assert!(!message.contains("as a value"), "{message}");
    }

    #[test]
    fn bare_invocation_suggests_next_steps() {
        let dir = tempfile::tempdir().unwrap();
        let text = suggest_first_steps("bin/imgbuild", dir.path());
        assert!(text.contains("bin/imgbuild init\n"), "{text}");
        assert!(text.contains("bin/imgbuild build vm-3node\n"), "{text}");
        fs_err::create_dir(dir.path().join("recipes")).unwrap();
        fs_err::write(dir.path().join("recipes/home.toml"), "").unwrap();
        let text = suggest_first_steps("imgbuild", dir.path());
        assert!(text.contains("imgbuild build home\n"), "{text}");
    }

    /// Commands suggested in messages inherit the arguments of the current invocation.
    #[test]
    fn suggested_commands_inherit_current_options() {
        let told = |line: &[&str], text: &str| {
            let words = line.iter().map(OsString::from).collect();
            parse_arguments(grammar(), words)
                .unwrap()
                .1
                .expand_commands(text)
        };
        let build = [
            "./bin/imgbuild",
            "build",
            "my recipes/a.toml",
            "--out=o u t",
            "--store",
            "s",
            "--secret",
            "k",
            "--jobs=2",
        ];
        for (text, completed) in [
            (
                "`imgbuild lock`",
                "`./bin/imgbuild lock 'my recipes/a.toml' --secret k --store s`",
            ),
            (
                "`imgbuild lock --renew`",
                "`./bin/imgbuild lock 'my recipes/a.toml' --renew --secret k --store s`",
            ),
            ("`imgbuild store gc`", "`./bin/imgbuild store gc --store s`"),
            ("`imgbuild recipes`", "`./bin/imgbuild recipes`"),
            (
                "with `--store DIR`; imgbuild lock",
                "with `--store DIR`; imgbuild lock",
            ),
            (
                "run `imgbuild run NAME` now",
                "run `./bin/imgbuild run 'my recipes/a.toml' --out 'o u t' --secret k --store s` \
                 now",
            ),
        ] {
            assert_eq!(told(&build, text), completed);
        }
        let flash = [
            "imgbuild",
            "flash",
            "pi-2node",
            "controller-1",
            "--ca-cert=c",
        ];
        assert_eq!(
            told(&flash, "`imgbuild node-layer NAME NODE`"),
            "`imgbuild node-layer pi-2node controller-1 --ca-cert c`"
        );
    }

    /// Every command accepts all global options, but its help lists only those that it uses.
    #[test]
    fn help_lists_only_relevant_options() {
        let help = |command: &str| {
            let mut grammar = grammar();
            grammar.build();
            let found = grammar.find_subcommand_mut(command).unwrap();
            found.render_long_help().to_string()
        };
        for (command, has, lacks) in [
            ("flash", "--etcd-mirror", "--keyring"),
            ("renew", "--mirror", "--locked"),
            ("lock", "--keyring", "--ca-key"),
            ("show", "--format", "--new-secret"),
            ("graph", "--node", "--name-template"),
            ("logs", "--secret", "--ca-key"),
            ("recipes", "--json", "--store"),
            ("inspect", "--color", "--offline"),
            ("show", "--store", "--mirror"),
        ] {
            let help = help(command);
            assert!(help.contains(has) && !help.contains(lacks), "{help}");
        }
        assert!(parse_arguments(grammar(), words("imgbuild recipes --store x")).is_ok());
    }
}
