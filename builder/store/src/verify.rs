//! Verifies the integrity of the whole store.

use crate::error::StoreError;
use crate::files::{list_directory, remove_if_exists};
use crate::object::hash_to_end;
use crate::result::{StepKey, StepResult};
use crate::store::Store;
use fs_err::File;
use imgbuild_base::Digest;
use imgbuild_base::event::Unit;
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::num::NonZero;
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// An object whose content does not match its digest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CorruptObject {
    pub digest: Digest,
    /// The actual digest, or `None` if the file could not be read.
    pub found: Option<Digest>,
}

/// The result of [`Store::verify`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifyReport {
    pub objects: u64,
    /// Total size of the objects checked.
    pub bytes: u64,
    /// Sorted by digest.
    pub corrupt: Vec<CorruptObject>,
    /// Results that are unreadable or reference a missing, truncated or corrupt object.
    pub broken: Vec<StepKey>,
    /// Unexpected files in the object directory.
    pub strays: Vec<PathBuf>,
}

impl VerifyReport {
    /// Whether no problems were found.
    pub const fn is_sound(&self) -> bool {
        self.corrupt.is_empty() && self.broken.is_empty() && self.strays.is_empty()
    }
}

impl Store {
    /// Rehashes every object, using all CPUs. With `repair`, removes stray files, corrupt objects
    /// and the results that reference them, so that the next build recreates them. Other processes
    /// may use the store concurrently.
    ///
    /// # Errors
    /// Fails on file system errors. An unreadable object is reported as corrupt instead.
    pub fn verify(&self, repair: bool) -> Result<VerifyReport, StoreError> {
        if repair {
            self.directory.require_writable("repairing")?;
        }
        let mut report = VerifyReport::default();
        let mut objects = Vec::new();
        for (prefix, directory) in list_directory(&self.directory.layout.objects())? {
            if !directory.is_dir() {
                report.strays.push(directory);
                continue;
            }
            for (name, path) in list_directory(&directory)? {
                match name.parse::<Digest>() {
                    Ok(digest) if name.starts_with(&prefix) && path.is_file() => {
                        objects.push((digest, path));
                    }
                    _ => report.strays.push(path),
                }
            }
        }
        self.read_all(&objects, &mut report);
        let bad: BTreeSet<Digest> = report.corrupt.iter().map(|one| one.digest).collect();
        let mut broken = Vec::new();
        for (key, path) in self.result_files()? {
            let text = fs_err::read(&path).unwrap_or_default();
            let fine = StepResult::of_file(&text).is_some_and(|result| {
                result.outputs.values().all(|output| {
                    let there = fs_err::metadata(self.directory.layout.object(output.digest));
                    !bad.contains(&output.digest) && there.is_ok_and(|it| it.len() == output.len)
                })
            });
            if !fine {
                broken.push((key, path));
            }
        }
        if repair {
            for (_, path) in &broken {
                remove_if_exists(path)?;
            }
            for digest in &bad {
                remove_if_exists(&self.directory.layout.object(*digest))?;
            }
            for path in &report.strays {
                if path.is_dir() {
                    fs_err::remove_dir_all(path).map_err(StoreError::at("removing", path))?;
                } else {
                    remove_if_exists(path)?;
                }
            }
        }
        report.broken = broken.into_iter().map(|(key, _)| key).collect();
        Ok(report)
    }

    fn read_all(&self, objects: &[(Digest, PathBuf)], report: &mut VerifyReport) {
        let total = Some(objects.len() as u64);
        let task = self
            .directory
            .events
            .start("verifying the store", total, Unit::Items);
        let next = AtomicUsize::new(0);
        let seen = Mutex::new(report);
        let work = || {
            while let Some((digest, path)) = objects.get(next.fetch_add(1, Ordering::Relaxed)) {
                let read = File::open(path).and_then(|mut file| hash_to_end(&mut file));
                if matches!(&read, Err(error) if error.kind() == ErrorKind::NotFound) {
                    // Another process repaired or collected it in the meantime.
                    continue;
                }
                let found = read.as_ref().ok().map(|(found, _)| *found);
                let mut report = match seen.lock() {
                    Ok(report) => report,
                    Err(poisoned) => poisoned.into_inner(),
                };
                report.objects += 1;
                report.bytes += read.map_or(0, |(_, len)| len);
                if found != Some(*digest) {
                    let digest = *digest;
                    report.corrupt.push(CorruptObject { digest, found });
                }
                drop(report);
                task.advance(1);
            }
        };
        let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
        std::thread::scope(|scope| {
            for _ in 0..threads {
                scope.spawn(work);
            }
        });
        task.done();
        if let Ok(report) = seen.into_inner() {
            report.corrupt.sort();
        }
    }
}
