//! Open files and the table of their descriptors.

use crate::{Budget, ScriptLine};
use crate::{FileError, FileSystem, InterpretError};
use bytes::Bytes;
use imgbuild_base::TreePath;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The number of an open file: 0 input, 1 output, 2 errors.
pub type FileDescriptor = u32;

#[derive(Debug)]
enum OpenStream {
    Null,
    Reader {
        data: Bytes,
        position: usize,
    },
    Sink(Vec<u8>),
    File {
        path: TreePath,
        position: usize,
        append: bool,
        readable: bool,
    },
    Endless(&'static str),
}

/// An open file. Copies share one position, as duplicated descriptors do.
#[derive(Clone, Debug)]
pub struct Stream(Rc<RefCell<OpenStream>>);

impl Stream {
    fn of(open: OpenStream) -> Self {
        Self(Rc::new(RefCell::new(open)))
    }

    /// Ends at once when read, forgets what is written.
    #[must_use]
    pub fn null() -> Self {
        Self::of(OpenStream::Null)
    }

    /// Gives `data` when read.
    #[must_use]
    pub fn reader(data: impl Into<Bytes>) -> Self {
        let data = data.into();
        Self::of(OpenStream::Reader { data, position: 0 })
    }

    /// Collects what is written, for [`Stream::take`].
    #[must_use]
    pub fn sink() -> Self {
        Self::of(OpenStream::Sink(Vec::new()))
    }

    /// A file of the tree opened for writing.
    #[must_use]
    pub fn file(path: TreePath, append: bool, readable: bool) -> Self {
        Self::of(OpenStream::File {
            path,
            position: 0,
            append,
            readable,
        })
    }

    /// A device that never ends, such as `/dev/zero`: reading it ends the script.
    #[must_use]
    pub fn endless(device: &'static str) -> Self {
        Self::of(OpenStream::Endless(device))
    }

    /// What was written to a sink so far; the sink is empty afterwards.
    #[must_use]
    pub fn take(&self) -> Vec<u8> {
        match &mut *self.0.borrow_mut() {
            OpenStream::Sink(data) => std::mem::take(data),
            _ => Vec::new(),
        }
    }

    /// Whether writing to it has no effect.
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(&*self.0.borrow(), OpenStream::Null)
    }

    /// The endless device behind it.
    #[must_use]
    pub fn endless_device(&self) -> Option<&'static str> {
        match &*self.0.borrow() {
            OpenStream::Endless(device) => Some(device),
            _ => None,
        }
    }

    /// Everything from the position to the end.
    ///
    /// # Errors
    /// [`FileError`] when it cannot be read.
    pub fn read_all(&self, files: &mut FileSystem) -> Result<Bytes, FileError> {
        match &mut *self.0.borrow_mut() {
            OpenStream::Null => Ok(Bytes::new()),
            OpenStream::Reader { data, position } => {
                let rest = data.slice((*position).min(data.len())..);
                *position = data.len();
                Ok(rest)
            }
            OpenStream::File {
                path,
                position,
                readable: true,
                ..
            } => {
                let data = files.content(path)?;
                let rest = data.slice((*position).min(data.len())..);
                *position = data.len();
                Ok(rest)
            }
            OpenStream::Sink(_) | OpenStream::File { .. } | OpenStream::Endless(_) => {
                Err(FileError::BadDescriptor)
            }
        }
    }

    /// The next line with its newline; empty at the end.
    ///
    /// # Errors
    /// [`FileError`] when it cannot be read.
    pub fn read_line(&self, files: &mut FileSystem) -> Result<Bytes, FileError> {
        let (data, position) = match &mut *self.0.borrow_mut() {
            OpenStream::Null => return Ok(Bytes::new()),
            OpenStream::Reader { data, position } => (data.clone(), *position),
            OpenStream::File {
                path,
                position,
                readable: true,
                ..
            } => (files.content(path)?, *position),
            OpenStream::Sink(_) | OpenStream::File { .. } | OpenStream::Endless(_) => {
                return Err(FileError::BadDescriptor);
            }
        };
        let rest = data.slice(position.min(data.len())..);
        let end = rest.iter().position(|byte| *byte == b'\n');
        let line = rest.slice(..end.map_or(rest.len(), |end| end + 1));
        if let OpenStream::Reader { position, .. } | OpenStream::File { position, .. } =
            &mut *self.0.borrow_mut()
        {
            *position += line.len();
        }
        Ok(line)
    }

    /// Writes at the position, or at the end of a file opened for appending. Returns how many
    /// bytes it copied beside those ([`FileSystem::write_at`]).
    ///
    /// # Errors
    /// [`FileError`] when it is not open for writing.
    pub fn write(&self, bytes: &[u8], files: &mut FileSystem) -> Result<usize, FileError> {
        match &mut *self.0.borrow_mut() {
            OpenStream::Null => Ok(0),
            OpenStream::Sink(data) => {
                data.extend_from_slice(bytes);
                Ok(0)
            }
            OpenStream::File {
                path,
                position,
                append,
                ..
            } => {
                let at = if *append { None } else { Some(*position) };
                *position += bytes.len();
                Ok(files.write_at(path, at, bytes))
            }
            OpenStream::Reader { .. } => Err(FileError::BadDescriptor),
            OpenStream::Endless("/dev/full") => Err(FileError::NoSpace),
            OpenStream::Endless(_) => Ok(0),
        }
    }
}

/// Open files by descriptor.
#[derive(Clone, Debug, Default)]
pub struct Streams {
    table: BTreeMap<FileDescriptor, Stream>,
}

impl Streams {
    #[must_use]
    pub fn new(input: Stream, output: Stream, errors: Stream) -> Self {
        Self {
            table: BTreeMap::from([(0, input), (1, output), (2, errors)]),
        }
    }

    /// The open file behind a descriptor.
    #[must_use]
    pub fn get(&self, descriptor: FileDescriptor) -> Option<&Stream> {
        self.table.get(&descriptor)
    }

    /// Opens or replaces a descriptor; returns what was there.
    pub fn set(&mut self, descriptor: FileDescriptor, stream: Stream) -> Option<Stream> {
        self.table.insert(descriptor, stream)
    }

    /// Closes a descriptor; returns what was there.
    pub fn close(&mut self, descriptor: FileDescriptor) -> Option<Stream> {
        self.table.remove(&descriptor)
    }

    /// Writes to a descriptor.
    ///
    /// # Errors
    /// [`InterpretError`] when the script has written too much; `Ok(Err(_))` when it is not open for
    /// writing.
    pub fn write(
        &self,
        descriptor: FileDescriptor,
        bytes: &[u8],
        files: &mut FileSystem,
        budget: &mut Budget,
        at: &ScriptLine,
    ) -> Result<Result<(), FileError>, InterpretError> {
        budget.bytes(bytes.len(), at)?;
        let written = match self.get(descriptor) {
            Some(stream) => stream.write(bytes, files),
            None => Err(FileError::BadDescriptor),
        };
        if let Ok(copied) = written {
            budget.bytes(copied, at)?;
        }
        Ok(written.map(|_| ()))
    }
}
