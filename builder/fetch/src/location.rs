use imgbuild_base::credentials;
use reqwest::Url;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// The location of a file or directory: an `http`, `https` or `file` URL, or an absolute path.
/// Credentials in a URL are used but never displayed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Location(LocationKind);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum LocationKind {
    Web(Url),
    Local(PathBuf),
}

/// An invalid location.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LocationError {
    #[error("{0:?} is neither a URL (http, https, file) nor an absolute path")]
    Unreadable(String),
    #[error("unsupported URL scheme {0:?}: only http, https and file are supported")]
    Scheme(String),
    #[error("{0:?} is not a plain relative path: expected names separated by single '/'")]
    Path(String),
    /// The text contains a tab, line break or other control character. URL parsers strip some of
    /// these, which would turn `..\r` into `..` after validation (WHATWG URL, section 4.4).
    #[error("{0:?} contains a control character, such as a tab or a newline: remove it")]
    Control(String),
}

impl Location {
    /// Creates a location from an absolute path.
    ///
    /// # Errors
    /// Returns [`LocationError::Unreadable`] if the path is not absolute.
    pub fn local(path: impl Into<PathBuf>) -> Result<Self, LocationError> {
        let path = path.into();
        if path.is_absolute() {
            Ok(Self(LocationKind::Local(path)))
        } else {
            Err(LocationError::Unreadable(path.display().to_string()))
        }
    }

    pub(crate) const fn web(url: Url) -> Self {
        Self(LocationKind::Web(url))
    }

    /// Appends a relative path. It is taken literally, and escaped as needed for URLs.
    ///
    /// # Errors
    /// Returns [`LocationError::Path`] if the path is absolute, empty, or has an empty, `.` or `..`
    /// component, and [`LocationError::Control`] if it contains a control character.
    pub fn join(&self, path: &str) -> Result<Self, LocationError> {
        let bad = |part: &str| matches!(part, "" | "." | "..") || part.contains('\\');
        if path.split('/').any(bad) {
            return Err(LocationError::Path(path.to_owned()));
        }
        reject_control_characters(path)?;
        match &self.0 {
            LocationKind::Local(base) => Ok(Self(LocationKind::Local(base.join(path)))),
            LocationKind::Web(base) => join_url(base, path)
                .map(|url| Self(LocationKind::Web(url)))
                .ok_or_else(|| LocationError::Path(path.to_owned())),
        }
    }

    /// Whether the location is reachable without a network.
    pub const fn is_local(&self) -> bool {
        matches!(self.0, LocationKind::Local(_))
    }

    /// Returns the path of a local location.
    pub fn as_path(&self) -> Option<&Path> {
        match &self.0 {
            LocationKind::Local(path) => Some(path),
            LocationKind::Web(_) => None,
        }
    }

    /// Returns the URL of a remote location.
    pub(crate) const fn as_url(&self) -> Option<&Url> {
        match &self.0 {
            LocationKind::Web(url) => Some(url),
            LocationKind::Local(_) => None,
        }
    }

    /// Returns the origin of a remote location, such as `https://mirror.example`.
    pub(crate) fn server(&self) -> Option<String> {
        Some(self.as_url()?.origin().ascii_serialization())
    }

    /// Returns the last path component, such as "debian".
    pub(crate) fn last_part(&self) -> Option<&str> {
        match &self.0 {
            LocationKind::Local(path) => path.file_name()?.to_str(),
            LocationKind::Web(url) => url.path().trim_end_matches('/').rsplit('/').next(),
        }
    }

    /// Returns the sibling location with the last path component replaced by `name`.
    pub(crate) fn with_file_name(&self, name: &str) -> Self {
        match &self.0 {
            LocationKind::Local(path) => Self(LocationKind::Local(path.with_file_name(name))),
            LocationKind::Web(url) => {
                let mut url = url.clone();
                if let Ok(mut parts) = url.path_segments_mut() {
                    parts.pop_if_empty().pop().push(name);
                }
                Self(LocationKind::Web(url))
            }
        }
    }
}

fn reject_control_characters(text: &str) -> Result<(), LocationError> {
    if text.contains(char::is_control) {
        return Err(LocationError::Control(text.to_owned()));
    }
    Ok(())
}

/// Appends `path` to a URL. Returns `None` unless the URL parser keeps each component as exactly
/// one segment under `base`.
fn join_url(base: &Url, path: &str) -> Option<Url> {
    let mut url = base.clone();
    url.path_segments_mut()
        .ok()?
        .pop_if_empty()
        .extend(path.split('/'));
    let directory = base.path().trim_end_matches('/');
    let below = url.path().strip_prefix(directory)?.strip_prefix('/')?;
    let parsed = below.split('/');
    let plain = parsed.clone().all(|part| !matches!(part, "" | "." | ".."));
    if !plain || parsed.count() != path.split('/').count() {
        return None;
    }
    // Amazon S3 reads `+` as a space. apt escapes it too (`pkgAcquire::URIEncode`).
    let escaped = format!("{directory}/{}", below.replace('+', "%2B"));
    url.set_path(&escaped);
    Some(url)
}

