//! Downloads into the store.

use super::StepError;
use crate::kept_downloads::fetch_once;
use imgbuild_base::Digest;
use imgbuild_fetch::{FetchError, FetchItem, Fetcher, ItemError, Location, PartialFile, Sink};
use imgbuild_store::{ObjectWriter, Store, VerifiedObject};
use std::io::{self, Write};
use std::path::Path;
use std::sync::mpsc::Sender;
use std::time::Instant;

/// Size limit for archives of unknown length, in bytes. Go's is about 80 MB and etcd's about 30 MB.
pub(crate) const LARGEST_ARCHIVE: u64 = 256 << 20;

/// Writes downloads to the store and reports each one as soon as it completes.
pub(crate) struct StoreSink {
    store: Store,
    done: Sender<FetchedFile>,
}

/// A file that was fetched into the store.
pub(crate) struct FetchedFile {
    pub(crate) object: VerifiedObject,
    /// Start time of the download.
    pub(crate) began: Instant,
}

impl StoreSink {
    /// Creates a sink into `store` that sends each finished object to `done`.
    pub(crate) fn new(store: &Store, done: Sender<FetchedFile>) -> Self {
        Self {
            store: store.clone(),
            done,
        }
    }
}

/// A download in progress.
pub(crate) struct ActiveDownload {
    writer: ObjectWriter,
    expected: Digest,
    size: Option<u64>,
    began: Instant,
    done: Sender<FetchedFile>,
}

impl Sink for StoreSink {
    type Target = ActiveDownload;

    fn begin(&self, item: &FetchItem) -> io::Result<ActiveDownload> {
        let writer = self
            .store
            .partial_writer(item.digest)
            .map_err(io::Error::from)?;
        Ok(ActiveDownload {
            writer,
            expected: item.digest,
            size: item.length.exact(),
            began: Instant::now(),
            done: self.done.clone(),
        })
    }
}

impl Write for ActiveDownload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

impl PartialFile for ActiveDownload {
    type Done = VerifiedObject;

    fn len(&self) -> u64 {
        self.writer.len()
    }

    fn digest(&self) -> Digest {
        self.writer.digest()
    }

    fn restart(&mut self) -> io::Result<()> {
        self.writer.restart().map_err(io::Error::from)
    }

    fn commit(self) -> io::Result<VerifiedObject> {
        let object = self
            .writer
            .commit_expecting(self.expected, self.size)
            .map_err(io::Error::from)?;
        // The receiver is gone if the build has failed; the object is stored anyway.
        let _ = self.done.send(FetchedFile {
            object: object.clone(),
            began: self.began,
        });
        Ok(object)
    }
}

/// Fetches files into the store.
pub fn fetch_into_store(
    fetcher: &Fetcher,
    store: &Store,
    items: Vec<FetchItem>,
) -> Result<Vec<VerifiedObject>, FetchError> {
    let (sender, _receiver) = std::sync::mpsc::channel();
    fetcher.fetch_all(items, std::sync::Arc::new(StoreSink::new(store, sender)))
}

/// Fetches one file into the store.
pub(crate) fn fetch_one(
    fetcher: &Fetcher,
    store: &Store,
    item: FetchItem,
) -> Result<VerifiedObject, FetchError> {
    let what = item.what.clone();
    let mut objects = fetch_into_store(fetcher, store, vec![item])?;
    objects.pop().ok_or_else(|| {
        let why = "no result".to_owned();
        FetchError::Items(vec![ItemError::Broken { what, why }])
    })
}

/// Returns a function that downloads a URL to a file, for crates that do their own verification.
pub(crate) fn fetch_to_file(
    fetcher: &Fetcher,
) -> impl Fn(&str, &Path) -> Result<(), Box<dyn std::error::Error + Send + Sync>> + Sync {
    move |url, path| {
        let place: Location = url.parse()?;
        fetcher.get_unpinned_file(&place.to_string(), &[place], LARGEST_ARCHIVE, path)?;
        Ok(())
    }
}

/// Like [`fetch_to_file`], but keeps the files in `dir` and reuses those that it has.
pub(crate) fn fetch_through<'a>(
    fetcher: &'a Fetcher,
    dir: &'a Path,
) -> impl Fn(&str, &Path) -> Result<(), Box<dyn std::error::Error + Send + Sync>> + Sync + 'a {
    move |url, path| {
        let kept = fetch_once(dir, url, |partial| fetch_to_file(fetcher)(url, partial))??;
        fs_err::copy(kept, path)?;
        Ok(())
    }
}

/// Imports an external file into the store, verifying that it matches `digest`.
pub(crate) fn import_file(
    store: &Store,
    path: &Path,
    digest: Digest,
) -> Result<VerifiedObject, StepError> {
    let mut file = fs_err::File::open(path)?;
    let mut writer = store.writer()?;
    let len = io::copy(&mut file, &mut writer)?;
    Ok(writer.commit_expecting(digest, Some(len))?)
}
