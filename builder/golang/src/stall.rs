//! Stall detection for programs that download. `go` itself waits forever for an unresponsive
//! server.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The idle time after which a program is killed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StallTimeout {
    pub(crate) silence: Duration,
}

impl StallTimeout {
    /// Runs a program to completion. Returns `None` if it was idle for too long, and nothing arrived
    /// under `watched`.
    pub(crate) fn run(self, command: &mut Command, watched: &Path) -> io::Result<Option<Output>> {
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let stdout = child.stdout.take().map(spawn_reader);
        let stderr = child.stderr.take().map(spawn_reader);
        let mut pause = Duration::from_millis(1);
        let (mut seen, mut since) = (None, Instant::now());
        let mut look = Instant::now();
        let status = loop {
            match child.try_wait() {
                Ok(Some(status)) => break status,
                Ok(None) => {}
                Err(error) => {
                    kill_and_wait(&mut child);
                    return Err(error);
                }
            }
            if look.elapsed() >= self.silence / 25 {
                look = Instant::now();
                let now = Some((bytes_below(watched), read_cpu_time(&child)));
                if now != seen {
                    (seen, since) = (now, Instant::now());
                } else if since.elapsed() >= self.silence {
                    // Do not wait for the pipes, since its children may still hold them open.
                    kill_and_wait(&mut child);
                    return Ok(None);
                }
            }
            std::thread::sleep(pause);
            pause = (pause * 2).min(Duration::from_millis(20));
        };
        Ok(Some(Output {
            status,
            stdout: join_reader(stdout)?,
            stderr: join_reader(stderr)?,
        }))
    }
}

/// Returns the processor time in tenths of a second, which a waiting program hardly adds to. On a
/// slow machine, `go` verifies and unpacks a large archive for longer than the timeout.
fn read_cpu_time(child: &Child) -> Option<u64> {
    let stat = fs_err::read_to_string(format!("/proc/{}/stat", child.id())).ok()?;
    // utime and stime, fields 14 and 15 of proc_pid_stat(5), in hundredths.
    let fields = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    let ticks: Option<u64> = fields.map(|field| field.parse::<u64>().ok()).sum();
    Some(ticks? / 10)
}

fn kill_and_wait(child: &mut Child) {
    // Both only fail if the process has already exited.
    let _ = child.kill();
    let _ = child.wait();
}

fn spawn_reader(mut pipe: impl Read + Send + 'static) -> JoinHandle<io::Result<Vec<u8>>> {
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        pipe.read_to_end(&mut bytes).map(|_| bytes)
    })
}

fn join_reader(reader: Option<JoinHandle<io::Result<Vec<u8>>>>) -> io::Result<Vec<u8>> {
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
    };

    fn shell(dir: &Path, script: &str) -> Option<Output> {
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(dir);
        SHORT.run(&mut command, dir).unwrap()
    }

    #[test]
    fn kills_a_stalled_program() {
        let dir = tempfile::tempdir().unwrap();
        assert!(shell(dir.path(), "echo x >begun; exec sleep 60").is_none());
    }

    #[test]
    fn processor_time_counts_as_progress() {
        let mut command = Command::new("sh");
        let mut child = command.args(["-c", "while :; do :; done"]).spawn().unwrap();
        let deadline = Instant::now() + Duration::from_mins(2);
        while read_cpu_time(&child) == Some(0) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(20));
        }
        let time = read_cpu_time(&child);
        kill_and_wait(&mut child);
        assert!(time > Some(0), "{time:?}");
    }

    #[test]
    fn slow_progress_is_not_a_stall() {
        let dir = tempfile::tempdir().unwrap();
        let script = "for i in 1 2 3 4 5 6 7 8; do sleep 0.5; echo x >>file; done; echo done >&2";
        let output = shell(dir.path(), script).unwrap();
        assert!(output.status.success());
        assert_eq!(output.stderr, b"done\n");
    }
}
