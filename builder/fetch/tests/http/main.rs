//! Download tests against a loopback server with scripted misbehaviour.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod outages;
mod proxies;
mod redirects;
mod server;
mod sinks;
mod throttling;

use imgbuild_base::{Digest, Event, Events};
use imgbuild_fetch::{
    FetchError, FetchItem, FetchOptions, Fetcher, ItemError, Length, Location, MirrorFault,
};
use server::{Reply, Server};
use std::assert_matches;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const BODY: &[u8] = b"the quick brown fox jumps over the lazy dog";

fn options() -> FetchOptions {
    FetchOptions {
        connect_timeout: Duration::from_secs(5),
        // A loaded machine may take a second to respond.
        stall_timeout: Duration::from_secs(2),
        // On a loaded machine, the few bytes of a test can arrive at any rate.
        slowest: 0,
        retries: 1,
        pause: Duration::from_millis(10),
        ..FetchOptions::default()
    }
}

fn fetcher() -> Fetcher {
    Fetcher::new(options(), &Events::none()).unwrap()
}

fn item(candidates: Vec<Location>) -> FetchItem {
    FetchItem {
        what: "fox".to_owned(),
        candidates,
        digest: Digest::of(BODY),
        length: Length::Exactly(BODY.len() as u64),
    }
}

/// Fetches one item and returns its contents.
fn fetch(item: FetchItem) -> Result<Vec<u8>, FetchError> {
    let mut all = fetcher().fetch_bytes(vec![item])?;
    Ok(all.remove(0).to_vec())
}

/// Returns the fault at each location of the single failed item.
fn faults(failed: Result<Vec<u8>, FetchError>) -> Vec<MirrorFault> {
    match failed {
        Err(FetchError::Items(mut errors)) if errors.len() == 1 => match errors.remove(0) {
            ItemError::Failed { tries, .. } | ItemError::Offline { tries, .. } => {
                tries.into_iter().map(|one| one.fault).collect()
            }
            other => panic!("{other:?}"),
        },
        other => panic!("{other:?}"),
    }
}

#[test]
fn downloads_a_file() {
    let server = Server::start([("/fox", vec![Reply::Whole(BODY)])]);
    assert_eq!(fetch(item(vec![server.at("fox")])).unwrap(), BODY);
    let asked = server.asked();
    assert_eq!(asked.len(), 1);
    assert!(asked[0].agent.starts_with("imgbuild/"), "{asked:?}");
}

#[test]
fn downloads_many_files_in_order_and_reports_progress() {
    let bodies: Vec<&'static [u8]> = (0..40_usize)
        .map(|n| &*Box::leak(vec![b'x'; n * 1000].into_boxed_slice()))
        .collect();
    let names: Vec<String> = (0..40).map(|n| format!("/{n}")).collect();
    let routes = names.iter().zip(&bodies);
    let server = Server::start(routes.map(|(name, body)| (&**name, vec![Reply::Whole(body)])));
    let items = names.iter().zip(&bodies).map(|(name, body)| FetchItem {
        what: name.clone(),
        candidates: vec![server.at(&name[1..])],
        digest: Digest::of(body),
        length: Length::AtMost(1 << 20),
    });
    let told = Arc::new(Mutex::new((0, 0, 0)));
    let heard = told.clone();
    let events = Events::new(move |event| {
        let mut heard = heard.lock().unwrap();
        match event {
            Event::Started { .. } => heard.0 += 1,
            Event::Advanced { by, .. } => heard.1 += by,
            Event::Finished { .. } => heard.2 += 1,
            _ => {}
        }
    });
    let fetcher = Fetcher::new(options(), &events).unwrap();
    let came = fetcher.fetch_bytes(items.collect()).unwrap();
    assert_eq!(came, bodies);
    let bytes: usize = bodies.iter().map(|body| body.len()).sum();
    assert_eq!(*told.lock().unwrap(), (40, bytes as u64, 40));
}

