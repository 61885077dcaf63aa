//! The syntax tree of find expressions.

use crate::pattern::Pattern;
use crate::utilities::regexes::Regex;

/// A find test, action or operator.
pub(super) enum FindExpression {
    And(Vec<FindExpression>),
    Or(Vec<FindExpression>),
    Not(Box<FindExpression>),
    Always(bool),
    Name(Pattern, bool),
    Path(Pattern, bool),
    Expression(Regex),
    Link(Pattern),
    Kind(String),
    /// Like `Kind`, for the target of a link that has one.
    TargetKind(String),
    Empty,
    Executable,
    Mode(u16, char),
    User(u32),
    Group(u32),
    NoUser,
    NoGroup,
    Newer(imgbuild_base::Epoch),
    Age {
        seconds: u64,
        count: u64,
        sign: char,
    },
    Size {
        unit: u64,
        count: u64,
        sign: char,
    },
    Print(char),
    Printf(String),
    Delete,
    Prune,
    Quit,
    Execute {
        words: Vec<String>,
        at_once: bool,
        slot: usize,
        /// Whether the command runs in the file's directory.
        is_local: bool,
    },
}
