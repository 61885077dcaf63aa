//! Rewrites a command line into the one form that its command defines. This adds an omitted recipe,
//! converts between a node as an argument and `--node`, and accepts a recipe before or after a verb.
//!
//! A first argument that can be a recipe always is one, so no line that worked before changes.

use super::args::spellings::{
    EXTRA_WORDS, NODE_OPTION, erases_data, find_extra_option, find_node_argument, takes_recipe,
};
use clap::{Arg, Command};
use imgbuild_base::{AnyError, Failure};
use imgbuild_recipe::{FindRecipeError, RecipeOrigin, RecipeSource};
use std::ffi::OsString;
use std::ops::Range;
use std::path::Path;

/// Returns `words` in the form that clap parses. `grammar` must be built, and `dir` has the recipes.
pub(super) fn expand_shorthand(
    grammar: &Command,
    words: Vec<OsString>,
    dir: &Path,
) -> Vec<OsString> {
    let mut line = CommandLine {
        grammar,
        words,
        dir,
    };
    line.order_recipe_and_verb();
    line.add_recipe();
    line.convert_nodes();
    line.words
}

/// Explains why the recipe's name cannot be left out of `words`.
pub(super) fn explain_missing_recipe(
    grammar: &Command,
    words: &[OsString],
    dir: &Path,
) -> Option<String> {
    let line = CommandLine {
        grammar,
        words: words.to_vec(),
        dir,
    };
    let layout = line.scan_words();
    if !takes_recipe(layout.command) || line.starts_with_recipe(&layout) {
        return None;
    }
    let names: Vec<String> = list_own_recipes(dir)
        .into_iter()
        .map(|it| it.name)
        .collect();
    match &names[..] {
        [] => Some(
            "there is no recipe in this directory; `imgbuild recipes` lists the built-in ones"
                .to_owned(),
        ),
        [name] => line
            .is_erasing(&layout)
            .then(|| format!("this erases data, so name the recipe: {name}")),
        _ => Some(format!(
            "name one of the recipes in this directory: {}",
            names.join(", ")
        )),
    }
}

/// Fails if `word` is not a recipe, but a node of one in the working directory.
pub(super) fn reject_node_as_recipe(word: &str) -> Result<(), AnyError> {
    let dir = Path::new("");
    if imgbuild_recipe::find(word, dir).is_ok() {
        return Ok(());
    }
    let has_node = |source: &RecipeSource| {
        let nodes = source.load().map(|loaded| loaded.recipe.nodes);
        nodes.is_ok_and(|nodes| nodes.iter().any(|node| node.name.as_str() == word))
    };
    let owners = list_own_recipes(dir).into_iter().filter(has_node);
    let names: Vec<String> = owners.map(|source| source.name).collect();
    if names.is_empty() {
        return Ok(());
    }
    let error = Failure::Recipe.error(format!("{word} is a node, not a recipe"));
    let names = names.join(" or ");
    Err(error.hint(format!(
        "this erases data, so name the recipe first: {names}"
    )))
}

fn list_own_recipes(dir: &Path) -> Vec<RecipeSource> {
    let mut all = imgbuild_recipe::list(dir).unwrap_or_default();
    all.retain(|recipe| matches!(recipe.origin, RecipeOrigin::File(_)));
    // That list leaves out a file in `dir` that is not valid TOML, but it may be the one that is meant.
    let files = fs_err::read_dir(dir.join("."))
        .into_iter()
        .flatten()
        .flatten();
    for file in files.filter_map(|entry| entry.file_name().into_string().ok()) {
        if let Some(name) = file.strip_suffix(".toml")
            && !all.iter().any(|known| known.name == name)
            && let Ok(recipe) = imgbuild_recipe::find(&file, dir)
            && recipe
                .text
                .lines()
                .any(|line| line.starts_with("[[node]]") || line.starts_with("node = ["))
            && recipe.text.parse::<toml::Table>().is_err()
        {
            all.push(recipe);
        }
    }
    all
}

struct CommandLine<'a> {
    grammar: &'a Command,
    words: Vec<OsString>,
    dir: &'a Path,
}

/// The positions of a line's parts.
struct WordPositions<'a> {
    /// The deepest command that the line names, down to one that takes a recipe.
    command: &'a Command,
    command_at: usize,
    /// The arguments before `--`.
    arguments: Vec<usize>,
    /// Each option, with its values.
    options: Vec<(&'a Arg, Range<usize>)>,
}

