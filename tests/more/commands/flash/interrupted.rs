//! A card must not boot if flashing it was interrupted.

use super::*;
use crate::support::deadline::Deadline;

/// Returns a flash command wrapped in strace, which delays or fails a system call.
fn traced(inject: &str, device: &Path) -> Command {
    under_strace(
        &["-o", "/dev/null", "-e", &format!("inject={inject}")],
        device,
    )
}

fn under_strace(words: &[&str], device: &Path) -> Command {
    let flash = built().flash(device);
    let mut command = Command::new("strace");
    command.args(["-f", "-qq"]).args(words);
    command.arg(flash.get_program()).args(flash.get_args());
    for (name, value) in flash.get_envs() {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    command
}

/// The card is unbootable throughout the flash. Its first MiB is zeroed and synced before any other
/// write, and only gets its contents after everything else is written.
#[test]
fn first_mib_is_written_last() {
    let dir = scratch();
    let card = card(dir.path(), 400);
    let trace = dir.path().join("trace");
    let calls = [
        "-y",
        "-e",
        "trace=fallocate,pwrite64,fdatasync",
        "-s",
        "0",
        "-o",
    ];
    let words = [&calls[..], &[trace.to_str().unwrap()]].concat();
    must(&mut under_strace(&words, &card));
    let text = fs_err::read_to_string(&trace).unwrap();
    let of_card = format!("<{}>", card.display());
    // The offset of each write, or `None` for a sync. Skip failed calls: if the file system cannot
    // zero a range, zeros are written instead.
    let calls: Vec<Option<u64>> = text
        .lines()
        .filter(|line| line.contains(&of_card) && !line.contains(" = -1 "))
        .map(|line| {
            let mut words = line
                .split([')', '<', '>'])
                .filter(|text| text.starts_with(", "))
                .flat_map(|text| text.trim().rsplit(", "));
            let offset = if line.contains("fallocate(") {
                words.nth(1)
            } else {
                words.next()
            };
            offset.map(|offset| offset.parse().unwrap())
        })
        .collect();
    let first = calls.iter().position(Option::is_some).unwrap();
    assert_eq!(calls[first..first + 2], [Some(0), None], "{text}");
    let last = calls.iter().rposition(Option::is_some).unwrap();
    assert_eq!(calls[last - 1..], [None, Some(0), None], "{text}");
    let between: Vec<u64> = calls[first + 1..last].iter().flatten().copied().collect();
    assert!(
        between.len() > 50 && between.iter().all(|at| *at >= MIB),
        "{text}"
    );
}

#[test]
fn failed_flash_leaves_the_card_unbootable() {
    let dir = scratch();
    let card = card(dir.path(), 400);
    // Kill the flash halfway through.
    let mut flash = traced("fdatasync:delay_enter=500000", &card)
        .stderr(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let deadline = Deadline::after_secs(120);
    while bytes(&card, 16 * MIB, MIB) == vec![0xEE; 1 << 20] {
        assert!(!deadline.has_passed() && flash.try_wait().unwrap().is_none());
        std::thread::sleep(Duration::from_millis(50));
    }
    kill_tree(&mut flash);
    assert!(is_zero(&card, 0, MIB));
    must_fail(imgbuild().arg("inspect").arg(&card), 6);

    // Persistent write errors, as from a bad block or a removed card.
    for (error, says) in [
        ("pwrite64:error=EIO:when=12", "Input/output error"),
        ("pwrite64:error=ENODEV:when=20+", "No such device"),
        ("fdatasync:error=EIO:when=2+", "did not reach the medium"),
    ] {
        let output = must_fail(&mut traced(error, &card), 10);
        assert_says(&output, &[says, "offset", "will not boot in this state"]);
        assert!(is_zero(&card, 0, MIB), "{error}");
    }
    let full = "pwrite64:error=ENOSPC:when=20+";
    let output = must_fail(&mut traced(full, &card), 10);
    assert_says(&output, &["the file system is full", "free some space"]);

    // A retry succeeds.
    must(&mut built().flash(&card));
    must(imgbuild().arg("inspect").arg(&card));
}
