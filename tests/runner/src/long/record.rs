//! The latest result of each long test. The file is committed, so that it survives a new machine.

use crate::Result;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::ErrorKind;

const PATH: &str = "tests/long/results";
const NEW_PATH: &str = "tests/long/results.new";
const HEADER: &str =
    "# Written by `make test-long`: test, result, CPU seconds, seconds, digest of its inputs.\n";

#[derive(Default)]
pub(super) struct Record(BTreeMap<String, Entry>);

pub(super) struct Entry {
    pub(super) has_passed: bool,
    /// Tests that share a process have equal parts of its time.
    pub(super) cpu_seconds: u64,
    /// Of the whole process, including its waits for a turn to boot.
    pub(super) seconds: u64,
    pub(super) inputs: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Passed,
    Failed,
    /// Its inputs have changed since it ran.
    Outdated,
    NeverRun,
}

impl Record {
    pub(super) fn read() -> Result<Self> {
        let text = match fs_err::read_to_string(PATH) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            text => text?,
        };
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        let entries = lines.map(|line| {
            parse_line(line).ok_or_else(|| format!("{PATH}: delete the invalid line {line:?}"))
        });
        Ok(Self(entries.collect::<std::result::Result<_, _>>()?))
    }

    /// Replaces these tests' lines, and drops those of tests that are not among `all`.
    pub(super) fn update(entries: Vec<(String, Entry)>, all: &[String]) -> Result<()> {
        let mut record = Self::read()?.0;
        record.extend(entries);
        record.retain(|test, _| all.contains(test));
        let mut text = HEADER.to_owned();
        for (test, entry) in &record {
            let result = if entry.has_passed { "passed" } else { "failed" };
            let (cpu, seconds, inputs) = (entry.cpu_seconds, entry.seconds, &entry.inputs);
            writeln!(text, "{test} {result} {cpu} {seconds} {inputs}")?;
        }
        fs_err::write(NEW_PATH, text)?;
        fs_err::File::open(NEW_PATH)?.sync_all()?;
        Ok(fs_err::rename(NEW_PATH, PATH)?)
    }

    pub(super) fn get(&self, test: &str) -> Option<&Entry> {
        self.0.get(test)
    }

    pub(super) fn state(&self, test: &str, inputs: &str) -> State {
        match self.get(test) {
            None => State::NeverRun,
            Some(entry) if entry.inputs != inputs => State::Outdated,
            Some(entry) if entry.has_passed => State::Passed,
            Some(_) => State::Failed,
        }
    }
}

fn parse_line(line: &str) -> Option<(String, Entry)> {
    let [test, result, cpu_seconds, seconds, inputs] = Vec::from_iter(line.split(' '))[..] else {
        return None;
    };
    let entry = Entry {
        has_passed: result == "passed",
        cpu_seconds: cpu_seconds.parse().ok()?,
        seconds: seconds.parse().ok()?,
        inputs: inputs.to_owned(),
    };
    Some((test.to_owned(), entry))
}
