//! Runs libFuzzer once per target, two at a time, and parses its output.

use imgbuild_fuzz_targets::{TARGETS, Target, memory};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Mutex;
use std::time::Instant;

/// Maximum total size of all seeds, in bytes.
const MAX_SEED_BYTES: u64 = 300 << 10;
/// Number of targets to run in parallel.
const PARALLEL_TARGETS: usize = 2;
/// Seconds after which a single input counts as a hang. The slowest take a tenth of a second on an
/// idle machine.
const TIMEOUT: u32 = 20;
/// RSS limit per process: the Rust allocation limit plus 128 MiB for C libraries and libFuzzer
/// itself.
const RESIDENT_MIB: usize = (memory::LIMIT >> 20) + 128;

/// The fuzzing duration per target.
#[derive(Clone, Copy)]
pub(crate) enum Length {
    /// Short enough to run on every change: a fixed number of runs, capped at a few seconds.
    Gate,
    /// A fixed number of seconds, starting from the corpus of earlier such runs.
    Seconds(u32),
}

/// The fuzz directory and the duration to run for.
pub(crate) struct Runner {
    fuzz: PathBuf,
    length: Length,
}

impl Runner {
    pub(crate) fn new(length: Length) -> Self {
        let fuzz = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        Self {
            fuzz: fuzz.to_owned(),
            length,
        }
    }

    /// Runs the targets whose names contain one of `filters`, or all if there are no filters.
    /// Returns false if any failed.
    pub(crate) fn run(&self, filters: &[String]) -> bool {
        let mut good = self.check_seeds();
        let wanted = |target: &&Target| {
            filters.is_empty() || filters.iter().any(|filter| target.name.contains(filter))
        };
        let left = Mutex::new(TARGETS.iter().filter(wanted));
        let failed = Mutex::new(Vec::new());
        println!("target            runs  slowest, s  peak, MiB  took, s");
        std::thread::scope(|threads| {
            for _ in 0..PARALLEL_TARGETS {
                threads.spawn(|| {
                    loop {
                        let next = left.lock().unwrap().next();
                        let Some(target) = next else { break };
                        if !self.run_target(target) {
                            failed.lock().unwrap().push(target.name);
                        }
                    }
                });
            }
        });
        for name in failed.into_inner().unwrap() {
            println!("FAILED: {name}");
            good = false;
        }
        good
    }

    /// Checks that every target has seeds, that every seed directory has a target, and that the
    /// seeds are small.
    fn check_seeds(&self) -> bool {
        let mut good = true;
        let mut size = 0;
        for entry in fs_err::read_dir(self.fuzz.join("seeds")).unwrap() {
            let dir = entry.unwrap();
            let name = dir.file_name();
            if !TARGETS.iter().any(|target| *target.name == *name) {
                eprintln!("fuzz/seeds/{} belongs to no target", name.display());
                good = false;
            }
            let files = fs_err::read_dir(dir.path()).unwrap();
            size += files
                .map(|file| file.unwrap().metadata().unwrap().len())
                .sum::<u64>();
        }
        for target in TARGETS {
            if !self.fuzz.join("seeds").join(target.name).is_dir() {
                eprintln!(
                    "fuzz/seeds/{} is missing: give the target seeds",
                    target.name
                );
                good = false;
            }
        }
        if size > MAX_SEED_BYTES {
            eprintln!("fuzz/seeds has {size} bytes: expected at most {MAX_SEED_BYTES}");
            good = false;
        }
        good
    }

    fn run_target(&self, target: &Target) -> bool {
        let start = Instant::now();
        let scratch = tempfile::tempdir().unwrap();
        let corpus = match self.length {
            Length::Gate => scratch.path().to_owned(),
            Length::Seconds(_) => self.fuzz.join("corpus").join(target.name),
        };
        let artifacts = self.fuzz.join("artifacts").join(target.name);
        for dir in [&corpus, &artifacts] {
            fs_err::create_dir_all(dir).unwrap();
        }
        let limits = match self.length {
            Length::Gate => vec!["-runs=4000".to_owned(), "-max_total_time=2".to_owned()],
            Length::Seconds(seconds) => vec![format!("-max_total_time={seconds}")],
        };
        // libFuzzer writes new inputs into the first directory.
        let output = Command::new(std::env::current_exe().unwrap())
            .arg(format!("--target={}", target.name))
            .args(limits)
            .arg(format!("-max_len={}", target.max_len))
            .arg(format!("-timeout={TIMEOUT}"))
            .arg(format!("-rss_limit_mb={RESIDENT_MIB}"))
            .arg(format!("-artifact_prefix={}/", artifacts.display()))
            .args(["-seed=1", "-print_final_stats=1", "-verbosity=0"])
            .args([corpus, self.fuzz.join("seeds").join(target.name)])
            .output()
            .unwrap();
        report(target, &output, start.elapsed().as_secs_f32());
        output.status.success()
    }
}

fn report(target: &Target, output: &Output, took: f32) {
    let text = String::from_utf8_lossy(&output.stderr);
    let stat = |name: &str| {
        text.lines()
            .find_map(|line| line.strip_prefix(name))
            .map_or("?", |value| value.trim_start_matches(':').trim())
    };
    let runs = stat("stat::number_of_executed_units");
    let slowest = stat("stat::slowest_unit_time_sec");
    let peak = stat("stat::peak_rss_mb");
    let name = target.name;
    println!("{name:<15}{runs:>8}{slowest:>10}{peak:>11}{took:>10.1}");
    if !output.status.success() {
        println!("{text}");
        println!(
            "the input is the last file in fuzz/artifacts/{name}; run it again with\n  \
             cargo test -p imgbuild-fuzz-targets --test gate -- --target={name} FILE"
        );
    }
}
