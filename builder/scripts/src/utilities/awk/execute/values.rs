//! Expression evaluation.

use super::{AwkInterpreter, StatementExit};
use crate::Invocation;
use crate::utilities::awk::format::integer;
use crate::utilities::awk::program::Expression;
use crate::utilities::awk::value::AwkValue;
use crate::utilities::regexes::{Syntax, compile};
use fancy_regex::Regex;

impl AwkInterpreter<'_> {
    pub(super) fn regex(
        &mut self,
        call: &mut Invocation<'_>,
        expression: &Expression,
    ) -> Result<Regex, StatementExit> {
        let text = match expression {
            Expression::Regex(text) => text.clone(),
            other => self.value(call, other)?.text(),
        };
        compile(&text, Syntax::Extended, false)
            .map_err(|error| call.unknown_argument(&error).into())
    }

    pub(super) fn value(
        &mut self,
        call: &mut Invocation<'_>,
        expression: &Expression,
    ) -> Result<AwkValue, StatementExit> {
        Ok(match expression {
            Expression::Number(number) => AwkValue::Number(*number),
            Expression::Text(text) => AwkValue::Text(text.clone()),
            Expression::Regex(_) => {
                let regex = self.regex(call, expression)?;
                AwkValue::of(regex.is_match(&self.record).unwrap_or(false))
            }
            Expression::Variable(name) => self.variable(name),
            Expression::Field(index) => {
                let index = self.value(call, index)?.number();
                self.field(usize::try_from(integer(index)).unwrap_or(0))
            }
            Expression::Element(array, index) => {
                let key = self.key(call, index)?;
                let array = self.array_name(array);
                self.arrays
                    .entry(array)
                    .or_default()
                    .entry(key)
                    .or_default()
                    .clone()
            }
            Expression::In(index, array) => {
                let key = self.key(call, index)?;
                let array = self.array_name(array);
                AwkValue::of(
                    self.arrays
                        .get(&array)
                        .is_some_and(|array| array.contains_key(&key)),
                )
            }
            Expression::Assign(place, operator, right) => {
                let right = self.value(call, right)?;
                let value = match *operator {
                    "=" => right,
                    operator => {
                        let left = self.value(call, place)?.number();
                        let operator = operator.trim_end_matches('=');
                        AwkValue::Number(arithmetic(operator, left, right.number()))
                    }
                };
                self.store(call, place, value.clone())?;
                value
            }
            Expression::Step(place, step, after) => {
                let old = self.value(call, place)?.number();
                self.store(call, place, AwkValue::Number(old + step))?;
                AwkValue::Number(if *after { old } else { old + step })
            }
            Expression::Ternary(condition, yes, no) => {
                let branch = if self.value(call, condition)?.is_true() {
                    yes
                } else {
                    no
                };
                self.value(call, branch)?
            }
            Expression::Unary(operator, inner) => {
                let value = self.value(call, inner)?;
                match *operator {
                    "!" => AwkValue::of(!value.is_true()),
                    "-" => AwkValue::Number(-value.number()),
                    "+" => AwkValue::Number(value.number()),
                    _ => value,
                }
            }
            Expression::Binary(operator, left, right) => {
                self.binary(call, operator, left, right)?
            }
            Expression::Getline(place) => {
                let before = self.record.clone();
                if !self.read_record(call)? {
                    return Ok(AwkValue::Number(0.0));
                }
                if let Some(place) = place {
                    let line = std::mem::take(&mut self.record);
                    self.set_record(before);
                    self.store(call, place, AwkValue::Input(line))?;
                }
                AwkValue::Number(1.0)
            }
            Expression::Call(name, arguments) => self.function(call, name, arguments)?,
        })
    }

    fn binary(
        &mut self,
        call: &mut Invocation<'_>,
        operator: &str,
        left: &Expression,
        right: &Expression,
    ) -> Result<AwkValue, StatementExit> {
        let left = self.value(call, left)?;
        match operator {
            "&&" if !left.is_true() => return Ok(AwkValue::of(false)),
            "||" if left.is_true() => return Ok(AwkValue::of(true)),
            "~" | "!~" => {
                let regex = self.regex(call, right)?;
                let hit = regex.is_match(&left.text()).unwrap_or(false);
                return Ok(AwkValue::of(hit == (operator == "~")));
            }
            _ => {}
        }
        let right = self.value(call, right)?;
        Ok(match operator {
            "&&" | "||" => AwkValue::of(right.is_true()),
            " " => {
                let mut text = left.text();
                text.push_str(&right.text());
                call.charge(text.len())?;
                AwkValue::Text(text)
            }
            "<" => AwkValue::of(left.compare(&right).is_lt()),
            "<=" => AwkValue::of(left.compare(&right).is_le()),
            "==" => AwkValue::of(left.compare(&right).is_eq()),
            "!=" => AwkValue::of(left.compare(&right).is_ne()),
            ">" => AwkValue::of(left.compare(&right).is_gt()),
            ">=" => AwkValue::of(left.compare(&right).is_ge()),
            operator => AwkValue::Number(arithmetic(operator, left.number(), right.number())),
        })
    }
}

fn arithmetic(operator: &str, left: f64, right: f64) -> f64 {
    match operator {
        "+" => left + right,
        "-" => left - right,
        "*" => left * right,
        "/" => left / right,
        "%" => left % right,
        _ => left.powf(right),
    }
}
