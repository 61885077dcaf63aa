//! Human-readable progress. On a terminal, lines are redrawn in place and finished tasks leave a
//! line with their duration. Elsewhere, plain lines are printed.

use super::history::DurationHistory;
use super::lines::{escape_untrusted, write_err};
use crate::duration::format_rounded;
use crate::timings;
use imgbuild_base::ByteSize;
use imgbuild_base::event::TimeSpan;
use imgbuild_base::event::{Event, Unit};
use indicatif::{MultiProgress, ProgressBar, ProgressState, ProgressStyle};
use std::collections::HashMap;
use std::fmt;
use std::time::{Duration, Instant};

/// Downloads smaller than this many bytes leave no permanent line.
const LARGE: u64 = 4 << 20;

/// Interval between plain progress lines.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);

/// A task in progress.
struct ActiveTask {
    what: String,
    total: Option<u64>,
    unit: Unit,
    done: u64,
    since: Instant,
    told: Instant,
    last: Option<Duration>,
    bar: Option<ProgressBar>,
}

/// Displays all tasks in progress.
pub(super) struct ProgressDisplay {
    bars: MultiProgress,
    unicode: bool,
    history: DurationHistory,
    open: HashMap<u64, ActiveTask>,
    /// The finished steps of each progress line.
    steps: HashMap<&'static str, Vec<TimeSpan>>,
}

impl ProgressDisplay {
    /// Creates a display that uses `bars`, or plain lines if they are hidden.
    pub(super) fn new(bars: MultiProgress, unicode: bool, history: DurationHistory) -> Self {
        Self {
            bars,
            unicode,
            history,
            open: HashMap::new(),
            steps: HashMap::new(),
        }
    }

    /// Displays a progress event. Warnings and notes are ignored.
    pub(super) fn show(&mut self, event: Event) {
        match event {
            Event::Started {
                id,
                what,
                total,
                unit,
            } => self.begin_task(id, escape_untrusted(what), total, unit),
            Event::Advanced { id, by } => {
                if let Some(work) = self.open.get_mut(&id) {
                    work.advance(by);
                }
            }
            Event::Finished { id } => {
                if let Some(work) = self.open.remove(&id) {
                    self.finish_task(&work);
                }
            }
            Event::Stopped { id } => {
                if let Some(bar) = self.open.remove(&id).and_then(|work| work.bar) {
                    bar.finish_and_clear();
                }
            }
            Event::Ran(span) => self.steps.entry(span.task).or_default().push(span),
            Event::Cached { .. } | Event::Warning(_) | Event::Note(_) => {}
        }
    }

    fn begin_task(&mut self, id: u64, what: String, total: Option<u64>, unit: Unit) {
        let last = self.history.last_duration(&what);
        let now = Instant::now();
        let mut work = ActiveTask {
            what,
            total,
            unit,
            done: 0,
            since: now,
            told: now,
            last,
            bar: None,
        };
        if !self.bars.is_hidden() {
            work.bar = Some(self.create_bar(&work));
        } else if work.is_large() {
            write_err(&work.start_line());
        }
        self.open.insert(id, work);
    }

    fn create_bar(&self, work: &ActiveTask) -> ProgressBar {
        let bar = self.bars.add(match work.total {
            Some(total) => ProgressBar::new(total),
            None => ProgressBar::new_spinner(),
        });
        bar.set_style(bar_style(work, self.unicode));
        bar.set_message(work.what.clone());
        bar.enable_steady_tick(Duration::from_millis(120));
        bar
    }

    /// Records the task's duration, and prints a final line if it took long enough.
    fn finish_task(&mut self, work: &ActiveTask) {
        let took = work.since.elapsed();
        // The line also stays open while its steps wait for others, which may be cached next time.
        let steps = self.steps.remove(work.what.as_str());
        let busy = steps.map(|steps| timings::time_by_kind(&steps).into_values().sum());
        self.history.record(&work.what, busy.unwrap_or(took));
        if let Some(bar) = &work.bar {
            bar.finish_and_clear();
        }
        if let Some(line) = work.end_line(took) {
            self.bars.suspend(|| write_err(&line));
        }
    }
}

impl ActiveTask {
    /// Whether the task gets its own line. A line for each of a hundred small downloads would bury
    /// everything else.
    fn is_large(&self) -> bool {
        self.unit == Unit::Items || self.total.is_none_or(|total| total >= LARGE)
    }

    /// Returns the plain line printed when the task starts.
    fn start_line(&self) -> String {
        let size = self.total.map(|total| match self.unit {
            Unit::Bytes => ByteSize::bytes(total).to_string(),
            Unit::Items => total.to_string(),
        });
        let last = self
            .last
            .map(|last| format!("{} last time", format_rounded(last)));
        let about: Vec<String> = size.into_iter().chain(last).collect();
        if about.is_empty() {
            self.what.clone()
        } else {
            format!("{} ({})", self.what, about.join(", "))
        }
    }

    /// Returns the line printed when the task ends, if any.
    fn end_line(&self, took: Duration) -> Option<String> {
        let (what, time) = (&self.what, format_rounded(took));
        match self.bar {
            Some(_) => {
                let is_worth_it = self.is_large() && took >= Duration::from_secs(1);
                is_worth_it.then(|| format!("{what}: {time}"))
            }
            None => (took >= Duration::from_secs(5)).then(|| format!("{what}: done after {time}")),
        }
    }

