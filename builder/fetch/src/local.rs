//! Reads files from a local directory instead of a server.

use crate::attempt::AttemptError;
use crate::error::MirrorFault;
use crate::length::Length;
use crate::sink::PartialFile;
use imgbuild_base::event::Task;
use std::io::Read as _;
use std::path::Path;

/// Copies the whole file at `path` into `target`.
pub(crate) fn copy_file(
    path: &Path,
    target: &mut impl PartialFile,
    length: Length,
    task: &Task,
) -> Result<(), AttemptError> {
    let fault = |error: std::io::Error| {
        MirrorFault::Local(match error.kind() {
            std::io::ErrorKind::NotFound => format!("{} does not exist", path.display()),
            _ => error.to_string(),
        })
    };
    if !target.is_empty() {
        target.restart().map_err(AttemptError::Sink)?;
    }
    // Check before opening, because opening a FIFO blocks until there is a writer.
    let metadata = fs_err::metadata(path).map_err(fault)?;
    if !metadata.is_file() {
        return Err(MirrorFault::Local(format!("{} is not a file", path.display())).into());
    }
    let mut file = fs_err::File::open(path).map_err(fault)?;
    length.check_announced(metadata.len())?;
    let mut buffer = vec![0; 256 << 10];
    loop {
        let read = match file.read(&mut buffer) {
            Ok(0) => return Ok(length.check_final(target.len())?),
            Ok(read) => read,
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(fault(error).into()),
        };
        length.check_received(target.len() + read as u64)?;
        target
            .write_all(&buffer[..read])
            .map_err(AttemptError::Sink)?;
        task.advance(read as u64);
    }
}
