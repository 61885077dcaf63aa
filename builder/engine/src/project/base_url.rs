//! The URL at which a build's files are published.

use std::str::FromStr;

/// The base URL of a build's files. Always ends with a slash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BaseUrl(String);

#[derive(Debug, thiserror::Error)]
#[error(
    "{0:?} is not a base URL: expected, for example, \
     https://images.example.org/home/ or file:///srv/images/home/"
)]
pub struct BaseUrlError(String);

impl BaseUrl {
    /// Returns the URL, including the trailing slash.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for BaseUrl {
    type Err = BaseUrlError;

    fn from_str(text: &str) -> Result<Self, BaseUrlError> {
        let rest = ["https://", "http://", "file:///"]
            .iter()
            .find_map(|scheme| text.strip_prefix(scheme));
        let plain = |c: char| c.is_ascii_graphic() && !"\"<>?#\\^`{|}".contains(c);
        match rest {
            Some(rest) if !rest.is_empty() && rest.chars().all(plain) => {
                Ok(Self(format!("{}/", text.trim_end_matches('/'))))
            }
            _ => Err(BaseUrlError(text.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalises_to_one_trailing_slash() {
        for good in ["https://a.example/b", "https://a.example/b//"] {
            let url: BaseUrl = good.parse().unwrap();
            assert_eq!(url.0, "https://a.example/b/");
        }
        assert!("file:///srv".parse::<BaseUrl>().is_ok());
    }

    #[test]
    fn rejects_invalid_urls() {
        for bad in [
            "",
            "a/b",
            "https://",
            "file://srv",
            "ftp://a/",
            "http://a b/",
            "http://a/?x",
        ] {
            assert!(bad.parse::<BaseUrl>().is_err(), "{bad}");
        }
    }
}
