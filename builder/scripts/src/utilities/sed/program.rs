//! A parsed script.

use fancy_regex::Regex;
use std::collections::BTreeMap;

/// A script: commands one after another; blocks jump over each other.
#[derive(Debug)]
pub(super) struct SedScript {
    pub(super) commands: Vec<SedCommand>,
    pub(super) labels: BTreeMap<String, usize>,
}

/// A command with its addresses.
#[derive(Debug)]
pub(super) struct SedCommand {
    pub(super) first: Option<LineAddress>,
    pub(super) second: Option<LineAddress>,
    pub(super) negated: bool,
    pub(super) action: SedAction,
}

#[derive(Debug)]
pub(super) enum LineAddress {
    Line(usize),
    Last,
    /// `None`: the last expression used.
    Regex(Option<Regex>),
    /// `first~step`
    Step(usize, usize),
    /// `,+n`
    Plus(usize),
    /// `,~n`
    Multiple(usize),
}

/// What a command does.
#[derive(Debug)]
pub(super) enum SedAction {
    /// `{`: goes on behind the matching `}` when it does not apply.
    Block(usize),
    BlockEnd,
    Append(String),
    Insert(String),
    Change(String),
    Branch(Option<String>),
    BranchIf(Option<String>),
    BranchUnless(Option<String>),
    Delete,
    DeleteFirst,
    GetHold,
    AddHold,
    Hold,
    HoldMore,
    Exchange,
    Next,
    NextMore,
    Print,
    PrintFirst,
    LineNumber,
    Quit(u8),
    QuitSilently(u8),
    Read(String),
    Write(String),
    Substitute(Box<Substitution>),
    Transliterate(Vec<(char, char)>),
    Nothing,
}

/// `s`.
#[derive(Debug)]
pub(super) struct Substitution {
    pub(super) regex: Option<Regex>,
    pub(super) replacement: Vec<ReplacementPiece>,
    pub(super) global: bool,
    /// The first match that is replaced.
    pub(super) number: usize,
    pub(super) print: bool,
    pub(super) write: Option<String>,
}

/// A piece of a replacement.
#[derive(Debug)]
pub(super) enum ReplacementPiece {
    Text(String),
    Group(usize),
    /// `\U`, `\L`, `\u`, `\l`, `\E`.
    Case(char),
}
