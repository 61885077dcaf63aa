//! The sed interpreter.

use super::program::{LineAddress, SedAction, SedCommand, SedScript, Substitution};
use super::replacement::expand_replacement;
use crate::utilities::regexes::{Regex, RegexMatch};
use crate::{CommandStatus, InterpretError, Invocation, decode, encode};

/// Settings that apply to the whole run.
#[derive(Clone, Copy, Debug)]
pub(super) struct SedSettings {
    pub(super) quiet: bool,
    pub(super) is_in_place: bool,
    pub(super) end: char,
}

/// The state of a running sed script.
pub(super) struct SedInterpreter<'p> {
    program: &'p SedScript,
    settings: SedSettings,
    /// Each with its line break, if it has one.
    lines: Vec<&'p str>,
    /// The number of lines read so far.
    number: usize,
    pattern: String,
    hold: String,
    /// Whether the pattern space and the hold space come from lines with a line break.
    has_end: [bool; 2],
    output: String,
    /// Whether the last line of the output lacks its line break, which it gets if more follows.
    owes_end: bool,
    /// Text queued by `a` and `r` for the end of the cycle. Even empty text terminates the current
    /// line.
    appended: Option<String>,
    substituted: bool,
    /// The range state of each two-address command.
    ranges: Vec<RangeState>,
    last_regex: Option<Regex>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RangeState {
    Outside,
    /// It has ended. If it starts at a line number, it cannot start again.
    Closed,
    /// Active until a line matches the second address.
    Inside,
    /// Active up to and including the given line number.
    UpTo(usize),
}

enum CycleOutcome {
    /// Print the pattern space, unless `-n` was given.
    Normal,
    Deleted,
    /// Start the next cycle with the remaining pattern space.
    Restart,
    /// Quit with the given status. The flag is whether to print the pattern space first.
    Quit(u8, bool),
}

impl<'p> SedInterpreter<'p> {
    pub(super) fn new(program: &'p SedScript, settings: SedSettings) -> Self {
        Self {
            program,
            settings,
            lines: Vec::new(),
            number: 0,
            pattern: String::new(),
            hold: String::new(),
            has_end: [true; 2],
            output: String::new(),
            owes_end: false,
            appended: None,
            substituted: false,
            ranges: Vec::new(),
            last_regex: None,
        }
    }

    pub(super) fn take_output(&mut self) -> String {
        std::mem::take(&mut self.output)
    }

    /// Runs the script over files that count as one. Returns the exit status if `q` stopped it.
    pub(super) fn run(
        &mut self,
        call: &mut Invocation<'_>,
        inputs: &'p [String],
    ) -> Result<Option<CommandStatus>, InterpretError> {
        let end = self.settings.end;
        self.lines = inputs
            .iter()
            .flat_map(|input| input.split_inclusive(end))
            .collect();
        self.ranges = vec![RangeState::Outside; self.program.commands.len()];
        self.number = 0;
        self.hold.clear();
        let mut outcome = CycleOutcome::Normal;
        loop {
            if !matches!(outcome, CycleOutcome::Restart) {
                self.flush_appended();
                self.pattern.clear();
                if !self.read_line() {
                    return Ok(None);
                }
            }
            outcome = self.run_cycle(call)?;
            if matches!(outcome, CycleOutcome::Normal | CycleOutcome::Quit(_, true))
                && !self.settings.quiet
            {
                self.print_pattern();
            }
            if let CycleOutcome::Quit(code, prints) = outcome {
                if prints {
                    self.queue_text("");
                    self.flush_appended();
                }
                return Ok(Some(CommandStatus(code)));
            }
            call.charge(self.pattern.len())?;
        }
    }

    /// Appends the next line to the pattern space, if there is one.
    fn read_line(&mut self) -> bool {
        let Some(line) = self.lines.get(self.number) else {
            return false;
        };
        let text = line.strip_suffix(self.settings.end);
        self.pattern.push_str(text.unwrap_or(line));
        self.has_end[0] = text.is_some();
        self.number += 1;
        self.substituted = false;
        true
    }

