//! Tests for servers that throttle requests (RFC 6585, section 4; RFC 9110, section 10.2.3).

use crate::server::{Reply, Server};
use crate::{BODY, faults, fetch, item, options};
use imgbuild_base::{Event, Events};
use imgbuild_fetch::{FetchOptions, Fetcher, MirrorFault};
use std::assert_matches;
use std::sync::{Arc, Mutex};
use std::time::Duration;

#[test]
fn throttling_does_not_use_up_retries() {
    let mut replies = vec![Reply::Status(429); 4];
    replies.push(Reply::Whole(BODY));
    let server = Server::start([("/fox", replies)]);
    assert_eq!(fetch(item(vec![server.at("fox")])).unwrap(), BODY);
}

#[test]
fn retry_after_pauses_the_whole_server_and_is_reported() {
    for status in [429, 503] {
        let server = Server::start([
            (
                "/fox",
                vec![Reply::RetryAfter(status, "2"), Reply::Whole(BODY)],
            ),
            ("/later", vec![Reply::Whole(BODY)]),
        ]);
        let lines = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&lines);
        let events = Events::new(move |event| {
            if let Event::Started { what, .. } = event {
                seen.lock().unwrap().push(what);
            }
        });
        let fetcher = Fetcher::new(options(), &events).unwrap();
        let places = vec![server.at("fox"), server.at("later")];
        assert_eq!(fetcher.fetch_bytes(vec![item(places)]).unwrap(), [BODY]);
        assert_eq!(server.paths(), ["/fox", "/fox"]);
        let lines = lines.lock().unwrap();
        let reason = format!("which is rate-limiting requests (status {status})");
        assert!(
            lines[1].starts_with("waiting") && lines[1].ends_with(&reason),
            "{lines:?}"
        );
    }
}

#[test]
fn paused_server_is_skipped_if_another_mirror_has_the_file() {
    let busy = Server::start([("/fox", vec![Reply::RetryAfter(429, "500")])]);
    let idle = Server::start([("/fox", vec![Reply::Whole(BODY)])]);
    let fetcher = Fetcher::new(options(), &Events::none()).unwrap();
    for _ in 0..3 {
        let places = vec![busy.at("fox"), idle.at("fox")];
        assert_eq!(fetcher.fetch_bytes(vec![item(places)]).unwrap(), [BODY]);
    }
    assert_eq!(busy.paths(), ["/fox"]);
}

#[test]
fn pause_beyond_the_wait_limit_fails_immediately() {
    for value in [
        "3600",
        "Fri, 31 Dec 9999 23:59:59 GMT",
        "18446744073709551615",
    ] {
        let server = Server::start([("/fox", vec![Reply::RetryAfter(429, value)])]);
        let faults = faults(fetch(item(vec![server.at("fox")])));
        assert_matches!(
            faults[..],
            [MirrorFault::Throttled {
                code: 429,
                retry_after: Some(_)
            }]
        );
        assert_eq!(server.paths(), ["/fox"]);
    }
}

#[test]
fn endless_throttling_exhausts_the_wait_limit() {
    let server = Server::start([("/fox", vec![Reply::Status(429)])]);
    let options = FetchOptions {
        patience: Duration::from_millis(100),
        ..options()
    };
    let fetcher = Fetcher::new(options, &Events::none()).unwrap();
    let error = fetcher
        .fetch_bytes(vec![item(vec![server.at("fox")])])
        .unwrap_err();
    assert!(error.is_throttled(), "{error}");
    // Pauses of 10, 20 and 40 ms; the next would exceed the wait limit.
    assert_eq!(server.paths().len(), 4);
}
