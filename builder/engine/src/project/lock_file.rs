//! Writes a recipe's lock, but never over one that has changed since it was read.

use crate::output::{build_lock, put_text};
use imgbuild_base::{Events, input};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

#[derive(Debug)]
pub struct LockFile {
    path: PathBuf,
    /// The content when this command loaded the recipe, or last wrote the file.
    known: Mutex<Option<Vec<u8>>>,
}

impl LockFile {
    pub(super) fn open(path: PathBuf) -> Self {
        let known = Mutex::new(input::read(&path).ok());
        Self { path, known }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn write(&self, text: &str) -> io::Result<()> {
        self.write_after(|| Ok(()), text)
    }

    /// Calls `first`, which writes the files that belong to the new lock, and then writes that. No other
    /// command writes the lock in between.
    pub fn write_after(
        &self,
        first: impl FnOnce() -> io::Result<()>,
        text: &str,
    ) -> io::Result<()> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        // The file itself is replaced, so it cannot carry the flock.
        let dir = fs_err::File::open(Path::new(".").join(self.path.with_file_name("")))?;
        // NFS locks only files that are open for writing. The comparison still catches all but a race.
        let _ = build_lock::lock(dir.file(), "the lock", &Events::none());
        if input::read(&self.path).ok() != *known {
            return Err(io::Error::other(format!(
                "{} has changed since this command read it, and was left as it is: run the command again",
                self.path.display()
            )));
        }
        first()?;
        put_text(&self.path, text)?;
        *known = Some(text.into());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn second_writer_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("home.lock");
        let [first, second] = [(); 2].map(|()| LockFile::open(path.clone()));
        first.write("one").unwrap();
        first.write("two").unwrap();
        let error = second
            .write_after(|| panic!("too early"), "three")
            .unwrap_err();
        assert!(error.to_string().contains("has changed since"), "{error}");
        assert_eq!(fs_err::read_to_string(path).unwrap(), "two");
    }
}
