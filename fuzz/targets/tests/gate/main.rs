//! Runs every target under libFuzzer, on its seeds and a bounded number of mutations.
//!
//! libFuzzer provides `main`. With `--target=NAME`, optionally followed by libFuzzer's own options,
//! this binary fuzzes that target. When run as a test, it re-executes itself that way for each
//! target:
//!
//! ```text
//! cargo test -p imgbuild-fuzz-targets --test gate                         all targets, as the gate does
//! cargo test -p imgbuild-fuzz-targets --test gate -- squashfs             those with such a name
//! cargo test -p imgbuild-fuzz-targets --test gate -- --seconds=300        longer; keeps fuzz/corpus/
//! cargo test -p imgbuild-fuzz-targets --test gate -- --target=fat FILE    one input
//! cargo test -p imgbuild-fuzz-targets --test gate -- --write-seeds        makes the binary seeds again
//! ```

#![no_main]
// Without the test harness, clippy does not recognise this as a test.
#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]
// Needed for the expansion of libfuzzer-sys's macro.
#![allow(clippy::disallowed_methods)]

mod disks;
mod programs;
mod runner;
mod seeds;

use imgbuild_fuzz_targets::{Target, find};
use runner::{Length, Runner};
use std::process::exit;
use std::sync::OnceLock;

static CHOSEN: OnceLock<&Target> = OnceLock::new();

libfuzzer_sys::fuzz_target!(init: start(), |data: &[u8]| {
    if let Some(target) = CHOSEN.get() {
        (target.run)(data);
    }
});

/// Standard test harness options that take a value. `cargo test` passes them to every test binary.
const WITH_VALUE: [&str; 5] = ["--skip", "--test-threads", "--color", "--format", "-Z"];

/// Returns to libFuzzer if a target was named. Otherwise runs the requested command and exits.
fn start() {
    let mut length = Length::Gate;
    let mut filters = Vec::new();
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        if let Some(name) = argument.strip_prefix("--target=") {
            match find(name) {
                Some(target) => CHOSEN.get_or_init(|| target),
                None => usage(&format!("there is no target {name:?}")),
            };
            return;
        }
        match (argument.as_str(), argument.strip_prefix("--seconds=")) {
            (_, Some(text)) => match text.parse() {
                Ok(seconds) => length = Length::Seconds(seconds),
                Err(_) => usage(&format!("{argument}: expected a number of seconds")),
            },
            ("--list", _) => exit(0),
            ("--write-seeds", _) => {
                seeds::write();
                exit(0);
            }
            (option, _) if WITH_VALUE.contains(&option) => {
                arguments.next();
            }
            (option, _) if option.starts_with('-') => {}
            (filter, _) => filters.push(filter.to_owned()),
        }
    }
    exit(i32::from(!Runner::new(length).run(&filters)));
}

fn usage(problem: &str) -> ! {
    eprintln!("{problem}; see the head of fuzz/targets/tests/gate/main.rs");
    exit(2);
}
