//! Calls to built-in and user-defined awk functions.

use super::records::split_fields;
use super::{AwkInterpreter, Frame, StatementExit};
use crate::Invocation;
use crate::utilities::awk::format::{count_to_number, format_values};
use crate::utilities::awk::program::Expression;
use crate::utilities::awk::value::AwkValue;

/// The maximum call depth.
const MAX_CALL_DEPTH: u32 = 100;

impl AwkInterpreter<'_> {
    pub(super) fn call_function(
        &mut self,
        call: &mut Invocation<'_>,
        name: &str,
        arguments: &[Expression],
    ) -> Result<AwkValue, StatementExit> {
        if self.program.functions.contains_key(name) {
            return self.call_user_function(call, name, arguments);
        }
        match name {
            "sub" | "gsub" => return self.substitute(call, name == "gsub", arguments),
            "split" => return self.split_into(call, arguments),
            "length" => {
                if let [Expression::Variable(array)] = arguments
                    && let Some(array) = self.arrays.get(&self.array_name(array))
                {
                    return Ok(AwkValue::Number(count_to_number(array.len())));
                }
            }
            "match" => {
                if let [text, pattern] = arguments {
                    let text = self.evaluate(call, text)?.to_text();
                    let regex = self.evaluate_regex(call, pattern)?;
                    let found = regex.find_at(&text, 0).map(|found| found.range());
                    let (start, length) = found.map_or((0.0, -1.0), |found| {
                        let start = text[..found.start].chars().count() + 1;
                        (
                            count_to_number(start),
                            count_to_number(text[found].chars().count()),
                        )
                    });
                    self.variables
                        .insert("RSTART".to_owned(), AwkValue::Number(start));
                    self.variables
                        .insert("RLENGTH".to_owned(), AwkValue::Number(length));
                    return Ok(AwkValue::Number(start));
                }
            }
            _ => {}
        }
        let mut values = Vec::with_capacity(arguments.len());
        for argument in arguments {
            values.push(self.evaluate(call, argument)?);
        }
        let text = |at: usize| values.get(at).map_or_default(AwkValue::to_text);
        let number = |at: usize| values.get(at).map_or(0.0, AwkValue::to_number);
        Ok(match name {
            "length" if values.is_empty() => {
                AwkValue::Number(count_to_number(self.record.chars().count()))
            }
            "length" => AwkValue::Number(count_to_number(text(0).chars().count())),
            "tolower" => AwkValue::Text(text(0).to_lowercase()),
            "toupper" => AwkValue::Text(text(0).to_uppercase()),
            "index" => {
                let (whole, part) = (text(0), text(1));
                let at = whole
                    .find(&part)
                    .map_or(0, |at| whole[..at].chars().count() + 1);
                AwkValue::Number(count_to_number(at))
            }
            "substr" => {
                let whole: Vec<char> = text(0).chars().collect();
                let start = number(1);
                if number(2).fract() != 0.0 || start.fract() != 0.0 || start < 0.0 {
                    return Err(call.unknown_argument("substr() with such positions").into());
                }
                // Unlike POSIX, mawk does not shorten the result for a start of 0.
                let start = start.max(1.0);
                let end = if values.len() > 2 {
                    start + number(2)
                } else {
                    f64::INFINITY
                };
                let places = whole.iter().enumerate().filter(|(at, _)| {
                    let place = count_to_number(*at) + 1.0;
                    place >= start && place < end
                });
                AwkValue::Text(places.map(|(_, char)| *char).collect())
            }
            "sprintf" => AwkValue::Text(apply_format(call, &values)?),
            "int" => AwkValue::Number(number(0).trunc()),
            "sqrt" => AwkValue::Number(number(0).sqrt()),
            "exp" => AwkValue::Number(number(0).exp()),
            "log" => AwkValue::Number(number(0).ln()),
            "sin" => AwkValue::Number(number(0).sin()),
            "cos" => AwkValue::Number(number(0).cos()),
            "atan2" => AwkValue::Number(number(0).atan2(number(1))),
            "close" | "fflush" => AwkValue::Number(0.0),
            "rand" | "srand" | "systime" => {
                return Err(call
                    .impossible(
                        "random numbers are not available, because images must be reproducible",
                    )
                    .into());
            }
            _ => return Err(call.unknown_argument(&format!("{name}()")).into()),
        })
    }

    fn call_user_function(
        &mut self,
        call: &mut Invocation<'_>,
        name: &str,
        arguments: &[Expression],
    ) -> Result<AwkValue, StatementExit> {
        let program = self.program;
        let Some(function) = program.functions.get(name) else {
            return Ok(AwkValue::Unset);
        };
        self.depth += 1;
        if self.depth > MAX_CALL_DEPTH {
            return Err(call
                .unknown_argument("such deeply nested function calls")
                .into());
        }
        let mut frame = Frame::default();
        for (position, parameter) in function.parameters.iter().enumerate() {
            let array = match arguments.get(position) {
                // A variable argument may refer to an array. An omitted argument becomes a local
                // array.
                Some(Expression::Variable(name)) => self.array_name(name),
                _ => format!("{name}/{parameter}/{}", self.frames.len()),
            };
            if arguments.get(position).is_none() {
                self.arrays.remove(&array);
            }
            frame.arrays.insert(parameter.clone(), array);
            let value = match arguments.get(position) {
                Some(argument) => self.evaluate(call, argument)?,
                None => AwkValue::Unset,
            };
            frame.variables.insert(parameter.clone(), value);
        }
        self.frames.push(frame);
        let result = self.run_statements(call, &function.body);
        self.frames.pop();
        self.depth -= 1;
        match result {
            Ok(()) => Ok(AwkValue::Unset),
            Err(StatementExit::Return(value)) => Ok(value),
            Err(leave) => Err(leave),
        }
    }

    fn substitute(
        &mut self,
        call: &mut Invocation<'_>,
        all: bool,
        arguments: &[Expression],
    ) -> Result<AwkValue, StatementExit> {
        let (pattern, replacement) = match arguments {
            [pattern, replacement, ..] => (pattern, replacement),
            _ => return Err(call.unknown_argument("sub() without a replacement").into()),
        };
        let whole = Expression::Field(Box::new(Expression::Number(0.0)));
        let place = arguments.get(2).unwrap_or(&whole);
        let regex = self.evaluate_regex(call, pattern)?;
        let replacement = self.evaluate(call, replacement)?.to_text();
        let text = self.evaluate(call, place)?.to_text();
        let mut result = String::new();
        let (mut copied, mut made) = (0, 0_usize);
        for found in regex.find_all(&text).take(if all { usize::MAX } else { 1 }) {
            call.step(1)?;
            result.push_str(&text[copied..found.range().start]);
            expand_replacement(&replacement, found.group(0, &text), &mut result);
            copied = found.range().end;
            made += 1;
        }
        if made > 0 {
            result.push_str(&text[copied..]);
            call.charge(result.len())?;
            self.assign_to(call, place, AwkValue::Text(result))?;
        }
        Ok(AwkValue::Number(count_to_number(made)))
    }

    fn split_into(
        &mut self,
        call: &mut Invocation<'_>,
        arguments: &[Expression],
    ) -> Result<AwkValue, StatementExit> {
        let (text, array) = match arguments {
            [text, Expression::Variable(array), ..] => (text, self.array_name(array)),
            _ => return Err(call.unknown_argument("split() without an array").into()),
        };
        let text = self.evaluate(call, text)?.to_text();
        let separator = match arguments.get(2) {
            // Unlike a string, a regex of one character is not special.
            Some(Expression::Regex(text)) => format!("({text})"),
            Some(other) => self.evaluate(call, other)?.to_text(),
            None => self.text_of("FS"),
        };
        let pieces = split_fields(call, &text, &separator)?;
        let made = pieces.len();
        let pairs = pieces
            .into_iter()
            .enumerate()
            .map(|(at, piece)| ((at + 1).to_string(), AwkValue::Input(piece)));
        self.arrays.insert(array, pairs.collect());
        Ok(AwkValue::Number(count_to_number(made)))
    }

    pub(super) fn evaluate_format(
        &mut self,
        call: &mut Invocation<'_>,
        values: &[Expression],
    ) -> Result<String, StatementExit> {
        let mut results = Vec::with_capacity(values.len());
        for value in values {
            results.push(self.evaluate(call, value)?);
        }
        apply_format(call, &results)
    }
}

/// The first value is the format.
fn apply_format(call: &Invocation<'_>, values: &[AwkValue]) -> Result<String, StatementExit> {
    let format = values.first().map_or_default(AwkValue::to_text);
    let text = format_values(&format, values.get(1..).unwrap_or_default());
    text.ok_or_else(|| call.unknown_argument(&format).into())
}

/// Expands a replacement string, in which `&` is the matched text and `\&` is a literal ampersand.
fn expand_replacement(replacement: &str, found: &str, to: &mut String) {
    let mut chars = replacement.chars().peekable();
    while let Some(char) = chars.next() {
        match char {
            '&' => to.push_str(found),
            '\\' if matches!(chars.peek(), Some('&' | '\\')) => to.extend(chars.next()),
            char => to.push(char),
        }
    }
}
