//! Shared test helpers.

use imgbuild_base::{Digest, Event, Events};
use imgbuild_store::{
    ExpectedObject, GcPolicy, StepKey, StepKind, StepOutput, StepResult, Store, VerifiedObject,
};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

pub(crate) fn fresh() -> (tempfile::TempDir, Store) {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(&directory.path().join("store"), &Events::none()).unwrap();
    (directory, store)
}

pub(crate) fn key(kind: &str, what: &str) -> StepKey {
    StepKey::new(StepKind::new(kind).unwrap(), Digest::of(what.as_bytes()))
}

pub(crate) fn result(store: &Store, what: &str, content: &[u8]) -> StepResult {
    let output = StepOutput::from(&store.put(content).unwrap());
    StepResult {
        what: what.to_owned(),
        outputs: [("out".to_owned(), output)].into(),
        ..StepResult::default()
    }
}

pub(crate) fn expected(digest: Digest) -> ExpectedObject<'static> {
    ExpectedObject {
        digest,
        len: None,
        what: "a test",
    }
}

pub(crate) fn read(store: &Store, digest: Digest) -> Option<VerifiedObject> {
    store.read(&expected(digest)).unwrap()
}

pub(crate) fn object_path(store: &Store, digest: Digest) -> PathBuf {
    let name = digest.to_string();
    store.path().join("objects").join(&name[..2]).join(name)
}

pub(crate) fn replace(path: &Path, bytes: &[u8]) {
    fs_err::remove_file(path).unwrap();
    fs_err::write(path, bytes).unwrap();
}

pub(crate) fn policy() -> GcPolicy {
    GcPolicy {
        now: SystemTime::now(),
        older_than: None,
        max_size: None,
        forget: BTreeSet::new(),
        dry_run: false,
    }
}

pub(crate) fn hearing() -> (tempfile::TempDir, Store, Arc<Mutex<Vec<String>>>) {
    let directory = tempfile::tempdir().unwrap();
    let warnings = Arc::new(Mutex::new(Vec::new()));
    let heard = warnings.clone();
    let events = Events::new(move |event| {
        if let Event::Warning(text) = event {
            heard.lock().unwrap().push(text);
        }
    });
    let store = Store::open(&directory.path().join("store"), &events).unwrap();
    (directory, store, warnings)
}
