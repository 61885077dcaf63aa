//! File locks that stop two imgbuild processes from writing to the same location.

use imgbuild_base::Events;
use std::fs::{File, TryLockError};
use std::io;

/// Takes an exclusive lock on `file` for writing `what`, and reports if it has to wait for another
/// process. The lock is released when the file is closed (`flock(2)`), even if the process is
/// killed.
pub fn lock(file: &File, what: &str, events: &Events) -> io::Result<()> {
    match file.try_lock() {
        Ok(()) => Ok(()),
        Err(TryLockError::WouldBlock) => {
            events.note(format!(
                "waiting for another imgbuild process that is writing {what}"
            ));
            file.lock()
        }
        Err(TryLockError::Error(error)) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::event::Event;
    use std::assert_matches;
    use std::sync::mpsc;
    use std::time::Duration;

    #[test]
    fn blocked_process_reports_waiting_then_acquires_lock() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let first = fs_err::File::create(&path).unwrap().into_parts().0;
        lock(&first, "it", &Events::none()).unwrap();

        let (sender, message) = mpsc::channel();
        let second = std::thread::spawn(move || {
            let events = Events::new(move |event| sender.send(event).unwrap());
            let file = fs_err::File::open(path).unwrap().into_parts().0;
            lock(&file, "it", &events).unwrap();
        });
        let event = message.recv_timeout(Duration::from_mins(1)).unwrap();
        assert_matches!(&event, Event::Note(text) if text.ends_with("that is writing it"));
        assert!(!second.is_finished());
        drop(first);
        second.join().unwrap();
    }
}
