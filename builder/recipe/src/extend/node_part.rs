//! Adds a part that a `[[node]]` includes. The part is written like any other, in terms of the
//! cluster's sections, so each of its keys has to be moved to where it applies to this node alone.

use super::include::Includer;
use crate::checker::{Reported, error_at};
use crate::keys;
use crate::language::{NodeOverride, Section, SectionKey, ValueShape};
use std::borrow::Cow;
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

type SpannedName<'t> = Spanned<Cow<'t, str>>;
type SpannedValue<'t> = Spanned<DeValue<'t>>;

/// Repeated sections that would change every node.
const FOR_ALL_NODES: [&str; 2] = ["node", "user"];
/// Its `nodes` receive a CA's private key, so they must always be named explicitly.
const AUTHORITY: &str = "pki.authority";
const NODES: &str = "nodes";

pub(super) struct NodeInclude<'p, 't> {
    pub(super) includer: Includer<'p>,
    pub(super) cluster: &'p mut DeTable<'t>,
    pub(super) node: &'p mut DeTable<'t>,
}

impl<'t> NodeInclude<'_, 't> {
    pub(super) fn add_table(&mut self, part: DeTable<'t>) -> Result<(), Reported> {
        self.add_section(&[], &keys::RECIPE, Some(&keys::node::NODE), part)
    }

    /// Adds the entries of the cluster section `shared`, which corresponds to `own` in a node.
    fn add_section(
        &mut self,
        parents: &[SpannedName<'t>],
        shared: &'static Section,
        own: Option<&'static Section>,
        entries: DeTable<'t>,
    ) -> Result<(), Reported> {
        let mut result = Ok(());
        for (name, value) in entries {
            let of_cluster = shared.key(name.get_ref());
            let of_node = own.and_then(|own| own.key(name.get_ref()));
            let path = [parents, &[name]].concat();
            result = result.and(match of_cluster {
                Some(key) => self.add_key(&path, key, of_node, value),
                // Validation accepts it as a key of the node, or reports it.
                None => self.add_to_node(&path, value),
            });
        }
        result
    }

    fn add_key(
        &mut self,
        path: &[SpannedName<'t>],
        key: SectionKey,
        of_node: Option<SectionKey>,
        value: SpannedValue<'t>,
    ) -> Result<(), Reported> {
        if let NodeOverride::Add(target) = key.spec.nodes {
            let parts = target.split('.').skip(1);
            let named = |part: &'static str| Spanned::new(value.span(), Cow::Borrowed(part));
            let path: Vec<SpannedName<'t>> = parts.map(named).collect();
            return self.add_to_node(&path, value);
        }
        match (key.shape(), value.get_ref(), of_node) {
            (ValueShape::Table(shared), DeValue::Table(entries), _) => {
                let own = match of_node.map(|key| key.shape()) {
                    Some(ValueShape::Table(own)) => Some(own),
                    _ => None,
                };
                self.add_section(path, shared, own, entries.clone())
            }
            (_, _, Some(_)) => {
                self.inherit_list(path)?;
                self.add_to_node(path, value)
            }
            (ValueShape::Tables(section), DeValue::Array(sections), None)
                if !FOR_ALL_NODES.contains(&section.name) =>
            {
                let mut sections = sections.iter().cloned();
                sections.try_for_each(|one| self.add_to_cluster(path, section, one))
            }
            _ => {
                let names: Vec<&str> = path.iter().map(|name| &**name.get_ref()).collect();
                let message = format!("`{}` cannot be set for one node", names.join("."));
                let at = path.last().map_or(value.span(), Spanned::span);
                let wrong = error_at(at, message).label("in a part that a [[node]] includes");
                let help = "move it to the recipe, or to a part in the recipe's own `include`";
                Err(self.includer.checker.report(wrong.help(help)))
            }
        }
    }

    /// Copies the cluster's list to the node, because a list in a node's section replaces the
    /// cluster's, whereas a part only adds.
    fn inherit_list(&mut self, path: &[SpannedName<'t>]) -> Result<(), Reported> {
        if path.len() == 1 || find_value(self.node, path).is_some() {
            return Ok(());
        }
        match find_value(self.cluster, path).filter(|value| value.get_ref().is_array()) {
            Some(list) => {
                let list = list.clone();
                self.add_to_node(path, list)
            }
            None => Ok(()),
        }
    }

    fn add_to_node(
        &mut self,
        path: &[SpannedName<'t>],
        value: SpannedValue<'t>,
    ) -> Result<(), Reported> {
        self.includer
            .merge_table(self.node, nest_value(path, value), "node")
    }

    /// Adds a repeated section that only the cluster has, limited to this node if it can be.
    fn add_to_cluster(
        &mut self,
        path: &[SpannedName<'t>],
        kind: &'static Section,
        mut section: SpannedValue<'t>,
    ) -> Result<(), Reported> {
        let can_limit = kind.key(NODES).is_some()
            && kind.name != AUTHORITY
            && section.get_ref().get(NODES).is_none();
        let name = self.node.get(keys::node::NAME.spec.name).cloned();
        let span = section.span();
        if let (Some(name), DeValue::Table(entries)) =
            (name.filter(|_| can_limit), section.get_mut())
        {
            if let Some(DeValue::Array(all)) = find_value(self.cluster, path).map(Spanned::get_mut)
                && let Some(present) = all.iter_mut().find(|one| one.span() == span)
            {
                // Another node includes this part too, or the whole cluster does.
                if let DeValue::Table(present) = present.get_mut()
                    && let Some(DeValue::Array(nodes)) =
                        present.get_mut(NODES).map(Spanned::get_mut)
                    && !nodes.iter().any(|node| node.span() == name.span())
                {
                    nodes.push(name);
                }
                return Ok(());
            }
            entries.insert(Spanned::new(span, NODES.into()), wrap_in_array(name));
        }
        let part = nest_value(path, wrap_in_array(section));
        self.includer.merge_table(self.cluster, part, "")
    }
}

fn find_value<'v, 't>(
    table: &'v mut DeTable<'t>,
    path: &[SpannedName<'t>],
) -> Option<&'v mut SpannedValue<'t>> {
    let (first, rest) = path.split_first()?;
    let value = table.get_mut(&**first.get_ref())?;
    if rest.is_empty() {
        return Some(value);
    }
    match value.get_mut() {
        DeValue::Table(inner) => find_value(inner, rest),
        _ => None,
    }
}

/// Returns a table that has only `value`, at `path`.
fn nest_value<'t>(path: &[SpannedName<'t>], value: SpannedValue<'t>) -> DeTable<'t> {
    let mut table = DeTable::new();
    match path {
        [] => {}
        [name] => {
            table.insert(name.clone(), value);
        }
        [name, rest @ ..] => {
            let inner = DeValue::Table(nest_value(rest, value));
            table.insert(name.clone(), Spanned::new(name.span(), inner));
        }
    }
    table
}

fn wrap_in_array(item: SpannedValue<'_>) -> SpannedValue<'_> {
    let (span, mut list) = (item.span(), DeArray::new());
    list.push(item);
    Spanned::new(span, DeValue::Array(list))
}
