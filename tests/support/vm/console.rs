//! Drives the root shell that `access.console = "shell"` provides on a node's serial console.

use crate::support::deadline::Deadline;
use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// A connection to a console.
pub struct Console {
    socket: PathBuf,
    stream: UnixStream,
    seen: Arc<Mutex<Vec<u8>>>,
    commands: u32,
}

impl Drop for Console {
    fn drop(&mut self) {
        // The node may be off already.
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

impl Console {
    /// Connects to a node's console and waits until its shell responds.
    #[track_caller]
    pub fn connect(socket: &Path, seconds: u64) -> Self {
        let mut console = Self::open(socket);
        console.await_shell(seconds);
        console
    }

    /// Connects to a node's console and logs in, after checking that a wrong password is rejected.
    #[track_caller]
    pub fn login(socket: &Path, user: &str, password: &str, seconds: u64) -> Self {
        let mut console = Self::open(socket);
        let deadline = Deadline::after_secs(seconds);
        console.answer_prompts(user, "not the password", "Login incorrect", deadline);
        console.answer_prompts(user, password, "# ", deadline);
        console.await_shell(60);
        console
    }

    /// Asserts that a reboot would lose no data.
    #[track_caller]
    pub fn assert_no_data_in_ram(&mut self) {
        let found = self.run("SSH_ORIGINAL_COMMAND=data-in-ram /usr/lib/imgbuild/agent </dev/null");
        assert_eq!(found, "", "the node has data in RAM");
    }

    /// Answers login prompts until entering the user's password produces `wanted`. A node under
    /// load may read a line at the wrong prompt or abort the login, so each answer depends only on
    /// the current prompt.
    #[track_caller]
    fn answer_prompts(&mut self, user: &str, password: &str, wanted: &str, deadline: Deadline) {
        let mut named = false;
        loop {
            // Strip the node's status reports, which share the console.
            let text = self.text();
            let shown: String = text
                .split_inclusive('\n')
                .map(|line| {
                    line.split_once("imgbuild: ")
                        .map_or(line, |(prompt, _)| prompt)
                })
                .collect();
            let asks_password = shown.ends_with("Password: ");
            let asks_name = shown.ends_with("login: ");
            // An empty line redisplays the prompt.
            self.type_line(match (asks_password, asks_name) {
                (true, _) => password,
                (_, true) => user,
                _ => "",
            });
            let answer = self.await_prompt(text.len(), wanted, deadline);
            if asks_password && named && answer.contains(wanted) {
                return;
            }
            named = asks_name;
        }
    }

    /// Returns the output after offset `from`, once it contains a prompt or `wanted` and has
    /// stopped growing.
    #[track_caller]
    fn await_prompt(&self, from: usize, wanted: &str, deadline: Deadline) -> String {
        // `login` times out after a minute.
        let patience = Instant::now() + Duration::from_secs(70);
        let mut seen = from;
        loop {
            std::thread::sleep(Duration::from_secs(2));
            let text = self.text();
            assert!(!deadline.has_passed(), "no {wanted:?}:\n{text}");
            let new = &text[from..];
            let asked = ["login: ", "Password: ", wanted]
                .iter()
                .any(|prompt| new.contains(prompt));
            if text.len() == seen && asked || Instant::now() > patience {
                return new.to_owned();
            }
            seen = text.len();
        }
    }

    #[track_caller]
    fn open(socket: &Path) -> Self {
        let stream = UnixStream::connect(socket)
            .unwrap_or_else(|error| panic!("{}: {error}", socket.display()));
        // Read continuously, because a guest blocks if its connected console is not drained.
        let seen: Arc<Mutex<Vec<u8>>> = Arc::default();
        let (mut reader, all) = (stream.try_clone().unwrap(), Arc::clone(&seen));
        std::thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = reader.read(&mut buffer) {
                all.lock().unwrap().extend_from_slice(&buffer[..count]);
            }
        });
        Self {
            socket: socket.to_owned(),
            stream,
            seen,
            commands: 0,
        }
    }

    #[track_caller]
    fn await_shell(&mut self, seconds: u64) {
        let deadline = Deadline::after_secs(seconds);
        // Input typed before the shell starts reading may be lost, so retry.
        while self.try_run("true", 5).is_err() {
            assert!(!deadline.has_passed(), "no shell within {seconds} s");
        }
    }

    /// Types a line without waiting for it to finish, for commands that never return.
    #[track_caller]
    pub fn type_line(&mut self, line: &str) {
        self.stream
            .write_all(format!("{line}\n").as_bytes())
            .unwrap_or_else(|error| panic!("{}: {error}", self.socket.display()));
    }

    /// Runs a command that must succeed and returns its output.
    #[track_caller]
    pub fn run(&mut self, command: &str) -> String {
        self.run_within(command, 300)
    }

    /// Like [`Self::run`], but with a custom timeout.
    #[track_caller]
    pub fn run_within(&mut self, command: &str, seconds: u64) -> String {
        match self.try_run(command, seconds) {
            Ok((text, 0)) => text,
            Ok((text, status)) => panic!("{command} ended with {status}:\n{text}"),
            Err(seen) => panic!("{command} did not end:\n{seen}"),
        }
    }

    /// Runs a command and returns its output and exit status.
    #[track_caller]
    pub fn ask(&mut self, command: &str) -> (String, u32) {
        match self.try_run(command, 600) {
            Ok(answer) => answer,
            Err(seen) => panic!("{command} did not end:\n{seen}"),
        }
    }

    /// Runs a command and returns its output and exit status. On timeout, the error is the console
    /// output so far.
    fn try_run(&mut self, command: &str, seconds: u64) -> Result<(String, u32), String> {
        self.commands += 1;
        // The terminal echoes input, so use markers whose numbers only appear once the shell has
        // expanded them.
        let (begin, end) = (
            format!("B{}=", self.commands),
            format!("E{}=", self.commands),
        );
        self.type_line(&format!(
            "echo B$(({n}+0))=; {command}; echo E$(({n}+0))=$?.",
            n = self.commands
        ));
        let deadline = Deadline::after_secs(seconds);
        while !deadline.has_passed() {
            std::thread::sleep(Duration::from_millis(20));
            let text = self.text();
            let Some((_, output)) = text.split_once(&begin) else {
                continue;
            };
            if let Some((output, status)) = output.split_once(&end)
                && let Some((status, _)) = status.split_once('.')
            {
                // Strip the node's status reports, which share the console.
                let lines: Vec<&str> = output
                    .lines()
                    .filter(|line| !line.contains("imgbuild: "))
                    .filter(|line| !line.is_empty())
                    .collect();
                return Ok((lines.join("\n"), status.parse().unwrap()));
            }
        }
        Err(self.text())
    }

    /// Returns all output since connecting.
    fn text(&self) -> String {
        String::from_utf8_lossy(&self.seen.lock().unwrap()).replace('\r', "")
    }
}
