//! Tests for download sinks.

use crate::server::{Reply, Server};
use crate::{BODY, fetcher, item};
use imgbuild_base::{Classified as _, Digest, Hasher};
use imgbuild_fetch::{FetchError, FetchItem, ItemError, PartialFile, Sink};
use std::assert_matches;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::{Arc, Mutex};

#[test]
fn reports_every_missing_item_and_keeps_the_others() {
    let server = Server::start([("/fox", vec![Reply::Whole(BODY)])]);
    // Use distinct digests, so that the stored fox cannot satisfy a different item.
    let missing = |what: &str| FetchItem {
        what: what.to_owned(),
        digest: Digest::of(what.as_bytes()),
        ..item(vec![server.at(what)])
    };
    let kept = Arc::new(Files::default());
    let items = vec![missing("one"), item(vec![server.at("fox")]), missing("two")];
    let error = fetcher().fetch_all(items, kept.clone()).unwrap_err();
    let FetchError::Items(errors) = &error else {
        panic!("{error:?}")
    };
    assert_eq!(errors.len(), 2);
    let text = error.to_string();
    let (one, two) = (
        text.find("cannot fetch one").unwrap(),
        text.find("cannot fetch two").unwrap(),
    );
    assert!(one < two && text.contains("404"), "{text}");
    assert_eq!(kept.0.lock().unwrap()[&Digest::of(BODY)], BODY);
}

#[test]
fn resumes_a_partial_download() {
    let server = Server::start([("/fox", vec![Reply::Whole(BODY)])]);
    for (left, ranges) in [
        (&BODY[..20], vec![Some(20)]),
        // Garbage is only detected at the end, which triggers a full download.
        (b"rubbish", vec![Some(7), None]),
        (BODY, vec![]),
        (
            b"rubbish that is longer than what it should have become",
            vec![None],
        ),
    ] {
        server.forget();
        let files = Arc::new(Files::default());
        files
            .0
            .lock()
            .unwrap()
            .insert(Digest::of(BODY), left.to_vec());
        let fetched = fetcher().fetch_all(vec![item(vec![server.at("fox")])], files.clone());
        assert_eq!(fetched.unwrap(), [BODY.len()]);
        assert_eq!(files.0.lock().unwrap()[&Digest::of(BODY)], BODY);
        let asked: Vec<_> = server.asked().into_iter().map(|it| it.range).collect();
        assert_eq!(asked, ranges);
    }
}

#[test]
fn sink_error_is_not_blamed_on_the_mirror() {
    let server = Server::start([("/fox", vec![Reply::Whole(BODY)])]);
    let full = Arc::new(Full);
    let failed = fetcher().fetch_all(vec![item(vec![server.at("fox"), server.at("fox")])], full);
    let Err(FetchError::Items(errors)) = failed else {
        panic!()
    };
    assert_matches!(&errors[..], [ItemError::Sink { source, .. }]
        if source.kind() == io::ErrorKind::StorageFull);
    assert_eq!(server.asked().len(), 1);
}

#[test]
fn downloads_an_unpinned_file_to_disk() {
    let server = Server::start([
        ("/endless", vec![Reply::Endless]),
        ("/cut", vec![Reply::Cut(b"other words altogether", 12)]),
        ("/fox", vec![Reply::Whole(BODY)]),
    ]);
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file");
    let places = ["endless", "cut", "fox"].map(|name| server.at(name));
    let fetcher = fetcher();
    let (_, from) = fetcher
        .get_unpinned_file("x", &places, 1000, &path)
        .unwrap();
    assert_eq!(from, places[2]);
    assert_eq!(fs_err::read(&path).unwrap(), BODY);
    let refused = fetcher.get_unpinned_file("x", &places[..1], 1000, &path);
    assert_eq!(
        refused.unwrap_err().class().failure,
        imgbuild_base::Failure::Verify
    );
    assert!(fs_err::metadata(&path).unwrap().len() <= 1000);
}

/// A sink that stores files by digest, including incomplete ones.
#[derive(Default)]
struct Files(Arc<Mutex<BTreeMap<Digest, Vec<u8>>>>);

struct File {
    files: Arc<Mutex<BTreeMap<Digest, Vec<u8>>>>,
    name: Digest,
    bytes: Vec<u8>,
}

impl Sink for Files {
    type Target = File;

    fn begin(&self, item: &FetchItem) -> io::Result<File> {
        let left = self.0.lock().unwrap().get(&item.digest).cloned();
        Ok(File {
            files: self.0.clone(),
            name: item.digest,
            bytes: left.unwrap_or_default(),
        })
    }
}

impl Write for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl PartialFile for File {
    type Done = usize;

    fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    fn digest(&self) -> Digest {
        let mut hasher = Hasher::new();
        hasher.update(&self.bytes);
        hasher.finish()
    }

    fn restart(&mut self) -> io::Result<()> {
        self.bytes.clear();
        Ok(())
    }

    fn commit(self) -> io::Result<usize> {
        let len = self.bytes.len();
        self.files.lock().unwrap().insert(self.name, self.bytes);
        Ok(len)
    }
}

struct Full;

impl Sink for Full {
    type Target = FullFile;

    fn begin(&self, _item: &FetchItem) -> io::Result<FullFile> {
        Ok(FullFile)
    }
}

struct FullFile;

impl Write for FullFile {
    fn write(&mut self, _bytes: &[u8]) -> io::Result<usize> {
        Err(io::ErrorKind::StorageFull.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl PartialFile for FullFile {
    type Done = ();

    fn len(&self) -> u64 {
        0
    }

    fn digest(&self) -> Digest {
        Digest::of(b"")
    }

    fn restart(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn commit(self) -> io::Result<()> {
        Ok(())
    }
}
