//! Errors that are found only when a node is assembled, mapped back to their location in the
//! recipe.

use crate::checker::{Checker, KeyDeclaration, Reported, Table, TablesKey, error_at};
use crate::error::RecipeErrors;
use crate::extend;
use crate::find::source::RecipeSource;
use crate::keys::{self, file, node, unit};
use crate::source_files::ExtendsChain;
use imgbuild_base::{NodeName, TreePath};
use std::ops::Range;

/// A problem with a file that a `[[file]]` or `[[unit]]` adds to a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeFileError {
    pub path: TreePath,
    pub problem: String,
    pub instead: String,
}

impl RecipeSource {
    /// Maps errors to the recipe sections that define their files. Returns `None` if no section
    /// defines any of them.
    pub fn underline(&self, name: &NodeName, found: &[NodeFileError]) -> Option<RecipeErrors> {
        let (checker, chain) = (Checker::default(), ExtendsChain::default());
        let file_name = self.file_name();
        let document =
            extend::load_document(&checker, &chain, self.source_text(&file_name)).ok()?;
        let root = Table::root(&checker, &keys::RECIPE, &document);
        let nodes = root.sections(&keys::NODE).ok()?;
        let is_it = |table: &&Table<'_>| table.get(&node::NAME).is_ok_and(|own| own.value == *name);
        // The node's own sections take precedence over the cluster's.
        let own = nodes.iter().find(is_it);
        let sections = |of_node: &'static TablesKey, shared: &'static TablesKey| {
            let own = own.map_or(Ok(Vec::new()), |own| own.sections(of_node))?;
            Ok::<_, Reported>(
                own.into_iter()
                    .chain(root.sections(shared)?)
                    .filter(|table| applies_to(table, name))
                    .collect::<Vec<_>>(),
            )
        };
        let files = sections(&node::FILE, &keys::FILE).ok()?;
        let units = sections(&node::UNIT, &keys::UNIT).ok()?;
        for one in found {
            let place = files
                .iter()
                .find_map(|table| locate_file(table, &one.path))
                .or_else(|| units.iter().find_map(|table| locate_unit(table, &one.path)))
                .or_else(|| files.iter().find_map(|table| locate_tree(table, &one.path)));
            let Some((span, key)) = place else { continue };
            let message = format!("`{key}`: {}", one.problem);
            let wrong = error_at(span, message).label("would not work on the node");
            checker.report(wrong.help(one.instead.clone()));
        }
        let mistakes = checker.into_mistakes();
        (!mistakes.is_empty()).then(|| RecipeErrors::new(&chain, mistakes))
    }
}

type LabelledSpan = (Range<usize>, String);

/// Returns the span and dotted name of the first of `keys` that is set.
fn locate_first_key(
    table: &Table<'_>,
    keys: &[&'static dyn KeyDeclaration],
) -> Option<LabelledSpan> {
    keys.iter()
        .find_map(|key| Some((table.span_of(*key)?, table.key_path(*key))))
}

/// Returns the ways to write `path` in a recipe, since /home is a link to /var/home.
fn path_aliases(path: &TreePath) -> impl Iterator<Item = TreePath> {
    let short = (path.as_str().strip_prefix("var/")).and_then(|rest| TreePath::new(rest).ok());
    std::iter::once(path.clone()).chain(short.filter(|short| short.is_within("home")))
}

fn locate_file(table: &Table<'_>, path: &TreePath) -> Option<LabelledSpan> {
    let own = table.get(&file::PATH).ok()?;
    let is_it = path_aliases(path).any(|path| own.value.0 == path);
    is_it.then(|| {
        locate_first_key(
            table,
            &[&file::CONTENT, &file::SOURCE, &file::TEMPLATE, &file::PATH],
        )
    })?
}

fn locate_tree(table: &Table<'_>, path: &TreePath) -> Option<LabelledSpan> {
    let own = table.get(&file::PATH).ok()?;
    let is_inside = path_aliases(path).any(|path| path.is_within(own.value.0.as_str()));
    is_inside.then(|| locate_first_key(table, &[&file::SOURCE]))?
}

fn applies_to(table: &Table<'_>, node: &NodeName) -> bool {
    let nodes = table.get_optional(&file::NODES).ok().flatten();
    nodes.is_none_or(|nodes| nodes.value.iter().any(|name| name.value == *node))
}

fn locate_unit(table: &Table<'_>, path: &TreePath) -> Option<LabelledSpan> {
    let name = table.get(&unit::NAME).ok()?.value;
    let drop_in = table.get_optional(&unit::DROP_IN).ok()?;
    let own = match drop_in {
        Some(drop_in) => format!("{name}.d/{}.conf", drop_in.value),
        None => name.to_string(),
    };
    let is_it = path
        .as_str()
        .strip_prefix(imgbuild_systemd::ADMIN_DIR)?
        .strip_prefix('/')?
        == own;
    is_it.then(|| {
        locate_first_key(
            table,
            &[&unit::CONTENT, &unit::SOURCE, &file::TEMPLATE, &unit::NAME],
        )
    })?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::find::source::RecipeOrigin;

    #[test]
    fn node_section_takes_precedence_when_underlining() {
        let text = "[cluster]\nname = \"a\"\n[image]\nboard = \"vm\"\n[network]\nsubnet = \"10.0.0.0/24\"\n\
                    [[file]]\npath = \"/etc/own\"\ncontent = \"shared\"\n\
                    [[unit]]\nname = \"a.service\"\ndrop_in = \"x\"\ncontent = \"[Service]\\nUser=a\"\n\
                    [[node]]\nname = \"one\"\naddress = \"10.0.0.10\"\n\
                    [[node.file]]\npath = \"/etc/own\"\ncontent = \"own\"\n";
        let source = RecipeSource {
            name: "a".to_owned(),
            origin: RecipeOrigin::Builtin { lock: "" },
            text: text.to_owned(),
        };
        let underlined = |path: &str| {
            let found = NodeFileError {
                path: TreePath::new(path).unwrap(),
                problem: "x".to_owned(),
                instead: "y".to_owned(),
            };
            let errors = source.underline(&"one".parse().unwrap(), &[found])?;
            Some(text[errors.mistakes()[0].span.clone()].to_owned())
        };
        assert_eq!(underlined("etc/own").as_deref(), Some("\"own\""));
        let unit = underlined("etc/systemd/system/a.service.d/x.conf");
        assert_eq!(unit.as_deref(), Some("\"[Service]\\nUser=a\""));
        assert_eq!(underlined("etc/other"), None);
    }
}
