//! Finds the variables that no template reads, which are usually misspelt.
//!
//! This searches the templates' text instead of rendering them, so that a variable in a branch
//! that is not taken today still counts as read.

use imgbuild_recipe::resolved::Warning;
use imgbuild_recipe::values::{SourcePath, Vars};
use imgbuild_recipe::{Recipe, closest_match};
use std::collections::BTreeSet;

/// Methods of a table that can reach any of its entries.
const TABLE_METHODS: [&str; 4] = ["get", "items", "keys", "values"];

/// Returns a warning for each top-level variable that no template names. There are none if a
/// template cannot be read, or uses `vars` as a whole.
pub fn find_unread_vars(
    recipe: &Recipe,
    read: &dyn Fn(&SourcePath) -> Option<Vec<u8>>,
) -> Vec<Warning> {
    let of_nodes = recipe.nodes.iter().map(|node| &node.system.vars);
    let all_vars = of_nodes.chain([&recipe.vars]).flat_map(Vars::iter);
    let defined: BTreeSet<&str> = all_vars.map(|(name, _)| name).collect();
    if defined.is_empty() {
        return Vec::new();
    }
    let in_certificates = recipe
        .pki
        .servers
        .iter()
        .flat_map(|server| &server.variables);
    let mut used: BTreeSet<String> = in_certificates.map(ToString::to_string).collect();
    let commands = (recipe.nodes.iter().flat_map(|node| node.commands())).map(ToString::to_string);
    let expressions = commands.flat_map(|command| {
        let ranges = imgbuild_recipe::find_expressions(&command).into_iter();
        ranges.map(move |range| Some(command[range].as_bytes().to_vec()))
    });
    for template in recipe.templates().into_iter().map(read).chain(expressions) {
        let text = template.map(String::from_utf8_lossy_owned);
        let Some((text, names)) = text.as_ref().zip(text.as_deref().and_then(list_read_vars))
        else {
            return Vec::new();
        };
        used.extend(names);
        let bare = defined.iter().filter(|name| has_bare_name(text, name));
        used.extend(bare.map(ToString::to_string));
    }
    let unread = defined.into_iter().filter(|name| !used.contains(*name));
    unread
        .map(|name| Warning::UnreadVariable {
            name: name.to_owned(),
            nearest: closest_match(name, used.iter().map(String::as_str)).map(str::to_owned),
        })
        .collect()
}

/// Returns each `NAME` of a `vars.NAME` in the template, or `None` if it may read any.
fn list_read_vars(template: &str) -> Option<Vec<String>> {
    let mut names = Vec::new();
    for (at, word) in template.match_indices("vars") {
        let (before, after) = (&template[..at], &template[at + word.len()..]);
        if before.ends_with(is_word) || after.starts_with(is_word) {
            continue;
        }
        let name = (after.strip_prefix('.')).and_then(|rest| rest.split(|c| !is_word(c)).next());
        match name {
            Some(name) if !name.is_empty() && !TABLE_METHODS.contains(&name) => {
                names.push(name.to_owned());
            }
            _ if is_in_tag(before) => return None,
            _ => {}
        }
    }
    Some(names)
}

/// Whether a tag has the name without `vars.`, as in Ansible. The template's own error explains that.
fn has_bare_name(template: &str, name: &str) -> bool {
    template.match_indices(name).any(|(at, _)| {
        let (before, after) = (&template[..at], &template[at + name.len()..]);
        let is_whole = !before.ends_with(is_word) && !after.starts_with(is_word);
        is_whole && !before.ends_with('.') && is_in_tag(before)
    })
}

fn is_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// Whether the text that follows `before` is Jinja's, and not a comment or part of the output.
fn is_in_tag(before: &str) -> bool {
    let find_last = |mark: &str| before.rfind(mark);
    find_last("{{") > find_last("}}") || find_last("{%") > find_last("%}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_names_without_their_table() {
        assert!(has_bare_name("Port {{ port | int }}", "port"));
        assert!(!has_bare_name("port {{ node.port }} {{ ports }}", "port"));
    }

    #[test]
    fn lists_named_variables_unless_all_may_be_read() {
        for (template, names) in [
            ("{{ vars.a.b }} {{ peer.vars.c_1|int }}", Some("a c_1")),
            ("{{ nodes | map(attribute='vars.a') }}", Some("a")),
            ("# see [vars]\n{# vars #}{{ my_vars.a }}", Some("")),
            ("{{ vars.a }}{{ vars[name] }}", None),
            ("{% for name in vars | dictsort %}", None),
            ("{% for name, value in node.vars.items() %}", None),
        ] {
            let found = list_read_vars(template).map(|names| names.join(" "));
            assert_eq!(found.as_deref(), names, "{template}");
        }
    }
}
