//! Reports download progress by counting cached modules, because `go` only lists them at the end.

use imgbuild_base::Events;
use imgbuild_base::event::Unit;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Returns `go`'s download cache under `home`.
pub(crate) fn download_cache_dir(home: &Path) -> PathBuf {
    home.join("mod/cache/download")
}

/// Runs `work`, which downloads modules into the cache under `home`, and reports progress to
/// `events`. `total` is the expected number of modules, if known.
pub(crate) fn with_download_progress<T, E>(
    events: &Events,
    what: impl Into<String>,
    total: Option<u64>,
    home: &Path,
    work: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    let task = events.start(what, total, Unit::Items);
    let (cache, counting) = (download_cache_dir(home), &task);
    let (going_on, ended) = channel::<()>();
    let done = std::thread::scope(|scope| {
        scope.spawn(move || {
            let mut told = 0;
            loop {
                let goes_on = ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout);
                let arrived = count_files(&cache, &["zip"]);
                if arrived > told {
                    counting.advance(arrived - told);
                    told = arrived;
                }
                if !goes_on {
                    return;
                }
            }
        });
        let done = work();
        drop(going_on);
        done
    });
    if done.is_ok() {
        task.done();
    }
    done
}

/// Counts the files below `dir` that have one of `extensions`, skipping unreadable entries.
pub(crate) fn count_files(dir: &Path, extensions: &[&str]) -> u64 {
    let mut count = 0;
    let mut dirs: Vec<PathBuf> = vec![dir.to_owned()];
    while let Some(dir) = dirs.pop() {
        for entry in fs_err::read_dir(dir).into_iter().flatten().flatten() {
            let path = entry.path();
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => dirs.push(path),
                Ok(_)
                    if path
                        .extension()
                        .is_some_and(|end| extensions.iter().any(|it| end == *it)) =>
                {
                    count += 1
                }
                Ok(_) | Err(_) => {}
            }
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::Event;
    use std::sync::{Arc, Mutex};

    /// Returns the events emitted for work that caches two archives and then returns `end`.
    fn collect_events(end: Result<(), ()>) -> Vec<Event> {
        let told = Arc::new(Mutex::new(Vec::new()));
        let heard = told.clone();
        let events = Events::new(move |event| heard.lock().unwrap().push(event));
        let home = tempfile::tempdir().unwrap();
        let dir = download_cache_dir(home.path()).join("example.org/m/@v");
        let work = || {
            fs_err::create_dir_all(&dir).unwrap();
            for name in ["v1.zip", "v1.mod", "v2.zip"] {
                fs_err::write(dir.join(name), "").unwrap();
            }
            end
        };
        assert_eq!(
            with_download_progress(&events, "modules", Some(2), home.path(), work),
            end
        );
        let told = told.lock().unwrap();
        told.clone()
    }

    #[test]
    fn counts_archives_and_reports_the_outcome() {
        let good = collect_events(Ok(()));
        assert_eq!(
            good[1..],
            [Event::Advanced { id: 0, by: 2 }, Event::Finished { id: 0 }]
        );
        assert_eq!(
            collect_events(Err(())).last(),
            Some(&Event::Stopped { id: 0 })
        );
    }
}
