//! Redirections (POSIX 2.7).

use super::state::{Shell, Unwind};
use crate::syntax::ast::{Redirection, RedirectionKind};
use crate::{
    CommandStatus, FileDescriptor, FileError, RefusalReason, ResolvedPath, Stream, randomness,
};

/// The descriptors' streams before redirection, in the order that they were changed.
pub(super) type SavedStreams = Vec<(FileDescriptor, Option<Stream>)>;

/// The reason a redirection failed.
enum RedirectFailure {
    Message(String),
    Unwind(Unwind),
}

impl From<Unwind> for RedirectFailure {
    fn from(unwind: Unwind) -> Self {
        Self::Unwind(unwind)
    }
}

impl Shell<'_> {
    /// Applies redirections. The caller must pass the result to [`Shell::restore_streams`]. If a file
    /// cannot be opened, all changes are undone and the inner error holds the exit status.
    pub(super) fn apply_redirections(
        &mut self,
        redirections: &[Redirection],
    ) -> Result<Result<SavedStreams, CommandStatus>, Unwind> {
        let mut saved = SavedStreams::new();
        for redirection in redirections {
            match self.apply_redirection(redirection, &mut saved) {
                Ok(()) => {}
                Err(RedirectFailure::Unwind(unwind)) => {
                    self.restore_streams(saved);
                    return Err(unwind);
                }
                Err(RedirectFailure::Message(message)) => {
                    self.complain(&message)?;
                    self.restore_streams(saved);
                    return Ok(Err(CommandStatus::USAGE));
                }
            }
        }
        Ok(Ok(saved))
    }

    pub(super) fn restore_streams(&mut self, saved: SavedStreams) {
        for (descriptor, stream) in saved.into_iter().rev() {
            match stream {
                Some(stream) => self.process.streams.set(descriptor, stream),
                None => self.process.streams.close(descriptor),
            };
        }
    }

    fn apply_redirection(
        &mut self,
        redirection: &Redirection,
        saved: &mut SavedStreams,
    ) -> Result<(), RedirectFailure> {
        let default = match &redirection.kind {
            RedirectionKind::Read(_)
            | RedirectionKind::ReadWrite(_)
            | RedirectionKind::Document(_)
            | RedirectionKind::Text(_)
            | RedirectionKind::Duplicate { output: false, .. } => 0,
            _ => 1,
        };
        let descriptor = redirection.descriptor.unwrap_or(default);
        let stream = match &redirection.kind {
            RedirectionKind::Read(word) => {
                let path = self.expand_text(word)?;
                self.open_to_read(&path)?
            }
            RedirectionKind::Write { to, clobber } => {
                let path = self.expand_text(to)?;
                self.open_to_write(&path, OpenMode::Truncate { clobber: *clobber })?
            }
            RedirectionKind::Append(word) => {
                let path = self.expand_text(word)?;
                self.open_to_write(&path, OpenMode::Append)?
            }
            RedirectionKind::ReadWrite(word) => {
                let path = self.expand_text(word)?;
                self.open_to_write(&path, OpenMode::ReadWrite)?
            }
            RedirectionKind::Document(body) => {
                let text = match body.get() {
                    Some(word) => self.expand_text(word)?,
                    None => String::new(),
                };
                Stream::reader(crate::encode(&text).into_owned())
            }
            RedirectionKind::Text(word) => {
                let text = self.expand_text(word)? + "\n";
                Stream::reader(crate::encode(&text).into_owned())
            }
            RedirectionKind::WriteBoth { to, append } => {
                let path = self.expand_text(to)?;
                let mode = if *append {
                    OpenMode::Append
                } else {
                    OpenMode::Truncate { clobber: true }
                };
                let stream = self.open_to_write(&path, mode)?;
                saved.push((2, self.process.streams.set(2, stream.clone())));
                stream
            }
            RedirectionKind::Duplicate { from, .. } => {
                let from = self.expand_text(from)?;
                if from == "-" {
                    saved.push((descriptor, self.process.streams.close(descriptor)));
                    return Ok(());
                }
                self.duplicate_stream(&from)?
            }
        };
        saved.push((descriptor, self.process.streams.set(descriptor, stream)));
        Ok(())
    }

    fn duplicate_stream(&self, from: &str) -> Result<Stream, RedirectFailure> {
        let number: Option<FileDescriptor> = from.parse().ok();
        match number.and_then(|number| self.process.streams.get(number)) {
            Some(stream) => Ok(stream.clone()),
            None if number.is_some() => Err(RedirectFailure::Message(format!(
                "{from}: {}",
                FileError::BadDescriptor
            ))),
            None => Err(RedirectFailure::Message(
                "Syntax error: Bad fd number".to_owned(),
            )),
        }
    }

    /// Duplicates the descriptor that a path such as `/dev/stdin` or `/dev/fd/N` refers to.
    fn own_descriptor(&self, path: &str) -> Option<Result<Stream, RedirectFailure>> {
        let number = match path {
            "/dev/stdin" => "0",
            "/dev/stdout" => "1",
            "/dev/stderr" => "2",
            _ => path
                .strip_prefix("/dev/fd/")
                .or_else(|| path.strip_prefix("/proc/self/fd/"))?,
        };
        Some(self.duplicate_stream(number))
    }

    fn open_to_read(&mut self, path: &str) -> Result<Stream, RedirectFailure> {
        if let Some(stream) = self.own_descriptor(path) {
            return stream;
        }
        if randomness::KERNEL_FILES.contains(&path) {
            randomness::refuse_value(self.world, &self.process.at, path).map_err(Unwind::from)?;
        }
        match self.world.files.read(&self.process.absolute(path)) {
            Ok(content) => Ok(Stream::file_reader(content)),
            // Opening the device is harmless. Only reading from it aborts the script.
            Err(FileError::Endless(device)) => Ok(Stream::endless(device)),
            Err(FileError::IsDirectory) => Ok(Stream::null()),
            Err(error) => Err(RedirectFailure::Message(format!(
                "cannot open {path}: {}",
                describe_open_error(error)
            ))),
        }
    }

    fn open_to_write(&mut self, path: &str, mode: OpenMode) -> Result<Stream, RedirectFailure> {
        if let Some(stream) = self.own_descriptor(path) {
            return stream;
        }
        let absolute = self.process.absolute(path);
        if let OpenMode::Truncate { clobber: false } = mode
            && self.options.noclobber
            && let Ok(ResolvedPath::Found(_)) =
                self.world.files.locate(&absolute, crate::Follow::Yes)
        {
            return Err(RedirectFailure::Message(format!(
                "cannot create {path}: File exists"
            )));
        }
        let truncate = matches!(mode, OpenMode::Truncate { .. });
        let bits = 0o666 & !self.process.umask;
        match self.world.files.open_for_writing(&absolute, bits, truncate) {
            Ok(Some(file)) => {
                let append = matches!(mode, OpenMode::Append);
                Ok(Stream::file(
                    file,
                    append,
                    matches!(mode, OpenMode::ReadWrite),
                ))
            }
            Ok(None) if absolute == "/dev/full" => Ok(Stream::endless("/dev/full")),
            Ok(None) => Ok(Stream::null()),
            Err(error) => Err(RedirectFailure::Message(format!(
                "cannot create {path}: {}",
                describe_open_error(error)
            ))),
        }
    }

    /// Rejects reads from an endless device.
    pub(super) fn check_endless(&self, stream: &Stream) -> Result<(), Unwind> {
        match stream.endless_device() {
            Some(device) => {
                let reason = RefusalReason::Impossible(format!(
                    "{device} is not available: it is endless, and images must be reproducible"
                ));
                let command = "read".to_owned();
                Err(super::run::uninterpretable_error(&self.process.at, command, reason).into())
            }
            None => Ok(()),
        }
    }
}

#[derive(Clone, Copy)]
enum OpenMode {
    Truncate { clobber: bool },
    Append,
    ReadWrite,
}

/// Returns dash's message for a failure to open a file.
fn describe_open_error(error: FileError) -> String {
    match error {
        FileError::NotFound => "No such file".to_owned(),
        FileError::NotDirectory => "Directory nonexistent".to_owned(),
        other => other.to_string(),
    }
}
