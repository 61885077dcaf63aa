//! The awk interpreter.

mod functions;
mod places;
mod records;
mod values;

use super::format::truncate_to_integer;
use super::program::{AwkProgram, AwkStatement, PrintTarget, RulePattern};
use super::value::AwkValue;
use crate::process::Variables;
use crate::utilities::escapes::{read_awk_escape, split_into_bytes};
use crate::{CommandStatus, InterpretError, Invocation, decode, encode};
use std::collections::{BTreeMap, VecDeque};

/// The state of a running awk program.
pub(super) struct AwkInterpreter<'p> {
    program: &'p AwkProgram,
    variables: BTreeMap<String, AwkValue>,
    arrays: BTreeMap<String, BTreeMap<String, AwkValue>>,
    /// One frame per active call, holding its local variables and the arrays bound to its
    /// parameters.
    frames: Vec<Frame>,
    record: String,
    fields: Vec<String>,
    pending: VecDeque<String>,
    /// The remaining operands, which are input files and assignments.
    operands: VecDeque<String>,
    read_any: bool,
    /// Whether an input file could not be read, which ends the program.
    lacks_input: bool,
    in_range: Vec<bool>,
    output: String,
    files: BTreeMap<String, String>,
    depth: u32,
}

#[derive(Default)]
struct Frame {
    variables: BTreeMap<String, AwkValue>,
    arrays: BTreeMap<String, String>,
}

/// Non-local control flow out of a statement.
enum StatementExit {
    Break,
    Continue,
    Next,
    /// `None` keeps the previous exit status.
    Exit(Option<u8>),
    Return(AwkValue),
    Stop(InterpretError),
}

impl From<InterpretError> for StatementExit {
    fn from(stop: InterpretError) -> Self {
        Self::Stop(stop)
    }
}

impl<'p> AwkInterpreter<'p> {
    pub(super) fn new(program: &'p AwkProgram, operands: &[String], shell: &Variables) -> Self {
        let exported = shell.iter().filter(|(_, variable)| variable.exported);
        let environment = exported.filter_map(|(name, variable)| {
            Some((
                name.to_owned(),
                AwkValue::Input(split_into_bytes(variable.value.as_ref()?)),
            ))
        });
        let mut variables = BTreeMap::new();
        for (name, text) in [
            ("FS", " "),
            ("OFS", " "),
            ("ORS", "\n"),
            ("RS", "\n"),
            ("SUBSEP", "\u{1c}"),
        ] {
            variables.insert(name.to_owned(), AwkValue::Text(text.to_owned()));
        }
        for name in ["NR", "FNR"] {
            variables.insert(name.to_owned(), AwkValue::Number(0.0));
        }
        Self {
            program,
            variables,
            arrays: [("ENVIRON".to_owned(), environment.collect())].into(),
            frames: Vec::new(),
            record: String::new(),
            fields: Vec::new(),
            pending: VecDeque::new(),
            operands: operands.iter().cloned().collect(),
            read_any: false,
            lacks_input: false,
            in_range: vec![false; program.rules.len()],
            output: String::new(),
            files: BTreeMap::new(),
            depth: 0,
        }
    }

    /// Applies a `NAME=value` argument. Returns `false` if `text` is not an assignment.
    pub(super) fn assign_argument(&mut self, text: &str) -> bool {
        let Some((name, value)) = text.split_once('=') else {
            return false;
        };
        if !crate::syntax::ast::is_name(name) {
            return false;
        }
        let chars: Vec<char> = split_into_bytes(value).chars().collect();
        let (mut rest, mut plain) = (&chars[..], String::new());
        while let Some(&char) = rest.split_off_first() {
            plain.push(
                (char == '\\')
                    .then(|| read_awk_escape(&mut rest))
                    .flatten()
                    .unwrap_or(char),
            );
        }
        self.variables
            .insert(name.to_owned(), AwkValue::Input(plain));
        true
    }

