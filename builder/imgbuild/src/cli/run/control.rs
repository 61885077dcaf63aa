//! Command sources for a running lab: standard input, the web page, and `--attach` from another
//! terminal.

use crate::terminal::Terminal;
use imgbuild_base::input;
use std::io::{self, BufRead as _, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

/// The file in the output directory that holds a running lab's control URL. Only its owner can read
/// it, which keeps the URL secret.
pub(super) const FILE: &str = ".control";

/// Reply timeout. A command may need to copy a node's image first.
const REPLY_TIMEOUT: Duration = Duration::from_mins(1);

/// The result of a command.
pub(super) type CommandReply = Result<String, String>;

/// A command for the lab.
pub(super) struct PendingCommand {
    pub(super) line: String,
    /// The channel for the reply. If `None`, the reply is printed.
    back: Option<Sender<CommandReply>>,
}

impl PendingCommand {
    pub(super) fn answer(self, terminal: &Terminal, answer: CommandReply) {
        match (self.back, answer) {
            (Some(back), answer) => drop(back.send(answer)),
            (None, Ok(text)) => terminal.events().note(text),
            (None, Err(problem)) => terminal.events().warn(problem),
        }
    }
}

/// Forwards each line of standard input as a command.
pub(super) fn read_input(commands: Sender<PendingCommand>) {
    std::thread::spawn(move || {
        for line in io::stdin().lock().lines().map_while(|line| line.ok()) {
            let line = line.trim().to_owned();
            if !line.is_empty() && commands.send(PendingCommand { line, back: None }).is_err() {
                return;
            }
        }
    });
}

/// Submits a command and waits for the reply.
pub(super) fn submit_command(commands: &Sender<PendingCommand>, line: &str) -> CommandReply {
    let (back, answer) = channel();
    let asked = PendingCommand {
        line: line.trim().to_owned(),
        back: Some(back),
    };
    let ended = || "it has exited".to_owned();
    commands.send(asked).map_err(|_| ended())?;
    match answer.recv_timeout(REPLY_TIMEOUT) {
        Ok(answer) => answer,
        // `quit` gets no reply.
        Err(_) => Ok(ended()),
    }
}

/// Sends a command to the lab that is running the images in `out`.
///
/// # Errors
/// Fails if no such lab is running or it rejects the command.
pub(super) fn send_command(out: &Path, line: &str) -> io::Result<String> {
    let nobody = |_| io::Error::other("these images are not running");
    let address = input::read_to_string(out.join(FILE)).map_err(nobody)?;
    let address = address.trim().strip_prefix("http://").unwrap_or_default();
    let (host, path) = address.split_once('/').unwrap_or_default();
    let mut stream = TcpStream::connect(host).map_err(nobody)?;
    stream.set_read_timeout(Some(REPLY_TIMEOUT))?;
    write!(
        stream,
        "POST /{path}do HTTP/1.0\r\nHost: {host}\r\nContent-Length: {}\r\n\r\n{line}",
        line.len()
    )?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    let (head, text) = answer.split_once("\r\n\r\n").unwrap_or_default();
    match head.split(' ').nth(1) {
        Some("200") => Ok(text.to_owned()),
        _ => Err(io::Error::other(text.to_owned())),
    }
}
