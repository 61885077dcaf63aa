//! grep(1), egrep, fgrep.

use super::lines::{split_lines, strip_newline};
use super::options::{OptionGrammar, ParsedOptions, Takes};
use super::regexes::{MatchBounds, Regex, RegexSyntax, SyntaxError, compile_bounded};
use crate::pattern::Pattern;
use crate::{CommandStatus, Follow, InterpretError, Invocation, decode};
use imgbuild_base::Kind;

const GRAMMAR: OptionGrammar = OptionGrammar {
    short: "A:B:C:aEe:Ff:GhHiIlLm:noPqrRsUvwxyzc",
    long: &[
        ("after-context", 'A', Takes::Value),
        ("basic-regexp", 'G', Takes::Nothing),
        ("before-context", 'B', Takes::Value),
        ("binary-files", '0', Takes::Value),
        ("color", '1', Takes::Maybe),
        ("context", 'C', Takes::Value),
        ("count", 'c', Takes::Nothing),
        ("extended-regexp", 'E', Takes::Nothing),
        ("file", 'f', Takes::Value),
        ("files-with-matches", 'l', Takes::Nothing),
        ("files-without-match", 'L', Takes::Nothing),
        ("fixed-strings", 'F', Takes::Nothing),
        ("ignore-case", 'i', Takes::Nothing),
        ("invert-match", 'v', Takes::Nothing),
        ("line-number", 'n', Takes::Nothing),
        ("line-regexp", 'x', Takes::Nothing),
        ("max-count", 'm', Takes::Value),
        ("no-filename", 'h', Takes::Nothing),
        ("no-messages", 's', Takes::Nothing),
        ("null-data", 'z', Takes::Nothing),
        ("only-matching", 'o', Takes::Nothing),
        ("quiet", 'q', Takes::Nothing),
        ("recursive", 'r', Takes::Nothing),
        ("regexp", 'e', Takes::Value),
        ("silent", 'q', Takes::Nothing),
        ("text", 'a', Takes::Nothing),
        ("with-filename", 'H', Takes::Nothing),
        ("word-regexp", 'w', Takes::Nothing),
    ],
    anywhere: true,
};

/// Prints matching lines.
pub(super) fn grep(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut options = ParsedOptions::read(call, &GRAMMAR)?;
    // Only the search is implemented for -z, and only lists of files for -Z.
    let is_partial = options.has("z") && !options.has("qlLc")
        || options.has("Z") && !options.has("lL")
        || options.has("o") && options.has("ABC");
    if is_partial {
        return Err(call.unknown_argument("-z, -Z, or -o with context"));
    }
    let numbers = "ABCm".chars().flat_map(|letter| options.values(letter));
    let colours = options
        .values('1')
        .filter(|value| !["never", "auto"].contains(value));
    let kinds = options
        .values('0')
        .filter(|value| !["binary", "text", "without-match"].contains(value));
    if let Some(value) = numbers
        .filter(|value| value.parse::<usize>().is_err())
        .chain(colours)
        .chain(kinds)
        .next()
    {
        return Err(call.unknown_argument(value));
    }
    let mut patterns: Vec<String> = Vec::new();
    for text in options.values('e') {
        patterns.extend(text.split('\n').map(str::to_owned));
    }
    for file in options.values('f').map(str::to_owned).collect::<Vec<_>>() {
        match call.read(&file)? {
            Ok(content) => {
                patterns.extend(
                    split_lines(&content).map(|line| decode(strip_newline(line)).into_owned()),
                );
            }
            Err(error) => {
                call.complain(format!("{file}: {error}"))?;
                return Ok(CommandStatus::USAGE);
            }
        }
    }
    if !options.has("ef") {
        if options.operands.is_empty() {
            call.complain("no pattern")?;
            return Ok(CommandStatus::USAGE);
        }
        let text = options.operands.remove(0);
        patterns.extend(text.split('\n').map(str::to_owned));
    }
    let regexes = match compile_all(&patterns, &options, call.name) {
        Ok(regexes) => regexes,
        Err(error) => return error.report(call, CommandStatus::USAGE),
    };
    // grep reads nothing if no line can be selected.
    let selects_nothing = patterns == [""] && options.has("v") && !options.has("xw")
        || patterns.is_empty() && !options.has("v");
    if (selects_nothing || options.value('m') == Some("0")) && options.last_of("lL") != Some('L') {
        return Ok(CommandStatus::FAILURE);
    }
    search_operands(call, &options, &regexes)
}