#[test]
fn falls_back_to_the_next_mirror() {
    let server = Server::start([
        ("/a", vec![Reply::Status(404)]),
        ("/b", vec![Reply::Whole(BODY)]),
    ]);
    let found = fetch(item(vec![server.at("a"), server.at("b"), server.at("c")]));
    assert_eq!(found.unwrap(), BODY);
    assert_eq!(server.paths(), ["/a", "/b"]);
}

#[test]
fn resumes_after_a_broken_connection() {
    let server = Server::start([(
        "/fox",
        vec![
            Reply::Cut(BODY, 10),
            Reply::Cut(BODY, 5),
            Reply::Whole(BODY),
        ],
    )]);
    assert_eq!(fetch(item(vec![server.at("fox")])).unwrap(), BODY);
    let ranges: Vec<_> = server.asked().into_iter().map(|it| it.range).collect();
    assert_eq!(ranges, [None, Some(10), Some(15)]);
}

#[test]
fn resumes_a_truncated_chunked_body() {
    let server = Server::start([(
        "/fox",
        vec![Reply::Unannounced(&BODY[..10]), Reply::Whole(BODY)],
    )]);
    assert_eq!(fetch(item(vec![server.at("fox")])).unwrap(), BODY);
    assert_eq!(server.asked()[1].range, Some(10));
}

#[test]
fn resumes_from_a_different_mirror() {
    let server = Server::start([
        ("/a", vec![Reply::Cut(BODY, 10), Reply::Status(503)]),
        ("/b", vec![Reply::Whole(BODY)]),
    ]);
    let found = fetch(item(vec![server.at("a"), server.at("b")]));
    assert_eq!(found.unwrap(), BODY);
    assert_eq!(server.paths(), ["/a", "/a", "/b"]);
    assert_eq!(server.asked()[2].range, Some(10));
}

#[test]
fn restarts_when_the_server_ignores_ranges() {
    let server = Server::start([("/fox", vec![Reply::Cut(BODY, 10), Reply::Rangeless(BODY)])]);
    assert_eq!(fetch(item(vec![server.at("fox")])).unwrap(), BODY);
    assert_eq!(server.asked()[1].range, Some(10));
}

#[test]
fn restarts_when_the_server_sends_the_wrong_range() {
    let server = Server::start([(
        "/fox",
        vec![
            Reply::Cut(BODY, 10),
            Reply::OtherPart(BODY),
            Reply::Whole(BODY),
        ],
    )]);
    assert_eq!(fetch(item(vec![server.at("fox")])).unwrap(), BODY);
    assert_eq!(server.asked()[2].range, None, "it starts again");
}

#[test]
fn abandons_a_stalled_server() {
    let server = Server::start([
        ("/mute", vec![Reply::Stall(BODY, 0)]),
        ("/tired", vec![Reply::Stall(BODY, 10)]),
        ("/b", vec![Reply::Whole(BODY)]),
    ]);
    let found = fetch(item(vec![
        server.at("mute"),
        server.at("tired"),
        server.at("b"),
    ]));
    assert_eq!(found.unwrap(), BODY);
    let seen = faults(fetch(item(vec![server.at("mute")])));
    assert_matches!(seen[..], [MirrorFault::Stalled { .. }]);
}

