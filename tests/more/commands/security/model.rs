//! Parses the tables in docs/security.md and tests every row.

use crate::etcd_tls::{lay_out, recipe, today};
use crate::support::fixtures::inputs::{assert_says, secret};
use crate::support::fixtures::old_lock::remove_age;
use crate::support::nodes::every_key::{Cluster, Keys, MEMBERS, NODES, SERVICE_SECRET, node_of};
use crate::support::nodes::key_holders::Holder;
use crate::support::nodes::namespaces::Machines;
use crate::support::{must, repository, run};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;

/// Returns the rows of the table under `heading`.
fn table(heading: &str) -> Vec<Vec<String>> {
    let page = fs_err::read_to_string(repository().join("docs/security.md")).unwrap();
    let (_, section) = page.split_once(&format!("\n## {heading}\n")).unwrap();
    let rows: Vec<Vec<String>> = section
        .lines()
        .skip_while(|line| !line.starts_with("|---"))
        .skip(1)
        .map_while(|line| line.strip_circumfix("| ", " |"))
        .map(|row| row.split(" | ").map(str::to_owned).collect())
        .collect();
    assert!(!rows.is_empty(), "no table under {heading}");
    rows
}

/// Returns the keys that a row describes, as paths in [`Keys`].
fn keys_of(row: &str) -> Vec<String> {
    let on = |nodes: &[&str], path: &str| -> Vec<String> {
        nodes
            .iter()
            .map(|node| format!("{node}/etc/{path}"))
            .collect()
    };
    let kubeadm = |nodes: &[&str]| on(nodes, &format!("kubernetes/pki/{}", row.trim_matches('`')));
    match row {
        "`etcd/peer.key`" | "`etcd/server.key`" => kubeadm(&["etcd-0"]),
        "`etcd/healthcheck-client.key`" => kubeadm(&["etcd-0", "backup", "control"]),
        "`apiserver-etcd-client.key`" => kubeadm(&["etcd-0", "control"]),
        "`root-client.key`" => [
            kubeadm(&["etcd-0"]),
            on(&["etcd-1"], "etcd/root-client.key"),
        ]
        .concat(),
        "`kubernetes-key.pem` of a member" => on(&["etcd-1"], "etcd/kubernetes-key.pem"),
        "`kubernetes-key.pem` of another node" => on(&["probe"], "etcd/kubernetes-key.pem"),
        "of a `[[pki.client]]`" => vec!["backup/etc/app/app.key".into(), "admin/app.key".into()],
        "of `imgbuild pki NAME client CN`, without a user" => vec!["issued/guest.key".into()],
        "`admin/prometheus/metrics.key`, if etcd has users" => {
            vec!["admin/prometheus/metrics.key".into()]
        }
        "of a `[[pki.server]]`" => on(&["etcd-0"], "web/web.key"),
        "of a `[[pki.client]]` without a common name" => {
            vec![
                "backup/etc/app/gateway.key".into(),
                "admin/gateway.key".into(),
            ]
        }
        "of a `[[pki.authority]]`" => on(&["backup"], "pki/mesh.key"),
        "of a client or server with an `authority`" => [
            "backup/etc/pki/agent.key",
            "admin/agent.key",
            "etcd-0/etc/pki/api.key",
        ]
        .map(str::to_owned)
        .into(),
        "of a `[[secret]]`" => vec![SERVICE_SECRET.into()],
        "ssh host key" => on(&NODES.map(|(node, _)| node), "ssh/ssh_host_ed25519_key"),
        "in `access.ssh_keys`" => vec!["../owner".into()],
        "in `user.ssh_keys`" => vec!["../alice".into()],
        "deploy key" => vec!["../deploy".into()],
        "of another cluster" => vec!["../other/admin/client.key".into()],
        _ if row.starts_with("`admin/") => vec![row.trim_matches('`').into()],
        _ => panic!("no test for the row {row}"),
    }
}

/// Writes the keys that are neither on a node nor in `admin/`.
fn write_other_keys(cluster: &Cluster) {
    let dir = cluster.dir.path();
    let deploy = imgbuild_cluster::access::deploy_key(&secret()).unwrap();
    fs_err::write(dir.join("deploy"), deploy.private().expose()).unwrap();
    lay_out(&recipe("", ""), [8; 32], today(), &dir.join("other"));
    for key in ["deploy", "other/admin/client.key"] {
        fs_err::set_permissions(dir.join(key), Permissions::from_mode(0o600)).unwrap();
    }
}

fn client_port(nodes: &Machines, holder: &Holder) -> &'static str {
    let address = MEMBERS[0];
    if !holder.gets(nodes, &format!("https://{address}:2379/health")) {
        return "no";
    }
    match ["put /app/a b", "get /private", "user list"]
        .map(|words| holder.may(nodes, address, words))
    {
        [true, true, true] => "everything",
        [true, false, false] => "its roles",
        [false, false, false] => "health",
        other => panic!("{holder:?}: {other:?}"),
    }
}

fn peer_port(nodes: &Machines, holder: &Holder) -> &'static str {
    match MEMBERS.map(|address| holder.is_accepted_as_peer(nodes, address)) {
        [true, true] => "yes",
        [false, false] => "no",
        _ => "on one member",
    }
}

