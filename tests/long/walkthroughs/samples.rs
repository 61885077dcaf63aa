//! Runs the commands whose output README.md and the guides show, and compares it.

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

/// Asserts that the lines were printed in this order. `…` stands for other lines, or for the rest of one.
#[track_caller]
fn assert_printed<'a>(shown: impl IntoIterator<Item = &'a str>, printed: &str) {
    let mut lines = printed.lines().map(normalise);
    for line in shown.into_iter().filter(|line| *line != "…") {
        let is_found = match normalise(line).strip_suffix('…') {
            Some(start) => lines.any(|found| found.starts_with(start.trim_end())),
            None => lines.any(|found| found == normalise(line)),
        };
        assert!(is_found, "{line}\n{printed}");
    }
}

/// The guides lock today's packages, so built-in recipes stand in for theirs.
#[test]
fn samples_in_the_guides_are_real() {
    let dir = scratch();
    let check = |page: &str, phrase: &str, command: &str, names: (&str, &str)| {
        let printed = must(&mut bash_in(dir.path(), command)).replace(names.0, names.1);
        assert_printed(find_block(page, phrase).lines(), &printed);
    };
    let (page, names) = ("guide-virtual-machines.md", ("vm-3node", "home"));
    let build = "imgbuild build vm-3node --format qcow2";
    check(page, "next: give", build, names);

    let (page, names) = ("guide-raspberry-pis.md", ("pi-3node", "home"));
    check(page, "boards:", "imgbuild build pi-3node", names);
    let flash = "truncate --size 2G medium; imgbuild flash pi-3node pi-0 medium --yes";
    check(page, "wrote pi-0", flash, ("medium", "/dev/sdb"));

    let (page, names) = ("guide-release.md", ("pi-3node", "NAME"));
    let release = "minisign -G -W -p key.pub -s key; imgbuild release pi-3node --sign-key key";
    check(page, "signed with", release, names);
    let verify = "imgbuild verify releases/pi-3node --key key.pub";
    check(page, "signed by", verify, names);
}

#[test]
fn session_in_the_readme_is_real() {
    let _slot = boot_slots::cluster(3);
    let (dir, block) = (scratch(), find_block("../README.md", "$ imgbuild status"));
    let (commands, shown): (Vec<_>, Vec<_>) =
        block.lines().partition(|line| line.starts_with("$ "));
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
    assert_printed(shown, &printed);
}
