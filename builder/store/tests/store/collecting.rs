//! Tests of roots, garbage collection and disk usage.

use crate::common::{fresh, key, policy, read, result};
use imgbuild_base::{Digest, Events};
use imgbuild_store::{
    Coverage, GcPolicy, RootContent, RootOwner, StepKey, StepKind, StepOutput, Store, StoreError,
};
use std::assert_matches;
use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, SystemTime};

fn owner(identity: &str) -> RootOwner {
    RootOwner {
        name: "prod".to_owned(),
        identity: identity.to_owned(),
    }
}

fn content(steps: &[&StepKey], objects: &[Digest]) -> RootContent {
    RootContent {
        steps: steps.iter().map(|step| (*step).clone()).collect(),
        objects: objects.iter().copied().collect(),
    }
}

/// Returns a policy that removes everything not reachable from a root.
fn unrooted() -> GcPolicy {
    GcPolicy {
        older_than: Some(Duration::ZERO),
        ..policy()
    }
}

fn age(path: &Path, days: u64) {
    let then = SystemTime::now() - Duration::from_secs(days * 86_400);
    let file = fs_err::OpenOptions::new().read(true).open(path).unwrap();
    file.into_parts().0.set_modified(then).unwrap();
}

/// Creates a store with one result per name, and returns their keys.
fn with_steps<const N: usize>(names: [&str; N]) -> (tempfile::TempDir, Store, [StepKey; N]) {
    let (directory, store) = fresh();
    let steps = names.map(|name| {
        let step = key("a", name);
        store
            .record(&step, &result(&store, name, name.as_bytes()))
            .unwrap();
        step
    });
    (directory, store, steps)
}

fn keep(store: &Store, owner: &RootOwner, lock: &str, coverage: Coverage, step: &StepKey) {
    let lock = Digest::of(lock.as_bytes());
    store
        .keep(owner, lock, coverage, &content(&[step], &[]))
        .unwrap();
}

fn left<const N: usize>(store: &Store, steps: &[StepKey; N]) -> [bool; N] {
    store.gc(&unrooted()).unwrap();
    steps
        .each_ref()
        .map(|step| store.result(step).unwrap().is_some())
}

#[test]
fn gc_keeps_rooted_and_recent_entries() {
    let (_directory, store) = fresh();
    let steps = ["rooted", "old", "young"].map(|what| {
        let step = key("a", what);
        store
            .record(&step, &result(&store, what, what.as_bytes()))
            .unwrap();
        step
    });
    let lone = store.put(b"old but rooted object").unwrap();
    let partial = Digest::of(b"never finished");
    store
        .partial_writer(partial)
        .unwrap()
        .write_all(b"nev")
        .unwrap();
    let kept = content(&[&steps[0]], &[lone.digest()]);
    let lock = Digest::of(b"lock");
    store
        .keep(&owner("/r/prod.toml"), lock, Coverage::Whole, &kept)
        .unwrap();
    let objects = store.path().join("objects");
    for what in ["rooted", "old", "old but rooted object"] {
        let digest = Digest::of(what.as_bytes()).to_string();
        age(&objects.join(&digest[..2]).join(&digest), 40);
    }
    for step in &steps[..2] {
        age(
            &store
                .path()
                .join("results/a")
                .join(step.digest().to_string()),
            40,
        );
    }
    age(&store.path().join("partial").join(partial.to_string()), 40);

    let month = Some(Duration::from_hours(30 * 24));
    let dry = GcPolicy {
        older_than: month,
        dry_run: true,
        ..policy()
    };
    let would = store.gc(&dry).unwrap();
    let did = store
        .gc(&GcPolicy {
            dry_run: false,
            ..dry
        })
        .unwrap();
    assert_eq!(would, did);
    assert_eq!(did.results, [steps[1].clone()]);
    assert_eq!(did.objects, [Digest::of(b"old")]);
    assert_eq!((did.partials, did.freed, did.kept_objects), (1, 6, 3));
    assert!(store.result(&steps[0]).unwrap().is_some());
    assert!(store.result(&steps[2]).unwrap().is_some());

    let all = unrooted();
    assert_eq!(store.gc(&all).unwrap().kept_objects, 2);
    let forgetting = |name: &str, dry_run| GcPolicy {
        forget: [name.to_owned()].into(),
        dry_run,
        ..all.clone()
    };
    let unknown = store.gc(&forgetting("test", false)).unwrap_err();
    assert!(unknown.to_string().contains("prod"), "{unknown}");
    assert_eq!(store.gc(&forgetting("prod", true)).unwrap().kept_objects, 0);
    assert_eq!(store.gc(&all).unwrap().kept_objects, 2);
    assert_eq!(
        store.gc(&forgetting("prod", false)).unwrap().kept_objects,
        0
    );
    assert_eq!(
        store.du().unwrap(),
        imgbuild_store::StoreContents::default()
    );
}

