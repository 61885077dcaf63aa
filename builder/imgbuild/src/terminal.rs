//! The only place that prints.
//!
//! Results go to standard output, everything about the work (progress, warnings, errors) to
//! standard error. On a terminal progress rewrites itself, elsewhere it is plain lines, with
//! `--quiet` warnings only, with `--json` one JSON object a line ([`crate::messages`]).
//!
//! A write error does not end the work. A closed pipe is ignored; a result that
//! did not arrive for another reason is an error at the end ([`Terminal::finish`]).

mod history;
mod lines;
mod progress;

pub(crate) use crate::capabilities::Color;
pub(crate) use history::DurationHistory;

use crate::capabilities::TerminalCapabilities;
use crate::failure::{self, PrintError};
use crate::invocation::CliInvocation;
use crate::messages::{Message, work};
use crate::timings;
use imgbuild_base::AnyError;
use imgbuild_base::event::{Event, Events, TimeSpan};
use indicatif::{MultiProgress, ProgressDrawTarget};
use lines::{shown, write_err, write_line};
use progress::ProgressDisplay;
use std::io::{self, BufRead as _, IsTerminal as _, Write as _};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use zeroize::Zeroizing;

/// How the run talks to the user.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Style {
    /// Nothing but results, warnings and errors.
    pub(crate) quiet: bool,
    pub(crate) json: bool,
    pub(crate) color: Color,
}

/// The terminal, as the commands use it.
#[derive(Clone)]
pub(crate) struct Terminal {
    style: Style,
    abilities: TerminalCapabilities,
    invocation: Arc<CliInvocation>,
    events: Events,
    ran: Arc<Mutex<Vec<TimeSpan>>>,
    store: Option<PathBuf>,
    bars: MultiProgress,
    /// Why standard output takes nothing any more.
    unwritten: Arc<OnceLock<io::Error>>,
}

impl Terminal {
    /// Sets up output in the given style. What it tells people to do follows from `invocation`;
    /// `store` remembers how long work takes.
    pub(crate) fn new(style: Style, invocation: CliInvocation, store: Option<PathBuf>) -> Self {
        let mut abilities = TerminalCapabilities::find(style.color);
        // Text in JSON is for programs.
        abilities.color &= !style.json;
        let live = abilities.live && !style.quiet && !style.json;
        let bars = MultiProgress::with_draw_target(if live {
            ProgressDrawTarget::stderr_with_hz(10)
        } else {
            ProgressDrawTarget::hidden()
        });
        let invocation = Arc::new(invocation);
        let completed = invocation.clone();
        let events = if style.json {
            Events::new(move |event| json_event(event, style.quiet, &completed))
        } else {
            let history = match style.quiet {
                true => DurationHistory::default(),
                false => DurationHistory::of(store.clone()),
            };
            let progress = ProgressDisplay::new(bars.clone(), abilities.unicode, history);
            let (progress, bars) = (Mutex::new(progress), bars.clone());
            Events::new(move |event| {
                let text = match event {
                    Event::Warning(text) => warning(&completed.complete(&text), abilities.color),
                    _ if style.quiet => return,
                    Event::Note(text) => shown(completed.complete(&text)),
                    event => {
                        let mut progress = progress.lock().unwrap_or_else(PoisonError::into_inner);
                        return progress.show(event);
                    }
                };
                bars.suspend(|| write_err(&text));
            })
        };
        let ran = Arc::<Mutex<Vec<TimeSpan>>>::default();
        let steps = Arc::clone(&ran);
        let events = Events::new(move |event| match event {
            Event::Ran(span) => {
                let mut steps = steps.lock().unwrap_or_else(PoisonError::into_inner);
                steps.push(span);
            }
            event => events.send(event),
        });
        Self {
            style,
            abilities,
            invocation,
            events,
            ran,
            store,
            bars,
            unwritten: Arc::default(),
        }
    }

    pub(crate) fn events(&self) -> Events {
        self.events.clone()
    }

    /// The steps that ran until now.
    pub(crate) fn ran(&self) -> Vec<TimeSpan> {
        let steps = self.ran.lock().unwrap_or_else(PoisonError::into_inner);
        steps.clone()
    }

    /// How long work took in earlier runs, as the store remembers it.
    pub(crate) fn history(&self) -> DurationHistory {
        DurationHistory::of(self.store.clone())
    }

    /// What this run was called with, for the commands that follow from it.
    pub(crate) fn invocation(&self) -> &CliInvocation {
        &self.invocation
    }

    /// Where a live display may draw; nothing when output is not a terminal.
    pub(crate) fn live_bars(&self) -> Option<&MultiProgress> {
        (!self.bars.is_hidden()).then_some(&self.bars)
    }

    /// Prints a result for people; nothing in JSON mode.
    pub(crate) fn result(&self, text: &str) {
        if !self.style.json {
            self.bars.suspend(|| self.write_out(text));
        }
    }

    /// Prints a closing summary: words about a result that is elsewhere. `--quiet` leaves it out,
    /// and nothing is lost when it cannot be written. Commands in it are completed.
    pub(crate) fn summary(&self, text: &str) {
        if !self.style.quiet && !self.style.json {
            let text = self.invocation.complete(text);
            self.bars.suspend(|| {
                if let Err(error) = write_line(io::stdout().lock(), &text)
                    && error.kind() == io::ErrorKind::BrokenPipe
                {
                    let _ = self.unwritten.set(error);
                }
            });
        }
    }

