//! Triggers: who waits for what to change, and what has changed (deb-triggers(5), dpkg's
//! triggers.txt).

use std::collections::{BTreeMap, BTreeSet};

/// A line of deb-triggers(5) that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "line {line} of the package's triggers is {text:?}: expected `interest NAME` or `activate NAME`"
)]
pub struct TriggersError {
    line: usize,
    text: String,
}

/// What a package's control file `triggers` says. Whether others wait for the outcome (`-await`
/// or `-noawait`) makes no difference here, where every trigger is processed in the end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DeclaredTriggers {
    /// What it wants to hear of.
    pub(crate) interests: Vec<String>,
    /// What it sets off when it is unpacked and configured.
    pub(crate) activates: Vec<String>,
}

impl DeclaredTriggers {
    /// Reads a control file `triggers`.
    pub(crate) fn parse(text: &str) -> Result<Self, TriggersError> {
        let mut declared = Self::default();
        for (line, number) in text.lines().zip(1..) {
            let line = line.split('#').next().unwrap_or("").trim();
            if line.is_empty() {
                continue;
            }
            let wrong = || TriggersError {
                line: number,
                text: line.to_owned(),
            };
            let (directive, name) = line.split_once([' ', '\t']).ok_or_else(wrong)?;
            let name = name.trim().to_owned();
            match directive {
                "interest" | "interest-await" | "interest-noawait" => declared.interests.push(name),
                "activate" | "activate-await" | "activate-noawait" => declared.activates.push(name),
                _ => return Err(wrong()),
            }
        }
        Ok(declared)
    }
}

/// Interests of unpacked packages, and pending activations.
#[derive(Clone, Debug, Default)]
pub(crate) struct Triggers {
    interests: BTreeMap<String, BTreeSet<String>>,
    /// By package, in the order in which each was first activated.
    pending: Vec<(String, Vec<String>)>,
    /// Packages that are configured: only they can be triggered.
    configured: BTreeSet<String>,
}

impl Triggers {
    /// A package was unpacked that wants to hear of something.
    pub(crate) fn interest(&mut self, package: &str, declared: &DeclaredTriggers) {
        for trigger in &declared.interests {
            let interested = self.interests.entry(trigger.clone()).or_default();
            interested.insert(package.to_owned());
        }
    }

    pub(crate) fn activate(&mut self, trigger: &str) {
        let interested = self.interests.get(trigger).into_iter().flatten();
        for package in interested.filter(|package| self.configured.contains(*package)) {
            let at = self.pending.iter().position(|(name, _)| name == package);
            let at = at.unwrap_or_else(|| {
                self.pending.push((package.clone(), Vec::new()));
                self.pending.len() - 1
            });
            let triggers = &mut self.pending[at].1;
            if !triggers.iter().any(|found| found == trigger) {
                triggers.push(trigger.to_owned());
            }
        }
    }

    /// A file at `path` (absolute) was unpacked: it sets off triggers that are named as the
    /// file or as a directory above it.
    pub(crate) fn activate_path(&mut self, path: &str) {
        let mut end = path.len();
        loop {
            if self.interests.contains_key(&path[..end]) {
                let trigger = path[..end].to_owned();
                self.activate(&trigger);
            }
            match path[..end].rfind('/') {
                Some(slash) if slash > 0 => end = slash,
                _ => return,
            }
        }
    }

    /// A package was configured, and with that has seen to all that triggered it before.
    pub(crate) fn configured(&mut self, package: &str) {
        self.pending.retain(|(name, _)| name != package);
        self.configured.insert(package.to_owned());
    }

    /// The next package to be triggered, and by what.
    pub(crate) fn next(&mut self) -> Option<(String, Vec<String>)> {
        (!self.pending.is_empty()).then(|| self.pending.remove(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn triggers() -> Triggers {
        let mut triggers = Triggers::default();
        let declared =
            DeclaredTriggers::parse("# all\ninterest-noawait /usr/share/man\ninterest named\n")
                .unwrap();
        triggers.interest("man-db", &declared);
        triggers
    }

    #[test]
    fn a_package_is_triggered_once_it_is_configured() {
        let mut triggers = triggers();
        triggers.activate_path("/usr/share/man/man1/a.1.gz");
        assert_eq!(triggers.next(), None);
        triggers.configured("man-db");
        triggers.activate("named");
        triggers.activate("unknown");
        triggers.activate_path("/usr/share/man/man1/a.1.gz");
        triggers.activate_path("/usr/share/man/man1/b.1.gz");
        triggers.activate_path("/usr/share/manual");
        let pending = vec!["named".to_owned(), "/usr/share/man".to_owned()];
        assert_eq!(triggers.next(), Some(("man-db".to_owned(), pending)));
        assert_eq!(triggers.next(), None);
    }

    #[test]
    fn a_wrong_line_is_named() {
        let error = DeclaredTriggers::parse("interest a\nwait b\n").unwrap_err();
        assert_eq!(
            error.to_string(),
            "line 2 of the package's triggers is \"wait b\": expected `interest NAME` or `activate NAME`"
        );
    }
}
