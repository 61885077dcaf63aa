//! Filters for text.

use crate::render::values::{self, invalid_operation, is_list};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use minijinja::value::ValueKind;
use minijinja::{Error, Value, filters};

pub(super) fn b64encode(value: &Value) -> String {
    match value.as_bytes() {
        Some(bytes) => BASE64_STANDARD.encode(bytes),
        None => BASE64_STANDARD.encode(value.to_string()),
    }
}

pub(super) fn b64decode(text: &str) -> Result<Value, Error> {
    let bytes = BASE64_STANDARD.decode(text.trim());
    let bytes = bytes.map_err(|_| invalid_operation("the value is not base64"))?;
    Ok(match String::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(error) => Value::from_bytes(error.into_bytes()),
    })
}

/// Quotes a word for a POSIX shell, or each word in a list.
pub(super) fn quote(value: &Value) -> Result<String, Error> {
    if is_list(value) {
        let words: Result<Vec<_>, _> = value.try_iter()?.map(|word| quote(&word)).collect();
        return Ok(words?.join(" "));
    }
    let text = values::to_text(value).to_string();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_@%+=:,./-".contains(c);
    if text.contains('\0') {
        Err(invalid_operation(
            "a shell word cannot contain a NUL character",
        ))
    } else if text.is_empty() || value.is_none() {
        Ok("''".to_owned())
    } else if text.chars().all(is_plain) {
        Ok(text)
    } else {
        Ok(format!("'{}'", text.replace('\'', r#"'"'"'"#)))
    }
}

pub(super) fn escape(value: Value) -> Value {
    if value.is_safe() {
        return value;
    }
    let entities = [
        ('&', "&amp;"),
        ('<', "&lt;"),
        ('>', "&gt;"),
        ('"', "&#34;"),
        ('\'', "&#39;"),
    ];
    Value::from_safe_string(
        entities
            .iter()
            .fold(value.to_string(), |text, (c, entity)| {
                text.replace(*c, entity)
            }),
    )
}

/// `width` is a number of spaces, or the indentation itself.
pub(super) fn indent(
    text: &str,
    width: Option<Value>,
    first: Option<bool>,
    blank: Option<bool>,
) -> Result<String, Error> {
    let width = width.unwrap_or(Value::from(4));
    let indentation = match width.as_str() {
        Some(text) => text.to_owned(),
        None => " ".repeat(width.try_into()?),
    };
    let text = format!("{text}\n");
    let lines = text.lines().enumerate().map(|(at, line)| {
        let is_indented = match at {
            0 => first == Some(true),
            _ => blank == Some(true) || !line.is_empty(),
        };
        [if is_indented { &indentation } else { "" }, line].concat()
    });
    Ok(Vec::from_iter(lines).join("\n"))
}

pub(super) fn replace(text: &str, old: &str, new: &str, count: Option<i64>) -> String {
    let count = count.and_then(|count| count.try_into().ok());
    text.replacen(old, new, count.unwrap_or(usize::MAX))
}

/// Encodes text as a path, and a table or a list of pairs as a query.
pub(super) fn urlencode(value: &Value) -> Result<String, Error> {
    let path = |value: &Value| {
        filters::urlencode(&values::to_text(value)).map(|text| text.replace("%7E", "~"))
    };
    let pairs = match value.kind() {
        ValueKind::Map => filters::items(value)?,
        _ if is_list(value) => value.clone(),
        _ => return path(value),
    };
    let mut query = Vec::new();
    for pair in pairs.try_iter()? {
        let [name, value] = &Vec::from_iter(pair.try_iter()?)[..] else {
            return Err(invalid_operation("expected pairs of a name and a value"));
        };
        query.push(format!("{}={}", path(name)?, path(value)?));
    }
    Ok(query.join("&").replace('/', "%2F").replace("%20", "+"))
}
