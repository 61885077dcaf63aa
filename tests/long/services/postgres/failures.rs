//! Failures and maintenance under a client that keeps writing.

use super::backups::await_success;
use super::database::{Database, NODES, all_but};
use super::writer::Writer;
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::must_fail;
use crate::support::nodes::containers::{eventually, output};

#[test]
fn etcd_restore_that_names_a_lagging_primary_loses_no_row() {
    let db = Database::boot(|_| {});
    let former = db.settle();
    let writer = Writer::start(&db);
    let leader = "etcdctl get --print-value-only /service/db/leader";
    assert_eq!(db.on(former, leader), former);
    db.run("imgbuild snapshot db old.db");

    // The new primary is neither the snapshot's primary nor its synchronous standby.
    db.on(former, "systemctl stop patroni");
    let standby = db.primary_of(&all_but(former));
    db.on(standby, "postgres-node hand-over");
    assert_ne!(db.primary_of(&all_but(former)), standby);
    writer.assert_nothing_lost("two changes of primary");
    must_fail(&mut db.nodes.imgbuild("status"), 9);
    assert_says(&db.fail("imgbuild status db"), &["Patroni is down"]);

    db.run("imgbuild restore db old.db --confirm db");
    db.on(former, "systemctl start patroni");
    db.settle();
    writer.assert_nothing_lost("the restore");

    db.run("imgbuild restore db old.db --confirm db");
    // Every Patroni must find the restored etcd, or there would be no more failovers.
    let primary = db.settle();
    db.on(primary, "timeout 300 postgres-node hand-over");
    assert_ne!(db.settle(), primary);
    writer.assert_nothing_lost("a restore with all nodes up");
}

#[test]
fn patronis_that_logged_in_late_elect_a_primary_after_a_restore() {
    let db = Database::boot(|_| {});
    db.settle();
    db.run("imgbuild snapshot db old.db");
    // The logins come at a raft index that the restored cluster will not have.
    db.on(
        NODES[0],
        "for i in $(seq 300); do etcdctl put lived $i; done",
    );
    let index = || {
        let status = db.on(NODES[0], "etcdctl endpoint status --write-out=json");
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        status[0]["Status"]["raftIndex"].as_u64().unwrap()
    };
    let lived = index();
    for node in NODES {
        db.on(node, "systemctl restart patroni");
        db.settle();
    }
    let writer = Writer::start(&db);
    let ask = "systemctl show --property=InvocationID patroni";
    let patronis = || NODES.map(|node| db.on(node, ask));
    let before = patronis();

    db.run("imgbuild restore db old.db --confirm db");
    // Without `status`, whose writes would advance etcd.
    eventually("all Patronis in etcd", || {
        let keys = db.on(
            NODES[0],
            "etcdctl get --keys-only --prefix /service/db/members/",
        );
        (keys.split_whitespace().count() == 3)
            .then_some(())
            .ok_or(keys)
    });
    assert!(index() < lived);
    db.settle();
    writer.assert_nothing_lost("the restore");
    assert_eq!(patronis(), before);
}

#[test]
fn power_cut_reboot_and_renewal_lose_no_row() {
    let db = Database::boot(|recipe| {
        // A node that is still the primary after its hand-over stops the reboot.
        let checked = "hand-over\", \"postgres-node role | grep -vx primary\"]";
        replace_in(
            &recipe.with_file_name("db/patroni.toml"),
            "hand-over\"]",
            checked,
        );
    });
    let first = db.settle();
    let writer = Writer::start(&db);

    db.nodes.power_off(first);
    let second = db.primary_of(&all_but(first));
    writer.assert_nothing_lost("the power cut");
    db.nodes.power_on(first);
    assert_eq!(db.settle(), second);

    let old = db.boot_ids();
    db.run("imgbuild reboot db --yes");
    assert!(db.boot_ids().iter().all(|id| !old.contains(id)));
    writer.assert_nothing_lost("the reboot");

    renewal_needs_no_restart(&db);
    writer.assert_nothing_lost("the renewal");
    hung_patroni_fails_status(&db);
    let mut replica = db.client("replicas");
    replica.args(["-c", "SELECT pg_is_in_recovery()"]);
    assert_eq!(eventually("a replica", || output(&mut replica)), "t\n");
}

fn renewal_needs_no_restart(db: &Database) {
    let started = || db.query_each_node("SELECT pg_postmaster_start_time()");
    let (old, since) = (serial_numbers(db).unwrap(), started());
    assert_says(&db.run("imgbuild renew db"), &["postgres-ca.crt"]);
    eventually("new certificates", || {
        let stale = serial_numbers(db)?
            .into_iter()
            .find(|new| old.contains(new));
        stale.map_or(Ok(()), Err)
    });
    assert_eq!(started(), since);
}

/// Returns the serial numbers of the certificates that PostgreSQL and Patroni present.
fn serial_numbers(db: &Database) -> Result<Vec<String>, String> {
    let mut serials = Vec::new();
    for node in NODES {
        for port in ["5432 -starttls postgres", "8008"] {
            let script = format!(
                "openssl s_client -connect {node}:{port} -CAfile /etc/pki/postgres-ca.crt \
                 -verify_return_error </dev/null | openssl x509 -noout -serial"
            );
            serials.push(output(&mut db.nodes.shell(node, &script))?);
        }
    }
    Ok(serials)
}

fn hung_patroni_fails_status(db: &Database) {
    let replica = all_but(db.settle())[0];
    db.on(
        replica,
        "systemctl kill --kill-whom=main --signal=STOP patroni",
    );
    assert_says(&db.fail("imgbuild status db"), &["Patroni is down"]);
    assert_eq!(db.on(replica, "postgres-node role"), "replica");
    // systemd starts it again.
    db.on(
        replica,
        "systemctl kill --kill-whom=main --signal=KILL patroni",
    );
    db.settle();
}

#[test]
fn nodes_keep_no_data_in_ram() {
    let db = Database::boot(|_| {});
    let primary = db.settle();
    db.on(primary, "timeout 300 postgres-node hand-over");
    db.settle();
    db.nodes.assert_no_data_in_ram();
}

/// While /var/unplugged exists at boot, the node gets no address, and soon stops waiting for it.
const LATE_NETWORK: &str = r#"
[[unit]]
name = "systemd-networkd.service"
drop_in = "unplugged"
content = """
[Unit]
RequiresMountsFor=/var
[Service]
ExecStartPre=+sh -c 'test ! -e /var/unplugged || install -D -m 644 /var/unplugged /run/systemd/network/00.network'
"""

[[unit]]
name = "systemd-networkd-wait-online.service"
drop_in = "short"
content = "[Service]\nTimeoutStartSec=20\n"
"#;

#[test]
fn cluster_becomes_healthy_after_its_network_has_come_late() {
    let db = Database::boot(|recipe| {
        let text = fs_err::read_to_string(recipe).unwrap();
        fs_err::write(recipe, text + LATE_NETWORK).unwrap();
    });
    db.settle();
    for node in NODES {
        db.on(node, "printf '[Match]\\nName=eth0\\n' >/var/unplugged");
        db.nodes.power_off(node);
    }
    for node in NODES {
        db.nodes.power_on(node);
    }
    for node in NODES {
        let has_failed = "journalctl --boot --unit=haproxy | grep 'restart counter is at 5'";
        await_success(&db, node, has_failed);
    }
    for node in NODES {
        let plug_in = "rm /var/unplugged /run/systemd/network/00.network
            systemctl kill --signal=HUP systemd-networkd";
        db.on(node, plug_in);
    }
    db.settle();
}
