//! Faults that must not spread, or must not be confirmed.

use super::backups::await_success;
use super::database::{Database, NODES, all_but};
use super::settings::set;
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::containers::{eventually, output};
use crate::support::{must, run};

#[test]
fn trouble_on_one_node_stays_there() {
    let db = Database::boot(|recipe| set(recipe, "work_mem = '9MB'"));
    db.settle();
    port_5000_leads_only_to_the_primary(&db);
    overridden_setting_fails_the_check(&db);
    changed_password_fails_the_check(&db);
    stuck_replica_does_not_hold_wal(&db);
}

fn port_5000_leads_only_to_the_primary(db: &Database) {
    db.query("SELECT 1");
    let connect = || {
        let mut psql = db.client("primary host=10.40.0.10 target_session_attrs=any");
        psql.args(["-c", "SELECT pg_is_in_recovery()"]);
        psql
    };
    eventually("haproxy on db-0", || output(&mut connect()));
    let reloads = "for i in $(seq 15); do systemctl reload haproxy; sleep 1; done";
    let mut reloading = db.nodes.shell("db-0", reloads).spawn().unwrap();
    while reloading.try_wait().unwrap().is_none() {
        assert_eq!(must(&mut connect()), "f\n");
    }
    assert!(reloading.wait().unwrap().success());

    let hand_over = "timeout 300 postgres-node hand-over; sleep 10";
    let mut switching = db.nodes.shell(db.settle(), hand_over).spawn().unwrap();
    while switching.try_wait().unwrap().is_none() {
        assert_ne!(run(&mut connect()).stdout, b"t\n");
    }
    assert!(switching.wait().unwrap().success());
}

/// Runs a statement as the superuser.
fn run_and_reload(db: &Database, node: &str, sql: &str) {
    let reload = "SELECT pg_reload_conf()";
    db.on(
        node,
        &format!("postgres-node psql -c \"{sql}\" -c '{reload}'"),
    );
}

fn overridden_setting_fails_the_check(db: &Database) {
    db.settle();
    run_and_reload(db, "db-1", "ALTER SYSTEM SET work_mem = '7MB'");
    let status = db.fail("imgbuild status db");
    assert_says(&status, &["ALTER SYSTEM has overridden work_mem with 7MB"]);
    run_and_reload(db, "db-1", "ALTER SYSTEM RESET work_mem");
}

fn changed_password_fails_the_check(db: &Database) {
    let primary = db.settle();
    for (user, secret) in [("replicator", "replication"), ("rewinder", "rewind")] {
        let password = db.run(&format!("imgbuild secret show db {secret} 2>/dev/null"));
        let change =
            |to: &str| run_and_reload(db, primary, &format!("ALTER ROLE {user} PASSWORD '{to}'"));
        change("different");
        let error = output(&mut db.nodes.shell(primary, "postgres-node check-settings"));
        assert_says(&error.unwrap_err(), &[&format!("password for {user}")]);
        change(password.trim());
    }
}

fn stuck_replica_does_not_hold_wal(db: &Database) {
    let primary = db.settle();
    let ask = |sql: &str| db.on(primary, &format!("postgres-node psql -Atc \"{sql}\""));
    assert_eq!(ask("SHOW max_slot_wal_keep_size"), "1GB");
    // A gigabyte would only take longer.
    run_and_reload(
        db,
        primary,
        "ALTER SYSTEM SET max_slot_wal_keep_size = '160MB'",
    );
    let stuck = ask("SELECT application_name FROM pg_stat_replication WHERE sync_state = 'async'");
    let receiver = "$(postgres-node psql -Atc 'SELECT pid FROM pg_stat_wal_receiver')";
    let receiver = db.on(&stuck, &format!("echo {receiver}"));
    db.on(&stuck, &format!("kill -STOP {receiver}"));
    let oldest = ask("SELECT pg_walfile_name(pg_current_wal_lsn())");
    for _ in 0..16 {
        ask("SELECT pg_logical_emit_message(true, '', ''), pg_switch_wal()");
    }
    let is_removed = format!(
        "postgres-node psql -c CHECKPOINT; test ! -e /var/lib/postgresql/17/patroni/pg_wal/{oldest}"
    );
    await_success(db, primary, &is_removed);

    db.on(&stuck, &format!("kill -KILL {receiver}"));
    db.on(
        primary,
        &format!("postgres-node ctl reinit db {stuck} --force"),
    );
    db.settle();
}

#[test]
fn invalid_pg_hba_rule_is_rolled_back_and_a_fault_on_all_nodes_is_repaired() {
    let db = Database::boot(|_| {});
    db.settle();
    let recipe = db.path("db.toml");
    let rule = "[vars]\npg_hba = ['hostssl app app 192.168.1.20 scram-sha-256']\n";
    replace_in(&recipe, "[vars]\n", rule);
    let error = db.fail("imgbuild deploy db --rollback-after 45");
    assert_says(&error, &["pg_hba.conf, line", "invalid IP mask"]);
    db.settle();

    // `deploy` begins with the first node that does not lead etcd. That one must not be able to become the primary.
    let status = db.on(
        "db-0",
        "etcdctl endpoint status --write-out=fields | grep -E 'MemberID|\"Leader'",
    );
    let ids: Vec<_> = status
        .lines()
        .filter_map(|line| line.split(": ").nth(1))
        .collect();
    let first = NODES[usize::from(ids[0] == ids[1])];
    db.on(first, "systemctl stop patroni");
    db.primary_of(&all_but(first));
    let corrupt = "sed -i 's/postgres peer/postgres pear/' /etc/patroni/config.yml";
    for node in NODES {
        db.on(node, &format!("systemctl stop patroni; {corrupt}"));
    }
    for node in NODES {
        db.on(node, "systemctl start patroni");
    }
    replace_in(&recipe, "192.168.1.20", "192.168.1.20/32");
    let printed = db.run("imgbuild deploy db --rollback-after 120");
    assert_says(&printed, &["does not replicate from a primary"]);
    db.settle();
    let rules = "SELECT count(*) FROM pg_hba_file_rules WHERE address = '192.168.1.20'";
    assert_eq!(db.query_each_node(rules), ["1"; 3]);
}
