//! The user's files on the host: replaced durably and in place, and never deleted.

use crate::support::fixtures::inputs::files_below;
use crate::support::fixtures::small_cluster::Small;
use crate::support::{must, run};
use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

const PIN: [&str; 3] = ["secret", "pin", "home.toml"];
const RENAMES: &str = "rename,renameat,renameat2";

/// Wraps a command in strace, which writes to the file `trace`.
fn traced(home: &Small, command: &Command, options: &[&str]) -> Command {
    let mut traced = Command::new("strace");
    traced
        .args(["-f", "-qq", "-y", "-o", "trace"])
        .args(options);
    traced.arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => traced.env(name, value),
            None => traced.env_remove(name),
        };
    }
    traced.current_dir(home.path());
    traced
}

/// Kills a command with SIGKILL when it is about to rename `partial`.
fn kill_at_rename(home: &Small, command: &Command, partial: &str) {
    let inject = format!("inject={RENAMES}:signal=KILL");
    let killed = run(&mut traced(home, command, &["-e", &inject, "-P", partial]));
    assert!(!killed.status.success());
    assert!(home.join(partial).exists());
}

fn mode(path: &Path) -> u32 {
    fs_err::metadata(path).unwrap().mode() & 0o777
}

fn is_pinned(lock: &Path) -> bool {
    fs_err::read_to_string(lock).unwrap().contains("\nsecret =")
}

fn built() -> Small {
    let home = Small::new();
    must(&mut home.build());
    home
}

#[test]
fn files_are_synced_before_the_rename_and_directories_after_it() {
    let home = Small::new();
    let calls = format!("trace=fsync,fdatasync,{RENAMES}");
    let mut renamed = String::new();
    for command in [
        home.build(),
        home.imgbuild(&PIN),
        home.imgbuild(&["init", "--from", "vm-1node", "--name", "new", "--force"]),
    ] {
        must(&mut traced(&home, &command, &["-e", &calls]));
        let trace = fs_err::read_to_string(home.join("trace")).unwrap();
        let lines: Vec<&str> = trace.lines().collect();
        for (at, line) in lines.iter().enumerate() {
            let from = line.split('"').nth(1);
            let Some(from) = from.filter(|from| from.ends_with(".partial")) else {
                continue;
            };
            let from = home.join(from);
            let dir = fs_err::canonicalize(from.parent().unwrap()).unwrap();
            let syncs = |lines: &[&str], path: &Path| {
                let open = format!("<{}>", path.display());
                let mut syncs = lines.iter().filter(|line| line.contains("sync("));
                syncs.any(|line| line.contains(&open))
            };
            let partial = dir.join(from.file_name().unwrap());
            assert!(syncs(&lines[..at], &partial), "{line} in:\n{trace}");
            assert!(syncs(&lines[at..], &dir), "{line} in:\n{trace}");
            renamed += line;
        }
    }
    for name in [
        "home.secret",
        "home.lock",
        "new.toml",
        "client.key",
        ".tar.gz",
    ] {
        assert!(renamed.contains(&format!("{name}\"")), "{name}: {renamed}");
    }
}

#[test]
fn a_linked_lock_stays_a_link_and_keeps_its_mode() {
    let home = built();
    let (link, real) = (home.join("home.lock"), home.join("real.lock"));
    fs_err::rename(&link, &real).unwrap();
    symlink("real.lock", &link).unwrap();
    fs_err::set_permissions(&real, Permissions::from_mode(0o640)).unwrap();
    must(&mut home.imgbuild(&PIN));
    assert!(link.is_symlink() && is_pinned(&real));
    assert_eq!(mode(&real), 0o640);
}

#[test]
fn a_killed_run_leaves_the_old_lock_and_does_not_block_the_next() {
    let home = built();
    let lock = home.join("home.lock");
    let before = fs_err::read(&lock).unwrap();
    kill_at_rename(&home, &home.imgbuild(&PIN), ".home.lock.partial");
    assert_eq!(fs_err::read(&lock).unwrap(), before);
    must(&mut home.imgbuild(&PIN));
    assert!(is_pinned(&lock) && !home.join(".home.lock.partial").exists());
}

#[test]
fn a_build_removes_its_own_partial_files_and_no_others() {
    let home = Small::new();
    let others =
        ["out/.film.partial", "out/videos/holiday.mkv.partial"].map(|name| home.join(name));
    fs_err::create_dir_all(home.join("out/videos")).unwrap();
    for file in &others {
        fs_err::write(file, "").unwrap();
    }
    let build = |names: &str| {
        let mut build = home.build();
        build.args(["--out", "out", "--name-template", names]);
        build
    };
    let partial = "out/.first-etcd-0.overlay.tar.gz.partial";
    kill_at_rename(&home, &build("first-{node}"), partial);
    must(&mut build("second-{node}"));
    let mut left = files_below(&home.join("out"));
    left.retain(|file| file.to_string_lossy().ends_with(".partial"));
    left.sort();
    assert_eq!(left, others);
}

#[test]
fn an_existing_directory_keeps_its_mode() {
    let home = built();
    let dir = home.join("shared");
    fs_err::create_dir(&dir).unwrap();
    fs_err::set_permissions(&dir, Permissions::from_mode(0o755)).unwrap();
    must(&mut home.imgbuild(&["pki", "home.toml", "client", "app", "--out", "shared"]));
    assert_eq!([mode(&dir), mode(&dir.join("app.key"))], [0o755, 0o600]);
}
