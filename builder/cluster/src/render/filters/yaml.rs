//! `to_nice_yaml`. It uses a port of libyaml, which is Ansible's emitter.

use super::json;
use crate::render::limits;
use crate::render::values::{self, invalid_operation, is_list};
use fancy_regex::Regex;
use libyaml_safer::{Emitter, Encoding, Event, MappingStyle, ScalarStyle, SequenceStyle};
use minijinja::value::ValueKind;
use minijinja::{Error, Value};
use std::sync::LazyLock;

/// Text that YAML 1.1 reads as a different type unless it is quoted.
static NOT_A_STRING: LazyLock<Regex> = LazyLock::new(|| {
    let forms = [
        "|~|=|<<|[Nn]ull|NULL",
        "[Yy]es|YES|[Nn]o|NO|[Tt]rue|TRUE|[Ff]alse|FALSE|[Oo]n|ON|[Oo]ff|OFF",
        r"[-+]?(0b[01_]+|0x[\da-fA-F_]+|0[0-7_]*|[1-9][\d_]*(:[0-5]?\d)*)",
        r"([-+]?\d[\d_]*\.|\.\d)[\d_]*([eE][-+]\d+)?",
        r"[-+]?\d[\d_]*(:[0-5]?\d)+\.[\d_]*",
        r"[-+]?\.([Ii]nf|INF)|\.(nan|NaN|NAN)",
        r"\d{4}-\d\d-\d\d",
        r"\d{4}(-\d\d?){2}([Tt]|[ \t]+)\d\d?(:\d\d){2}(\.\d*)?([ \t]*(Z|[-+]\d\d?(:\d\d)?))?",
    ];
    Regex::new(&format!("^({})$", forms.join("|").replace(r"\d", "[0-9]")))
        .expect("a valid pattern")
});

pub(super) fn to_nice_yaml(
    value: &Value,
    indent: Option<u8>,
    width: Option<i32>,
    sort_keys: Option<bool>,
    explicit_start: Option<bool>,
) -> Result<String, Error> {
    let value = if sort_keys == Some(false) {
        value
    } else {
        &json::sort_maps(value)?
    };
    let mut output = limits::BoundedOutput::default();
    let mut emitter = Emitter::new();
    emitter.set_output(&mut output);
    emitter.set_unicode(true);
    emitter.set_indent(indent.unwrap_or(4).into());
    emitter.set_width(width.unwrap_or(80));
    let mut emit = |event| {
        emitter
            .emit(event)
            .map_err(|error| invalid_operation(format!("cannot write YAML: {error}")))
    };
    emit(Event::stream_start(Encoding::Utf8))?;
    emit(Event::document_start(
        None,
        &[],
        explicit_start != Some(true),
    ))?;
    emit_value(value, &mut emit)?;
    emit(Event::document_end(true))?;
    emit(Event::stream_end())?;
    Ok(output.into_text())
}

fn emit_value(
    value: &Value,
    emit: &mut dyn FnMut(Event) -> Result<(), Error>,
) -> Result<(), Error> {
    if is_list(value) {
        emit(Event::sequence_start(
            None,
            None,
            true,
            SequenceStyle::Block,
        ))?;
        value
            .try_iter()?
            .try_for_each(|item| emit_value(&item, emit))?;
        emit(Event::sequence_end())
    } else if value.kind() == ValueKind::Map {
        emit(Event::mapping_start(None, None, true, MappingStyle::Block))?;
        for (key, value) in values::map_entries(value)? {
            emit_value(&key, emit)?;
            emit_value(&value, emit)?;
        }
        emit(Event::mapping_end())
    } else {
        emit(scalar_event(value))
    }
}

fn scalar_event(value: &Value) -> Event {
    let text = values::to_text(value).to_string();
    let needs_quotes =
        value.kind() == ValueKind::String && NOT_A_STRING.is_match(&text).unwrap_or(true);
    let text = match value.kind() {
        ValueKind::None => "null".to_owned(),
        // A float needs a point.
        ValueKind::Number if !text.contains('.') => text.replace('e', ".0e"),
        _ => text,
    };
    Event::scalar(None, None, &text, !needs_quotes, true, ScalarStyle::Plain)
}
