//! User-defined variables for templates.

use indexmap::IndexMap;
use serde::{Serialize, Serializer};

/// Replaces a secret in the output of `imgbuild show`.
pub(crate) const HIDDEN: &str = "<hidden>";

/// Variables by name. Serializing them hides the strings that look like passwords.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Vars(IndexMap<String, Var>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Var {
    Text(String),
    Flag(bool),
    Integer(i64),
    Float(serde_json::Number),
    List(Vec<Var>),
    Table(Vars),
}

impl Vars {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, name: &str) -> Option<&Var> {
        self.0.get(name)
    }

    /// Returns the variables in the recipe's order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Var)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value))
    }

    /// Hides the strings at and below names that suggest a password, and keeps the structure. Those in
    /// `kept` stay.
    pub(crate) fn mask(&mut self, is_secret: bool, kept: &[String]) {
        for (name, value) in &mut self.0 {
            value.mask(is_secret || suggests_secret(name), kept);
        }
    }

    /// Replaces each value, at any depth, for which `replacement` returns one.
    pub(crate) fn replace(&mut self, replacement: &dyn Fn(&Var) -> Option<Var>) {
        self.0.values_mut().for_each(|it| it.replace(replacement));
    }

    /// Adds the `inherited` variables that are not set here. As with `extends`, tables are merged
    /// key by key, and arrays are not. An overridden key keeps its position.
    pub(crate) fn with_inherited(self, inherited: &Self) -> Self {
        let mut merged = inherited.clone();
        for (name, own) in self.0 {
            let value = match (own, inherited.get(&name)) {
                (Var::Table(own), Some(Var::Table(inherited))) => {
                    Var::Table(own.with_inherited(inherited))
                }
                (own, _) => own,
            };
            merged.0.insert(name, value);
        }
        merged
    }
}

impl Var {
    fn replace(&mut self, replacement: &dyn Fn(&Self) -> Option<Self>) {
        match (replacement(self), self) {
            (Some(new), old) => *old = new,
            (None, Self::List(items)) => items.iter_mut().for_each(|it| it.replace(replacement)),
            (None, Self::Table(vars)) => vars.replace(replacement),
            (None, _) => {}
        }
    }

    fn mask(&mut self, is_secret: bool, kept: &[String]) {
        match self {
            Self::Text(text) if is_secret && !kept.contains(text) => HIDDEN.clone_into(text),
            Self::List(items) => items.iter_mut().for_each(|item| item.mask(is_secret, kept)),
            Self::Table(vars) => vars.mask(is_secret, kept),
            Self::Text(_) | Self::Flag(_) | Self::Integer(_) | Self::Float(_) => {}
        }
    }
}

impl FromIterator<(String, Var)> for Vars {
    fn from_iter<I: IntoIterator<Item = (String, Var)>>(vars: I) -> Self {
        Self(vars.into_iter().collect())
    }
}

impl Serialize for Vars {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let hidden = Var::Text(HIDDEN.to_owned());
        to.collect_map(self.iter().map(|(name, value)| match value {
            Var::Text(_) | Var::List(_) | Var::Table(_) if suggests_secret(name) => (name, &hidden),
            _ => (name, value),
        }))
    }
}

/// Whether a setting of this name probably holds a password.
pub(crate) fn suggests_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["passw", "-pass", "adminpw", "secret", "token"]
        .iter()
        .any(|word| name.contains(word))
}
