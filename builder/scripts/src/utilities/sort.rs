//! sort(1), comm(1), tsort(1).

use super::escapes::split_into_bytes;
use super::lines::{each_file, split_lines, strip_newline};
use super::options::{OptionGrammar, ParsedOptions, Takes};
use super::orders::{compare_numbers, compare_versions};
use crate::{CommandStatus, InterpretError, Invocation, decode, encode};
use std::cmp::Ordering;

/// Options for comparing two keys.
#[derive(Clone, Copy, Default)]
struct SortOrder {
    numeric: bool,
    human: bool,
    version: bool,
    fold: bool,
    blanks: bool,
    reverse: bool,
}

/// A `-k FROM[,TO]` key. Positions are 1-based, and character 0 means the end of the field.
struct SortKey {
    from: (usize, usize),
    to: Option<(usize, usize)>,
    order: Option<SortOrder>,
    /// Whether the start and the end have `b`.
    skips_blanks: [bool; 2],
}

/// Sorts lines, bytewise by default.
pub(super) fn sort(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "bcCfk:mno:rsS:t:T:uVz",
        long: &[
            ("check", 'c', Takes::Maybe),
            ("field-separator", 't', Takes::Value),
            ("ignore-case", 'f', Takes::Nothing),
            ("ignore-leading-blanks", 'b', Takes::Nothing),
            ("key", 'k', Takes::Value),
            ("numeric-sort", 'n', Takes::Nothing),
            ("output", 'o', Takes::Value),
            ("reverse", 'r', Takes::Nothing),
            ("stable", 's', Takes::Nothing),
            ("unique", 'u', Takes::Nothing),
            ("version-sort", 'V', Takes::Nothing),
            ("zero-terminated", 'z', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let global = SortOrder {
        numeric: options.has("n"),
        human: options.has("h"),
        version: options.has("V"),
        fold: options.has("f"),
        blanks: options.has("b"),
        reverse: options.has("r"),
    };
    let mut keys = Vec::new();
    for text in options.values('k') {
        match parse_key(text) {
            Some(key) => keys.push(key),
            None => return Err(call.unknown_argument(text)),
        }
    }
    let separator = match options.value('t') {
        None => None,
        Some("\\0") => Some('\0'),
        Some(text) if text.len() == 1 => text.chars().next(),
        Some(text) => return Err(call.unknown_argument(text)),
    };
    let is_mixed = |order: SortOrder| {
        [order.numeric, order.human, order.version]
            .iter()
            .filter(|is_set| **is_set)
            .count()
            > 1
    };
    if keys
        .iter()
        .filter_map(|key| key.order)
        .chain([global])
        .any(is_mixed)
    {
        return Err(call.unknown_argument("several orders"));
    }
    // Without keys, the whole line is one.
    keys.extend(parse_key("1").filter(|_| keys.is_empty()));
    let end = if options.has("z") { b'\0' } else { b'\n' };
    let mut all: Vec<String> = Vec::new();
    let status = each_file(call, &options.operands, |call, _, content| {
        let pieces = content
            .split_inclusive(|byte| *byte == end)
            .map(|line| line.strip_suffix(&[end]).unwrap_or(line));
        let before = all.len();
        all.extend(pieces.map(|line| split_into_bytes(&decode(line))));
        call.step((all.len() - before) / 8)
    })?;
    if !status.success() {
        return Ok(CommandStatus::USAGE);
    }
    let by_key = |one: &String, two: &String| {
        keys.iter()
            .map(|key| {
                let order = key.order.unwrap_or(global);
                let blanks = key.order.map_or([global.blanks; 2], |_| key.skips_blanks);
                let [one, two] = [one, two].map(|line| key.select(line, separator, blanks));
                compare_keys(one, two, order)
            })
            .fold(Ordering::Equal, Ordering::then)
    };
    let full = |one: &String, two: &String| match by_key(one, two) {
        Ordering::Equal if !options.has("su") => {
            let order = encode(one).cmp(&encode(two));
            if global.reverse {
                order.reverse()
            } else {
                order
            }
        }
        order => order,
    };
    if options.has("cC") {
        let sorted = all
            .array_windows()
            .all(|[line, next]| match full(line, next) {
                Ordering::Less => true,
                Ordering::Equal => !options.has("u"),
                Ordering::Greater => false,
            });
        return Ok(CommandStatus::of(sorted));
    }
    if options.has("m")
        && !all.is_sorted_by(|a, b| full(a, b).is_le())
        && options.operands.len() < 2
    {
        return Err(call.unknown_argument("-m with unsorted input"));
    }
    all.sort_by(full);
    if options.has("u") {
        all.dedup_by(|two, one| by_key(one, two) == Ordering::Equal);
    }
    let mut text = String::new();
    for line in all {
        text.push_str(&line);
        text.push(char::from(end));
    }
    match options.value('o') {
        None => call.print(&text)?,
        Some(file) => {
            let path = call.process.absolute(file);
            let mode = 0o666 & !call.process.umask;
            if let Err(error) = call
                .world
                .files
                .write(&path, encode(&text).into_owned(), mode)
            {
                call.complain(format!("{file}: {error}"))?;
                return Ok(CommandStatus::USAGE);
            }
        }
    }
    Ok(CommandStatus::SUCCESS)
}

fn parse_key(text: &str) -> Option<SortKey> {
    let mut order = SortOrder::default();
    let mut ordered = false;
    let mut position = |text: &str| -> Option<(usize, usize)> {
        let end = text
            .find(|char: char| char.is_ascii_alphabetic())
            .unwrap_or(text.len());
        for letter in text[end..].chars() {
            ordered = true;
            match letter {
                'n' => order.numeric = true,
                'V' => order.version = true,
                'f' => order.fold = true,
                'h' => order.human = true,
                'b' => {}
                'r' => order.reverse = true,
                _ => return None,
            }
        }
        match text[..end].split_once('.') {
            Some((field, char)) => Some((field.parse().ok()?, char.parse().ok()?)),
            None => Some((text[..end].parse().ok()?, 0)),
        }
    };
    let (from, to) = match text.split_once(',') {
        Some((from, to)) => (position(from)?, Some(position(to)?)),
        None => (position(text)?, None),
    };
    let from = (from.0, from.1.max(1));
    let (start, end) = text.split_once(',').unwrap_or((text, ""));
    (from.0 > 0 && to.is_none_or(|to| to.0 > 0)).then_some(SortKey {
        from,
        to,
        skips_blanks: [start.contains('b'), end.contains('b')],
        order: ordered.then_some(order),
    })
}

impl SortKey {
    /// Returns the part of `line` that this key selects.
    fn select<'l>(
        &self,
        line: &'l str,
        separator: Option<char>,
        skips_blanks: [bool; 2],
    ) -> &'l str {
        let fields = field_ranges(line, separator);
        let field = |number: usize| {
            fields
                .get(number - 1)
                .copied()
                .unwrap_or((line.len(), line.len()))
        };
        // An offset may reach beyond its field.
        let advance = |number: usize, count: usize, skips_blanks: bool| {
            let mut rest = &line[field(number).0..];
            if skips_blanks {
                rest = rest.trim_start_matches([' ', '\t']);
            }
            rest.char_indices()
                .nth(count)
                .map_or(line.len(), |(at, _)| line.len() - rest.len() + at)
        };
        let start = advance(self.from.0, self.from.1 - 1, skips_blanks[0]);
        let end = match self.to {
            None => line.len(),
            Some((number, 0)) => field(number).1,
            Some((number, count)) => advance(number, count, skips_blanks[1]),
        };
        &line[start..end.max(start)]
    }
}

