//! cat(1), tac(1), tee(1), wc(1), cut(1), uniq(1), paste(1).

use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, InterpretError, Invocation, Stream, decode};
use bytes::Bytes;

/// Calls `act` with the name and contents of each file, or of stdin if there are no operands.
/// Unreadable files are reported on stderr.
pub(super) fn each_file(
    call: &mut Invocation<'_>,
    operands: &[String],
    mut act: impl FnMut(&mut Invocation<'_>, &str, Bytes) -> Result<(), InterpretError>,
) -> Result<CommandStatus, InterpretError> {
    let own_input = ["-".to_owned()];
    let operands = if operands.is_empty() {
        &own_input
    } else {
        operands
    };
    let mut status = CommandStatus::SUCCESS;
    for operand in operands {
        call.step(1)?;
        match call.read(operand)? {
            Ok(content) => act(call, operand, content)?,
            Err(error) => {
                call.complain(format!("{operand}: {error}"))?;
                status = CommandStatus::FAILURE;
            }
        }
    }
    Ok(status)
}

/// Splits `content` into lines, keeping the newlines.
pub(super) fn split_lines(content: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    content.split_inclusive(|byte| *byte == b'\n')
}

pub(super) fn strip_newline(line: &[u8]) -> &[u8] {
    line.strip_suffix(b"\n").unwrap_or(line)
}

/// Concatenates files to stdout.
pub(super) fn cat(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "nsu",
        long: &[
            ("number", 'n', Takes::Nothing),
            ("squeeze-blank", 's', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut number = 0;
    let mut blank = false;
    each_file(call, &options.operands, |call, _, content| {
        if !options.has("ns") {
            return call.write(&content);
        }
        let mut text = Vec::new();
        for line in split_lines(&content) {
            let was_blank = std::mem::replace(&mut blank, line == b"\n");
            if options.has("s") && blank && was_blank {
                continue;
            }
            number += 1;
            if options.has("n") {
                text.extend_from_slice(format!("{number:6}\t").as_bytes());
            }
            text.extend_from_slice(line);
        }
        call.write(&text)
    })
}

/// Prints each file's lines in reverse order.
pub(super) fn tac(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "",
        long: &[],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    each_file(call, &options.operands, |call, _, content| {
        let reversed: Vec<u8> = split_lines(&content).rev().flatten().copied().collect();
        call.write(&reversed)
    })
}

/// Copies stdin to files and to stdout.
pub(super) fn tee(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "aip",
        long: &[("append", 'a', Takes::Nothing)],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let input = call.input()?;
    call.write(&input)?;
    let mut status = CommandStatus::SUCCESS;
    for operand in &options.operands {
        let path = call.process.absolute(operand);
        let mut content = if options.has("a") {
            call.world.files.read(&path).unwrap_or_default().to_vec()
        } else {
            Vec::new()
        };
        content.extend_from_slice(&input);
        let mode = 0o666 & !call.process.umask;
        if let Err(error) = call.world.files.write(&path, content, mode) {
            call.complain(format!("{operand}: {error}"))?;
            status = CommandStatus::FAILURE;
        }
    }
    Ok(status)
}

/// Counts lines, words and bytes.
pub(super) fn wc(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "clLmw",
        long: &[
            ("bytes", 'c', Takes::Nothing),
            ("chars", 'm', Takes::Nothing),
            ("lines", 'l', Takes::Nothing),
            ("max-line-length", 'L', Takes::Nothing),
            ("words", 'w', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut rows: Vec<(Vec<usize>, String)> = Vec::new();
    let mut size = 0;
    let status = each_file(call, &options.operands, |_, name, content| {
        size += content.len();
        rows.push((count_content(&content, &options), name.to_owned()));
        Ok(())
    })?;
    let columns = count_content(b"", &options).len();
    let is_several = options.operands.len() > 1;
    if is_several {
        let mut totals = vec![0; columns];
        for (row, _) in &rows {
            for (column, (total, count)) in totals.iter_mut().zip(row).enumerate() {
                let is_longest_line = options.has("L") && column + 1 == columns;
                *total = if is_longest_line {
                    *count.max(total)
                } else {
                    *total + count
                };
            }
        }
        rows.push((totals, "total".to_owned()));
    }
    let from_input = options.operands.is_empty();
    let reads_pipe = (from_input || options.operands.iter().any(|operand| operand == "-"))
        && !call.process.streams.get(0).is_some_and(Stream::is_file);
    let width = match columns {
        1 if !is_several => 1,
        _ if reads_pipe => 7,
        // Pad to the number of digits in the total size.
        _ => size.to_string().len(),
    };
    for (row, name) in rows {
        let numbers: Vec<String> = row.iter().map(|count| format!("{count:width$}")).collect();
        let name = if from_input {
            String::new()
        } else {
            format!(" {name}")
        };
        call.print(&format!("{}{name}\n", numbers.join(" ")))?;
    }
    Ok(status)
}

fn count_content(content: &[u8], options: &ParsedOptions) -> Vec<usize> {
    let text = decode(content);
    let all = !options.has("clLmw");
    let mut row = Vec::new();
    if all || options.has("l") {
        row.push(content.iter().filter(|byte| **byte == b'\n').count());
    }
    if all || options.has("w") {
        row.push(text.split_whitespace().count());
    }
    if options.has("m") {
        row.push(text.chars().count());
    }
    if all || options.has("c") {
        row.push(content.len());
    }
    if options.has("L") {
        row.push(
            text.lines()
                .map(|line| {
                    line.chars().fold(0, |width, char| match char {
                        '\t' => width / 8 * 8 + 8,
                        _ => width + usize::from(!char.is_control()),
                    })
                })
                .max()
                .unwrap_or(0),
        );
    }
    row
}

/// Prints selected columns or fields of each line.
pub(super) fn cut(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "b:c:d:f:ns",
        long: &[
            ("bytes", 'b', Takes::Value),
            ("characters", 'c', Takes::Value),
            ("complement", 'C', Takes::Nothing),
            ("delimiter", 'd', Takes::Value),
            ("fields", 'f', Takes::Value),
            ("only-delimited", 's', Takes::Nothing),
            ("output-delimiter", 'o', Takes::Value),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let lists: Vec<&str> = "bcf"
        .chars()
        .flat_map(|letter| options.values(letter))
        .collect();
    let by_field = options.has("f");
    let delimiter = match options.value('d').unwrap_or("\t") {
        "" => "\0",
        text => text,
    };
    if delimiter == "\n" || options.has("o") && !by_field {
        return Err(call.unknown_argument("this delimiter"));
    }
    let is_valid = lists.len() == 1 && delimiter.len() == 1 && (by_field || !options.has("ds"));
    let Some(ranges) = lists
        .first()
        .filter(|_| is_valid)
        .and_then(|list| parse_ranges(list))
    else {
        call.complain("invalid list or delimiter")?;
        return Ok(CommandStatus::FAILURE);
    };
    let wanted = |place: usize| {
        let inside = ranges
            .iter()
            .any(|(from, to)| (*from..=*to).contains(&place));
        inside != options.has("C")
    };
    let joint = match options.value('o') {
        Some("") => "\0",
        Some(joint) => joint,
        None if by_field => delimiter,
        None => "",
    };
    each_file(call, &options.operands, |call, _, content| {
        let mut output = String::new();
        for line in split_lines(&content) {
            let line = decode(strip_newline(line)).into_owned();
            if by_field && !line.contains(delimiter) {
                if !options.has("s") {
                    output.push_str(&line);
                    output.push('\n');
                }
                continue;
            }
            let pieces: Vec<String> = if by_field {
                line.split(delimiter).map(str::to_owned).collect()
            } else {
                super::escapes::split_into_bytes(&line)
                    .chars()
                    .map(String::from)
                    .collect()
            };
            let kept: Vec<String> = pieces
                .into_iter()
                .enumerate()
                .filter(|(at, _)| wanted(at + 1))
                .map(|(_, piece)| piece)
                .collect();
            output.push_str(&kept.join(joint));
            output.push('\n');
        }
        call.print(&output)
    })
}

fn parse_ranges(list: &str) -> Option<Vec<(usize, usize)>> {
    let range = |text: &str| match text.split_once('-') {
        None => text.parse().ok().map(|number: usize| (number, number)),
        Some((from, to)) => {
            let from = if from.is_empty() {
                Some(1)
            } else {
                from.parse().ok()
            };
            let to = if to.is_empty() {
                Some(usize::MAX)
            } else {
                to.parse().ok()
            };
            from.zip(to)
        }
    };
    let is_valid = |(from, to): &(usize, usize)| (1..=*to).contains(from);
    let parts = list.split([',', ' ']);
    parts
        .map(|text| {
            range(text).filter(|range| is_valid(range) && text != "-" && !text.contains('+'))
        })
        .collect()
}

/// Filters adjacent duplicate lines.
pub(super) fn uniq(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "cdDf:is:uw:",
        long: &[
            ("count", 'c', Takes::Nothing),
            ("ignore-case", 'i', Takes::Nothing),
            ("repeated", 'd', Takes::Nothing),
            ("skip-chars", 's', Takes::Value),
            ("skip-fields", 'f', Takes::Value),
            ("unique", 'u', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    if options.has("Dfsw") || options.operands.len() > 1 {
        return Err(call.unknown_argument(call.arguments.join(" ").as_str()));
    }
    each_file(call, &options.operands, |call, _, content| {
        let mut groups: Vec<(&[u8], usize)> = Vec::new();
        for line in split_lines(&content) {
            let line = strip_newline(line);
            let same = |old: &[u8]| {
                if options.has("i") {
                    old.eq_ignore_ascii_case(line)
                } else {
                    old == line
                }
            };
            match groups.last_mut() {
                Some((old, count)) if same(old) => *count += 1,
                _ => groups.push((line, 1)),
            }
        }
        let mut output = Vec::new();
        for (line, count) in groups {
            if (options.has("d") && count == 1) || (options.has("u") && count > 1) {
                continue;
            }
            if options.has("c") {
                output.extend_from_slice(format!("{count:7} ").as_bytes());
            }
            output.extend_from_slice(line);
            output.push(b'\n');
        }
        call.write(&output)
    })
}

/// Merges lines side by side.
pub(super) fn paste(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "d:s",
        long: &[
            ("delimiters", 'd', Takes::Value),
            ("serial", 's', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut delimiters = String::new();
    let text = options.value('d').unwrap_or("\t");
    super::escapes::expand_escapes(text, super::escapes::EscapeSyntax::Format, &mut delimiters);
    if !text.is_ascii()
        || text
            .replace("\\\\", "")
            .split('\\')
            .skip(1)
            .any(|style| !style.starts_with(['n', 't', '0']))
    {
        return Err(call.unknown_argument(text));
    }
    let delimiters: Vec<char> = delimiters.chars().collect();
    let mut columns: Vec<Vec<String>> = Vec::new();
    let status = each_file(call, &options.operands, |_, _, content| {
        columns.push(
            split_lines(&content)
                .map(|line| decode(strip_newline(line)).into_owned())
                .collect(),
        );
        Ok(())
    })?;
    let rows: Vec<Vec<String>> = if options.has("s") {
        columns
    } else if !status.success() {
        return Ok(status);
    } else {
        // Each `-` takes the next line of stdin in turn.
        let dashes: Vec<usize> = (0..options.operands.len())
            .filter(|at| options.operands[*at] == "-")
            .collect();
        let lines = dashes
            .first()
            .map(|first| std::mem::take(&mut columns[*first]));
        for (line, column) in lines.into_iter().flatten().zip(dashes.iter().cycle()) {
            columns[*column].push(line);
        }
        let height = columns.iter().map(Vec::len).max().unwrap_or(0);
        let row = |at: usize| {
            columns
                .iter()
                .map(|column| column.get(at).cloned().unwrap_or_default())
                .collect()
        };
        (0..height).map(row).collect()
    };
    for row in rows {
        let mut line = String::new();
        for (at, cell) in row.iter().enumerate() {
            if let Some(before) = at.checked_sub(1)
                && !delimiters.is_empty()
            {
                // `\0` stands for no delimiter.
                line.extend(Some(delimiters[before % delimiters.len()]).filter(|c| *c != '\0'));
            }
            line.push_str(cell);
        }
        line.push('\n');
        call.print(&line)?;
    }
    Ok(status)
}
