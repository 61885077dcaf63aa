//! Open files and the file descriptor table.

use crate::{Budget, ScriptLine};
use crate::{FileError, FileSystem, InterpretError};
use bytes::Bytes;
use imgbuild_base::TreePath;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// A file descriptor number: 0 is stdin, 1 is stdout and 2 is stderr.
pub type FileDescriptor = u32;

#[derive(Clone, Debug)]
enum OpenStream {
    Null,
    Reader {
        data: Bytes,
        position: usize,
        is_file: bool,
    },
    Sink(Vec<u8>),
    /// A sink that no script reads.
    Log(Vec<u8>),
    File {
        path: TreePath,
        position: usize,
        append: bool,
        readable: bool,
    },
    Endless(&'static str),
}

/// An open file. Clones share their position, like duplicated descriptors.
#[derive(Clone, Debug)]
pub struct Stream(Rc<RefCell<OpenStream>>);

impl Stream {
    fn wrap(open: OpenStream) -> Self {
        Self(Rc::new(RefCell::new(open)))
    }

    /// Creates a stream that reads as empty and discards writes.
    pub fn null() -> Self {
        Self::wrap(OpenStream::Null)
    }

    /// Creates a stream that reads from `data`.
    pub fn reader(data: impl Into<Bytes>) -> Self {
        let data = data.into();
        Self::wrap(OpenStream::Reader {
            data,
            position: 0,
            is_file: false,
        })
    }

    /// Like [`Self::reader`], for the content of a file.
    pub(crate) fn file_reader(data: Bytes) -> Self {
        Self::wrap(OpenStream::Reader {
            data,
            position: 0,
            is_file: true,
        })
    }

    /// Creates a stream that buffers writes for [`Stream::take`].
    pub fn sink() -> Self {
        Self::wrap(OpenStream::Sink(Vec::new()))
    }

    /// Creates a sink for the messages of a script.
    pub(crate) fn log() -> Self {
        Self::wrap(OpenStream::Log(Vec::new()))
    }

    /// Whether writes to this stream go to a pipe or a command substitution.
    pub(crate) fn is_captured(&self) -> bool {
        matches!(&*self.0.borrow(), OpenStream::Sink(_))
    }

    /// Whether writes to this stream cannot affect a script or the tree.
    pub(crate) fn is_unread(&self) -> bool {
        matches!(&*self.0.borrow(), OpenStream::Null | OpenStream::Log(_))
    }

    /// Reads to the end, without changing the position.
    pub(crate) fn peek(&self, files: &mut FileSystem) -> Result<Bytes, FileError> {
        let copy = match &*self.0.borrow() {
            OpenStream::Sink(_) | OpenStream::Log(_) => return Err(FileError::BadDescriptor),
            open => open.clone(),
        };
        Self::wrap(copy).read_all(files)
    }

    /// Creates a stream that writes to a file in the tree.
    pub fn file(path: TreePath, append: bool, readable: bool) -> Self {
        Self::wrap(OpenStream::File {
            path,
            position: 0,
            append,
            readable,
        })
    }

    /// Creates a stream for an endless device such as `/dev/zero`. Reading from it aborts the
    /// script.
    pub fn endless(device: &'static str) -> Self {
        Self::wrap(OpenStream::Endless(device))
    }

    /// Drains and returns the contents of a sink.
    pub fn take(&self) -> Vec<u8> {
        match &mut *self.0.borrow_mut() {
            OpenStream::Sink(data) | OpenStream::Log(data) => std::mem::take(data),
            _ => Vec::new(),
        }
    }

    /// Whether this is the null stream.
    pub fn is_null(&self) -> bool {
        matches!(&*self.0.borrow(), OpenStream::Null)
    }

    pub(crate) fn is_file(&self) -> bool {
        matches!(
            &*self.0.borrow(),
            OpenStream::File { .. } | OpenStream::Reader { is_file: true, .. }
        )
    }

    /// Returns the device path if this stream is an endless device.
    pub fn endless_device(&self) -> Option<&'static str> {
        match &*self.0.borrow() {
            OpenStream::Endless(device) => Some(device),
            _ => None,
        }
    }

    /// Reads from the current position to the end.
    pub fn read_all(&self, files: &mut FileSystem) -> Result<Bytes, FileError> {
        match &mut *self.0.borrow_mut() {
            OpenStream::Null => Ok(Bytes::new()),
            OpenStream::Reader { data, position, .. } => {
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
            _ => Err(FileError::BadDescriptor),
        }
    }

    /// Reads the next line, including its newline. Returns no bytes at EOF.
    pub fn read_line(&self, files: &mut FileSystem) -> Result<Bytes, FileError> {
        let (data, position) = match &mut *self.0.borrow_mut() {
            OpenStream::Null => return Ok(Bytes::new()),
            OpenStream::Reader { data, position, .. } => (data.clone(), *position),
            OpenStream::File {
                path,
                position,
                readable: true,
                ..
            } => (files.content(path)?, *position),
            _ => {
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

    /// Writes at the current position, or at the end in append mode. Returns the number of existing
    /// bytes that had to be copied ([`FileSystem::write_at`]).
    ///
    /// # Errors
    /// Returns [`FileError`] if the stream is not open for writing.
    pub fn write(&self, bytes: &[u8], files: &mut FileSystem) -> Result<usize, FileError> {
        match &mut *self.0.borrow_mut() {
            OpenStream::Null => Ok(0),
            OpenStream::Sink(data) | OpenStream::Log(data) => {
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

/// The file descriptor table.
#[derive(Clone, Debug, Default)]
pub struct Streams {
    table: BTreeMap<FileDescriptor, Stream>,
}

impl Streams {
    pub fn new(input: Stream, output: Stream, errors: Stream) -> Self {
        Self {
            table: BTreeMap::from([(0, input), (1, output), (2, errors)]),
        }
    }

    /// Returns the stream for a descriptor.
    pub fn get(&self, descriptor: FileDescriptor) -> Option<&Stream> {
        self.table.get(&descriptor)
    }

    /// Assigns a stream to a descriptor and returns the previous one.
    pub fn set(&mut self, descriptor: FileDescriptor, stream: Stream) -> Option<Stream> {
        self.table.insert(descriptor, stream)
    }

    /// Closes a descriptor and returns its stream.
    pub fn close(&mut self, descriptor: FileDescriptor) -> Option<Stream> {
        self.table.remove(&descriptor)
    }

    /// Writes to a descriptor.
    ///
    /// # Errors
    /// Returns [`InterpretError`] if the script exceeds its byte limit, and `Ok(Err(_))` if the
    /// descriptor is not open for writing.
    pub fn write(
        &self,
        descriptor: FileDescriptor,
        bytes: &[u8],
        files: &mut FileSystem,
        budget: &mut Budget,
        at: &ScriptLine,
    ) -> Result<Result<(), FileError>, InterpretError> {
        budget.charge_bytes(bytes.len(), at)?;
        let written = match self.get(descriptor) {
            Some(stream) => stream.write(bytes, files),
            None => Err(FileError::BadDescriptor),
        };
        if let Ok(copied) = written {
            budget.charge_bytes(copied, at)?;
        }
        Ok(written.map(|_| ()))
    }
}
