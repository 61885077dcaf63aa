//! A judge of the cluster that uses only etcdctl.

use super::fixture::FIXTURE;
use crate::support::etcd_binaries;
use crate::support::nodes::containers::output;
use crate::support::nodes::namespaces::{Machines, NODES};
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Output;
use std::time::Duration;

/// An election on a busy machine may spoil one.
const ATTEMPTS: usize = 3;

pub(super) struct Judge<'a>(pub(super) &'a Machines);

impl Judge<'_> {
    /// `status` may succeed only if the judge is satisfied.
    pub(super) fn check_status(&self, status: &Output) -> Result<(), String> {
        if !status.status.success() {
            return Ok(());
        }
        self.examine()
            .map_err(|why| format!("status succeeds, but etcdctl disagrees: {why}"))
    }

    pub(super) fn examine(&self) -> Result<(), String> {
        (1..ATTEMPTS).fold(self.examine_once(), |result, _| {
            result.or_else(|_| {
                std::thread::sleep(Duration::from_secs(3));
                self.examine_once()
            })
        })
    }

    /// Writes through each member, reads through each, and compares their cluster IDs and hashes.
    fn examine_once(&self) -> Result<(), String> {
        let mut revision = Value::Null;
        for node in 0..3 {
            revision =
                self.query(node, &format!("put judge/{node} yes"))?["header"]["revision"].take();
        }
        let mut views = BTreeSet::new();
        for node in 0..3 {
            let read = self.query(node, &format!("get --prefix judge/ --rev {revision}"))?;
            let hash = self.query(node, &format!("endpoint hashkv --rev {revision}"))?;
            let (cluster, hash) = (&read["header"]["cluster_id"], &hash[0]["HashKV"]["hash"]);
            assert!(cluster.is_u64() && hash.is_u64(), "{read}");
            views.insert(format!("cluster {cluster}, hash {hash}, {}", read["kvs"]));
        }
        match views.len() {
            1 => Ok(()),
            _ => Err(format!("the members differ: {views:#?}")),
        }
    }

    fn query(&self, node: usize, words: &str) -> Result<Value, String> {
        let printed = self.etcdctl(node, &format!("{words} --write-out json"))?;
        Ok(serde_json::from_str(&printed).unwrap())
    }

    pub(super) fn etcdctl(&self, node: usize, words: &str) -> Result<String, String> {
        let mut etcdctl = self.0.command(etcd_binaries().join("etcdctl"));
        // `renew` writes new credentials.
        let renewed = Some(self.0.admin()).filter(|dir| dir.exists());
        etcdctl.current_dir(renewed.unwrap_or_else(|| FIXTURE.images().join("admin")));
        etcdctl.arg(format!("--endpoints=https://{}:2379", NODES[node].1));
        etcdctl.args(["--cacert=ca.crt", "--cert=client.crt", "--key=client.key"]);
        output(etcdctl.arg("--command-timeout=20s").args(words.split(' ')))
    }
}
