//! Downloads one file from one server: sends the request, follows redirects and reads the body.

use crate::attempt::AttemptError;
use crate::error::MirrorFault;
use crate::internal;
use crate::length::Length;
use crate::options::FetchOptions;
use crate::sink::PartialFile;
use hyper_util::client::proxy::matcher::Matcher;
use imgbuild_base::Untrusted;
use imgbuild_base::event::Task;
use reqwest::header::{
    CONTENT_RANGE, DATE, ETAG, HeaderMap, HeaderValue, LAST_MODIFIED, LOCATION, RANGE, RETRY_AFTER,
};
use reqwest::{Client, RequestBuilder, Response, StatusCode, Url};
use std::time::{Duration, Instant, SystemTime};
use tokio::time::timeout;

/// Maximum number of consecutive redirects. RFC 9110, section 15.4, leaves this to the client.
const MAX_REDIRECTS: usize = 10;

/// The unofficial status with which Debian's snapshot archive refuses an address, for hours or days.
const BLOCKED: u16 = 509;

/// Creates the request for a file from `offset` on.
///
/// `client` must not follow redirects automatically.
pub(crate) fn build_request(client: &Client, url: &Url, offset: u64) -> RequestBuilder {
    let mut request = client.get(url.clone());
    // A caching proxy would answer with an old index for days. Files at these paths never change.
    if !["/pool/", "/by-hash/", "/blobs/"]
        .iter()
        .any(|dir| url.path().contains(dir))
    {
        request = request.header(reqwest::header::CACHE_CONTROL, "max-age=0");
    }
    if offset > 0 {
        request.header(RANGE, format!("bytes={offset}-"))
    } else {
        request
    }
}

/// Reads the response to a request for the part of the file that `target` is still missing.
pub(crate) async fn receive_body<T: PartialFile>(
    mut response: Response,
    options: &FetchOptions,
    length: Length,
    target: &mut T,
    task: &Task,
) -> Result<(), AttemptError> {
    let offset = target.len();
    match response.status() {
        StatusCode::PARTIAL_CONTENT if offset > 0 => {
            if range_start(&response) != Some(offset) {
                return Err(MirrorFault::WrongPart.into());
            }
        }
        StatusCode::OK => {
            if offset > 0 {
                target.restart().map_err(AttemptError::Sink)?;
            }
        }
        // Our partial file is longer than the server's file.
        StatusCode::RANGE_NOT_SATISFIABLE if offset > 0 => {
            return Err(MirrorFault::WrongPart.into());
        }
        status if status.as_u16() == BLOCKED => {
            let page = timeout(options.stall_timeout, response.chunk()).await;
            let page = page.ok().and_then(Result::ok).flatten().unwrap_or_default();
            return Err(MirrorFault::Blocked(summarise_page(&page)).into());
        }
        _ => return Err(fault_from_status(&response).into()),
    }
    if let Some(len) = response.content_length() {
        length.check_announced(target.len().saturating_add(len))?;
    }
    let mut pace = MinimumRate::new(options);
    loop {
        let piece = timeout(options.stall_timeout, response.chunk()).await;
        let piece = piece.map_err(|_| stall_fault(options.stall_timeout))?;
        let piece = piece.map_err(|error| MirrorFault::Cut {
            got: target.len(),
            why: root_cause(&error),
        })?;
        let Some(piece) = piece else {
            return Ok(length.check_final(target.len())?);
        };
        let len = piece.len() as u64;
        length.check_received(target.len() + len)?;
        target.write_all(&piece).map_err(AttemptError::Sink)?;
        task.advance(len);
        pace.record_bytes(len)?;
    }
}

/// Returns the beginning of an error page as one line, without HTML tags.
fn summarise_page(page: &[u8]) -> String {
    const MAX_CHARACTERS: usize = 300;
    let page = String::from_utf8_lossy(page);
    let texts = page
        .split('<')
        .map(|part| part.split_once('>').map_or(part, |(_, text)| text));
    let line = texts
        .flat_map(str::split_whitespace)
        .collect::<Vec<_>>()
        .join(" ");
    let line: String = line.chars().take(MAX_CHARACTERS).collect();
    Untrusted(line.as_str()).to_string()
}

