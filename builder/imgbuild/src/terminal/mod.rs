//! Terminal output. No other module prints.
//!
//! Results go to standard output; progress, warnings and errors go to standard error. Progress is
//! redrawn in place on a terminal and printed as plain lines elsewhere. `--quiet` shows only
//! warnings, and `--json` prints one JSON object per line ([`crate::messages`]).
//!
//! Write errors do not abort the command. A closed pipe is ignored, and any other failure to write
//! a result is reported at the end ([`Terminal::finish`]).

mod history;
mod lines;
mod progress;

pub(crate) use crate::capabilities::ColorMode;
pub(crate) use history::DurationHistory;

use crate::capabilities::TerminalCapabilities;
use crate::failure::{self, PrintError};
use crate::invocation::CliInvocation;
use crate::messages::{Message, work};
use crate::timings;
use imgbuild_base::event::{Event, Events, TimeSpan};
use imgbuild_base::{AnyError, credentials};
use indicatif::{MultiProgress, ProgressDrawTarget};
use lines::{escape_untrusted, write_err, write_line};
use progress::ProgressDisplay;
use std::io::{self, BufRead as _, IsTerminal as _, Write as _};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use zeroize::Zeroizing;

/// The output style.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OutputStyle {
    /// Whether to print only results, warnings and errors.
    pub(crate) quiet: bool,
    pub(crate) json: bool,
    pub(crate) color: ColorMode,
}

/// The commands' interface to the terminal.
#[derive(Clone)]
pub(crate) struct Terminal {
    style: OutputStyle,
    abilities: TerminalCapabilities,
    invocation: Arc<CliInvocation>,
    events: Events,
    ran: Arc<Mutex<Vec<TimeSpan>>>,
    store: Option<PathBuf>,
    bars: MultiProgress,
    /// The first error from writing to standard output.
    unwritten: Arc<OnceLock<io::Error>>,
}

