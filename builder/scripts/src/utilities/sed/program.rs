//! The syntax tree of a sed script.

use crate::utilities::regexes::Regex;
use std::collections::BTreeMap;

/// A flat list of commands, in which blocks are implemented as jumps.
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
    /// `None` reuses the most recent regex.
    Regex(Option<Regex>),
    /// `first~step`
    Step(usize, usize),
    /// `,+n`
    Plus(usize),
    /// `,~n`
    Multiple(usize),
}

#[derive(Debug)]
pub(super) enum SedAction {
    /// `{`, with the index of the matching `}` to skip to if the address does not match.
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

/// The `s` command.
#[derive(Debug)]
pub(super) struct Substitution {
    pub(super) regex: Option<Regex>,
    pub(super) replacement: Vec<ReplacementPiece>,
    pub(super) global: bool,
    /// The 1-based index of the first match to replace.
    pub(super) number: usize,
    pub(super) print: bool,
    pub(super) write: Option<String>,
}

/// One part of a replacement string.
#[derive(Debug)]
pub(super) enum ReplacementPiece {
    Text(String),
    Group(usize),
    /// `\U`, `\L`, `\u`, `\l`, `\E`.
    Case(char),
}
