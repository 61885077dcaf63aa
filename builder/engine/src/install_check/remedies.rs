//! Suggests packages that provide missing files.

use imgbuild_base::TreePath;
use imgbuild_system::check::Finding;
use std::collections::{BTreeMap, BTreeSet};

/// Package data used to make suggestions.
#[derive(Clone, Copy, Debug)]
pub(super) struct PackageSuggestions<'a> {
    /// Names of all available packages.
    pub(super) archive: &'a BTreeSet<String>,
    /// Files stripped from the image, with their packages, which the recipe does not list
    /// explicitly.
    pub(super) cut: &'a BTreeMap<TreePath, String>,
}

impl PackageSuggestions<'_> {
    /// Returns the packages that provide the missing items, or should do so by Debian's naming
    /// conventions.
    pub(super) fn suggest_for_all<'f>(
        &self,
        findings: impl Iterator<Item = &'f Finding>,
    ) -> BTreeSet<String> {
        findings
            .filter_map(|finding| self.suggest_for(finding))
            .collect()
    }

    /// Whether a warning is worth reporting. Scripts and plugins whose interpreter or library is
    /// not a package dependency are rarely used, and Debian leaves installing it to the
    /// administrator.
    pub(super) fn is_worth_reporting(&self, finding: &Finding) -> bool {
        match finding {
            Finding::Script { interpreter, .. } => self.package_pruned_from(interpreter).is_some(),
            Finding::Plugin { library, .. } => self.package_pruned_from(library).is_some(),
            _ => true,
        }
    }

    fn suggest_for(&self, finding: &Finding) -> Option<String> {
        let (path, names) = match finding {
            Finding::Library { library, .. } | Finding::Plugin { library, .. } => {
                (library, library_packages(library))
            }
            Finding::Interpreter { interpreter, .. } | Finding::Script { interpreter, .. } => {
                (interpreter, program_packages(interpreter))
            }
            Finding::Program { program, .. } => (program, program_packages(program)),
            Finding::PamModule { module, .. } => (module, pam_packages(module)),
            Finding::Unit { unit, .. } => (unit, unit_packages(unit)),
            Finding::User { user, .. } => return self.first_available(vec![user.clone()]),
            Finding::Group { group, .. } => return self.first_available(vec![group.clone()]),
        };
        self.package_pruned_from(path)
            .or_else(|| self.first_available(names))
    }

    fn first_available(&self, names: Vec<String>) -> Option<String> {
        names.into_iter().find(|name| self.archive.contains(name))
    }

    /// Returns the package that a file was stripped from, matching by path or by file name.
    fn package_pruned_from(&self, file: &str) -> Option<String> {
        let is_it = |path: &TreePath| match file.strip_prefix('/') {
            Some(file) => path.as_str() == file || path.as_str().strip_prefix("usr/") == Some(file),
            None => path.name() == file,
        };
        self.cut
            .iter()
            .find(|(path, _)| is_it(path))
            .map(|(_, package)| package.clone())
    }
}

/// Guesses a shared library's package from its soname (Debian Policy 8.1): `libz.so.1` maps to
/// `libz1`, and `libjson-1.so.2` to `libjson-1-2`. Packages rebuilt for 64-bit time have a `t64`
/// suffix.
fn library_packages(soname: &str) -> Vec<String> {
    let Some((name, version)) = soname.split_once(".so") else {
        return Vec::new();
    };
    let version = version.trim_start_matches('.');
    let between = match (name.chars().last(), version) {
        (Some(last), version) if last.is_ascii_digit() && !version.is_empty() => "-",
        _ => "",
    };
    let plain = format!("{name}{between}{version}")
        .to_lowercase()
        .replace('_', "-");
    vec![format!("{plain}t64"), plain]
}

/// Guesses that a program's package has the same name.
fn program_packages(path: &str) -> Vec<String> {
    let name = path.rsplit('/').next().unwrap_or_default();
    vec![name.to_owned()]
}

/// Guesses a PAM module's package: `pam_mount.so` maps to `libpam-mount`.
fn pam_packages(module: &str) -> Vec<String> {
    let name = module.rsplit('/').next().unwrap_or_default();
    let name = name.trim_suffix(".so");
    let name = name.trim_prefix("pam_").replace('_', "-");
    vec![format!("libpam-{name}")]
}

/// Guesses a unit's package from its name and common daemon variants of it. Well-known exceptions,
/// such as `ssh` in `openssh-server`, are not covered.
fn unit_packages(unit: &str) -> Vec<String> {
    let name = unit.split(['.', '@']).next().unwrap_or_default();
    let short = name.trim_suffix('d');
    [
        name,
        short,
        &format!("{name}-daemon"),
        &format!("{name}-server"),
    ]
    .map(str::to_owned)
    .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_packages_from_naming_conventions_and_stripped_files() {
        let archive: BTreeSet<String> = [
            "libssl3t64",
            "zlib1g",
            "libjq1",
            "libpng16-16",
            "perl",
            "cups",
            "libpam-mount",
            "avahi-daemon",
        ]
        .map(str::to_owned)
        .into();
        let path = TreePath::new("usr/sbin/ldconfig").unwrap();
        let cut = [(path, "libc-bin".to_owned())].into();
        let remedies = PackageSuggestions {
            archive: &archive,
            cut: &cut,
        };
        let (file, unit) = (|| "usr/bin/a".to_owned(), || "a.service".to_owned());
        let library = |library: &str| Finding::Library {
            file: file(),
            library: library.to_owned(),
        };
        let program = |program: &str| Finding::Program {
            unit: unit(),
            program: program.to_owned(),
        };
        let wanted = |unit: &str| Finding::Unit {
            link: file(),
            unit: unit.to_owned(),
        };
        let module = Finding::PamModule {
            file: file(),
            module: "pam_mount.so".to_owned(),
        };
        for (finding, package) in [
            (library("libssl.so.3"), Some("libssl3t64")),
            (library("libjq.so.1"), Some("libjq1")),
            (library("libpng16.so.16"), Some("libpng16-16")),
            (library("libnowhere.so.1"), None),
            (program("/usr/bin/perl"), Some("perl")),
            (program("/sbin/ldconfig"), Some("libc-bin")),
            (wanted("cups.service"), Some("cups")),
            (wanted("avahi.service"), Some("avahi-daemon")),
            (module, Some("libpam-mount")),
        ] {
            let found: Vec<String> = remedies
                .suggest_for_all([&finding].into_iter())
                .into_iter()
                .collect();
            let package: Vec<&str> = package.into_iter().collect();
            assert_eq!(found, package, "{finding}");
        }
    }
}