#[test]
fn gc_by_size_evicts_oldest_results_and_their_unshared_objects() {
    let (_directory, store) = fresh();
    let shared = StepOutput::from(&store.put(b"shared").unwrap());
    let steps = ["1st", "2nd", "3rd"].map(|what| {
        let step = key("a", what);
        let mut given = result(&store, what, what.as_bytes());
        given.outputs.insert("shared".to_owned(), shared);
        store.record(&step, &given).unwrap();
        step
    });
    for (step, days) in steps.iter().zip([3, 2, 1]) {
        age(
            &store
                .path()
                .join("results/a")
                .join(step.digest().to_string()),
            days,
        );
    }
    let report = store
        .gc(&GcPolicy {
            max_size: Some(9),
            ..policy()
        })
        .unwrap();
    assert_eq!(report.kept, 9, "the shared object and the youngest's");
    assert_eq!(
        report.results.iter().collect::<BTreeSet<_>>(),
        steps[..2].iter().collect()
    );
    assert!(store.result(&steps[2]).unwrap().is_some());
}

#[test]
fn gc_removes_dangling_results_and_fails_on_unreadable_roots() {
    let (_directory, store) = fresh();
    let step = key("a", "x");
    store.record(&step, &result(&store, "x", b"x")).unwrap();
    let object = read(&store, Digest::of(b"x")).unwrap();
    fs_err::remove_file(object.path()).unwrap();
    assert_eq!(store.gc(&policy()).unwrap().results, [step]);
    fs_err::write(store.path().join("roots/r"), "what is this\n").unwrap();
    let refused = store.gc(&policy()).unwrap_err();
    assert_matches!(refused, StoreError::Io { .. });
    fs_err::write(store.path().join("roots/r"), "{\"owner\": 1}\n").unwrap();
    let refused = store.gc(&policy()).unwrap_err();
    assert_matches!(refused, StoreError::Io { .. });
}

#[test]
fn partial_build_only_extends_the_root() {
    let (_directory, store, steps) = with_steps(["all", "one node", "other lock", "third lock"]);
    let prod = owner("/recipes/my prod.toml");
    keep(&store, &prod, "1", Coverage::Whole, &steps[0]);
    keep(&store, &prod, "1", Coverage::Part, &steps[1]);
    keep(&store, &prod, "2", Coverage::Part, &steps[2]);
    assert_eq!(left(&store, &steps), [true, true, true, false]);
    // Partial builds of outdated locks do not accumulate.
    store
        .record(&steps[3], &result(&store, "third lock", b"3"))
        .unwrap();
    keep(&store, &prod, "3", Coverage::Part, &steps[3]);
    assert_eq!(left(&store, &steps), [true, true, false, true]);
    // A full build replaces everything.
    keep(&store, &prod, "3", Coverage::Whole, &steps[3]);
    assert_eq!(left(&store, &steps), [false, false, false, true]);
}