/// Returns the header that changes with a file's content (RFC 9110, section 8.8).
pub(crate) fn read_validator(response: &Response) -> Option<&HeaderValue> {
    let headers = response.headers();
    let strong = headers
        .get(ETAG)
        .filter(|tag| !tag.as_bytes().starts_with(b"W/"));
    strong.or_else(|| headers.get(LAST_MODIFIED))
}

/// Whether the response continues a different file than the one with `validator`.
pub(crate) fn is_other_version(response: &Response, validator: Option<&HeaderValue>) -> bool {
    response.status() == StatusCode::PARTIAL_CONTENT && read_validator(response) != validator
}

pub(crate) fn fault_from_status(response: &Response) -> MirrorFault {
    let status = response.status();
    let code = status.as_u16();
    match (status, retry_after(response.headers())) {
        (StatusCode::TOO_MANY_REQUESTS, retry_after)
        | (StatusCode::SERVICE_UNAVAILABLE, retry_after @ Some(_)) => {
            MirrorFault::Throttled { code, retry_after }
        }
        _ => MirrorFault::Status {
            code,
            reason: status.canonical_reason().map(str::to_owned),
        },
    }
}

/// Parses `Retry-After`, which holds seconds or a date (RFC 9110, section 10.2.3).
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let value = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = value.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let until = httpdate::parse_http_date(value).ok()?;
    // The date refers to the server's clock, which may differ from ours.
    let now = headers
        .get(DATE)
        .and_then(|date| httpdate::parse_http_date(date.to_str().ok()?).ok())
        .unwrap_or_else(SystemTime::now);
    Some(until.duration_since(now).unwrap_or_default())
}

/// Follows redirects and returns the final response. `request` is called for each URL, so that
/// credentials need not follow a redirect to a different server. `ignores_proxies` tells for which URLs
/// its client does that.
pub(crate) async fn follow_redirects(
    stall: Duration,
    asked: &Url,
    ignores_proxies: fn(&Url) -> bool,
    request: impl Fn(&Url) -> Result<RequestBuilder, MirrorFault>,
) -> Result<Response, MirrorFault> {
    let mut url = asked.clone();
    for _ in 0..=MAX_REDIRECTS {
        let request = request(&url)?;
        let response = timeout(stall, request.send()).await;
        let response = response.map_err(|_| stall_fault(stall))?;
        let response = response.map_err(|error| {
            classify_send_error(&error, Some(&url).filter(|url| !ignores_proxies(url)))
        })?;
        let Some(to) = target_of(&response)? else {
            return Ok(response);
        };
        check_redirect(asked, &to).await?;
        url = to;
    }
    Err(MirrorFault::Redirect {
        to: url.to_string(),
        why: format!("there were more than {MAX_REDIRECTS} redirects"),
    })
}

/// Returns the redirect target, if the response is a redirect.
fn target_of(response: &Response) -> Result<Option<Url>, MirrorFault> {
    if !matches!(response.status().as_u16(), 301 | 302 | 303 | 307 | 308) {
        return Ok(None);
    }
    let Some(to) = response.headers().get(LOCATION) else {
        return Ok(None);
    };
    let shown = String::from_utf8_lossy(to.as_bytes()).into_owned();
    let parsed = to.to_str().ok().and_then(|to| response.url().join(to).ok());
    match parsed {
        Some(url) => Ok(Some(url)),
        None => Err(MirrorFault::Redirect {
            to: shown,
            why: "it is not a URL".to_owned(),
        }),
    }
}

