//! Tests of corrupt objects and results.

use crate::common::{expected, fresh, hearing, key, object_path, read, replace, result};
use imgbuild_base::{Digest, Events};
use imgbuild_store::{CorruptObject, ExpectedObject, Realised, Store, StoreError};
use std::assert_matches;
use std::path::Path;

/// A description and a function that corrupts an object accordingly.
type Damage = (&'static str, fn(&Path));

/// Every kind of corruption that can be simulated when tests run as root.
const DAMAGES: [Damage; 7] = [
    ("a flipped bit", |path| {
        let mut bytes = fs_err::read(path).unwrap();
        bytes[1] ^= 1;
        replace(path, &bytes);
    }),
    ("cut short", |path| replace(path, b"con")),
    ("empty", |path| replace(path, b"")),
    ("too long", |path| replace(path, b"contents")),
    ("a link", |path| {
        let target = path.with_extension("elsewhere");
        fs_err::rename(path, &target).unwrap();
        fs_err::os::unix::fs::symlink(&target, path).unwrap();
    }),
    ("a directory", |path| {
        fs_err::remove_file(path).unwrap();
        fs_err::create_dir(path).unwrap();
        fs_err::write(path.join("x"), "x").unwrap();
    }),
    ("a socket", |path| {
        fs_err::remove_file(path).unwrap();
        // The object's path may be too long for a socket address.
        let short = tempfile::tempdir().unwrap();
        let socket = short.path().join("s");
        drop(std::os::unix::net::UnixListener::bind(&socket).unwrap());
        if fs_err::rename(&socket, path).is_err() {
            fs_err::create_dir(path).unwrap();
        }
    }),
];

#[test]
fn corrupt_objects_are_treated_as_missing_and_rebuilt() {
    for (damage, inflict) in DAMAGES {
        let (_directory, store, warnings) = hearing();
        let step = key("unpack", "libc6");
        let given = result(&store, "unpack:libc6", b"content");
        store.record(&step, &given).unwrap();
        let path = object_path(&store, Digest::of(b"content"));
        inflict(&path);

        assert_eq!(store.output(&given, "out").unwrap(), None, "{damage}");
        assert!(fs_err::symlink_metadata(&path).is_err(), "{damage}");
        assert_eq!(store.result(&step).unwrap(), None, "{damage}");
        let output = warnings.lock().unwrap().join("\n");
        for word in ["unpack:libc6", "damaged", "disk", "imgbuild store verify"] {
            assert!(output.contains(word), "{damage}: {output}");
        }
        assert_eq!(warnings.lock().unwrap().len(), 1, "{damage}: {output}");

        let made = store.realise(&step, "libc6", || {
            Ok::<_, StoreError>(result(&store, "unpack:libc6", b"content"))
        });
        assert_matches!(made.unwrap(), Realised::Built(_), "{damage}");
        let again = store.output(&given, "out").unwrap().unwrap();
        assert_eq!(&again.bytes()[..], b"content", "{damage}");
        assert!(store.verify(false).unwrap().corrupt.is_empty(), "{damage}");
    }
}

#[test]
fn rewriting_an_object_replaces_a_corrupt_copy() {
    for (damage, inflict) in DAMAGES {
        let (_directory, store, warnings) = hearing();
        let path = object_path(&store, store.put(b"content").unwrap().digest());
        inflict(&path);
        let object = store.put(b"content").unwrap();
        assert_eq!(&object.bytes()[..], b"content", "{damage}");
        assert_eq!(fs_err::read(&path).unwrap(), b"content", "{damage}");
        assert_eq!(warnings.lock().unwrap().len(), 1, "{damage}");
    }
}

#[test]
fn wrong_length_is_detected_without_reading() {
    let (_directory, store, warnings) = hearing();
    let digest = store.put(b"content").unwrap().digest();
    let of_len = |len| ExpectedObject {
        len: Some(len),
        ..expected(digest)
    };
    assert!(store.holds(&of_len(7)).unwrap());
    replace(&object_path(&store, digest), b"CONTENT");
    assert!(store.holds(&of_len(7)).unwrap(), "it is not read");
    replace(&object_path(&store, digest), b"cont");
    assert!(!store.holds(&of_len(7)).unwrap());
    let output = warnings.lock().unwrap().join("\n");
    assert!(output.contains("4 bytes instead of 7"), "{output}");
}

#[test]
fn read_only_store_ignores_but_keeps_a_corrupt_object() {
    let (_directory, store) = fresh();
    let digest = store.put(b"content").unwrap().digest();
    replace(&object_path(&store, digest), b"CONTENT");
    let reader = Store::open_read_only(store.path(), &Events::none()).unwrap();
    assert_eq!(read(&reader, digest), None);
    assert!(object_path(&store, digest).exists());
}

#[test]
fn result_is_valid_only_while_its_objects_exist() {
    let (_directory, store) = fresh();
    let step = key("squashfs", "base");
    assert_eq!(store.result(&step).unwrap(), None);
    let given = result(&store, "squashfs of base", b"layer");
    store.record(&step, &given).unwrap();
    assert_eq!(store.result(&step).unwrap(), Some(given.clone()));
    assert_eq!(store.results().unwrap(), [(step.clone(), given.clone())]);
    assert_eq!(
        store.result(&key("disk", "base")).unwrap(),
        None,
        "the kind is part of it"
    );

    let object = read(&store, Digest::of(b"layer")).unwrap();
    let mapped = object.bytes().clone();
    fs_err::remove_file(object.path()).unwrap();
    assert_eq!(store.result(&step).unwrap(), None);
    assert_eq!(&mapped[..], b"layer", "a mapping outlives its file");
    let refused = store.record(&step, &given).unwrap_err();
    assert_matches!(refused, StoreError::MissingObject { len: 5, .. });
    fs_err::write(object.path(), b"lay").unwrap();
    assert_eq!(store.result(&step).unwrap(), None, "a short object is none");
}

#[test]
fn corrupt_result_is_ignored_and_can_be_replaced() {
    let (_directory, store) = fresh();
    let step = key("fetch", "x");
    let given = result(&store, "fetch x", b"x");
    store.record(&step, &given).unwrap();
    let path = store
        .path()
        .join("results/fetch")
        .join(step.digest().to_string());
    fs_err::write(&path, b"{\"what\": ").unwrap();
    assert_eq!(store.result(&step).unwrap(), None);
    assert_eq!(store.results().unwrap(), []);
    store.record(&step, &given).unwrap();
    assert_eq!(store.result(&step).unwrap(), Some(given));
}

#[test]
fn verify_detects_and_repairs_corruption() {
    let (_directory, store) = fresh();
    let (good, bad) = (key("a", "good"), key("a", "bad"));
    store
        .record(&good, &result(&store, "good", b"good"))
        .unwrap();
    store.record(&bad, &result(&store, "bad", b"bad!")).unwrap();
    assert!(store.verify(false).unwrap().is_sound());

    let object = read(&store, Digest::of(b"bad!")).unwrap();
    fs_err::remove_file(object.path()).unwrap();
    fs_err::write(object.path(), b"BAD!").unwrap();
    let stray = store.path().join("objects/zz");
    fs_err::create_dir_all(&stray).unwrap();
    fs_err::write(stray.join("thing"), b"?").unwrap();
    let expected = [CorruptObject {
        digest: Digest::of(b"bad!"),
        found: Some(Digest::of(b"BAD!")),
    }];
    for repair in [false, true] {
        let report = store.verify(repair).unwrap();
        assert_eq!(report.objects, 2);
        assert_eq!(report.corrupt, expected);
        assert_eq!(report.broken.as_slice(), std::slice::from_ref(&bad));
        assert_eq!(report.strays, [stray.join("thing")]);
        assert!(!report.is_sound());
    }
    assert!(store.verify(false).unwrap().is_sound());
    assert_eq!(store.result(&bad).unwrap(), None);
    assert!(store.result(&good).unwrap().is_some());
}

/// A bit flip in a result is detected, and a directory in place of its file does not stop a build.
#[test]
fn corrupt_results_are_discarded_with_a_warning() {
    let (_directory, store, warnings) = hearing();
    let step = key("boot", "vm");
    let mut given = result(&store, "boot:vm", b"content");
    given.values.insert("tree".to_owned(), "0123".to_owned());
    let path = store
        .path()
        .join("results/boot")
        .join(step.digest().to_string());
    let flip = |path: &Path| {
        let text = fs_err::read_to_string(path).unwrap();
        replace(path, text.replace("0123", "0133").as_bytes());
    };
    let (_, directory) = DAMAGES[5];
    for (nth, inflict) in [flip, directory].into_iter().enumerate() {
        store.record(&step, &given).unwrap();
        assert_eq!(store.result(&step).unwrap(), Some(given.clone()));
        inflict(&path);
        assert_eq!(store.result(&step).unwrap(), None, "{nth}");
        assert_eq!(warnings.lock().unwrap().len(), nth + 1);
    }
    store.record(&step, &given).unwrap();
}
