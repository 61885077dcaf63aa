//! Warnings about files that would take effect on Debian but do not on a node. Unlike the errors of
//! [`super::readers`], such a file may still be useful, for example to a program that opens it by
//! its path.

use super::own::NodeFiles;
use crate::resolve::resolve;
use crate::triggers::{
    CERTIFICATE_LIST, DEBIAN_CERTIFICATES, LOCAL_CERTIFICATES, UPDATE_CERTIFICATES,
};
use imgbuild_base::{Kind, Tree, TreePath};

const KERNEL: &str = "set `kernel.args` and `kernel.modules` instead";
const PACKAGES: &str = "use `image.packages`, [[package]] and [[repository]] instead";
const LOCALES: &str = "add \"locales\" to `image.packages`";

/// Each entry holds a path, the program that processes it on a node if there is one, and a hint.
const SOURCES: [(&str, Option<&str>, &str); 16] = [
    (
        LOCAL_CERTIFICATES,
        Some(UPDATE_CERTIFICATES),
        "add \"ca-certificates\" to `image.packages`",
    ),
    ("etc/locale.gen", Some("usr/sbin/locale-gen"), LOCALES),
    ("usr/local/share/i18n", Some("usr/sbin/locale-gen"), LOCALES),
    (
        "etc/aliases",
        Some("usr/sbin/sendmail"),
        "add a mail server such as \"postfix\" to `image.packages`",
    ),
    ("etc/timezone", None, "set `image.timezone` instead"),
    (
        "etc/init.d",
        None,
        "start the script from a [[unit]] with `Type=forking`",
    ),
    (
        "usr/share/pam-configs",
        None,
        "write the files in /etc/pam.d instead, with `replace = true`",
    ),
    (
        "etc/systemd/system-preset",
        None,
        "set `enable` in a [[unit]] instead",
    ),
    (
        "usr/share/glib-2.0/schemas",
        None,
        "run glib-compile-schemas from a [[unit]]",
    ),
    ("etc/default/grub.d", None, KERNEL),
    ("etc/grub.d", None, KERNEL),
    ("etc/initramfs-tools", None, KERNEL),
    ("etc/kernel", None, KERNEL),
    (
        "usr/lib/modules",
        None,
        "modprobe finds only the modules of the kernel's package; load others with insmod from a \
         [[unit]]",
    ),
    ("etc/apt/sources.list.d", Some("usr/bin/apt"), PACKAGES),
    ("etc/apt/preferences.d", Some("usr/bin/apt"), PACKAGES),
];

impl NodeFiles<'_> {
    /// Returns a warning for each file of the layer that will not have its usual effect.
    pub fn warnings(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (path, entry) in self.layer.iter() {
            let Kind::File(body) = &entry.kind else {
                continue;
            };
            let text = || String::from_utf8_lossy(body.bytes());
            let hint = self
                .unprocessed_file_hint(path)
                .map(str::to_owned)
                .or_else(|| self.unloaded_firewall_hint(path))
                .or_else(|| {
                    if path.is_within(LOCAL_CERTIFICATES) || path.is_within(DEBIAN_CERTIFICATES) {
                        self.untrusted_certificate_hint(path, &text())
                    } else if entry.meta.mode & 0o004 == 0 {
                        // The remaining warnings quote the file, which may contain secrets.
                        None
                    } else if path.as_str().contains("/udev/rules.d/") {
                        self.missing_helper(&text())
                    } else if path.as_str() == "etc/locale.conf" {
                        self.missing_locale(&text())
                    } else {
                        None
                    }
                });
            let path = path.absolute();
            found.extend(hint.map(|hint| format!("{path} will not take effect: {hint}")));
        }
        found
    }

    fn path_exists(&self, path: &str) -> bool {
        resolve(&self.whole, path).is_some()
    }

    fn unprocessed_file_hint(&self, path: &TreePath) -> Option<&'static str> {
        let (_, program, hint) = SOURCES.iter().find(|(dir, ..)| path.is_within(dir))?;
        let is_enabled_script = path.is_within("etc/init.d")
            && self.path_exists(&format!("etc/rc2.d/S01{}", path.name()));
        (!program.is_some_and(|program| self.path_exists(program)) && !is_enabled_script)
            .then_some(hint)
    }

    fn untrusted_certificate_hint(&self, path: &TreePath, text: &str) -> Option<String> {
        let is_pem = text.contains("-----BEGIN CERTIFICATE-----");
        let list = self
            .whole
            .file(CERTIFICATE_LIST)
            .cloned()
            .unwrap_or_default();
        let is_listed = String::from_utf8_lossy(&list)
            .lines()
            .any(|line| path.as_str() == format!("{DEBIAN_CERTIFICATES}/{line}"));
        if !path.name().ends_with(".crt") {
            is_pem.then(|| "rename it so that it ends with .crt".to_owned())
        } else if !is_pem {
            Some("convert it to PEM with `openssl x509 -inform der`".to_owned())
        } else if path.is_within(DEBIAN_CERTIFICATES) && !is_listed {
            Some(format!("move it to /{LOCAL_CERTIFICATES}"))
        } else {
            None
        }
    }

    fn missing_helper(&self, rules: &str) -> Option<String> {
        let program = udev_programs(rules).find(|program| !self.path_exists(program))?;
        Some(format!(
            "it calls {program}, which is missing; add its package to `image.packages`"
        ))
    }

    fn missing_locale(&self, settings: &str) -> Option<String> {
        let line = settings.lines().find_map(|line| line.strip_prefix("LANG="));
        let locale = line?.trim().trim_matches('"');
        let language = locale.split('.').next()?;
        let is_there = matches!(language, "" | "C" | "POSIX")
            || self.path_exists("usr/sbin/locale-gen")
            || self.path_exists("usr/lib/locale/en_US.utf8");
        (!is_there).then(|| format!("{LOCALES}, and list {locale} in /etc/locale.gen"))
    }
}

