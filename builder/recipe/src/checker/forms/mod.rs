//! Value forms: strings, numbers, keywords, arrays, and sections with user-defined keys.

mod map;
mod pairs;
mod vars;

pub(crate) use pairs::LocatedPair;
pub(crate) use vars::VarsForm;

use super::key::{ValueContext, ValueForm};
use super::{Located, Reported, error_at};
use crate::error::{closest_match, format_alternatives};
use crate::language::{ChoiceWord, HasShape, RecipeWord, TextForm, ValueShape};
use std::fmt::Display;
use std::marker::PhantomData;
use std::ops::Range;
use std::str::FromStr;
use toml::Spanned;
use toml::de::DeValue;

impl HasShape for TextForm {
    fn shape(&'static self) -> ValueShape {
        ValueShape::Text(self)
    }
}

impl<T> ValueForm<T> for TextForm
where
    T: FromStr,
    T::Err: Display,
{
    fn read(
        &'static self,
        at: &ValueContext<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<T, Reported> {
        match value.get_ref().as_str() {
            Some(text) => self.parse(at, at.path, text, value.span()),
            None => Err(at.report_wrong_type_for::<T, _>(self, "a string", value)),
        }
    }

    fn mend(&'static self, text: &str) -> Option<String> {
        let guesses = [Some(text.to_owned()), (self.mend)(text)];
        let mut valid = guesses.into_iter().flatten();
        let guess = valid.find(|guess| guess.parse::<T>().is_ok())?;
        Some(format!("{guess:?}"))
    }
}

impl TextForm {
    /// Parses `text` in this form, reporting errors at `span`.
    fn parse<T>(
        &'static self,
        at: &ValueContext<'_>,
        path: &str,
        text: &str,
        span: Range<usize>,
    ) -> Result<T, Reported>
    where
        T: FromStr,
        T::Err: Display,
    {
        text.parse().map_err(|why: T::Err| {
            let help = match ValueForm::<T>::mend(self, text) {
                Some(guess) => format!("did you mean {guess}?"),
                None => format!("for example \"{}\"", self.example),
            };
            at.checker.report(
                error_at(span, format!("`{path}`: {why}"))
                    .label(format!("expected: {}", self.what))
                    .help(help),
            )
        })
    }
}

/// An integer within inclusive bounds.
pub(crate) struct IntegerRange(pub(crate) u64, pub(crate) u64);

impl HasShape for IntegerRange {
    fn shape(&'static self) -> ValueShape {
        ValueShape::Integer {
            min: self.0,
            max: self.1,
        }
    }
}

impl<T: TryFrom<u64>> ValueForm<T> for IntegerRange {
    fn read(
        &'static self,
        at: &ValueContext<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<T, Reported> {
        let Self(min, max) = self;
        let DeValue::Integer(number) = value.get_ref() else {
            return Err(at.report_wrong_type_for::<T, _>(self, "a whole number", value));
        };
        u64::from_str_radix(number.as_str(), number.radix())
            .ok()
            .filter(|number| (*min..=*max).contains(number))
            .and_then(|number| T::try_from(number).ok())
            .ok_or_else(|| {
                let message = format!("`{}` cannot be {number}", at.path);
                at.checker.report(
                    error_at(value.span(), message)
                        .label(format!("expected {min} to {max}"))
                        .help(at.key.doc),
                )
            })
    }

    fn mend(&'static self, text: &str) -> Option<String> {
        let number: u64 = text.trim().parse().ok()?;
        (self.0..=self.1)
            .contains(&number)
            .then(|| number.to_string())
    }
}

pub(crate) struct BooleanForm;

impl HasShape for BooleanForm {
    fn shape(&'static self) -> ValueShape {
        ValueShape::Flag
    }
}

impl ValueForm<bool> for BooleanForm {
    fn read(
        &'static self,
        at: &ValueContext<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<bool, Reported> {
        let flag = value.get_ref().as_bool();
        flag.ok_or_else(|| at.report_wrong_type_for(self, "true or false", value))
    }

    fn mend(&'static self, text: &str) -> Option<String> {
        match text.to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "1" => Some("true".to_owned()),
            "false" | "no" | "off" | "0" => Some("false".to_owned()),
            _ => None,
        }
    }
}

/// One of the keywords of `W`.
pub(crate) struct OneOf<W>(PhantomData<fn() -> W>);

impl<W> OneOf<W> {
    pub(crate) const NEW: Self = Self(PhantomData);
}

fn list_choices<W: RecipeWord>() -> Vec<ChoiceWord> {
    W::ALL
        .iter()
        .map(|&word| ChoiceWord {
            name: word.word(),
            doc: word.about(),
        })
        .collect()
}

impl<W: RecipeWord> HasShape for OneOf<W> {
    fn shape(&'static self) -> ValueShape {
        ValueShape::Choice(list_choices::<W>())
    }
}

impl<W: RecipeWord> ValueForm<W> for OneOf<W> {
    fn read(
        &'static self,
        at: &ValueContext<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<W, Reported> {
        let Some(text) = value.get_ref().as_str() else {
            return Err(at.report_wrong_type_for::<W, _>(self, "a string", value));
        };
        if let Some(&found) = W::ALL.iter().find(|word| word.word() == text) {
            return Ok(found);
        }
        let names = || W::ALL.iter().map(|word| word.word());
        let help = match (W::instead_of(text), closest_match(text, names())) {
            (Some(help), _) => help,
            (None, Some(name)) => format!("did you mean \"{name}\"?"),
            (None, None) => W::ALL
                .iter()
                .map(|word| format!("{}: {}", word.word(), word.about()))
                .collect::<Vec<_>>()
                .join("\n"),
        };
        Err(at.checker.report(
            error_at(value.span(), format!("`{}` cannot be {text:?}", at.path))
                .label(format!("expected {}", format_alternatives(names())))
                .help(help),
        ))
    }

    fn mend(&'static self, text: &str) -> Option<String> {
        let text = match text {
            "false" => "no",
            other => other,
        };
        let word = closest_match(text, W::ALL.iter().map(|word| word.word()))?;
        Some(format!("{word:?}"))
    }
}

/// An array whose elements all have the same form.
pub(crate) struct ListOf<T: 'static>(pub(crate) &'static dyn ValueForm<T>);

impl<T> HasShape for ListOf<T> {
    fn shape(&'static self) -> ValueShape {
        ValueShape::List(Box::new(self.0.shape()))
    }
}

impl<T> ValueForm<Vec<Located<T>>> for ListOf<T> {
    fn read(
        &'static self,
        at: &ValueContext<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<Vec<Located<T>>, Reported> {
        let Some(array) = value.get_ref().as_array() else {
            return Err(at.report_wrong_type_for(self, "an array", value));
        };
        let read_all: Vec<Result<Located<T>, Reported>> = array
            .iter()
            .map(|item| Ok(Located::explicit(self.0.read(at, item)?, item.span())))
            .collect();
        read_all.into_iter().collect()
    }

    fn mend(&'static self, text: &str) -> Option<String> {
        let words = || {
            let words = text.split([',', ' ']).filter(|word| !word.is_empty());
            let items: Vec<String> = words.map(|word| self.0.mend(word)).collect::<Option<_>>()?;
            Some(items.join(", "))
        };
        let whole = self.0.mend(text);
        let is_valid = whole == Some(format!("{text:?}"));
        let items = if is_valid { whole } else { words().or(whole) };
        Some(format!("[{}]", items?))
    }
}
