//! Runs the long tests, each in its own process, and keeps their record.

mod cgroup;
mod inputs;
mod record;
mod rules;
mod summary;

use crate::Result;
use crate::host::count_processors;
use crate::programs::{TestProgram, compile_programs};
use crate::queue::{Job, Outcome, run_jobs};
use cgroup::Cgroup;
use inputs::{Checkout, InputDigests};
use record::{Entry, Record, State};
use rules::{Rules, group_of, is_within};
use std::collections::{BTreeMap, BTreeSet};

/// The limit for tests that mostly sleep, or wait for a turn to boot.
const JOBS_PER_PROCESSOR: usize = 4;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Only list the tests that would run
    #[arg(long)]
    pending: bool,
    /// Also run the tests that have passed
    #[arg(long)]
    rerun: bool,
    /// Groups, modules or tests [default: all]
    names: Vec<String>,
}

/// Tests that run in one process.
struct Batch {
    name: String,
    tests: Vec<String>,
}

/// Returns whether all selected tests have passed.
pub(crate) fn run_tests(options: &Options) -> Result<bool> {
    let rules = Rules::read()?;
    // Before compiling, so that a later edit cannot pass for what was tested.
    let checkout = Checkout::read()?;
    let program = compile_programs(&["--test=long".to_owned()])?.remove(0);
    let all = program.list_tests()?;
    rules.check_names(&all)?;
    let digests = checkout.digest_inputs(&rules, &select_tests(&all, &options.names)?)?;

    let record = Record::read()?;
    if options.pending {
        summary::print_pending(&record, &digests);
        return Ok(true);
    }
    let pending = digests
        .iter()
        .filter(|(test, digest)| options.rerun || record.state(test, digest) != State::Passed);
    let batches = plan_batches(pending.map(|(test, _)| test), &rules, &record);

    let jobs = batches.into_iter().map(|batch| create_job(&program, batch));
    let processors = count_processors();
    let width = processors..=JOBS_PER_PROCESSOR * processors;
    run_jobs(jobs, width, |(batch, cgroup), outcome| {
        if !outcome.status.success() {
            print!("{}", outcome.summarise_failure());
        }
        let entries = create_entries(&batch, &outcome, &cgroup, &rules, &digests)?;
        Record::update(entries, &all)
    })?;

    let record = Record::read()?;
    summary::print_groups(&record, &digests);
    Ok(summary::print_pending(&record, &digests) == 0)
}

fn select_tests(all: &[String], names: &[String]) -> Result<Vec<String>> {
    let is_unknown = |name: &&String| !all.iter().any(|test| is_within(test, name));
    if let Some(name) = names.iter().find(is_unknown) {
        let groups = BTreeSet::from_iter(all.iter().map(|test| group_of(test)));
        let groups = Vec::from_iter(groups).join(" ");
        return Err(format!("no test or group is named {name:?}; the groups are: {groups}").into());
    }
    let is_selected =
        |test: &&String| names.is_empty() || names.iter().any(|name| is_within(test, name));
    Ok(all.iter().filter(is_selected).cloned().collect())
}

/// Returns the longest first. A test that has never run counts as the longest.
fn plan_batches<'a>(
    tests: impl Iterator<Item = &'a String>,
    rules: &Rules,
    record: &Record,
) -> Vec<Batch> {
    let mut by_name = BTreeMap::<_, Vec<_>>::new();
    for test in tests {
        let name = rules.find_shared_process(test).unwrap_or(test);
        by_name.entry(name).or_default().push(test.clone());
    }
    let mut batches = Vec::from_iter(by_name.into_iter().map(|(name, tests)| Batch {
        name: name.to_owned(),
        tests,
    }));
    batches.sort_by_key(|batch| {
        let entries = batch.tests.iter().map(|test| record.get(test));
        let seconds = entries.map(|entry| entry.map_or(u64::MAX, |entry| entry.seconds));
        std::cmp::Reverse(seconds.max())
    });
    batches
}

fn create_job(program: &TestProgram, batch: Batch) -> Result<Job<(Batch, Cgroup)>> {
    let cgroup = Cgroup::create(&batch.name)?;
    let mut command = program.command(&cgroup.wrapper());
    // With one thread, libtest would print a test's output in the middle of its result.
    let threads = format!("--test-threads={}", count_processors() + 1);
    command.args(["--no-capture", "--exact", &threads]);
    command.args(&batch.tests);
    Ok(Job {
        name: batch.name.clone(),
        command,
        context: (batch, cgroup),
    })
}

fn create_entries(
    batch: &Batch,
    outcome: &Outcome,
    cgroup: &Cgroup,
    rules: &Rules,
    digests: &InputDigests,
) -> Result<Vec<(String, Entry)>> {
    let cpu_seconds = cgroup.read_cpu()?.as_secs() / u64::try_from(batch.tests.len())?;
    // Tests read scripts and recipes while they run.
    let digests_now = Checkout::read()?.digest_inputs(rules, &batch.tests)?;
    let entries = digests_now.into_iter().map(|(test, digest)| {
        let mut lines = outcome.tests();
        let entry = Entry {
            has_passed: outcome.status.success()
                || lines.any(|line| line.name == test && line.has_passed),
            cpu_seconds,
            seconds: outcome.elapsed.as_secs(),
            inputs: if digest == digests[&test] {
                digest
            } else {
                "edited".to_owned()
            },
        };
        (test, entry)
    });
    Ok(entries.collect())
}
