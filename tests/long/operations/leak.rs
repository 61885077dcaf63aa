//! Tests the recovery procedure in docs/security.md, "After a leak".

use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::every_key::{Cluster, Keys, MEMBERS, NODES, SERVICE_SECRET};
use crate::support::{imgbuild, must, must_fail, run};
use std::process::Command;

const HOST_KEY: &str = "etc/ssh/ssh_host_ed25519_key";

#[test]
fn leaked_keys_are_rejected_after_ca_renewal() {
    let cluster = Cluster::start();
    let nodes = &cluster.nodes;
    let old = cluster.copy_keys("old");
    let health = format!("https://{}:2379/health", MEMBERS[0]);
    let peer = old.holder("etcd-0/etc/kubernetes/pki/etcd/peer.key");

    must(&mut nodes.imgbuild("renew --ca --yes"));
    assert!(peer.gets(nodes, &health) && peer.is_accepted_as_peer(nodes, MEMBERS[1]));
    let refusal = must_fail(&mut nodes.imgbuild("deploy --rollback --node backup"), 9);
    assert_says(&refusal, &["backup cannot roll back", HOST_KEY]);
    must(&mut nodes.imgbuild("renew --ca --finish --yes"));

    assert_revoked(&cluster, &old);
}

#[test]
fn keys_of_a_replaced_secret_are_rejected() {
    let cluster = Cluster::start();
    let (nodes, old) = (&cluster.nodes, cluster.copy_keys("old"));
    for command in ["pin", "replace"] {
        must(imgbuild().args(["secret", command]).arg(&cluster.recipe));
    }
    for step in ["", "--switch", "--finish"] {
        must(&mut nodes.imgbuild(&format!("renew --ca --yes {step}")));
    }
    assert_revoked(&cluster, &old);
}

fn assert_revoked(cluster: &Cluster, old: &Keys) {
    let nodes = &cluster.nodes;
    let health = format!("https://{}:2379/health", MEMBERS[0]);
    let new = cluster.copy_keys("new");
    for (keys, is_trusted) in [(old, false), (&new, true)] {
        let mut openssl = Command::new("openssl");
        openssl
            .args(["verify", "-CAfile"])
            .arg(new.dir.join("backup/etc/pki/mesh-ca.crt"));
        let verdict = run(openssl.arg(keys.dir.join("backup/etc/pki/agent.crt")));
        assert_eq!(verdict.status.success(), is_trusted, "{verdict:?}");
    }
    assert_eq!(old.paths(), new.paths());
    for path in old.paths() {
        // If the key were unchanged, its holder could use the new certificate, which is public.
        let [before, after] = [old, &new].map(|keys| fs_err::read(keys.dir.join(&path)).unwrap());
        assert_eq!(before == after, path == SERVICE_SECRET, "{path}");
        let holder = old.holder(&path);
        assert!(!holder.gets(nodes, &health), "{path}");
        assert!(!holder.is_accepted_as_peer(nodes, MEMBERS[1]), "{path}");
    }
    assert!(new.holder("admin/client.key").gets(nodes, &health));

    let known = fs_err::read_to_string(nodes.admin().join("ssh_known_hosts")).unwrap();
    assert_eq!(known.lines().count(), NODES.len(), "{known}");
    for (node, address) in NODES {
        let public =
            fs_err::read_to_string(old.dir.join(format!("{node}/{HOST_KEY}.pub"))).unwrap();
        assert!(!known.contains(public.split(' ').nth(1).unwrap()), "{node}");
        let login = new.holder("../owner").logs_in(nodes, "root", address);
        assert_eq!(login.as_deref(), Some("root\n"));
    }

    // imgbuild refuses to send anything to a machine with an old host key.
    for file in [HOST_KEY.to_owned(), format!("{HOST_KEY}.pub")] {
        let from = old.dir.join("backup").join(&file);
        fs_err::copy(from, nodes.root("backup").join(&file)).unwrap();
    }
    let restart = "systemctl try-restart ssh.service";
    must(&mut nodes.shell("backup", "root", restart));
    let error = must_fail(&mut nodes.imgbuild("deploy --node backup"), 9);
    assert_says(&error, &["Host key verification failed"]);
}