    /// Prints a result for programs; nothing outside JSON mode.
    pub(crate) fn message(&self, message: &Message) {
        if self.style.json {
            self.write_out(&json_line(message));
        }
    }

    fn write_out(&self, text: &str) {
        if self.unwritten.get().is_none()
            && let Err(error) = write_line(io::stdout().lock(), text)
        {
            // The first error is the one to tell.
            let _ = self.unwritten.set(error);
        }
    }

    /// Whether standard output has been closed, as by `| head -1`.
    pub(crate) fn is_unread(&self) -> bool {
        let closed = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
        self.unwritten.get().is_some_and(closed)
    }

    /// Ends a command that did its work: remembers how long steps took, and says whether all results
    /// arrived, unless the reader closed the pipe.
    pub(crate) fn finish(&self) -> Result<(), PrintError> {
        let ran = self.ran();
        if !ran.is_empty() {
            self.history().remember_steps(&timings::by_kind(&ran));
        }
        match self.unwritten.get() {
            Some(error) if !self.is_unread() => Err(PrintError::Unwritten(io::Error::new(
                error.kind(),
                error.to_string(),
            ))),
            _ => Ok(()),
        }
    }

    /// Whether prompts are possible: input and output are a terminal, and no
    /// program reads along.
    pub(crate) fn can_ask(&self) -> bool {
        !self.style.json && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// Asks, and returns the answer without the blanks around it; `None` when no answer can come
    /// any more. Only where [`Terminal::can_ask`].
    pub(crate) fn ask(&self, question: &str) -> io::Result<Option<String>> {
        self.bars.suspend(|| {
            let mut stderr = io::stderr().lock();
            stderr.write_all(question.as_bytes())?;
            stderr.flush()
        })?;
        let mut answer = String::new();
        let read = io::stdin().lock().read_line(&mut answer)?;
        Ok((read > 0).then(|| answer.trim().to_owned()))
    }

    /// Says what is wrong with an answer.
    pub(crate) fn report(&self, text: &str) {
        self.bars.suspend(|| write_err(text));
    }

    /// Prints why the command failed: for people on standard error, for programs as the last
    /// line of standard output.
    pub(crate) fn error(&self, error: &AnyError) {
        if self.style.json {
            self.message(&Message::Error(failure::message(error, &self.invocation)));
        } else {
            let text = failure::render(error, self.abilities, &self.invocation);
            self.bars.suspend(|| write_err(&text));
        }
    }
}

/// Where passphrases are looked for before the user is asked.
pub(crate) const PASSPHRASE: &str = "IMGBUILD_SECRET_PASSPHRASE";

/// The passphrase of a secret or of the key that opens it: from the environment, or typed on the
/// terminal, where it is not shown.
pub(crate) fn ask_passphrase(what: &str) -> Option<Zeroizing<String>> {
    if let Ok(text) = std::env::var(PASSPHRASE) {
        return Some(Zeroizing::new(text));
    }
    if !std::io::stdin().is_terminal() {
        return None;
    }
    let answer = rpassword::prompt_password(format!("Passphrase of {what}: "));
    answer.ok().map(Zeroizing::new)
}

/// The line of a message. One that JSON cannot hold (a path that is not Unicode) becomes an
/// error, so that the reader is not left without a word.
fn json_line(message: &Message) -> String {
    message.line().unwrap_or_else(|error| {
        let failed = failure::plain(&AnyError::from(PrintError::Message(error)));
        Message::Error(failed).line().unwrap_or_default()
    })
}

fn json_event(event: Event, quiet: bool, invocation: &CliInvocation) {
    let event = match event {
        Event::Warning(text) => Event::Warning(invocation.complete(&text)),
        _ if quiet => return,
        Event::Note(text) => Event::Note(invocation.complete(&text)),
        event => event,
    };
    if let Some(event) = work::Event::of(event) {
        write_err(&json_line(&Message::Event(event)));
    }
}

fn warning(text: &str, color: bool) -> String {
    let text = shown(text);
    if color {
        format!("\u{1b}[1;33mwarning:\u{1b}[0m {text}")
    } else {
        format!("warning: {text}")
    }
}

/// Lays rows out in columns, the last one ragged.
pub(crate) fn table(head: &[&str], rows: &[Vec<String>]) -> String {
    let mut widths: Vec<usize> = head.iter().map(|cell| cell.chars().count()).collect();
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    let line = |cells: &mut dyn Iterator<Item = &str>| {
        let padded: Vec<String> = cells
            .zip(&widths)
            .map(|(cell, width)| format!("{cell:<width$}"))
            .collect();
        padded.join("  ").trim_end().to_owned()
    };
    let mut lines = vec![line(&mut head.iter().copied())];
    lines.extend(
        rows.iter()
            .map(|row| line(&mut row.iter().map(String::as_str))),
    );
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::table;

    #[test]
    fn columns_line_up() {
        let rows = vec![vec!["e1".to_owned(), "12 MiB".to_owned()]];
        assert_eq!(table(&["node", "size"], &rows), "node  size\ne1    12 MiB");
    }
}
