//! head(1), tail(1).

use super::lines::{each_file, split_lines};
use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, InterpretError, Invocation};

/// The part of a file that `head` or `tail` prints.
struct Portion {
    count: usize,
    /// Whether to count from the opposite end, as with `+N` for tail and `-N` for head.
    other_end: bool,
    bytes: bool,
}

fn parse_portion(
    call: &Invocation<'_>,
    options: &ParsedOptions,
    sign: char,
) -> Result<Portion, InterpretError> {
    let bytes = options.last_of("cn") == Some('c');
    let text = options.value(if bytes { 'c' } else { 'n' }).unwrap_or("10");
    let (text, other_end) = match text.strip_prefix(sign) {
        Some(rest) => (rest, true),
        None => (text.trim_start_matches(['-', '+']), false),
    };
    let (digits, factor) = match text.strip_suffix('k').or_else(|| text.strip_suffix('K')) {
        Some(digits) => (digits, 1024),
        None => (text, 1),
    };
    match digits.parse::<usize>() {
        Ok(count) => Ok(Portion {
            count: count.saturating_mul(factor),
            other_end,
            bytes,
        }),
        Err(_) => Err(call.unknown_argument(text)),
    }
}

const ENDS: OptionGrammar = OptionGrammar {
    short: "c:n:qv",
    long: &[
        ("bytes", 'c', Takes::Value),
        ("lines", 'n', Takes::Value),
        ("quiet", 'q', Takes::Nothing),
        ("verbose", 'v', Takes::Nothing),
    ],
    anywhere: true,
};

/// Rewrites an obsolete first argument such as `-5` to `-n5`.
fn rewrite_obsolete_count(arguments: &[String], sign: char) -> Vec<String> {
    let is_number = |text: &str| !text.is_empty() && text.chars().all(|c| c.is_ascii_digit());
    let change = |word: &String| match word.strip_prefix('-') {
        Some(number) if is_number(number) => format!("-n{number}"),
        None if sign == '+' && word.strip_prefix('+').is_some_and(is_number) => format!("-n{word}"),
        _ => word.clone(),
    };
    let (first, rest) = match arguments.split_first() {
        Some((first, rest)) => (Some(change(first)), rest),
        None => (None, arguments),
    };
    first.into_iter().chain(rest.iter().cloned()).collect()
}

/// Prints the beginning of each file.
pub(super) fn head(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    print_portions(call, '-', |content, part| {
        let pieces = count_units(content, part.bytes);
        let count = if part.other_end {
            pieces.saturating_sub(part.count)
        } else {
            part.count
        };
        (0, offset_after(content, count, part.bytes))
    })
}

/// Prints the end of each file.
pub(super) fn tail(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    print_portions(call, '+', |content, part| {
        let pieces = count_units(content, part.bytes);
        let skipped = if part.other_end {
            part.count.saturating_sub(1)
        } else {
            pieces.saturating_sub(part.count)
        };
        (offset_after(content, skipped, part.bytes), content.len())
    })
}

fn count_units(content: &[u8], bytes: bool) -> usize {
    if bytes {
        content.len()
    } else {
        split_lines(content).count()
    }
}

fn offset_after(content: &[u8], count: usize, bytes: bool) -> usize {
    if bytes {
        count.min(content.len())
    } else {
        split_lines(content).take(count).map(<[u8]>::len).sum()
    }
}

fn print_portions(
    call: &mut Invocation<'_>,
    sign: char,
    range: impl Fn(&[u8], &Portion) -> (usize, usize),
) -> Result<CommandStatus, InterpretError> {
    let arguments = rewrite_obsolete_count(call.arguments, sign);
    let options = ParsedOptions::read_from(call, &arguments, &ENDS)?;
    let part = parse_portion(call, &options, sign)?;
    let is_several = options.operands.len() > 1;
    if sign == '+' && (is_several || options.has("qv")) && arguments != call.arguments {
        return Err(call.unknown_argument("a bare count with options or several files"));
    } else if sign == '+' && part.count == 0 && !part.other_end {
        // tail does not even open the files.
        return Ok(CommandStatus::SUCCESS);
    }
    let titled = options
        .last_of("qv")
        .map_or(is_several, |letter| letter == 'v');
    let mut first = true;
    each_file(call, &options.operands, |call, name, content| {
        if titled {
            let blank = if first { "" } else { "\n" };
            let name = if name == "-" { "standard input" } else { name };
            call.print(&format!("{blank}==> {name} <==\n"))?;
        }
        first = false;
        let (start, end) = range(&content, &part);
        call.write(&content[start.min(end)..end])
    })
}
