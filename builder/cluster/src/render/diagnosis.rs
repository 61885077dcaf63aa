//! Turns a failure to render into an error that is underlined in the template.

use super::filters;
use super::limits;
use super::session::{FailedLookup, MissReason, RenderSession};
use super::source::PreparedTemplate;
use imgbuild_recipe::{RecipeErrors, closest_match};
use minijinja::{Error, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

/// Checks that a template is text of acceptable size, and removes its byte order mark.
pub(super) fn decode_template<'a>(name: &str, source: &'a [u8]) -> Result<&'a str, RecipeErrors> {
    let refuse = |message| {
        let help = "to copy the file unchanged, use `source` instead of `template`";
        RecipeErrors::in_template(name, "", 0..0, [message, "not a template", help])
    };
    if source.len() > limits::SOURCE {
        return Err(refuse("the template is larger than 1 MiB"));
    }
    let text = std::str::from_utf8(source).map_err(|_| refuse("the template is not UTF-8 text"))?;
    Ok(text.trim_prefix('\u{feff}'))
}

/// Reports a failure that depends on a secret's value.
pub(super) fn without_details(name: &str, source: &str, span: Range<usize>) -> RecipeErrors {
    let texts = [
        "the template cannot be rendered with the value of a secret",
        "failed here",
        "check that the secret has the form that this expression expects",
    ];
    RecipeErrors::in_template(name, source, span, texts)
}

/// Explains `error` or, without one, the session's fatal miss.
pub(super) fn explain_error(
    name: &str,
    source: &str,
    span: Range<usize>,
    error: Option<&Error>,
    session: &Arc<RenderSession>,
) -> RecipeErrors {
    let miss = session.fatal_miss().or_else(|| {
        let error = error?;
        let lines = extend_to_lines(source, &span);
        session.recent_misses().into_iter().find(|miss| {
            let is_cause = miss.parent.is_empty() || is_undefined_error(error);
            // A computed name, as in `vars.ports[name]`, is not in the text.
            let is_indexed = !miss.parent.is_empty()
                && source[lines.clone()].contains(&format!("{}[", miss.parent));
            is_cause && (is_indexed || find_word(source, &lines, &miss.name).is_some())
        })
    });
    let (span, [message, label, help]) = match (miss, error) {
        (Some(miss), _) => {
            let places = [
                span.clone(),
                extend_to_lines(source, &span),
                0..source.len(),
            ];
            let word = (places.iter()).find_map(|place| find_word(source, place, &miss.name));
            (word.unwrap_or(span), describe_miss(&miss))
        }
        (None, Some(error)) => {
            let texts =
                describe_error(error, source.get(span.clone()).unwrap_or_default(), session);
            (span, texts)
        }
        (None, None) => return without_details(name, source, span),
    };
    RecipeErrors::in_template(name, source, span, [&message, &label, &help])
}

fn is_undefined_error(error: &Error) -> bool {
    let mentions_it = error
        .detail()
        .is_some_and(|text| text.contains("undefined"));
    error.kind() == ErrorKind::UndefinedError || mentions_it
}

/// Returns the range of an error, its line if it has none, or else the start of the template.
pub(super) fn error_span(
    source: &str,
    prepared: &PreparedTemplate,
    error: Option<&Error>,
) -> Range<usize> {
    let line = || {
        let before = prepared
            .text
            .split_inclusive('\n')
            .take(error?.line()?.saturating_sub(1));
        let start = before.map(str::len).sum();
        Some(extend_to_lines(
            source,
            &prepared.original_range(start..start),
        ))
    };
    let range = error
        .and_then(Error::range)
        .map(|range| prepared.original_range(range));
    let range = range.filter(|range| !range.is_empty() && source.get(range.clone()).is_some());
    range.or_else(line).unwrap_or(0..0)
}

/// Extends `span` to whole lines.
fn extend_to_lines(source: &str, span: &Range<usize>) -> Range<usize> {
    let start = source[..span.start].rfind('\n').map_or(0, |at| at + 1);
    let rest = &source[span.end..];
    start..span.end + rest.find('\n').unwrap_or(rest.len())
}

