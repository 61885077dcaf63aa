//! Logins for web servers from the user's netrc file, which curl, git and go also read.

use crate::fetcher::Fetcher;
use crate::location::Location;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::Url;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use std::env;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// Returns the path of the netrc file, which need not exist.
pub fn path() -> Option<PathBuf> {
    let given = env::var_os("NETRC").filter(|path| !path.is_empty());
    given
        .map(PathBuf::from)
        .or_else(|| Some(Path::new(&env::var_os("HOME")?).join(".netrc")))
}

impl Fetcher {
    /// Sends the logins in the netrc file `text` with all requests to the servers of `locations`.
    /// A login in a URL takes precedence.
    pub fn log_in(&self, text: &str, locations: &[Location]) {
        for url in locations.iter().filter_map(Location::as_url) {
            let Some(login) = url.host_str().and_then(|host| find_login(text, host)) else {
                continue;
            };
            if !url.username().is_empty() || url.password().is_some() {
                continue;
            }
            let server = url.origin().ascii_serialization();
            if !is_confidential(url) {
                self.context.events.warn_once(format!(
                    "not sending the login in your netrc file to {server}: use https"
                ));
                continue;
            }
            let value = HeaderValue::from_str(&format!("Basic {}", STANDARD.encode(login)));
            if let (Ok(server), Ok(mut value)) = (server.parse::<Url>(), value) {
                value.set_sensitive(true);
                let headers = HeaderMap::from_iter([(AUTHORIZATION, value)]);
                self.context.headers.set(&server, headers);
            }
        }
    }
}

/// Whether requests are encrypted or stay on this machine.
fn is_confidential(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    url.scheme() == "https" || host == "localhost" || is_loopback
}

/// Returns `login:password` of the first entry for `host`. The `default` entry is ignored, since
/// any server that a recipe names would get it.
fn find_login(text: &str, host: &str) -> Option<String> {
    let mut words = split_words(text).into_iter();
    let (mut is_host, mut login, mut password) = (false, None, None);
    while let Some(word) = words.next() {
        match word.as_str() {
            "machine" | "default" if is_host => break,
            "machine" => is_host = words.next()?.eq_ignore_ascii_case(host),
            "login" => login = words.next().filter(|_| is_host),
            "password" => password = words.next().filter(|_| is_host),
            "account" => drop(words.next()),
            _ => {}
        }
    }
    Some(format!("{}:{}", login.unwrap_or_default(), password?))
}

/// Splits the file into words, which may be quoted. Skips comments and macros.
fn split_words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut is_macro = false;
    for line in text.lines().map(str::trim) {
        is_macro = !line.is_empty() && (is_macro || line.starts_with("macdef"));
        if is_macro || line.starts_with('#') {
            continue;
        }
        let mut letters = line.chars();
        while let Some(first) = letters.find(|c| !c.is_whitespace()) {
            let mut word = String::new();
            if first == '"' {
                while let Some(c) = letters.next().filter(|c| *c != '"') {
                    word.extend(if c == '\\' { letters.next() } else { Some(c) });
                }
            } else {
                word.push(first);
                word.extend(letters.by_ref().take_while(|c| !c.is_whitespace()));
            }
            words.push(word);
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_applies_only_to_its_host() {
        let text = "# machine old.example password no\n\
                    machine a.example login me password machine\n\
                    macdef init\nmachine macro.example password no\n\n\
                    machine B.example\n  password \"two \\\"words\"\n\
                    machine c.example login nobody\n\
                    default login all password no\n";
        assert_eq!(find_login(text, "a.example").unwrap(), "me:machine");
        assert_eq!(find_login(text, "b.example").unwrap(), ":two \"words");
        for host in ["old.example", "macro.example", "c.example", "example"] {
            assert_eq!(find_login(text, host), None, "{host}");
        }
    }

    #[test]
    fn login_needs_tls_or_loopback() {
        let is = |url: &str| is_confidential(&url.parse().unwrap());
        assert!(is("https://a.example/") && is("http://127.0.0.1:8/") && is("http://[::1]/"));
        assert!(!is("http://a.example/") && !is("http://10.0.0.1/"));
    }
}
