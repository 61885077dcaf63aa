//! Provokes each message of etcd that `builder/operate/src/api/error.rs` matches.

use crate::support::nodes::loopback::Cluster;
use crate::support::vm::secured_node::shell_in;
use crate::support::{must, run};
use imgbuild_operate::api::{Credentials, EtcdClient};
use std::time::Duration;

#[test]
fn refusals_of_a_real_etcd_are_recognised() {
    let cluster = Cluster::start_with_quota(1 << 20);
    cluster.wait(3, |status| status["well"] == true);
    let (client, addresses) = cluster.connect();
    let at = &addresses[0].endpoint;

    assert!(client.create_role(at, "role").unwrap());
    assert!(!client.create_role(at, "role").unwrap());
    assert_eq!(client.role_permissions(at, "unknown").unwrap(), None);

    let lease = client.grant_lease(at, Duration::from_mins(10)).unwrap();
    client.revoke_lease(at, lease).unwrap();
    assert!(
        client
            .revoke_lease(at, lease)
            .unwrap_err()
            .is_unknown_lease()
    );

    // The leader of a full cluster leaves it like this.
    client.put(at, "key", "value").unwrap();
    let revision = client.catch_up(at).unwrap();
    client.compact(at, revision).unwrap();
    assert!(client.compact(at, revision).unwrap_err().is_compacted());
    must(&mut cluster.imgbuild(&["defrag", "--compact"], 3));

    let large = "x".repeat(1 << 20);
    assert!(client.put(at, "key", &large).unwrap_err().is_no_space());

    assert!(!client.is_auth_enabled(at).unwrap());
    for line in [
        "user add root --no-password",
        "user grant-role root root",
        "auth enable",
    ] {
        must(&mut cluster.ctl(&Vec::from_iter(line.split(' '))));
    }
    assert!(client.is_auth_enabled(at).unwrap());
    let pki = cluster.dir.path().join("node/etc/kubernetes/pki/etcd");
    let read = |name: &str| fs_err::read(pki.join(name)).unwrap();
    let unknown_user = EtcdClient::new(&Credentials {
        ca: read("ca.crt"),
        certificate: read("healthcheck-client.crt"),
        key: read("healthcheck-client.key"),
    });
    let unknown_user = unknown_user.unwrap();
    for (error, words) in [
        (unknown_user.catch_up(at).unwrap_err(), "permission denied"),
        (
            unknown_user.defragment(at).unwrap_err(),
            "user name not found",
        ),
    ] {
        assert!(
            error.is_denial() && error.reason().contains(words),
            "{error}"
        );
    }
}

#[test]
fn refused_certificate_is_not_taken_for_a_lost_quorum() {
    let cluster = Cluster::start();
    cluster.wait(3, |status| status["well"] == true);
    shell_in(
        &cluster.admin(),
        "openssl req -x509 -nodes -newkey ed25519 -days 9000 -subj /CN=root -keyout client.key -out client.crt",
    );
    // Whether the request or the alert comes first is a race.
    for _ in 0..10 {
        let status = run(cluster
            .imgbuild(&["status"], 3)
            .arg("--admin")
            .arg(cluster.admin()));
        let status = String::from_utf8(status.stdout).unwrap();
        assert!(
            status.contains("git pull") && !status.contains("no quorum"),
            "{status}"
        );
    }
}
