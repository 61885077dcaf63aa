//! grep(1), egrep, fgrep.

use super::lines::{split_lines, strip_newline};
use super::options::{OptionGrammar, ParsedOptions, Takes};
use super::regexes::{RegexSyntax, compile_regex};
use crate::pattern::Pattern;
use crate::{CommandStatus, Follow, InterpretError, Invocation, decode};
use fancy_regex::Regex;
use imgbuild_base::Kind;

const GRAMMAR: OptionGrammar = OptionGrammar {
    short: "A:B:C:aEe:Ff:GhHiIlLm:noPqrRsUvwxyzc",
    long: &[
        ("after-context", 'A', Takes::Value),
        ("basic-regexp", 'G', Takes::Nothing),
        ("before-context", 'B', Takes::Value),
        ("binary-files", 'a', Takes::Value),
        ("color", 'a', Takes::Maybe),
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
    let is_partial =
        options.has("z") && !options.has("qlLc") || options.has("Z") && !options.has("lL");
    if is_partial {
        return Err(call.unknown_argument("-z or -Z"));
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
        Err(error) if options.has("P") => return Err(call.unknown_argument(&error)),
        Err(error) => {
            call.complain(error)?;
            return Ok(CommandStatus::USAGE);
        }
    };
    search_operands(call, &options, &regexes)
}

fn compile_all(
    patterns: &[String],
    options: &ParsedOptions,
    name: &str,
) -> Result<Vec<Regex>, String> {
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
            let case = if options.has("iy") { "(?i)" } else { "" };
            let text = match options.last_of("x").or(options.last_of("w")) {
                Some('x') => format!("{case}^(?:{pattern})$"),
                Some(_) => format!(r"{case}(?<!\w)(?:{pattern})(?!\w)"),
                None => format!("{case}{pattern}"),
            };
            return Regex::new(&text).map_err(|_| pattern.clone());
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
        let group = |before: &str, text: &str, after: &str| match syntax {
            RegexSyntax::Basic => format!("{before}\\({text}\\){after}"),
            RegexSyntax::Extended => format!("{before}({text}){after}"),
        };
        if options.has("x") {
            text = match syntax {
                RegexSyntax::Basic => format!("^\\({text}\\)$"),
                RegexSyntax::Extended => format!("^({text})$"),
            };
        } else if options.has("w") {
            text = group("\\b", &text, "\\b");
        }
        compile_regex(&text, syntax, options.has("iy"))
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
    let mut failed = false;
    for operand in operands {
        let path = call.process.absolute(&operand);
        if operand != "-" && call.world.files.is_directory(&path) {
            if recursive {
                add_below(call, options, &operand, &mut files)?;
            } else if !options.has("s") {
                call.complain(format!("{operand}: Is a directory"))?;
            }
            continue;
        }
        files.push(operand);
    }
    let named = !options.has("h") && (options.has("H") || recursive || files.len() > 1);
    let mut any = false;
    let is_wanted = |file: &String| {
        (!options.has("+") || matches_glob(options, '+', file)) && !matches_glob(options, '-', file)
    };
    for file in files.into_iter().filter(is_wanted) {
        call.step(1)?;
        match call.read(&file)? {
            Ok(content) => any |= search_file(call, options, regexes, &file, &content, named)?,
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
    file: &str,
    content: &[u8],
    named: bool,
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
    let is_binary = content.contains(&0) && !options.has("a");
    let silent = options.has("qlLc") || is_binary;
    let end = if options.has("z") { &b"\0"[..] } else { b"\n" };
    let lines = content.split_inclusive(|byte| [*byte] == end);
    let all: Vec<&[u8]> = lines.map(|it| it.strip_suffix(end).unwrap_or(it)).collect();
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
        let hit = regexes
            .iter()
            .any(|regex| regex.is_match(&line).unwrap_or(false));
        let selected = hit != options.has("v");
        if selected && count < most {
            count += 1;
            if options.has("q") {
                return Ok(true);
            }
            if silent {
                continue;
            }
            let from = number.saturating_sub(before).max(shown_to);
            if (after > 0 || before > 0) && shown_to > 0 && from > shown_to {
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
    if options.has("lL") {
        if (count > 0) == options.has("l") {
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
    } else if is_binary && count > 0 && !options.has("q") {
        call.print(&format!("Binary file {shown_name} matches\n"))?;
    }
    Ok((count > 0) != options.has("L"))
}

/// Returns all matches in a line, from left to right.
fn find_matches<'l>(regexes: &[Regex], line: &'l str) -> Vec<&'l str> {
    let mut pieces = Vec::new();
    let mut at = 0;
    while at <= line.len() {
        let found = regexes
            .iter()
            .filter_map(|regex| regex.find_from_pos(line, at).ok().flatten());
        let found = found.min_by_key(|found| (found.start(), std::cmp::Reverse(found.end())));
        let Some(found) = found else {
            break;
        };
        if !found.as_str().is_empty() {
            pieces.push(found.as_str());
            at = found.end();
            continue;
        }
        at = line[found.end()..]
            .chars()
            .next()
            .map_or(line.len() + 1, |it| found.end() + it.len_utf8());
    }
    pieces
}