#[test]
fn discards_content_with_the_wrong_digest() {
    let wrong: &[u8] = b"the quick brown cat jumps over the lazy dog";
    assert_eq!(wrong.len(), BODY.len());
    let server = Server::start([
        ("/a", vec![Reply::Whole(wrong)]),
        ("/b", vec![Reply::Whole(BODY)]),
    ]);
    let found = fetch(item(vec![server.at("a"), server.at("b")]));
    assert_eq!(found.unwrap(), BODY);
    let seen = faults(fetch(item(vec![server.at("a"), server.at("gone")])));
    match &seen[..] {
        [
            MirrorFault::WrongBytes { found, .. },
            MirrorFault::Status { code: 404, .. },
        ] => {
            assert_eq!(*found, Digest::of(wrong));
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn bad_partial_data_does_not_disqualify_the_next_mirror() {
    let wrong: &[u8] = b"THE QUICK BROWN FOX";
    let server = Server::start([
        ("/a", vec![Reply::Cut(wrong, 19)]),
        ("/b", vec![Reply::Whole(BODY)]),
    ]);
    let mut wanted = item(vec![server.at("a"), server.at("b")]);
    wanted.length = Length::AtMost(1 << 20);
    assert_eq!(fetch(wanted).unwrap(), BODY);
}

#[test]
fn aborts_an_oversized_body() {
    let server = Server::start([
        (
            "/announced",
            vec![Reply::Whole(
                b"the quick brown fox jumps over the lazy dog and on",
            )],
        ),
        ("/endless", vec![Reply::Endless]),
    ]);
    let seen = faults(fetch(item(vec![
        server.at("announced"),
        server.at("endless"),
    ])));
    assert_matches!(
        seen[..],
        [
            MirrorFault::WrongLength { found: 50, .. },
            MirrorFault::TooLong { limit: 43 }
        ]
    );
    assert_eq!(
        server.paths(),
        ["/announced", "/endless"],
        "neither is asked again"
    );
}

#[test]
fn abandons_endless_response_headers() {
    let server = Server::start([
        ("/head", vec![Reply::EndlessHead]),
        ("/interim", vec![Reply::EndlessInterim]),
        ("/fox", vec![Reply::Whole(BODY)]),
    ]);
    let begun = std::time::Instant::now();
    let places = vec![server.at("head"), server.at("interim"), server.at("fox")];
    assert_eq!(fetch(item(places)).unwrap(), BODY);
    assert!(
        begun.elapsed() < Duration::from_mins(2),
        "{:?}",
        begun.elapsed()
    );
    let seen = faults(fetch(item(vec![server.at("head"), server.at("interim")])));
    assert_matches!(
        seen[..],
        [
            MirrorFault::Protocol(_),
            MirrorFault::Stalled { .. } | MirrorFault::Protocol(_)
        ]
    );
}

/// An occasional byte never triggers the stall timeout, but the download would take forever.
#[test]
fn abandons_a_slow_mirror() {
    let server = Server::start([
        ("/slow", vec![Reply::Trickle(BODY, 100)]),
        ("/fox", vec![Reply::Whole(BODY)]),
    ]);
    let fetcher = Fetcher::new(
        FetchOptions {
            slowest: 50,
            ..options()
        },
        &Events::none(),
    )
    .unwrap();
    let found = fetcher.fetch_bytes(vec![item(vec![server.at("slow"), server.at("fox")])]);
    assert_eq!(found.unwrap(), [BODY]);
    assert_eq!(server.paths(), ["/slow", "/fox"]);
    let error = fetcher.fetch_bytes(vec![item(vec![server.at("slow")])]);
    let error = error.unwrap_err().to_string();
    assert!(error.contains("received only"), "{error}");
}

/// Returns a location with no server listening.
fn dead_location() -> Location {
    let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = free.local_addr().unwrap();
    format!("http://{address}/debian").parse().unwrap()
}

#[test]
fn handles_refused_connections_and_missing_mirrors() {
    let dead = dead_location();
    let server = Server::start([("/fox", vec![Reply::Whole(BODY)])]);
    assert_eq!(
        fetch(item(vec![dead.clone(), server.at("fox")])).unwrap(),
        BODY
    );
    let error = fetch(item(vec![dead])).unwrap_err().to_string();
    assert!(
        error.contains("refused") && error.contains("(tried 2 times)"),
        "{error}"
    );
    let none = fetch(item(vec![])).unwrap_err().to_string();
    assert_eq!(none, "cannot fetch fox: it has no mirrors");
}

#[test]
fn unreachable_server_is_only_retried_for_the_first_file() {
    let dead = dead_location();
    let fetcher = fetcher();
    let refused = || {
        let failed = fetcher.fetch_bytes(vec![item(vec![dead.clone()])]);
        failed.unwrap_err().to_string()
    };
    assert!(refused().contains("(tried 2 times)"));
    let again = refused();
    assert!(
        again.contains("refused") && !again.contains("asked"),
        "{again}"
    );
}

#[test]
fn retries_after_a_503() {
    let server = Server::start([("/fox", vec![Reply::Status(503), Reply::Whole(BODY)])]);
    assert_eq!(fetch(item(vec![server.at("fox")])).unwrap(), BODY);
}

#[test]
fn offline_mode_only_uses_local_directories() {
    let directory = tempfile::tempdir().unwrap();
    fs_err::write(directory.path().join("fox"), BODY).unwrap();
    let local = Location::local(directory.path()).unwrap();
    let url: Location = format!("file://{}", directory.path().display())
        .parse()
        .unwrap();
    let server = Server::start([("/fox", vec![Reply::Whole(BODY)])]);
    let offline = FetchOptions {
        offline: true,
        ..options()
    };
    let fetcher = Fetcher::new(offline, &Events::none()).unwrap();
    for base in [&local, &url] {
        let places = vec![
            server.at("fox"),
            base.join("gone").unwrap(),
            base.join("fox").unwrap(),
        ];
        assert_eq!(fetcher.fetch_bytes(vec![item(places)]).unwrap(), [BODY]);
    }
    let failed = fetcher.fetch_bytes(vec![item(vec![server.at("fox"), local.clone()])]);
    let text = failed.as_ref().unwrap_err().to_string();
    assert!(
        text.starts_with("fox is not available locally, and --offline is set"),
        "{text}"
    );
    let seen = faults(failed.map(|_| Vec::new()));
    assert_matches!(seen[..], [MirrorFault::Offline, MirrorFault::Local(_)]);
    assert!(server.asked().is_empty(), "nothing was asked");
}

#[test]
fn unpinned_file_is_resumed_only_if_it_has_not_changed() {
    const OTHER: &[u8] = b"THE QUICK BROWN FOX JUMPS OVER THE LAZY DOG";
    let cut = Reply::Tagged(BODY, 30, "\"1\"");
    for (then, expected, ranges) in [
        (
            Reply::Tagged(BODY, 99, "\"1\""),
            BODY,
            &[None, Some(30)][..],
        ),
        (
            Reply::Tagged(OTHER, 99, "\"2\""),
            OTHER,
            &[None, Some(30), None],
        ),
    ] {
        let server = Server::start([("/fox", vec![cut, then])]);
        let (file, _) = fetcher()
            .get_unpinned("fox", &[server.at("fox")], 99)
            .unwrap();
        assert_eq!(file.verify(Ok::<_, ()>).unwrap(), expected);
        let asked: Vec<_> = server.asked().into_iter().map(|it| it.range).collect();
        assert_eq!(asked, ranges);
    }
}

#[test]
fn unpinned_file_is_unverified_and_not_resumed_without_a_validator() {
    let server = Server::start([
        ("/huge", vec![Reply::Endless]),
        ("/cut", vec![Reply::Cut(b"other words altogether", 12)]),
        ("/fox", vec![Reply::Whole(BODY)]),
    ]);
    let places = [
        server.at("gone"),
        server.at("huge"),
        server.at("cut"),
        server.at("fox"),
    ];
    let (text, from) = fetcher()
        .get_unpinned("InRelease", &places, 10_000)
        .unwrap();
    assert_eq!(from, places[3]);
    let checked = text.verify(|bytes| {
        if bytes == BODY {
            Ok(bytes.len())
        } else {
            Err(bytes)
        }
    });
    assert_eq!(checked, Ok(BODY.len()));
    assert!(server.asked().iter().all(|it| it.range.is_none()));
    let refused = fetcher()
        .get_unpinned("InRelease", &places[..2], 10)
        .unwrap_err();
    assert!(
        refused.to_string().contains("received more than 10 B"),
        "{refused}"
    );
}
