//! The one way in which imgbuild creates a temporary directory.

use super::make_private_dir;
use super::partial::PartialPath;
use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// Waits for the end of its input. A child of imgbuild dies at the same moment, and may still create a file.
const REMOVER: &str =
    r#"trap '' INT TERM HUP; read -r _; rm -rf "$1" || { sleep 1; rm -rf "$1"; }"#;

/// A directory that only its owner can access, whatever the umask. It is removed on drop, and on Ctrl-C, SIGTERM and
/// SIGHUP.
#[derive(Debug)]
pub struct TemporaryDir {
    // Dropped in this order.
    dir: PartialPath,
    remover: Option<Remover>,
}

/// A shell that outlives even a `kill -9`, which closes its input.
#[derive(Debug)]
struct Remover(Child);

/// Creates a directory in TMPDIR.
pub fn private_temp_dir(prefix: &str) -> io::Result<TemporaryDir> {
    TemporaryDir::create_in(&tempfile::env::temp_dir(), prefix)
}

/// Like [`private_temp_dir`], for sockets and for the small files that ssh's options name.
pub fn private_socket_dir(prefix: &str) -> io::Result<TemporaryDir> {
    TemporaryDir::create_in(&socket_temp_root(), prefix)?.remove_even_after_kill()
}

impl TemporaryDir {
    /// Creates a directory with a known name, so that a later run can remove what a power cut has left.
    pub fn create_at(path: &Path) -> io::Result<Self> {
        let path = std::path::absolute(path)?;
        let (dir, ()) = PartialPath::create(|| make_private_dir(&path).map(|()| (path, ())))?;
        Ok(Self { dir, remover: None })
    }

    #[allow(clippy::disallowed_methods, reason = "this sets the mode")]
    fn create_in(root: &Path, prefix: &str) -> io::Result<Self> {
        let mut builder = tempfile::Builder::new();
        builder.prefix(prefix);
        builder.permissions(Permissions::from_mode(0o700));
        let (dir, ()) = PartialPath::create(|| Ok((builder.tempdir_in(root)?.keep(), ())))?;
        Ok(Self { dir, remover: None })
    }

    /// Also has it removed after SIGKILL. That needs a shell, and a build runs no other program, so this is for the
    /// commands that do.
    pub fn remove_even_after_kill(mut self) -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", REMOVER, "sh"]).arg(self.path());
        shell.env_clear().process_group(0).stdin(Stdio::piped());
        shell.stdout(Stdio::null()).stderr(Stdio::null());
        self.remover = Some(Remover(shell.spawn()?));
        Ok(self)
    }

    pub fn path(&self) -> &Path {
        self.dir.path()
    }
}

impl Drop for Remover {
    fn drop(&mut self) {
        // It has nothing left to do, and may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns TMPDIR, or /tmp if that cannot hold sockets: their paths have at most 107 bytes, and ssh and
/// QEMU interpret spaces, commas and `%` in them.
fn socket_temp_root() -> PathBuf {
    const LONGEST: usize = 30;
    let dir = tempfile::env::temp_dir();
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"/._-".contains(byte);
    let bytes = dir.as_os_str().as_encoded_bytes();
    if dir.is_absolute() && bytes.len() <= LONGEST && bytes.iter().all(is_plain) {
        dir
    } else {
        PathBuf::from("/tmp")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::process::ExitStatusExt as _;
    use std::time::{Duration, Instant};

    /// Set for the copy of the test that gets killed.
    const VICTIM: &str = "TEMPORARY_TEST_DIRECTORY";

    #[test]
    fn directory_is_removed_after_kill_9() {
        if let Some(path) = std::env::var_os(VICTIM) {
            let dir = TemporaryDir::create_at(Path::new(&path)).unwrap();
            let dir = dir.remove_even_after_kill().unwrap();
            fs_err::write(dir.path().join("snapshot"), "private").unwrap();
            let kill = Command::new("sh").args(["-c", "kill -9 $PPID"]).status();
            panic!("survived {kill:?}");
        }
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("work");
        let victim = Command::new(std::env::current_exe().unwrap())
            .arg("directory_is_removed_after_kill_9")
            .env(VICTIM, &path)
            .output();
        assert_eq!(victim.unwrap().status.signal(), Some(9));
        let deadline = Instant::now() + Duration::from_mins(2);
        while path.exists() {
            assert!(Instant::now() < deadline, "it is still there");
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}
