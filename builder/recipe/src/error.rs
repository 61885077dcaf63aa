//! Recipe errors, each with its source location.

use crate::source_files::{ChainFile, ExtendsChain};
use imgbuild_base::{
    Classified, ErrorClass, Failure, Untrusted, credentials, find_closest, visible_in_place,
};
use miette::{Diagnostic, LabeledSpan, NamedSource, Severity, SourceCode};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecipeError {
    /// The problem and what was expected instead.
    pub message: String,
    /// Byte range in the file.
    pub span: Range<usize>,
    /// Short text shown under the highlighted span.
    pub label: String,
    pub help: Option<String>,
    /// A labeled secondary span, such as the first of two duplicate names.
    pub also: Option<(Range<usize>, String)>,
    /// A secondary span in a different file.
    pub elsewhere: Option<RelatedLocation>,
    /// The file containing the error, if it is one that the recipe extends.
    pub file: Option<Arc<NamedSource<String>>>,
}

/// A location related to an error, in a different file than the error itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelatedLocation {
    pub text: String,
    /// Byte range in `file`.
    pub span: Range<usize>,
    pub file: Arc<NamedSource<String>>,
}

impl fmt::Display for RelatedLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for RelatedLocation {}

impl Diagnostic for RelatedLocation {
    fn severity(&self) -> Option<Severity> {
        Some(Severity::Advice)
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        Some(&*self.file)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        let here = LabeledSpan::new_primary_with_span(Some("here".to_owned()), self.span.clone());
        Some(Box::new(std::iter::once(here)))
    }
}

impl fmt::Display for RecipeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for RecipeError {}

impl Diagnostic for RecipeError {
    fn help<'a>(&'a self) -> Option<Box<dyn fmt::Display + 'a>> {
        self.help
            .as_ref()
            .map(|help| Box::new(help) as Box<dyn fmt::Display>)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        let main = LabeledSpan::new_primary_with_span(Some(self.label.clone()), self.span.clone());
        let also = self
            .also
            .iter()
            .map(|(span, text)| LabeledSpan::new_with_span(Some(text.clone()), span.clone()));
        Some(Box::new(std::iter::once(main).chain(also)))
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        self.file.as_deref().map(|file| file as &dyn SourceCode)
    }

    fn related<'a>(&'a self) -> Option<Box<dyn Iterator<Item = &'a dyn Diagnostic> + 'a>> {
        let elsewhere = self.elsewhere.as_ref()?;
        Some(Box::new(std::iter::once(elsewhere as &dyn Diagnostic)))
    }
}

/// All errors in a recipe: at least one [`RecipeError`], in source order, with those in extended
/// files last. Any of miette's report handlers can render it; the errors are its related
/// diagnostics.
#[derive(Clone, Debug)]
pub struct RecipeErrors {
    /// The kind of file: "recipe" or "template".
    noun: &'static str,
    source: Arc<NamedSource<String>>,
    mistakes: Vec<RecipeError>,
}

impl RecipeErrors {
    /// Escapes terminal control characters, because the text may come from an untrusted release.
    pub(crate) fn new(chain: &ExtendsChain, mut mistakes: Vec<RecipeError>) -> Self {
        for mistake in &mut mistakes {
            let RecipeError {
                message,
                label,
                help,
                also,
                ..
            } = mistake;
            let also = also.as_mut().map(|(_, text)| text);
            for output in [message, label].into_iter().chain(help).chain(also) {
                *output = Untrusted(credentials::hide(output)).lines();
            }
        }
        mistakes.sort_by_key(|mistake| (mistake.span.start, mistake.span.end));
        mistakes.dedup();
        let sources: Vec<_> = chain
            .files()
            .map(|file| (file.start(), named_source(file)))
            .collect();
        for mistake in &mut mistakes {
            localize_spans(mistake, &sources);
        }
        let recipe = sources.into_iter().next().map(|(_, source)| source);
        Self {
            noun: "recipe",
            source: recipe.unwrap_or_else(|| Arc::new(NamedSource::new("", String::new()))),
            mistakes,
        }
    }

    /// Creates an error at `span` in the template called `name`.
    pub fn in_template(
        name: &str,
        text: &str,
        span: Range<usize>,
        [message, label, help]: [&str; 3],
    ) -> Self {
        let escaped = |text: &str| Untrusted(text).lines();
        let name = Untrusted(name).to_string();
        Self {
            noun: "template",
            source: Arc::new(NamedSource::new(name, visible_in_place(text))),
            mistakes: vec![RecipeError {
                message: escaped(message),
                span,
                label: escaped(label),
                help: Some(escaped(help)),
                also: None,
                elsewhere: None,
                file: None,
            }],
        }
    }

