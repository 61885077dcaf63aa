//! Pathname expansion (POSIX 2.6.6, 2.13.3).

use super::state::{Shell, Unwind};
use crate::Follow;
use crate::pattern::{Pattern, is_glob};

impl Shell<'_> {
    /// Returns the paths that match `pattern`, sorted bytewise. The result may be empty.
    pub(super) fn expand_glob(&mut self, pattern: &str) -> Result<Vec<String>, Unwind> {
        let (root, relative) = match pattern.strip_prefix('/') {
            Some(rest) => ("/", rest),
            None => ("", pattern),
        };
        let mut found = vec![root.to_owned()];
        let mut parts = relative.split('/').peekable();
        while let Some(part) = parts.next() {
            let last = parts.peek().is_none();
            let mut next = Vec::new();
            for base in &found {
                self.world.budget.step(1, &self.process.at)?;
                self.match_component(base, part, last, &mut next)?;
            }
            found = next;
        }
        found.sort_unstable();
        Ok(found)
    }

    fn match_component(
        &mut self,
        base: &str,
        part: &str,
        last: bool,
        to: &mut Vec<String>,
    ) -> Result<(), Unwind> {
        let end = if last { "" } else { "/" };
        if !is_glob(
            &part
                .replace("\\*", "")
                .replace("\\?", "")
                .replace("\\[", ""),
        ) {
            let path = format!("{base}{}{end}", unescape_pattern(part));
            let there = part.is_empty() || {
                let absolute = self.process.absolute(path.trim_end_matches('/'));
                self.world.files.stat(&absolute, Follow::No).is_ok()
            };
            if there {
                to.push(path);
            }
            return Ok(());
        }
        let directory = self
            .process
            .absolute(if base.is_empty() { "." } else { base });
        let names = self.world.files.list(&directory).unwrap_or_default();
        self.world.budget.step(names.len(), &self.process.at)?;
        let matcher = Pattern::new(part);
        let hidden = part.starts_with('.') || part.starts_with("\\.");
        let implied = hidden
            .then_some([".".to_owned(), "..".to_owned()])
            .into_iter()
            .flatten();
        for name in implied.chain(names) {
            if (name.starts_with('.') && !hidden) || !matcher.matches(&name) {
                continue;
            }
            let path = format!("{base}{name}");
            if last || self.world.files.is_directory(&self.process.absolute(&path)) {
                to.push(format!("{path}{end}"));
            }
        }
        Ok(())
    }
}

fn unescape_pattern(pattern: &str) -> String {
    let mut text = String::with_capacity(pattern.len());
    let mut chars = pattern.chars();
    while let Some(char) = chars.next() {
        text.push(if char == '\\' {
            chars.next().unwrap_or('\\')
        } else {
            char
        });
    }
    text
}
