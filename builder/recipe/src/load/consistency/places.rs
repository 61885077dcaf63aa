//! Detects conflicting paths on a node: each file or directory may have only one use.

use super::one_node::NodeContext;
use crate::checker::{KeyDeclaration, Table, TableKey, error_at};
use crate::keys::{self, etcd, node, pki, snapshots};
use crate::load::files::find_managed_path;
use imgbuild_base::TreePath;
use std::ops::Range;

/// A key's span in the recipe and its dotted name.
type KeyLocation = (Range<usize>, String);

/// A generated file whose path the recipe can configure.
struct GeneratedFile {
    path: TreePath,
    what: &'static str,
    /// The key that sets the path, or `None` for the default path.
    output: Option<KeyLocation>,
}

pub(super) fn check(at: &NodeContext<'_>) {
    let files = list_generated_files(at);
    for (nth, file) in files.iter().enumerate() {
        if let (Some((owned, _)), Some((span, key))) = (find_managed_path(&file.path), &file.output)
        {
            let message = format!("`{key}`: /{owned} is created by imgbuild");
            at.report(
                error_at(span.clone(), message)
                    .label(format!("it would be {}", file.what))
                    .help("remove it to use the default path"),
            );
        }
        let mut earlier = files.iter().take(nth);
        let Some(other) = earlier.find(|other| paths_overlap(&file.path, &other.path)) else {
            continue;
        };
        let (path, what) = (file.path.absolute(), file.what);
        let why = if file.path != other.path {
            format!(
                "{path} ({what}) and {} ({}) conflict",
                other.path.absolute(),
                other.what
            )
        } else if what == other.what {
            format!("{path} would be used for {what} and another one")
        } else {
            format!("{path} would be used for both {what} and {}", other.what)
        };
        let output = file.output.as_ref().or(other.output.as_ref()).cloned();
        let (span, key) = output.unwrap_or_else(|| at.locate_etcd_key(&etcd::CONFIG_PATH));
        at.report(
            error_at(span, format!("`{key}`: {why}"))
                .label("path used twice")
                .help("use a separate path for each, or remove this to use the default"),
        );
    }
    check_snapshots(at);
}

fn paths_overlap(one: &TreePath, other: &TreePath) -> bool {
    one.is_within(other.as_str()) || other.is_within(one.as_str())
}

/// Returns the location of the first of `keys` that is set for the node.
fn key_location(
    at: &NodeContext<'_>,
    own: &'static TableKey,
    shared: &'static TableKey,
    keys: &[&'static dyn KeyDeclaration],
) -> Option<KeyLocation> {
    let written = |table: &Table<'_>| {
        keys.iter()
            .find_map(|key| Some((table.span_of(*key)?, table.key_path(*key))))
    };
    at.node_and_cluster_sections(own, shared)
        .iter()
        .find_map(written)
}

fn list_generated_files(at: &NodeContext<'_>) -> Vec<GeneratedFile> {
    let mut files = Vec::new();
    let mut add = |dir: &TreePath, name: &str, what, output: Option<KeyLocation>| {
        // Invalid paths were rejected when they were read.
        let path = dir.join(name).ok();
        files.extend(path.map(|path| GeneratedFile { path, what, output }));
    };
    let of_etcd = |key| key_location(at, &node::ETCD, &keys::ETCD, &[key]);
    if let Some((_, bin_dir)) = at.node.etcd_binaries() {
        for program in ["etcd", "etcdctl", "etcdutl"] {
            let place = of_etcd(&etcd::BIN_DIR);
            add(bin_dir, program, "an etcd binary", place);
        }
    }
    let (dir, names) = (at.node.pki.layout.dir(), &at.node.pki.files);
    let certificates = at
        .node
        .certificates()
        .into_iter()
        .flat_map(|pair| [&pair.cert, &pair.key]);
    for name in std::iter::once(&names.ca).chain(certificates) {
        let place = key_location(at, &node::PKI, &keys::PKI, &[&pki::FILES, &pki::DIR]);
        add(dir, &name.to_string(), "a certificate's file", place);
    }
    let member = at.node.member();
    let config_path = member.and_then(|member| member.etcd.config_path.clone());
    files.extend(config_path.map(|path| GeneratedFile {
        path,
        what: "etcd's configuration",
        output: of_etcd(&etcd::CONFIG_PATH),
    }));
    files
}

/// Rejects a snapshot directory that overlaps one of etcd's. Snapshots belong to root and must
/// outlive etcd's data.
fn check_snapshots(at: &NodeContext<'_>) {
    let (Some(member), Some(wished)) = (at.node.member(), &at.recipe().snapshots) else {
        return;
    };
    let own = member.etcd;
    let mut dirs = std::iter::once(&own.data_dir).chain(&own.wal_dir);
    let Some(dir) = dirs.find(|dir| paths_overlap(dir, &wished.dir)) else {
        return;
    };
    let written = at
        .document
        .root
        .section(&keys::SNAPSHOTS)
        .ok()
        .and_then(|table| {
            let at = table.span_of(&snapshots::DIR)?;
            Some((at, table.key_path(&snapshots::DIR)))
        });
    let ((span, path), usual) = match written {
        Some(place) => (place, "/var/lib/etcd-snapshots"),
        None => (at.locate_etcd_key(&etcd::DATA_DIR), "/var/lib/etcd"),
    };
    let message = format!(
        "`{path}`: snapshots would be in {}, and etcd's data in {}",
        wished.dir.absolute(),
        dir.absolute()
    );
    at.report(
        error_at(span, message)
            .label("used for both")
            .help(format!("choose a separate directory, such as {usual:?}")),
    );
}
