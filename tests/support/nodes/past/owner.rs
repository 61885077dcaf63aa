//! An owner who types only what `status` and the errors advise.

use super::{Past, RECIPE};
use crate::support::deadline::Deadline;
use crate::support::nodes::containers::eventually;
use crate::support::program::hurry;
use crate::support::{imgbuild, run};
use std::process::Output;
use std::time::{Duration, Instant};

/// More commands than this mean that the advice leads in a circle.
const MAX_STEPS: usize = 6;
/// The pause between two looks at `status`. An owner acts on advice that has not changed in between.
const SECOND_LOOK: Duration = Duration::from_secs(4);

impl Past {
    /// Runs a line in the checkout, with the recipe for `NAME`.
    pub fn try_command(&self, line: &str) -> Output {
        let mut shell = self.nodes.project_command("sh");
        let function = r#"imgbuild() { PATH=${PROGRAM%/*}:$PATH env "$HURRY" imgbuild "$@"; }"#;
        shell.env("HURRY", hurry::preload());
        shell.env("PROGRAM", imgbuild().get_program());
        let line = line.replace("NAME", RECIPE);
        run(shell.args(["-ec", &format!("{function}\n{line}")]))
    }

    /// Runs a command until it succeeds, following the hints of its errors. Returns what it then printed.
    #[track_caller]
    pub fn type_command(&self, line: &str) -> String {
        let mut line = line.to_owned();
        for _ in 0..MAX_STEPS {
            let started = Instant::now();
            let output = self.try_command(&line);
            let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            eprintln!("$ {line}   # {:.0?}\n{printed}", started.elapsed());
            if output.status.success() {
                return printed;
            }
            let (_, hint) = printed.rsplit_once("help:").unwrap_or_default();
            let steps = hint
                .lines()
                .filter_map(|step| step.trim().strip_circumfix('`', '`'));
            let steps = Vec::from_iter(steps);
            if !steps.is_empty() {
                return steps.iter().map(|step| self.type_command(step)).collect();
            }
            let Some(option) = find_option(hint) else {
                panic!("`{line}` has failed, and names nothing that helps");
            };
            line = format!("{line} {option}");
        }
        panic!("the errors of `{line}` lead in a circle");
    }

    /// Returns the last line of `status`, as an error if it fails.
    pub fn read_verdict(&self) -> Result<String, String> {
        let output = self.try_command("imgbuild status NAME");
        let printed = String::from_utf8(output.stdout).unwrap();
        let Some(verdict) = printed.lines().next_back().map(str::to_owned) else {
            panic!("{}", String::from_utf8_lossy(&output.stderr));
        };
        fs_err::write(self.path("status"), printed).unwrap();
        if output.status.success() {
            Ok(verdict)
        } else {
            Err(verdict)
        }
    }

    /// Waits until `status` fails with a verdict that contains `words`.
    #[track_caller]
    pub fn await_advice(&self, words: &str) {
        let deadline = Deadline::after_secs(120);
        while !self.read_verdict().is_err_and(|line| line.contains(words)) {
            assert!(!deadline.has_passed(), "{words}: {}", self.last_status());
            std::thread::sleep(SECOND_LOOK);
        }
        eprintln!("{}", self.last_status());
    }

    /// Types the commands that `status` advises until it succeeds, and returns their verbs.
    #[track_caller]
    pub fn follow_status(&self) -> Vec<String> {
        let mut verbs = Vec::new();
        while let Some(command) = self.await_command() {
            verbs.push(command.split(' ').nth(1).unwrap().to_owned());
            assert!(verbs.len() <= MAX_STEPS, "a circle: {verbs:?}");
            self.type_command(&command);
        }
        verbs
    }

    /// Types the command with these words that `status` advises, even if only in a warning.
    #[track_caller]
    pub fn heed_warning(&self, words: &str) {
        let command = eventually(words, || {
            let _ = self.read_verdict();
            let status = self.last_status();
            let mut quoted = status.split('`').skip(1).step_by(2);
            let command = quoted.find(|line| line.contains(words)).map(str::to_owned);
            command.ok_or_else(|| status.clone())
        });
        self.type_command(&command);
    }

    /// Returns the command that `status` keeps advising, or nothing once it succeeds.
    #[track_caller]
    fn await_command(&self) -> Option<String> {
        let deadline = Deadline::after_secs(180);
        let mut previous = None;
        loop {
            let command = find_command(&self.read_verdict().err()?);
            if command.is_some() && command == previous {
                eprintln!("{}", self.last_status());
                return command;
            }
            assert!(!deadline.has_passed(), "no cure: {}", self.last_status());
            previous = command;
            std::thread::sleep(SECOND_LOOK);
        }
    }

    fn last_status(&self) -> String {
        fs_err::read_to_string(self.path("status")).unwrap()
    }
}

/// Returns the first option that a hint says to pass.
fn find_option(hint: &str) -> Option<String> {
    let hint = Vec::from_iter(hint.split_whitespace()).join(" ");
    let (_, rest) = hint.split_once("pass ")?;
    let mut words = rest.split([' ', ',', ':', ';', '`']);
    match words.find(|word| !word.is_empty())? {
        "--confirm" => Some(format!("--confirm {}", words.next()?)),
        option => option.starts_with("--").then(|| option.replace('.', "")),
    }
}

/// Returns the first command in a text that changes something.
fn find_command(text: &str) -> Option<String> {
    let mut quoted = text.split('`').skip(1).step_by(2);
    let only_looks =
        |line: &str| ["status", "logs"].contains(&line.split(' ').nth(1).unwrap_or_default());
    let command = quoted.find(|line| line.starts_with("imgbuild ") && !only_looks(line));
    command.map(str::to_owned)
}
