//! Filters for lists and tables.

use crate::render::values::{self, check_defined, invalid_operation, is_list, map_entries};
use indexmap::IndexMap;
use minijinja::value::{Enumerator, Kwargs, Object, ObjectRepr, Rest, ValueKind, ValueOrKwargs};
use minijinja::{Error, ErrorKind, State, Value, filters};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Follows a dotted path. The result is undefined if any part is missing.
fn look_up_path(item: &Value, path: &str) -> Value {
    path.split('.').fold(item.clone(), |value, part| {
        let key = part
            .parse::<usize>()
            .map_or_else(|_| part.into(), Value::from);
        value.get_item(&key).unwrap_or_default()
    })
}

/// Returns the attribute of an item, or the item itself if there is no `path`.
fn get_attribute(item: &Value, path: Option<&str>) -> Result<Value, Error> {
    let Some(path) = path else {
        return Ok(item.clone());
    };
    let value = look_up_path(item, path);
    check_defined(&value).map_err(|_| {
        Error::new(
            ErrorKind::UndefinedError,
            format!("an item has no `{path}`"),
        )
    })?;
    Ok(value)
}

fn get_attributes(items: &Value, path: Option<&str>) -> Result<Vec<Value>, Error> {
    items
        .try_iter()?
        .map(|item| get_attribute(&item, path))
        .collect()
}

/// Returns the value by which an item is sorted or compared.
fn sort_key(
    item: &Value,
    path: Option<&str>,
    case_sensitive: Option<bool>,
) -> Result<Value, Error> {
    let value = get_attribute(item, path)?;
    Ok(match value.as_str() {
        Some(text) if case_sensitive != Some(true) => text.to_lowercase().into(),
        _ => value,
    })
}

/// `paths` are separated by commas.
pub(super) fn sort(
    items: &Value,
    reverse: Option<bool>,
    case_sensitive: Option<bool>,
    paths: Option<String>,
) -> Result<Vec<Value>, Error> {
    let paths = paths.as_ref().map_or(vec![None], |paths| {
        paths.split(',').map(str::trim).map(Some).collect()
    });
    let mut keyed = Vec::new();
    for item in items.try_iter()? {
        let keys = paths
            .iter()
            .map(|path| sort_key(&item, *path, case_sensitive));
        keyed.push((keys.collect::<Result<Value, _>>()?, item));
    }
    keyed.sort_by(|(one, _), (other, _)| {
        if reverse == Some(true) {
            other.cmp(one)
        } else {
            one.cmp(other)
        }
    });
    for [(first, _), (second, _)] in keyed.array_windows() {
        values::check_order(first, second)?;
    }
    Ok(keyed.into_iter().map(|(_, item)| item).collect())
}

pub(super) fn dictsort(
    map: &Value,
    case_sensitive: Option<bool>,
    by: Option<&str>,
    reverse: Option<bool>,
) -> Result<Vec<Value>, Error> {
    let index = ["key", "value"]
        .iter()
        .position(|word| *word == by.unwrap_or("key"));
    let index = index.ok_or_else(|| invalid_operation("`by` must be key or value"))?;
    sort(
        &filters::items(map)?,
        reverse,
        case_sensitive,
        Some(index.to_string()),
    )
}

pub(super) fn min_or_max<const LARGEST: bool>(
    items: &Value,
    case_sensitive: Option<bool>,
    path: Option<String>,
) -> Result<Value, Error> {
    let sorted = sort(items, Some(LARGEST), case_sensitive, path)?;
    Ok(sorted.into_iter().next().unwrap_or_default())
}

pub(super) fn unique(
    items: &Value,
    case_sensitive: Option<bool>,
    path: Option<String>,
) -> Result<Vec<Value>, Error> {
    let mut first = BTreeSet::new();
    let mut kept = Vec::new();
    for item in items.try_iter()? {
        if first.insert(sort_key(&item, path.as_deref(), case_sensitive)?) {
            kept.push(item);
        }
    }
    Ok(kept)
}

/// A result of `groupby`: a pair with the names `grouper` and `list`.
#[derive(Debug)]
struct Group([Value; 2]);

impl Object for Group {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let named = ["grouper", "list"]
            .iter()
            .position(|name| key.as_str() == Some(name));
        self.0.get(named.or(key.as_usize())?).cloned()
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(2)
    }
}

pub(super) fn groupby(
    items: &Value,
    path: String,
    default: Option<Value>,
    case_sensitive: Option<bool>,
) -> Result<Value, Error> {
    let mut groups = BTreeMap::new();
    for item in items.try_iter()? {
        let name =
            get_attribute(&item, Some(&path)).or_else(|error| default.clone().ok_or(error))?;
        let group = groups.entry(sort_key(&name, None, case_sensitive)?);
        group.or_insert((name, Vec::new())).1.push(item);
    }
    for (one, next) in groups.keys().zip(groups.keys().skip(1)) {
        values::check_order(one, next)?;
    }
    Ok(groups
        .into_values()
        .map(|(name, items)| Value::from_object(Group([name, items.into()])))
        .collect())
}

pub(super) fn sum(
    state: &mut State<'_, '_>,
    items: &Value,
    path: Option<String>,
    start: Option<Value>,
) -> Result<Value, Error> {
    let items = get_attributes(items, path.as_deref())?;
    filters::sum(
        state,
        items.into(),
        None,
        start,
        Kwargs::from_iter::<[(&str, Value); 0]>([]),
    )
}