fn compile_all(
    patterns: &[String],
    options: &ParsedOptions,
    name: &str,
) -> Result<Vec<Regex>, SyntaxError> {
    if ["E", "F", "G", "P"]
        .iter()
        .filter(|kind| options.has(kind))
        .count()
        > 1
    {
        return Err("conflicting matchers specified".into());
    }
    let bounds = match (options.has("x"), options.has("w")) {
        (true, _) => MatchBounds::Line,
        (_, true) => MatchBounds::Word,
        _ => MatchBounds::Anywhere,
    };
    let kind = options.last_of("EFG").unwrap_or(match name {
        "egrep" => 'E',
        "fgrep" => 'F',
        _ => 'G',
    });
    let syntax = if kind == 'E' {
        RegexSyntax::Extended
    } else {
        RegexSyntax::Basic
    };
    let compile_one = |pattern: &String| {
        if options.has("P") {
            return Regex::perl(pattern, options.has("iy"), bounds);
        }
        let mut text = pattern.clone();
        if kind == 'F' {
            text = text.chars().fold(String::new(), |mut text, char| {
                if "\\.[]*^$".contains(char) {
                    text.push('\\');
                }
                text.push(char);
                text
            });
        }
        compile_bounded(&text, syntax, options.has("iy"), bounds)
    };
    patterns.iter().map(compile_one).collect()
}

fn search_operands(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    regexes: &[Regex],
) -> Result<CommandStatus, InterpretError> {
    let recursive = options.has("rR");
    let mut operands = options.operands.clone();
    if operands.is_empty() {
        operands.push(if recursive {
            ".".to_owned()
        } else {
            "-".to_owned()
        });
    }
    let mut files = Vec::new();
    let (mut failed, mut has_directory) = (false, false);
    for operand in operands {
        let path = call.process.absolute(&operand);
        if recursive && operand != "-" && call.world.files.is_directory(&path) {
            add_below(call, options, &operand, &mut files)?;
            has_directory = true;
            continue;
        }
        files.push(operand);
    }
    if options.operands.is_empty() && recursive {
        files
            .iter_mut()
            .for_each(|file| drop(file.drain(.."./".len())));
    }
    let is_several = has_directory || options.operands.len() > 1;
    let named = options
        .last_of("hH")
        .map_or(is_several, |letter| letter == 'H');
    let mut any = false;
    let is_wanted = |file: &String| {
        (!options.has("+") || matches_glob(options, '+', file)) && !matches_glob(options, '-', file)
    };
    for file in files.into_iter().filter(is_wanted) {
        call.step(1)?;
        match call.read(&file)? {
            Ok(content) => {
                any |= search_file(call, options, regexes, (&file, &content), named, any)?
            }
            Err(error) => {
                failed = true;
                if !options.has("s") {
                    call.complain(format!("{file}: {error}"))?;
                }
            }
        }
        if any && options.has("q") {
            return Ok(CommandStatus::SUCCESS);
        }
    }
    Ok(if failed {
        CommandStatus::USAGE
    } else {
        CommandStatus::of(any)
    })
}

/// Whether the file's name matches a value of `--include`, `--exclude` or `--exclude-dir`.
fn matches_glob(options: &ParsedOptions, letter: char, path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    options
        .values(letter)
        .any(|it| Pattern::new(it).matches(name))
}

fn add_below(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    directory: &str,
    to: &mut Vec<String>,
) -> Result<(), InterpretError> {
    let path = call.process.absolute(directory);
    for name in call.world.files.list(&path).unwrap_or_default() {
        call.step(1)?;
        let below = format!("{}/{name}", directory.trim_end_matches('/'));
        let entry = call
            .world
            .files
            .stat(&call.process.absolute(&below), Follow::No);
        match entry.map(|entry| entry.kind) {
            Ok(Kind::Directory) if matches_glob(options, '/', &name) => {}
            Ok(Kind::Directory) => add_below(call, options, &below, to)?,
            Ok(Kind::File(_)) => to.push(below),
            Ok(Kind::Symlink(_)) if options.has("R") => {
                if call
                    .world
                    .files
                    .is_directory(&call.process.absolute(&below))
                {
                    return Err(call.unknown_argument("-R with a link to a directory"));
                }
                to.push(below);
            }
            _ => {}
        }
    }
    Ok(())
}

