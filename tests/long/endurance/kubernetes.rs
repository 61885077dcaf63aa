//! `kubernetes-3node` with the disk of its image, and 4 GB of memory.

use super::usage::{Phase, Usage};
use crate::services::kubernetes::build::NODES;
use crate::services::kubernetes::cluster::Cluster;
use crate::support::fixtures::inputs::replace_in;
use crate::support::must;
use crate::support::nodes::containers::{Size, output};
use crate::support::nodes::load::{KB, MB};
use std::collections::BTreeSet;
use std::process::Command;

const RATE: usize = 2 * MB;
/// More than the five files of etcd's log hold.
const PHASE: usize = 330 * MB;
const OBJECTS: usize = 100;
const OBJECT_SIZE: usize = 20 * KB;
const CONFIG_MAPS: &str = "https://10.40.0.9:6443/api/v1/namespaces/default/configmaps";
/// Leaves some of each for pods.
const LIMIT: Usage = Usage {
    disk: 3000 * MB,
    memory: 3000 * MB,
};

/// A pod that logs 400 kB in a second. Its programs are the node's, so it needs no image.
const LOGGER: &str = r#"
apiVersion: v1
kind: Pod
metadata: {name: logger}
spec:
  nodeName: kube-1
  containers:
    - name: logger
      image: localhost/pause:1
      command: [/usr/bin/sh, -c, "while :; do printf '%04000d\\n' $(seq 100); sleep 1; done"]
      env: [{name: PATH, value: /usr/bin}]
      volumeMounts: [{name: usr, mountPath: /usr}, {name: lib, mountPath: /lib}, {name: lib64, mountPath: /lib64}]
  volumes:
    - {name: usr, hostPath: {path: /usr}}
    - {name: lib, hostPath: {path: /usr/lib}}
    - {name: lib64, hostPath: {path: /usr/lib64}}
"#;

#[test]
fn logs_turn_over_with_a_node_off_for_a_while() {
    let size = Size::Image {
        memory_kb: 3_900_000,
    };
    // A fifth of the default, so that the history reaches its final size within the first phases.
    let compaction = "apiserver = [\"--etcd-compaction-interval=1m\"]";
    let cluster = Cluster::start_with_size(size, |recipe| {
        replace_in(recipe, "apiserver = []", compaction);
    });
    cluster.apply(LOGGER);
    cluster.until("wait pod/logger --for=condition=Ready");
    let mut client = Client::new(&cluster);
    let mut write = |running: &[&str], rate| {
        Phase::run(&cluster.nodes, running, PHASE, rate, || {
            client.write_batch()
        })
    };

    let first = write(&NODES, RATE);
    cluster.nodes.power_off(NODES[0]);
    let outage = write(&NODES[1..], RATE);
    cluster.nodes.power_on(NODES[0]);
    cluster.nodes.wait_healthy();
    let third = write(&NODES, RATE);
    let last = write(&NODES, third.rate);

    let earlier = first.peak.max(outage.peak).max(third.peak);
    last.assert_level_with(earlier);
    earlier.max(last.peak).assert_within(LIMIT);
    for node in NODES {
        client.assert_nothing_lost_on(node);
    }
    assert_logs_turned_over(&cluster);
    cluster.nodes.assert_no_data_in_ram();
}

fn assert_logs_turned_over(cluster: &Cluster) {
    let list = |script| must(&mut cluster.nodes.shell("kube-1", script));
    let wal = list("find /var/lib/etcd -name '*.wal' -printf '%f\\n' | sort");
    let (oldest, _) = wal.split_once('-').unwrap();
    let removed = usize::from_str_radix(oldest, 16).unwrap();
    assert!(removed >= 2 * wal.lines().count(), "{wal}");
    let logs = list("ls /var/log/pods/default_logger_*/logger");
    assert!((4..=6).contains(&logs.lines().count()), "{logs}");
}

/// Overwrites the same large objects in each batch, and then creates a small one with the batch's number.
struct Client<'a> {
    cluster: &'a Cluster,
    token: String,
    batches: usize,
    acknowledged: Vec<usize>,
}

impl<'a> Client<'a> {
    fn new(cluster: &'a Cluster) -> Self {
        let objects = (0..OBJECTS).map(|number| describe_config_map(&format!("large-{number}")));
        cluster.apply(&objects.collect::<Vec<_>>().join("\n"));
        cluster.until("create role writer --resource=configmaps --verb=create,patch");
        cluster.until("create rolebinding writer --role=writer --serviceaccount=default:default");
        let token = cluster.until("create token default --duration=12h");
        Self {
            cluster,
            token: token.trim().to_owned(),
            batches: 0,
            acknowledged: Vec::new(),
        }
    }

    fn prepare_request(&self, content_type: &str, body: &str) -> Command {
        let mut curl = self.cluster.nodes.command("curl");
        curl.args("-fsS --fail-early --insecure --noproxy * --max-time 20".split(' '));
        curl.args(["--oauth2-bearer", &self.token, "--data", body, "--header"]);
        curl.arg(format!("Content-Type: application/{content_type}"));
        // Otherwise each answer repeats the object.
        curl.args([
            "--header",
            "Accept: application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1",
        ]);
        curl
    }

    fn write_batch(&mut self) -> Result<usize, String> {
        self.batches += 1;
        let data = serde_json::json!({ "data": {
            "batch": self.batches.to_string(),
            "filler": "x".repeat(OBJECT_SIZE),
        }});
        let mut patch = self.prepare_request("merge-patch+json", &data.to_string());
        patch.args("--request PATCH --parallel --parallel-max 20".split(' '));
        output(patch.arg(format!("{CONFIG_MAPS}/large-[0-{}]", OBJECTS - 1)))?;
        let small = describe_config_map(&format!("batch-{}", self.batches));
        output(self.prepare_request("json", &small).arg(CONFIG_MAPS))?;
        self.acknowledged.push(self.batches);
        Ok(OBJECTS * OBJECT_SIZE)
    }

    #[track_caller]
    fn assert_nothing_lost_on(&self, node: &str) {
        let columns = "--no-headers --output=custom-columns=:.metadata.name,:.data.batch";
        let get = format!("get configmaps --context={node} {columns}");
        let listed = self.cluster.until(&get);
        let objects: Vec<_> = listed.lines().filter_map(|it| it.split_once(' ')).collect();
        let names: BTreeSet<_> = objects.iter().map(|(name, _)| *name).collect();
        for batch in &self.acknowledged {
            assert!(names.contains(&*format!("batch-{batch}")), "{batch}");
        }
        let last = self.acknowledged.last().unwrap().to_string();
        let current = objects.iter().filter(|(_, batch)| batch.trim() == last);
        assert_eq!(current.count(), OBJECTS, "{listed}");
    }
}

fn describe_config_map(name: &str) -> String {
    serde_json::json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": name } })
        .to_string()
}