impl<'a> CommandLine<'a> {
    fn word_at(&self, at: usize) -> &str {
        self.words
            .get(at)
            .and_then(|word| word.to_str())
            .unwrap_or_default()
    }

    fn scan_words(&self) -> WordPositions<'a> {
        let mut layout = WordPositions {
            command: self.grammar,
            command_at: 0,
            arguments: Vec::new(),
            options: Vec::new(),
        };
        let mut at = 1;
        while at < self.words.len() && self.word_at(at) != "--" {
            let (word, start) = (self.word_at(at), at);
            at += 1;
            if word.len() > 1 && word.starts_with('-') {
                let Some((option, max_values)) = find_option(layout.command, word) else {
                    continue;
                };
                let is_value = |at: &usize| {
                    option.is_allow_hyphen_values_set() || !self.word_at(*at).starts_with('-')
                };
                at += (at..self.words.len())
                    .take(max_values)
                    .take_while(is_value)
                    .count();
                layout.options.push((option, start..at));
                continue;
            }
            let may_descend = layout.arguments.is_empty() && !takes_recipe(layout.command);
            match layout.command.find_subcommand(word).filter(|_| may_descend) {
                Some(inner) => (layout.command, layout.command_at) = (inner, start),
                None => layout.arguments.push(start),
            }
        }
        layout
    }

    fn is_recipe(&self, word: &str) -> bool {
        !matches!(
            imgbuild_recipe::find(word, self.dir),
            Err(FindRecipeError::Unknown { .. })
        )
    }

    fn is_erasing(&self, layout: &WordPositions<'_>) -> bool {
        erases_data(layout.command, |word| {
            self.words.iter().any(|own| own == word)
        })
    }

    /// Whether the first argument is a recipe, or the path of a missing one.
    fn starts_with_recipe(&self, layout: &WordPositions<'_>) -> bool {
        let Some(word) = layout.arguments.first().map(|at| self.word_at(*at)) else {
            return false;
        };
        // `find` takes any file for a recipe, but the next argument may be a file as well.
        let second = layout.command.get_positionals().nth(1);
        let may_be_file =
            layout.arguments.len() == 1 && second.is_some_and(|it| it.get_id() == "file");
        let is_found = || imgbuild_recipe::find(word, self.dir).is_ok();
        word.ends_with(".toml")
            || if may_be_file {
                is_found()
            } else {
                self.is_recipe(word)
            }
    }

    /// Accepts `secret NAME show` like `secret show NAME`, and `member add NAME` like `member NAME add`.
    fn order_recipe_and_verb(&mut self) {
        let layout = self.scan_words();
        let (command, &[first, second, ..]) = (layout.command, &layout.arguments[..]) else {
            return;
        };
        let (one, other) = (self.word_at(first), self.word_at(second));
        let is_swapped = if takes_recipe(command) {
            let values = command
                .get_positionals()
                .nth(1)
                .map(Arg::get_possible_values);
            let is_value = values.iter().flatten().any(|verb| verb.matches(one, false));
            // In `pki client home`, the second word is the certificate's name.
            let is_command = command.find_subcommand(one).is_some() && layout.arguments.len() > 2;
            (is_value || is_command) && !self.is_recipe(one) && self.is_recipe(other)
        } else {
            layout.command_at > 0
                && command.find_subcommand(other).is_some_and(takes_recipe)
                && self.is_recipe(one)
        };
        if is_swapped {
            let word = self.words.remove(second);
            self.words.insert(layout.command_at + 1, word);
        }
    }

    /// Adds the directory's only recipe, if the line lacks one.
    fn add_recipe(&mut self) {
        let layout = self.scan_words();
        let command = layout.command;
        if !takes_recipe(command) || self.is_erasing(&layout) || self.starts_with_recipe(&layout) {
            return;
        }
        let Ok([recipe]) = <[RecipeSource; 1]>::try_from(list_own_recipes(self.dir)) else {
            return;
        };
        if let Some(word) = layout.arguments.first().map(|at| self.word_at(*at))
            && !fits_second_argument(command, &recipe, word)
        {
            return;
        }
        self.words.insert(layout.command_at + 1, recipe.name.into());
    }

    fn convert_nodes(&mut self) {
        let layout = self.scan_words();
        if let Some(option) = find_extra_option(layout.command) {
            let own = layout
                .command
                .get_positionals()
                .filter(|it| it.get_id() != EXTRA_WORDS && !it.is_last_set());
            for at in layout.arguments.iter().skip(own.count()) {
                let mut word = OsString::from(format!("--{}=", option.get_id()));
                word.push(&self.words[*at]);
                self.words[*at] = word;
            }
            return;
        }
        let has = |id: &'static str| {
            layout
                .options
                .iter()
                .filter(move |(it, _)| it.get_id() == id)
        };
        let given: Vec<_> = has(NODE_OPTION).collect();
        let before = find_node_argument(layout.command)
            .and_then(|at| layout.arguments.get(at.checked_sub(1)?));
        // clap reports all other cases.
        let ([(_, option)], Some(&before), None) =
            (&given[..], before, has("all").chain(has("image")).next())
        else {
            return;
        };
        let node = match self.word_at(option.start).split_once('=') {
            Some((_, node)) => node.into(),
            None if option.len() == 2 => self.words[option.start + 1].clone(),
            None => return,
        };
        self.words.insert(before + 1, node);
        let shift = usize::from(option.start > before);
        self.words.drain(option.start + shift..option.end + shift);
    }
}

