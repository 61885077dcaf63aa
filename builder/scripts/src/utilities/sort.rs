//! sort(1), comm(1), tsort(1).

use super::lines::{each_file, split_lines, strip_newline};
use super::options::{OptionGrammar, ParsedOptions, Takes};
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
    let separator = options.value('t').and_then(|text| text.chars().next());
    let end = if options.has("z") { b'\0' } else { b'\n' };
    let mut all: Vec<String> = Vec::new();
    let status = each_file(call, &options.operands, |call, _, content| {
        let pieces = content
            .split_inclusive(|byte| *byte == end)
            .map(|line| line.strip_suffix(&[end]).unwrap_or(line));
        let before = all.len();
        all.extend(pieces.map(|line| decode(line).into_owned()));
        call.step((all.len() - before) / 8)
    })?;
    if !status.success() {
        return Ok(CommandStatus::USAGE);
    }
    let by_key = |one: &String, two: &String| {
        if keys.is_empty() {
            return compare_keys(one, two, global);
        }
        keys.iter()
            .map(|key| {
                let order = key.order.unwrap_or(global);
                compare_keys(
                    key.select(one, separator),
                    key.select(two, separator),
                    order,
                )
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
        let sorted = all.windows(2).all(|pair| match full(&pair[0], &pair[1]) {
            Ordering::Less => true,
            Ordering::Equal => !options.has("u"),
            Ordering::Greater => false,
        });
        return Ok(CommandStatus::of(sorted));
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
                'b' => order.blanks = true,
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
    Some(SortKey {
        from,
        to,
        order: ordered.then_some(order),
    })
}

impl SortKey {
    /// Returns the part of `line` that this key selects.
    fn select<'l>(&self, line: &'l str, separator: Option<char>) -> &'l str {
        let fields = field_ranges(line, separator);
        let place = |field: usize, char: usize| -> usize {
            match fields.get(field.saturating_sub(1)) {
                None => line.len(),
                Some((start, end)) if char == 0 => (*end).max(*start),
                Some((start, end)) => line[*start..*end]
                    .char_indices()
                    .map(|(at, _)| at)
                    .chain([end - start])
                    .nth(char - 1)
                    .map_or(*end, |at| start + at),
            }
        };
        let start = place(self.from.0, self.from.1);
        let end = match self.to {
            None => line.len(),
            Some((field, 0)) => place(field, 0),
            Some((field, char)) => place(field, char + 1),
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
    let (one, two) = if order.blanks {
        (
            one.trim_start_matches([' ', '\t']),
            two.trim_start_matches([' ', '\t']),
        )
    } else {
        (one, two)
    };
    let result = if order.numeric || order.human {
        let unit = |text: &str| {
            let rest = text
                .trim_start()
                .trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
            let letter = rest.chars().next().filter(|_| order.human)?;
            "KMGTPE".find(letter.to_ascii_uppercase())
        };
        let by_number = parse_leading_number(one).total_cmp(&parse_leading_number(two));
        unit(one).cmp(&unit(two)).then(by_number)
    } else if order.version {
        compare_versions(one, two)
    } else if order.fold {
        encode(&one.to_uppercase()).cmp(&encode(&two.to_uppercase()))
    } else {
        encode(one).cmp(&encode(two))
    };
    if order.reverse {
        result.reverse()
    } else {
        result
    }
}

fn parse_leading_number(text: &str) -> f64 {
    let text = text.trim_start();
    let end = text
        .char_indices()
        .find(|(at, char)| !(char.is_ascii_digit() || *char == '.' || (*at == 0 && *char == '-')))
        .map_or(text.len(), |(at, _)| at);
    text[..end].parse().unwrap_or(0.0)
}

/// Compares runs of digits numerically and everything else bytewise.
fn compare_versions(one: &str, two: &str) -> Ordering {
    let (mut one, mut two) = (one, two);
    while !one.is_empty() && !two.is_empty() {
        let digits = |text: &str| {
            text.find(|it: char| !it.is_ascii_digit())
                .unwrap_or(text.len())
        };
        let (a, b) = (digits(one), digits(two));
        if a > 0 && b > 0 {
            let (left, right) = (
                one[..a].trim_start_matches('0'),
                two[..b].trim_start_matches('0'),
            );
            let order = left.len().cmp(&right.len()).then(left.cmp(right));
            if order != Ordering::Equal {
                return order;
            }
            (one, two) = (&one[a..], &two[b..]);
            continue;
        }
        let (left, right) = (one.chars().next(), two.chars().next());
        if left != right {
            return left.cmp(&right);
        }
        let length = left.map_or(1, char::len_utf8);
        (one, two) = (&one[length..], &two[length..]);
    }
    one.len().cmp(&two.len())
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