/// Returns the byte range of each field. Without a separator, a field includes its leading blanks.
fn field_ranges(line: &str, separator: Option<char>) -> Vec<(usize, usize)> {
    let mut fields = Vec::new();
    let mut start = 0;
    let mut in_text = false;
    for (at, char) in line.char_indices() {
        match separator {
            Some(separator) if char == separator => {
                fields.push((start, at));
                start = at + char.len_utf8();
            }
            Some(_) => {}
            None if matches!(char, ' ' | '\t') => {
                if in_text {
                    fields.push((start, at));
                    start = at;
                }
                in_text = false;
            }
            None => in_text = true,
        }
    }
    fields.push((start, line.len()));
    fields
}

fn compare_keys(one: &str, two: &str, order: SortOrder) -> Ordering {
    let [one, two] = [one, two].map(|text| {
        if order.fold {
            text.to_ascii_uppercase()
        } else {
            text.to_owned()
        }
    });
    let result = if order.numeric || order.human {
        compare_numbers(&one, &two, order.human)
    } else if order.version {
        compare_versions(&one, &two)
    } else {
        one.cmp(&two)
    };
    if order.reverse {
        result.reverse()
    } else {
        result
    }
}

/// Compares two sorted files, printing the lines unique to each and the lines common to both.
pub(super) fn comm(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "123",
        long: &[],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut files = Vec::new();
    let status = each_file(call, &options.operands, |_, _, content| {
        files.push(
            split_lines(&content)
                .map(|line| strip_newline(line).to_vec())
                .collect::<Vec<_>>(),
        );
        Ok(())
    })?;
    let (Some(two), Some(one), true) = (files.pop(), files.pop(), status.success()) else {
        return Ok(CommandStatus::FAILURE);
    };
    let (mut left, mut right) = (one.iter().peekable(), two.iter().peekable());
    let mut output = Vec::new();
    loop {
        let order = match (left.peek(), right.peek()) {
            (None, None) => break,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some(one), Some(two)) => one.cmp(two),
        };
        let (line, column) = match order {
            Ordering::Less => (left.next(), '1'),
            Ordering::Greater => (right.next(), '2'),
            Ordering::Equal => {
                right.next();
                (left.next(), '3')
            }
        };
        if options.has(&column.to_string()) {
            continue;
        }
        for before in "12".chars().take_while(|before| *before < column) {
            if !options.has(&before.to_string()) {
                output.push(b'\t');
            }
        }
        output.extend_from_slice(line.map_or(&[], Vec::as_slice));
        output.push(b'\n');
    }
    call.write(&output)?;
    Ok(CommandStatus::SUCCESS)
}

/// Sorts the input pairs topologically.
pub(super) fn tsort(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let operands = call.arguments.to_vec();
    let mut words: Vec<String> = Vec::new();
    let status = each_file(call, &operands, |_, _, content| {
        words.extend(decode(&content).split_whitespace().map(str::to_owned));
        Ok(())
    })?;
    if !status.success() || words.len() % 2 == 1 {
        return Ok(CommandStatus::FAILURE);
    }
    let mut left: Vec<&String> = Vec::new();
    for word in &words {
        if !left.contains(&word) {
            left.push(word);
        }
    }
    let mut done: Vec<&String> = Vec::new();
    while !left.is_empty() {
        call.step(left.len())?;
        let ready = left.iter().position(|name| {
            words
                .chunks(2)
                .all(|pair| pair[1] != **name || pair[0] == pair[1] || done.contains(&&pair[0]))
        });
        let Some(at) = ready else {
            call.complain("input contains a loop")?;
            return Ok(CommandStatus::FAILURE);
        };
        done.push(left.remove(at));
    }
    for name in done {
        call.print(&format!("{name}\n"))?;
    }
    Ok(CommandStatus::SUCCESS)
}
