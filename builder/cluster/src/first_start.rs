//! The scripts that run before every start of etcd, and keep it from starting with the wrong data.
//! Its unit starts only `overlays/etcd/prestart`, which runs these, and the script of [`limits`]:
//!
//! - `overlays/etcd/location` brings the data along if its directories have changed.
//! - `overlays/etcd/unborn` recovers from a power cut during the first start. etcd creates its write-ahead log
//!   some time before it writes the first entry, which lists the cluster's members. A power cut in between leaves
//!   a member without a cluster, and etcd then waits forever (observed with 3.4.23). The log format is defined in
//!   etcd's `server/storage/wal` package.
//! - `overlays/etcd/founding` keeps a member without data from founding a cluster while another may have data.

use crate::config::{EtcdSetting, client_urls, peer_urls, render_flag};
use crate::layer::{LayerTree, Owner, plain_path};
use crate::{ComposeNodeError, data_dir, limits, quote};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::etcd_options::EtcdSeries;
use imgbuild_recipe::resolved::MemberNode;
use sha1::{Digest as _, Sha1};
use std::collections::{BTreeMap, BTreeSet};

/// Root-relative path of the script that etcd's unit runs.
pub const PRESTART: &str = "usr/local/lib/imgbuild/etcd-prestart";
const GUARD: &str = "usr/local/lib/imgbuild/etcd-unborn";
const LOCATION: &str = "usr/local/lib/imgbuild/etcd-location";
const FOUNDING: &str = "usr/local/lib/imgbuild/etcd-founding";

/// A line of `overlays/etcd/founding`, and its form for etcd 3.5.
const REPLAY_TIME: &str = "\nREPLAY_SECONDS=1\n";
const OLD_REPLAY_TIME: &str = "\nREPLAY_SECONDS=5\n";

/// The files that etcd's unit needs before it starts etcd.
pub const UNIT_NEEDS: [&str; 6] = [
    PRESTART,
    GUARD,
    LOCATION,
    FOUNDING,
    limits::PROGRAM,
    limits::SETTINGS,
];

const SCRIPTS: [(&str, &str); 4] = [
    (PRESTART, include_str!("../../../overlays/etcd/prestart")),
    (GUARD, include_str!("../../../overlays/etcd/unborn")),
    (LOCATION, include_str!("../../../overlays/etcd/location")),
    (FOUNDING, include_str!("../../../overlays/etcd/founding")),
];

/// Adds the scripts to a node's layer.
pub(crate) fn add(layer: &mut LayerTree, node: MemberNode<'_>) -> Result<(), ComposeNodeError> {
    for (path, script) in SCRIPTS {
        let script = match (path, node.etcd.series()) {
            (FOUNDING, Some(EtcdSeries::V3_5)) => script.replace(REPLAY_TIME, OLD_REPLAY_TIME),
            _ => script.to_owned(),
        };
        layer.add_file(path, 0o755, Owner::ROOT, script)?;
    }
    Ok(())
}

/// Returns the command line for `ExecStartPre=`.
pub(crate) fn prestart_command(
    recipe: &Recipe,
    node: MemberNode<'_>,
    settings: &[EtcdSetting],
) -> Result<String, ComposeNodeError> {
    for dir in data_dir::directories(node.etcd) {
        data_dir::persistent_path(dir)?;
    }
    let words = [
        format!("/{PRESTART}"),
        node.etcd.data_dir.absolute(),
        data_dir::resolve_log_dir(node.etcd),
    ];
    let program = plain_path(
        &node.etcd.bin_dir.join("etcd")?,
        "the directory of etcd's binaries",
    )?;
    let founding = founding_arguments(recipe, node, &program, settings).unwrap_or_default();
    let founding = founding.iter().map(|word| quote::unit_word(word));
    let lines: Vec<String> = std::iter::once(words.join(" ")).chain(founding).collect();
    Ok(lines.join(" \\\n    "))
}

/// Returns the additional arguments of `overlays/etcd/founding`, or `None` for a member that joins a cluster or has
/// no peers.
fn founding_arguments(
    recipe: &Recipe,
    node: MemberNode<'_>,
    program: &str,
    settings: &[EtcdSetting],
) -> Option<Vec<String>> {
    let read = |name| {
        let setting = settings.iter().find(|setting| setting.name == name)?;
        Some(setting.value.to_plain_text())
    };
    let peers = recipe.members().filter(|peer| peer.name != node.name);
    let peers: Vec<String> = peers.map(describe_peer).collect();
    if peers.is_empty() || read("initial-cluster-state")? != "new" {
        return None;
    }
    let id = derive_cluster_id(&read("initial-cluster")?, &read("initial-cluster-token")?);
    let mut arguments = vec![
        format!("{id:x}"),
        node.name.to_string(),
        program.to_owned(),
        read("listen-peer-urls")?,
        peers.join(" "),
    ];
    let peer_tls = settings.iter().filter(|setting| {
        let name = setting.name.trim_start_matches("experimental-");
        name.starts_with("peer-")
    });
    arguments.extend(peer_tls.map(render_flag));
    Some(arguments)
}

/// Returns a peer's first client URL, followed by its entries in `initial-cluster`.
fn describe_peer(peer: MemberNode<'_>) -> String {
    let entries = peer_urls(peer).map(|url| format!("{}={url}", peer.name));
    let fields: Vec<String> = client_urls(peer).take(1).chain(entries).collect();
    fields.join(",")
}

/// Returns the ID of the cluster that these members found, as etcd derives it in
/// `server/etcdserver/api/membership`.
fn derive_cluster_id(initial_cluster: &str, token: &str) -> u64 {
    let hash = |bytes: &[u8]| -> [u8; 8] {
        let digest = Sha1::digest(bytes);
        std::array::from_fn(|index| digest[index])
    };
    let mut members: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (name, url) in initial_cluster
        .split(',')
        .filter_map(|it| it.split_once('='))
    {
        members.entry(name).or_default().insert(url);
    }
    let ids: BTreeSet<[u8; 8]> = members
        .into_values()
        .map(|urls| hash(String::from_iter(urls.into_iter().chain([token])).as_bytes()))
        .collect();
    u64::from_be_bytes(hash(&Vec::from_iter(ids.into_iter().flatten())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derives_the_id_that_etcd_logs_with_its_defaults() {
        let id = derive_cluster_id("default=http://localhost:2380", "etcd-cluster");
        assert_eq!(id, 0xcdf8_1819_4e3a_8c32);
    }
}