pub(super) fn join(
    items: &Value,
    separator: Option<String>,
    path: Option<String>,
) -> Result<String, Error> {
    let items = get_attributes(items, path.as_deref())?;
    let texts = items.iter().map(|item| values::to_text(item).to_string());
    Ok(Vec::from_iter(texts).join(&separator.unwrap_or_default()))
}

/// Unlike minijinja's, this passes keyword arguments on to the filter.
pub(super) fn map(
    state: &mut State<'_, '_>,
    items: Value,
    args: Rest<ValueOrKwargs>,
) -> Result<Vec<Value>, Error> {
    let Some(filter) = args.first().and_then(|name| name.to_str()) else {
        return filters::map(state, items, args);
    };
    check_defined(&items)?;
    let args = args.into_values();
    items
        .try_iter()?
        .map(|item| state.apply_filter(&filter, &[&[item], &args[1..]].concat()))
        .collect()
}

/// `select` and `reject`.
pub(super) fn select<const KEEP: bool>(
    state: &mut State<'_, '_>,
    items: Value,
    test: Option<&str>,
    args: Rest<Value>,
) -> Result<Vec<Value>, Error> {
    check_defined(&items)?;
    let items: Vec<Value> = items.try_iter()?.collect();
    let passed = test_all(state, &items, test, &args)?;
    Ok(items
        .into_iter()
        .zip(passed)
        .filter_map(|(item, passed)| (passed == KEEP).then_some(item))
        .collect())
}

/// `selectattr` and `rejectattr`.
pub(super) fn selectattr<const KEEP: bool>(
    state: &mut State<'_, '_>,
    items: Value,
    path: String,
    test: Option<&str>,
    args: Rest<Value>,
) -> Result<Vec<Value>, Error> {
    let values: Vec<Value> = items
        .try_iter()?
        .map(|item| look_up_path(&item, &path))
        .collect();
    let passed = test_all(state, &values, test, &args)?;
    Ok(items
        .try_iter()?
        .zip(passed)
        .filter_map(|(item, passed)| (passed == KEEP).then_some(item))
        .collect())
}

/// Some values may be undefined, as nodes have different variables. If all are, a name is misspelt.
fn test_all(
    state: &mut State<'_, '_>,
    values: &[Value],
    test: Option<&str>,
    args: &[Value],
) -> Result<Vec<bool>, Error> {
    let is_known =
        matches!(test, Some("defined" | "undefined")) || !values.iter().all(Value::is_undefined);
    let passes = |value: &Value| match test {
        _ if !is_known => Err(Error::new(
            ErrorKind::UndefinedError,
            "no item has this attribute",
        )),
        _ if value.is_undefined() => Ok(matches!(test, Some("undefined" | "ne" | "!="))),
        Some(test) => state.perform_test(test, &[std::slice::from_ref(value), args].concat()),
        None => Ok(value.is_true()),
    };
    values.iter().map(passes).collect()
}

/// Merges tables, or lists of tables. Later ones take precedence.
pub(super) fn combine(tables: &[Value], options: Kwargs) -> Result<Value, Error> {
    let merger = Merger {
        is_recursive: options.get::<Option<bool>>("recursive")? == Some(true),
        lists: list_merge(
            options
                .get::<Option<&str>>("list_merge")?
                .unwrap_or("replace"),
        )?,
    };
    options.assert_all_used()?;
    let mut flat = Vec::new();
    for value in tables {
        if is_list(value) {
            flat.extend(value.try_iter()?);
        } else {
            flat.push(value.clone());
        }
    }
    flat.iter()
        .filter(|table| !table.is_none())
        .try_rfold(minijinja::context! {}, |new, old| merger.merge(old, &new))
}

/// Merges an old list and a new one.
type ListMerge = fn(&[Value], &[Value]) -> Vec<Value>;

fn list_merge(name: &str) -> Result<ListMerge, Error> {
    fn list_difference(old: &[Value], new: &[Value]) -> Vec<Value> {
        old.iter()
            .filter(|item| !new.contains(item))
            .cloned()
            .collect()
    }
    Ok(match name {
        "replace" => |_, new| new.to_vec(),
        "keep" => |old, _| old.to_vec(),
        "append" => |old, new| [old, new].concat(),
        "prepend" => |old, new| [new, old].concat(),
        "append_rp" => |old, new| [&list_difference(old, new), new].concat(),
        "prepend_rp" => |old, new| [new, &list_difference(old, new)].concat(),
        _ => {
            return Err(invalid_operation(
                "`list_merge` must be replace, keep, append, prepend, append_rp or prepend_rp",
            ));
        }
    })
}

struct Merger {
    is_recursive: bool,
    lists: ListMerge,
}

impl Merger {
    fn merge(&self, old: &Value, new: &Value) -> Result<Value, Error> {
        // Ansible does not join the lists of equal tables.
        if old == new {
            return Ok(new.clone());
        }
        let mut merged: IndexMap<Value, Value> = map_entries(old)?.into_iter().collect();
        for (key, new) in map_entries(new)? {
            let value = match merged.get(&key) {
                Some(old)
                    if self.is_recursive && [old.kind(), new.kind()] == [ValueKind::Map; 2] =>
                {
                    self.merge(old, &new)?
                }
                Some(old) if is_list(old) && is_list(&new) => (self.lists)(
                    &Vec::from_iter(old.try_iter()?),
                    &Vec::from_iter(new.try_iter()?),
                )
                .into(),
                _ => new,
            };
            merged.insert(key, value);
        }
        Ok(Value::from_pairs(merged))
    }
}
