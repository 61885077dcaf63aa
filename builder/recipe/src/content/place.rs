//! Names of files that the program which reads their directory skips.

use super::ContentProblem;
use imgbuild_base::TreePath;

/// Directories and the ends of the names that are read there.
const ENDS: [(&str, &[&str]); 22] = [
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

/// Directories where letters, digits, `-` and `_` alone make a name (run-parts(8)).
const PLAIN: [&str; 5] = [
    "etc/cron.d",
    "etc/cron.hourly",
    "etc/cron.daily",
    "etc/cron.weekly",
    "etc/cron.monthly",
];

/// The ends that the directory's reader expects, if the name has none of them.
fn unmet_ends(dir: &str, name: &str) -> Option<&'static [&'static str]> {
    let (_, ends) = ENDS.iter().find(|(of, _)| *of == dir)?;
    (!ends.iter().any(|end| name.ends_with(end))).then_some(ends)
}

/// Whether cron skips a file of this name in its directories.
fn is_skipped_by_cron(dir: &str, name: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    PLAIN.contains(&dir) && !name.bytes().all(plain)
}

/// Whether the program that reads the directory skips this file, for example a README.
pub(super) fn is_skipped(path: &TreePath) -> bool {
    let Some(dir) = path.parent() else {
        return false;
    };
    let (dir, name) = (dir.as_str(), path.name());
    unmet_ends(dir, name).is_some() || is_skipped_by_cron(dir, name)
}

pub(super) fn check(path: &TreePath) -> Result<(), ContentProblem> {
    let Some(dir) = path.parent() else {
        return Ok(());
    };
    let (dir, name) = (dir.as_str(), path.name());
    // These are for people; no program is expected to read them.
    if name.starts_with('.') || name.starts_with("README") {
        return Ok(());
    }
    if let Some(ends) = unmet_ends(dir, name) {
        return Err(ContentProblem::whole(
            format!("a file called {name:?} is not read there"),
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
        return Err(ContentProblem::whole(
            format!("cron skips a file called {name:?}"),
            format!("use letters, digits, - and _ alone, as in {right}"),
        ));
    }
    if dir == "etc/sudoers.d" && (name.contains('.') || name.ends_with('~')) {
        return Err(ContentProblem::whole(
            format!("sudo skips a file called {name:?}"),
            format!(
                "use a name without dots, as in {}",
                name.replace(['.', '~'], "-")
            ),
        ));
    }
    Ok(())
}
