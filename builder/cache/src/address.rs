//! Parsing of user-supplied cache addresses.

use imgbuild_base::credentials;
use object_store::ObjectStoreScheme;
use object_store::path::Path;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use url::Url;

/// The address of a cache: `https://…`, `http://…`, `s3://bucket/…`, `gs://bucket/…`,
/// `az://container/…`, `file:///…`, or an absolute path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CacheAddress {
    pub(crate) url: Url,
    pub(crate) scheme: ObjectStoreScheme,
    /// Path of the cache relative to the storage root.
    pub(crate) prefix: Path,
}

/// An invalid cache address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{text:?} is not a cache URL: expected https://, http://, s3://, gs://, az:// or file://, \
     or an absolute path"
)]
pub struct AddressError {
    text: String,
}

impl FromStr for CacheAddress {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let wrong = || AddressError {
            text: text.to_owned(),
        };
        let url = if text.starts_with('/') {
            Url::from_directory_path(text).map_err(|()| wrong())?
        } else {
            text.parse::<Url>().map_err(|_| wrong())?
        };
        let (scheme, prefix) = ObjectStoreScheme::parse(&url).map_err(|_| wrong())?;
        match scheme {
            ObjectStoreScheme::Memory => Err(wrong()),
            _ => Ok(Self {
                url,
                scheme,
                prefix,
            }),
        }
    }
}

impl CacheAddress {
    /// Returns the cache's directory if it is on the local file system.
    pub(crate) fn directory(&self) -> Option<PathBuf> {
        let is_file = self.url.scheme() == "file";
        self.url.to_file_path().ok().filter(|_| is_file)
    }
}

impl fmt::Display for CacheAddress {
    /// Omits the login and the query, which may contain credentials.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = self.url.clone();
        shown.set_query(None);
        f.write_str(&credentials::without_login(shown.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_storage_and_prefix_from_addresses() {
        let parsed = |text: &str| text.parse::<CacheAddress>();
        let prefix = |text: &str| parsed(text).unwrap().prefix.to_string();
        assert_eq!(prefix("s3://bucket/team/cache/"), "team/cache");
        assert_eq!(prefix("https://example.org/cache"), "cache");
        assert_eq!(prefix("/srv/cache"), "srv/cache");
        assert_eq!(parsed("/srv/cache"), parsed("file:///srv/cache/"));
        for bad in ["", "cache", "memory:///x", "ftp://example.org/", "https://"] {
            assert!(parsed(bad).is_err(), "{bad}");
        }
        let secret = parsed("https://me:word@example.org/cache?token=x").unwrap();
        assert_eq!(secret.to_string(), "https://example.org/cache");
    }
}
