//! Filters that write JSON.

use crate::render::limits;
use crate::render::values::{self, invalid_operation, is_list};
use minijinja::value::ValueKind;
use minijinja::{Error, Value};
use serde::Serialize as _;
use serde_json::ser::{CompactFormatter, Formatter, PrettyFormatter, Serializer};
use std::io;

fn to_compact_json(value: &Value, indent: Option<u8>) -> Result<String, Error> {
    write_json(value, indent, CompactFormatter)
}

pub(super) fn to_json(
    value: &Value,
    indent: Option<u8>,
    sort_keys: Option<bool>,
    ensure_ascii: Option<bool>,
) -> Result<String, Error> {
    let value = if sort_keys == Some(true) {
        &sort_maps(value)?
    } else {
        value
    };
    let json = write_json(value, indent, SpacedFormatter)?;
    Ok(escape_json(&json, |c| {
        c > '~' && ensure_ascii != Some(false)
    }))
}

pub(super) fn to_nice_json(
    value: &Value,
    indent: Option<u8>,
    sort_keys: Option<bool>,
    ensure_ascii: Option<bool>,
) -> Result<String, Error> {
    to_json(
        value,
        indent.or(Some(4)),
        sort_keys.or(Some(true)),
        ensure_ascii,
    )
}

/// Jinja's variant, which is safe inside HTML.
pub(super) fn tojson(value: &Value, indent: Option<u8>) -> Result<String, Error> {
    Ok(escape_json(
        &to_json(value, indent, Some(true), None)?,
        |c| "<>&'".contains(c),
    ))
}

/// Writes YAML's flow style, which fits on one line and thus at any indentation.
pub(super) fn to_yaml(value: &Value) -> Result<String, Error> {
    // JSON allows these in strings, but YAML rejects them or reads them as line breaks.
    let is_special =
        |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}' | '\u{fffe}' | '\u{ffff}');
    Ok(escape_json(&to_compact_json(value, None)?, is_special))
}

fn write_json(
    value: &Value,
    indent: Option<u8>,
    one_line: impl Formatter,
) -> Result<String, Error> {
    let mut output = limits::BoundedOutput::default();
    let written = match indent {
        None => value.serialize(&mut Serializer::with_formatter(&mut output, one_line)),
        Some(width) => {
            let indent = vec![b' '; width.into()];
            let formatter = PrettyFormatter::with_indent(&indent);
            value.serialize(&mut Serializer::with_formatter(&mut output, formatter))
        }
    };
    written.map_err(|error| invalid_operation(format!("cannot write JSON: {error}")))?;
    Ok(output.into_text())
}

fn escape_json(json: &str, is_special: impl Fn(char) -> bool) -> String {
    let mut escaped = String::with_capacity(json.len());
    for c in json.chars() {
        if is_special(c) {
            escaped.extend(
                c.encode_utf16(&mut [0; 2])
                    .iter()
                    .map(|unit| format!("\\u{unit:04x}")),
            );
        } else {
            escaped.push(c);
        }
    }
    escaped
}

/// Sorts the maps at all levels.
pub(super) fn sort_maps(value: &Value) -> Result<Value, Error> {
    if is_list(value) {
        value.try_iter()?.map(|item| sort_maps(&item)).collect()
    } else if value.kind() == ValueKind::Map {
        let entries = values::map_entries(&values::sort_map(value)?)?.into_iter();
        entries
            .map(|(key, value)| Ok((key, sort_maps(&value)?)))
            .collect::<Result<Vec<_>, _>>()
            .map(Value::from_pairs)
    } else {
        Ok(value.clone())
    }
}

/// Python's format: a space follows each comma and colon.
struct SpacedFormatter;

impl Formatter for SpacedFormatter {
    fn begin_array_value<W: io::Write + ?Sized>(
        &mut self,
        to: &mut W,
        first: bool,
    ) -> io::Result<()> {
        to.write_all(if first { b"" } else { b", " })
    }

    fn begin_object_key<W: io::Write + ?Sized>(
        &mut self,
        to: &mut W,
        first: bool,
    ) -> io::Result<()> {
        self.begin_array_value(to, first)
    }

    fn begin_object_value<W: io::Write + ?Sized>(&mut self, to: &mut W) -> io::Result<()> {
        to.write_all(b": ")
    }

    fn write_f64<W: io::Write + ?Sized>(&mut self, to: &mut W, number: f64) -> io::Result<()> {
        to.write_all(values::float_literal(number).as_bytes())
    }
}
