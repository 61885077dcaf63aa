use crate::client::LazyClient;
use crate::download::{DownloadContext, DownloadRequest};
use crate::error::{FetchError, ItemError};
use crate::fault_log::FaultLog;
use crate::headers::ScopedHeaders;
use crate::item::FetchItem;
use crate::length::Length;
use crate::location::Location;
use crate::options::FetchOptions;
use crate::outage::Outages;
use crate::registry::{self, Repository, Session, Sessions};
use crate::sink::{MemoryFile, MemorySink, PartialFile, Sink, ToFile};
use crate::throttle::Throttles;
use crate::tls::install_tls_provider;
use crate::unverified::Unverified;
use bytes::Bytes;
use imgbuild_base::Events;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::runtime::Runtime;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// Downloads files. See the crate documentation for details.
pub struct Fetcher {
    runtime: Runtime,
    pub(crate) context: Arc<DownloadContext>,
}

impl std::fmt::Debug for Fetcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Fetcher")
            .field(&self.context.options)
            .finish()
    }
}

impl Fetcher {
    /// Sets up the runtime without making any requests. Like all other methods here, this must not
    /// be called from within an async runtime.
    pub fn new(options: FetchOptions, events: &Events) -> Result<Self, FetchError> {
        install_tls_provider();
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .thread_name("fetch")
            .build()
            .map_err(|error| FetchError::Setup(error.to_string()))?;
        Ok(Self {
            runtime,
            context: Arc::new(DownloadContext {
                client: LazyClient::default(),
                headers: ScopedHeaders::default(),
                registries: Sessions::default(),
                options,
                events: events.clone(),
                told: FaultLog::new(events),
                outages: Outages::default(),
                throttles: Throttles::default(),
            }),
        })
    }

    /// Fetches all items into the sink concurrently, and returns the results in order.
    ///
    /// # Errors
    /// Returns [`FetchError::Items`] with every item that failed. The others were fetched and kept.
    pub fn fetch_all<S: Sink>(
        &self,
        items: Vec<FetchItem>,
        sink: Arc<S>,
    ) -> Result<Vec<<S::Target as PartialFile>::Done>, FetchError> {
        let slots = Arc::new(Semaphore::new(self.context.options.jobs.max(1)));
        let number = items.len();
        self.runtime.block_on(async move {
            let mut tasks = JoinSet::new();
            for (index, item) in items.into_iter().enumerate() {
                let (context, sink) = (self.context.clone(), sink.clone());
                let slots = slots.clone();
                tasks.spawn(async move {
                    // The semaphore is never closed. If it were, downloads would just run without a
                    // limit.
                    let _slot = slots.acquire().await.ok();
                    let begun = tokio::task::block_in_place(|| sink.begin(&item));
                    let fetched = match begun {
                        Ok(target) => context.fetch_pinned(&item, target).await,
                        Err(source) => Err(ItemError::Sink {
                            what: item.what.clone(),
                            source,
                        }),
                    };
                    (index, fetched)
                });
            }
            let mut done: Vec<Option<_>> = (0..number).map(|_| None).collect();
            let mut failed = Vec::new();
            while let Some(joined) = tasks.join_next().await {
                match joined {
                    Ok((index, Ok(one))) => done[index] = Some(one),
                    Ok((index, Err(error))) => failed.push((index, error)),
                    Err(error) => failed.push((
                        number,
                        ItemError::Broken {
                            what: "files".to_owned(),
                            why: error.to_string(),
                        },
                    )),
                }
            }
            if failed.is_empty() {
                return Ok(done.into_iter().flatten().collect());
            }
            failed.sort_by_key(|(index, _)| *index);
            let failed = failed.into_iter().map(|(_, error)| error);
            Err(FetchError::Items(failed.collect()))
        })
    }

    /// Fetches items into memory and returns their contents in order.
    pub fn fetch_bytes(&self, items: Vec<FetchItem>) -> Result<Vec<Bytes>, FetchError> {
        self.fetch_all(items, Arc::new(MemorySink))
    }

    /// Fetches a file with an unknown digest and at most `max_size` bytes from the first location
    /// that has it, and returns that location too. To reject one location's response and try the
    /// next, pass one candidate at a time.
    ///
    /// # Errors
    /// Returns [`FetchError::Items`] with a single item.
    pub fn get_unpinned(
        &self,
        what: &str,
        candidates: &[Location],
        max_size: u64,
    ) -> Result<(Unverified<Bytes>, Location), FetchError> {
        self.download_unpinned(what, candidates, max_size, MemoryFile::default())
    }

    /// Like [`Self::get_unpinned`], but writes to a new file at `path` instead of memory.
    ///
    /// # Errors
    /// Returns [`FetchError::Items`] with a single item.
    pub fn get_unpinned_file(
        &self,
        what: &str,
        candidates: &[Location],
        max_size: u64,
        path: &Path,
    ) -> Result<(Unverified<PathBuf>, Location), FetchError> {
        let file = ToFile::create(path).map_err(|source| {
            let what = what.to_owned();
            FetchError::Items(vec![ItemError::Sink { what, source }])
        })?;
        self.download_unpinned(what, candidates, max_size, file)
    }

    /// Prepares downloads from the repository `name` on `host`. They use the credentials that
    /// `podman login` or `docker login` saved, if there are any.
    pub fn open_repository(&self, host: &str, name: &str) -> Result<Repository, FetchError> {
        let context = &self.context;
        context.registries.repository(host, name, || {
            let session = Session::open(host, name, &context.options, &context.events);
            self.runtime.block_on(session)
        })
    }

    /// Returns what to do about a failed download from a repository.
    pub fn repository_hint(&self, host: &str, name: &str, error: &FetchError) -> String {
        registry::hint_for_error(&self.context.options.registries, host, name, error)
    }

    fn download_unpinned<T: PartialFile>(
        &self,
        what: &str,
        candidates: &[Location],
        max_size: u64,
        mut target: T,
    ) -> Result<(Unverified<T::Done>, Location), FetchError> {
        let wanted = DownloadRequest {
            what,
            places: candidates,
            length: Length::AtMost(max_size),
            pinned: false,
        };
        self.runtime.block_on(async {
            let from = self.context.try_in_rounds(&wanted, &mut target, |_| Ok(()));
            let from = from.await.map_err(|error| FetchError::Items(vec![error]))?;
            let done = target.commit().map_err(|source| {
                let what = what.to_owned();
                FetchError::Items(vec![ItemError::Sink { what, source }])
            })?;
            Ok((Unverified::new(done), from))
        })
    }
}