/// Checks that a request for `asked` may be redirected to `to`.
///
/// A redirect must not point to local files, or to this machine or its private network unless the
/// user's original URL is also internal. It must not downgrade from TLS either, since TLS is the
/// only basis for trusting upstream's checksums.
pub(crate) async fn check_redirect(asked: &Url, to: &Url) -> Result<(), MirrorFault> {
    let why = if !matches!(to.scheme(), "http" | "https") {
        "only http and https are followed"
    } else if asked.scheme() == "https" && to.scheme() != "https" {
        "it is not encrypted, but the original URL is"
    } else if internal::is_internal_url(to).await && !internal::is_internal_url(asked).await {
        "it is on this machine or a private network, but the original URL is not"
    } else {
        return Ok(());
    };
    Err(MirrorFault::Redirect {
        to: to.to_string(),
        why: why.to_owned(),
    })
}

/// Enforces a minimum transfer rate for a response body.
struct MinimumRate {
    window: Duration,
    least: u64,
    begun: Instant,
    got: u64,
}

impl MinimumRate {
    fn new(options: &FetchOptions) -> Self {
        Self {
            window: options.stall_timeout,
            least: options.min_bytes_per_window(),
            begun: Instant::now(),
            got: 0,
        }
    }

    fn record_bytes(&mut self, bytes: u64) -> Result<(), MirrorFault> {
        self.got += bytes;
        let took = self.begun.elapsed();
        if took < self.window {
            return Ok(());
        }
        if self.got < self.least {
            return Err(MirrorFault::TooSlow {
                got: self.got,
                took,
            });
        }
        self.begun = Instant::now();
        self.got = 0;
        Ok(())
    }
}

const fn stall_fault(limit: Duration) -> MirrorFault {
    MirrorFault::Stalled { limit }
}

/// Returns the start offset of a partial response (RFC 9110, section 14.4).
fn range_start(response: &Response) -> Option<u64> {
    let value = response.headers().get(CONTENT_RANGE)?.to_str().ok()?;
    let (start, _) = value.strip_prefix("bytes ")?.split_once('-')?;
    start.parse().ok()
}

/// Classifies a failed request. `proxied` is its URL, unless the client ignores proxies.
fn classify_send_error(error: &reqwest::Error, proxied: Option<&Url>) -> MirrorFault {
    let mut why = root_cause(error);
    if let Some(proxy) = proxied.and_then(find_proxy) {
        why = format!("{why}, through the proxy {proxy} that the environment sets");
    }
    if error.is_connect() {
        MirrorFault::Connect(why)
    } else {
        MirrorFault::Protocol(why)
    }
}

/// Returns the address of the proxy that reqwest chooses for `url`, without credentials.
fn find_proxy(url: &Url) -> Option<String> {
    let proxy = Matcher::from_system().intercept(&url.as_str().parse().ok()?)?;
    Some(proxy.uri().to_string().trim_end_matches('/').to_owned())
}

/// Returns the root cause, since the outer errors add no information.
pub(crate) fn root_cause(error: &reqwest::Error) -> String {
    let mut cause: &dyn std::error::Error = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    cause.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let seconds = |value: &str| {
            let headers = HeaderMap::from_iter([
                (DATE, "Sun, 06 Nov 1994 08:49:37 GMT".parse().unwrap()),
                (RETRY_AFTER, value.parse().unwrap()),
            ]);
            retry_after(&headers).map(|wait| wait.as_secs())
        };
        assert_eq!(seconds("20"), Some(20));
        assert_eq!(seconds("Sun, 06 Nov 1994 08:51:37 GMT"), Some(120));
        assert_eq!(seconds("Sun Nov  6 08:49:47 1994"), Some(10));
        assert_eq!(seconds("Sun, 06 Nov 1994 08:00:00 GMT"), Some(0));
        assert_eq!(seconds("soon"), None);
    }

    #[tokio::test]
    async fn rejects_redirects_from_https_to_http() {
        let may = async |asked: &str, to: &str| {
            let (asked, to) = (asked.parse().unwrap(), to.parse().unwrap());
            check_redirect(&asked, &to).await.is_ok()
        };
        let (secure, plain) = ("https://1.1.1.1/SHA256SUMS", "http://1.0.0.1/SHA256SUMS");
        assert!(may(secure, secure).await);
        assert!(may(plain, secure).await);
        assert!(may(plain, plain).await);
        assert!(!may(secure, plain).await);
    }
}