/// Returns the absolute paths of the programs that udev rules call by a literal name (udev(7)).
fn udev_programs(rules: &str) -> impl Iterator<Item = String> {
    const KEYS: [&str; 4] = ["RUN", "RUN{program}", "PROGRAM", "IMPORT{program}"];
    let lines = rules.lines().map(str::trim);
    lines
        .filter(|line| !line.starts_with('#'))
        .flat_map(|line| line.split(','))
        .filter_map(|pair| {
            let (key, value) = pair.trim().split_once('"')?;
            let program = value.split([' ', '"']).next()?;
            let is_literal = !program.is_empty() && !program.contains(['$', '%', '\'']);
            let is_call = KEYS.contains(&key.trim_end_matches(['=', '+', ':', ' ']));
            (is_call && is_literal).then_some(program)
        })
        .map(|program| {
            if program.starts_with('/') {
                program.to_owned()
            } else {
                format!("/usr/lib/udev/{program}")
            }
        })
}

/// The files of packages that only cron and logrotate read.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PeriodicJobs {
    pub cron: Vec<String>,
    pub logs: Vec<String>,
    /// Whether the system has any implementation of cron.
    pub has_cron: bool,
    pub has_logrotate: bool,
}

impl PeriodicJobs {
    pub fn find(tree: &Tree) -> Self {
        /// Logs of installations and logins, which hardly grow on a node.
        const SMALL_LOGS: [&str; 6] = ["alternatives", "apt", "btmp", "dpkg", "wtmp", "wtmpdb"];
        let is_there = |program: &&str| resolve(tree, program).is_some();
        let mut found = Self {
            has_cron: super::readers::CRON.iter().any(is_there),
            has_logrotate: is_there(&"usr/sbin/logrotate"),
            ..Self::default()
        };
        for (path, entry) in tree.iter() {
            let (Kind::File(body), false) = (&entry.kind, path.name().starts_with('.')) else {
                continue;
            };
            if path.is_within("etc/logrotate.d") && !SMALL_LOGS.contains(&path.name()) {
                found.logs.push(path.absolute());
            // A job that checks for systemd has a timer as well.
            } else if path.as_str().starts_with("etc/cron.")
                && !String::from_utf8_lossy(body.bytes()).contains("systemd")
            {
                found.cron.push(path.absolute());
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Meta};

    const PEM: &str = "-----BEGIN CERTIFICATE-----\n";

    fn tree(files: &[(&str, &'static str)]) -> Tree {
        let mut tree = Tree::new();
        for (path, text) in files {
            let meta = Meta::root(0o644, Epoch::ZERO);
            tree.put_file(TreePath::new(path).unwrap(), meta, *text);
        }
        tree
    }

    #[test]
    fn warns_about_files_without_effect() {
        let warnings = |below: &[(&str, &'static str)], path: &str, text| {
            let layer = tree(&[(path, text)]);
            NodeFiles::new(&tree(below), &[], &layer)
                .warnings()
                .concat()
        };
        let tools = [(UPDATE_CERTIFICATES, ""), ("usr/lib/udev/scsi_id", "")];
        let local = "usr/local/share/ca-certificates/a.crt";
        let rules = "etc/udev/rules.d/a.rules";
        assert!(warnings(&[], local, PEM).contains("add \"ca-certificates\""));
        assert_eq!(warnings(&tools, local, PEM), "");
        assert_eq!(
            warnings(&tools, rules, "IMPORT{program}=\"scsi_id -x\""),
            ""
        );
        for (path, text, hint) in [
            (local, "0\u{2}", "convert it to PEM"),
            (
                "usr/local/share/ca-certificates/a.pem",
                PEM,
                "ends with .crt",
            ),
            ("usr/share/ca-certificates/own/a.crt", PEM, "move it to"),
            ("etc/locale.gen", "", "add \"locales\""),
            ("etc/locale.conf", "LANG=de_DE.UTF-8\n", "list de_DE.UTF-8"),
            (rules, "ACTION==\"add\", RUN+=\"/bin/a b\"", "calls /bin/a,"),
        ] {
            let found = warnings(&tools, path, text);
            assert!(found.contains(hint), "{path}: {found}");
        }
    }

    #[test]
    fn finds_the_jobs_for_cron_and_logrotate() {
        let mut files = vec![
            ("etc/cron.d/backup", "0 3 * * * root backup\n"),
            (
                "etc/cron.daily/dpkg",
                "[ -d /run/systemd/system ] && exit\n",
            ),
            ("etc/logrotate.d/dpkg", ""),
            ("etc/logrotate.d/nginx", ""),
        ];
        let jobs = PeriodicJobs::find(&tree(&files));
        assert_eq!(jobs.cron, ["/etc/cron.d/backup"]);
        assert_eq!(jobs.logs, ["/etc/logrotate.d/nginx"]);
        assert!(!jobs.has_cron && !jobs.has_logrotate);
        files.extend([("usr/sbin/cron", ""), ("usr/sbin/logrotate", "")]);
        let jobs = PeriodicJobs::find(&tree(&files));
        assert!(jobs.has_cron && jobs.has_logrotate);
    }
}
