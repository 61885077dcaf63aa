//! The table in `tests/long/inputs.toml`, which describes its keys.

use crate::Result;
use serde::Deserialize;

const PATH: &str = "tests/long/inputs.toml";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Rules {
    pub(super) irrelevant: Vec<String>,
    pub(super) variables: Vec<String>,
    shared_processes: Vec<String>,
    #[serde(default, rename = "row")]
    rows: Vec<Row>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Row {
    tests: Vec<String>,
    inputs: Inputs,
}

#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "lowercase")]
pub(super) enum Inputs {
    Also(Vec<String>),
    Only(Vec<String>),
}

impl Rules {
    pub(super) fn read() -> Result<Self> {
        let text = fs_err::read_to_string(PATH)?;
        toml::from_str(&text).map_err(|error| format!("{PATH}: {error}").into())
    }

    /// Refuses a name that no longer applies to any test.
    pub(super) fn check_names(&self, all: &[String]) -> Result<()> {
        let names = self.rows.iter().flat_map(|row| &row.tests);
        let mut names = names.chain(&self.shared_processes);
        match names.find(|name| !all.iter().any(|test| is_within(test, name))) {
            Some(name) => Err(format!("{PATH}: no test or module is named {name:?}").into()),
            None => Ok(()),
        }
    }

    pub(super) fn find_inputs(&self, test: &str) -> Option<&Inputs> {
        let applies = |row: &&Row| row.tests.iter().any(|name| is_within(test, name));
        self.rows.iter().find(applies).map(|row| &row.inputs)
    }

    pub(super) fn find_shared_process(&self, test: &str) -> Option<&str> {
        let mut modules = self.shared_processes.iter().map(String::as_str);
        modules.find(|module| is_within(test, module))
    }
}

/// Whether `name` is the test itself, or a module around it.
pub(super) fn is_within(test: &str, name: &str) -> bool {
    let rest = test.strip_prefix(name);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

pub(super) fn group_of(test: &str) -> &str {
    test.split_once("::").map_or(test, |(group, _)| group)
}
