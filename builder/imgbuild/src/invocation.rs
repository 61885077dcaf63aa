//! Records how the program was invoked, and builds the follow-up commands that hints suggest.
//!
//! Messages refer to commands in minimal form, in backticks: `` `imgbuild lock` ``.
//! [`CliInvocation::expand_commands`] expands each into a line that can be pasted, with the program
//! and recipe as they were given and any of this run's location options that the command accepts.
//! Words are shell-quoted where necessary.

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use imgbuild_base::quoted;
use std::borrow::Cow;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// The clap IDs of options that specify locations. Follow-up commands need them too.
const PLACES: [&str; 9] = [
    "store",
    "mirror",
    "etcd_mirror",
    "keyring",
    "images",
    "secret",
    "identity",
    "ca_cert",
    "ca_key",
];

/// root's search path under Debian's sudo (`secure_path` in sudoers(5)).
const SUDO_PATH: [&str; 6] = [
    "/usr/local/sbin",
    "/usr/local/bin",
    "/usr/sbin",
    "/usr/bin",
    "/sbin",
    "/bin",
];

/// The command line of the current run.
#[derive(Clone, Debug)]
pub(crate) struct CliInvocation {
    grammar: Command,
    /// The program name as invoked.
    program: String,
    /// All arguments after the program name.
    arguments: String,
    /// The recipe argument, as given.
    recipe: Option<String>,
    /// The node argument, as given.
    node: Option<String>,
    /// The options from [`PLACES`] that were passed, each with its command-line text.
    places: Vec<(&'static str, String)>,
    /// Like `places`, for those set in the environment, which sudo does not pass on to root.
    inherited: Vec<(&'static str, String)>,
}

impl CliInvocation {
    /// Returns a placeholder for a command line that could not be parsed.
    pub(crate) fn unknown(grammar: Command) -> Self {
        Self {
            grammar,
            program: "imgbuild".to_owned(),
            arguments: String::new(),
            recipe: None,
            node: None,
            places: Vec::new(),
            inherited: Vec::new(),
        }
    }

    /// Records a parsed command line. `grammar` must already be built. `store` is the store set in
    /// the environment.
    pub(crate) fn new(
        grammar: Command,
        line: &[OsString],
        matches: &ArgMatches,
        store: Option<PathBuf>,
    ) -> Self {
        let words: Vec<String> = line.iter().map(quoted).collect();
        let mut run = Self {
            program: words.first().cloned().unwrap_or_default(),
            arguments: words.get(1..).unwrap_or_default().join(" "),
            inherited: Vec::from_iter(store.map(|it| ("store", format!("--store {}", quoted(it))))),
            ..Self::unknown(grammar)
        };
        let mut command = Some((run.grammar.clone(), matches));
        while let Some((grammar, matches)) = command {
            run.record_arguments(&grammar, matches);
            command = matches.subcommand().and_then(|(name, matches)| {
                let inner = grammar.find_subcommand(name)?;
                Some((inner.clone(), matches))
            });
        }
        run
    }

    /// Returns a copy that refers to a different recipe.
    pub(crate) fn with_recipe(&self, name: &str) -> Self {
        Self {
            recipe: Some(name.to_owned()),
            ..self.clone()
        }
    }

    /// Returns a copy for the commands that `status` advises. They call the program `imgbuild`, as the rest
    /// of its report does, and act on the cluster of the output directory `out`.
    pub(crate) fn for_verdict(&self, out: Option<&Path>) -> Self {
        let mut places = self.places.clone();
        if let Some(out) = out {
            places.extend(["images", "out"].map(|id| (id, format!("--out {}", quoted(out)))));
        }
        Self {
            program: "imgbuild".to_owned(),
            places,
            ..self.clone()
        }
    }

    /// Records the arguments at one subcommand level.
    fn record_arguments(&mut self, grammar: &Command, matches: &ArgMatches) {
        let words = |id: &str| -> Vec<String> {
            let values = matches.try_get_many::<String>(id).ok().flatten();
            values.into_iter().flatten().cloned().collect()
        };
        let named = ["recipe", "name", "what"].map(words).concat();
        if let Some(recipe) = named.first() {
            self.recipe = Some(recipe.clone());
        }
        // With `flash --all`, the second argument is the device.
        let all = matches.try_get_one::<bool>("all").ok().flatten();
        let second = words("what").get(1).cloned().filter(|_| all != Some(&true));
        if let Some(node) = second.or(words("node").first().cloned()) {
            self.node = Some(node);
        }
        for argument in grammar.get_arguments() {
            let id = argument.get_id().as_str();
            // A restore keeps its record and its copies there, which the next one must find.
            let own = (grammar.get_name() == "restore").then_some("out");
            let place = PLACES.into_iter().chain(own).find(|place| *place == id);
            let (Some(place), Some(long)) = (place, argument.get_long()) else {
                continue;
            };
            let places = match matches.value_source(id) {
                Some(ValueSource::CommandLine) => &mut self.places,
                Some(ValueSource::EnvVariable) if id == "identity" => &mut self.inherited,
                _ => continue,
            };
            let values = matches
                .get_raw(id)
                .into_iter()
                .flatten()
                .map(|value| format!("--{long} {}", quoted(value)));
            places.retain(|(known, _)| *known != place);
            let words = values.collect::<Vec<_>>().join(" ");
            places.push((place, words));
        }
    }

    /// Expands every backticked command in `text`.
    pub(crate) fn expand_commands(&self, text: &str) -> String {
        text.split('`')
            .enumerate()
            .map(|(at, part)| {
                let of_root = part.strip_prefix("sudo imgbuild ");
                match (part.strip_prefix("imgbuild "), of_root) {
                    _ if at % 2 == 0 => Cow::Borrowed(part),
                    (Some(words), _) => Cow::Owned(self.follow_up_command(words)),
                    (_, Some(words)) => Cow::Owned(self.command_as_root(words)),
                    (None, None) => Cow::Borrowed(part),
                }
            })
            .collect::<Vec<_>>()
            .join("`")
    }

    /// Builds a shell command line for a follow-up command. `words` follow the program name. NAME
    /// and NODE are replaced with this run's values, and ARGUMENTS on its own expands to all of
    /// this run's arguments.
    pub(crate) fn follow_up_command(&self, words: &str) -> String {
        self.command_line(&self.program, words, &self.places)
    }

    /// Like `follow_up_command`, for a command that must run as root.
    pub(crate) fn command_as_root(&self, words: &str) -> String {
        if rustix::process::geteuid().is_root() {
            return self.follow_up_command(words);
        }
        let mut places = self.places.clone();
        let is_passed = |id: &str| self.places.iter().any(|(known, _)| *known == id);
        places.extend(self.inherited.iter().filter(|it| !is_passed(it.0)).cloned());
        let program = match std::env::current_exe() {
            Ok(path) => program_for_root(&path),
            Err(_) => self.program.clone(),
        };
        self.command_line(&format!("sudo {program}"), words, &places)
    }

    fn command_line(&self, program: &str, words: &str, places: &[(&str, String)]) -> String {
        if words == "ARGUMENTS" {
            let known = |option: &str| self.places.iter().any(|(known, _)| *known == option);
            let more = places
                .iter()
                .filter(|(option, _)| !known(option))
                .map(|(_, words)| format!(" {words}"));
            return format!("{program} {}{}", self.arguments, more.collect::<String>());
        }
        let takes = |command: &Command, id: &str| {
            let mut arguments = command.get_arguments();
            arguments.any(|argument| {
                let is_unused = argument.is_hide_set() && argument.is_global_set();
                argument.get_id() == id && !is_unused
            })
        };
        let mut line = vec![program.to_owned()];
        let mut words = words.split_whitespace().peekable();
        let mut command = &self.grammar;
        while let Some(inner) = words.peek().and_then(|word| command.find_subcommand(word)) {
            line.extend(words.next().map(str::to_owned));
            command = inner;
        }
        let mut places: Vec<String> = places
            .iter()
            .filter(|(id, _)| takes(command, id))
            .map(|(_, words)| words.clone())
            .collect();
        let mut positionals = command.get_positionals();
        let has_separator = words.clone().any(|word| word == "--");
        if has_separator || positionals.any(Arg::is_trailing_var_arg_set) {
            // Trailing arguments belong to another program, so the options must come first.
            line.append(&mut places);
        }
        let recipe = self.recipe.as_ref().map(quoted);
        let given: Vec<&str> = words.collect();
        let wants_recipe = command
            .get_positionals()
            .any(|argument| argument.get_id() == "name");
        if let Some(recipe) = &recipe
            && wants_recipe
            && given.iter().all(|word| word.starts_with('-'))
        {
            line.push(recipe.clone());
        }
        line.extend(given.iter().map(|word| match (*word, &recipe, &self.node) {
            ("NAME", Some(recipe), _) => recipe.clone(),
            ("NODE", _, Some(node)) => quoted(node),
            (word, ..) => word.to_owned(),
        }));
        line.append(&mut places);
        line.join(" ")
    }
}

/// Returns the program's bare name if it is on root's search path, otherwise its full path.
fn program_for_root(path: &Path) -> String {
    let found = path
        .parent()
        .is_some_and(|dir| SUDO_PATH.iter().any(|known| dir == Path::new(known)));
    match (found, path.file_name()) {
        (true, Some(name)) => quoted(name),
        _ => quoted(path),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uses_full_path_outside_the_sudo_search_path() {
        let of = |path: &str| program_for_root(Path::new(path));
        assert_eq!(of("/usr/bin/imgbuild"), "imgbuild");
        assert_eq!(of("/home/a b/bin/imgbuild"), "'/home/a b/bin/imgbuild'");
    }
}