impl Terminal {
    /// Sets up output in the given style. Suggested commands are based on `invocation`, and task
    /// durations are recorded in `store`.
    pub(crate) fn new(
        style: OutputStyle,
        invocation: CliInvocation,
        store: Option<PathBuf>,
    ) -> Self {
        let mut abilities = TerminalCapabilities::detect(style.color);
        // JSON output must not contain colour codes.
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
            Events::new(move |event| print_json_event(event, style.quiet, &completed))
        } else {
            let history = if style.quiet {
                DurationHistory::default()
            } else {
                DurationHistory::load(store.clone())
            };
            let progress = ProgressDisplay::new(bars.clone(), abilities.unicode, history);
            let (progress, bars) = (Mutex::new(progress), bars.clone());
            Events::new(move |event| {
                let text = match event {
                    Event::Warning(text) => {
                        format_warning(&completed.expand_commands(&text), abilities.color)
                    }
                    _ if style.quiet => return,
                    Event::Note(text) => escape_untrusted(completed.expand_commands(&text)),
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
                steps.push(span.clone());
                drop(steps);
                events.send(Event::Ran(span));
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

    /// Returns the steps that have run so far.
    pub(crate) fn finished_steps(&self) -> Vec<TimeSpan> {
        let steps = self.ran.lock().unwrap_or_else(PoisonError::into_inner);
        steps.clone()
    }

    /// Returns the durations that earlier runs recorded in the store.
    pub(crate) fn history(&self) -> DurationHistory {
        DurationHistory::load(self.store.clone())
    }

    /// Returns this run's invocation, for building follow-up commands.
    pub(crate) fn invocation(&self) -> &CliInvocation {
        &self.invocation
    }

    /// Returns the target for live progress, or `None` if live output is disabled.
    pub(crate) fn live_bars(&self) -> Option<&MultiProgress> {
        (!self.bars.is_hidden()).then_some(&self.bars)
    }

    /// Prints a human-readable result. Does nothing in JSON mode.
    pub(crate) fn print_result(&self, text: &str) {
        if !self.style.json {
            self.bars.suspend(|| self.write_out(text));
        }
    }

    /// Whether [`Self::print_result`] writes to a terminal.
    pub(crate) fn shows_results(&self) -> bool {
        !self.style.json && io::stdout().is_terminal()
    }

    /// Prints a closing summary of a result that is stored elsewhere, expanding any suggested
    /// commands. `--quiet` suppresses it, and failing to write it is not an error.
    pub(crate) fn print_summary(&self, text: &str) {
        if !self.style.quiet && !self.style.json {
            let text = credentials::hide(&self.invocation.expand_commands(text));
            self.bars.suspend(|| {
                if let Err(error) = write_line(io::stdout().lock(), &text)
                    && error.kind() == io::ErrorKind::BrokenPipe
                {
                    let _ = self.unwritten.set(error);
                }
            });
        }
    }

    /// Prints a JSON message. Does nothing outside JSON mode.
    pub(crate) fn print_json(&self, message: &Message) {
        if self.style.json {
            self.write_out(&json_line(message));
        }
    }

    fn write_out(&self, text: &str) {
        if self.unwritten.get().is_none()
            && let Err(error) = write_line(io::stdout().lock(), text)
        {
            // Only the first error is reported.
            let _ = self.unwritten.set(error);
        }
    }

    /// Whether results are being discarded, because standard output is closed or cannot be written.
    pub(crate) fn has_stdout_failed(&self) -> bool {
        self.unwritten.get().is_some()
    }

    /// Whether standard output has been closed, for example by `| head -1`.
    pub(crate) fn is_stdout_closed(&self) -> bool {
        let closed = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
        self.unwritten.get().is_some_and(closed)
    }

    /// Finishes a successful command by recording the step durations. Fails if a result could not
    /// be written, unless the reader closed the pipe.
    pub(crate) fn finish(&self) -> Result<(), PrintError> {
        let ran = self.finished_steps();
        if !ran.is_empty() {
            self.history().record_steps(&timings::time_by_kind(&ran));
        }
        match self.unwritten.get() {
            Some(error) if !self.is_stdout_closed() => Err(PrintError::Unwritten(io::Error::new(
                error.kind(),
                error.to_string(),
            ))),
            _ => Ok(()),
        }
    }

    /// Whether prompting is possible: standard input and standard error are terminals, and `--json`
    /// is off.
    pub(crate) fn can_ask(&self) -> bool {
        !self.style.json && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// Prompts and returns the trimmed answer, or `None` at end of input. Call this only if
    /// [`Terminal::can_ask`].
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

    /// Prints the reason that an answer was rejected.
    pub(crate) fn print_rejection(&self, text: &str) {
        self.bars.suspend(|| write_err(text));
    }

    /// Prints the command's error, as text on standard error or as the last JSON line on standard
    /// output.
    pub(crate) fn print_error(&self, error: &AnyError) {
        if self.style.json {
            self.print_json(&Message::Error(failure::to_message(
                error,
                &self.invocation,
            )));
        } else {
            let text = failure::render(error, self.abilities, &self.invocation);
            self.bars.suspend(|| write_err(&text));
        }
    }
}

/// The environment variable that is checked for a passphrase before prompting.
pub(crate) const PASSPHRASE: &str = "IMGBUILD_SECRET_PASSPHRASE";

/// Returns the passphrase of a secret or of the key that decrypts it, from the environment or from
/// a prompt without echo.
pub(crate) fn ask_passphrase(what: &str) -> Option<Zeroizing<String>> {
    read_passphrase_variable(what).or_else(|| prompt_for_passphrase(what))
}

/// Like [`ask_passphrase`], but never prompts.
pub(crate) fn read_passphrase_variable(_what: &str) -> Option<Zeroizing<String>> {
    std::env::var(PASSPHRASE).ok().map(Zeroizing::new)
}

/// Returns `None` without a terminal.
pub(crate) fn prompt_for_passphrase(what: &str) -> Option<Zeroizing<String>> {
    if !std::io::stdin().is_terminal() {
        return None;
    }
    let answer = rpassword::prompt_password(format!("Passphrase of {what}: "));
    answer.ok().map(Zeroizing::new)
}

/// Serializes a message. If that fails (for example, on a non-Unicode path), returns an error
/// message instead, so that the reader still gets a line.
fn json_line(message: &Message) -> String {
    message.to_json_line().unwrap_or_else(|error| {
        let failed = failure::to_plain_message(&AnyError::from(PrintError::Message(error)));
        Message::Error(failed).to_json_line().unwrap_or_default()
    })
}

fn print_json_event(event: Event, quiet: bool, invocation: &CliInvocation) {
    let event = match event {
        Event::Warning(text) => Event::Warning(invocation.expand_commands(&text)),
        _ if quiet => return,
        Event::Note(text) => Event::Note(invocation.expand_commands(&text)),
        event => event,
    };
    if let Some(event) = work::Event::of(event) {
        write_err(&json_line(&Message::Event(event)));
    }
}

fn format_warning(text: &str, color: bool) -> String {
    let text = escape_untrusted(text);
    if color {
        format!("\u{1b}[1;33mwarning:\u{1b}[0m {text}")
    } else {
        format!("warning: {text}")
    }
}

/// Formats rows as aligned columns, without padding the last one.
pub(crate) fn render_table(head: &[&str], rows: &[Vec<String>]) -> String {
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
    use super::render_table;

    #[test]
    fn columns_line_up() {
        let rows = vec![vec!["e1".to_owned(), "12 MiB".to_owned()]];
        assert_eq!(
            render_table(&["node", "size"], &rows),
            "node  size\ne1    12 MiB"
        );
    }
}
