//! fold(1) and base64(1).

use super::lines::{each_file, split_lines, strip_newline};
use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, InterpretError, Invocation, decode, encode};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// Wraps lines at the given width. With `-s`, breaks after the last blank that fits.
pub(super) fn fold(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "bsw:",
        long: &[
            ("bytes", 'b', Takes::Nothing),
            ("spaces", 's', Takes::Nothing),
            ("width", 'w', Takes::Value),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let width = options.value('w').unwrap_or("80");
    let Some(width) = width.parse().ok().filter(|width| *width > 0) else {
        call.complain(format!("invalid number of columns: '{width}'"))?;
        return Ok(CommandStatus::FAILURE);
    };
    let at_blanks = options.has("s");
    each_file(call, &options.operands, |call, _, content| {
        let mut folded = String::new();
        for line in split_lines(&content) {
            let text = decode(strip_newline(line));
            folded.push_str(&folded_line(&text, width, at_blanks));
            if line.ends_with(b"\n") {
                folded.push('\n');
            }
        }
        call.print(&folded)
    })
}

fn folded_line(line: &str, width: usize, at_blanks: bool) -> String {
    let chars: Vec<char> = line.chars().collect();
    let mut rest = chars.as_slice();
    let mut folded = String::new();
    while rest.len() > width {
        let blank = rest[..width].iter().rposition(|char| *char == ' ');
        let end = match blank {
            Some(blank) if at_blanks => blank + 1,
            _ => width,
        };
        folded.extend(&rest[..end]);
        folded.push('\n');
        rest = &rest[end..];
    }
    folded.extend(rest);
    folded
}

/// Encodes to Base64, or decodes with `-d`.
pub(super) fn base64(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "diw:",
        long: &[
            ("decode", 'd', Takes::Nothing),
            ("ignore-garbage", 'i', Takes::Nothing),
            ("wrap", 'w', Takes::Value),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let wrap = options.value('w').unwrap_or("76").parse().unwrap_or(76);
    let mut good = true;
    let status = each_file(call, &options.operands, |call, _, content| {
        if !options.has("d") {
            let text = STANDARD.encode(&content);
            let text = match wrap {
                _ if text.is_empty() => text,
                0 => text,
                width => folded_line(&text, width, false) + "\n",
            };
            return call.write(&encode(&text));
        }
        let garbage = options.has("i");
        let kept = content.iter().copied().filter(|&byte| {
            if garbage {
                byte.is_ascii_alphanumeric() || b"+/=".contains(&byte)
            } else {
                byte != b'\n'
            }
        });
        match STANDARD.decode(kept.collect::<Vec<u8>>()) {
            Ok(bytes) => call.write(&bytes),
            Err(_) => {
                good = false;
                call.complain("invalid input")
            }
        }
    })?;
    Ok(if good { status } else { CommandStatus::FAILURE })
}
