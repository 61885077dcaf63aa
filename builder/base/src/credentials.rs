//! Finds credentials in URLs, and keeps them out of locks, releases and messages.
//!
//! A URL's login (`user:password@`) always counts, also a user name alone, since that is often a
//! token. A query may select the file or unlock it, so only those values count whose name or look
//! suggests a credential.
//!
//! All functions take any text, and look at each URL in it.

use crate::Digest;
use std::ops::Range;

const HIDDEN: &str = "hidden";

/// Parts of the names of query parameters that hold a credential.
const SECRET_NAMES: [&str; 10] = [
    "auth", "code", "cred", "jwt", "key", "pass", "pwd", "secret", "sig", "token",
];

/// Parameters that select a file by a hash, which looks like a token.
const REVISION_NAMES: [&str; 7] = ["at", "commit", "h", "hb", "ref", "rev", "sha"];

/// The number of consecutive letters and digits from which a value is taken for a token.
const TOKEN_LENGTH: usize = 20;

#[derive(Clone, Copy)]
enum Credential<'t> {
    /// Includes the `@`.
    Login,
    Parameter {
        name: &'t str,
    },
}

/// Removes the login from each URL.
pub fn without_login(text: &str) -> String {
    replace_credentials(text, |credential, value| match credential {
        Credential::Login => String::new(),
        Credential::Parameter { .. } => value.to_owned(),
    })
}

/// Returns the form for locks and releases. A token in a query becomes a short digest, because it
/// may also select the file. A password does not, since its digest could confirm a guess.
///
/// ```
/// let url = "https://me:word@example.org/tool?os=linux&token=abc";
/// let public = imgbuild_base::credentials::remove(url);
/// assert_eq!(public, "https://example.org/tool?os=linux&token=hidden-ba7816bf");
/// ```
pub fn remove(text: &str) -> String {
    replace_credentials(text, |credential, value| match credential {
        Credential::Login => String::new(),
        Credential::Parameter { name } if contains_any(name, &["pass", "pwd"]) => HIDDEN.to_owned(),
        Credential::Parameter { .. } => {
            format!("{HIDDEN}-{}", Digest::of(value.as_bytes()).short())
        }
    })
}

/// Returns the form for messages, which shows where a credential is.
pub fn hide(text: &str) -> String {
    replace_credentials(text, |credential, _| match credential {
        Credential::Login => format!("{HIDDEN}@"),
        Credential::Parameter { .. } => HIDDEN.to_owned(),
    })
}

/// Like [`hide`], but preserves byte offsets, for source text with annotations.
pub fn hide_in_place(text: &str) -> String {
    replace_credentials(text, |credential, value| match credential {
        Credential::Login => "*".repeat(value.len() - 1) + "@",
        Credential::Parameter { .. } => "*".repeat(value.len()),
    })
}

/// Returns the passwords and tokens, but no values that may as well be ordinary names.
pub fn secrets(text: &str) -> impl Iterator<Item = &str> {
    find_credentials(text)
        .into_iter()
        .filter_map(|(credential, range)| {
            let value = &text[range];
            match credential {
                Credential::Login => {
                    let login = value.trim_end_matches('@');
                    let password = login.split_once(':').map(|(_, password)| password);
                    password.or(looks_random(login).then_some(login))
                }
                Credential::Parameter { name } => {
                    (contains_any(name, &SECRET_NAMES) && looks_random(value)).then_some(value)
                }
            }
        })
}

/// Returns the parameters of a URL's query that [`remove`] keeps.
pub fn kept_parameters(url: &str) -> impl Iterator<Item = &str> {
    let query = url.split_once('?').map_or("", |(_, query)| query);
    query.split('&').filter_map(|parameter| {
        let (name, value) = name_and_value(parameter);
        let is_kept = !value.is_empty() && !is_hidden(value) && !is_credential(name, value);
        is_kept.then_some(if name.is_empty() { value } else { name })
    })
}

