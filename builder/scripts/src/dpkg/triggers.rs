//! Trigger interests and pending activations (deb-triggers(5), dpkg's triggers.txt).

use std::collections::{BTreeMap, BTreeSet};

/// A malformed line in a deb-triggers(5) file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "line {line} of the package's triggers is {text:?}: expected `interest NAME` or `activate NAME`"
)]
pub struct TriggersError {
    line: usize,
    text: String,
}

/// A package's parsed `triggers` control file. The `-await` and `-noawait` variants are equivalent
/// here, because every trigger is eventually processed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DeclaredTriggers {
    /// Triggers that the package is interested in.
    pub(crate) interests: Vec<String>,
    /// Triggers that the package activates when it is unpacked and configured.
    pub(crate) activates: Vec<String>,
}

impl DeclaredTriggers {
    /// Parses a `triggers` control file.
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

/// The trigger interests of unpacked packages, and the pending activations.
#[derive(Clone, Debug, Default)]
pub(crate) struct Triggers {
    interests: BTreeMap<String, BTreeSet<String>>,
    /// Pending triggers for each package, in order of first activation.
    pending: Vec<(String, Vec<String>)>,
    /// Configured packages. Only these can be triggered.
    configured: BTreeSet<String>,
}

impl Triggers {
    /// Registers the interests of an unpacked package.
    pub(crate) fn register_interests(&mut self, package: &str, declared: &DeclaredTriggers) {
        for trigger in &declared.interests {
            let interested = self.interests.entry(trigger.clone()).or_default();
            interested.insert(package.to_owned());
        }
    }

    pub(crate) fn activate(&mut self, trigger: &str) {
        let interested = self.interests.get(trigger).into_iter().flatten();
        for package in interested.filter(|package| self.configured.contains(*package)) {
            let at = self
                .pending
                .iter()
                .position(|(name, _)| name == package)
                .unwrap_or_else(|| {
                    self.pending.push((package.clone(), Vec::new()));
                    self.pending.len() - 1
                });
            let triggers = &mut self.pending[at].1;
            if !triggers.iter().any(|found| found == trigger) {
                triggers.push(trigger.to_owned());
            }
        }
    }

    /// Activates the file triggers for the absolute `path` and its parent directories.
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

    /// Marks a package as configured, which also clears its pending triggers.
    pub(crate) fn mark_configured(&mut self, package: &str) {
        self.pending.retain(|(name, _)| name != package);
        self.configured.insert(package.to_owned());
    }

    /// Pops the next triggered package along with its pending triggers.
    pub(crate) fn pop_pending(&mut self) -> Option<(String, Vec<String>)> {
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
        triggers.register_interests("man-db", &declared);
        triggers
    }

    #[test]
    fn only_configured_packages_are_triggered() {
        let mut triggers = triggers();
        triggers.activate_path("/usr/share/man/man1/a.1.gz");
        assert_eq!(triggers.pop_pending(), None);
        triggers.mark_configured("man-db");
        triggers.activate("named");
        triggers.activate("unknown");
        triggers.activate_path("/usr/share/man/man1/a.1.gz");
        triggers.activate_path("/usr/share/man/man1/b.1.gz");
        triggers.activate_path("/usr/share/manual");
        let pending = vec!["named".to_owned(), "/usr/share/man".to_owned()];
        assert_eq!(triggers.pop_pending(), Some(("man-db".to_owned(), pending)));
        assert_eq!(triggers.pop_pending(), None);
    }

    #[test]
    fn malformed_line_is_reported_with_its_number() {
        let error = DeclaredTriggers::parse("interest a\nwait b\n").unwrap_err();
        assert_eq!(
            error.to_string(),
            "line 2 of the package's triggers is \"wait b\": expected `interest NAME` or `activate NAME`"
        );
    }
}
