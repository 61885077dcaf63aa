//! Diversions, which make dpkg install a package's file under a different name (dpkg-divert(1)).

use std::fmt::Write as _;

/// dpkg's diversions file. Each diversion takes three lines: the original path, the diverted path
/// and the owning package (`:` for the administrator).
pub(crate) const FILE: &str = "/var/lib/dpkg/diversions";

/// The owner of a diversion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DiversionOwner {
    Local,
    /// The owning package, whose own file is not diverted.
    Package(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Diversion {
    /// The absolute path as shipped by other packages.
    pub(crate) path: String,
    pub(crate) to: String,
    pub(crate) owner: DiversionOwner,
}

/// All diversions, in insertion order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Diversions(Vec<Diversion>);

impl Diversions {
    pub(crate) fn parse(text: &str) -> Self {
        let lines: Vec<&str> = text.lines().collect();
        let (records, _) = lines.as_chunks();
        let all = records.iter().map(|&[path, to, owner]| Diversion {
            path: path.to_owned(),
            to: to.to_owned(),
            owner: match owner {
                ":" => DiversionOwner::Local,
                package => DiversionOwner::Package(package.to_owned()),
            },
        });
        Self(all.collect())
    }

    pub(crate) fn render(&self) -> String {
        let mut text = String::new();
        for Diversion { path, to, owner } in &self.0 {
            let owner = match owner {
                DiversionOwner::Local => ":",
                DiversionOwner::Package(package) => package,
            };
            let _ = write!(text, "{path}\n{to}\n{owner}\n");
        }
        text
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Diversion> {
        self.0.iter()
    }

    pub(crate) fn get(&self, path: &str) -> Option<&Diversion> {
        self.0.iter().find(|diversion| diversion.path == path)
    }

    pub(crate) fn add(&mut self, diversion: Diversion) {
        self.0.push(diversion);
    }

    pub(crate) fn remove(&mut self, path: &str) {
        self.0.retain(|diversion| diversion.path != path);
    }

    /// Returns the install location of the file that `package` ships at the absolute `path`.
    pub(crate) fn target<'a>(&'a self, path: &'a str, package: &str) -> &'a str {
        match self.get(path) {
            Some(Diversion {
                owner: DiversionOwner::Package(owner),
                ..
            }) if owner == package => path,
            Some(diversion) => &diversion.to,
            None => path,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn diverts_only_files_of_other_packages() {
        let text =
            "/usr/sbin/reboot\n/usr/sbin/reboot.no-molly-guard\nmolly-guard\n/etc/a\n/etc/b\n:\n";
        let diversions = Diversions::parse(text);
        assert_eq!(diversions.render(), text);
        let reboot = "/usr/sbin/reboot";
        assert_eq!(diversions.target(reboot, "molly-guard"), reboot);
        assert_eq!(
            diversions.target(reboot, "systemd-sysv"),
            "/usr/sbin/reboot.no-molly-guard"
        );
        assert_eq!(diversions.target("/etc/a", "molly-guard"), "/etc/b");
        assert_eq!(diversions.target("/etc/c", "molly-guard"), "/etc/c");
    }
}
