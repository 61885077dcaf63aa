//! Servers that are silent, out of order, or block this address.

use crate::server::{Reply, Server};
use crate::{BODY, item, options};
use imgbuild_base::Events;
use imgbuild_fetch::{FetchError, FetchOptions, Fetcher};
use std::time::Duration;

const FILES: usize = 40;
const JOBS: usize = 4;

fn create_fetcher(outage: Duration) -> Fetcher {
    let options = FetchOptions {
        jobs: JOBS,
        // Enough for one file to find out that a server is down, before the others have started.
        retries: 2,
        outage,
        ..options()
    };
    Fetcher::new(options, &Events::none()).unwrap()
}

/// Fetches many files, each from the path /fox of `servers`.
fn fetch_many(servers: &[&Server], outage: Duration) -> Result<(), FetchError> {
    let file = item(servers.iter().map(|server| server.at("fox")).collect());
    create_fetcher(outage)
        .fetch_bytes(vec![file; FILES])
        .map(drop)
}

fn start_server(replies: Vec<Reply>) -> Server {
    Server::start([("/fox", replies)])
}

#[test]
fn blocking_server_gets_no_further_requests() {
    let page = "<html><h1>Blocked</h1>\n<p>abusive network requests</p></html>";
    let (mirror, archive) = (
        start_server(vec![]),
        start_server(vec![Reply::Page(509, page)]),
    );
    let error = fetch_many(&[&mirror, &archive], Duration::MAX).unwrap_err();
    assert!(archive.asked().len() <= JOBS, "{:?}", archive.paths());
    let text = error.to_string();
    assert!(error.is_blocked() && text.lines().count() == 3, "{text}");
    assert!(
        text.contains("509): Blocked abusive network requests"),
        "{text}"
    );
}

#[test]
fn short_outage_is_waited_out() {
    // Many more failures than the retries of the first files would cover.
    let mut replies = vec![Reply::Status(503); 6 * JOBS];
    replies.push(Reply::Whole(BODY));
    fetch_many(&[&start_server(replies)], Duration::MAX).unwrap();
}

#[test]
fn request_that_outlasts_an_outage_costs_no_retry() {
    let (busy, cut, whole) = (Reply::Status(503), Reply::Cut(BODY, 0), Reply::Whole(BODY));
    let server = Server::start([
        ("/early", vec![busy, busy, busy, whole]),
        ("/late", vec![Reply::Stall(BODY, 0), cut, cut, whole]),
    ]);
    let files = ["early", "late"].map(|name| item(vec![server.at(name)]));
    let fetched = create_fetcher(Duration::MAX).fetch_bytes(files.into());
    assert_eq!(fetched.unwrap(), [BODY, BODY]);
}

#[test]
fn server_that_keeps_failing_in_different_ways_is_given_up() {
    let busy = Reply::Status(503);
    let server = start_server([busy, busy, busy, Reply::Cut(BODY, 0)].repeat(5));
    let file = item(vec![server.at("fox")]);
    let fetched = create_fetcher(Duration::MAX).fetch_bytes(vec![file]);
    assert!(fetched.is_err());
    assert_eq!(server.asked().len(), 4);
}

#[test]
fn file_that_fails_in_different_ways_on_one_server_is_given_up() {
    let (busy, cut) = (Reply::Status(503), Reply::Cut(BODY, 0));
    // Endless retries would get the file in the end.
    let mut last = vec![cut; 10];
    last.push(Reply::Whole(BODY));
    let server = Server::start([
        ("/a", vec![busy]),
        ("/b", vec![busy]),
        ("/c", vec![busy]),
        ("/d", last),
    ]);
    let file = item(["a", "b", "c", "d"].map(|name| server.at(name)).into());
    let fetched = create_fetcher(Duration::MAX).fetch_bytes(vec![file]);
    assert!(fetched.is_err(), "{:?}", server.paths());
}

#[test]
fn failing_or_silent_server_is_abandoned_once() {
    for reply in [Reply::Status(503), Reply::Stall(BODY, 0)] {
        let server = start_server(vec![reply]);
        let error = fetch_many(&[&server], Duration::ZERO).unwrap_err();
        assert!(server.asked().len() <= 2 * JOBS, "{:?}", server.paths());
        let text = error.to_string();
        assert!(error.is_outage() && text.lines().count() == 2, "{text}");
    }
}

#[test]
fn silent_mirror_delays_only_the_first_files() {
    let silent = start_server(vec![Reply::Stall(BODY, 0)]);
    fetch_many(
        &[&silent, &start_server(vec![Reply::Whole(BODY)])],
        Duration::MAX,
    )
    .unwrap();
    assert!(silent.asked().len() < FILES / 2, "{:?}", silent.paths());
}
