//! Detects files that would be skipped because of their name.

use super::ContentProblem;
use imgbuild_base::TreePath;

/// Directories and the file name suffixes that are read from them.
const SUFFIXES: [(&str, &[&str]); 22] = [
    ("etc/sysctl.d", &[".conf"]),
    ("usr/lib/sysctl.d", &[".conf"]),
    ("etc/modules-load.d", &[".conf"]),
    ("etc/modprobe.d", &[".conf"]),
    ("etc/tmpfiles.d", &[".conf"]),
    ("usr/lib/tmpfiles.d", &[".conf"]),
    ("etc/sysusers.d", &[".conf"]),
    ("usr/lib/sysusers.d", &[".conf"]),
    ("etc/ssh/sshd_config.d", &[".conf"]),
    ("etc/ssh/ssh_config.d", &[".conf"]),
    ("etc/systemd/journald.conf.d", &[".conf"]),
    ("etc/systemd/timesyncd.conf.d", &[".conf"]),
    ("etc/systemd/logind.conf.d", &[".conf"]),
    ("etc/systemd/resolved.conf.d", &[".conf"]),
    ("etc/systemd/system.conf.d", &[".conf"]),
    (
        "etc/systemd/network",
        &[".network", ".netdev", ".link", ".conf"],
    ),
    ("etc/udev/rules.d", &[".rules"]),
    ("etc/profile.d", &[".sh", ".csh"]),
    ("etc/rsyslog.d", &[".conf"]),
    ("etc/chrony/conf.d", &[".conf"]),
    ("etc/chrony/sources.d", &[".sources"]),
    ("etc/ld.so.conf.d", &[".conf"]),
];

/// Directories where names may contain only letters, digits, `-` and `_` (run-parts(8)).
const RUN_PARTS_DIRS: [&str; 5] = [
    "etc/cron.d",
    "etc/cron.hourly",
    "etc/cron.daily",
    "etc/cron.weekly",
    "etc/cron.monthly",
];

/// Returns the suffixes expected in `dir`, if `name` has none of them.
fn missing_suffixes(dir: &str, name: &str) -> Option<&'static [&'static str]> {
    let (_, ends) = SUFFIXES.iter().find(|(of, _)| *of == dir)?;
    (!ends.iter().any(|end| name.ends_with(end))).then_some(ends)
}

/// Whether `dir` is a cron directory in which cron would skip `name`.
fn is_skipped_by_cron(dir: &str, name: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    RUN_PARTS_DIRS.contains(&dir) && !name.bytes().all(plain)
}

/// Whether the program that reads the directory skips this file, for example a README.
pub(super) fn is_skipped(path: &TreePath) -> bool {
    let Some(dir) = path.parent() else {
        return false;
    };
    let (dir, name) = (dir.as_str(), path.name());
    missing_suffixes(dir, name).is_some() || is_skipped_by_cron(dir, name)
}

pub(super) fn check(path: &TreePath) -> Result<(), ContentProblem> {
    let Some(dir) = path.parent() else {
        return Ok(());
    };
    let (dir, name) = (dir.as_str(), path.name());
    // These files are meant for humans, so no program needs to read them.
    if name.starts_with('.') || name.starts_with("README") {
        return Ok(());
    }
    if let Some(ends) = missing_suffixes(dir, name) {
        return Err(ContentProblem::in_file(
            format!("a file named {name:?} is ignored in this directory"),
            format!(
                "its name must end with {}, as in {name}{}",
                ends.join(" or "),
                ends[0]
            ),
        ));
    }
    if is_skipped_by_cron(dir, name) {
        let right: String = name
            .chars()
            .map(|c| if c.is_ascii_alphanumeric() { c } else { '-' })
            .collect();
        return Err(ContentProblem::in_file(
            format!("cron skips a file named {name:?}"),
            format!("use only letters, digits, - and _, as in {right}"),
        ));
    }
    if dir == "etc/sudoers.d" && (name.contains('.') || name.ends_with('~')) {
        return Err(ContentProblem::in_file(
            format!("sudo skips a file named {name:?}"),
            format!(
                "use a name without dots, as in {}",
                name.replace(['.', '~'], "-")
            ),
        ));
    }
    Ok(())
}