    /// Flushes buffered output to stdout and to files.
    pub(super) fn flush(&mut self, call: &mut Invocation<'_>) -> Result<(), InterpretError> {
        let output = std::mem::take(&mut self.output);
        call.print(&output)?;
        for (file, text) in std::mem::take(&mut self.files) {
            match file.as_str() {
                "/dev/stdout" | "-" => call.print(&text)?,
                "/dev/stderr" => call.complain(text.trim_end())?,
                _ => {
                    let path = call.process.absolute(&file);
                    let mode = 0o666 & !call.process.umask;
                    let content = encode(&text).into_owned();
                    call.charge(content.len())?;
                    if let Err(error) = call.world.files.write(&path, content, mode) {
                        call.complain(format!("cannot open {file}: {error}"))?;
                    }
                }
            }
        }
        Ok(())
    }

    pub(super) fn run(
        &mut self,
        call: &mut Invocation<'_>,
    ) -> Result<CommandStatus, InterpretError> {
        let mut code = 0;
        let mut ended = false;
        let program = self.program;
        for rule in program
            .rules
            .iter()
            .filter(|rule| matches!(rule.pattern, RulePattern::Begin))
        {
            match self.run_statements(call, &rule.action) {
                Err(StatementExit::Exit(status)) => {
                    code = status.unwrap_or(0);
                    ended = true;
                    break;
                }
                Err(StatementExit::Stop(stop)) => return Err(stop),
                _ => {}
            }
        }
        let reads = program
            .rules
            .iter()
            .any(|rule| !matches!(rule.pattern, RulePattern::Begin));
        'records: while !ended && reads && self.read_record(call)? {
            for (index, rule) in program.rules.iter().enumerate() {
                let result = match self.matches_rule(call, index, &rule.pattern) {
                    Ok(true) => self.run_statements(call, &rule.action),
                    Ok(false) => Ok(()),
                    Err(leave) => Err(leave),
                };
                match result {
                    Err(StatementExit::Exit(status)) => {
                        code = status.unwrap_or(0);
                        break 'records;
                    }
                    Err(StatementExit::Next) => break,
                    Err(StatementExit::Stop(stop)) => return Err(stop),
                    _ => {}
                }
            }
        }
        if self.lacks_input {
            return Ok(CommandStatus::USAGE);
        }
        for rule in program
            .rules
            .iter()
            .filter(|rule| matches!(rule.pattern, RulePattern::End))
        {
            match self.run_statements(call, &rule.action) {
                Err(StatementExit::Exit(status)) => {
                    code = status.unwrap_or(code);
                    break;
                }
                Err(StatementExit::Stop(stop)) => return Err(stop),
                _ => {}
            }
        }
        Ok(CommandStatus(code))
    }

    fn matches_rule(
        &mut self,
        call: &mut Invocation<'_>,
        index: usize,
        pattern: &RulePattern,
    ) -> Result<bool, StatementExit> {
        match pattern {
            RulePattern::Begin | RulePattern::End => Ok(false),
            RulePattern::Always => Ok(true),
            RulePattern::When(expression) => Ok(self.evaluate(call, expression)?.is_true()),
            RulePattern::Range(first, last) => {
                if !self.in_range[index] && !self.evaluate(call, first)?.is_true() {
                    return Ok(false);
                }
                self.in_range[index] = !self.evaluate(call, last)?.is_true();
                Ok(true)
            }
        }
    }

    fn run_statements(
        &mut self,
        call: &mut Invocation<'_>,
        list: &[AwkStatement],
    ) -> Result<(), StatementExit> {
        list.iter()
            .try_for_each(|statement| self.run_statement(call, statement))
    }

    fn run_loop_body(
        &mut self,
        call: &mut Invocation<'_>,
        body: &[AwkStatement],
    ) -> Result<bool, StatementExit> {
        match self.run_statements(call, body) {
            Err(StatementExit::Break) => Ok(false),
            Err(StatementExit::Continue) | Ok(()) => Ok(true),
            Err(leave) => Err(leave),
        }
    }

    fn run_statement(
        &mut self,
        call: &mut Invocation<'_>,
        statement: &AwkStatement,
    ) -> Result<(), StatementExit> {
        call.step(1)?;
        match statement {
            AwkStatement::Expression(expression) => {
                self.evaluate(call, expression)?;
            }
            AwkStatement::Block(list) => self.run_statements(call, list)?,
            AwkStatement::Print(values, target) => {
                let mut text = if values.is_empty() {
                    self.record.clone()
                } else {
                    let mut texts = Vec::with_capacity(values.len());
                    for value in values {
                        texts.push(self.evaluate(call, value)?.to_text());
                    }
                    texts.join(&self.text_of("OFS"))
                };
                text.push_str(&self.text_of("ORS"));
                self.write_output(call, &text, target.as_ref())?;
            }
            AwkStatement::Printf(values, target) => {
                let text = self.evaluate_format(call, values)?;
                self.write_output(call, &text, target.as_ref())?;
            }
            AwkStatement::If(condition, yes, no) => {
                let branch = if self.evaluate(call, condition)?.is_true() {
                    yes
                } else {
                    no
                };
                self.run_statements(call, branch)?;
            }
            AwkStatement::While(condition, body) => {
                while self.evaluate(call, condition)?.is_true() && self.run_loop_body(call, body)? {
                    call.step(1)?;
                }
            }
            AwkStatement::Do(body, condition) => {
                while self.run_loop_body(call, body)? && self.evaluate(call, condition)?.is_true() {
                    call.step(1)?;
                }
            }
            AwkStatement::For(first, condition, step, body) => {
                self.run_statements(call, first)?;
                loop {
                    call.step(1)?;
                    if let Some(condition) = condition
                        && !self.evaluate(call, condition)?.is_true()
                    {
                        break;
                    }
                    if !self.run_loop_body(call, body)? {
                        break;
                    }
                    self.run_statements(call, step)?;
                }
            }
            AwkStatement::ForIn(key, array, body) => {
                let array = self.array_name(array);
                let keys: Vec<String> = self
                    .arrays
                    .get(&array)
                    .map_or_default(|array| array.keys().cloned().collect());
                for own in keys {
                    self.set_variable(key, AwkValue::Input(own));
                    if !self.run_loop_body(call, body)? {
                        break;
                    }
                }
            }
            AwkStatement::Delete(array, index) => {
                let array = self.array_name(array);
                match index {
                    None => {
                        self.arrays.remove(&array);
                    }
                    Some(index) => {
                        let key = self.evaluate_subscript(call, index)?;
                        self.arrays.entry(array).or_default().remove(&key);
                    }
                }
            }
            AwkStatement::Break => return Err(StatementExit::Break),
            AwkStatement::Continue => return Err(StatementExit::Continue),
            AwkStatement::Next => return Err(StatementExit::Next),
            AwkStatement::Exit(value) => {
                let Some(value) = value else {
                    return Err(StatementExit::Exit(None));
                };
                let code =
                    truncate_to_integer(self.evaluate(call, value)?.to_number()).rem_euclid(256);
                return Err(StatementExit::Exit(Some(u8::try_from(code).unwrap_or(0))));
            }
            AwkStatement::Return(value) => {
                let value = match value {
                    Some(value) => self.evaluate(call, value)?,
                    None => AwkValue::Unset,
                };
                return Err(StatementExit::Return(value));
            }
        }
        Ok(())
    }

    fn write_output(
        &mut self,
        call: &mut Invocation<'_>,
        text: &str,
        target: Option<&PrintTarget>,
    ) -> Result<(), StatementExit> {
        call.charge(text.len())?;
        let Some(target) = target else {
            self.output.push_str(text);
            return Ok(());
        };
        let file = self.evaluate(call, &target.file)?.to_text();
        if !self.files.contains_key(&file) {
            let before = if target.append {
                call.world
                    .files
                    .read(&call.process.absolute(&file))
                    .unwrap_or_default()
            } else {
                bytes::Bytes::new()
            };
            self.files
                .insert(file.clone(), decode(&before).into_owned());
        }
        if let Some(content) = self.files.get_mut(&file) {
            content.push_str(text);
        }
        Ok(())
    }
}
