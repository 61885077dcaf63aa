//! Single-process tests of the store.
#![allow(clippy::unwrap_used)]

mod collecting;
mod common;
mod damage;

use common::{expected, fresh, key, policy, read, result};
use imgbuild_base::{Digest, Event, Events};
use imgbuild_store::{Realised, StepResult, Store, StoreError};
use proptest::prelude::*;
use std::assert_matches;
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Lists the files under the store's `tmp/`, excluding locks.
fn temporaries(store: &Store) -> Vec<std::path::PathBuf> {
    let mut all = Vec::new();
    for run in fs_err::read_dir(store.path().join("tmp")).unwrap() {
        for file in fs_err::read_dir(run.unwrap().path()).unwrap() {
            let path = file.unwrap().path();
            if !path.ends_with("lock") {
                all.push(path);
            }
        }
    }
    all
}

#[test]
fn objects_round_trip() {
    let (_directory, store) = fresh();
    let mut writer = store.writer().unwrap();
    writer.write_all(b"a").unwrap();
    writer.write_all(b"bc").unwrap();
    let object = writer.commit().unwrap();
    assert_eq!(object.digest(), Digest::of(b"abc"));
    assert_eq!(object.len(), 3);
    let found = read(&store, Digest::of(b"abc")).unwrap();
    assert_eq!(found, object);
    assert_eq!(&found.bytes()[..], b"abc");
    let mode = fs_err::metadata(found.path()).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o444);
    assert_eq!(read(&store, Digest::of(b"other")), None);
    assert!(store.holds(&expected(Digest::of(b"abc"))).unwrap());
    assert!(!store.holds(&expected(Digest::of(b"other"))).unwrap());
    assert_eq!(store.put(b"abc").unwrap(), object, "twice is once");
    assert_eq!(store.put(b"").unwrap().bytes().len(), 0);
    assert!(temporaries(&store).is_empty());
}

#[test]
fn seek_writer_can_patch_the_header() {
    let (_directory, store) = fresh();
    let mut writer = store.seek_writer().unwrap();
    writer.write_all(b"....body").unwrap();
    writer.seek(SeekFrom::Start(0)).unwrap();
    writer.write_all(b"HEAD").unwrap();
    let mut rest = String::new();
    writer.read_to_string(&mut rest).unwrap();
    assert_eq!(rest, "body");
    let object = writer.commit().unwrap();
    assert_eq!(object.digest(), Digest::of(b"HEADbody"));
    assert_eq!(&object.bytes()[..], b"HEADbody");
    drop(store.seek_writer().unwrap());
    assert!(temporaries(&store).is_empty());
}

#[test]
fn mismatched_content_is_discarded() {
    let (_directory, store) = fresh();
    let promised = Digest::of(b"right");
    let mut writer = store.writer().unwrap();
    writer.write_all(b"wrong").unwrap();
    match writer.commit_expecting(promised, Some(5)) {
        Err(StoreError::Mismatch {
            expected,
            found,
            found_len,
            ..
        }) => assert_eq!(
            (expected, found, found_len),
            (promised, Digest::of(b"wrong"), 5)
        ),
        other => panic!("{other:?}"),
    }
    let mut writer = store.partial_writer(promised).unwrap();
    writer.write_all(b"right").unwrap();
    let refused = writer.commit_expecting(promised, Some(6)).unwrap_err();
    assert_matches!(
        refused,
        StoreError::Mismatch {
            expected_len: Some(6),
            ..
        }
    );
    assert_eq!(read(&store, promised), None);
    assert_eq!(read(&store, Digest::of(b"wrong")), None);
    assert!(store.partial_writer(promised).unwrap().is_empty());
    assert!(temporaries(&store).is_empty());
}

#[test]
fn resumes_a_partial_download() {
    let (directory, store) = fresh();
    let promised = Digest::of(b"first second");
    let mut writer = store.partial_writer(promised).unwrap();
    writer.write_all(b"first ").unwrap();
    // A concurrent writer starts from scratch.
    let mut other = store.partial_writer(promised).unwrap();
    assert_eq!(other.len(), 0);
    other.write_all(b"x").unwrap();
    drop((writer, other, store));

    let store = Store::open(&directory.path().join("store"), &Events::none()).unwrap();
    let mut writer = store.partial_writer(promised).unwrap();
    assert_eq!(writer.len(), 6);
    assert_eq!(writer.digest(), Digest::of(b"first "));
    writer.write_all(b"second").unwrap();
    let object = writer.commit_expecting(promised, Some(12)).unwrap();
    assert_eq!(&object.bytes()[..], b"first second");

    let mut again = store.partial_writer(promised).unwrap();
    assert_eq!(
        again.len(),
        0,
        "what became an object is not a partial any longer"
    );
    again.write_all(b"rubbish").unwrap();
    again.restart().unwrap();
    again.write_all(b"first second").unwrap();
    again.commit_expecting(promised, None).unwrap();
    assert_eq!(store.verify(false).unwrap().objects, 1);
}