    /// Returns the errors in source order.
    pub fn mistakes(&self) -> &[RecipeError] {
        &self.mistakes
    }

    /// Returns the file name as originally given.
    pub fn file_name(&self) -> &str {
        self.source.name()
    }

    /// Formats the errors without excerpts, if one is in a file with lines that are too long for them.
    pub fn format_if_too_wide(&self) -> Option<String> {
        const WIDEST: usize = 10_000;
        let files = self.mistakes.iter().flat_map(|mistake| {
            mistake
                .file
                .iter()
                .chain(mistake.elsewhere.as_ref().map(|place| &place.file))
        });
        let mut lines = files
            .chain([&self.source])
            .flat_map(|file| file.inner().lines());
        let describe = |mistake: &RecipeError| {
            let file = mistake.file.as_ref().unwrap_or(&self.source);
            let before = file.inner().get(..mistake.span.start).unwrap_or_default();
            let line = before.matches('\n').count() + 1;
            let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
            let help = mistake.help.iter().map(|help| format!("\n  help: {help}"));
            format!(
                "\n{}:{line}:{column}: {mistake}{}",
                file.name(),
                help.collect::<String>()
            )
        };
        (lines.any(|line| line.len() > WIDEST)).then(|| {
            format!(
                "error: {self}{}",
                self.mistakes.iter().map(describe).collect::<String>()
            )
        })
    }
}

impl fmt::Display for RecipeErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mistakes.len() {
            1 => write!(f, "the {} {} has an error", self.noun, self.file_name()),
            many => write!(f, "the recipe {} has {many} errors", self.file_name()),
        }
    }
}

impl std::error::Error for RecipeErrors {}

impl Classified for RecipeErrors {
    fn class(&self) -> ErrorClass {
        Failure::Recipe.into()
    }
}

impl Diagnostic for RecipeErrors {
    fn source_code(&self) -> Option<&dyn SourceCode> {
        Some(&*self.source)
    }

    fn related<'a>(&'a self) -> Option<Box<dyn Iterator<Item = &'a dyn Diagnostic> + 'a>> {
        Some(Box::new(
            self.mistakes
                .iter()
                .map(|mistake| mistake as &dyn Diagnostic),
        ))
    }
}

fn named_source(file: &ChainFile) -> Arc<NamedSource<String>> {
    let name = Untrusted(&file.name).to_string();
    let text = visible_in_place(&credentials::hide_in_place(file.text()));
    Arc::new(NamedSource::new(name, text).with_language("toml"))
}

/// Makes an error's spans relative to the file that contains them. `sources` lists the files with
/// their start offsets.
fn localize_spans(mistake: &mut RecipeError, sources: &[(usize, Arc<NamedSource<String>>)]) {
    let file_of = |span: &Range<usize>| {
        let place = sources.iter().rposition(|(start, _)| *start <= span.start);
        place.and_then(|place| Some((place, sources.get(place)?)))
    };
    let within = |span: &Range<usize>, start: usize| {
        span.start.saturating_sub(start)..span.end.saturating_sub(start)
    };
    let Some((own, (start, source))) = file_of(&mistake.span) else {
        return;
    };
    if let Some((span, text)) = mistake.also.take() {
        match file_of(&span) {
            Some((other, (start, file))) if other != own => {
                mistake.elsewhere = Some(RelatedLocation {
                    text,
                    span: within(&span, *start),
                    file: Arc::clone(file),
                });
            }
            _ => mistake.also = Some((within(&span, *start), text)),
        }
    }
    mistake.span = within(&mistake.span, *start);
    mistake.file = (own > 0).then(|| Arc::clone(source));
}

/// Returns the candidate closest to `word` if any is close enough, or else the shortest that starts with it.
pub fn closest_match<'a>(
    word: &str,
    candidates: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    let candidates: Vec<&str> = candidates.into_iter().collect();
    find_closest(
        word,
        candidates.iter().copied(),
        1 + word.chars().count() / 4,
    )
    .or_else(|| {
        let start = word.to_ascii_lowercase();
        let completes = |candidate: &&str| start.len() >= 3 && candidate.starts_with(&start);
        candidates
            .into_iter()
            .filter(completes)
            .min_by_key(|candidate| candidate.len())
    })
}

/// Formats names as "`a`, `b` or `c`".
pub(crate) fn format_alternatives<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| format!("`{name}`")).collect();
    match names.split_last() {
        None => String::new(),
        Some((only, [])) => only.clone(),
        Some((last, rest)) => format!("{} or {last}", rest.join(", ")),
    }
}