fn ssh(nodes: &Machines, holder: &Holder) -> &'static str {
    let [root, alice] = ["root", "alice"].map(|account| holder.logs_in(nodes, account, MEMBERS[0]));
    match (root.as_deref(), alice.as_deref()) {
        (None, None) => "no",
        (Some("root\n"), None) => "root",
        (Some(text), None) if text.contains("unknown command") => "agent",
        (None, Some(text)) if text.starts_with("alice\n") => "its user",
        other => panic!("{holder:?}: {other:?}"),
    }
}

/// Checks that only root and the account named at the start of `cell` can read `path`.
#[track_caller]
fn assert_readers(nodes: &Machines, node: &str, path: &str, cell: &str) {
    let owner = match cell.strip_prefix('`') {
        Some(cell) => cell.split('`').next().unwrap(),
        None if cell.starts_with("its `") => "alice",
        None => panic!("{path} is on {node}, but the page has: {cell}"),
    };
    let script = format!("if [ -d {path} ]; then ls {path}; else cat {path}; fi");
    for account in ["root", "etcd", "alice", "nobody"] {
        let can_read = run(&mut nodes.shell(node, account, &script))
            .status
            .success();
        let expected = ["root", owner].contains(&account);
        assert_eq!(can_read, expected, "{account} reading {path} on {node}");
    }
}

#[test]
fn every_key_grants_exactly_the_documented_access() {
    let cluster = Cluster::start();
    let nodes = &cluster.nodes;
    let keys = cluster.copy_keys("keys");
    write_other_keys(&cluster);
    let rows = table("Keys");
    let tried: Vec<(String, &[String])> = rows
        .iter()
        .flat_map(|row| keys_of(&row[0]).into_iter().map(|key| (key, &row[..])))
        .collect();

    let mut wrong = Vec::new();
    for key in keys.paths() {
        if !tried.iter().any(|(known, _)| *known == key) {
            wrong.push(format!("{key} is not in the table"));
        }
    }
    let mut check = |column: usize, open: fn(&Machines, &Holder) -> &'static str| {
        for (key, row) in &tried {
            let (found, expected) = (open(nodes, &keys.holder(key)), &row[column]);
            if found != expected {
                wrong.push(format!("{key}, column {column}: {found}, not {expected}"));
            }
        }
    };
    check(2, client_port);
    cluster.enable_users();
    check(3, client_port);
    check(4, peer_port);
    check(5, ssh);
    assert!(wrong.is_empty(), "{wrong:#?}");

    for (key, row) in &tried {
        if let Some(node) = node_of(key) {
            assert_readers(nodes, node, &key[node.len()..], &row[1]);
        }
    }
    let snapshot = "/usr/local/lib/imgbuild/etcd-snapshot /var/lib/etcd-snapshots 1";
    must(&mut nodes.shell("etcd-0", "root", snapshot));
    // On a real node, StateDirectory= and User= in etcd.service set this owner.
    must(&mut nodes.shell("etcd-0", "root", "chown etcd:etcd /var/lib/etcd"));
    // As `member` and `restore` do.
    let store = "SSH_ORIGINAL_COMMAND=\"store-users none $(sha256sum </dev/null | head -c 64)\" \
                 /usr/lib/imgbuild/agent </dev/null";
    must(&mut nodes.shell("etcd-0", "root", store));
    for row in table("Files on a node") {
        assert_readers(nodes, "etcd-0", row[0].trim_matches('`'), &row[2]);
    }
    let out = fs_err::metadata(cluster.dir.path().join("out")).unwrap();
    assert_eq!(out.permissions().mode() & 0o077, 0);

    check_limits(nodes, &keys);
    let status = remove_age(&must(&mut nodes.imgbuild("status")));
    assert!(!status.contains("imgbuild deploy"), "{status}");
    deploy_announces_the_removal_of_an_api_server_key(&cluster);
}

fn check_limits(nodes: &Machines, keys: &Keys) {
    let guest = keys.holder("issued/guest.key");
    assert!(guest.gets(nodes, &format!("https://{}:2379/metrics", MEMBERS[0])));
    assert!(guest.may(nodes, MEMBERS[0], "member list"));
    let elsewhere = Holder {
        node: "backup",
        ..keys.holder("etcd-0/etc/kubernetes/pki/etcd/peer.key")
    };
    assert!(!elsewhere.is_accepted_as_peer(nodes, MEMBERS[1]));
}

fn deploy_announces_the_removal_of_an_api_server_key(cluster: &Cluster) {
    const LINE: &str = "pki.apiserver_client = true";
    const FILE: &str = "/etc/kubernetes/pki/apiserver-etcd-client";
    let text = fs_err::read_to_string(&cluster.recipe).unwrap();
    fs_err::write(&cluster.recipe, text.replace(LINE, "")).unwrap();
    let has_key = || {
        let mut test = cluster
            .nodes
            .shell("control", "root", &format!("test -e {FILE}.key"));
        run(&mut test).status.success()
    };
    for line in ["deploy --node control --dry-run", "deploy --node control"] {
        assert!(has_key());
        let output = run(&mut cluster.nodes.imgbuild(line));
        let warnings = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{warnings}");
        assert_says(
            &warnings,
            &[&format!("control: this deploy removes {FILE}.crt"), LINE],
        );
    }
    assert!(!has_key());
}
