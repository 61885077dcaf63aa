//! Explains a key or section that occurs twice. The TOML parser reports only the second place.

use std::ops::Range;

pub(super) struct DuplicateKey {
    pub(super) message: String,
    pub(super) help: String,
    /// `None` if it is not at the start of a line.
    pub(super) first: Option<Range<usize>>,
}

/// A line without its indentation and comment.
struct TrimmedLine<'t> {
    text: &'t str,
    span: Range<usize>,
}

impl<'t> TrimmedLine<'t> {
    /// Returns the name in `[name]` or `[[name]]`.
    fn section_name(&self) -> Option<&'t str> {
        let name = self.text.strip_circumfix('[', ']')?;
        Some(name.trim_matches(['[', ']', ' ']))
    }

    fn is_repeatable(&self) -> bool {
        self.text.starts_with("[[")
    }

    /// Whether the line sets `key`, or a key below it.
    fn sets_key(&self, key: &str) -> bool {
        let rest = self.text.strip_prefix(key);
        rest.is_some_and(|rest| rest.trim_start().starts_with(['=', '.']))
    }
}

impl DuplicateKey {
    /// `second` is the span of the repeated key in `text`.
    pub(super) fn find(text: &str, second: &Range<usize>) -> Option<Self> {
        let key = text.get(second.clone())?;
        let mut lines = split_lines(text);
        lines.retain(|line| line.span.start <= second.start);
        let own = lines.pop()?;
        let Some(name) = own.section_name() else {
            let mut in_section = lines
                .iter()
                .rev()
                .take_while(|it| it.section_name().is_none());
            let first = in_section.find(|line| line.sets_key(key) && own.sets_key(key));
            return Some(Self {
                message: format!("`{key}` is set twice"),
                help: "remove one of them".to_owned(),
                first: first.map(|line| line.span.clone()),
            });
        };
        let is_first =
            |line: &&TrimmedLine<'_>| line.section_name() == Some(name) || line.sets_key(name);
        let first = lines.iter().rfind(is_first);
        let is_mixed = |first: &TrimmedLine<'_>| {
            first.section_name().is_some() && first.is_repeatable() != own.is_repeatable()
        };
        Some(Self {
            message: format!("the section `{name}` is defined twice"),
            help: if first.is_some_and(is_mixed) {
                format!("write [[{name}]] each time, since [{name}] cannot be repeated")
            } else {
                "move its keys to the first one".to_owned()
            },
            first: first.map(|line| line.span.clone()),
        })
    }
}

fn split_lines(text: &str) -> Vec<TrimmedLine<'_>> {
    let mut offset = 0;
    let lines = text.split_inclusive('\n').map(|whole| {
        let start = offset + whole.len() - whole.trim_start().len();
        offset += whole.len();
        let text = whole.split('#').next().unwrap_or_default().trim();
        TrimmedLine {
            text,
            span: start..start + text.len(),
        }
    });
    lines.filter(|line| !line.text.is_empty()).collect()
}
