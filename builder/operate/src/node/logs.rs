//! Queries of a node's journal, and its entries as `journalctl --output=json` prints them.

use imgbuild_base::Untrusted;
use serde_json::Value;
use std::fmt;
use std::io::{self, BufRead as _, BufReader, Read, Write as _};
use std::ops::ControlFlow;
use std::process::{Child, Output};
use time::OffsetDateTime;
use time::macros::format_description;

/// A part of a node's journal.
#[derive(Clone, Copy, Debug)]
pub struct LogQuery<'a> {
    /// A unit's name or a pattern, as for `journalctl --unit`.
    pub unit: Option<&'a str>,
    pub source: LogSource,
    /// Limits the existing entries to this many of the newest.
    pub lines: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogSource {
    /// The current boot.
    Current,
    /// The boot before it.
    Previous,
    /// The current boot, and then each new entry.
    Follow,
}

/// Receives entries, and decides whether to read more.
pub type LogSink<'a> = dyn FnMut(LogEntry) -> ControlFlow<()> + 'a;

impl LogQuery<'_> {
    pub(super) fn agent_action(&self) -> String {
        let source = match self.source {
            LogSource::Current => "current",
            LogSource::Previous => "previous",
            LogSource::Follow => "follow",
        };
        match self.lines {
            Some(lines) => format!("logs {source} {lines}"),
            None => format!("logs {source} all"),
        }
    }

    /// Passes the entries from `ssh`, which runs [`Self::agent_action`], to `sink`. Returns how ssh
    /// ended, or `None` if the sink stopped it.
    pub(super) fn stream_entries(
        &self,
        mut ssh: Child,
        sink: &mut LogSink<'_>,
    ) -> io::Result<Option<Output>> {
        // The agent follows the journal until this is closed, so it also stops if we are killed.
        let mut input = ssh.stdin.take();
        if let Some(input) = &mut input {
            // If the write fails, ssh reports why.
            let _ = writeln!(input, "{}", self.unit.unwrap_or_default());
        }
        let read = ssh.stdout.take().map(|output| read_entries(output, sink));
        if let Some(Ok(ControlFlow::Continue(()))) = read {
            return ssh.wait_with_output().map(Some);
        }
        ssh.kill()?;
        ssh.wait()?;
        read.transpose().map(|_| None)
    }
}

fn read_entries(output: impl Read, sink: &mut LogSink<'_>) -> io::Result<ControlFlow<()>> {
    for line in BufReader::new(output).split(b'\n') {
        if sink(LogEntry::parse(&line?)).is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    Ok(ControlFlow::Continue(()))
}

/// An entry of a journal (systemd.journal-fields(7)). Any process on the node can write its texts.
/// `Display` escapes them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogEntry {
    /// Unix time, by the node's clock.
    pub microseconds: Option<u64>,
    /// The unit that wrote the entry, or that systemd wrote it about.
    pub unit: Option<String>,
    pub program: Option<String>,
    pub pid: Option<u32>,
    /// From 0 (emergency) to 7 (debug).
    pub priority: Option<u8>,
    pub message: String,
}

impl LogEntry {
    /// A line that is not JSON, such as one cut off by a lost connection, becomes the message.
    fn parse(line: &[u8]) -> Self {
        let Ok(Value::Object(fields)) = serde_json::from_slice(line) else {
            return Self {
                message: String::from_utf8_lossy(line).into_owned(),
                ..Self::default()
            };
        };
        let field = |name: &str| fields.get(name).and_then(field_text);
        let pid = field("_PID").and_then(|text| text.parse().ok());
        // Fields without a leading underscore are set by the writer.
        let subject = field("UNIT").filter(|_| pid == Some(1));
        Self {
            microseconds: field("__REALTIME_TIMESTAMP").and_then(|text| text.parse().ok()),
            unit: subject.or_else(|| field("_SYSTEMD_UNIT")),
            program: field("SYSLOG_IDENTIFIER").or_else(|| field("_COMM")),
            pid,
            priority: field("PRIORITY").and_then(|text| text.parse().ok()),
            message: field("MESSAGE").unwrap_or_default(),
        }
    }

    fn format_time(&self) -> Option<String> {
        let nanoseconds = i128::from(self.microseconds?) * 1000;
        let format = format_description!("[year]-[month]-[day]T[hour]:[minute]:[second]Z");
        let time = OffsetDateTime::from_unix_timestamp_nanos(nanoseconds).ok()?;
        time.format(format).ok()
    }
}

/// A field is a string, an array of bytes if it is not printable, or an array of these if it occurs
/// several times (journalctl(1)).
fn field_text(value: &Value) -> Option<String> {
    let Value::Array(items) = value else {
        return value.as_str().map(str::to_owned);
    };
    let byte = |item: &Value| u8::try_from(item.as_u64()?).ok();
    match items.iter().map(byte).collect::<Option<Vec<u8>>>() {
        Some(bytes) => Some(String::from_utf8_lossy_owned(bytes)),
        None => field_text(items.last()?),
    }
}

impl fmt::Display for LogEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(time) = self.format_time() {
            write!(f, "{time} ")?;
        }
        match (&self.program, self.pid) {
            (Some(program), Some(pid)) => write!(f, "{}[{pid}]: ", Untrusted(program))?,
            (Some(program), None) => write!(f, "{}: ", Untrusted(program))?,
            (None, _) => {}
        }
        let message = Untrusted(self.message.trim_end().replace('\t', "    ")).lines();
        // Indented, later lines cannot pass for other entries.
        f.write_str(&message.replace('\n', "\n  "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_every_form_of_a_field() {
        let shown = |line: &str| LogEntry::parse(line.as_bytes()).to_string();
        let full =
            r#"{"__REALTIME_TIMESTAMP":"86461000000","_COMM":"a","_PID":"7","MESSAGE":"b\nc"}"#;
        assert_eq!(shown(full), "1970-01-02T00:01:01Z a[7]: b\n  c");
        assert_eq!(shown(r#"{"MESSAGE":[97,255]}"#), "a\u{fffd}");
        assert_eq!(shown(r#"{"MESSAGE":["a",[98]]}"#), "b");
        assert_eq!(shown(r#"{"MESS"#), r#"{"MESS"#);
    }

    #[test]
    fn only_systemd_writes_about_other_units() {
        let unit = |pid: u32| {
            let line = format!(r#"{{"_PID":"{pid}","UNIT":"other","_SYSTEMD_UNIT":"own"}}"#);
            LogEntry::parse(line.as_bytes()).unit.unwrap()
        };
        assert_eq!([unit(1), unit(2)], ["other", "own"]);
    }
}
