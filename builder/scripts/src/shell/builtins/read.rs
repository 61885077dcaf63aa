//! The read and getopts builtins.

use super::super::state::{Flow, Shell};
use crate::syntax::ast::is_name;
use crate::{CommandStatus, decode};

/// Reads a line and splits it into variables using IFS.
pub(super) fn read(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    let mut raw = false;
    let mut at = 0;
    while let Some(option) = arguments
        .get(at)
        .filter(|word| word.starts_with('-') && word.len() > 1)
    {
        at += 1;
        match option.as_str() {
            "--" => break,
            "-r" => raw = true,
            "-p" | "-t" | "-n" | "-d" => {
                at += 1;
            }
            _ => return shell.fail(&format!("read: Illegal option {option}")),
        }
    }
    let names = &arguments[at..];
    for name in names {
        if !is_name(name) {
            return shell.fail(&format!("read: {name}: bad variable name"));
        }
    }
    if names.is_empty() && shell.dialect == crate::syntax::Dialect::Posix {
        return shell.fail("read: arg count");
    }
    let (line, complete) = read_input_line(shell, raw)?;
    let reply = ["REPLY".to_owned()];
    let names = if names.is_empty() { &reply } else { names };
    let values = split_fields(&line, &shell.field_separators(), names.len());
    for (position, name) in names.iter().enumerate() {
        let value = values.get(position).cloned().unwrap_or_default();
        shell.assign(name, value)?;
    }
    Ok(CommandStatus::of(complete))
}

/// A character and whether it was backslash-escaped.
type InputChar = (char, bool);

fn read_input_line(
    shell: &mut Shell<'_>,
    raw: bool,
) -> Result<(Vec<InputChar>, bool), super::super::state::Unwind> {
    let mut chars = Vec::new();
    let Some(stream) = shell.process.streams.get(0).cloned() else {
        return Ok((chars, false));
    };
    shell.check_endless(&stream)?;
    loop {
        shell.world.budget.step(1, &shell.process.at)?;
        let bytes = stream.read_line(&mut shell.world.files).unwrap_or_default();
        let text = decode(&bytes);
        let (content, complete) = match text.strip_suffix('\n') {
            Some(content) => (content, true),
            None => (&*text, false),
        };
        let mut rest = content.chars();
        let mut continued = false;
        while let Some(char) = rest.next() {
            match char {
                '\\' if !raw => match rest.next() {
                    Some(next) => chars.push((next, true)),
                    None => continued = complete,
                },
                '\0' => {}
                char => chars.push((char, false)),
            }
        }
        if !continued {
            return Ok((chars, complete));
        }
    }
}

/// Splits a line into at most `count` fields. The last field takes the rest of the line.
fn split_fields(line: &[InputChar], separators: &str, count: usize) -> Vec<String> {
    let is_separator = |(char, escaped): &InputChar| !escaped && separators.contains(*char);
    let is_blank = |it: &InputChar| is_separator(it) && matches!(it.0, ' ' | '\t' | '\n');
    let text = |chars: &[InputChar]| chars.iter().map(|(char, _)| *char).collect::<String>();
    let skip_blanks = |mut at: usize| {
        while line.get(at).is_some_and(is_blank) {
            at += 1;
        }
        at
    };
    let mut fields = Vec::new();
    let mut at = skip_blanks(0);
    while at < line.len() {
        if fields.len() + 1 == count {
            fields.push(text(last_field(&line[at..], &is_separator, &is_blank)));
            break;
        }
        let start = at;
        while at < line.len() && !is_separator(&line[at]) {
            at += 1;
        }
        fields.push(text(&line[start..at]));
        at = skip_blanks(at);
        if line
            .get(at)
            .is_some_and(|it| is_separator(it) && !is_blank(it))
        {
            at = skip_blanks(at + 1);
        }
    }
    fields
}

/// Trims trailing whitespace from the rest of a line. If only one field remains, its trailing
/// separator is removed too.
fn last_field<'l>(
    rest: &'l [InputChar],
    is_separator: &impl Fn(&InputChar) -> bool,
    is_blank: &impl Fn(&InputChar) -> bool,
) -> &'l [InputChar] {
    let trim = |mut part: &'l [InputChar]| {
        while let Some((last, before)) = part.split_last() {
            if !is_blank(last) {
                break;
            }
            part = before;
        }
        part
    };
    let rest = trim(rest);
    match rest.split_last() {
        Some((last, before)) if is_separator(last) && !trim(before).iter().any(is_separator) => {
            trim(before)
        }
        _ => rest,
    }
}

/// Parses options (POSIX getopts).
pub(super) fn getopts(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    let [options, name, rest @ ..] = arguments else {
        return shell.fail("getopts: Usage: getopts optstring var [arg...]");
    };
    let words = if rest.is_empty() {
        shell.positional.clone()
    } else {
        rest.to_vec()
    };
    let mut index: usize = shell
        .process
        .variables
        .get("OPTIND")
        .and_then(|text| text.parse().ok())
        .unwrap_or(1)
        .max(1);
    let mut offset = shell.option_offset;
    let quiet = options.starts_with(':');
    let word = words.get(index - 1).cloned().unwrap_or_default();
    if offset == 0 {
        if !word.starts_with('-') || word == "-" {
            return no_more_options(shell, name, index);
        }
        if word == "--" {
            return no_more_options(shell, name, index + 1);
        }
        offset = 1;
    }
    let letter = word.chars().nth(offset).unwrap_or('?');
    offset += 1;
    let ends = offset >= word.chars().count();
    let known = letter != ':' && options.contains(letter);
    let takes_argument = known && options.contains(&format!("{letter}:"));
    let mut argument = None;
    let mut result = letter.to_string();
    if !known {
        result = "?".to_owned();
        if quiet {
            argument = Some(letter.to_string());
        } else {
            shell.complain(&format!("Illegal option -{letter}"))?;
        }
    }
    if takes_argument {
        if !ends {
            argument = Some(word.chars().skip(offset).collect());
        } else if let Some(next) = words.get(index) {
            argument = Some(next.clone());
            index += 1;
        } else if quiet {
            result = ":".to_owned();
            argument = Some(letter.to_string());
        } else {
            shell.complain(&format!("No arg for -{letter} option"))?;
            result = "?".to_owned();
        }
    }
    if ends || takes_argument {
        index += 1;
        offset = 0;
    }
    shell.assign(name, result)?;
    match argument {
        Some(argument) => shell.assign("OPTARG", argument)?,
        None if known && !takes_argument => shell.assign("OPTARG", String::new())?,
        None => {
            shell.process.variables.unset("OPTARG");
        }
    }
    shell.assign("OPTIND", index.to_string())?;
    shell.option_offset = offset;
    Ok(CommandStatus::SUCCESS)
}

fn no_more_options(shell: &mut Shell<'_>, name: &str, index: usize) -> Flow {
    shell.assign(name, "?".to_owned())?;
    shell.process.variables.unset("OPTARG");
    shell.assign("OPTIND", index.to_string())?;
    Ok(CommandStatus::FAILURE)
}
