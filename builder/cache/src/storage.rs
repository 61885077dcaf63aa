//! The storage backend of one cache: named files, with size limits and timeouts.

use crate::CacheAddress;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _};
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::http::HttpBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::{Path, PathPart};
use object_store::{
    ClientOptions, ObjectMeta, ObjectStore, ObjectStoreExt as _, ObjectStoreScheme, RetryConfig,
};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for the start of a response.
const FIRST_BYTE: Duration = Duration::from_secs(5);
/// Maximum time without data once a response has started.
const STALL: Duration = Duration::from_secs(10);
/// Minimum number of bytes per [`STALL`] interval. At this rate a build's downloads take a quarter
/// of an hour, so a slower cache is not worth using.
const MIN_BYTES_PER_INTERVAL: usize = 640 << 10;
/// Timeout for uploading an object.
const UPLOAD_TIMEOUT: Duration = Duration::from_mins(10);

/// An error downloading or uploading a file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StorageFault {
    #[error(transparent)]
    Storage(#[from] object_store::Error),
    #[error("no data for {} seconds", FIRST_BYTE.as_secs())]
    Silent,
    #[error("only {0} bytes in {seconds} seconds", seconds = STALL.as_secs())]
    Slow(usize),
    #[error("it sent more than {0} bytes")]
    TooLarge(u64),
    #[error("{0}")]
    Own(#[from] io::Error),
}

/// An open cache.
#[derive(Debug)]
pub(crate) struct Storage {
    pub(crate) address: CacheAddress,
    reader: Box<dyn ObjectStore>,
    writer: Box<dyn ObjectStore>,
    /// Set after a failure, so that the cache is not queried again.
    closed: AtomicBool,
}

impl Storage {
    pub(crate) fn open(address: &CacheAddress) -> Result<Self, object_store::Error> {
        Ok(Self {
            address: address.clone(),
            reader: create_backend(address, STALL)?,
            writer: create_backend(address, UPLOAD_TIMEOUT)?,
            closed: AtomicBool::new(false),
        })
    }

    /// Whether the cache exists. A directory may be missing, for example if it is not mounted.
    pub(crate) fn is_there(&self) -> bool {
        let directory = self.address.directory();
        directory.is_none_or(|directory| directory.is_dir())
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.closed.load(Ordering::Relaxed)
    }

    /// Disables the cache and returns whether it was still enabled.
    pub(crate) fn close(&self) -> bool {
        !self.closed.swap(true, Ordering::Relaxed)
    }

    fn path(&self, name: &str) -> Path {
        let inside = name.split('/').map(PathPart::from);
        self.address.prefix.parts().chain(inside).collect()
    }

    /// Streams a file of at most `most` bytes to `take`. Returns false if it does not exist.
    pub(crate) async fn get(
        &self,
        name: &str,
        most: u64,
        mut take: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> Result<bool, StorageFault> {
        let path = self.path(name);
        let found = tokio::time::timeout(FIRST_BYTE, self.reader.get(&path)).await;
        let found = match found.map_err(|_| StorageFault::Silent)? {
            Err(object_store::Error::NotFound { .. }) => return Ok(false),
            found => found?,
        };
        let mut left = most;
        let (mut since, mut came) = (Instant::now(), 0);
        let mut parts = found.into_stream();
        while let Some(part) = parts.next().await {
            let part = part?;
            left = left
                .checked_sub(part.len() as u64)
                .ok_or(StorageFault::TooLarge(most))?;
            take(&part)?;
            came += part.len();
            if since.elapsed() >= STALL {
                if came < MIN_BYTES_PER_INTERVAL {
                    return Err(StorageFault::Slow(came));
                }
                (since, came) = (Instant::now(), 0);
            }
        }
        Ok(true)
    }

    /// Reads a file of at most `most` bytes into memory.
    pub(crate) async fn read(
        &self,
        name: &str,
        most: u64,
    ) -> Result<Option<Vec<u8>>, StorageFault> {
        let mut bytes = Vec::new();
        let take = |part: &[u8]| {
            bytes.extend_from_slice(part);
            Ok(())
        };
        Ok(self.get(name, most, take).await?.then_some(bytes))
    }

    /// Whether the file exists.
    pub(crate) async fn has(&self, name: &str) -> Result<bool, StorageFault> {
        match self.reader.head(&self.path(name)).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Writes a file atomically, replacing any existing one.
    pub(crate) async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StorageFault> {
        self.writer.put(&self.path(name), bytes.into()).await?;
        Ok(())
    }

    pub(crate) async fn remove(&self, name: &str) -> Result<(), StorageFault> {
        match self.writer.delete(&self.path(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Lists the files in a directory, with their names relative to it.
    pub(crate) async fn list(
        &self,
        directory: &str,
    ) -> Result<Vec<(String, ObjectMeta)>, StorageFault> {
        let files = self.reader.list(Some(&self.path(directory)));
        let files: Vec<ObjectMeta> = files.try_collect().await?;
        Ok(files
            .into_iter()
            .filter_map(|file| {
                let name = file.location.filename()?.to_owned();
                Some((name, file))
            })
            .collect())
    }
}

/// Creates the backend for an address. Credentials come from each provider's standard environment
/// variables: `AWS_…`, `GOOGLE_…`, `AZURE_…`.
fn create_backend(
    address: &CacheAddress,
    silence: Duration,
) -> Result<Box<dyn ObjectStore>, object_store::Error> {
    let url = address.url.as_str();
    // Allow plain HTTP if the user asks for it, since cache content is not trusted anyway.
    let client = ClientOptions::new()
        .with_allow_http(true)
        .with_connect_timeout(CONNECT_TIMEOUT)
        .with_read_timeout(silence)
        .with_timeout_disabled();
    // Do not retry. Anything that is not available right away is built locally.
    let retry = RetryConfig {
        max_retries: 0,
        ..RetryConfig::default()
    };
    Ok(match address.scheme {
        ObjectStoreScheme::AmazonS3 => {
            let builder = AmazonS3Builder::from_env().with_url(url);
            Box::new(
                builder
                    .with_client_options(client)
                    .with_retry(retry)
                    .build()?,
            )
        }
        ObjectStoreScheme::GoogleCloudStorage => {
            // Objects are deleted one at a time, and batches need a second API that compatible servers lack.
            let builder = GoogleCloudStorageBuilder::from_env()
                .with_url(url)
                .with_disable_bulk_delete(true);
            Box::new(
                builder
                    .with_client_options(client)
                    .with_retry(retry)
                    .build()?,
            )
        }
        ObjectStoreScheme::MicrosoftAzure => {
            let builder = MicrosoftAzureBuilder::from_env().with_url(url);
            Box::new(
                builder
                    .with_client_options(client)
                    .with_retry(retry)
                    .build()?,
            )
        }
        ObjectStoreScheme::Http => {
            // The prefix is added to each file name instead.
            let root = &address.url[..url::Position::BeforePath];
            let builder = HttpBuilder::new().with_url(root);
            Box::new(
                builder
                    .with_client_options(client)
                    .with_retry(retry)
                    .build()?,
            )
        }
        _ => Box::new(LocalFileSystem::new()),
    })
}
