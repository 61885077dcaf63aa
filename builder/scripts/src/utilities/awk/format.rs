//! awk's number conversion and formatting.

use super::value::{AwkValue, format_general};
use crate::utilities::printf::FormatPrinter;

pub(super) fn format_values(format: &str, values: &[AwkValue]) -> String {
    let mut text = String::new();
    let mut values = values.iter();
    let mut rest = format;
    while let Some(at) = rest.find('%') {
        text.push_str(&rest[..at]);
        rest = &rest[at + 1..];
        let end = rest
            .find(|char: char| !"-+ #0123456789.*".contains(char))
            .unwrap_or(rest.len());
        let mut flags = rest[..end].to_owned();
        while let Some(star) = flags.find('*') {
            let width = values
                .next()
                .map_or(0, |value| truncate_to_integer(value.to_number()));
            flags.replace_range(star..=star, &width.to_string());
        }
        let letter = rest[end..].chars().next().unwrap_or('%');
        rest = rest.get(end + letter.len_utf8()..).unwrap_or("");
        if letter == '%' {
            text.push('%');
            continue;
        }
        let value = values.next().cloned().unwrap_or_default();
        let (letter, argument) = match letter {
            'd' | 'i' | 'o' | 'x' | 'X' | 'u' => {
                (letter, truncate_to_integer(value.to_number()).to_string())
            }
            'c' => match value {
                AwkValue::Number(number) => {
                    let code = u32::try_from(truncate_to_integer(number))
                        .ok()
                        .and_then(char::from_u32);
                    (letter, code.map_or_else(String::new, String::from))
                }
                value => (letter, value.to_text()),
            },
            'g' | 'G' => {
                let precision = flags
                    .split_once('.')
                    .and_then(|(_, text)| text.parse().ok());
                let width = flags.split('.').next().unwrap_or_default().to_owned();
                let argument = format_general(value.to_number(), precision.unwrap_or(6));
                flags = width;
                ('s', argument)
            }
            'e' | 'E' => {
                let precision = flags
                    .split_once('.')
                    .and_then(|(_, text)| text.parse().ok());
                let argument = format!("{:.*e}", precision.unwrap_or(6), value.to_number());
                flags = flags.split('.').next().unwrap_or_default().to_owned();
                ('s', argument)
            }
            'f' | 'F' => (letter, format!("{}", value.to_number())),
            _ => ('s', value.to_text()),
        };
        let arguments = [argument];
        let mut printer = FormatPrinter::new(&arguments);
        printer.print(&format!("%{flags}{letter}"));
        text.push_str(&printer.take());
    }
    text.push_str(rest);
    text
}

pub(super) fn count_to_number(number: usize) -> f64 {
    f64::from(u32::try_from(number).unwrap_or(u32::MAX))
}

/// Truncates a number to an integer, saturating on overflow.
pub(super) fn truncate_to_integer(number: f64) -> i64 {
    format!("{:.0}", number.trunc())
        .parse()
        .unwrap_or(if number < 0.0 { i64::MIN } else { i64::MAX })
}
