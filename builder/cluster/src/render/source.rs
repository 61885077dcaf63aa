//! Prepares a template's text for minijinja: the line of options, whitespace and literals.

use crate::template::verbatim_syntax;
use imgbuild_recipe::RecipeErrors;
use minijinja::machinery::{Token, tokenize};
use minijinja::syntax::SyntaxConfig;
use std::ops::Range;

/// The start of Ansible's line of options.
const HEADER: &str = "#jinja2:";
/// A filter that returns its input. minijinja evaluates an operator between two literals while it
/// compiles, by its own rules, unless one of them has a filter.
pub(super) const UNFOLDED: &str = "|__unfolded ";

/// A range of the template, and its replacement.
type TextEdit = (Range<usize>, &'static str);
type SpannedToken<'s> = (Token<'s>, Range<usize>);

pub(super) struct PreparedTemplate {
    pub(super) text: String,
    pub(super) syntax: SyntaxConfig,
    /// In order, without overlaps.
    edits: Vec<TextEdit>,
}

/// Converts line endings to `\n`, as Jinja does.
pub(super) fn normalize_line_endings(source: &str) -> String {
    source.replace("\r\n", "\n").replace('\r', "\n")
}

impl PreparedTemplate {
    pub(super) fn new(name: &str, source: &str) -> Result<Self, RecipeErrors> {
        let header = TemplateHeader::parse(name, source)?;
        let syntax = SyntaxConfig::builder()
            .lstrip_blocks(header.lstrip_blocks.unwrap_or(false))
            .trim_blocks(header.trim_blocks.unwrap_or(true))
            .build()
            .expect("the default delimiters are valid");
        let tokens = read_tokens(source);
        let mut edits = vec![(0..header.length, "")];
        edits.extend(unfold_literals(&tokens));
        edits.extend(rewrite_python_escapes(source, &tokens));
        edits.extend(keep_breaks_after_raw(source, &tokens));
        if syntax.trim_blocks() && header.lstrip_blocks.is_none() {
            edits.extend(unindent_tag_lines(source, &tokens));
        }
        edits.sort_by_key(|(range, _)| range.start);

        let (mut text, mut copied) = (String::new(), 0);
        for (range, replacement) in &edits {
            text.extend([&source[copied..range.start], replacement]);
            copied = range.end;
        }
        text.push_str(&source[copied..]);
        Ok(Self {
            text,
            syntax,
            edits,
        })
    }

    /// Converts a range in `text` to one in the original template.
    pub(super) fn original_range(&self, range: Range<usize>) -> Range<usize> {
        let offset = |mut at: usize| {
            for (range, replacement) in &self.edits {
                if at >= range.start {
                    at = range.end + (at - range.start).saturating_sub(replacement.len());
                }
            }
            at
        };
        offset(range.start)..offset(range.end)
    }

    /// Ends a result with at least as many line breaks as its template, as Ansible does.
    pub(super) fn restore_trailing_newlines(&self, result: String) -> String {
        let breaks = |text: &str| text.len() - text.trim_end_matches('\n').len();
        let missing = breaks(&self.text).saturating_sub(breaks(&result));
        result + &"\n".repeat(missing)
    }
}

#[derive(Default)]
struct TemplateHeader {
    length: usize,
    trim_blocks: Option<bool>,
    lstrip_blocks: Option<bool>,
}

impl TemplateHeader {
    fn parse(name: &str, source: &str) -> Result<Self, RecipeErrors> {
        let mut header = Self::default();
        let line = source.split_inclusive('\n').next().unwrap_or_default();
        let Some(options) = line.strip_prefix(HEADER) else {
            return Ok(header);
        };
        header.length = line.len();
        for option in options.split(',').map(str::trim) {
            let (key, value) = option.split_once(':').unwrap_or_default();
            let value = match value.trim() {
                "True" | "true" | "\"True\"" | "'True'" | "\"true\"" | "'true'" => Some(true),
                "False" | "false" => Some(false),
                _ => None,
            };
            match (key.trim(), value) {
                ("trim_blocks", Some(_)) => header.trim_blocks = value,
                ("lstrip_blocks", Some(_)) => header.lstrip_blocks = value,
                _ => {
                    let texts = [
                        &format!("unsupported option `{option}`"),
                        "in this line",
                        "set only `trim_blocks` and `lstrip_blocks`, to True or False; instead of \
                         changing delimiters, put text between {% raw %} and {% endraw %}",
                    ];
                    return Err(RecipeErrors::in_template(
                        name,
                        source,
                        0..line.trim_end().len(),
                        texts,
                    ));
                }
            }
        }
        Ok(header)
    }
}

