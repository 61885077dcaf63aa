//! Container registries (the OCI distribution-spec and its token protocol).
//!
//! Manifests and blobs are ordinary downloads. A [`Session`] authorizes each attempt, so the same
//! retries, pauses and redirect rules apply to the requests that this takes.

mod certificates;
mod challenge;
mod connection;
mod hint;
mod login;
mod session;
mod token;

pub(crate) use hint::hint_for_error;
pub(crate) use session::Session;

use crate::location::Location;
use imgbuild_base::Digest;
use reqwest::Url;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A repository whose manifests and blobs the fetcher can download.
#[derive(Clone, Debug)]
pub struct Repository(Url);

impl Repository {
    /// Returns the location of a manifest or index, given a tag or `sha256:DIGEST`.
    pub fn manifest(&self, reference: &str) -> Location {
        self.location("manifests", reference)
    }

    pub fn blob(&self, digest: Digest) -> Location {
        self.location("blobs", &format!("sha256:{digest}"))
    }

    fn location(&self, kind: &str, name: &str) -> Location {
        let mut url = self.0.clone();
        url.set_path(&format!("{}{kind}/{name}", self.0.path()));
        Location::web(url)
    }
}

/// The sessions of all open repositories, by `HOST/NAME`.
#[derive(Default)]
pub(crate) struct Sessions(Mutex<BTreeMap<String, Arc<Session>>>);

impl Sessions {
    fn lock_all(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Session>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a repository, and calls `open` if it has no session yet.
    pub(crate) fn repository<E>(
        &self,
        host: &str,
        name: &str,
        open: impl FnOnce() -> Result<Session, E>,
    ) -> Result<Repository, E> {
        let key = format!("{host}/{name}");
        if let Some(session) = self.lock_all().get(&key) {
            return Ok(Repository(session.base().clone()));
        }
        // Opening may wait for a server, so other downloads must not be locked out meanwhile.
        let session = Arc::new(open()?);
        let base = self.lock_all().entry(key).or_insert(session).base().clone();
        Ok(Repository(base))
    }

    /// Returns the session of the repository that contains a manifest or blob.
    pub(crate) fn find(&self, url: &Url) -> Option<Arc<Session>> {
        let base = url.join("..").ok()?;
        let all = self.lock_all();
        all.values().find(|one| *one.base() == base).cloned()
    }
}
