//! Downloads files with a known SHA-256.
//!
//! With a pinned digest, the source of a file does not matter: it can be a third-party mirror,
//! plain http, or a directory on a USB drive. This crate tries each location in turn until one has
//! the expected content, and rejects anything else.
//!
//! - A [`Location`] is an `http`, `https` or `file` URL, or an absolute path.
//! - [`mirrors`] builds the ordered list of Debian mirrors.
//! - A [`FetchItem`] describes one file to download: its digest, length and locations.
//! - A [`Fetcher`] downloads many items concurrently into a [`Sink`], which the caller connects to
//!   its store. [`Fetcher::fetch_bytes`] keeps small items in memory.
//! - [`Fetcher::get_unpinned`] fetches signed indexes, the only files without a known digest. The
//!   result is wrapped in [`Unverified`] and cannot be used until it is checked.
//! - [`Fetcher::open_repository`] gives access to a [`Repository`] of container images.
//! - [`netrc`] has the logins for other servers.
//!
//! Servers are untrusted until their content is verified. Every file has a [`Length`] or a size
//! limit, and a very slow body counts as stalled. Redirects may not point to a local file, nor to
//! this machine or a private network unless the original location is also internal.
//!
//! All calls block; the tokio runtime is confined to the [`Fetcher`]. Proxies are read from the
//! environment (`http_proxy`, `https_proxy`, `no_proxy`, `all_proxy`), and CA certificates from the
//! system or from `SSL_CERT_FILE` and `SSL_CERT_DIR`.
//!
//! # How a file is fetched
//!
//! Locations are tried in order. An interrupted or stalled transfer is resumed (RFC 9110,
//! section 14) from the same location as long as it makes progress, and then from the next, since
//! the digest guarantees identical content. A location is not retried if it lacks the file, sends
//! too much data or sends the wrong content. If all locations fail but one might recover, another
//! round starts after a delay. The error lists every location and its failure.
//!
//! A server that is silent or fails with 5xx is waited for once, up to [`FetchOptions::outage`], and
//! then gets no more requests. Neither does one that has blocked this address.
//!
//! A server that throttles requests is skipped until its `Retry-After` has elapsed. Files that are
//! not available elsewhere wait for it, up to [`FetchOptions::patience`].

mod attempt;
mod client;
mod download;
mod error;
mod fault_log;
mod fetcher;
mod headers;
mod http;
mod internal;
mod item;
mod length;
mod local;
mod location;
pub mod mirrors;
pub mod netrc;
mod options;
mod outage;
mod registry;
mod registry_paths;
mod sink;
mod throttle;
mod tls;
mod unverified;

pub use error::{Attempt, FetchError, ItemError, MirrorFault, RegistryStep};
pub use fetcher::Fetcher;
pub use item::FetchItem;
pub use length::Length;
pub use location::{Location, LocationError};
pub use options::FetchOptions;
pub use registry::Repository;
pub use registry_paths::RegistryPaths;
pub use sink::{PartialFile, Sink};
pub use tls::install_tls_provider;
pub use unverified::Unverified;