    fn is_last(&self) -> bool {
        self.number >= self.lines.len()
    }

    fn write(&mut self, text: &str) {
        if std::mem::take(&mut self.owes_end) {
            self.output.push(self.settings.end);
        }
        self.output.push_str(text);
    }

    fn write_line(&mut self, text: &str, has_end: bool) {
        self.write(text);
        self.output.extend(has_end.then_some(self.settings.end));
        self.owes_end = !has_end;
    }

    fn print_pattern(&mut self) {
        self.write_line(&self.pattern.clone(), self.has_end[0]);
    }

    /// Prints the text of `i` or `c`.
    fn print_text(&mut self, text: &str) {
        if let Some(text) = text.strip_suffix('\n') {
            self.write_line(text, true);
        }
    }

    fn queue_text(&mut self, text: &str) {
        self.appended.get_or_insert_default().push_str(text);
    }

    fn flush_appended(&mut self) {
        if let Some(text) = self.appended.take() {
            self.write(&text);
        }
    }

    /// Runs `w`.
    fn write_to(&mut self, call: &mut Invocation<'_>, file: &str) -> Result<(), InterpretError> {
        let end = self.has_end[0].then_some(self.settings.end);
        let line: String = self.pattern.chars().chain(end).collect();
        match file {
            "/dev/stdout" if self.settings.is_in_place => call.print(&line),
            "/dev/stdout" => {
                self.output.push_str(&line);
                Ok(())
            }
            "/dev/stderr" => call.complain(&self.pattern),
            _ => {
                let before = call
                    .world
                    .files
                    .read(&call.process.absolute(file))
                    .unwrap_or_default();
                let is_open = before
                    .last()
                    .is_some_and(|byte| char::from(*byte) != self.settings.end);
                let gap = String::from_iter(is_open.then_some(self.settings.end));
                write_file(call, file, [&before[..], &encode(&(gap + &line))].concat())
            }
        }
    }

    fn run_cycle(&mut self, call: &mut Invocation<'_>) -> Result<CycleOutcome, InterpretError> {
        let (program, end) = (self.program, self.settings.end);
        let find = |label: &Option<String>| {
            let target = label.as_ref().and_then(|label| program.labels.get(label));
            target.copied().unwrap_or(program.commands.len())
        };
        let mut at = 0;
        while let Some(command) = program.commands.get(at) {
            call.step(1)?;
            let applies = self.is_selected(call, at, command)? != command.negated;
            if !applies {
                at = match command.action {
                    SedAction::Block(end) => end + 1,
                    _ => at + 1,
                };
                continue;
            }
            at += 1;
            match &command.action {
                SedAction::Block(_) | SedAction::BlockEnd | SedAction::Nothing => {}
                SedAction::Append(text) => self.queue_text(text),
                SedAction::Insert(text) => self.print_text(text),
                SedAction::Change(text) => {
                    // A range is replaced once, at its end.
                    if matches!(
                        self.ranges[at - 1],
                        RangeState::Outside | RangeState::Closed
                    ) {
                        self.print_text(text);
                    }
                    return Ok(CycleOutcome::Deleted);
                }
                SedAction::Branch(label) => at = find(label),
                SedAction::BranchIf(label) | SedAction::BranchUnless(label) => {
                    if std::mem::take(&mut self.substituted)
                        == matches!(command.action, SedAction::BranchIf(_))
                    {
                        at = find(label);
                    }
                }
                SedAction::Delete => return Ok(CycleOutcome::Deleted),
                SedAction::DeleteFirst => {
                    let Some(first) = self.pattern.find(end) else {
                        return Ok(CycleOutcome::Deleted);
                    };
                    self.pattern.drain(..=first);
                    return Ok(CycleOutcome::Restart);
                }
                SedAction::GetHold => {
                    (self.pattern, self.has_end[0]) = (self.hold.clone(), self.has_end[1])
                }
                SedAction::Hold => {
                    (self.hold, self.has_end[1]) = (self.pattern.clone(), self.has_end[0])
                }
                SedAction::AddHold => {
                    self.pattern
                        .extend([end].into_iter().chain(self.hold.chars()));
                    self.has_end[0] = self.has_end[1];
                }
                SedAction::HoldMore => {
                    self.hold
                        .extend([end].into_iter().chain(self.pattern.chars()));
                    self.has_end[1] = self.has_end[0];
                }
                SedAction::Exchange => {
                    std::mem::swap(&mut self.hold, &mut self.pattern);
                    self.has_end.reverse();
                }
                SedAction::Next | SedAction::NextMore if self.is_last() => {
                    return Ok(CycleOutcome::Normal);
                }
                SedAction::Next => {
                    if !self.settings.quiet {
                        self.print_pattern();
                    }
                    self.flush_appended();
                    self.pattern.clear();
                    self.read_line();
                }
                SedAction::NextMore => {
                    self.flush_appended();
                    self.pattern.push(end);
                    self.read_line();
                }
                SedAction::Print => self.print_pattern(),
                SedAction::PrintFirst => match self.pattern.clone().split_once(end) {
                    Some((first, _)) => self.write_line(first, true),
                    None => self.print_pattern(),
                },
                SedAction::LineNumber => self.write_line(&self.number.to_string(), true),
                SedAction::Quit(code) => return Ok(CycleOutcome::Quit(*code, true)),
                SedAction::QuitSilently(code) => return Ok(CycleOutcome::Quit(*code, false)),
                SedAction::Read(file) => {
                    self.queue_text(&decode(&call.read(file)?.unwrap_or_default()))
                }
                SedAction::Write(file) => self.write_to(call, file)?,
                SedAction::Substitute(substitution) => self.substitute(call, substitution)?,
                SedAction::Transliterate(pairs) => {
                    let change = |char: char| {
                        pairs
                            .iter()
                            .find(|(from, _)| *from == char)
                            .map_or(char, |(_, to)| *to)
                    };
                    self.pattern = self.pattern.chars().map(change).collect();
                }
            }
        }
        Ok(CycleOutcome::Normal)
    }

