//! Reads sshd_config(5) as sshd does: in order, with `Include` expanded in place.

use crate::ComposeNodeError;
use globset::GlobBuilder;

/// sshd's limit for nested `Include` directives.
const MAX_DEPTH: usize = 16;
/// Stops files that include each other many times.
const MAX_SETTINGS: usize = 100_000;

/// One line of the configuration.
#[derive(Clone, Debug)]
pub(super) struct SshdSetting {
    /// Path relative to the root.
    pub(super) file: String,
    pub(super) line: usize,
    pub(super) keyword: String,
    pub(super) arguments: Vec<String>,
    /// The criteria of the enclosing `Match` blocks. Empty outside of them.
    pub(super) criteria: Vec<String>,
}

impl SshdSetting {
    pub(super) fn has_keyword(&self, keyword: &str) -> bool {
        self.keyword.eq_ignore_ascii_case(keyword)
    }

    /// Returns the first argument.
    pub(super) fn value(&self) -> &str {
        self.arguments.first().map_or("", String::as_str)
    }

    /// Whether it applies to every connection.
    pub(super) fn is_global(&self) -> bool {
        let mut criteria = self.criteria.iter();
        criteria.all(|word| word.eq_ignore_ascii_case("all"))
    }

    pub(super) fn error(&self, problem: &str, instead: &str) -> ComposeNodeError {
        let (keyword, arguments) = (&self.keyword, self.arguments.join(" "));
        ComposeNodeError::Sshd {
            file: self.file.clone(),
            line: self.line,
            problem: format!("`{keyword} {arguments}` {problem}"),
            instead: instead.to_owned(),
        }
    }
}

/// The files that the configuration can consist of.
pub(super) struct ConfigFiles<'a> {
    /// Paths relative to the root, sorted.
    pub(super) paths: Vec<&'a str>,
    pub(super) read: &'a dyn Fn(&str) -> String,
}

impl ConfigFiles<'_> {
    /// Returns the settings of `file` and of the files that it includes.
    pub(super) fn read_settings(&self, file: &str) -> Result<Vec<SshdSetting>, ComposeNodeError> {
        let mut settings = Vec::new();
        self.append_settings(file, &[], 0, &mut settings)?;
        Ok(settings)
    }

    fn append_settings(
        &self,
        file: &str,
        outer: &[String],
        depth: usize,
        settings: &mut Vec<SshdSetting>,
    ) -> Result<(), ComposeNodeError> {
        // A `Match` block ends with its file.
        let mut criteria = outer.to_vec();
        for (text, line) in (self.read)(file).lines().zip(1..) {
            let Some((keyword, arguments)) = split_line(text) else {
                continue;
            };
            let setting = SshdSetting {
                file: file.to_owned(),
                line,
                keyword,
                arguments,
                criteria: criteria.clone(),
            };
            settings.push(setting.clone());
            if setting.has_keyword("Match") {
                criteria = [outer, &setting.arguments].concat();
            } else if setting.has_keyword("Include") {
                if depth == MAX_DEPTH || settings.len() > MAX_SETTINGS {
                    let problem = "includes itself, so sshd would fail to start";
                    return Err(setting.error(problem, "remove the line"));
                }
                for path in self
                    .paths
                    .iter()
                    .filter(|path| includes_path(&setting, path))
                {
                    self.append_settings(path, &criteria, depth + 1, settings)?;
                }
            }
        }
        Ok(())
    }
}

/// Whether `setting` is an `Include` of the file at `path`.
pub(super) fn includes_path(setting: &SshdSetting, path: &str) -> bool {
    let names = |pattern: &String| {
        let pattern = match pattern.strip_prefix('/') {
            Some(absolute) => absolute.to_owned(),
            None => format!("etc/ssh/{pattern}"),
        };
        pattern.split('/').count() == path.split('/').count() && matches_pattern(&pattern, path)
    };
    setting.has_keyword("Include") && setting.arguments.iter().any(names)
}

/// Splits a line into its keyword and arguments. Returns `None` for comments and empty lines.
fn split_line(line: &str) -> Option<(String, Vec<String>)> {
    let line = line.trim();
    if line.is_empty() || line.starts_with('#') {
        return None;
    }
    let (keyword, rest) = line.split_once([' ', '\t', '=']).unwrap_or((line, ""));
    let arguments = rest
        .trim_start_matches([' ', '\t', '='])
        .split_whitespace()
        .take_while(|word| !word.starts_with('#'))
        .map(|word| word.replace(['"', '\''], ""));
    Some((keyword.to_owned(), arguments.collect()))
}

/// Whether `text` matches a pattern with the wildcards `*` and `?`.
pub(super) fn matches_pattern(pattern: &str, text: &str) -> bool {
    let literal = globset::escape(pattern)
        .replace("[*]", "*")
        .replace("[?]", "?");
    let glob = GlobBuilder::new(&literal).backslash_escape(false).build();
    glob.is_ok_and(|glob| glob.compile_matcher().is_match(text))
}

/// Whether `text` matches a comma-separated list of patterns, in which `!` excludes.
pub(super) fn matches_list(list: &str, text: &str) -> bool {
    let excludes = |pattern: &str| {
        let negated = pattern.strip_prefix('!');
        negated.is_some_and(|pattern| matches_pattern(pattern, text))
    };
    !list.split(',').any(excludes)
        && list
            .split(',')
            .any(|pattern| matches_pattern(pattern, text))
}
