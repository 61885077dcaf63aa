//! Stall detection for programs that download. `go` itself waits forever for an unresponsive
//! server.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The idle time after which a program is killed, and the maximum number of attempts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StallTimeout {
    pub(crate) silence: Duration,
    pub(crate) attempts: u32,
}

impl StallTimeout {
    /// A proxy may have to fetch an uncached module first, so the timeout is long.
    pub(crate) const MODULE_PROXY: Self = Self {
        silence: Duration::from_secs(180),
        attempts: 3,
    };

    /// Runs a program to completion, restarting it if nothing arrives under `watched` for too long.
    /// A restart continues from the existing files. Returns `None` if every attempt stalled.
    pub(crate) fn run(self, command: &mut Command, watched: &Path) -> io::Result<Option<Output>> {
        for _ in 0..self.attempts {
            if let Some(output) = self.attempt(command, watched)? {
                return Ok(Some(output));
            }
        }
        Ok(None)
    }

    fn attempt(self, command: &mut Command, watched: &Path) -> io::Result<Option<Output>> {
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let stdout = child.stdout.take().map(collect);
        let stderr = child.stderr.take().map(collect);
        let mut pause = Duration::from_millis(1);
        let (mut seen, mut since) = (None, Instant::now());
        let mut look = Instant::now();
        let status = loop {
            match child.try_wait() {
                Ok(Some(status)) => break status,
                Ok(None) => {}
                Err(error) => {
                    end(&mut child);
                    return Err(error);
                }
            }
            if look.elapsed() >= self.silence / 10 {
                look = Instant::now();
                let now = Some(bytes_below(watched));
                if now != seen {
                    (seen, since) = (now, Instant::now());
                } else if since.elapsed() >= self.silence {
                    // Do not wait for the pipes, since its children may still hold them open.
                    end(&mut child);
                    return Ok(None);
                }
            }
            std::thread::sleep(pause);
            pause = (pause * 2).min(Duration::from_millis(20));
        };
        Ok(Some(Output {
            status,
            stdout: collected(stdout)?,
            stderr: collected(stderr)?,
        }))
    }
}

fn end(child: &mut Child) {
    // Both only fail if the process has already exited.
    let _ = child.kill();
    let _ = child.wait();
}

fn collect(mut pipe: impl Read + Send + 'static) -> JoinHandle<io::Result<Vec<u8>>> {
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        pipe.read_to_end(&mut bytes).map(|_| bytes)
    })
}

fn collected(reader: Option<JoinHandle<io::Result<Vec<u8>>>>) -> io::Result<Vec<u8>> {
    match reader.map(JoinHandle::join) {
        Some(Ok(bytes)) => bytes,
        Some(Err(panic)) => std::panic::resume_unwind(panic),
        None => Ok(Vec::new()),
    }
}

/// Returns the total size of all files under `dir`, ignoring any that vanish during the scan.
fn bytes_below(dir: &Path) -> u64 {
    let mut total = 0_u64;
    let mut dirs: Vec<PathBuf> = vec![dir.to_owned()];
    while let Some(dir) = dirs.pop() {
        for entry in fs_err::read_dir(dir).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(found) if found.is_dir() => dirs.push(entry.path()),
                Ok(found) => total = total.saturating_add(found.len()),
                Err(_) => {}
            }
        }
    }
    total
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: StallTimeout = StallTimeout {
        silence: Duration::from_secs(2),
        attempts: 3,
    };

    fn shell(dir: &Path, script: &str) -> Option<Output> {
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(dir);
        SHORT.run(&mut command, dir).unwrap()
    }

    #[test]
    fn restarts_a_stalled_program() {
        let dir = tempfile::tempdir().unwrap();
        let script = "echo said; if [ ! -e once ]; then echo x >once; exec sleep 60; fi; exit 3";
        let output = shell(dir.path(), script).unwrap();
        assert_eq!(output.status.code(), Some(3));
        assert_eq!(output.stdout, b"said\n");
    }

    #[test]
    fn gives_up_after_the_last_attempt() {
        let dir = tempfile::tempdir().unwrap();
        assert!(shell(dir.path(), "echo x >>begun; exec sleep 60").is_none());
        assert_eq!(
            fs_err::read_to_string(dir.path().join("begun")).unwrap(),
            "x\nx\nx\n"
        );
    }

    #[test]
    fn slow_progress_is_not_a_stall() {
        let dir = tempfile::tempdir().unwrap();
        let script = "for i in 1 2 3 4 5 6 7 8; do sleep 0.5; echo x >>file; done; echo done >&2";
        let output = shell(dir.path(), script).unwrap();
        assert!(output.status.success());
        assert_eq!(output.stderr, b"done\n");
        assert_eq!(
            fs_err::read_to_string(dir.path().join("file"))
                .unwrap()
                .len(),
            16,
            "it was begun once"
        );
    }
}
