//! A second cluster that recovers from production's backups. Each has its own network, and S3 is on one at a time.

use super::backups::{
    ROWS, await_refusal, await_success, enable_backups, grant_s3_key, order, start_s3,
};
use super::database::{Database, NODES};
use super::manual;
use crate::support::fixtures::inputs::{assert_says, files_below, replace_in};
use crate::support::servers::cache_storage::KEY;
use crate::support::servers::minio::serve_s3;
use std::path::PathBuf;

const PRACTISE: &str = "never in production's";
const PRACTICE_KEY: &str = "practice";
const TAKE_OVER: &str = "postgres-backup take-over";

#[test]
fn practice_does_not_change_what_production_recovers() {
    let production = Database::boot(enable_backups);
    let s3 = start_s3(&production);
    let primary = production.settle();
    production.query("CREATE TABLE orders (name text)");
    order(&production, "a");
    production.on(primary, "systemctl start postgres-backup");
    drop(s3);

    let practice = Database::boot(|recipe| {
        enable_backups(recipe);
        let keys = [KEY[0], PRACTICE_KEY].map(|key| format!("repo1-s3-key = \"{key}\""));
        replace_in(recipe, &keys[0], &keys[1]);
        fs_err::copy(
            production.path("db.secret"),
            recipe.with_extension("secret"),
        )
        .unwrap();
    });
    practice_needs_no_key_that_writes(&practice, &production);
    practice_writes_nothing(&practice, &production);

    let s3 = start_s3(&production);
    archive_order(&production, "b");
    drop(s3);
    let s3 = serve_s3(&practice.nodes, &production.path("s3"));
    let refusal = practice.fail(&manual::block(TAKE_OVER));
    assert_says(&refusal, &["may still be running"]);
    drop(s3);

    let s3 = start_s3(&production);
    for node in NODES {
        production.nodes.replace_disk(node);
    }
    for node in NODES {
        production.nodes.power_on(node);
    }
    await_refusal(&production, "because backups exist");
    production.run(&manual::block("recover latest --take-over"));
    let primary = production.settle();
    assert_eq!(production.query(ROWS), "a b");
    production.on(primary, "systemctl start postgres-backup");
    drop(s3);

    recovery_asks_after_a_wrong_take_over(&practice, &production);
}

fn practice_needs_no_key_that_writes(practice: &Database, production: &Database) {
    let _s3 = serve_s3(&practice.nodes, &production.path("s3"));
    grant_s3_key(practice, PRACTICE_KEY, &["s3:ListBucket", "s3:GetObject"]);
    await_refusal(practice, "because backups exist");
    assert_says(&practice.run(&manual::block(PRACTISE)), &["practice copy"]);
    practice.settle();
    assert_eq!(practice.query(ROWS), "a");
}

fn practice_writes_nothing(practice: &Database, production: &Database) {
    let _s3 = serve_s3(&practice.nodes, &production.path("s3"));
    grant_s3_key(practice, PRACTICE_KEY, &["s3:*"]);
    let before = read_bucket(production);
    assert_says(&practice.run(&manual::block(PRACTISE)), &["practice copy"]);
    let first = practice.settle();
    assert_eq!(practice.query(ROWS), "a");
    archive_order(practice, "practice");
    practice.on(first, "timeout 300 postgres-node hand-over");
    archive_order(practice, "after a switchover");
    practice.on(practice.settle(), "systemctl start postgres-backup");
    practice.nodes.wait_healthy();
    let status = practice.run("imgbuild status db");
    assert_says(&status, &["a practice copy, which is not backed up"]);
    assert_eq!(read_bucket(production), before);
}

fn recovery_asks_after_a_wrong_take_over(practice: &Database, production: &Database) {
    let s3 = serve_s3(&practice.nodes, &production.path("s3"));
    assert_says(&practice.run(&manual::block(PRACTISE)), &["practice copy"]);
    let primary = practice.settle();
    practice.run(&manual::block(TAKE_OVER));
    practice.on(primary, "systemctl start postgres-backup");
    practice.on(primary, "! ls /run/imgbuild/warnings/*");
    drop(s3);

    let _s3 = start_s3(production);
    archive_order(production, "c");
    let timeline = production.query("SELECT timeline_id FROM pg_control_checkpoint()");
    let commands = manual::block("recover latest --take-over");
    let refusal = production.fail(&commands);
    assert_says(&refusal, &["several histories"]);
    let choice = refusal.find(&format!("--target-timeline={timeline} "));
    let options = refusal[choice.unwrap()..].lines().next().unwrap();
    production.run(&commands.replace("--take-over", options));
    production.settle();
    assert_eq!(production.query(ROWS), "a b c");
    production.on(
        "db-0",
        "/usr/local/lib/postgres-archive require-one-history",
    );
}

/// Inserts a row, and waits until `archive_command` has succeeded for it.
fn archive_order(db: &Database, name: &str) {
    let primary = db.settle();
    order(db, name);
    let switch = "postgres-node psql -Atc 'SELECT pg_walfile_name(pg_switch_wal() - 1)'";
    let segment = db.on(primary, switch);
    let status = "/var/lib/postgresql/17/patroni/pg_wal/archive_status";
    await_success(db, primary, &format!("test ! -e {status}/{segment}.ready"));
}

fn read_bucket(db: &Database) -> Vec<(PathBuf, std::time::SystemTime)> {
    let mut files = files_below(&db.path("s3/backups"));
    files.sort();
    assert!(!files.is_empty());
    let with_time = |file: PathBuf| {
        let modified = fs_err::metadata(&file).unwrap().modified().unwrap();
        (file, modified)
    };
    files.into_iter().map(with_time).collect()
}
