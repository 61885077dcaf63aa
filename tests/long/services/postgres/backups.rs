//! pgBackRest with MinIO. The recoveries use the manual's commands.

use super::database::{Database, NODES};
use super::manual;
use crate::support::fixtures::inputs::{assert_says, files_below, replace_in};
use crate::support::must;
use crate::support::nodes::containers::{eventually, output};
use crate::support::servers::cache_storage::{KEY, Service};
use crate::support::servers::minio::{create_certificate, download, serve_s3};
use crate::support::tools::conda;
use std::path::Path;
use std::time::Duration;

const MINIO_CLIENT: &str = "minio-client=2025.08.13.08.35.41";
pub(super) const ROWS: &str = "SELECT string_agg(name, ' ' ORDER BY name) FROM orders";

/// Adds the manual's settings, for a server at the gateway's address with a private CA.
pub(super) fn enable_backups(recipe: &Path) {
    let dir = recipe.parent().unwrap();
    create_certificate(dir);
    fs_err::write(dir.join("s3.secret"), format!("{}\n", KEY[1])).unwrap();
    let settings = manual::block("[vars.pgbackrest]")
        .replace("s3.example.org", "10.40.0.1")
        .replace("ACCESS-KEY-ID", KEY[0]);
    let ca =
        "[[file]]\npath = '/usr/local/share/ca-certificates/s3.crt'\nsource = 'tls/public.crt'\n";
    replace_in(recipe, "# \"db/backup.toml\"", "\"db/backup.toml\"");
    replace_in(recipe, "[[node]]", &format!("{settings}{ca}[[node]]"));
}

pub(super) fn start_s3(db: &Database) -> Service {
    serve_s3(&db.nodes, &db.path("s3"))
}

