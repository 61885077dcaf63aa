//! Runs the tests for the Makefile, from the top of the workspace. See docs/contributing/tests.md.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "this program only reports"
)]

mod gate;
mod host;
mod long;
mod programs;
mod queue;

use clap::Parser;
use std::process::ExitCode;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

#[derive(Parser)]
enum Command {
    /// Run every test of some test programs, and report their times
    Gate(gate::Options),
    /// Run the long tests that have not passed with the present inputs, and record the results
    Long(long::Options),
}

fn main() -> ExitCode {
    let has_passed = match Command::parse() {
        Command::Gate(options) => gate::run_programs(&options),
        Command::Long(options) => long::run_tests(&options),
    };
    match has_passed {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}
