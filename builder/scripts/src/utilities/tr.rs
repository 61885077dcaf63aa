//! tr(1), which works on bytes.

use super::escapes::{find_control, read_byte, split_into_bytes};
use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, InterpretError, Invocation, encode};

/// Translates, deletes or squeezes characters.
pub(super) fn tr(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "cCdst",
        long: &[
            ("complement", 'c', Takes::Nothing),
            ("delete", 'd', Takes::Nothing),
            ("squeeze-repeats", 's', Takes::Nothing),
            ("truncate-set1", 't', Takes::Nothing),
        ],
        anywhere: false,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let (deletes, squeezes) = (options.has("d"), options.has("s"));
    let is_complete = match options.operands.len() {
        1 => deletes != squeezes,
        2 => !deletes || squeezes,
        _ => false,
    };
    let Some((first, second)) = is_complete.then(|| expand_sets(&options)).flatten() else {
        return Err(call.unknown_argument(&options.operands.join(" ")));
    };
    let mut table: Vec<u8> = (0..=u8::MAX).collect();
    for (from, to) in first
        .iter()
        .zip(second.iter().flatten())
        .filter(|_| !deletes)
    {
        table[usize::from(*from)] = *to;
    }
    let input = call.input()?;
    let kept = input
        .iter()
        .filter(|byte| !deletes || !first.contains(byte));
    let mut output: Vec<u8> = kept.map(|byte| table[usize::from(*byte)]).collect();
    if squeezes {
        output.dedup_by(|a, b| a == b && second.as_ref().unwrap_or(&first).contains(a));
    }
    call.write(&output)?;
    Ok(CommandStatus::SUCCESS)
}

/// Returns both sets as bytes. The second is at least as long as the first, except with `-t`.
fn expand_sets(options: &ParsedOptions) -> Option<(Vec<u8>, Option<Vec<u8>>)> {
    let mut first = expand_set(&options.operands[0], None)?;
    if options.has("cC") {
        first = (0..=u8::MAX).filter(|byte| !first.contains(byte)).collect();
    }
    let Some(text) = options.operands.get(1) else {
        return Some((first, None));
    };
    if text.matches("*]").count() > usize::from(!options.has("d")) {
        return None;
    }
    let gap = first.len().saturating_sub(expand_set(text, Some(0))?.len());
    let mut second = expand_set(text, Some(gap))?;
    if !options.has("d") {
        // A translation has classes only to change the case.
        let without_cases = |text: &str| text.replace("[:lower:]", "[:upper:]");
        let has_class = |text: &str| text.contains("[:") || text.contains("[=");
        if has_class(text)
            && (without_cases(text) != without_cases(&options.operands[0])
                || has_class(&without_cases(text).replace("[:upper:]", ""))
                || options.has("cC"))
        {
            return None;
        }
        let is_many_to_one = second.iter().all(|c| *c == second[0]) && !options.has("t");
        if options.has("cC") && options.operands[0].contains("[:") && !is_many_to_one {
            return None;
        }
        if !options.has("t") && second.len() < first.len() {
            second.resize(first.len(), *second.last()?);
        }
    }
    Some((first, Some(second)))
}

/// Expands escapes, ranges, classes and repetitions. `fill` is the length of `[x*]`, where it is allowed.
fn expand_set(text: &str, fill: Option<usize>) -> Option<Vec<u8>> {
    let chars: Vec<char> = split_into_bytes(text).chars().collect();
    let (mut rest, mut result) = (&chars[..], Vec::new());
    while !rest.is_empty() {
        if let Some((bytes, after)) = read_brackets(rest, fill) {
            result.extend(bytes?);
            rest = after;
            continue;
        }
        let first = read_char(&mut rest)?;
        let mut last = first;
        if let ['-', _, ..] = rest {
            rest = &rest[1..];
            last = read_char(&mut rest).filter(|last| *last >= first)?;
        }
        result.extend(first..=last);
    }
    Some(result)
}

/// Reads `[:class:]`, `[=x=]` or `[x*N]`. Returns its bytes if it is valid, and the text after it.
fn read_brackets(text: &[char], fill: Option<usize>) -> Option<(Option<Vec<u8>>, &[char])> {
    let mut rest = text.strip_prefix(&['['])?;
    if let [kind @ (':' | '='), after @ ..] = rest
        && let Some(length) = after.windows(2).position(|pair| pair == [*kind, ']'])
    {
        let name = String::from_iter(&after[..length]);
        let bytes = if *kind == ':' {
            expand_class(&name)
        } else {
            (name.len() == 1).then(|| name.into_bytes())
        };
        return Some((bytes, &after[length + 2..]));
    }
    let byte = read_char(&mut rest)?;
    let rest = rest.strip_prefix(&['*'])?;
    let length = rest.iter().position(|c| *c == ']')?;
    let count = match String::from_iter(&rest[..length]).as_str() {
        "" | "0" => fill,
        digits => u16::from_str_radix(digits, if digits.starts_with('0') { 8 } else { 10 })
            .ok()
            .map(usize::from),
    };
    Some((count.map(|count| vec![byte; count]), &rest[length + 1..]))
}

fn read_char(rest: &mut &[char]) -> Option<u8> {
    let char = match (*rest.split_off_first()?, rest.is_empty()) {
        ('\\', false) => read_byte(rest, 8, 3).or_else(|| {
            let letter = *rest.split_off_first()?;
            find_control(letter).or(Some(letter))
        })?,
        (char, _) => char,
    };
    encode(&char.to_string()).first().copied()
}

fn expand_class(name: &str) -> Option<Vec<u8>> {
    let has: fn(&char) -> bool = match name {
        "alnum" => char::is_ascii_alphanumeric,
        "alpha" => char::is_ascii_alphabetic,
        "blank" => |char| matches!(char, ' ' | '\t'),
        "cntrl" => char::is_ascii_control,
        "digit" => char::is_ascii_digit,
        "graph" => char::is_ascii_graphic,
        "lower" => char::is_ascii_lowercase,
        "print" => |char| char.is_ascii_graphic() || *char == ' ',
        "punct" => char::is_ascii_punctuation,
        "space" => |char| char.is_ascii_whitespace() || *char == '\u{b}',
        "upper" => char::is_ascii_uppercase,
        "xdigit" => char::is_ascii_hexdigit,
        _ => return None,
    };
    Some((0..0x80).filter(|byte| has(&char::from(*byte))).collect())
}
