//! Request headers that belong to certain URLs, such as a login from the netrc file.

use reqwest::Url;
use reqwest::header::HeaderMap;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// Headers by URL prefix. They are looked up again after each redirect, so credentials never follow
/// one to a different server.
#[derive(Default)]
pub(crate) struct ScopedHeaders(Mutex<BTreeMap<String, HeaderMap>>);

impl ScopedHeaders {
    pub(crate) fn set(&self, prefix: &Url, headers: HeaderMap) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(prefix.to_string(), headers);
    }

    /// Returns the headers of the longest prefix of `url`.
    pub(crate) fn get(&self, url: &Url) -> HeaderMap {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let found = all
            .iter()
            .rfind(|(prefix, _)| url.as_str().starts_with(*prefix));
        found.map_or_default(|(_, headers)| headers.clone())
    }
}
