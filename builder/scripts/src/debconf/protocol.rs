//! The protocol between scripts and debconf (debconf-devel(7), "THE DEBCONF PROTOCOL").

use super::{Debconf, Reply};

const DONE: u8 = 0;
const BAD_PARAMETERS: u8 = 10;
const NOT_UNDERSTOOD: u8 = 20;
const SKIPPED: u8 = 30;

impl Debconf {
    /// Handles a request such as `GET package/question`.
    pub(crate) fn handle_request(&mut self, line: &str) -> Reply {
        let (command, rest) = split_first_word(line);
        let (first, after) = split_first_word(rest);
        let (second, third) = split_first_word(after);
        match command.to_ascii_uppercase().as_str() {
            "VERSION" => make_reply(DONE, "2.0"),
            "CAPB" => make_reply(DONE, "multiselect escape"),
            "TITLE" | "SETTITLE" | "INFO" | "BEGINBLOCK" | "ENDBLOCK" | "STOP" | "PROGRESS"
            | "CLEAR" | "DATA" | "X_LOADTEMPLATEFILE" => make_reply(DONE, ""),
            "INPUT" => self.queue_question(second),
            "GO" => self.apply_default_choices(),
            "GET" => self.with_question(first, |debconf| {
                let value = debconf.value(first).unwrap_or("");
                make_reply(DONE, &debconf.expand_variables(first, value))
            }),
            "SET" => self.with_question(first, |debconf| {
                if let Some(question) = debconf.questions.get_mut(first) {
                    question.value = Some(after.trim().to_owned());
                }
                make_reply(DONE, "value set")
            }),
            "RESET" => self.with_question(first, |debconf| {
                if let Some(question) = debconf.questions.get_mut(first) {
                    question.value = None;
                    question.flags.insert("seen".to_owned(), false);
                }
                make_reply(DONE, "")
            }),
            "SUBST" => self.with_question(first, |debconf| {
                if let Some(question) = debconf.questions.get_mut(first) {
                    let value = third.to_owned();
                    question.variables.insert(second.to_owned(), value);
                }
                make_reply(DONE, "")
            }),
            "FGET" => self.with_question(first, |debconf| {
                let question = debconf.questions.get(first);
                let set = question.and_then(|question| question.flags.get(second));
                make_reply(DONE, &set.copied().unwrap_or(false).to_string())
            }),
            "FSET" => self.with_question(first, |debconf| {
                let value = third.trim() == "true";
                if let Some(question) = debconf.questions.get_mut(first) {
                    question.flags.insert(second.to_owned(), value);
                }
                make_reply(DONE, &value.to_string())
            }),
            "METAGET" => {
                self.with_question(first, |debconf| debconf.get_field(first, second.trim()))
            }
            "REGISTER" => {
                if !self.templates.contains_key(first) {
                    return make_reply(BAD_PARAMETERS, &format!("no such template, \"{first}\""));
                }
                self.register_question(first, second.trim());
                make_reply(DONE, "")
            }
            "UNREGISTER" => {
                self.questions.remove(first);
                make_reply(DONE, "")
            }
            "PURGE" => make_reply(DONE, ""),
            _ => make_reply(
                NOT_UNDERSTOOD,
                &format!(
                    "Unsupported command \"{command}\" (full line was \"{line}\") received from confmodule."
                ),
            ),
        }
    }

    fn with_question(&mut self, question: &str, answer: impl FnOnce(&mut Self) -> Reply) -> Reply {
        if self.questions.contains_key(question) {
            return answer(self);
        }
        make_reply(BAD_PARAMETERS, &format!("{question} doesn't exist"))
    }

    /// Queues the question without prompting. `GO` later ensures that queued questions have a
    /// value.
    fn queue_question(&mut self, name: &str) -> Reply {
        let name = name.trim();
        self.with_question(name, |debconf| {
            debconf.put.push(name.to_owned());
            make_reply(SKIPPED, "question skipped")
        })
    }

    /// Sets each queued `select` question whose value is not a valid choice to its first choice,
    /// like debconf's `noninteractive` frontend.
    fn apply_default_choices(&mut self) -> Reply {
        for name in std::mem::take(&mut self.put) {
            let template = self.questions.get(&name).map(|found| &found.template);
            let Some(template) = template.and_then(|name| self.templates.get(name)) else {
                continue;
            };
            if template.field("type") != Some("select") {
                continue;
            }
            let choices = self.expand_variables(&name, template.field("choices").unwrap_or(""));
            let choices: Vec<&str> = choices.split(',').map(str::trim).collect();
            let known = self
                .value(&name)
                .is_some_and(|value| choices.contains(&value));
            if let (false, Some(question)) = (known, self.questions.get_mut(&name)) {
                question.value = choices.first().map(|&first| first.to_owned());
            }
        }
        make_reply(DONE, "ok")
    }

    fn get_field(&self, name: &str, field: &str) -> Reply {
        let question = self.questions.get(name);
        if let ("value", Some(value)) = (field, self.value(name)) {
            return make_reply(DONE, value);
        }
        let template = question.and_then(|question| self.templates.get(&question.template));
        // `choices-c` is the untranslated form of `choices`.
        let plain = field.trim_suffix("-c");
        let found = template.and_then(|template| template.field(field).or(template.field(plain)));
        match found {
            Some(text) => make_reply(DONE, &self.expand_variables(name, text)),
            None => make_reply(BAD_PARAMETERS, &format!("{field} does not exist")),
        }
    }

    /// Expands the question's `${variables}` in `text`.
    fn expand_variables(&self, name: &str, text: &str) -> String {
        let mut text = text.to_owned();
        let question = self.questions.get(name);
        for (variable, value) in question.iter().flat_map(|found| &found.variables) {
            text = text.replace(&format!("${{{variable}}}"), value);
        }
        text
    }
}

fn make_reply(code: u8, text: &str) -> Reply {
    Reply {
        code,
        text: text.to_owned(),
    }
}

/// Splits off the first word and skips the whitespace after it.
fn split_first_word(line: &str) -> (&str, &str) {
    let line = line.trim_start();
    match line.split_once([' ', '\t', '\n']) {
        Some((first, rest)) => (first, rest.trim_start_matches([' ', '\t'])),
        None => (line, ""),
    }
}
