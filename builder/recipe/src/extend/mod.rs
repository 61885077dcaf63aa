//! Implements `extends` and `include`: merges the files of a recipe into one document.
//!
//! With `extends`, sections are merged key by key, and the file nearest to the recipe wins. Any
//! other value, including an array or the whole list of a repeated section (`[[node]]`), comes from
//! the nearest file that sets it. Parts from `include` are added to the result, and those of single
//! nodes come last. File paths are relative to the directory of the file that contains them.

mod include;
mod node_part;
mod reader;

pub(crate) use reader::{SiblingFiles, SourceText};

use crate::checker::{Checker, ExtendsClause, Key, Located, Reported, ValueContext, values_equal};
use crate::keys;
use crate::print::join_key;
use crate::resolved::Warning;
use crate::source_files::{ChainFile, ExtendsChain, SourceLocation};
use include::{Includer, is_variable, same_subject};
use node_part::NodeInclude;
use reader::{ChainReader, FileRelation, ParsedFile};
use std::collections::BTreeMap;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// Reads a recipe and the files that it refers to into `chain`, and merges them into one document.
pub(crate) fn load_document<'c>(
    checker: &Checker,
    chain: &'c ExtendsChain,
    recipe: SourceText<'_>,
) -> Result<Spanned<DeTable<'c>>, Reported> {
    let (mut reader, recipe) = ChainReader::new(checker, chain, recipe);
    let mut document = resolve_references(&mut reader, recipe)?;
    include_in_nodes(&mut reader, document.get_mut())?;
    reader.syntax.map(|()| document)
}

/// Merges a file with its base and its parts.
fn resolve_references<'c>(
    reader: &mut ChainReader<'_, 'c>,
    file: ParsedFile<'c>,
) -> Result<Spanned<DeTable<'c>>, Reported> {
    let ParsedFile { mut table, range } = file;
    let checker = reader.checker;
    if let Some(named) = take_key(checker, table.get_mut(), &keys::EXTENDS)? {
        let is_recipe = reader.is_at_recipe();
        let base = reader.read_referenced(FileRelation::Extends, &named, |reader, base| {
            if is_recipe {
                checker.record_extends(ExtendsClause {
                    at: named.span.clone(),
                    base: base.range.start,
                });
            }
            resolve_references(reader, base)
        })?;
        inherit_keys(reader, table.get_mut(), base.into_inner(), "");
    }
    let parts = take_key(checker, table.get_mut(), &keys::INCLUDE)?;
    checker.add_file(range.clone());
    let includer = Includer { checker, range };
    let mut result = Ok(());
    for named in parts.iter().flat_map(|parts| &parts.value) {
        let part = reader.read_referenced(FileRelation::Includes, named, resolve_references);
        let added =
            part.and_then(|part| includer.merge_table(table.get_mut(), part.into_inner(), ""));
        result = result.and(added);
    }
    result.map(|()| table)
}

fn include_in_nodes<'c>(
    reader: &mut ChainReader<'_, 'c>,
    cluster: &mut DeTable<'c>,
) -> Result<(), Reported> {
    let Some((key, mut nodes)) = cluster.remove_entry(keys::NODE.spec.name) else {
        return Ok(());
    };
    let mut result = Ok(());
    if let DeValue::Array(nodes) = nodes.get_mut() {
        for node in nodes.iter_mut() {
            if let DeValue::Table(node) = node.get_mut() {
                result = result.and(include_in_node(reader, cluster, node));
            }
        }
    }
    cluster.insert(key, nodes);
    result
}

fn include_in_node<'c>(
    reader: &mut ChainReader<'_, 'c>,
    cluster: &mut DeTable<'c>,
    node: &mut DeTable<'c>,
) -> Result<(), Reported> {
    let checker = reader.checker;
    let Some(parts) = take_key(checker, node, &keys::node::INCLUDE)? else {
        return Ok(());
    };
    let file = reader.chain.file_at(parts.span.start);
    let range = file.map_or(0..0, ChainFile::range);
    let mut target = NodeInclude {
        includer: Includer { checker, range },
        cluster,
        node,
    };
    parts.value.iter().try_for_each(|named| {
        let part = reader.read_referenced(FileRelation::Includes, named, resolve_references)?;
        target.add_table(part.into_inner())
    })
}