impl FromStr for Location {
    type Err = LocationError;

    fn from_str(text: &str) -> Result<Self, LocationError> {
        let unreadable = || LocationError::Unreadable(text.to_owned());
        if text.starts_with('/') {
            return Self::local(text.trim_end_matches('/')).or_else(|_| Self::local("/"));
        }
        reject_control_characters(text)?;
        let mut url: Url = text.parse().map_err(|_| unreadable())?;
        match url.scheme() {
            "http" | "https" => {
                url.set_fragment(None);
                // Normalize the trailing slash so that lists of base URLs can be deduplicated.
                if let Ok(mut parts) = url.path_segments_mut() {
                    parts.pop_if_empty();
                }
                Ok(Self(LocationKind::Web(url)))
            }
            "file" => url
                .to_file_path()
                .map_err(|()| unreadable())
                .and_then(Self::local),
            other => Err(LocationError::Scheme(other.to_owned())),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            LocationKind::Local(path) => write!(f, "{}", path.display()),
            LocationKind::Web(url) => f.write_str(&credentials::hide(url.as_str())),
        }
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Location({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn location(text: &str) -> Location {
        text.parse().unwrap()
    }

    #[test]
    fn joins_a_base_and_a_relative_path() {
        for (base, path, expected) in [
            (
                "http://host/debian/",
                "pool/a_1+b~2.deb",
                "http://host/debian/pool/a_1%2Bb~2.deb",
            ),
            (
                "http://host/debian",
                "a%3a?#b",
                "http://host/debian/a%253a%3F%23b",
            ),
            ("https://host", "x", "https://host/x"),
            ("/srv/debian/", "pool/x", "/srv/debian/pool/x"),
            ("file:///srv/my%20mirror", "x", "/srv/my mirror/x"),
            ("/", "x", "/x"),
        ] {
            assert_eq!(location(base).join(path).unwrap().to_string(), expected);
        }
        for bad in ["", "/etc/passwd", "a//b", "../x", "a/../b", "a/.", "a\\b"] {
            for base in ["http://host/debian", "/srv"] {
                let refused = location(base).join(bad);
                assert_eq!(refused, Err(LocationError::Path(bad.to_owned())));
            }
        }
    }

    #[test]
    fn rejects_control_characters() {
        for bad in [
            "..\r\r", ".\t./x", "a/.\n.", "a\r\nb", "a\0", "a\u{7f}", "a\u{85}b",
        ] {
            for base in ["http://h/x", "/srv"] {
                let refused = location(base).join(bad);
                assert_eq!(refused, Err(LocationError::Control(bad.to_owned())));
            }
            let text = format!("http://h/{bad}");
            let refused = text.parse::<Location>();
            assert_eq!(refused, Err(LocationError::Control(text)));
        }
    }

    #[test]
    fn rejects_unsupported_schemes_and_malformed_locations() {
        let scheme = LocationError::Scheme("ftp".to_owned());
        assert_eq!("ftp://host/x".parse::<Location>(), Err(scheme));
        for bad in ["", "debian", "./x", "http://", "file://host/x"] {
            let refused = bad.parse::<Location>();
            assert_eq!(refused, Err(LocationError::Unreadable(bad.to_owned())));
        }
    }

    #[test]
    fn passwords_are_redacted() {
        let secret = location("http://me:hunter2@host/debian");
        assert_eq!(secret.to_string(), "http://hidden@host/debian");
        assert!(!format!("{secret:?}").contains("hunter2"));
        let token = location("http://hunter2@host/x?token=hunter2");
        assert_eq!(token.to_string(), "http://hidden@host/x?token=hidden");
    }

    proptest! {
        #[test]
        fn parsing_never_panics(text in ".*") {
            if let Ok(place) = text.parse::<Location>() {
                prop_assert!(!place.to_string().is_empty());
            }
        }

        #[test]
        fn joined_path_stays_under_its_base(path in "[a./%\\\\\r\t:?#]{0,9}|.*") {
            let base = location("http://host/debian");
            if let Ok(place) = base.join(&path) {
                prop_assert!(place.to_string().starts_with("http://host/debian/"), "{place}");
                // The URL must survive reparsing unchanged, with no characters dropped.
                prop_assert_eq!(location(&place.to_string()), place);
            }
        }
    }
}