/// Finds `word` as a whole word, preferably inside a tag.
fn find_word(source: &str, within: &Range<usize>, word: &str) -> Option<Range<usize>> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut found = source[within.clone()]
        .match_indices(word)
        .map(|(at, _)| within.start + at..within.start + at + word.len())
        .filter(|at| !source[..at.start].ends_with(is_word))
        .filter(|at| !source[at.end..].starts_with(is_word));
    let is_in_tag = |at: &Range<usize>| {
        let last = |marks: [&str; 2]| marks.map(|mark| source[..at.start].rfind(mark));
        last(["{{", "{%"]).iter().max() > last(["}}", "%}"]).iter().max()
    };
    found.clone().take(100).find(is_in_tag).or(found.next())
}

/// Returns the message, the label and the hint.
fn describe_miss(
    FailedLookup {
        parent,
        name,
        reason,
    }: &FailedLookup,
) -> [String; 3] {
    let path = |name: &str| match parent.as_str() {
        "" => name.to_owned(),
        _ => format!("{parent}.{name}"),
    };
    match reason {
        MissReason::Refused(hint) => [
            format!("`{}` cannot be used in this template", path(name)),
            "not available here".to_owned(),
            hint.clone(),
        ],
        MissReason::Absent(hint) => [
            format!("`{}` has no value here", path(name)),
            "undefined".to_owned(),
            hint.clone().unwrap_or_else(|| {
                "set it in the recipe, or handle it with `is defined` or `| default(...)`"
                    .to_owned()
            }),
        ],
        MissReason::Unknown(known) => {
            let is_var = parent.split('.').any(|part| part == "vars");
            let help = match closest_match(name, known.iter().map(String::as_str)) {
                Some(near) => format!("did you mean `{}`?", path(&near.replace('-', "_"))),
                None if is_var => {
                    "set it in [vars] or [node.vars], or add `| default(...)`".to_owned()
                }
                None if parent.is_empty() => format!(
                    "templates can use {}; write `vars.{name}` for a variable in [vars]",
                    known.join(", ")
                ),
                None if known.is_empty() => format!("the recipe defines nothing in `{parent}`"),
                None => format!("`{parent}` has {}", known.join(", ")),
            };
            let message = format!("unknown name `{}`", path(name));
            [message, "not defined".to_owned(), help]
        }
    }
}

/// Returns the message, the label and the hint. `code` is the underlined text.
fn describe_error(error: &Error, code: &str, session: &Arc<RenderSession>) -> [String; 3] {
    let message = match error.detail() {
        Some(detail) => format!("{}: {detail}", error.kind()),
        None => error.kind().to_string(),
    };
    let (message, label, help) = match error.kind() {
        ErrorKind::SyntaxError | ErrorKind::BadEscape => (
            message,
            "invalid Jinja",
            "to keep `{{`, `{%` or `{#` as text, put it between {% raw %} and {% endraw %}".into(),
        ),
        ErrorKind::OutOfFuel => (
            "the template exceeds the evaluation limit".to_owned(),
            "stopped here",
            "shorten its loops, or generate the file and copy it with `source`".into(),
        ),
        ErrorKind::WriteFailure => (
            "the rendered text is larger than 16 MiB".to_owned(),
            "in this template",
            "generate the file and copy it with `source`".into(),
        ),
        ErrorKind::TemplateNotFound | ErrorKind::BadInclude => (
            "a template cannot read other files".to_owned(),
            "not supported",
            "copy the text here, or define a macro in this template".into(),
        ),
        ErrorKind::UnknownFilter => {
            let name = code.split(['(', ' ']).next().unwrap_or(code);
            let names = filters::filter_names(session);
            let help = match closest_match(name, names.iter().copied()) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!("the filters are {}", names.join(", ")),
            };
            (message, "unknown filter", help)
        }
        ErrorKind::UndefinedError => (
            message,
            "uses an undefined value",
            "check its names and indices, or add `| default(...)`".into(),
        ),
        _ => (
            message,
            "failed here",
            "check the values and arguments in this expression".into(),
        ),
    };
    [message, label.to_owned(), help]
}