    fn advance(&mut self, by: u64) {
        self.done += by;
        if let Some(bar) = &self.bar {
            bar.inc(by);
        } else if self.is_large() && self.told.elapsed() >= REPORT_INTERVAL {
            self.told = Instant::now();
            write_err(&self.progress_line());
        }
    }

    /// Returns a plain line with the task's current progress.
    fn progress_line(&self) -> String {
        let count = |amount: u64| match self.unit {
            Unit::Bytes => ByteSize::bytes(amount).to_string(),
            Unit::Items => amount.to_string(),
        };
        let of = self
            .total
            .map_or_default(|total| format!(" of {}", count(total)));
        let took = format_rounded(self.since.elapsed());
        format!("{}: {}{of} after {took}", self.what, count(self.done))
    }
}

/// Returns the progress bar style. The templates are constants, and one that fails to parse falls
/// back to indicatif's default.
fn bar_style(work: &ActiveTask, unicode: bool) -> ProgressStyle {
    let template = match (work.total, work.unit) {
        (Some(_), Unit::Bytes) => "{spinner} {msg} {bar:24} {bytes} of {total_bytes}{left}",
        (Some(_), Unit::Items) => "{spinner} {msg}: {pos} of {len}{left}",
        (None, Unit::Bytes) => "{spinner} {msg}: {bytes}{left}",
        (None, Unit::Items) => "{spinner} {msg}{count}, {elapsed}{left}",
    };
    let last = work.last;
    let left = move |state: &ProgressState, text: &mut dyn fmt::Write| {
        // Ignore errors, since the line is redrawn shortly.
        let _ = text.write_str(&self::estimate_remaining(
            last,
            state.elapsed(),
            state.eta(),
        ));
    };
    let style =
        ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    let count = |state: &ProgressState, text: &mut dyn fmt::Write| {
        if state.pos() > 0 {
            let _ = write!(text, ": {}", state.pos());
        }
    };
    let style = style.with_key("left", left).with_key("count", count);
    if unicode {
        style
    } else {
        style.tick_chars("|/-\\ ").progress_chars("=> ")
    }
}

/// Estimates the remaining time from the task's previous duration, or else from its current rate.
fn estimate_remaining(last: Option<Duration>, elapsed: Duration, eta: Duration) -> String {
    let left = last.map_or(eta, |last| last.saturating_sub(elapsed));
    if left >= Duration::from_secs(1) {
        format!(", about {} left", format_rounded(left))
    } else {
        String::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_time_excludes_waiting_for_other_steps() {
        let bars = MultiProgress::with_draw_target(indicatif::ProgressDrawTarget::hidden());
        let mut display = ProgressDisplay::new(bars, false, DurationHistory::default());
        let (task, start) = ("unpacking packages", Instant::now());
        display.begin_task(1, task.to_owned(), Some(2), Unit::Items);
        for (from, to) in [(0, 2), (60, 63)] {
            display.show(Event::Ran(TimeSpan {
                kind: "unpack",
                task,
                subject: String::new(),
                began: start + Duration::from_secs(from),
                ended: start + Duration::from_secs(to),
            }));
        }
        display.show(Event::Finished { id: 1 });
        assert_eq!(
            display.history.last_duration(task),
            Some(Duration::from_secs(5))
        );
    }

    #[test]
    fn lines_show_totals_and_durations() {
        let work = ActiveTask {
            what: "compiling".to_owned(),
            total: Some(480),
            unit: Unit::Items,
            done: 12,
            since: Instant::now(),
            told: Instant::now(),
            last: Some(Duration::from_secs(200)),
            bar: None,
        };
        assert_eq!(work.start_line(), "compiling (480, 3 min 20 s last time)");
        assert_eq!(work.progress_line(), "compiling: 12 of 480 after 0.0 s");
        let second = Duration::from_secs(1);
        assert_eq!(work.end_line(second), None);
        assert_eq!(
            work.end_line(5 * second).as_deref(),
            Some("compiling: done after 5.0 s")
        );
        let unknown = ActiveTask {
            total: None,
            last: None,
            ..work
        };
        assert_eq!(unknown.start_line(), "compiling");
        assert_eq!(unknown.progress_line(), "compiling: 12 after 0.0 s");
        let live = ActiveTask {
            bar: Some(ProgressBar::hidden()),
            ..unknown
        };
        assert_eq!(live.end_line(second).as_deref(), Some("compiling: 1.0 s"));
        assert_eq!(live.end_line(second / 2), None);
    }

    #[test]
    fn remaining_time_prefers_the_previous_duration() {
        let seconds = Duration::from_secs;
        let last = estimate_remaining(Some(seconds(90)), seconds(30), seconds(7));
        assert_eq!(last, ", about 60 s left");
        assert_eq!(
            estimate_remaining(None, seconds(30), seconds(7)),
            ", about 7.0 s left"
        );
        assert_eq!(
            estimate_remaining(Some(seconds(9)), seconds(30), seconds(7)),
            ""
        );
    }
}