/// Removes a key from `table` and parses its value.
fn take_key<T>(
    checker: &Checker,
    table: &mut DeTable<'_>,
    key: &'static Key<T>,
) -> Result<Option<Located<T>>, Reported> {
    let Some(value) = table.remove(key.spec.name) else {
        return Ok(None);
    };
    let at = ValueContext {
        checker,
        path: key.spec.name,
        key: &key.spec,
    };
    let parsed = key.form.read(&at, &value)?;
    Ok(Some(Located::explicit(parsed, value.span())))
}

/// Adds the keys that only `base` has to `table`, whose dotted key is `path`.
fn inherit_keys<'t>(
    reader: &ChainReader<'_, '_>,
    table: &mut DeTable<'t>,
    base: DeTable<'t>,
    path: &str,
) {
    for (name, value) in base {
        let path = join_key(path, name.get_ref());
        let Some(own) = table.get_mut(&**name.get_ref()) else {
            table.insert(name, value);
            continue;
        };
        match (own.get_mut(), value.into_inner()) {
            (DeValue::Table(own), DeValue::Table(base)) => inherit_keys(reader, own, base, &path),
            (DeValue::Array(own), DeValue::Array(base)) => {
                warn_if_dropped(reader, own, &base, path.clone());
            }
            _ => {}
        }
        // Variables are ordered by the offsets of their keys, and overriding one must not move it.
        if is_variable(&path)
            && let Some(own) = table.remove(&**name.get_ref())
        {
            table.insert(name, own);
        }
    }
}

const COMMAND_LISTS: [&str; 3] = [
    "updates.checks",
    "updates.before_restart",
    "updates.after_restart",
];

/// Warns if repeated sections or commands replace different ones of the base. Replacing its nodes is the usual
/// purpose of `extends`, and an empty list is explicit.
fn warn_if_dropped(
    reader: &ChainReader<'_, '_>,
    own: &[Spanned<DeValue<'_>>],
    base: &[Spanned<DeValue<'_>>],
    section: String,
) {
    let is_kept = |old: &DeValue<'_>| {
        let mut own = own.iter().map(Spanned::get_ref);
        own.any(|new| values_equal(new, old) || same_subject(new, old))
    };
    let place = |value: &Spanned<DeValue<'_>>| reader.chain.locate_offset(value.span().start);
    let is_commands = COMMAND_LISTS.contains(&section.as_str());
    let mut items = (base.iter()).filter(|old| is_commands || old.get_ref().is_table());
    let dropped = items.find(|old| !is_kept(old.get_ref()));
    if section != keys::NODE.spec.name
        && let (Some(by), Some(dropped)) = (own.first().and_then(place), dropped.and_then(place))
    {
        let (by, dropped) = (by.to_string(), dropped.to_string());
        reader.checker.warn(if is_commands {
            let key = section;
            Warning::DroppedCommands { key, by, dropped }
        } else {
            Warning::DroppedSections {
                section,
                by,
                dropped,
            }
        });
    }
}

/// Maps each dotted key to its source location. Each element of a repeated section gets a single
/// entry, such as `node[0]`.
pub(crate) fn locate_keys(
    chain: &ExtendsChain,
    document: &DeTable<'_>,
) -> BTreeMap<String, SourceLocation> {
    let mut places = BTreeMap::new();
    collect_locations(chain, document, "", &mut places);
    places
}

fn collect_locations(
    chain: &ExtendsChain,
    table: &DeTable<'_>,
    path: &str,
    places: &mut BTreeMap<String, SourceLocation>,
) {
    for (name, value) in table {
        let path = join_key(path, name.get_ref());
        match value.get_ref() {
            DeValue::Table(inner) => collect_locations(chain, inner, &path, places),
            DeValue::Array(items) if items.iter().any(|item| item.get_ref().is_table()) => {
                for (index, item) in items.iter().enumerate() {
                    let place = chain.locate_offset(item.span().start);
                    places.extend(place.map(|place| (format!("{path}[{index}]"), place)));
                }
            }
            _ => {
                let place = chain.locate_offset(value.span().start);
                places.extend(place.map(|place| (path, place)));
            }
        }
    }
}
