use crate::item::FetchItem;
use imgbuild_base::Digest;
use std::io::{self, Seek as _};
use std::path::{Path, PathBuf};

/// Where fetched files go. It is called from several threads.
pub trait Sink: Send + Sync + 'static {
    type Target: PartialFile;

    /// Makes space for an item. What an earlier, interrupted attempt left may be in it already.
    ///
    /// # Errors
    /// When nothing can be written there; no other place is tried then.
    fn begin(&self, item: &FetchItem) -> io::Result<Self::Target>;
}

/// One file on its way. Dropped without a commit, it may keep what it has for a later attempt.
pub trait PartialFile: io::Write + Send + 'static {
    /// What a complete file becomes.
    type Done: Send + 'static;

    /// How many bytes it has.
    fn len(&self) -> u64;

    /// Whether it has none.
    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The SHA-256 of the bytes it has.
    fn digest(&self) -> Digest;

    /// Forgets them.
    ///
    /// # Errors
    /// When it cannot.
    fn restart(&mut self) -> io::Result<()>;

    /// Keeps the file, whose digest has been found to be the item's. The other items are
    /// fetched meanwhile, so a sink may pass the file on from here.
    ///
    /// # Errors
    /// When it cannot be kept.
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
