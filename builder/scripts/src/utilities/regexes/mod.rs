//! POSIX regular expressions (regex(7)) with GNU extensions, for grep, sed, awk and expr.

mod bracket;
mod syntax;
mod translate;

pub(crate) use syntax::{RegexSyntax, SyntaxError};

use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::{Anchored, Input, MatchKind};
use std::cell::{OnceCell, RefCell};
use std::collections::HashMap;
use std::ops::Range;
use std::rc::Rc;

/// The part of a line that a match must cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum MatchBounds {
    Anywhere,
    Word,
    Line,
}

#[derive(Clone, Debug)]
pub(crate) struct Regex(Rc<Matchers>);

#[derive(Debug)]
struct Matchers {
    /// Finds the start of a match. Of the alternatives there, it takes the first that fits.
    leftmost: fancy_regex::Regex,
    /// Finds the longest of them, as POSIX demands. `None` for backreferences and Perl's syntax.
    longest: Option<(String, OnceCell<Option<PikeVM>>)>,
}

/// The positions of a match, and then of each group.
pub(crate) struct RegexMatch(Vec<Option<Range<usize>>>);

impl RegexMatch {
    pub(crate) fn range(&self) -> Range<usize> {
        self.0[0].clone().unwrap_or_default()
    }

    pub(crate) fn group<'t>(&self, index: usize, text: &'t str) -> &'t str {
        self.0
            .get(index)
            .cloned()
            .flatten()
            .map_or("", |range| &text[range])
    }
}

impl Regex {
    /// Compiles a pattern of `grep -P`.
    pub(crate) fn perl(
        pattern: &str,
        ignore_case: bool,
        bounds: MatchBounds,
    ) -> Result<Self, SyntaxError> {
        Self::new(pattern, ignore_case, bounds, false)
    }

    fn new(
        pattern: &str,
        ignore_case: bool,
        bounds: MatchBounds,
        is_longest: bool,
    ) -> Result<Self, SyntaxError> {
        let flags = if ignore_case { "(?si)" } else { "(?s)" };
        let bound = |[before, after]: [&str; 2]| match bounds {
            MatchBounds::Anywhere => format!("{flags}{pattern}"),
            MatchBounds::Word => format!("{flags}{before}(?:{pattern}){after}"),
            MatchBounds::Line => format!("{flags}^(?:{pattern})$"),
        };
        let leftmost = fancy_regex::Regex::new(&bound([r"(?<!\w)", r"(?!\w)"]))
            .map_err(|_| SyntaxError::Unsupported(format!("the regular expression {pattern}")))?;
        let longest =
            is_longest.then(|| (bound([r"\b{start-half}", r"\b{end-half}"]), OnceCell::new()));
        Ok(Self(Rc::new(Matchers { leftmost, longest })))
    }

    pub(crate) fn group_count(&self) -> usize {
        self.0.leftmost.captures_len() - 1
    }

    pub(crate) fn is_match(&self, text: &str) -> bool {
        self.0.leftmost.is_match(text).unwrap_or(false)
    }

    /// Returns the first match that starts at `from` or later.
    pub(crate) fn find_at(&self, text: &str, from: usize) -> Option<RegexMatch> {
        let first = self.0.leftmost.captures_from_pos(text, from).ok()??;
        let first = RegexMatch(first.iter().map(|group| Some(group?.range())).collect());
        let Range { start, end } = first.range();
        let longer = || {
            let (pattern, compiled) = self.0.longest.as_ref().filter(|_| end < text.len())?;
            let config = PikeVM::config().match_kind(MatchKind::All);
            let compile = || PikeVM::builder().configure(config).build(pattern).ok();
            let machine = compiled.get_or_init(compile).as_ref()?;
            let (input, mut groups) = (Input::new(text).range(start..), machine.create_captures());
            machine.search(
                &mut machine.create_cache(),
                &input.anchored(Anchored::Yes),
                &mut groups,
            );
            let ranges = groups.iter().map(|span| Some(span?.range()));
            (groups.get_match()?.end() > end).then(|| RegexMatch(ranges.collect()))
        };
        Some(longer().unwrap_or(first))
    }

    /// Returns all matches, except for an empty one directly after another.
    pub(crate) fn find_all(&self, text: &str) -> impl Iterator<Item = RegexMatch> {
        let (mut from, mut last_end) = (Some(0), None);
        std::iter::from_fn(move || {
            loop {
                let found = self.find_at(text, from?)?;
                let range = found.range();
                let step = text[range.end..].chars().next().map(char::len_utf8);
                from = if range.is_empty() {
                    step.map(|step| range.end + step)
                } else {
                    Some(range.end)
                };
                if last_end.replace(range.end) != Some(range.end) {
                    return Some(found);
                }
            }
        })
    }
}

type CacheKey = (String, RegexSyntax, bool, MatchBounds);

thread_local! {
    /// Per-thread cache of compiled regexes, since loops reuse the same patterns.
    static COMPILED: RefCell<HashMap<CacheKey, Regex>> = RefCell::default();
}

/// The cache is cleared when it reaches this size.
const CACHE_CAPACITY: usize = 512;

pub(crate) fn compile_regex(
    text: &str,
    syntax: RegexSyntax,
    ignore_case: bool,
) -> Result<Regex, SyntaxError> {
    compile_bounded(text, syntax, ignore_case, MatchBounds::Anywhere)
}

pub(crate) fn compile_bounded(
    text: &str,
    syntax: RegexSyntax,
    ignore_case: bool,
    bounds: MatchBounds,
) -> Result<Regex, SyntaxError> {
    let key = (text.to_owned(), syntax, ignore_case, bounds);
    COMPILED.with_borrow_mut(|compiled| {
        if let Some(regex) = compiled.get(&key) {
            return Ok(regex.clone());
        }
        let (pattern, has_backreference) = translate::translate(text, syntax)?;
        let regex = Regex::new(&pattern, ignore_case, bounds, !has_backreference)?;
        // GNU grep has no consistent rule for these.
        let has_stray_escape = matches!(syntax, RegexSyntax::Basic | RegexSyntax::Extended)
            && text.replace(r"\\", "").split('\\').skip(1).any(|rest| {
                rest.starts_with(|c: char| c.is_ascii_lowercase() && !"bsw".contains(c))
            });
        if ignore_case && has_stray_escape
            || bounds == MatchBounds::Word && !text.is_empty() && regex.is_match("")
        {
            return Err(SyntaxError::Unsupported(text.to_owned()));
        }
        if compiled.len() >= CACHE_CAPACITY {
            compiled.clear();
        }
        compiled.insert(key, regex.clone());
        Ok(regex)
    })
}
