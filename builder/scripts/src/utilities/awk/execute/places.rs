//! Assignable locations: variables, array elements and fields.

use super::{AwkInterpreter, StatementExit};
use crate::Invocation;
use crate::utilities::awk::format::truncate_to_integer;
use crate::utilities::awk::program::Expression;
use crate::utilities::awk::value::AwkValue;

impl AwkInterpreter<'_> {
    pub(super) fn array_name(&self, name: &str) -> String {
        self.frames
            .last()
            .and_then(|frame| frame.arrays.get(name))
            .cloned()
            .unwrap_or_else(|| name.to_owned())
    }

    pub(super) fn get_variable(&self, name: &str) -> AwkValue {
        if name == "NF" {
            return AwkValue::Number(f64::from(
                u32::try_from(self.fields.len()).unwrap_or(u32::MAX),
            ));
        }
        self.frames
            .last()
            .and_then(|frame| frame.variables.get(name))
            .or_else(|| self.variables.get(name))
            .cloned()
            .unwrap_or_default()
    }

    pub(super) fn set_variable(&mut self, name: &str, value: AwkValue) {
        if name == "NF" {
            let count = usize::try_from(truncate_to_integer(value.to_number()))
                .unwrap_or(0)
                .min(1 << 16);
            self.fields.resize(count, String::new());
            self.record = self.fields.join(&self.text_of("OFS"));
            return;
        }
        if let Some(own) = self
            .frames
            .last_mut()
            .and_then(|frame| frame.variables.get_mut(name))
        {
            *own = value;
            return;
        }
        self.variables.insert(name.to_owned(), value);
    }

    pub(super) fn evaluate_subscript(
        &mut self,
        call: &mut Invocation<'_>,
        index: &[Expression],
    ) -> Result<String, StatementExit> {
        let mut texts = Vec::with_capacity(index.len());
        for expression in index {
            texts.push(self.evaluate(call, expression)?.to_text());
        }
        Ok(texts.join(&self.text_of("SUBSEP")))
    }

    pub(super) fn assign_to(
        &mut self,
        call: &mut Invocation<'_>,
        place: &Expression,
        value: AwkValue,
    ) -> Result<(), StatementExit> {
        match place {
            Expression::Variable(name) => self.set_variable(name, value),
            Expression::Field(index) => {
                let index = self.evaluate(call, index)?.to_number();
                self.set_field(
                    call,
                    usize::try_from(truncate_to_integer(index)).unwrap_or(0),
                    value.to_text(),
                )?;
            }
            Expression::Element(array, index) => {
                let key = self.evaluate_subscript(call, index)?;
                let array = self.array_name(array);
                self.arrays.entry(array).or_default().insert(key, value);
            }
            Expression::Unary("(", inner) => self.assign_to(call, inner, value)?,
            _ => return Err(call.unknown_argument("an assignment to a value").into()),
        }
        Ok(())
    }

    pub(super) fn text_of(&self, name: &str) -> String {
        self.variables.get(name).map_or_default(AwkValue::to_text)
    }
}
