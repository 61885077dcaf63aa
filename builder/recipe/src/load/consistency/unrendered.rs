//! Finds Jinja tags in texts that are not templates.

use crate::find_secret_tag;
use crate::print::join_key;
use crate::resolved::{ContentSource, Recipe, Warning};
use crate::values::{Var, Vars};
use regex::Regex;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::LazyLock;

/// A tag that uses one of imgbuild's variables. The templates of other programs, with
/// `{{ $labels.node }}`, `{{node}}` or `${{ vars.NAME }}`, do not match.
static TAG: LazyLock<Regex> = LazyLock::new(|| {
    let start = r"(?:^|[^$])\{[{%](?:[^{}]*?[\s(\[,~+=-])??";
    let table = r"((?:node|cluster|etcd|vars|secret|public_key|pki|file)(?:\.[A-Za-z0-9_]+|\[))";
    let list = r"(nodes|members)\s*(?:[\[|]|if\s|-?%\})";
    Regex::new(&format!("{start}(?:{table}|{list})")).expect("a valid pattern")
});

/// Returns the `{{ … }}` in a command that use imgbuild's variables. Others are meant for the command,
/// as in `docker inspect -f '{{.State}}'`.
pub fn find_expressions(command: &str) -> Vec<Range<usize>> {
    let starts = command.match_indices("{{").map(|(start, _)| start);
    let ranges = starts.filter_map(|start| Some(start..start + command[start..].find("}}")? + 2));
    let is_ours = |range: &Range<usize>| {
        let text = &command[range.clone()];
        !command[..range.start].ends_with('$') && !text[2..].contains("{{") && TAG.is_match(text)
    };
    ranges.filter(is_ours).collect()
}

/// Texts, each after the description of its place.
type LabelledTexts<'r> = BTreeSet<(String, &'r str)>;

pub(super) fn check(recipe: &Recipe) -> Vec<Warning> {
    let mut texts = LabelledTexts::new();
    add_vars(&mut texts, "vars", &recipe.vars);
    for system in recipe.nodes.iter().map(|node| &node.system) {
        add_vars(&mut texts, "vars", &system.vars);
        for file in &system.files {
            add_content(&mut texts, &file.path.absolute(), file.content.data());
        }
        for unit in &system.units {
            add_content(&mut texts, unit.name.as_str(), unit.action.content());
        }
    }
    for file in &recipe.admin_files {
        add_content(
            &mut texts,
            &format!("admin/{}", file.path),
            Some(&file.content),
        );
    }
    // Most recipes never need the pattern to be compiled.
    texts.retain(|(_, text)| text.contains("{{") || text.contains("{%"));
    // Those are errors.
    texts.retain(|(_, text)| find_secret_tag(text).is_none());
    let warnings = texts.into_iter().filter_map(|(place, text)| {
        let (_, [name]) = TAG.captures(text)?.extract();
        let name = name.trim_end_matches('[').to_owned();
        Some(Warning::UnrenderedTag { place, name })
    });
    warnings.collect()
}

fn add_content<'r>(texts: &mut LabelledTexts<'r>, name: &str, content: Option<&'r ContentSource>) {
    if let Some(ContentSource::Text(text)) = content {
        texts.insert((format!("the `content` of {name}"), text));
    }
}

fn add_vars<'r>(texts: &mut LabelledTexts<'r>, path: &str, vars: &'r Vars) {
    for (name, var) in vars.iter() {
        add_var(texts, &join_key(path, name), var);
    }
}

fn add_var<'r>(texts: &mut LabelledTexts<'r>, path: &str, var: &'r Var) {
    match var {
        Var::Text(text) => {
            texts.insert((format!("`{path}`"), text));
        }
        Var::List(items) => items.iter().for_each(|item| add_var(texts, path, item)),
        Var::Table(vars) => add_vars(texts, path, vars),
        Var::Flag(_) | Var::Integer(_) | Var::Float(_) => {}
    }
}