/// Searches one file and prints the requested output. Returns whether the file counts as a match.
fn search_file(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    regexes: &[Regex],
    (file, content): (&str, &[u8]),
    named: bool,
    follows_match: bool,
) -> Result<bool, InterpretError> {
    let context = |letter: char| -> usize {
        let text = options.value(letter).or_else(|| options.value('C'));
        text.and_then(|text| text.parse().ok()).unwrap_or(0)
    };
    let (after, before) = (context('A'), context('B'));
    let most = options
        .value('m')
        .and_then(|text| text.parse().ok())
        .unwrap_or(usize::MAX);
    let shown_name = if file == "-" {
        "(standard input)"
    } else {
        file
    };
    let is_text = options.has("az") || options.value('0') == Some("text");
    let is_binary = content.contains(&0) && !is_text;
    let skips_binary = options.has("I") || options.value('0') == Some("without-match");
    let content = if is_binary && skips_binary {
        &[]
    } else {
        content
    };
    let silent = options.has("qlLc") || is_binary;
    let end = if options.has("z") { &b"\0"[..] } else { b"\n" };
    // In a binary file, NUL ends a line too.
    let is_end = |byte: &u8| [*byte] == end || is_binary && *byte == 0;
    let lines = content.split_inclusive(is_end);
    let all: Vec<&[u8]> = lines
        .map(|line| &line[..line.len() - usize::from(line.last().is_some_and(is_end))])
        .collect();
    call.step(all.len() / 8)?;
    let format_line = |index: usize, line: &str, separator: char| {
        let name = named.then(|| format!("{shown_name}{separator}"));
        let number = (options.has("n")).then(|| format!("{}{separator}", index + 1));
        let prefix: String = name.into_iter().chain(number).collect();
        format!("{prefix}{line}\n")
    };
    let mut count = 0;
    let mut text = String::new();
    let mut shown_to = 0;
    let mut trailing = 0;
    for (number, line) in all.iter().enumerate() {
        let line = decode(line);
        let hit = regexes.iter().any(|regex| regex.is_match(&line));
        let selected = hit != options.has("v");
        if selected && count < most {
            count += 1;
            if options.has("q") {
                return Ok(true);
            }
            if silent {
                continue;
            } else if !is_text && !options.has("o") && std::str::from_utf8(all[number]).is_err() {
                return Err(call.unknown_argument("a line that is not UTF-8"));
            }
            let from = number.saturating_sub(before).max(shown_to);
            let is_apart = if shown_to == 0 {
                follows_match
            } else {
                from > shown_to
            };
            if options.has("ABC") && is_apart {
                text.push_str("--\n");
            }
            for (earlier, line) in all.iter().enumerate().take(number).skip(from) {
                let content = decode(line);
                text.push_str(&format_line(earlier, &content, '-'));
            }
            if options.has("o") {
                if !options.has("v") {
                    for piece in find_matches(regexes, &line) {
                        text.push_str(&format_line(number, piece, ':'));
                    }
                }
            } else {
                text.push_str(&format_line(number, &line, ':'));
            }
            shown_to = number + 1;
            trailing = after;
        } else if trailing > 0 && !silent {
            text.push_str(&format_line(number, &line, '-'));
            shown_to = number + 1;
            trailing -= 1;
        }
    }
    call.print(&text)?;
    if options.has("q") {
        return Ok(false);
    } else if let Some(letter) = options.last_of("lL") {
        if (count > 0) == (letter == 'l') {
            let end = if options.has("Z") { '\0' } else { '\n' };
            call.print(&format!("{shown_name}{end}"))?;
        }
    } else if options.has("c") {
        let prefix = if named {
            format!("{shown_name}:")
        } else {
            String::new()
        };
        call.print(&format!("{prefix}{count}\n"))?;
    } else if is_binary && count > 0 {
        call.complain(format!("{shown_name}: binary file matches"))?;
    }
    Ok(count > 0)
}

/// Returns all matches in a line, from left to right.
fn find_matches<'l>(regexes: &[Regex], line: &'l str) -> Vec<&'l str> {
    let mut pieces = Vec::new();
    let mut at = 0;
    while at <= line.len() {
        let found = regexes
            .iter()
            .filter_map(|regex| Some(regex.find_at(line, at)?.range()));
        let found = found.min_by_key(|found| (found.start, std::cmp::Reverse(found.end)));
        let Some(found) = found else {
            break;
        };
        if !found.is_empty() {
            pieces.push(&line[found.clone()]);
            at = found.end;
            continue;
        }
        at = line[found.end..]
            .chars()
            .next()
            .map_or(line.len() + 1, |c| found.end + c.len_utf8());
    }
    pieces
}
