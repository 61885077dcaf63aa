//! The sed interpreter.

use super::program::{
    LineAddress, ReplacementPiece, SedAction, SedCommand, SedScript, Substitution,
};
use crate::{CommandStatus, InterpretError, Invocation, decode, encode};
use fancy_regex::Regex;

/// Settings that apply to the whole run.
#[derive(Clone, Copy, Debug)]
pub(super) struct SedSettings {
    pub(super) quiet: bool,
    pub(super) end: char,
}

/// The state of a running sed script.
pub(super) struct SedInterpreter<'p> {
    program: &'p SedScript,
    settings: SedSettings,
    lines: Vec<&'p str>,
    /// Whether the last line ends with a newline.
    ends_complete: bool,
    /// The number of lines read so far.
    number: usize,
    pattern: String,
    hold: String,
    output: String,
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
    pub(super) fn new(program: &'p SedScript, settings: SedSettings, inputs: &'p [String]) -> Self {
        let mut lines = Vec::new();
        let mut ends_complete = true;
        for input in inputs.iter().filter(|input| !input.is_empty()) {
            ends_complete = input.ends_with(settings.end);
            let text = input.strip_suffix(settings.end).unwrap_or(input);
            lines.extend(text.split(settings.end));
        }
        Self {
            program,
            settings,
            lines,
            ends_complete,
            number: 0,
            pattern: String::new(),
            hold: String::new(),
            output: String::new(),
            appended: None,
            substituted: false,
            ranges: vec![RangeState::Outside; program.commands.len()],
            last_regex: None,
        }
    }

    pub(super) fn take_output(&mut self) -> String {
        std::mem::take(&mut self.output)
    }

    /// Runs the script over all input. Returns the exit status if `q` stopped it.
    pub(super) fn run(
        &mut self,
        call: &mut Invocation<'_>,
    ) -> Result<Option<CommandStatus>, InterpretError> {
        let mut restart = false;
        loop {
            if !restart {
                let Some(line) = self.next_line() else {
                    return Ok(None);
                };
                line.clone_into(&mut self.pattern);
            }
            self.substituted = false;
            let end = self.run_cycle(call)?;
            restart = matches!(end, CycleOutcome::Restart);
            let print = match end {
                CycleOutcome::Normal | CycleOutcome::Quit(_, true) => !self.settings.quiet,
                _ => false,
            };
            if print {
                let pattern = std::mem::take(&mut self.pattern);
                self.write_line(&pattern);
                self.pattern = pattern;
            }
            self.flush_appended();
            if let CycleOutcome::Quit(code, _) = end {
                return Ok(Some(CommandStatus(code)));
            }
            call.charge(self.pattern.len())?;
        }
    }

    fn next_line(&mut self) -> Option<&'p str> {
        let line = self.lines.get(self.number)?;
        self.number += 1;
        Some(line)
    }

    fn is_last(&self) -> bool {
        self.number >= self.lines.len()
    }

    /// Writes a line. If the input lacks a final newline, so does the output.
    fn write_line(&mut self, text: &str) {
        self.output.push_str(text);
        if !self.is_last() || self.ends_complete {
            self.output.push(self.settings.end);
        }
    }

    fn queue_text(&mut self, text: &str) {
        self.appended.get_or_insert_default().push_str(text);
    }

    fn flush_appended(&mut self) {
        let Some(text) = self.appended.take() else {
            return;
        };
        if !self.output.is_empty() && !self.output.ends_with(self.settings.end) {
            self.output.push(self.settings.end);
        }
        self.output.push_str(&text);
    }

    fn run_cycle(&mut self, call: &mut Invocation<'_>) -> Result<CycleOutcome, InterpretError> {
        let program = self.program;
        let mut at = 0;
        while let Some(command) = program.commands.get(at) {
            call.step(1)?;
            let applies = self.is_selected(at, command) != command.negated;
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
                SedAction::Insert(text) => self.output.push_str(text),
                SedAction::Change(text) => {
                    // A range is replaced once, at its end.
                    if command.second.is_none()
                        || command.negated
                        || self.ranges[at - 1] == RangeState::Outside
                    {
                        self.output.push_str(text);
                    }
                    return Ok(CycleOutcome::Deleted);
                }
                SedAction::Branch(label) => match self.find_jump_target(call, label.as_deref())? {
                    Some(target) => at = target,
                    None => return Ok(CycleOutcome::Normal),
                },
                SedAction::BranchIf(label) => {
                    if std::mem::take(&mut self.substituted) {
                        match self.find_jump_target(call, label.as_deref())? {
                            Some(target) => at = target,
                            None => return Ok(CycleOutcome::Normal),
                        }
                    }
                }
                SedAction::BranchUnless(label) => {
                    if !std::mem::take(&mut self.substituted) {
                        match self.find_jump_target(call, label.as_deref())? {
                            Some(target) => at = target,
                            None => return Ok(CycleOutcome::Normal),
                        }
                    }
                }
                SedAction::Delete => return Ok(CycleOutcome::Deleted),
                SedAction::DeleteFirst => match self.pattern.find('\n') {
                    Some(newline) => {
                        self.pattern.drain(..=newline);
                        return Ok(CycleOutcome::Restart);
                    }
                    None => return Ok(CycleOutcome::Deleted),
                },
                SedAction::GetHold => self.hold.clone_into(&mut self.pattern),
                SedAction::AddHold => {
                    self.pattern.push('\n');
                    self.pattern.push_str(&self.hold);
                }
                SedAction::Hold => self.pattern.clone_into(&mut self.hold),
                SedAction::HoldMore => {
                    self.hold.push('\n');
                    self.hold.push_str(&self.pattern);
                }
                SedAction::Exchange => std::mem::swap(&mut self.hold, &mut self.pattern),
                SedAction::Next => {
                    if self.is_last() {
                        return Ok(CycleOutcome::Quit(0, true));
                    }
                    if !self.settings.quiet {
                        let pattern = std::mem::take(&mut self.pattern);
                        self.write_line(&pattern);
                    }
                    self.flush_appended();
                    let line = self.next_line().unwrap_or_default();
                    line.clone_into(&mut self.pattern);
                }
                SedAction::NextMore => {
                    if self.is_last() {
                        return Ok(CycleOutcome::Quit(0, true));
                    }
                    self.flush_appended();
                    let line = self.next_line().unwrap_or_default();
                    self.pattern.push('\n');
                    self.pattern.push_str(line);
                }
                SedAction::Print => {
                    let pattern = std::mem::take(&mut self.pattern);
                    self.output.push_str(&pattern);
                    self.output.push(self.settings.end);
                    self.pattern = pattern;
                }
                SedAction::PrintFirst => {
                    let first = self.pattern.split('\n').next().unwrap_or_default();
                    self.output.push_str(first);
                    self.output.push(self.settings.end);
                }
                SedAction::LineNumber => {
                    let number = self.number;
                    self.output.push_str(&format!("{number}\n"));
                }
                SedAction::Quit(code) => return Ok(CycleOutcome::Quit(*code, true)),
                SedAction::QuitSilently(code) => return Ok(CycleOutcome::Quit(*code, false)),
                SedAction::Read(file) => {
                    if let Ok(content) = call.read(file)? {
                        self.queue_text(&decode(&content));
                    }
                }
                SedAction::Write(file) => {
                    let line = format!("{}\n", self.pattern);
                    append_to_file(call, file, &line)?;
                }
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

    fn find_jump_target(
        &self,
        call: &Invocation<'_>,
        label: Option<&str>,
    ) -> Result<Option<usize>, InterpretError> {
        let Some(label) = label else {
            return Ok(None);
        };
        match self.program.labels.get(label) {
            Some(target) => Ok(Some(*target)),
            None => Err(call.unknown_argument(&format!("can't find label for jump to `{label}'"))),
        }
    }

    fn is_selected(&mut self, index: usize, command: &SedCommand) -> bool {
        let Some(first) = &command.first else {
            return true;
        };
        let Some(second) = &command.second else {
            return self.matches_address(first);
        };
        match self.ranges[index] {
            RangeState::Outside => {
                // `0,/re/` starts before the first line.
                let zero = matches!(first, LineAddress::Line(0)) && self.number == 1;
                if !zero && !self.matches_address(first) {
                    return false;
                }
                let next = match second {
                    LineAddress::Line(number) if *number <= self.number => RangeState::Outside,
                    LineAddress::Line(number) => RangeState::UpTo(*number),
                    LineAddress::Plus(0) => RangeState::Outside,
                    LineAddress::Plus(count) => RangeState::UpTo(self.number + count),
                    LineAddress::Multiple(0) => RangeState::Outside,
                    LineAddress::Multiple(step) if self.number.is_multiple_of(*step) => {
                        RangeState::Outside
                    }
                    LineAddress::Multiple(step) => {
                        RangeState::UpTo(self.number.next_multiple_of(*step))
                    }
                    LineAddress::Regex(_) if zero && self.matches_address(second) => {
                        RangeState::Outside
                    }
                    LineAddress::Last if self.is_last() => RangeState::Outside,
                    _ => RangeState::Inside,
                };
                self.ranges[index] = next;
                true
            }
            RangeState::UpTo(number) => {
                if self.number >= number {
                    self.ranges[index] = RangeState::Outside;
                }
                // If lines were skipped, the end of the range may already have passed.
                self.number <= number
            }
            RangeState::Inside => {
                if self.matches_address(second) {
                    self.ranges[index] = RangeState::Outside;
                }
                true
            }
        }
    }

    fn matches_address(&mut self, address: &LineAddress) -> bool {
        match address {
            LineAddress::Line(number) => self.number == *number,
            LineAddress::Last => self.is_last(),
            LineAddress::Step(first, 0) => self.number == *first,
            LineAddress::Step(first, step) => {
                self.number >= *first && (self.number - first).is_multiple_of(*step)
            }
            LineAddress::Plus(_) | LineAddress::Multiple(_) => false,
            LineAddress::Regex(regex) => {
                if regex.is_some() {
                    self.last_regex.clone_from(regex);
                }
                let regex = self.last_regex.as_ref();
                regex.is_some_and(|regex| regex.is_match(&self.pattern).unwrap_or(false))
            }
        }
    }

    fn substitute(
        &mut self,
        call: &mut Invocation<'_>,
        substitution: &Substitution,
    ) -> Result<(), InterpretError> {
        if substitution.regex.is_some() {
            self.last_regex.clone_from(&substitution.regex);
        }
        let Some(regex) = self.last_regex.clone() else {
            return Err(call.unknown_argument("no previous regular expression"));
        };
        let mut result = String::new();
        let mut replaced = false;
        let mut count = 0;
        let mut copied = 0;
        let mut search = 0;
        while search <= self.pattern.len() {
            let Ok(Some(captures)) = regex.captures_from_pos(&self.pattern, search) else {
                break;
            };
            let Some(whole) = captures.get(0) else {
                break;
            };
            // Ignore an empty match directly after the previous match.
            let is_new = !(whole.as_str().is_empty() && whole.start() == copied && count > 0);
            if is_new {
                count += 1;
                if count >= substitution.number {
                    result.push_str(&self.pattern[copied..whole.start()]);
                    let groups = |group: usize| captures.get(group).map_or("", |it| it.as_str());
                    expand_replacement(&substitution.replacement, groups, &mut result);
                    copied = whole.end();
                    replaced = true;
                    if !substitution.global {
                        break;
                    }
                } else {
                    result.push_str(&self.pattern[copied..whole.end()]);
                    copied = whole.end();
                }
            }
            search = if whole.end() > whole.start() {
                whole.end()
            } else {
                self.pattern[whole.end()..]
                    .chars()
                    .next()
                    .map_or(self.pattern.len() + 1, |it| whole.end() + it.len_utf8())
            };
            call.step(1)?;
        }
        if !replaced {
            return Ok(());
        }
        result.push_str(&self.pattern[copied..]);
        call.charge(result.len())?;
        self.pattern = result;
        self.substituted = true;
        if substitution.print {
            self.output.push_str(&self.pattern);
            self.output.push(self.settings.end);
        }
        if let Some(file) = &substitution.write {
            let line = format!("{}\n", self.pattern);
            append_to_file(call, file, &line)?;
        }
        Ok(())
    }
}

fn expand_replacement<'g>(
    pieces: &[ReplacementPiece],
    group: impl Fn(usize) -> &'g str,
    to: &mut String,
) {
    // The persistent case conversion, and the one for the next character only.
    let (mut lasting, mut once) = (None, None);
    for piece in pieces {
        let text = match piece {
            ReplacementPiece::Text(text) => text.as_str(),
            ReplacementPiece::Group(number) => group(*number),
            ReplacementPiece::Case('E') => {
                lasting = None;
                continue;
            }
            ReplacementPiece::Case(case @ ('U' | 'L')) => {
                lasting = Some(*case);
                continue;
            }
            ReplacementPiece::Case(case) => {
                once = Some(*case);
                continue;
            }
        };
        for char in text.chars() {
            let case = once
                .take()
                .map(|case: char| case.to_ascii_uppercase())
                .or(lasting);
            match case {
                Some('U') => to.extend(char.to_uppercase()),
                Some('L') => to.extend(char.to_lowercase()),
                _ => to.push(char),
            }
        }
    }
}

/// Appends to the target file of a `w` command.
fn append_to_file(call: &mut Invocation<'_>, file: &str, text: &str) -> Result<(), InterpretError> {
    if file == "/dev/stdout" {
        return call.print(text);
    }
    let path = call.process.absolute(file);
    let mut content = call.world.files.read(&path).unwrap_or_default().to_vec();
    content.extend_from_slice(&encode(text));
    call.charge(content.len())?;
    let mode = 0o666 & !call.process.umask;
    if let Err(error) = call.world.files.write(&path, content, mode) {
        call.complain(format!("couldn't open file {file}: {error}"))?;
    }
    Ok(())
}