#[test]
fn concurrent_threads_build_a_step_once() {
    let (_directory, store) = fresh();
    let built = Mutex::new(0);
    let step = key("etcd", "arm64");
    std::thread::scope(|scope| {
        for _ in 0..16 {
            scope.spawn(|| {
                let realised = store.realise(&step, "etcd", || {
                    *built.lock().unwrap() += 1;
                    std::thread::sleep(Duration::from_millis(20));
                    Ok::<_, StoreError>(result(&store, "etcd", b"binary"))
                });
                let outputs = realised.unwrap().into_result().outputs;
                assert_eq!(outputs["out"].digest, Digest::of(b"binary"));
            });
        }
    });
    assert_eq!(*built.lock().unwrap(), 1);
    let again = store.realise(&step, "etcd", || -> Result<StepResult, StoreError> {
        panic!("it is in the store")
    });
    assert_matches!(again.unwrap(), Realised::Cached(_));
}

#[test]
fn waiting_for_a_step_of_the_same_process_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let notes = Arc::new(Mutex::new(Vec::new()));
    let heard = notes.clone();
    let events = Events::new(move |event| {
        if let Event::Note(text) = event {
            heard.lock().unwrap().push(text);
        }
    });
    let store = Store::open(directory.path(), &events).unwrap();
    let step = key("disk", "n1");
    let held = store.lock(&step, "the disk of n1").unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| drop(store.lock(&step, "the disk of n1").unwrap()));
        while notes.lock().unwrap().is_empty() {
            std::thread::yield_now();
        }
        drop(held);
    });
    let expected = "waiting for another step to finish the disk of n1";
    assert_eq!(*notes.lock().unwrap(), [expected]);
}

#[test]
fn failed_step_records_nothing_and_can_be_retried() {
    let (_directory, store) = fresh();
    let step = key("etcd", "arm");
    let boom = || StoreError::InUse {
        path: "boom".into(),
    };
    let failed = store.realise(&step, "etcd", || Err::<StepResult, _>(boom()));
    assert_matches!(failed, Err(StoreError::InUse { .. }));
    let built = store.realise(&step, "etcd", || {
        Ok::<_, StoreError>(result(&store, "etcd", b"b"))
    });
    assert_matches!(built.unwrap(), Realised::Built(_));
}

#[test]
fn new_volume_becomes_a_store() {
    let directory = tempfile::tempdir().unwrap();
    fs_err::create_dir(directory.path().join("lost+found")).unwrap();
    Store::open(directory.path(), &Events::none()).unwrap();
}

#[test]
fn rejects_foreign_directories_and_other_versions() {
    let directory = tempfile::tempdir().unwrap();
    fs_err::write(directory.path().join("letter.txt"), "dear").unwrap();
    let refused = Store::open(directory.path(), &Events::none()).unwrap_err();
    assert_matches!(refused, StoreError::NotAStore { .. });
    let left: Vec<_> = fs_err::read_dir(directory.path()).unwrap().collect();
    assert_eq!(left.len(), 1, "nothing was put there");

    let (_directory, store) = fresh();
    fs_err::write(store.path().join("VERSION"), "imgbuild store 999\n").unwrap();
    match Store::open(store.path(), &Events::none()) {
        Err(StoreError::Version { found, .. }) => assert_eq!(found, "imgbuild store 999"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn read_only_store_allows_reads_and_rejects_writes() {
    let (_directory, store) = fresh();
    let step = key("fetch", "x");
    store
        .record(&step, &result(&store, "fetch x", b"x"))
        .unwrap();
    let reader = Store::open_read_only(store.path(), &Events::none()).unwrap();
    assert!(reader.is_read_only());
    assert!(reader.result(&step).unwrap().is_some());
    assert!(reader.verify(false).unwrap().is_sound());
    assert_matches!(reader.writer(), Err(StoreError::ReadOnly { .. }));
    assert_matches!(
        reader.partial_writer(step.digest()),
        Err(StoreError::ReadOnly { .. })
    );
    assert_matches!(reader.lock(&step, "x"), Err(StoreError::ReadOnly { .. }));
    assert_matches!(reader.gc(&policy()), Err(StoreError::ReadOnly { .. }));
    assert_matches!(reader.verify(true), Err(StoreError::ReadOnly { .. }));
    let refused = reader.put(b"y").unwrap_err().to_string();
    assert!(refused.contains("--store"), "{refused}");
    let missing = Store::open_read_only(&store.path().join("none"), &Events::none());
    assert_matches!(missing, Err(StoreError::Io { .. }));
}

#[test]
fn scratch_directory_is_removed_on_drop() {
    let (_directory, store) = fresh();
    let scratch = store.scratch().unwrap();
    fs_err::write(scratch.path().join("f"), "x").unwrap();
    let path = scratch.path().to_owned();
    drop(scratch);
    assert!(!path.exists());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn chunked_writes_produce_their_concatenation(
        pieces in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..300_000), 0..4),
    ) {
        let (_directory, store) = fresh();
        let mut writer = store.writer().unwrap();
        for piece in &pieces {
            writer.write_all(piece).unwrap();
        }
        let object = writer.commit().unwrap();
        prop_assert_eq!(object.digest(), Digest::of(&pieces.concat()));
        prop_assert_eq!(&object.bytes()[..], &pieces.concat()[..]);
    }

    #[test]
    fn arbitrary_result_file_is_ignored_without_panicking(text in any::<Vec<u8>>()) {
        let (_directory, store) = fresh();
        let step = key("a", "x");
        store.record(&step, &StepResult::default()).unwrap();
        let path = store.path().join("results/a").join(step.digest().to_string());
        fs_err::write(&path, &text).unwrap();
        prop_assert_eq!(store.result(&step).unwrap(), None);
    }
}