fn replace_credentials(text: &str, with: impl Fn(Credential<'_>, &str) -> String) -> String {
    let mut result = String::with_capacity(text.len());
    let mut copied = 0;
    for (credential, range) in find_credentials(text) {
        result.push_str(&text[copied..range.start]);
        copied = range.end;
        result.push_str(&with(credential, &text[range]));
    }
    result + &text[copied..]
}

/// Returns the credentials in order, with their byte ranges. They do not overlap.
fn find_credentials(text: &str) -> Vec<(Credential<'_>, Range<usize>)> {
    let mut found: Vec<(Credential<'_>, Range<usize>)> = Vec::new();
    for (at, separator) in text.match_indices("://") {
        let start = at + separator.len();
        let mut words = text[start..].split(|c: char| c.is_whitespace() || c == '"');
        let url = words.next().unwrap_or_default();
        let authority = url.split('/').next().unwrap_or_default();
        let scheme = text[..at].rsplit(|c: char| !c.is_ascii_alphabetic()).next();
        let scheme = scheme.unwrap_or_default().to_ascii_lowercase();
        let is_web = scheme.ends_with("http") || scheme.ends_with("https");
        let login = &authority[..authority.rfind('@').map_or(0, |at| at + 1)];
        // Other schemes have names there that are no secret, such as git@ or an Azure container.
        if (is_web || login.contains(':')) && login.contains(|c| !matches!(c, '*' | '@')) {
            found.push((Credential::Login, start..start + login.len()));
        }
        // In JSON, a backslash starts what follows the URL; in a sentence, punctuation does.
        let rest = url[login.len()..].split('\\').next().unwrap_or_default();
        let rest = rest.trim_end_matches([',', ':', ';', '\'', '`', ')']);
        let Some((before, query)) = rest.split_once('?') else {
            continue;
        };
        let mut end = start + login.len() + before.len();
        for parameter in query.split('&') {
            end += 1 + parameter.len();
            let (name, value) = name_and_value(parameter);
            if is_credential(name, value) {
                found.push((Credential::Parameter { name }, end - value.len()..end));
            }
        }
    }
    // A URL may be inside the query of another one.
    found.sort_by_key(|(_, range)| range.start);
    found.dedup_by(|(_, next), (_, kept)| next.start < kept.end);
    found
}

fn name_and_value(parameter: &str) -> (&str, &str) {
    parameter.split_once('=').unwrap_or(("", parameter))
}

fn is_credential(name: &str, value: &str) -> bool {
    let is_token = looks_random(value) && !REVISION_NAMES.contains(&name);
    !value.is_empty() && !is_hidden(value) && (is_token || contains_any(name, &SECRET_NAMES))
}

/// Whether `value` is the result of one of this module's functions.
fn is_hidden(value: &str) -> bool {
    let is_digest = |rest: &str| rest.len() == 9 && rest.starts_with('-');
    let rest = value.strip_prefix(HIDDEN);
    rest.is_some_and(|rest| rest.is_empty() || is_digest(rest)) || value.bytes().all(|c| c == b'*')
}

fn contains_any(name: &str, words: &[&str]) -> bool {
    let name = name.to_ascii_lowercase();
    words.iter().any(|word| name.contains(word))
}

fn looks_random(value: &str) -> bool {
    let mut runs = value.split(|c: char| !c.is_ascii_alphanumeric());
    runs.any(|run| run.len() >= TOKEN_LENGTH)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RANDOM: &str = "0123456789abcdefABCDEF";

    #[test]
    fn removes_only_logins() {
        for (text, expected) in [
            ("\"https://a:b@c@host/x@y z\"", "\"https://host/x@y z\""),
            ("http://token@a http://u:p@b", "http://a http://b"),
            ("https://host me@example.org", "https://host me@example.org"),
            ("\"https://host\", \"a@b\"", "\"https://host\", \"a@b\""),
            ("ssh://git@host ftp://u:p@b", "ssh://git@host ftp://b"),
            ("http://u:p@a/x?token=t", "http://a/x?token=t"),
        ] {
            assert_eq!(without_login(text), expected);
        }
    }

    #[test]
    fn hides_credentials_in_queries_and_keeps_selectors() {
        for (query, expected) in [
            ("os=linux&private_token=t", "os=linux&private_token=hidden"),
            ("X-Amz-Signature=t&v=1", "X-Amz-Signature=hidden&v=1"),
            ("t=RANDOM&ref=RANDOM", "t=hidden&ref=RANDOM"),
            ("RANDOM", "hidden"),
            ("raw&token=", "raw&token="),
            ("sig=t: not found", "sig=hidden: not found"),
            ("sig=t\\nnext", "sig=hidden\\nnext"),
            ("to=http://u:p@b/?key=k", "to=http://hidden@b/?key=hidden"),
        ] {
            let url = |query: &str| format!("https://a/x?{}", query.replace("RANDOM", RANDOM));
            assert_eq!(hide(&url(query)), url(expected));
        }
        let kept = Vec::from_iter(kept_parameters("http://a/x?os=l&token=t&raw"));
        assert_eq!(kept, ["os", "raw"]);
    }

    #[test]
    fn public_form_distinguishes_tokens_but_not_passwords() {
        let public = |query: &str| remove(&format!("https://a/x?{query}"));
        assert_ne!(public("token=1"), public("token=2"));
        assert_eq!(public("password=1"), public("password=2"));
        assert_eq!(remove(&public("token=1")), public("token=1"));
    }

    #[test]
    fn hiding_in_place_keeps_offsets_and_is_final() {
        let hidden = hide_in_place("url = \"http://mé:pw@a/x?key=é\" # é");
        assert_eq!(hidden, "url = \"http://******@a/x?key=**\" # é");
        assert_eq!(hide(&hidden), hidden);
    }

    #[test]
    fn ordinary_names_are_not_secrets() {
        let text = format!("http://team@a http://u:pw@a http://{RANDOM}@a/?key=x&sig={RANDOM}");
        assert_eq!(Vec::from_iter(secrets(&text)), ["pw", RANDOM, RANDOM]);
    }
}
