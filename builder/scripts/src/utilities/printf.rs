//! printf(1) formatting, following dash's builtin.

use super::escapes::{EscapeSyntax, byte_to_char, expand_escapes};
use crate::{decode, encode};

/// Applies a format string repeatedly until the arguments are exhausted.
pub(super) struct FormatPrinter<'a> {
    arguments: &'a [String],
    used: usize,
    text: String,
    complaints: Vec<String>,
    pub(super) has_invalid_format: bool,
}

/// The flags, width and precision of a conversion specifier.
#[derive(Default)]
struct ConversionFlags {
    left: bool,
    zero: bool,
    plus: bool,
    space: bool,
    alternative: bool,
    width: usize,
    precision: Option<usize>,
}

/// The maximum field width and precision. Larger values are clamped.
const MAX_WIDTH: usize = 1 << 16;

impl<'a> FormatPrinter<'a> {
    pub(super) const fn new(arguments: &'a [String]) -> Self {
        Self {
            arguments,
            used: 0,
            text: String::new(),
            complaints: Vec::new(),
            has_invalid_format: false,
        }
    }

    pub(super) fn take(&mut self) -> String {
        std::mem::take(&mut self.text)
    }

    /// Returns the error messages for invalid arguments.
    pub(super) fn complaints(&self) -> &[String] {
        &self.complaints
    }