#[test]
fn same_named_recipes_have_separate_roots() {
    let (_directory, store, steps) = with_steps(["here", "there"]);
    let (here, there) = (owner("/here/prod.toml"), owner("/there/prod.toml"));
    keep(&store, &here, "1", Coverage::Whole, &steps[0]);
    keep(&store, &there, "1", Coverage::Whole, &steps[1]);
    assert_eq!(left(&store, &steps), [true, true]);
    let forget = |name: &str| {
        store.gc(&GcPolicy {
            forget: [name.to_owned()].into(),
            ..unrooted()
        })
    };
    let refused = forget("prod").unwrap_err();
    assert_matches!(refused, StoreError::AmbiguousRoot { .. });
    assert!(refused.to_string().contains("/there/prod.toml"));
    forget("/here/prod.toml").unwrap();
    assert_eq!(left(&store, &steps), [false, true]);
    forget("prod").unwrap();
    assert_eq!(left(&store, &steps), [false, false]);
    let refused = forget("prod").unwrap_err();
    assert_matches!(refused, StoreError::NoRoot { .. });
}

#[test]
fn legacy_roots_can_be_kept_forgotten_and_replaced() {
    let (_directory, store, steps) = with_steps(["old", "new"]);
    let old = store.path().join("roots/prod");
    let write_old = || fs_err::write(&old, format!("{}\n", steps[0])).unwrap();
    write_old();
    keep(&store, &owner("/prod.toml"), "1", Coverage::Part, &steps[1]);
    assert_eq!(left(&store, &steps), [true, true]);
    let forget = GcPolicy {
        forget: ["prod".to_owned()].into(),
        dry_run: true,
        ..unrooted()
    };
    assert_eq!(store.gc(&forget).unwrap().results.len(), 2);
    keep(
        &store,
        &owner("/prod.toml"),
        "1",
        Coverage::Whole,
        &steps[1],
    );
    assert!(
        !old.exists(),
        "as the earlier version would have replaced it"
    );
    assert_eq!(left(&store, &steps), [false, true]);
}

#[test]
fn gc_fails_while_the_store_is_in_use() {
    let (_directory, store) = fresh();
    let other = Store::open(store.path(), &Events::none()).unwrap();
    assert_matches!(store.gc(&policy()), Err(StoreError::InUse { .. }));
    assert!(
        store
            .gc(&GcPolicy {
                dry_run: true,
                ..policy()
            })
            .is_ok()
    );
    drop(other);
    let writer = store.writer().unwrap();
    assert_matches!(store.gc(&policy()), Err(StoreError::InUse { .. }));
    drop(writer);
    store.gc(&policy()).unwrap();
    store.put(b"still usable").unwrap();
}

#[test]
fn du_counts_by_kind() {
    let (_directory, store) = fresh();
    store
        .record(&key("a", "1"), &result(&store, "1", b"xx"))
        .unwrap();
    store
        .record(&key("a", "2"), &result(&store, "2", b"xx"))
        .unwrap();
    store
        .record(&key("b", "1"), &result(&store, "1", b"yyy"))
        .unwrap();
    store.put(b"zzzz").unwrap();
    let usage = store.du().unwrap();
    let kind = |name| usage.kinds[&StepKind::new(name).unwrap()];
    assert_eq!((kind("a").count, kind("a").bytes), (2, 4));
    assert_eq!((kind("b").count, kind("b").bytes), (1, 3));
    assert_eq!((usage.objects.count, usage.objects.bytes), (3, 9));
    assert_eq!((usage.unreferenced.count, usage.unreferenced.bytes), (1, 4));
}

#[test]
fn workspaces_are_removed_when_old_or_too_large() {
    let (_directory, store) = fresh();
    let [old, new] = ["old", "new"].map(|name| {
        let workspace = store.workspace(&key("work", name), name).unwrap();
        fs_err::write(workspace.path().join("file"), "12345").unwrap();
        workspace.path().to_owned()
    });
    age(&old, 10);
    assert_eq!(store.du().unwrap().workspaces.bytes, 10);
    let after_a_week = GcPolicy {
        older_than: Some(Duration::from_hours(7 * 24)),
        ..policy()
    };
    assert_eq!(store.gc(&after_a_week).unwrap().freed, 5);
    assert!(!old.exists() && new.exists());
    let small = GcPolicy {
        max_size: Some(4),
        ..policy()
    };
    assert_eq!(store.gc(&small).unwrap().freed, 5);
    assert!(!new.exists());
}
