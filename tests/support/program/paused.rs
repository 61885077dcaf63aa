//! Pauses a command partway through its work, so that it can be resumed or ended with a signal.

use crate::support::{must, run};
use serde_json::Value;
use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{Child, ChildStderr, Command, Stdio};
use std::time::Duration;

/// A paused command.
pub struct Halted {
    child: Child,
    events: BufReader<ChildStderr>,
}

impl Halted {
    /// Spawns a command and pauses it `after` milliseconds after its start event for `begins`.
    #[track_caller]
    pub fn when(command: &mut Command, begins: &str, after: u64) -> Self {
        let command = command.arg("--json").stdin(Stdio::null());
        let command = command.stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut events = BufReader::new(child.stderr.take().unwrap());
        let mut output = String::new();
        loop {
            let before = output.len();
            events.read_line(&mut output).unwrap();
            assert!(output.len() > before, "ended before {begins:?}:\n{output}");
            let event: Value = serde_json::from_str(&output[before..]).unwrap();
            let event = &event["data"];
            if event["event"] == "started" && event["what"] == begins {
                break;
            }
        }
        std::thread::sleep(Duration::from_millis(after));
        assert_eq!(child.try_wait().unwrap(), None, "ended by itself");
        let halted = Self { child, events };
        halted.signal("STOP");
        halted
    }

    fn signal(&self, name: &str) {
        must(Command::new("sh").args(["-c", &format!("kill -{name} {}", self.child.id())]));
    }

    /// Ends the command with a signal and returns its remaining stderr.
    pub fn end(mut self, signal: &str) -> String {
        self.signal(signal);
        run(Command::new("sh").args(["-c", &format!("kill -CONT {}", self.child.id())]));
        let mut output = String::new();
        self.events.read_to_string(&mut output).unwrap();
        self.child.wait().unwrap();
        output
    }
}
