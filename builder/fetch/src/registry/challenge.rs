//! Reads `WWW-Authenticate` (RFC 9110, section 11.6.1).

use http_auth::{ChallengeRef, parse_challenges};
use reqwest::Url;
use reqwest::header::{HeaderMap, WWW_AUTHENTICATE};

/// Maximum number of trailing words that are dropped from a malformed header.
const MAX_DROPPED: usize = 32;

/// A way to authenticate that a registry offers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Challenge {
    Basic,
    Bearer(TokenService),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TokenService {
    pub(super) realm: Url,
    pub(super) service: Option<String>,
    pub(super) scopes: Vec<String>,
}

/// Returns the challenges of all headers, tokens first. Unknown schemes count as `Basic`.
pub(super) fn parse_headers(headers: &HeaderMap) -> Vec<Challenge> {
    let mut all = Vec::new();
    for value in headers.get_all(WWW_AUTHENTICATE) {
        let text = String::from_utf8_lossy(value.as_bytes());
        for challenge in well_formed(&text) {
            all.push(token_service(&challenge).map_or(Challenge::Basic, Challenge::Bearer));
        }
    }
    all.sort_by_key(|challenge| *challenge == Challenge::Basic);
    all.dedup();
    all
}

/// Parses the longest valid start of a header. Like podman, this tolerates a malformed end.
fn well_formed(header: &str) -> Vec<ChallengeRef<'_>> {
    let starts = header.rmatch_indices([',', ' ']).take(MAX_DROPPED);
    std::iter::once(header)
        .chain(starts.map(|(end, _)| &header[..end]))
        .find_map(|text| parse_challenges(text).ok())
        .unwrap_or_default()
}

fn token_service(challenge: &ChallengeRef<'_>) -> Option<TokenService> {
    if !challenge.scheme.eq_ignore_ascii_case("bearer") {
        return None;
    }
    let parameter = |name: &str| {
        let mut all = challenge.params.iter();
        let (_, value) = all.find(|(key, _)| key.eq_ignore_ascii_case(name))?;
        Some(value.to_unescaped()).filter(|value| !value.is_empty())
    };
    let scopes = parameter("scope").unwrap_or_default();
    Some(TokenService {
        realm: parameter("realm")?.parse().ok()?,
        service: parameter("service"),
        scopes: scopes.split_whitespace().map(str::to_owned).collect(),
    })
}