    fn is_selected(
        &mut self,
        call: &Invocation<'_>,
        index: usize,
        command: &SedCommand,
    ) -> Result<bool, InterpretError> {
        let Some(first) = &command.first else {
            return Ok(true);
        };
        let Some(second) = &command.second else {
            return self.matches_address(call, first);
        };
        let (state, number) = (self.ranges[index], self.number);
        let is_from_zero = state == RangeState::Outside && matches!(first, LineAddress::Line(0));
        let (is_selected, next) = match (state, first) {
            _ if is_from_zero => (true, self.find_end(call, second)?),
            (RangeState::Inside, _) => (true, self.find_end(call, second)?),
            (RangeState::UpTo(last), _) if number < last => (true, state),
            // Skipped lines may have passed the end.
            (RangeState::UpTo(last), _) => {
                let is_fixed = matches!(second, LineAddress::Line(_));
                (number == last || !is_fixed, RangeState::Closed)
            }
            (_, LineAddress::Line(start)) if state == RangeState::Closed || number < *start => {
                (false, state)
            }
            (_, LineAddress::Line(_)) => self.start_range(call, first, second)?,
            _ if self.matches_address(call, first)? => self.start_range(call, first, second)?,
            _ => (false, state),
        };
        self.ranges[index] = next;
        Ok(is_selected)
    }

    fn start_range(
        &mut self,
        call: &Invocation<'_>,
        first: &LineAddress,
        second: &LineAddress,
    ) -> Result<(bool, RangeState), InterpretError> {
        let number = self.number;
        let up_to = |last| {
            if last > number {
                RangeState::UpTo(last)
            } else {
                RangeState::Closed
            }
        };
        Ok(match second {
            LineAddress::Line(last) => (
                number <= *last || self.matches_address(call, first)?,
                up_to(*last),
            ),
            LineAddress::Plus(count) => (true, up_to(number + count)),
            LineAddress::Multiple(0) => (true, RangeState::Closed),
            LineAddress::Multiple(step) => (true, up_to(number + step - number % step)),
            LineAddress::Regex(_) => (true, RangeState::Inside),
            LineAddress::Last | LineAddress::Step(..) => (true, self.find_end(call, second)?),
        })
    }

