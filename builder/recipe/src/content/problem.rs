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
    /// Creates a problem that affects the whole file.
    pub(super) fn whole(problem: impl Into<String>, instead: impl Into<String>) -> Self {
        Self {
            line: None,
            problem: problem.into(),
            instead: instead.into(),
        }
    }

    /// Creates a problem on a 1-based line.
    pub(super) fn line(
        line: usize,
        problem: impl Into<String>,
        instead: impl Into<String>,
    ) -> Self {
        Self {
            line: Some(line),
            ..Self::whole(problem, instead)
        }
    }
}

impl From<UnitTextError> for ContentProblem {
    fn from(error: UnitTextError) -> Self {
        let instead = error.instead.unwrap_or_else(|| {
            "write [Section] on its own line, and Key=value below it".to_owned()
        });
        Self::line(error.line, error.problem, instead)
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
