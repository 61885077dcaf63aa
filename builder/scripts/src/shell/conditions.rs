//! Evaluation of bash's `[[ ]]` conditions.

use super::state::{Shell, Unwind};
use crate::pattern::Pattern;
use crate::syntax::ast::Condition;
use crate::utilities::test;
use regex::Regex;

impl Shell<'_> {
    pub(super) fn evaluate_condition(&mut self, condition: &Condition) -> Result<bool, Unwind> {
        Ok(match condition {
            Condition::Not(inner) => !self.evaluate_condition(inner)?,
            Condition::And(left, right) => {
                self.evaluate_condition(left)? && self.evaluate_condition(right)?
            }
            Condition::Or(left, right) => {
                self.evaluate_condition(left)? || self.evaluate_condition(right)?
            }
            Condition::Matches {
                word,
                pattern,
                negated,
            } => {
                let text = self.expand_text(word)?;
                let pattern = self.expand_pattern(pattern)?;
                Pattern::new(&pattern).matches(&text) != *negated
            }
            Condition::Regex { word, expression } => {
                let text = self.expand_text(word)?;
                let expression = self.expand_text(expression)?;
                let Ok(regex) = Regex::new(&expression) else {
                    return self.fail(&format!("{expression}: not a regular expression"));
                };
                let groups = regex.captures(&text).map(|captures| {
                    captures
                        .iter()
                        .map(|group| group.map_or_default(|found| found.as_str().to_owned()))
                        .collect()
                });
                let holds = groups.is_some();
                self.arrays
                    .insert("BASH_REMATCH".to_owned(), groups.unwrap_or_default());
                holds
            }
            Condition::Test(words) => {
                let mut operands = Vec::with_capacity(words.len());
                for word in words {
                    operands.push(self.expand_text(word)?);
                }
                match test::evaluate(self.world, &self.process, &operands) {
                    Ok(holds) => holds,
                    Err(message) => return self.fail(&format!("[[: {message}")),
                }
            }
        })
    }
}
