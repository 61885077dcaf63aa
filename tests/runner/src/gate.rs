//! Runs whole test programs. It skips nothing and records nothing.

use crate::Result;
use crate::host::count_processors;
use crate::programs::compile_programs;
use crate::queue::{Job, Outcome, run_jobs};
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::PathBuf;

/// These start first, so that the short programs fill the time that they leave.
const LONGEST_PROGRAMS: [&str; 4] = [
    "imgbuild/more_commands",
    "imgbuild/more_boots",
    "imgbuild/boots",
    "imgbuild/commands",
];
const SLOWEST_TESTS: usize = 20;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Also append the report to this file
    #[arg(long, env = "TEST_REPORT")]
    report: Option<PathBuf>,
    /// Start each program through this command
    #[arg(long, value_delimiter = ' ')]
    wrapper: Vec<String>,
    /// The options of `cargo test` that select the programs
    #[arg(last = true)]
    targets: Vec<String>,
}

/// Returns whether all programs have passed.
pub(crate) fn run_programs(options: &Options) -> Result<bool> {
    let mut programs = compile_programs(&options.targets)?;
    programs.sort_by_key(|program| {
        let mut longest = LONGEST_PROGRAMS.iter();
        let rank = longest.position(|name| *name == program.name);
        (rank.unwrap_or(usize::MAX), program.name.clone())
    });
    let jobs = programs.iter().map(|program| {
        Ok(Job {
            name: program.name.clone(),
            command: program.command(&options.wrapper),
            context: (),
        })
    });

    let mut outcomes = Vec::new();
    // Each program has enough threads for all processors.
    run_jobs(jobs, 1..=count_processors(), |(), outcome| {
        if !outcome.status.success() {
            println!("{}", outcome.output);
        }
        outcomes.push(outcome);
        Ok(())
    })?;

    let report = write_report(&mut outcomes)?;
    print!("{report}");
    if let Some(path) = &options.report {
        let mut file = fs_err::File::options().append(true).open(path)?;
        file.write_all(report.as_bytes())?;
    }
    Ok(outcomes.iter().all(|outcome| outcome.status.success()))
}

fn write_report(outcomes: &mut [Outcome]) -> Result<String> {
    let mut report = String::from("\n seconds      CPU  test program\n");
    outcomes.sort_by_key(|outcome| std::cmp::Reverse(outcome.elapsed));
    for outcome in &*outcomes {
        let (elapsed, cpu) = (outcome.elapsed.as_secs_f64(), outcome.cpu.as_secs_f64());
        writeln!(report, "{elapsed:8.1} {cpu:8.1}  {}", outcome.name)?;
    }

    report += "\n seconds  slowest tests, including their waits for shared fixtures\n";
    let tests = outcomes
        .iter()
        .flat_map(|outcome| outcome.tests().map(|test| (test, &outcome.name)));
    let mut tests = Vec::from_iter(tests);
    tests.sort_by(|(left, _), (right, _)| right.seconds.total_cmp(&left.seconds));
    for (test, program) in tests.iter().take(SLOWEST_TESTS) {
        writeln!(report, "{:8.1}  {program} {}", test.seconds, test.name)?;
    }

    for outcome in outcomes.iter().filter(|outcome| !outcome.status.success()) {
        write!(report, "\n{}", outcome.summarise_failure())?;
    }
    Ok(report)
}
