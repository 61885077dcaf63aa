//! Expression evaluation.

use super::{AwkInterpreter, StatementExit};
use crate::Invocation;
use crate::utilities::awk::format::truncate_to_integer;
use crate::utilities::awk::program::Expression;
use crate::utilities::awk::value::AwkValue;
use crate::utilities::regexes::{Regex, RegexSyntax, compile_regex};

impl AwkInterpreter<'_> {
    pub(super) fn evaluate_regex(
        &mut self,
        call: &mut Invocation<'_>,
        expression: &Expression,
    ) -> Result<Regex, StatementExit> {
        let text = match expression {
            Expression::Regex(text) => text.clone(),
            other => self.evaluate(call, other)?.to_text(),
        };
        compile_regex(&text, RegexSyntax::Awk, false)
            .map_err(|error| call.unknown_argument(&error.to_string()).into())
    }

    pub(super) fn evaluate(
        &mut self,
        call: &mut Invocation<'_>,
        expression: &Expression,
    ) -> Result<AwkValue, StatementExit> {
        Ok(match expression {
            Expression::Number(number) => AwkValue::Number(*number),
            Expression::Text(text) => AwkValue::Text(text.clone()),
            Expression::Regex(_) => {
                let regex = self.evaluate_regex(call, expression)?;
                AwkValue::from_bool(regex.is_match(&self.record))
            }
            Expression::Variable(name) => self.get_variable(name),
            Expression::Field(index) => {
                let index = self.evaluate(call, index)?.to_number();
                self.get_field(usize::try_from(truncate_to_integer(index)).unwrap_or(0))
            }
            Expression::Element(array, index) => {
                let key = self.evaluate_subscript(call, index)?;
                let array = self.array_name(array);
                self.arrays
                    .entry(array)
                    .or_default()
                    .entry(key)
                    .or_default()
                    .clone()
            }
            Expression::In(index, array) => {
                let key = self.evaluate_subscript(call, index)?;
                let array = self.array_name(array);
                AwkValue::from_bool(
                    self.arrays
                        .get(&array)
                        .is_some_and(|array| array.contains_key(&key)),
                )
            }
            Expression::Assign(place, operator, right) => {
                let right = self.evaluate(call, right)?;
                let value = match *operator {
                    "=" => right,
                    operator => {
                        let left = self.evaluate(call, place)?.to_number();
                        let operator = operator.trim_end_matches('=');
                        AwkValue::Number(apply_arithmetic(operator, left, right.to_number()))
                    }
                };
                self.assign_to(call, place, value.clone())?;
                value
            }
            Expression::Step(place, step, after) => {
                let old = self.evaluate(call, place)?.to_number();
                self.assign_to(call, place, AwkValue::Number(old + step))?;
                AwkValue::Number(if *after { old } else { old + step })
            }
            Expression::Ternary(condition, yes, no) => {
                let branch = if self.evaluate(call, condition)?.is_true() {
                    yes
                } else {
                    no
                };
                self.evaluate(call, branch)?
            }
            Expression::Unary(operator, inner) => {
                let value = self.evaluate(call, inner)?;
                match *operator {
                    "!" => AwkValue::from_bool(!value.is_true()),
                    "-" => AwkValue::Number(-value.to_number()),
                    "+" => AwkValue::Number(value.to_number()),
                    _ => value,
                }
            }
            Expression::Binary(operator, left, right) => {
                self.evaluate_binary(call, operator, left, right)?
            }
            Expression::Getline(place) => {
                let before = self.record.clone();
                if !self.read_record(call)? {
                    return Ok(AwkValue::Number(0.0));
                }
                if let Some(place) = place {
                    let line = std::mem::take(&mut self.record);
                    self.set_record(call, before)?;
                    self.assign_to(call, place, AwkValue::Input(line))?;
                }
                AwkValue::Number(1.0)
            }
            Expression::Call(name, arguments) => self.call_function(call, name, arguments)?,
        })
    }

    fn evaluate_binary(
        &mut self,
        call: &mut Invocation<'_>,
        operator: &str,
        left: &Expression,
        right: &Expression,
    ) -> Result<AwkValue, StatementExit> {
        let left = self.evaluate(call, left)?;
        match operator {
            "&&" if !left.is_true() => return Ok(AwkValue::from_bool(false)),
            "||" if left.is_true() => return Ok(AwkValue::from_bool(true)),
            "~" | "!~" => {
                let regex = self.evaluate_regex(call, right)?;
                let hit = regex.is_match(&left.to_text());
                return Ok(AwkValue::from_bool(hit == (operator == "~")));
            }
            _ => {}
        }
        let right = self.evaluate(call, right)?;
        Ok(match operator {
            "&&" | "||" => AwkValue::from_bool(right.is_true()),
            " " => {
                let mut text = left.to_text();
                text.push_str(&right.to_text());
                call.charge(text.len())?;
                AwkValue::Text(text)
            }
            "<" => AwkValue::from_bool(left.compare(&right).is_lt()),
            "<=" => AwkValue::from_bool(left.compare(&right).is_le()),
            "==" => AwkValue::from_bool(left.compare(&right).is_eq()),
            "!=" => AwkValue::from_bool(left.compare(&right).is_ne()),
            ">" => AwkValue::from_bool(left.compare(&right).is_gt()),
            ">=" => AwkValue::from_bool(left.compare(&right).is_ge()),
            operator => AwkValue::Number(apply_arithmetic(
                operator,
                left.to_number(),
                right.to_number(),
            )),
        })
    }
}

fn apply_arithmetic(operator: &str, left: f64, right: f64) -> f64 {
    match operator {
        "+" => left + right,
        "-" => left - right,
        "*" => left * right,
        "/" => left / right,
        "%" => left % right,
        _ => left.powf(right),
    }
}
