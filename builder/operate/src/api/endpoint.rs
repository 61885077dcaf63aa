use imgbuild_base::{Classified, ErrorClass, Failure};
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::str::FromStr;

/// A member's client URL: `https://HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint(String);

impl Endpoint {
    /// Returns the endpoint for a local port that is forwarded to a member.
    pub fn loopback(port: u16) -> Self {
        Self(format!("https://127.0.0.1:{port}"))
    }

    pub(crate) fn has_tls(&self) -> bool {
        self.0.starts_with("https:")
    }

    /// Returns the name or address, without brackets.
    pub(crate) fn host(&self) -> String {
        let url = reqwest::Url::parse(&self.0).ok();
        let host = url.as_ref().and_then(reqwest::Url::host_str);
        host.unwrap_or_default().trim_matches(['[', ']']).to_owned()
    }

    pub(crate) fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        let url = reqwest::Url::parse(&self.0).map_err(io::Error::other)?;
        url.socket_addrs(|| None)
    }
}

/// An invalid endpoint.
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not an endpoint: expected https://HOST:PORT")]
pub struct EndpointError(String);

impl Classified for EndpointError {
    fn class(&self) -> ErrorClass {
        Failure::Usage.into()
    }
}

impl FromStr for Endpoint {
    type Err = EndpointError;

    fn from_str(text: &str) -> Result<Self, EndpointError> {
        let wrong = || EndpointError(text.to_owned());
        let url = reqwest::Url::parse(text).map_err(|_| wrong())?;
        let is_plain = matches!(url.path(), "" | "/") && url.query().is_none();
        match url.scheme() {
            "https" | "http" if is_plain && url.has_host() => {
                Ok(Self(text.trim_end_matches('/').to_owned()))
            }
            _ => Err(wrong()),
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_scheme_host_and_port() {
        let shown = |text: &str| text.parse::<Endpoint>().ok().map(|it| it.to_string());
        let good = "https://[fd00::1]:2379";
        assert_eq!(shown(good).as_deref(), Some(good));
        assert_eq!(
            shown("https://n1:2379/").as_deref(),
            Some("https://n1:2379")
        );
        for bad in ["10.0.0.1:2379", "https://n1/v3", "ftp://n1", "n1", ""] {
            assert_eq!(shown(bad), None, "{bad}");
        }
    }
}
