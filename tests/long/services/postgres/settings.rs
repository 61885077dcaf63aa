//! Changed settings take effect, as gently as possible, or are reported.

use super::database::Database;
use super::manual;
use super::writer::Writer;
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::must;
use crate::support::nodes::containers::{eventually, output};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::Stdio;

pub(super) fn set(recipe: &Path, setting: &str) {
    let section = "\n[vars.parameters]\n";
    replace_in(recipe, section, &format!("{section}{setting}\n"));
}

#[test]
fn deploy_reloads_or_restarts_without_a_reboot() {
    let db = Database::boot(|_| {});
    db.settle();
    all_restart_settings_are_listed(&db);
    let (boots, writer) = (db.boot_ids(), Writer::start(&db));
    reload_keeps_connections(&db);

    set(&db.path("db.toml"), "shared_buffers = '64MB'");
    db.run("imgbuild deploy db");
    assert_eq!(db.query_each_node("SHOW shared_buffers"), ["64MB"; 3]);
    assert_eq!(db.boot_ids(), boots);
    writer.assert_nothing_lost("the restarts");
}

fn all_restart_settings_are_listed(db: &Database) {
    let lists = ["db/restart-settings.j2", "db/patroni.yml.j2"];
    let lists = lists
        .map(|file| fs_err::read_to_string(db.path(file)).unwrap())
        .concat();
    // Patroni sets the excluded ones itself.
    let [names, ..] = db.query_each_node(
        "SELECT name FROM pg_settings WHERE context = 'postmaster' AND name !~ '^recovery_target' AND name NOT IN \
         ('cluster_name', 'config_file', 'data_directory', 'hot_standby', 'listen_addresses', 'port', 'wal_log_hints')",
    );
    assert!(names.contains("shared_buffers"));
    let missing = names
        .lines()
        .filter(|name| !lists.contains(&format!("\"{name}\"")));
    assert_eq!(missing.collect::<Vec<_>>(), [""; 0]);
}

fn reload_keeps_connections(db: &Database) {
    let mut psql = db.client("primary");
    let mut session = psql
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut answers = BufReader::new(session.stdout.take().unwrap()).lines();
    let mut work_mem = || {
        writeln!(session.stdin.as_ref().unwrap(), "SHOW work_mem;").unwrap();
        answers.next().unwrap().unwrap()
    };
    assert_eq!(work_mem(), "4MB");
    let state = || db.query_each_node("SELECT pg_postmaster_start_time(), pg_is_in_recovery()");
    let before = state();

    let recipe = db.path("db.toml");
    set(
        &recipe,
        "work_mem = '9MB'\njit = false\nrandom_page_cost = 1.1",
    );
    replace_in(&recipe, "replicas = 5001", "replicas = 5002");
    db.run("imgbuild deploy db");

    assert_eq!(work_mem(), "9MB");
    assert!(session.wait().unwrap().success());
    assert_eq!(db.query_each_node("SHOW work_mem"), ["9MB"; 3]);
    assert_eq!(state(), before);
    for host in 10..13 {
        let mut psql = db.client(&format!("replicas host=10.40.0.{host} port=5002"));
        assert_eq!(must(psql.args(["-c", "SELECT pg_is_in_recovery()"])), "t\n");
    }
}

#[test]
fn settings_that_are_not_in_effect_are_reported() {
    let db = Database::boot(|recipe| set(recipe, "max_locks_per_transaction = 70"));
    db.settle();
    assert_eq!(
        db.query_each_node("SHOW max_locks_per_transaction"),
        ["70"; 3]
    );

    let commands = manual::block("edit-config");
    let (edit, reboot) = commands.split_once('\n').unwrap();
    db.run(edit);
    let status = eventually("a failing status", || {
        match output(&mut db.nodes.imgbuild("status")) {
            Ok(printed) => Err(printed),
            Err(printed) => Ok(printed),
        }
    });
    assert_says(&status, &["max_connections is waiting for a restart"]);
    db.run(reboot);
    assert_eq!(db.query_each_node("SHOW max_connections"), ["200"; 3]);
    db.settle();

    set(
        &db.path("db.toml"),
        "work_men = '9MB'\nmax_connections = 300",
    );
    assert_says(
        &db.fail("imgbuild deploy db --rollback-after 60"),
        &["not applied work_men", "not applied max_connections"],
    );
    db.settle();
}
