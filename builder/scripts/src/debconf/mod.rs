//! Non-interactive debconf. Defaults come from templates and answers come from the recipe. Every
//! prompt is reported as skipped, as with debconf's `noninteractive` frontend.
//!
//! Scripts communicate with it through the debconf protocol (debconf-devel(7)).

mod protocol;
mod template;

use template::QuestionTemplate;
pub(crate) use template::QuestionTemplateError;

use std::collections::{BTreeMap, BTreeSet};

/// A protocol reply, consisting of a status code and a message. The codes are 0 for success, 10 to
/// 19 for invalid parameters, 20 to 29 for syntax errors and 30 for a skipped question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reply {
    pub(crate) code: u8,
    pub(crate) text: String,
}

/// The debconf database of templates and the questions created from them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Debconf {
    templates: BTreeMap<String, QuestionTemplate>,
    questions: BTreeMap<String, Question>,
    /// The names of all questions that have ever been registered.
    registered: BTreeSet<String>,
    /// Answers from the recipe, keyed by question name.
    answers: BTreeMap<String, String>,
    /// Questions queued since the last `GO`.
    put: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Question {
    template: String,
    value: Option<String>,
    flags: BTreeMap<String, bool>,
    variables: BTreeMap<String, String>,
}

impl Debconf {
    /// Creates an empty database preseeded with the recipe's answers, keyed by question name.
    pub(crate) fn new(answers: BTreeMap<String, String>) -> Self {
        Self {
            answers,
            ..Self::default()
        }
    }

    /// Loads a package's templates and registers a question of the same name for each.
    pub(crate) fn load_templates(&mut self, text: &str) -> Result<(), QuestionTemplateError> {
        for template in template::parse_templates(text)? {
            let name = template.name.clone();
            self.templates.insert(name.clone(), template);
            self.register_question(&name, &name);
        }
        Ok(())
    }

    /// Preseeds an answer, whether or not the question is registered yet.
    pub(crate) fn preseed_answer(&mut self, question: &str, value: &str) {
        self.answers.insert(question.to_owned(), value.to_owned());
        if let Some(known) = self.questions.get_mut(question) {
            known.value = Some(value.to_owned());
            known.flags.insert("seen".to_owned(), true);
        }
    }

    /// Creates a question from a template, unless the question already exists.
    fn register_question(&mut self, template: &str, name: &str) {
        self.registered.insert(name.to_owned());
        let answer = self.answers.get(name);
        self.questions.entry(name.to_owned()).or_insert_with(|| {
            let mut question = Question {
                template: template.to_owned(),
                value: answer.cloned(),
                ..Question::default()
            };
            question.flags.insert("seen".to_owned(), answer.is_some());
            question
        });
    }

    /// Returns the `questions` that were never registered, each with the registered questions of
    /// the same package. The package name is the part before the first `/` (debconf-devel(7)).
    pub(crate) fn find_unasked<'a>(
        &self,
        questions: impl Iterator<Item = &'a String>,
    ) -> BTreeMap<String, Vec<String>> {
        let package = |question: &str| question.split('/').next().map(str::to_owned);
        let of = |question: &str| {
            let known = self.registered.iter();
            known
                .filter(|known| package(known) == package(question))
                .cloned()
                .collect()
        };
        questions
            .filter(|question| !self.registered.contains(*question))
            .map(|question| (question.clone(), of(question)))
            .collect()
    }

    /// Returns a question's answer, falling back to its template's default.
    fn value(&self, name: &str) -> Option<&str> {
        let question = self.questions.get(name)?;
        let default = || self.templates.get(&question.template)?.field("default");
        Some(question.value.as_deref().or_else(default).unwrap_or(""))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEMPLATES: &str = "Template: a/host\nType: string\nDefault: localhost\nDescription: Host?\n Long\n .\n text ${what}.\n\n\
        Template: a/mode\nType: select\nChoices: one, two, ${more}\nDefault:\nDescription: Mode?\n";

    fn debconf(answers: &[(&str, &str)]) -> Debconf {
        let answers = answers
            .iter()
            .map(|&(name, value)| (name.to_owned(), value.to_owned()));
        let mut debconf = Debconf::new(answers.collect());
        debconf.load_templates(TEMPLATES).unwrap();
        debconf
    }

    fn ask(debconf: &mut Debconf, request: &str) -> (u8, String) {
        let Reply { code, text } = debconf.handle_request(request);
        (code, text)
    }

    #[test]
    fn defaults_and_answers() {
        let mut plain = debconf(&[]);
        assert_eq!(ask(&mut plain, "INPUT high a/host").0, 30);
        assert_eq!(ask(&mut plain, "GO").0, 0);
        assert_eq!(ask(&mut plain, "GET a/host"), (0, "localhost".to_owned()));
        assert_eq!(ask(&mut plain, "FGET a/host seen").1, "false");
        let mut answered = debconf(&[("a/host", "etcd-1")]);
        assert_eq!(ask(&mut answered, "GET a/host").1, "etcd-1");
        assert_eq!(ask(&mut answered, "FGET a/host seen").1, "true");
        assert_eq!(ask(&mut answered, "SET a/host  two words").0, 0);
        assert_eq!(ask(&mut answered, "GET a/host").1, "two words");
        assert_eq!(ask(&mut answered, "RESET a/host").0, 0);
        assert_eq!(ask(&mut answered, "GET a/host").1, "localhost");
        assert_eq!(ask(&mut answered, "GET b/none").0, 10);
        assert_eq!(ask(&mut answered, "WHAT").0, 20);
    }

    #[test]
    fn answers_to_unregistered_questions_are_reported() {
        let debconf = debconf(&[]);
        let answers = ["a/host".to_owned(), "a/hots".to_owned(), "b/x".to_owned()];
        let unasked = debconf.find_unasked(answers.iter());
        let names: Vec<&String> = unasked.keys().collect();
        assert_eq!(names, ["a/hots", "b/x"]);
        assert_eq!(unasked["a/hots"], ["a/host", "a/mode"]);
    }

    #[test]
    fn select_without_default_picks_first_choice() {
        let mut debconf = debconf(&[]);
        ask(&mut debconf, "SUBST a/mode more three, four");
        assert_eq!(
            ask(&mut debconf, "METAGET a/mode choices").1,
            "one, two, three, four"
        );
        assert_eq!(
            ask(&mut debconf, "METAGET a/mode choices-c").1,
            "one, two, three, four"
        );
        ask(&mut debconf, "INPUT medium a/mode");
        ask(&mut debconf, "GO");
        assert_eq!(ask(&mut debconf, "GET a/mode").1, "one");
    }

    #[test]
    fn register_creates_question_from_existing_template() {
        let mut debconf = debconf(&[]);
        assert_eq!(ask(&mut debconf, "REGISTER a/host a/second").0, 0);
        assert_eq!(ask(&mut debconf, "GET a/second").1, "localhost");
        assert_eq!(ask(&mut debconf, "UNREGISTER a/second").0, 0);
        assert_eq!(ask(&mut debconf, "GET a/second").0, 10);
    }
}
