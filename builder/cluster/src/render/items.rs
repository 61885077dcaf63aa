//! The tree of values that a template can read, and its conversion to minijinja's values.

use super::session::{FailedLookup, MissReason, RenderSession, placeholder};
use indexmap::IndexMap;
use minijinja::value::{Enumerator, Object};
use minijinja::{Error, ErrorKind, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A value in a template's context. `S` identifies a secret.
pub(crate) enum TemplateItem<S> {
    Value(Value),
    List(Vec<Self>),
    /// A map with fixed names: any other name is an error.
    Map(IndexMap<String, Self>),
    /// A map with user-defined names: any other name is undefined.
    OpenMap(IndexMap<String, Self>),
    /// A known name without a value, which `default` and `is defined` can handle.
    Absent,
    /// Like `Absent`, with a hint for a template that needs the value.
    Unset(String),
    /// A name that cannot be used here, with a hint.
    Refused(String),
    /// A value that is derived only if the template reads it.
    Secret(S),
    /// Like a secret, but public: it does not make its file private.
    Derived(S),
}

fn join_path(parent: &str, name: &str) -> String {
    match parent {
        "" => name.to_owned(),
        _ => format!("{parent}.{name}"),
    }
}

impl<S> TemplateItem<S> {
    pub(crate) fn value(value: impl Into<Value>) -> Self {
        Self::Value(value.into())
    }

    pub(crate) fn text(value: impl ToString) -> Self {
        Self::value(value.to_string())
    }

    pub(crate) fn optional(value: Option<impl ToString>) -> Self {
        value.map_or(Self::Absent, Self::text)
    }

    pub(crate) fn texts(values: impl IntoIterator<Item = impl ToString>) -> Self {
        Self::List(values.into_iter().map(Self::text).collect())
    }

    pub(crate) fn map(entries: impl IntoIterator<Item = (impl Into<String>, Self)>) -> Self {
        let entries = entries.into_iter().map(|(name, item)| (name.into(), item));
        Self::Map(entries.collect())
    }

    /// Returns the secrets in this map and the maps in it, with their dotted paths and whether
    /// they are private.
    pub(super) fn list_secrets(&self) -> Vec<(String, &S, bool)> {
        let mut found = Vec::new();
        let mut pending = vec![(String::new(), self)];
        while let Some((path, item)) = pending.pop() {
            match item {
                Self::Secret(secret) => found.push((path, secret, true)),
                Self::Derived(secret) => found.push((path, secret, false)),
                Self::Map(entries) | Self::OpenMap(entries) => {
                    pending.extend(
                        (entries.iter()).map(|(name, item)| (join_path(&path, name), item)),
                    );
                }
                Self::List(items) => pending.extend(
                    (items.iter().enumerate()).map(|(at, item)| (format!("{path}[{at}]"), item)),
                ),
                Self::Value(_) | Self::Absent | Self::Unset(_) | Self::Refused(_) => {}
            }
        }
        found
    }

    /// Converts the context. Secrets that are not among the `revealed` become placeholders.
    pub(super) fn to_value(
        &self,
        session: &Arc<RenderSession>,
        revealed: &BTreeMap<String, Value>,
    ) -> Value {
        self.to_slot(String::new(), session, revealed)
            .into_value(session)
    }

    fn to_slot(
        &self,
        path: String,
        session: &Arc<RenderSession>,
        revealed: &BTreeMap<String, Value>,
    ) -> ContextSlot {
        match self {
            Self::Value(value) => ContextSlot::Value(value.clone()),
            Self::List(items) => {
                let slots = (items.iter().enumerate())
                    .map(|(at, item)| item.to_slot(format!("{path}[{at}]"), session, revealed));
                ContextSlot::Value(slots.map(|slot| slot.into_value(session)).collect())
            }
            Self::Map(entries) | Self::OpenMap(entries) => {
                let slots = entries.iter().map(|(name, item)| {
                    let slot = item.to_slot(join_path(&path, name), session, revealed);
                    (name.clone(), slot)
                });
                let mut slots: IndexMap<_, _> = slots.collect();
                let is_open = matches!(self, Self::OpenMap(_));
                if !is_open {
                    slots.sort_keys();
                }
                ContextSlot::Value(Value::from_object(WatchedMap {
                    slots,
                    is_open,
                    path,
                    session: Arc::clone(session),
                }))
            }
            Self::Absent => ContextSlot::Absent(None),
            Self::Unset(hint) => ContextSlot::Absent(Some(hint.clone())),
            Self::Refused(hint) => ContextSlot::Refused(hint.clone()),
            Self::Secret(_) | Self::Derived(_) => match revealed.get(&path) {
                Some(value) => ContextSlot::Value(value.clone()),
                None => ContextSlot::Masked(path),
            },
        }
    }
}

#[derive(Clone)]
enum ContextSlot {
    Value(Value),
    Absent(Option<String>),
    Refused(String),
    /// A secret, by its dotted path.
    Masked(String),
}

impl ContextSlot {
    fn into_value(self, session: &RenderSession) -> Value {
        match self {
            Self::Value(value) => value,
            Self::Absent(_) | Self::Refused(_) => Value::UNDEFINED,
            Self::Masked(path) => {
                session.record_masked(&path);
                placeholder(&path).into()
            }
        }
    }
}

/// A map that reports its lookups to the session.
struct WatchedMap {
    path: String,
    slots: IndexMap<String, ContextSlot>,
    is_open: bool,
    session: Arc<RenderSession>,
}

impl std::fmt::Debug for WatchedMap {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.path)
    }
}

impl WatchedMap {
    fn find_slot(&self, name: &str) -> Option<&ContextSlot> {
        // A hyphen cannot follow a dot in Jinja, so an underscore stands for it.
        let hyphenated = || {
            let mut slots = self.slots.iter().filter(|_| !self.is_open);
            slots.find_map(|(own, slot)| (own.replace('-', "_") == name).then_some(slot))
        };
        self.slots.get(name).or_else(hyphenated)
    }
}

impl Object for WatchedMap {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let name = key.as_str()?;
        let is_root = self.path.is_empty();
        let (reason, is_error) = match self.find_slot(name) {
            Some(ContextSlot::Absent(hint)) => (MissReason::Absent(hint.clone()), false),
            Some(ContextSlot::Refused(hint)) => (MissReason::Refused(hint.clone()), true),
            Some(slot) => return Some(slot.clone().into_value(&self.session)),
            None if is_root && self.session.is_local(name) => return None,
            None => {
                let known = self.slots.keys().cloned().collect();
                (MissReason::Unknown(known), !self.is_open)
            }
        };
        let miss = FailedLookup {
            parent: self.path.clone(),
            name: name.to_owned(),
            reason,
        };
        // Defining a macro looks up every name in it, even those that are defined later.
        if is_error && !is_root {
            self.session.record_fatal_miss(miss);
        } else {
            self.session.record_miss(miss);
        }
        is_error.then(|| Error::from(ErrorKind::UndefinedError).into())
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        let present =
            (self.slots.iter()).filter(|(_, slot)| !matches!(slot, ContextSlot::Absent(_)));
        Enumerator::Values(present.map(|(name, _)| name.as_str().into()).collect())
    }
}