/// Creates an access key with production's secret, or changes the actions that it may perform.
pub(super) fn grant_s3_key(db: &Database, key: &str, actions: &[&str]) {
    let policy = serde_json::json!({
        "Version": "2012-10-17",
        "Statement": [{ "Effect": "Allow", "Action": actions, "Resource": ["arn:aws:s3:::*"] }],
    });
    fs_err::write(db.path("policy.json"), policy.to_string()).unwrap();
    let mc = conda::program(MINIO_CLIENT, "mc");
    let script = format!(
        "export MC_HOST_s3=https://{}@10.40.0.1 MC_CONFIG_DIR=mc SSL_CERT_FILE=tls/public.crt NO_PROXY='*'
        admin() {{ {} admin \"$@\"; }}
        admin policy create s3 {key} policy.json
        admin user info s3 {key} || {{ admin user add s3 {key} {}; admin policy attach s3 {key} --user {key}; }}",
        KEY.join(":"),
        mc.display(),
        KEY[1],
    );
    db.run(&script);
}

/// Takes the first backup, and waits until a recovery to the current time can start from it.
fn take_first_backup(db: &Database, primary: &str) {
    db.on(primary, "systemctl start postgres-backup");
    assert_says(
        &db.run(&manual::block("postgres-backup list")),
        &["full backup"],
    );
    // pgBackRest only selects a backup that ended in an earlier second than the target.
    std::thread::sleep(Duration::from_secs(1));
}

/// Inserts a row, and returns a time after its commit.
pub(super) fn order(db: &Database, name: &str) -> String {
    db.query(&format!("INSERT INTO orders VALUES ('{name}')"));
    db.on("db-0", "date -u +%FT%T.%6NZ")
}

#[test]
fn recovers_to_just_before_a_drop_table() {
    let db = Database::boot(|_| {});
    db.settle();
    db.query("CREATE TABLE orders (name text)");
    enable_backups(&db.path("db.toml"));
    let _s3 = start_s3(&db);
    db.run("imgbuild deploy db");
    take_first_backup(&db, db.settle());

    let too_early = order(&db, "a");
    let just_before = order(&db, "b");
    db.query("DROP TABLE orders");
    let recover = "imgbuild ssh db db-0 -- postgres-backup recover";
    assert_says(
        &db.fail(&format!("{recover} latest")),
        &["still has a database"],
    );
    assert_says(&db.fail(&format!("{recover} 5")), &["invalid time"]);
    let timeline = db.query("SELECT timeline_id FROM pg_control_checkpoint()");

    let commands = manual::block("$TIME");
    let printed = db.run(&format!("TIME={just_before}\n{commands}"));
    assert_says(&printed, &[&format!("data of timeline {timeline} to")]);
    db.settle();
    order(&db, "c");
    assert_eq!(db.query(ROWS), "a b c");

    db.run(&format!("TIME={too_early}\n{commands}"));
    db.settle();
    assert_eq!(db.query(ROWS), "a");
    let commands = commands.replace("$TIME\"", &format!("$TIME\" --target-timeline={timeline}"));
    db.run(&format!("TIME={just_before}\n{commands}"));
    db.settle();
    assert_eq!(db.query(ROWS), "a b");
    backups_from_the_future_do_not_count(&db);
}

/// This also shows that a cluster continues its own backups after a recovery.
fn backups_from_the_future_do_not_count(db: &Database) {
    let primary = db.settle();
    let count = "systemctl start postgres-backup; postgres-backup list | grep -c 'full backup'";
    assert_eq!(db.on(primary, count), "1");
    let thirty_years_later = r#"cat >/usr/local/bin/pgbackrest <<'END'
#!/bin/sh
[ "$2 ${3-}" = "info --output=json" ] || exec /usr/bin/pgbackrest "$@"
/usr/bin/pgbackrest "$@" | sed 's/"timestamp":{"start":1/"timestamp":{"start":2/g'
END
chmod 755 /usr/local/bin/pgbackrest"#;
    db.on(primary, thirty_years_later);
    assert_eq!(db.on(primary, count), "2");
}

#[test]
fn recovers_from_the_loss_of_all_disks() {
    let db = Database::boot(enable_backups);
    await_refusal(&db, "cannot read the backups");
    let s3 = start_s3(&db);
    let primary = db.settle();
    db.query("CREATE TABLE orders (name text)");
    order(&db, "a");
    // Nothing but the timer starts this backup, and only `archive_timeout` archives the next row.
    await_success(&db, primary, "postgres-backup list | grep 'full backup'");
    order(&db, "b");
    let segment = db.query("SELECT pg_walfile_name(pg_current_wal_lsn())");
    let archived =
        format!("test -e /var/lib/postgresql/17/patroni/pg_wal/archive_status/{segment}.done");
    await_success(&db, primary, &archived);
    assert_encrypted(&db);

    for node in NODES {
        db.nodes.replace_disk(node);
    }
    found_without_db_2(&db);
    db.on("db-0", "postgres-backup set-aside");
    let recover = "imgbuild ssh db db-0 -- postgres-backup recover latest";
    assert_says(&db.fail(recover), &["have started once: start db-2"]);
    db.nodes.power_on("db-2");
    await_refusal(&db, "because backups exist");
    failed_recoveries_leave_nothing(&db);
    db.run(&manual::block("recover latest --take-over"));
    let primary = db.settle();
    order(&db, "c");
    assert_eq!(db.query(ROWS), "a b c");
    await_success(&db, primary, "postgres-backup list | grep 'diff backup'");

    drop(s3);
    await_success(&db, primary, "! systemctl start postgres-backup");
    // That lasts through the next attempts.
    for _ in 0..6 {
        let error = db.fail("imgbuild status db");
        assert_says(&error, &["now: postgres-backup.service"]);
        std::thread::sleep(std::time::Duration::from_secs(15));
    }
    // The primary now has WAL that it cannot archive.
    order(&db, "d");
    db.run(&format!("imgbuild reboot db {primary} --yes"));
    assert_eq!(db.query(ROWS), "a b c d");
}

/// db-2 tells the others that it has no data, and loses its power before its own etcd has started.
fn found_without_db_2(db: &Database) {
    db.nodes.power_on("db-2");
    await_success(db, "db-2", "test -s /run/imgbuild-founding/waiting");
    // The brackets keep this shell from stopping itself. A subshell may end before it gets the signal.
    let hold_back = "for file in $(grep -ls 'etcd-foundin[g]' /proc/[0-9]*/cmdline); do
        kill -STOP $(echo $file | cut -d / -f 3) || :
    done";
    db.on("db-2", hold_back);
    db.nodes.power_on("db-0");
    db.nodes.power_on("db-1");
    await_success(db, "db-0", "etcdctl get --keys-only /");
    db.nodes.power_off("db-2");
}

#[track_caller]
pub(super) fn await_success(db: &Database, node: &str, script: &str) {
    eventually(script, || output(&mut db.nodes.shell(node, script)));
}

/// Waits until a node gives this reason for not creating a database.
#[track_caller]
pub(super) fn await_refusal(db: &Database, reason: &str) {
    let search = format!("journalctl --unit=patroni | grep '{reason}'");
    eventually(reason, || {
        let found = NODES
            .iter()
            .find_map(|node| output(&mut db.nodes.shell(node, &search)).ok());
        found.ok_or_else(String::new)
    });
    output(db.client("primary").args(["-c", "SELECT 1"])).unwrap_err();
}

fn failed_recoveries_leave_nothing(db: &Database) {
    let recover = "imgbuild ssh db db-0 -- postgres-backup recover $(date -u +%FT%TZ)";
    db.on("db-0", "postgres-backup set-aside");
    assert_says(&db.fail(recover), &["Patroni still runs on db-"]);
    for node in NODES {
        db.on(node, "postgres-backup set-aside");
    }
    assert_says(&db.fail(recover), &["pass 'latest' instead"]);
    db.on(
        "db-0",
        "cd /var/lib/postgresql/17; test ! -e patroni; test ! -e patroni.recovering",
    );
}

fn assert_encrypted(db: &Database) {
    let bucket = db.path("s3/backups");
    let mut objects = files_below(&bucket);
    objects.retain(|file| file.ends_with("xl.meta"));
    assert!(objects.len() > 5, "{objects:?}");
    for object in objects {
        let key = object.parent().unwrap().strip_prefix(&bucket).unwrap();
        let key = key.to_str().unwrap();
        // The header of `openssl enc`.
        assert!(
            must(&mut download(&db.nodes, key)).starts_with("Salted__"),
            "{key}"
        );
    }
}

#[test]
fn backup_from_before_a_new_secret_is_recovered() {
    let db = Database::boot(enable_backups);
    let _s3 = start_s3(&db);
    let primary = db.settle();
    db.query("CREATE TABLE orders (name text)");
    take_first_backup(&db, primary);
    let before = order(&db, "a");

    db.run("imgbuild secret pin db; imgbuild secret replace db");
    let printed = db.run("for step in '' --switch --finish; do imgbuild renew db --ca $step; done");
    assert_says(&printed, &["backup is exposed", "does not revoke"]);
    db.settle();
    order(&db, "b");
    assert_eq!(db.query(ROWS), "a b");
    db.run(&format!("TIME={before}\n{}", manual::block("$TIME")));
    let primary = db.settle();
    assert_eq!(db.query(ROWS), "a");

    assert_says(&db.run("imgbuild status db"), &["database is exposed"]);
    db.run(
        r#"sed -i '/^\[\[secret/a generation = 2' db/*.toml
        sed -i '/^\[vars.pgbackrest/a repo1-path = "/second"' db.toml"#,
    );
    db.run(&format!(
        "PRIMARY={primary}\n{}",
        manual::block("ALTER ROLE %s")
    ));
    db.on(db.settle(), "systemctl start postgres-backup");
    assert_eq!(db.query(ROWS), "a");
    assert!(!db.run("imgbuild status db").contains("exposed"));
}
