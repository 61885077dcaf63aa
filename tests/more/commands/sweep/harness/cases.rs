//! Lists the cases of a scenario, and judges each.

use super::run::{Disturbance, Run, execute, prepare};
use super::storage::Storage;
use super::{Fault, Scenario};
use crate::support::run;
use imgbuild_base::Digest;
use nix::libc::{SIGHUP, SIGPIPE, SIGTERM};
use std::collections::BTreeSet;
use std::time::Instant;

struct Judge<'a> {
    scenario: &'a Scenario<'a>,
    storage: Storage<'a>,
    /// The result of an undisturbed run.
    expected: String,
    min_backups: Vec<u64>,
    /// The states from which running again is known to finish the job.
    recoverable: BTreeSet<Digest>,
    /// The patterns of the exemptions that were needed.
    exempted: BTreeSet<&'a str>,
}

/// Returns the first few lines that only one of the texts has.
fn difference(expected: &str, found: &str) -> String {
    let only = |sign: char, text: &str, other: &str| -> String {
        let lines = text
            .lines()
            .filter(|line| other.lines().all(|it| it != *line));
        let lines = lines.take(4).map(|line| format!("\n      {sign} {line}"));
        lines.collect()
    };
    only('-', expected, found) + &only('+', found, expected)
}

fn program(step: &str) -> &str {
    step.split_once(' ').map_or(step, |(name, _)| name)
}

impl Judge<'_> {
    fn execute(&self, words: &[String], disturbance: Option<&Disturbance<'_>>) -> Run {
        execute(self.scenario, &self.storage, words, disturbance)
    }

    fn result(&self, run: &Run) -> String {
        let Scenario { node, observed, .. } = self.scenario;
        let mut result = match &self.scenario.result {
            Some(script) => node.sh(&format!("{script}\ntrue")),
            None => format!("{}\n{}", run.stdout, self.storage.listing()),
        };
        if !observed.is_empty() {
            result += &node.sh(&format!("{observed}true"));
        }
        result
    }

    fn backups(&self) -> Vec<u64> {
        let script = self.scenario.backups.as_ref();
        let printed = script.map_or_default(|script| self.scenario.node.sh(script));
        let numbers = printed.split_whitespace();
        numbers.map(|number| number.parse().unwrap()).collect()
    }

    #[track_caller]
    fn run_undisturbed(&self) -> Run {
        self.storage.restore(&self.scenario.reset);
        let run = self.execute(&self.scenario.command, None);
        let (name, status) = (&self.scenario.name, run.status);
        assert!(
            run.succeeded,
            "{name} fails undisturbed, with {status}: {}{}",
            run.stdout, run.stderr
        );
        run
    }

    /// Returns the invariants that do not hold after `run`.
    fn broken_invariants(&self, fault: Fault, run: &Run) -> Vec<String> {
        let (scenario, mut broken) = (self.scenario, Vec::new());
        for marker in &scenario.markers {
            if !self.storage.contains(marker) {
                broken.push(format!("the data {marker:?} is lost"));
            }
        }
        let (backups, min) = (self.backups(), &self.min_backups);
        if backups.len() != min.len() || backups.iter().zip(min).any(|(now, min)| now < min) {
            broken.push(format!("the backups fell from {min:?} to {backups:?}"));
        }
        for (rule, script) in &scenario.invariants {
            let mut command = scenario.node.script(script);
            command.env("FAULT", fault.word());
            let output = self::run(command.env("STATUS", run.status.to_string()));
            if !output.status.success() {
                let printed = [output.stdout, output.stderr].concat();
                let printed = String::from_utf8_lossy(&printed);
                broken.push(format!("not true: {rule} {}", printed.trim()));
            }
        }
        let checks = scenario.checks.iter();
        broken.extend(checks.filter_map(|check| check(scenario.node).err()));
        broken
    }

    /// Returns what is wrong with running the script again.
    fn recover(&mut self) -> Option<String> {
        let scenario = self.scenario;
        // A scenario that needs a reset has state that the fingerprint does not cover.
        let state = scenario.reset.is_empty();
        let state = state.then(|| self.storage.fingerprint()).flatten();
        if state.is_some_and(|state| self.recoverable.contains(&state)) {
            return None;
        }
        let run = self.execute(scenario.again.as_ref().unwrap_or(&scenario.command), None);
        if !run.succeeded {
            let printed = run.stdout + &run.stderr;
            return Some(format!("running again fails: {}", printed.trim()));
        }
        let result = self.result(&run);
        if result != self.expected {
            let difference = difference(&self.expected, &result);
            return Some(format!("running again gives a wrong result:{difference}"));
        }
        self.recoverable.extend(state);
        None
    }

    /// Runs a case, and returns what is wrong.
    fn try_case(&mut self, disturbance: &Disturbance<'_>) -> Vec<String> {
        let (scenario, fault) = (self.scenario, disturbance.fault);
        self.storage.restore(&scenario.reset);
        let run = self.execute(&scenario.command, Some(disturbance));
        let Some(step) = &run.disturbed else {
            return vec!["the step was not reached: the steps differ between runs".to_owned()];
        };
        if fault == Fault::FullDisk {
            self.storage.free_space();
        } else if fault == Fault::PowerCut {
            self.storage.lose_memory();
            if !scenario.boot.is_empty() {
                let boot = self::run(&mut scenario.node.script(&scenario.boot));
                if !boot.status.success() {
                    let printed = String::from_utf8_lossy(&boot.stderr);
                    return vec![format!("the next boot fails: {}", printed.trim())];
                }
            }
        }

        let mut wrong = self.broken_invariants(fault, &run);
        if run.succeeded {
            let mut exemptions = scenario.exemptions.iter();
            let exemption = exemptions.find(|it| fault == Fault::Failure && it.matches(step));
            self.exempted
                .extend(exemption.map(|it| it.pattern.as_str()));
            let result = self.result(&run);
            if result == self.expected {
                if fault == Fault::Failure && exemption.is_none() {
                    wrong.push("the failure is ignored".to_owned());
                }
                return wrong;
            }
            if !exemption.is_some_and(|it| it.changes_result) {
                let difference = difference(&self.expected, &result);
                wrong.push(format!("it succeeds with a wrong result:{difference}"));
            }
        }
        if scenario.reboots && fault != Fault::PowerCut {
            self.storage.lose_memory();
        }
        wrong.extend(self.recover());
        wrong
    }
}

