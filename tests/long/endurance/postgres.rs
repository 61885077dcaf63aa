//! `postgres-3node` with the disk of its image, and 1 GiB of memory.

use super::usage::{Phase, Usage};
use crate::services::postgres::database::{Database, NODES, all_but};
use crate::services::postgres::writer::Writer;
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::containers::{Size, output};
use crate::support::nodes::load::MB;

const RATE: usize = 20 * MB;
/// More than the 1 GB of `max_slot_wal_keep_size`, and the distance to the checkpoint that enforces it.
const PHASE: usize = 1600 * MB;
/// Leaves some of each for a real database.
const LIMIT: Usage = Usage {
    disk: 3000 * MB,
    memory: 500 * MB,
};

/// Its rows are not compressed, so that each update writes its size to the WAL.
const CREATE: &str = "CREATE TABLE hot (id int, data text STORAGE PLAIN); \
                      INSERT INTO hot SELECT generate_series(1, 2000), ''";
const UPDATE: &str = "UPDATE hot SET data = repeat(md5(random()::text), 64)";
const UPDATE_BYTES: usize = 2000 * 32 * 64;

#[test]
fn wal_turns_over_with_a_node_off_for_a_while() {
    let size = Size::Image { memory_kb: 980_000 };
    let db = Database::boot_with_size(size, &NODES, |_| {});
    let primary = db.settle();
    db.query(CREATE);
    let writer = Writer::start(&db);
    let write = |running: &[&str], total, rate| {
        let mut update = db.client("primary");
        update.args([UPDATE; 3].iter().flat_map(|sql| ["-c", sql]));
        // Otherwise the table would grow with the rate, until autovacuum's next run.
        update.args(["-c", "VACUUM (TRUNCATE off) hot"]);
        let write = || output(&mut update).map(|_| 3 * UPDATE_BYTES);
        Phase::run(&db.nodes, running, total, rate, write)
    };

    let first = write(&NODES, PHASE, RATE);

    db.nodes.power_off(primary);
    let short_outage = write(&all_but(primary), 400 * MB, RATE);
    db.nodes.power_on(primary);
    let primary = db.settle();
    writer.assert_nothing_lost("a short outage of the primary");

    let replica = all_but(primary)[0];
    db.nodes.power_off(replica);
    let long_outage = write(&all_but(replica), PHASE, RATE);
    db.nodes.power_on(replica);
    db.settle();
    let log = db.on(replica, "journalctl --boot --unit=postgres-copy-again");
    assert_says(&log, &["has already been removed", "Success"]);
    writer.assert_nothing_lost("a long outage of a replica");

    let last = write(&NODES, PHASE, first.rate);
    writer.assert_nothing_lost("the last writes");
    let earlier = first.peak.max(short_outage.peak).max(long_outage.peak);
    last.assert_level_with(earlier);
    earlier.max(last.peak).assert_within(LIMIT);
    db.settle();
    db.nodes.assert_no_data_in_ram();
}
