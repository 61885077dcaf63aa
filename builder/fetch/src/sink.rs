use crate::item::FetchItem;
use imgbuild_base::Digest;
use std::io::{self, Seek as _};
use std::path::{Path, PathBuf};

/// Destination for fetched files. Called from multiple threads.
pub trait Sink: Send + Sync + 'static {
    type Target: PartialFile;

    /// Opens the target for an item. It may already contain data from an interrupted attempt.
    ///
    /// # Errors
    /// Fails if the target is not writable. No further locations are tried in that case.
    fn begin(&self, item: &FetchItem) -> io::Result<Self::Target>;
}

/// A download in progress. If dropped without a commit, it may keep its data for a later attempt.
pub trait PartialFile: io::Write + Send + 'static {
    /// The result of committing a complete file.
    type Done: Send + 'static;

    /// Returns the number of bytes written so far.
    fn len(&self) -> u64;

    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the SHA-256 of the bytes written so far.
    fn digest(&self) -> Digest;

    /// Discards everything written so far.
    fn restart(&mut self) -> io::Result<()>;

    /// Commits the file once its digest has been verified. Other downloads continue in the
    /// meantime, so a sink may process the file here.
    fn commit(self) -> io::Result<Self::Done>;
}

/// Keeps files in memory.
pub(crate) struct MemorySink;

/// A file in memory.
#[derive(Default)]
pub(crate) struct MemoryFile {
    bytes: Vec<u8>,
    hasher: imgbuild_base::Hasher,
}

impl Sink for MemorySink {
    type Target = MemoryFile;

    fn begin(&self, _item: &FetchItem) -> io::Result<MemoryFile> {
        Ok(MemoryFile::default())
    }
}

impl io::Write for MemoryFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.hasher.update(bytes);
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl PartialFile for MemoryFile {
    type Done = bytes::Bytes;

    fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    fn digest(&self) -> Digest {
        self.hasher.clone().finish()
    }

    fn restart(&mut self) -> io::Result<()> {
        *self = Self::default();
        Ok(())
    }

    fn commit(self) -> io::Result<bytes::Bytes> {
        Ok(self.bytes.into())
    }
}

pub(crate) struct ToFile {
    file: fs_err::File,
    path: PathBuf,
    len: u64,
    hasher: imgbuild_base::Hasher,
}

impl ToFile {
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        Ok(Self {
            file: fs_err::File::create(path)?,
            path: path.to_owned(),
            len: 0,
            hasher: imgbuild_base::Hasher::new(),
        })
    }
}

impl io::Write for ToFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.file.write(bytes)?;
        self.hasher.update(&bytes[..count]);
        self.len += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl PartialFile for ToFile {
    type Done = PathBuf;

    fn len(&self) -> u64 {
        self.len
    }

    fn digest(&self) -> Digest {
        self.hasher.clone().finish()
    }

    fn restart(&mut self) -> io::Result<()> {
        self.file.set_len(0)?;
        self.file.rewind()?;
        self.len = 0;
        self.hasher = imgbuild_base::Hasher::new();
        Ok(())
    }

    fn commit(self) -> io::Result<PathBuf> {
        Ok(self.path)
    }
}
