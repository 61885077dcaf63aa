//! Detects content in a node's files that the programs reading them would reject or misinterpret.
//! Each file type has a module, and the tests compare the checks with the real programs.

mod cron;
mod fstab;
mod keys;
mod lists;
mod logrotate;
mod place;
mod problem;
mod quadlet;
mod script;
mod ssh;
mod sudoers;

pub use keys::has_key;
pub use problem::ContentProblem;

use crate::values::FileMode;
use imgbuild_base::TreePath;
use imgbuild_systemd::{SettingsFile, check_settings};

/// A file's syntax, inferred from its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FileSyntax {
    /// crontab(5) with a user field on each line.
    Cron,
    /// Programs that cron runs through run-parts(8).
    CronScript,
    Logrotate,
    Sudoers,
    Sshd,
    Sysctl,
    ModulesLoad,
    Modprobe,
    Tmpfiles,
    Sysusers,
    Fstab,
    Settings(SettingsFile),
}

fn detect_syntax(path: &TreePath) -> Option<FileSyntax> {
    let within = |dir: &str| path.is_within(dir) && path.as_str() != dir;
    let one = |dirs: &[&str]| dirs.iter().any(|dir| path.is_within(dir));
    let settings = [
        ("journald", SettingsFile::Journald),
        ("timesyncd", SettingsFile::Timesyncd),
        ("logind", SettingsFile::Logind),
        ("resolved", SettingsFile::Resolved),
    ];
    let own = settings.into_iter().find(|(name, _)| {
        let (file, dir) = (
            format!("etc/systemd/{name}.conf"),
            format!("etc/systemd/{name}.conf.d"),
        );
        path.as_str() == file || within(&dir)
    });
    if let Some((_, settings)) = own {
        return Some(FileSyntax::Settings(settings));
    }
    if one(&["etc/systemd/network", "usr/lib/systemd/network"]) {
        let drop_in = path.parent().map(|dir| dir.name().to_owned());
        let of = if path.name().ends_with(".conf") {
            drop_in.as_deref().and_then(|dir| dir.strip_suffix(".d"))
        } else {
            Some(path.name())
        };
        return match of?.rsplit('.').next()? {
            "network" => Some(FileSyntax::Settings(SettingsFile::Network)),
            "netdev" => Some(FileSyntax::Settings(SettingsFile::NetDev)),
            "link" => Some(FileSyntax::Settings(SettingsFile::Link)),
            _ => None,
        };
    }
    let scripts = [
        "etc/cron.hourly",
        "etc/cron.daily",
        "etc/cron.weekly",
        "etc/cron.monthly",
    ];
    Some(match path.as_str() {
        "etc/crontab" => FileSyntax::Cron,
        "etc/fstab" => FileSyntax::Fstab,
        "etc/sudoers" => FileSyntax::Sudoers,
        "etc/logrotate.conf" => FileSyntax::Logrotate,
        "etc/ssh/sshd_config" => FileSyntax::Sshd,
        _ if within("etc/cron.d") => FileSyntax::Cron,
        _ if one(&scripts) => FileSyntax::CronScript,
        _ if within("etc/logrotate.d") => FileSyntax::Logrotate,
        _ if within("etc/sudoers.d") => FileSyntax::Sudoers,
        _ if within("etc/ssh/sshd_config.d") => FileSyntax::Sshd,
        _ if one(&["etc/sysctl.d", "usr/lib/sysctl.d"]) => FileSyntax::Sysctl,
        _ if one(&["etc/modules-load.d", "usr/lib/modules-load.d"]) => FileSyntax::ModulesLoad,
        _ if one(&["etc/modprobe.d", "usr/lib/modprobe.d"]) => FileSyntax::Modprobe,
        _ if one(&["etc/tmpfiles.d", "usr/lib/tmpfiles.d"]) => FileSyntax::Tmpfiles,
        _ if one(&["etc/sysusers.d", "usr/lib/sysusers.d"]) => FileSyntax::Sysusers,
        _ => return None,
    })
}

/// Validates a node file's path, permissions and content.
///
/// # Errors
/// Returns the first [`ContentProblem`] that would make the consuming program reject the file.
pub fn check(path: &TreePath, mode: FileMode, content: &[u8]) -> Result<(), ContentProblem> {
    place::check(path)?;
    script::check(path, mode, content)?;
    keys::check(path, mode, content)?;
    quadlet::check(path, content)?;
    let Some(reader) = detect_syntax(path).filter(|_| !place::is_skipped(path)) else {
        return Ok(());
    };
    let Ok(text) = std::str::from_utf8(content) else {
        return Err(ContentProblem::in_file(
            "it is not UTF-8 text",
            "save it as UTF-8 text",
        ));
    };
    match reader {
        FileSyntax::Cron => cron::check(mode, text),
        FileSyntax::CronScript => cron::check_script(mode, text),
        FileSyntax::Logrotate => logrotate::check(mode, text),
        FileSyntax::Sudoers => sudoers::check(mode, text),
        FileSyntax::Sshd => ssh::check(text),
        FileSyntax::Sysctl => lists::check_sysctl(text),
        FileSyntax::ModulesLoad => lists::check_modules(text),
        FileSyntax::Modprobe => lists::check_modprobe(text),
        FileSyntax::Tmpfiles => lists::check_tmpfiles(text),
        FileSyntax::Sysusers => lists::check_sysusers(text),
        FileSyntax::Fstab => fstab::check(text),
        FileSyntax::Settings(file) => check_settings(file, text).map_err(ContentProblem::from),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each case has a path and mode, the content, and the expected error (none if the file is
    /// valid). tests/it/programs.rs runs the same cases against the real programs.
    #[test]
    fn detects_content_that_programs_reject() {
        let cases = include_str!("rejected.txt");
        let mut found = String::new();
        for case in cases.split("\n\n") {
            let mut lines = case.lines();
            let (place, text) = (lines.next().unwrap(), lines.next().unwrap());
            let (path, mode) = place.split_once(' ').unwrap_or((place, "0644"));
            let path = TreePath::new(path.trim_start_matches('/')).unwrap();
            let content = text.replace("\\n", "\n").replace("\\r", "\r");
            let content = content.replace("\\BOM", "\u{feff}");
            found.push_str(&format!("{place}\n{text}\n"));
            if let Err(why) = check(&path, mode.parse().unwrap(), content.as_bytes()) {
                found.push_str(&format!("{why}; {}\n", why.instead));
            }
            found.push('\n');
        }
        assert_eq!(found.trim_end(), cases.trim_end(), "\n{found}");
    }
}