    fn find_end(
        &mut self,
        call: &Invocation<'_>,
        second: &LineAddress,
    ) -> Result<RangeState, InterpretError> {
        Ok(if self.matches_address(call, second)? {
            RangeState::Closed
        } else {
            RangeState::Inside
        })
    }

    fn matches_address(
        &mut self,
        call: &Invocation<'_>,
        address: &LineAddress,
    ) -> Result<bool, InterpretError> {
        Ok(match address {
            LineAddress::Line(number) | LineAddress::Step(number, 0) => self.number == *number,
            LineAddress::Last => self.is_last(),
            LineAddress::Step(first, step) => {
                self.number >= *first && (self.number - first).is_multiple_of(*step)
            }
            LineAddress::Plus(_) | LineAddress::Multiple(_) => false,
            LineAddress::Regex(regex) => self
                .choose_regex(call, regex.as_ref())?
                .is_match(&self.pattern),
        })
    }

    /// An empty regex stands for the last one that was used.
    fn choose_regex(
        &mut self,
        call: &Invocation<'_>,
        regex: Option<&Regex>,
    ) -> Result<Regex, InterpretError> {
        self.last_regex = regex.cloned().or(self.last_regex.take());
        self.last_regex
            .clone()
            .ok_or_else(|| call.unknown_argument("no previous regular expression"))
    }

    fn substitute(
        &mut self,
        call: &mut Invocation<'_>,
        substitution: &Substitution,
    ) -> Result<(), InterpretError> {
        let regex = self.choose_regex(call, substitution.regex.as_ref())?;
        let (mut result, mut copied) = (String::new(), None);
        // GNU sed would then search on in the middle of that character.
        let splits_character = |found: RegexMatch| {
            found.range().is_empty()
                && self.pattern[found.range().end..].starts_with(|c: char| !c.is_ascii())
        };
        let is_repeated = substitution.global || substitution.number > 1;
        if is_repeated
            && !self.pattern.is_ascii()
            && regex.find_all(&self.pattern).any(splits_character)
        {
            return Err(call.unknown_argument("an empty match before a character of several bytes"));
        }
        let matches = regex.find_all(&self.pattern).skip(substitution.number - 1);
        for found in matches.take(if substitution.global { usize::MAX } else { 1 }) {
            call.step(1)?;
            result.push_str(&self.pattern[copied.unwrap_or(0)..found.range().start]);
            let group = |index| found.group(index, &self.pattern);
            expand_replacement(&substitution.replacement, group, &mut result);
            copied = Some(found.range().end);
        }
        let Some(copied) = copied else {
            return Ok(());
        };
        result.push_str(&self.pattern[copied..]);
        call.charge(result.len())?;
        self.pattern = result;
        self.substituted = true;
        if substitution.print {
            self.print_pattern();
        }
        substitution
            .write
            .as_ref()
            .map_or(Ok(()), |file| self.write_to(call, file))
    }
}

/// Empties the files of all `w` commands, as sed does before it reads any input.
pub(super) fn create_output_files(
    call: &mut Invocation<'_>,
    script: &SedScript,
) -> Result<(), InterpretError> {
    let files = script
        .commands
        .iter()
        .filter_map(|command| match &command.action {
            SedAction::Write(file) => Some(file),
            SedAction::Substitute(substitution) => substitution.write.as_ref(),
            _ => None,
        });
    (files.filter(|file| !file.starts_with("/dev/")))
        .try_for_each(|file| write_file(call, file, Vec::new()))
}

fn write_file(
    call: &mut Invocation<'_>,
    file: &str,
    content: Vec<u8>,
) -> Result<(), InterpretError> {
    call.charge(content.len())?;
    let (path, mode) = (call.process.absolute(file), 0o666 & !call.process.umask);
    let written = call.world.files.write(&path, content, mode);
    written.map_err(|error| call.impossible(format!("couldn't open file {file}: {error}")))
}
