//! Runs the session at the top of README.md, and compares what it prints.

use crate::support::fixtures::manual::find_block;
use crate::support::program::bash::bash_in;
use crate::support::vm::boot_slots;
use crate::support::{must, scratch};

/// Removes what differs between runs and versions: figures, the leader, and the width of columns.
fn normalise(line: &str) -> String {
    let is_figure = |word: &&str| word.starts_with(|c: char| c.is_ascii_digit());
    let words = line.split_whitespace().filter(|word| !is_figure(word));
    Vec::from_iter(words)
        .join(" ")
        .replace("leader", "follower")
}

#[test]
fn session_in_the_readme_is_real() {
    let _slot = boot_slots::cluster(3);
    let (dir, block) = (scratch(), find_block("../README.md", "$ imgbuild status"));
    let (commands, shown): (Vec<_>, Vec<_>) = block.lines().partition(|it| it.starts_with("$ "));
    let commands = Vec::from_iter(commands.iter().map(|line| line.trim_prefix("$ ")));
    let [build, run, status, power_off, put] = commands[..] else {
        panic!("{commands:?}");
    };
    let (run, _) = run.split_once('#').unwrap();
    // A person is slower than the election of a new leader.
    let pause = "until imgbuild etcdctl vm-3node get greeting >/dev/null; do sleep 1; done";
    let session = format!("exec >>printed 2>&1\n{status}\n{power_off}\n{pause}\n{put}\n");
    fs_err::write(dir.path().join("session"), session).unwrap();
    let script = format!("{build} >printed\n{run} --until healthy -- bash -e session");
    must(&mut bash_in(dir.path(), &script));

    let printed = fs_err::read_to_string(dir.path().join("printed")).unwrap();
    let mut lines = printed.lines().map(normalise);
    for line in shown.into_iter().filter(|line| *line != "…") {
        assert!(
            lines.any(|found| found == normalise(line)),
            "{line}\n{printed}"
        );
    }
}
