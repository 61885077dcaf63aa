//! Records and their fields.

use super::AwkInterpreter;
use crate::utilities::awk::value::AwkValue;
use crate::utilities::escapes::split_into_bytes;
use crate::utilities::regexes::{RegexSyntax, compile_regex};
use crate::{InterpretError, Invocation, decode};

impl AwkInterpreter<'_> {
    /// Reads the next record into `$0`. Returns `false` when all input is exhausted.
    pub(super) fn read_record(
        &mut self,
        call: &mut Invocation<'_>,
    ) -> Result<bool, InterpretError> {
        loop {
            call.step(1)?;
            if let Some(record) = self.pending.pop_front() {
                self.set_record(call, record)?;
                for name in ["NR", "FNR"] {
                    let count = self.variables.get(name).map_or(0.0, AwkValue::to_number);
                    self.variables
                        .insert(name.to_owned(), AwkValue::Number(count + 1.0));
                }
                return Ok(true);
            }
            let file = match self.operands.pop_front() {
                Some(operand) if self.assign_argument(&operand) => continue,
                Some(operand) => operand,
                None if self.read_any => return Ok(false),
                None => "-".to_owned(),
            };
            self.read_any = true;
            self.variables
                .insert("FNR".to_owned(), AwkValue::Number(0.0));
            self.variables
                .insert("FILENAME".to_owned(), AwkValue::Text(file.clone()));
            match call.read(&file)? {
                Ok(content) => self.split_records(call, &split_into_bytes(&decode(&content)))?,
                Err(error) => {
                    call.complain(format!("cannot open {file}: {error}"))?;
                    self.lacks_input = true;
                    return Ok(false);
                }
            }
        }
    }

    fn split_records(&mut self, call: &Invocation<'_>, text: &str) -> Result<(), InterpretError> {
        let mut records = match self.text_of("RS").as_str() {
            "" => split_fields(call, text.trim_matches('\n'), "\n\n+")?,
            " " => split_fields(call, text, "[ ]")?,
            separator => split_fields(call, text, separator)?,
        };
        records.pop_if(|last| last.is_empty());
        self.pending = records.into();
        Ok(())
    }

    pub(super) fn set_record(
        &mut self,
        call: &Invocation<'_>,
        record: String,
    ) -> Result<(), InterpretError> {
        self.fields = split_fields(call, &record, &self.text_of("FS"))?;
        self.record = record;
        Ok(())
    }

    pub(super) fn get_field(&self, index: usize) -> AwkValue {
        match index.checked_sub(1) {
            None => AwkValue::Input(self.record.clone()),
            Some(at) => self
                .fields
                .get(at)
                .map_or(AwkValue::Text(String::new()), |text| {
                    AwkValue::Input(text.clone())
                }),
        }
    }

    pub(super) fn set_field(
        &mut self,
        call: &Invocation<'_>,
        index: usize,
        text: String,
    ) -> Result<(), InterpretError> {
        const MOST_FIELDS: usize = 1 << 16;
        match index {
            0 => self.set_record(call, text),
            index => {
                let index = index.min(MOST_FIELDS);
                if self.fields.len() < index {
                    self.fields.resize(index, String::new());
                }
                self.fields[index - 1] = text;
                self.record = self.fields.join(&self.text_of("OFS"));
                Ok(())
            }
        }
    }
}

pub(super) fn split_fields(
    call: &Invocation<'_>,
    text: &str,
    separator: &str,
) -> Result<Vec<String>, InterpretError> {
    Ok(match separator {
        _ if text.is_empty() => Vec::new(),
        " " => text
            .split([' ', '\t', '\n'])
            .filter(|field| !field.is_empty())
            .map(str::to_owned)
            .collect(),
        "" => text.chars().map(String::from).collect(),
        one if one.chars().count() == 1 => text.split(one).map(str::to_owned).collect(),
        pattern => {
            let regex = compile_regex(pattern, RegexSyntax::Awk, false);
            let regex = regex.map_err(|error| call.unknown_argument(&error.to_string()))?;
            let gaps = regex
                .find_all(text)
                .map(|found| found.range())
                .filter(|field| !field.is_empty());
            let mut start = 0;
            let field = |gap: std::ops::Range<usize>| {
                text[std::mem::replace(&mut start, gap.end)..gap.start].to_owned()
            };
            gaps.chain(std::iter::once(text.len()..text.len()))
                .map(field)
                .collect()
        }
    })
}
