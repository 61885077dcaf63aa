use imgbuild_systemd::UnitTextError;
use std::fmt;

/// A problem with a node file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContentProblem {
    /// The 1-based line number, or `None` if the problem affects the whole file.
    pub line: Option<usize>,
    pub problem: String,
    pub instead: String,
}

impl ContentProblem {
    /// Removes all quotations of `content`, which is private.
    pub fn without_quotations(self, content: &[u8]) -> Self {
        let Some(number) = self.line else {
            return self;
        };
        let text = String::from_utf8_lossy(content);
        let line = text.lines().nth(number.saturating_sub(1));
        let setting = line.unwrap_or_default().trim().split_once(['=', ' ', '\t']);
        let value = setting.map_or("", |(_, value)| value.trim());
        let instead = if !value.is_empty() && self.instead.contains(value) {
            "correct that line".to_owned()
        } else {
            self.instead
        };
        let problem = "it is invalid; the details are not shown, because the file is private";
        Self::on_line(number, problem, instead)
    }

    /// Creates a problem that affects the whole file.
    pub(super) fn in_file(problem: impl Into<String>, instead: impl Into<String>) -> Self {
        Self {
            line: None,
            problem: problem.into(),
            instead: instead.into(),
        }
    }

    /// Creates a problem on a 1-based line.
    pub(super) fn on_line(
        line: usize,
        problem: impl Into<String>,
        instead: impl Into<String>,
    ) -> Self {
        Self {
            line: Some(line),
            ..Self::in_file(problem, instead)
        }
    }
}

impl From<UnitTextError> for ContentProblem {
    fn from(error: UnitTextError) -> Self {
        let instead = error.instead.unwrap_or_else(|| {
            "write [Section] on its own line, and Key=value below it".to_owned()
        });
        Self::on_line(error.line, error.problem, instead)
    }
}

impl fmt::Display for ContentProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "line {line}: {}", self.problem),
            None => f.write_str(&self.problem),
        }
    }
}

impl std::error::Error for ContentProblem {}
