//! Web URLs. The `url` crate decides whether one is valid, but recipes keep them as written, since
//! the text ends up in locks and on nodes.

use std::net::{Ipv4Addr, SocketAddr};
use url::{Host, Url};

const SCHEMES: [&str; 2] = ["http://", "https://"];

/// Parses an http or https URL without a fragment.
///
/// Browsers repair some errors, and so does `url`. They are rejected here, because curl and etcd get
/// the original text.
pub(crate) fn parse_url(text: &str) -> Option<Url> {
    let rest = strip_scheme(text)?;
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"#\"\\".contains(&byte);
    if rest.starts_with('/') || strip_scheme(rest).is_some() || !rest.bytes().all(is_plain) {
        return None;
    }
    Url::parse(&strip_zone(text)).ok()
}

fn strip_scheme(text: &str) -> Option<&str> {
    SCHEMES.iter().find_map(|scheme| text.strip_prefix(scheme))
}

/// Removes the interface from a link-local address (RFC 6874), which curl supports but `url` does not.
fn strip_zone(text: &str) -> String {
    let without = || {
        let (start, rest) = text.split_once(']')?;
        let zone = start.rfind('[')? + start.rsplit('[').next()?.find('%')? + 1;
        Some(format!("{}]{rest}", &start[..zone]))
    };
    without().unwrap_or_else(|| text.to_owned())
}

/// Validates the URL of a directory, and strips its trailing slash.
pub(super) fn parse_directory(text: &str) -> Option<String> {
    let url = parse_url(text)?;
    (url.query().is_none()).then(|| text.trim_end_matches('/').to_owned())
}

/// Parses a URL that has only a scheme, a host and an explicit port, as etcd requires. An IPv6
/// address is returned without brackets.
pub(crate) fn parse_origin(text: &str) -> Option<(String, u16)> {
    let url = parse_url(text).filter(|url| url.path() == "/" && url.query().is_none())?;
    // `url` drops a scheme's default port.
    let (start, port) = text.rsplit_once(':')?;
    let written = strip_scheme(start).filter(|host| !host.contains(['@', '%']))?;
    let host = match url.host()? {
        Host::Ipv6(address) => address.to_string(),
        // Neither 10.1 nor 0xa.0.0.1 is an address for etcd.
        host if host.to_string().eq_ignore_ascii_case(written) => written.to_owned(),
        _ => return None,
    };
    Some((host, port.parse().ok()?))
}

/// Returns the address that etcd binds for a URL, which needs `localhost` or an IP address, and a
/// port (embed's `checkBindURLs`).
pub(crate) fn parse_listener(url: &str) -> Option<SocketAddr> {
    let (host, port) = parse_origin(url.trim_suffix('/'))?;
    let address = match host.as_str() {
        "localhost" => Ipv4Addr::LOCALHOST.into(),
        host => host.parse().ok()?,
    };
    Some(SocketAddr::new(address, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_urls_that_curl_rejects() {
        for text in [
            "https://127.0.0.1:backups",
            "https://127.0.0.1:84433/home",
            "https://[fd00::1/b",
            "https://https://example.org/b",
            "https://:9000/b",
            "https:///b",
            "https:example.org/b",
            "https://example.org\\b",
        ] {
            assert_eq!(parse_url(text), None, "{text}");
        }
    }

    #[test]
    fn directories_keep_their_spelling() {
        for text in [
            "https://Example.org:443/a%2Bb/../c",
            "http://me:secret@[fd00:0::5]:80",
            "http://[fe80::1%25eth0]:9000/b",
        ] {
            assert_eq!(parse_directory(&format!("{text}/")).as_deref(), Some(text));
        }
        assert_eq!(parse_directory("https://example.org/a?b"), None);
    }

    #[test]
    fn origins_need_a_port_and_nothing_else() {
        let origin = |host: &str, port| Some((host.to_owned(), port));
        assert_eq!(parse_origin("https://a.org:443"), origin("a.org", 443));
        assert_eq!(parse_origin("http://[fd00::1]:1"), origin("fd00::1", 1));
        for text in [
            "https://a.org",
            "https://[fd00::1]",
            "https://a.org:1/",
            "https://[fd00::1]/a:1",
            "https://me@a.org:1",
            "https://10.1:1",
        ] {
            assert_eq!(parse_origin(text), None, "{text}");
        }
    }
}
