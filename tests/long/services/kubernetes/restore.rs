//! `restore` under a running control plane.

use super::build::NODES;
use super::cluster::Cluster;
use crate::support::must;
use crate::support::nodes::containers::{eventually, output};

#[test]
fn cluster_follows_a_restore_without_help() {
    let cluster = Cluster::start();
    let on = |node: &str, script: &str| must(&mut cluster.nodes.shell(node, script));
    cluster.until("create configmap before");
    cluster.imgbuild("snapshot old.db");

    // The API servers connect to a cluster that has lived, and have seen more than the snapshot has.
    on(
        NODES[0],
        "for i in $(seq 300); do etcdctl put lived $i; done",
    );
    for node in NODES {
        on(node, "systemctl restart kube-apiserver");
    }
    cluster.until("delete configmap before --ignore-not-found");
    let start_web = || {
        cluster.apply(include_str!("web.yaml"));
        cluster.until("rollout status deployment/web --timeout=1m");
    };
    start_web();

    cluster.imgbuild("restore old.db --confirm kubernetes-3node");
    for node in NODES {
        // Version 0 is served from the API server's cache.
        let path = "/api/v1/namespaces/default/configmaps?resourceVersion=0";
        eventually("the restored objects", || {
            let list = output(&mut cluster.command(&format!("get --context={node} --raw {path}")))?;
            list.contains("\"before\"").then_some(()).ok_or(list)
        });
        let mut web = cluster
            .nodes
            .shell(node, "! grep -qs 'web[.]cfg' /proc/[0-9]*/cmdline");
        eventually("the end of the later pods", || output(&mut web));
    }
    assert_eq!(cluster.until("get deployments --output=name"), "");
    start_web();
    cluster.until("exec deployment/web -- curl -fsS http://web");
    cluster.nodes.wait_healthy();
}