#[track_caller]
pub(super) fn sweep(scenario: &Scenario<'_>) -> String {
    let (name, start) = (&scenario.name, Instant::now());
    let mut judge = Judge {
        scenario,
        storage: Storage::save(scenario.node, &scenario.dirs),
        expected: String::new(),
        min_backups: Vec::new(),
        recoverable: BTreeSet::new(),
        exempted: BTreeSet::new(),
    };
    prepare(scenario);
    judge.storage.restore(&scenario.reset);
    let backups_before = judge.backups();
    let undisturbed = judge.run_undisturbed();
    judge.expected = judge.result(&undisturbed);
    let backups = judge.backups().into_iter().zip(backups_before);
    judge.min_backups = backups.map(|(after, before)| after.min(before)).collect();
    let steps = &undisturbed.steps;
    assert!(!steps.is_empty(), "{name} starts no program");

    let filter = std::env::var("IMGBUILD_TEST_SWEEP").unwrap_or_default();
    let (mut report, mut cases) = (String::new(), 0);
    for &fault in &scenario.faults {
        let stride = match fault {
            Fault::Failure => 1,
            // These differ from SIGKILL only in that the script's traps run.
            Fault::Signal(SIGTERM) => 3 * scenario.stride,
            Fault::Signal(SIGHUP) => 5 * scenario.stride,
            Fault::Signal(SIGPIPE) => 7 * scenario.stride,
            _ => scenario.stride,
        };
        // From the end, because the first steps rarely change anything.
        for (at, step) in steps.iter().enumerate().rev().step_by(stride) {
            let case = format!("{name}: {fault:?} at step {}, `{step}`", at + 1);
            // Until a block is allocated or freed, it makes no difference when the disks fill up.
            let usage = undisturbed.usage.get(at..=at + stride);
            let is_repeat = fault == Fault::FullDisk
                && at >= stride
                && usage.is_some_and(|usage| usage.iter().all(|it| *it == usage[0]));
            if is_repeat || !case.contains(&filter) {
                continue;
            }
            let name = program(step);
            let count = steps[..=at].iter().filter(|it| program(it) == name).count();
            cases += 1;
            for wrong in judge.try_case(&Disturbance { fault, name, count }) {
                report += &format!("{case}\n    {wrong}\n");
            }
        }
    }
    for exemption in &scenario.exemptions {
        if filter.is_empty() && !judge.exempted.contains(exemption.pattern.as_str()) {
            report += &format!("{name}: `{}` needs no exemption\n", exemption.pattern);
        }
    }

    let last = judge.run_undisturbed();
    let difference = difference(&judge.expected, &judge.result(&last));
    assert!(
        difference.is_empty(),
        "{name}: the undisturbed result varies:{difference}"
    );
    let (steps, time) = (steps.len(), start.elapsed());
    eprintln!("{name}: {steps} steps, {cases} cases, {time:.1?}");
    assert!(report.is_empty(), "\n{report}");
    last.stdout
}
