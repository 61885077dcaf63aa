//! Records and their fields.

use super::AwkInterpreter;
use crate::utilities::awk::value::AwkValue;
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
                self.set_record(record);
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
                Ok(content) => self.split_records(&decode(&content)),
                Err(error) => call.complain(format!("cannot open {file}: {error}"))?,
            }
        }
    }

    fn split_records(&mut self, text: &str) {
        let separator = self.text_of("RS");
        let records: Vec<String> = if separator.is_empty() {
            text.trim_matches('\n')
                .split("\n\n")
                .map(|paragraph| paragraph.trim_matches('\n').to_owned())
                .filter(|paragraph| !paragraph.is_empty())
                .collect()
        } else {
            let text = text.strip_suffix(separator.as_str()).unwrap_or(text);
            if text.is_empty() {
                Vec::new()
            } else {
                text.split(separator.as_str()).map(str::to_owned).collect()
            }
        };
        self.pending = records.into();
        // A file that contains only an empty line has one empty record.
        if text == separator && !separator.is_empty() {
            self.pending.push_back(String::new());
        }
    }

    pub(super) fn set_record(&mut self, record: String) {
        let separator = self.text_of("FS");
        self.fields = split_fields(&record, &separator);
        self.record = record;
    }

    pub(super) fn get_field(&self, index: usize) -> AwkValue {
        match index.checked_sub(1) {
            None => AwkValue::Input(self.record.clone()),
            Some(at) => self
                .fields
                .get(at)
                .map_or(AwkValue::Unset, |text| AwkValue::Input(text.clone())),
        }
    }

    pub(super) fn set_field(&mut self, index: usize, text: String) {
        const MOST_FIELDS: usize = 1 << 16;
        match index {
            0 => self.set_record(text),
            index => {
                let index = index.min(MOST_FIELDS);
                if self.fields.len() < index {
                    self.fields.resize(index, String::new());
                }
                self.fields[index - 1] = text;
                self.record = self.fields.join(&self.text_of("OFS"));
            }
        }
    }
}

pub(super) fn split_fields(text: &str, separator: &str) -> Vec<String> {
    if text.is_empty() {
        return Vec::new();
    }
    match separator {
        " " => text.split_whitespace().map(str::to_owned).collect(),
        "" => text.chars().map(String::from).collect(),
        one if one.chars().count() == 1 && one != "\\" => {
            text.split(one).map(str::to_owned).collect()
        }
        expression => match compile_regex(expression, RegexSyntax::Extended, false) {
            Ok(regex) => regex
                .split(text)
                .filter_map(Result::ok)
                .map(str::to_owned)
                .collect(),
            Err(_) => vec![text.to_owned()],
        },
    }
}
