//! In-memory update-alternatives(1) link groups, as stored in `/var/lib/dpkg/alternatives`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Whether the alternative is chosen automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SelectionMode {
    Auto,
    /// Set by the administrator.
    Manual,
}

/// One alternative in a link group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AlternativeChoice {
    pub(crate) priority: i32,
    /// Slave link targets, keyed by slave name. Slaves without a target are omitted.
    pub(crate) slaves: BTreeMap<String, String>,
}

/// A group of links that change together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LinkGroup {
    pub(crate) mode: SelectionMode,
    /// The path of the generic name, such as `/usr/bin/editor`.
    pub(crate) link: String,
    /// Slave link paths, keyed by slave name.
    pub(crate) slaves: BTreeMap<String, String>,
    /// The alternatives, keyed by the master link's target.
    pub(crate) choices: BTreeMap<String, AlternativeChoice>,
}

impl LinkGroup {
    /// Creates an empty group.
    pub(crate) const fn new(link: String) -> Self {
        Self {
            mode: SelectionMode::Auto,
            link,
            slaves: BTreeMap::new(),
            choices: BTreeMap::new(),
        }
    }

    /// Parses a group's state file. Returns `None` if it is malformed.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let mode = match lines.next()? {
            "auto" => SelectionMode::Auto,
            "manual" => SelectionMode::Manual,
            _ => return None,
        };
        let mut group = Self {
            mode,
            ..Self::new(lines.next()?.to_owned())
        };
        // The order in which each choice lists its files.
        let mut names = Vec::new();
        loop {
            match lines.next()? {
                "" => break,
                name => {
                    names.push(name.to_owned());
                    group
                        .slaves
                        .insert(name.to_owned(), lines.next()?.to_owned());
                }
            }
        }
        loop {
            let path = match lines.next() {
                None | Some("") => return Some(group),
                Some(path) => path.to_owned(),
            };
            let mut choice = AlternativeChoice {
                priority: lines.next()?.parse().ok()?,
                ..AlternativeChoice::default()
            };
            for name in &names {
                let file = lines.next()?;
                if !file.is_empty() {
                    choice.slaves.insert(name.clone(), file.to_owned());
                }
            }
            group.choices.insert(path, choice);
        }
    }

    pub(crate) fn render_state_file(&self) -> String {
        let mode = match self.mode {
            SelectionMode::Auto => "auto",
            SelectionMode::Manual => "manual",
        };
        let mut text = format!("{mode}\n{}\n", self.link);
        for (name, link) in &self.slaves {
            let _ = write!(text, "{name}\n{link}\n");
        }
        text.push('\n');
        for (path, choice) in &self.choices {
            let _ = write!(text, "{path}\n{}\n", choice.priority);
            for name in self.slaves.keys() {
                let file = choice.slaves.get(name).map_or("", String::as_str);
                let _ = writeln!(text, "{file}");
            }
        }
        text.push('\n');
        text
    }

    /// Returns the path with the highest priority. Ties go to the first path, and `added` sorts
    /// after the existing ones.
    pub(crate) fn find_best_path(&self, added: Option<&str>) -> Option<&str> {
        let mut best: Option<(&str, i32)> = None;
        let is_new = |path: &str| Some(path) == added;
        let known = self.choices.iter().filter(|(path, _)| !is_new(path));
        let new = self.choices.iter().filter(|(path, _)| is_new(path));
        for (path, choice) in known.chain(new) {
            if best.is_none_or(|(_, priority)| choice.priority > priority) {
                best = Some((path, choice.priority));
            }
        }
        best.map(|(path, _)| path)
    }

    /// Adds an alternative, replacing any existing entry for `path`.
    pub(crate) fn add_choice(
        &mut self,
        path: &str,
        priority: i32,
        slaves: impl IntoIterator<Item = (String, String, String)>,
    ) {
        let mut choice = AlternativeChoice {
            priority,
            ..AlternativeChoice::default()
        };
        for (link, name, file) in slaves {
            self.slaves.insert(name.clone(), link);
            choice.slaves.insert(name, file);
        }
        self.choices.insert(path.to_owned(), choice);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EDITOR: &str = "auto\n/usr/bin/editor\neditor.1.gz\n/usr/share/man/man1/editor.1.gz\neditor.de.1.gz\n/usr/share/man/de/man1/editor.1.gz\n\n\
        /bin/nano\n40\n/usr/share/man/man1/nano.1.gz\n\n/usr/bin/vim.basic\n50\n/usr/share/man/man1/vim.1.gz\n/usr/share/man/de/man1/vim.1.gz\n\n";

    #[test]
    fn link_group_round_trips() {
        let group = LinkGroup::parse(EDITOR).unwrap();
        assert_eq!(group.render_state_file(), EDITOR);
        assert_eq!(group.find_best_path(None), Some("/usr/bin/vim.basic"));
        assert_eq!(group.choices["/bin/nano"].slaves.len(), 1);
        assert_eq!(LinkGroup::parse("what\n"), None);
    }

    #[test]
    fn best_picks_highest_priority_and_keeps_existing_on_tie() {
        let mut group = LinkGroup::new("/usr/bin/editor".to_owned());
        let man = "/usr/share/man/man1/editor.1.gz".to_owned();
        let slave = (
            man,
            "editor.1.gz".to_owned(),
            "/usr/share/man/man1/nano.1.gz".to_owned(),
        );
        group.add_choice("/bin/nano", 40, [slave]);
        group.add_choice("/bin/ed", -100, []);
        assert_eq!(group.find_best_path(None), Some("/bin/nano"));
        group.add_choice("/bin/aaa", 40, []);
        assert_eq!(group.find_best_path(Some("/bin/aaa")), Some("/bin/nano"));
        assert_eq!(LinkGroup::parse(&group.render_state_file()), Some(group));
    }
}