/// Returns the tokens before the first syntax error, which the parser reports.
fn read_tokens(source: &str) -> Vec<SpannedToken<'_>> {
    tokenize(source, false, verbatim_syntax())
        .map_while(Result::ok)
        .map(|(token, span)| (token, span.start_offset as usize..span.end_offset as usize))
        .collect()
}

/// Inserts [`UNFOLDED`] before operators, and after the keys of maps. A filter binds more tightly
/// than they do, so the expression keeps its meaning.
fn unfold_literals(tokens: &[SpannedToken<'_>]) -> Vec<TextEdit> {
    use Token as T;
    let edits = tokens.array_windows().filter_map(|window| match window {
        // The names of a loop, as in `for (key, value) in`.
        [(T::ParenClose, _), (T::Ident("in"), _)] => None,
        [(before, _), (operator, at)] => {
            let is_literal = matches!(
                before,
                T::Str(_)
                    | T::String(_)
                    | T::Int(_)
                    | T::Int128(_)
                    | T::Float(_)
                    | T::ParenClose
                    | T::BracketClose
                    | T::BraceClose
                    | T::Ident("true" | "True" | "false" | "False" | "none" | "None")
            );
            let is_adapted = matches!(
                operator,
                T::Tilde
                    | T::Plus
                    | T::Mul
                    | T::Div
                    | T::FloorDiv
                    | T::Mod
                    | T::Eq
                    | T::Ne
                    | T::Lt
                    | T::Lte
                    | T::Gt
                    | T::Gte
                    | T::Colon
                    | T::Ident("and" | "in")
            );
            (is_literal && is_adapted).then_some((at.start..at.start, UNFOLDED))
        }
    });
    edits.collect()
}

/// Replaces the escapes in strings that have a different meaning in minijinja.
fn rewrite_python_escapes(source: &str, tokens: &[SpannedToken<'_>]) -> Vec<TextEdit> {
    let mut edits = Vec::new();
    for (_, range) in tokens
        .iter()
        .filter(|(token, _)| matches!(token, Token::String(_)))
    {
        let mut bytes = source[range.clone()].bytes().zip(range.clone());
        while let Some((_, at)) = bytes.find(|(byte, _)| *byte == b'\\') {
            let replacement = match bytes.next() {
                Some((b'/', _)) => r"\\/",
                Some((b'a', _)) => r"\x07",
                Some((b'v', _)) => r"\x0b",
                Some((b'\n', _)) => "",
                _ => continue,
            };
            edits.push((at..at + 2, replacement));
        }
    }
    edits
}

/// Removes the indentation of lines that have only statements and comments. Jinja's
/// `lstrip_blocks` would also remove it from lines that go on with text.
fn unindent_tag_lines(source: &str, tokens: &[SpannedToken<'_>]) -> Vec<TextEdit> {
    let printed = tokens
        .iter()
        .filter(|(token, _)| matches!(token, Token::TemplateData(_) | Token::VariableStart))
        .map(|(_, range)| range);
    let next_starts = printed
        .clone()
        .skip(1)
        .map(|range| range.start)
        .chain([source.len()]);
    let edits = printed.zip(next_starts).filter_map(|(text, next)| {
        let start = text.start + source[text.clone()].trim_end_matches([' ', '\t']).len();
        let tags = &source[text.end..next];
        let starts_line = start == 0 || source[..start].ends_with('\n');
        let ends_line = next == source.len() || source[next..].starts_with('\n');
        let is_kept = tags.get(2..3) == Some("+") || tags.ends_with("+%}") || tags.ends_with("+#}");
        (starts_line && ends_line && !tags.is_empty() && !is_kept && start < text.end)
            .then_some((start..text.end, ""))
    });
    edits.collect()
}

/// Jinja keeps the line break after a `{% raw %}` that follows text.
fn keep_breaks_after_raw(source: &str, tokens: &[SpannedToken<'_>]) -> Vec<TextEdit> {
    let edits = tokens.iter().filter_map(|(token, range)| {
        let tag = source[..range.start].strip_suffix("%}")?;
        let before = tag
            .trim_end()
            .strip_suffix("raw")?
            .trim_end()
            .strip_suffix("{%")?;
        let follows_text = before
            .trim_end_matches([' ', '\t'])
            .ends_with(|c| c != '\n');
        (follows_text && matches!(token, Token::TemplateData(_)))
            .then_some((tag.len()..tag.len(), "+"))
    });
    edits.collect()
}