    fn next_argument(&mut self) -> Option<&'a str> {
        let argument = self.arguments.get(self.used)?;
        self.used += 1;
        Some(argument)
    }

    /// Applies the format once. Returns `true` if it must be applied again to the remaining
    /// arguments.
    pub(super) fn print(&mut self, format: &str) -> bool {
        let before = self.used;
        let mut rest = format;
        while let Some(at) = rest.find('%') {
            expand_escapes(&rest[..at], EscapeSyntax::Format, &mut self.text);
            rest = &rest[at + 1..];
            match self.apply_directive(rest) {
                Some(after) => rest = after,
                None => return false,
            }
        }
        expand_escapes(rest, EscapeSyntax::Format, &mut self.text);
        self.used > before && self.used < self.arguments.len()
    }

    /// Applies the conversion that follows a `%`. Returns the rest of the format, or `None` if
    /// output must stop.
    fn apply_directive<'f>(&mut self, format: &'f str) -> Option<&'f str> {
        let mut flags = ConversionFlags::default();
        let mut rest = format;
        while let Some(char) = rest.chars().next() {
            match char {
                '-' => flags.left = true,
                '0' => flags.zero = true,
                '+' => flags.plus = true,
                ' ' => flags.space = true,
                '#' => flags.alternative = true,
                _ => break,
            }
            rest = &rest[1..];
        }
        let (width, after) = self.parse_count(rest);
        rest = after;
        if let Some(width) = width {
            flags.left |= width < 0;
            flags.width =
                usize::try_from(width.unsigned_abs()).map_or(MAX_WIDTH, |it| it.min(MAX_WIDTH));
        }
        if let Some(after) = rest.strip_prefix('.') {
            let (precision, after) = self.parse_count(after);
            rest = after;
            flags.precision = usize::try_from(precision.unwrap_or(0))
                .ok()
                .map(|it| it.min(MAX_WIDTH));
        }
        let letter = rest.chars().next();
        let after = letter.map_or(rest, |letter| &rest[letter.len_utf8()..]);
        match letter {
            Some('%') if rest.len() == format.len() => self.text.push('%'),
            Some('s') => {
                let text = self.next_argument().unwrap_or_default();
                self.push_string(text, &flags);
            }
            Some('b') => {
                let argument = self.next_argument().unwrap_or_default();
                let mut text = String::new();
                let goes_on = expand_escapes(argument, EscapeSyntax::Echo, &mut text);
                self.push_string(&text, &flags);
                if !goes_on {
                    return None;
                }
            }
            Some('c') => {
                let text = self.next_argument().unwrap_or_default();
                let byte = encode(text).first().copied().unwrap_or(0);
                self.push_padded(&byte_to_char(byte.into()).to_string(), &flags);
            }
            Some('q') => {
                let text = self.next_argument().unwrap_or_default();
                // Only bash has this.
                let is_plain = |c: char| c.is_alphanumeric() || "%+-./:=@_".contains(c);
                let quoted = if text.is_empty() || text.contains(char::is_control) {
                    format!("'{}'", text.replace('\'', "'\\''"))
                } else {
                    text.chars()
                        .flat_map(|c| (!is_plain(c)).then_some('\\').into_iter().chain([c]))
                        .collect()
                };
                self.push_string(&quoted, &flags);
            }
            Some(letter @ ('d' | 'i' | 'u' | 'o' | 'x' | 'X')) => self.push_integer(letter, &flags),
            Some(letter @ ('f' | 'F' | 'e' | 'E' | 'g' | 'G')) => self.push_float(letter, &flags),
            _ => {
                self.complaints
                    .push(format!("%{format}: invalid directive"));
                self.has_invalid_format = true;
                return None;
            }
        }
        Some(after)
    }

    /// Parses a width or precision. `*` takes it from the next argument.
    fn parse_count<'f>(&mut self, format: &'f str) -> (Option<i64>, &'f str) {
        if let Some(rest) = format.strip_prefix('*') {
            let argument = self.next_argument().unwrap_or_default();
            return (Some(self.parse_integer(argument)), rest);
        }
        let end = format
            .find(|char: char| !char.is_ascii_digit())
            .unwrap_or(format.len());
        (format[..end].parse().ok(), &format[end..])
    }

    fn push_string(&mut self, text: &str, flags: &ConversionFlags) {
        let bytes = encode(text);
        let cut = flags
            .precision
            .map_or(bytes.len(), |most| most.min(bytes.len()));
        let text = decode(&bytes[..cut]);
        self.push_padded(&text, flags);
    }

    fn push_padded(&mut self, text: &str, flags: &ConversionFlags) {
        let blanks = flags.width.saturating_sub(encode(text).len());
        if !flags.left {
            self.text.extend(std::iter::repeat_n(' ', blanks));
        }
        self.text.push_str(text);
        if flags.left {
            self.text.extend(std::iter::repeat_n(' ', blanks));
        }
    }

    fn push_integer(&mut self, letter: char, flags: &ConversionFlags) {
        let argument = self.next_argument().unwrap_or_default();
        let value = self.parse_integer(argument);
        let signed = matches!(letter, 'd' | 'i');
        let mut digits = match letter {
            'o' => format!("{value:o}"),
            'x' => format!("{value:x}"),
            'X' => format!("{value:X}"),
            'u' => value.cast_unsigned().to_string(),
            _ => value.unsigned_abs().to_string(),
        };
        if value == 0 && flags.precision == Some(0) {
            digits.clear();
        } else if let Some(precision) = flags.precision {
            let zeros = precision.saturating_sub(digits.len());
            digits.insert_str(0, &"0".repeat(zeros));
        }
        let sign = match (signed, value < 0) {
            (true, true) => "-",
            (true, false) if flags.plus => "+",
            (true, false) if flags.space => " ",
            _ => match (letter, flags.alternative) {
                ('x', true) if value != 0 => "0x",
                ('X', true) if value != 0 => "0X",
                ('o', true) if !digits.starts_with('0') => "0",
                _ => "",
            },
        };
        if flags.zero && !flags.left && flags.precision.is_none() {
            let zeros = flags.width.saturating_sub(digits.len() + sign.len());
            digits.insert_str(0, &"0".repeat(zeros));
        }
        self.push_padded(&format!("{sign}{digits}"), flags);
    }

    fn push_float(&mut self, letter: char, flags: &ConversionFlags) {
        let argument = self.next_argument().unwrap_or_default();
        let value = argument
            .trim_start()
            .parse()
            .unwrap_or_else(|_| self.parse_integer(argument) as f64);
        let precision = flags.precision.unwrap_or(6);
        let mut digits = match letter.to_ascii_lowercase() {
            'e' => format_exponent(value.abs(), precision),
            'g' => format_general(value.abs(), precision, flags.alternative),
            _ => format!("{:.precision$}", value.abs()),
        };
        if flags.alternative && !digits.contains('.') {
            digits.insert(digits.find('e').unwrap_or(digits.len()), '.');
        }
        let sign = match (value.is_sign_negative(), flags.plus, flags.space) {
            (true, ..) => "-",
            (_, true, _) => "+",
            (.., true) => " ",
            _ => "",
        };
        let width = if flags.zero && !flags.left {
            flags.width.saturating_sub(sign.len())
        } else {
            0
        };
        let text = format!(
            "{sign}{}{digits}",
            "0".repeat(width.saturating_sub(digits.len()))
        );
        self.push_padded(
            &if letter.is_uppercase() {
                text.to_uppercase()
            } else {
                text
            },
            flags,
        );
    }

    /// Parses a C integer literal, or `'x` as the character code of `x`.
    fn parse_integer(&mut self, text: &str) -> i64 {
        if let Some(char) = text.strip_prefix(['\'', '"']) {
            return encode(char).first().map_or(0, |byte| i64::from(*byte));
        }
        let trimmed = text.trim_start();
        let (negative, digits) = match trimmed.strip_prefix('-') {
            Some(digits) => (true, digits),
            None => (false, trimmed.trim_prefix('+')),
        };
        let (digits, radix) = match digits
            .strip_prefix("0x")
            .or_else(|| digits.strip_prefix("0X"))
        {
            Some(digits) => (digits, 16),
            None if digits.len() > 1 && digits.starts_with('0') => (&digits[1..], 8),
            None => (digits, 10),
        };
        let end = digits
            .find(|char: char| !char.is_digit(radix))
            .unwrap_or(digits.len());
        if end < digits.len() || (end == 0 && !text.is_empty()) {
            let what = if end == 0 {
                "expected numeric value"
            } else {
                "not completely converted"
            };
            self.complaints.push(format!("{text}: {what}"));
        }
        if end == 0 {
            return 0;
        }
        let value = i64::from_str_radix(&digits[..end], radix).unwrap_or(i64::MAX);
        if negative { -value } else { value }
    }
}

/// Formats a number like C's `%.Ne`.
fn format_exponent(number: f64, precision: usize) -> String {
    let text = format!("{number:.precision$e}");
    match text
        .split_once('e')
        .and_then(|(digits, power)| Some((digits, power.parse::<i32>().ok()?)))
    {
        Some((digits, power)) => format!("{digits}e{power:+03}"),
        None => text.to_lowercase(),
    }
}

/// Formats a number like C's `%.Ng`.
pub(super) fn format_general(number: f64, precision: usize, keeps_zeros: bool) -> String {
    let decimals = precision.max(1) - 1;
    let scientific = format_exponent(number, decimals);
    let (digits, suffix) = scientific.split_at(scientific.find('e').unwrap_or(scientific.len()));
    let power = suffix
        .trim_start_matches('e')
        .parse::<isize>()
        .ok()
        .filter(|power| *power >= -4);
    let (digits, suffix) = match power.and_then(|power| decimals.checked_add_signed(-power)) {
        Some(decimals) => (format!("{number:.decimals$}"), ""),
        None => (digits.to_owned(), suffix),
    };
    let digits = if keeps_zeros || !digits.contains('.') {
        &digits
    } else {
        digits.trim_end_matches('0').trim_end_matches('.')
    };
    format!("{digits}{suffix}")
}
