//! xargs(1).

use super::escapes::{EscapeSyntax, expand_escapes};
use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, InterpretError, Invocation, Stream, decode};

const GRAMMAR: OptionGrammar = OptionGrammar {
    short: "0a:d:I:i::L:l::n:P:rtx",
    long: &[
        ("delimiter", 'd', Takes::Value),
        ("max-args", 'n', Takes::Value),
        ("max-lines", 'l', Takes::Maybe),
        ("max-procs", 'P', Takes::Value),
        ("no-run-if-empty", 'r', Takes::Nothing),
        ("null", '0', Takes::Nothing),
        ("replace", 'i', Takes::Maybe),
        ("verbose", 't', Takes::Nothing),
    ],
    anywhere: false,
};

/// Runs a command with arguments read from stdin.
pub(super) fn xargs(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let Ok(input) = call.read(options.value('a').unwrap_or("-"))? else {
        call.complain("cannot open the input file")?;
        return Ok(CommandStatus::FAILURE);
    };
    let Some(commands) = plan_commands(&options, &decode(&input)) else {
        return Err(call.unknown_argument("these options, or an unmatched quote"));
    };
    // The commands must not inherit xargs's stdin.
    let outer = call.process.streams.set(0, Stream::null());
    let mut status = CommandStatus::SUCCESS;
    for mut words in commands {
        call.step(1)?;
        if words[0] == "echo" {
            adapt_to_builtin_echo(call, &mut words)?;
        }
        match call.launch(&words)?.0 {
            0 => continue,
            code @ (126 | 127) => status = CommandStatus(code),
            255 => status = CommandStatus(124),
            _ => {
                status = CommandStatus(123);
                continue;
            }
        }
        break;
    }
    if let Some(outer) = outer {
        call.process.streams.set(0, outer);
    }
    Ok(status)
}

/// xargs starts coreutils' echo, which has more options than dash's, and keeps backslashes.
fn adapt_to_builtin_echo(
    call: &Invocation<'_>,
    words: &mut [String],
) -> Result<(), InterpretError> {
    let is_option = |word: &&String| {
        word.strip_prefix('-').is_some_and(|option| {
            !option.is_empty() && option.trim_matches(['n', 'e', 'E']).is_empty()
        })
    };
    let skipped = 1 + usize::from(words.get(1).is_some_and(|word| word == "-n"));
    if let Some(option) = words.get(skipped).filter(is_option) {
        return Err(call.unknown_argument(&format!("echo {option}")));
    }
    words
        .iter_mut()
        .for_each(|word| *word = word.replace('\\', "\\\\"));
    Ok(())
}

fn plan_commands(options: &ParsedOptions, text: &str) -> Option<Vec<Vec<String>>> {
    let mode = options.last_of("IiLln");
    // Other combinations depend on the version.
    if options.has("Ll") && options.has("Iin")
        || options.has("Ii") && options.has("n") && options.value('n') != Some("1")
    {
        return None;
    }
    let marker = options
        .last_of("Ii")
        .map(|letter| options.value(letter).unwrap_or("{}"));
    let mut lines = match options.last_of("0d") {
        Some('0') => split_at(text, "\\0")?,
        Some(_) => split_at(text, options.value('d')?)?,
        None => split_words(text, marker.is_none())?,
    };
    let command = match &options.operands[..] {
        [] => vec!["echo".to_owned()],
        words => words.to_vec(),
    };
    if let Some(marker) = marker {
        let fill = |item: &String| {
            let arguments = command[1..].iter().map(|word| word.replace(marker, item));
            command[..1].iter().cloned().chain(arguments).collect()
        };
        return Some(lines.iter().flatten().map(fill).collect());
    }
    if !matches!(mode, Some('L' | 'l')) {
        lines = lines.into_iter().flatten().map(|word| vec![word]).collect();
    }
    let size = match mode {
        Some(letter) => options
            .value(letter)
            .unwrap_or("1")
            .parse()
            .ok()
            .filter(|count| *count > 0)?,
        None => usize::MAX,
    };
    let append = |chunk: &[Vec<String>]| [command.clone(), chunk.concat()].concat();
    let alone = (lines.is_empty() && !options.has("r")).then(|| command.clone());
    Some(lines.chunks(size).map(append).chain(alone).collect())
}

/// Returns each item as a line of its own.
fn split_at(text: &str, delimiter: &str) -> Option<Vec<Vec<String>>> {
    let mut plain = String::new();
    expand_escapes(delimiter, EscapeSyntax::Format, &mut plain);
    let items = (plain.len() == 1).then(|| text.split_terminator(plain.as_str()))?;
    Some(items.map(|item| vec![item.to_owned()]).collect())
}

/// Returns the words of each line, by xargs's rules for quotes and backslashes. A line that ends with a
/// blank continues on the next.
fn split_words(text: &str, splits_at_blanks: bool) -> Option<Vec<Vec<String>>> {
    let (mut lines, mut words, mut word) = (Vec::new(), Vec::new(), None::<String>);
    let (mut chars, mut is_after_blank) = (text.chars(), false);
    while let Some(char) = chars.next() {
        match char {
            '\n' => {
                words.extend(word.take());
                if !(is_after_blank && splits_at_blanks || words.is_empty()) {
                    lines.push(std::mem::take(&mut words));
                }
                continue;
            }
            ' ' | '\t' if splits_at_blanks => words.extend(word.take()),
            ' ' | '\t' | '\r' | '\x0b' | '\x0c' if word.is_none() => {}
            '\'' | '"' => {
                let (inner, rest) = chars
                    .as_str()
                    .split_once(char)
                    .filter(|parsed| !parsed.0.contains('\n'))?;
                word.get_or_insert_default().push_str(inner);
                chars = rest.chars();
            }
            '\\' => word.get_or_insert_default().extend(chars.next()),
            char => word.get_or_insert_default().push(char),
        }
        is_after_blank = matches!(char, ' ' | '\t');
    }
    words.extend(word.filter(|word| !word.is_empty()));
    lines.extend((!words.is_empty()).then_some(words));
    Some(lines)
}