/// Whether `word` makes more sense after the recipe than as a misspelt one.
fn fits_second_argument(command: &Command, recipe: &RecipeSource, word: &str) -> bool {
    let Some(second) = command.get_positionals().nth(1) else {
        return command.find_subcommand(word).is_some();
    };
    if second.get_id() == EXTRA_WORDS || find_node_argument(command) == Some(1) {
        let name = word.rsplit('@').next().unwrap_or(word);
        // The command reports the errors of a recipe that does not load.
        let nodes = recipe.load().map(|loaded| loaded.recipe.nodes);
        return nodes.map_or(true, |nodes| {
            nodes.iter().any(|node| node.name.as_str() == name)
        });
    }
    let values = second.get_possible_values();
    if !values.is_empty() {
        return values.iter().any(|value| value.matches(word, false));
    }
    imgbuild_recipe::closest_match(word, [recipe.name.as_str()]).is_none()
}

/// Returns the option in `word`, and the number of following words that may be its values.
fn find_option<'c>(command: &'c Command, word: &str) -> Option<(&'c Arg, usize)> {
    let max_values = |option: &Arg| option.get_num_args().map_or(0, |range| range.max_values());
    let (option, has_value) = match word.strip_prefix("--") {
        Some(long) => {
            let name = long.split('=').next()?;
            let is_it = |option: &&Arg| option.get_long() == Some(name);
            (command.get_arguments().find(is_it)?, long.contains('='))
        }
        // In `-qj2` and `-qj 2`, the first letter that takes a value ends the flags.
        None => word.char_indices().skip(1).find_map(|(at, letter)| {
            let is_it = |option: &&Arg| option.get_short() == Some(letter);
            let option = command
                .get_arguments()
                .find(is_it)
                .filter(|it| max_values(it) > 0)?;
            Some((option, at + letter.len_utf8() < word.len()))
        })?,
    };
    let is_complete = has_value || option.is_require_equals_set();
    Some((option, if is_complete { 0 } else { max_values(option) }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::grammar;

    /// A directory with these recipes, which have the nodes a and b.
    struct Site(tempfile::TempDir, Command);

    impl Site {
        fn with_recipes(names: &[&str]) -> Self {
            let dir = tempfile::tempdir().unwrap();
            for name in names {
                let text = format!(
                    "cluster.name = '{name}'\nimage.board = 'vm'\nnetwork.subnet = '10.0.0.0/24'\n\
                     node = [{{ name = 'a', address = '10.0.0.5' }}, {{ name = 'b', address = '10.0.0.6' }}]"
                );
                fs_err::write(dir.path().join(format!("{name}.toml")), text).unwrap();
            }
            let mut grammar = grammar();
            grammar.build();
            Self(dir, grammar)
        }

        /// Returns the expanded line, or `None` if clap rejects it.
        fn expand_line(&self, line: &str) -> Option<String> {
            let words = ["imgbuild"]
                .into_iter()
                .chain(line.split(' '))
                .map(OsString::from);
            let words = expand_shorthand(&self.1, words.collect(), self.0.path());
            self.1.clone().try_get_matches_from(&words).ok()?;
            Some(words[1..].join(" ".as_ref()).into_string().unwrap())
        }

        #[track_caller]
        fn assert_expands(&self, cases: &[(&str, &str)]) {
            for (line, expanded) in cases {
                assert_eq!(self.expand_line(line).as_deref(), Some(*expanded), "{line}");
            }
        }
    }

    #[test]
    fn node_is_an_argument_or_an_option() {
        let site = Site::with_recipes(&["home", "work"]);
        site.assert_expands(&[
            ("build home a b", "build home --node=a --node=b"),
            ("deploy -o a home -y b", "deploy -o a home -y --node=b"),
            (
                "run home a --attach console a",
                "run home --node=a --attach console a",
            ),
            ("why home disk:a a", "why home disk:a --node=a"),
            ("show home a --file x", "show home --node=a --file x"),
            ("secret show home x a", "secret show home x --node=a"),
            ("init new -y", "init --name=new -y"),
            ("reboot --node a home -y", "reboot home a -y"),
            ("shutdown home --node=a", "shutdown home a"),
            ("logs home etcd -n 5 --node a", "logs home a etcd -n 5"),
            (
                "ssh home --node a -- ls --node b",
                "ssh home a -- ls --node b",
            ),
            ("flash home card --node a", "flash home a card"),
            ("install home root@x --node a", "install home a root@x"),
            ("member home --node a add", "member home add a"),
            ("node-layer home --node a", "node-layer home a"),
            ("secret state-key home --node a", "secret state-key home a"),
            ("etcdctl home get --node a", "etcdctl home get --node a"),
        ]);
        for line in [
            "reboot home a --node b",
            "reboot home --node a --node b",
            "logs home --node a --node b",
            "flash home --all --node a",
            "flash --node a",
            "shutdown home --node a --confirm home",
        ] {
            assert_eq!(site.expand_line(line), None, "{line}");
        }
    }

    #[test]
    fn recipe_comes_before_or_after_a_verb() {
        Site::with_recipes(&["home", "work"]).assert_expands(&[
            ("secret home show x", "secret show home x"),
            ("member add home a", "member home add a"),
            ("updates pause home", "updates home pause"),
            ("pki client home me", "pki home client me"),
        ]);
    }

    #[test]
    fn only_recipe_may_be_omitted() {
        Site::with_recipes(&["home"]).assert_expands(&[
            ("build", "build home"),
            ("--store s -q check", "--store s -q check home"),
            ("lock --update x y", "lock home --update x y"),
            ("deploy a", "deploy home --node=a"),
            ("reboot --node a", "reboot home a"),
            ("logs a etcd", "logs home a etcd"),
            ("ssh me@b", "ssh home me@b"),
            ("etcdctl get x", "etcdctl home get x"),
            ("snapshot x.db", "snapshot home x.db"),
            ("upgrade 3.6.16", "upgrade home 3.6.16"),
            ("updates pause", "updates home pause"),
            ("member add b", "member home add b"),
            ("pki client home", "pki home client home"),
            ("secret pin", "secret pin home"),
            // Other recipes, misspelt ones and files stay what they were.
            ("build vm-3node", "build vm-3node"),
            ("reboot hoem", "reboot hoem"),
            ("etcdctl homer get x", "etcdctl homer get x"),
            ("secret fingerprint gone", "secret fingerprint gone"),
        ]);
        for names in [&[][..], &["home", "work"]] {
            assert_eq!(Site::with_recipes(names).expand_line("build"), None);
        }
    }

    #[test]
    fn commands_that_erase_data_need_the_recipe() {
        let site = Site::with_recipes(&["home"]);
        for line in [
            "flash a card",
            "install a root@x",
            "restore x.db",
            "restore --from-survivor",
            "member remove a",
            "member replace a",
            "defrag --compact",
            "etcdctl del x",
        ] {
            let expanded = site.expand_line(line).unwrap_or_default();
            assert!(!expanded.contains("home"), "{expanded}");
        }
    }

    #[test]
    fn yes_and_dry_run_are_spelt_alike_everywhere() {
        let site = Site::with_recipes(&[]);
        let top = site.1.get_subcommands();
        let all = top.flat_map(|command| command.get_subcommands().chain([command]));
        for option in all.flat_map(Command::get_arguments) {
            assert_eq!(
                option.get_long() == Some("yes"),
                option.get_short() == Some('y'),
                "{option}"
            );
            assert_eq!(
                option.get_id() == "dry_run",
                option.get_long() == Some("dry-run"),
                "{option}"
            );
        }
    }
}
