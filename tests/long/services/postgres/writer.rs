//! A client that keeps inserting rows, and reconnects after any failure.

use super::database::Database;
use crate::support::nodes::containers::eventually;
use crate::support::run;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Stops on drop.
pub(crate) struct Writer<'a> {
    db: &'a Database,
    acknowledged: Arc<Mutex<Vec<String>>>,
}

impl<'a> Writer<'a> {
    pub(crate) fn start(db: &'a Database) -> Self {
        db.query("CREATE TABLE written (id uuid PRIMARY KEY DEFAULT gen_random_uuid())");
        let mut client = db.client("primary");
        for _ in 0..50 {
            client.args(["-c", "INSERT INTO written DEFAULT VALUES RETURNING id"]);
            client.args(["-c", "SELECT pg_sleep(0.1)"]);
        }
        let acknowledged = Arc::<Mutex<Vec<String>>>::default();
        let rows = Arc::downgrade(&acknowledged);
        std::thread::spawn(move || {
            while rows.strong_count() > 0 {
                let output = run(&mut client);
                let Some(rows) = rows.upgrade() else { return };
                let ids = String::from_utf8(output.stdout).unwrap();
                rows.lock()
                    .unwrap()
                    .extend(ids.split_whitespace().map(str::to_owned));
                if !output.status.success() {
                    std::thread::sleep(Duration::from_secs(1));
                }
            }
        });
        let writer = Self { db, acknowledged };
        writer.assert_nothing_lost("the start");
        writer
    }

    /// Waits until writes succeed again, and looks for every row that was ever acknowledged.
    #[track_caller]
    pub(crate) fn assert_nothing_lost(&self, event: &str) {
        let before = self.acknowledged.lock().unwrap().len();
        let rows = eventually(&format!("writes after {event}"), || {
            let rows = self.acknowledged.lock().unwrap().clone();
            // More than one connection's rows, which may all be from before the event.
            (rows.len() > before + 50)
                .then_some(rows)
                .ok_or_else(String::new)
        });
        let stored = self.db.query("SELECT id FROM written");
        let stored: BTreeSet<&str> = stored.lines().collect();
        let lost = rows
            .iter()
            .filter(|id| !stored.contains(id.as_str()))
            .count();
        assert_eq!(lost, 0, "{event} lost some of {} rows", rows.len());
        eprintln!("after {event}: all {} rows exist", rows.len());
    }
}
