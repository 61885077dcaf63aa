//! Resolves certificate file paths from `[pki]`, `[pki.files]` and their per-node overrides.

use crate::checker::{Located, OptionalValue, Reported, Table, TableKey, error_at, or_inherited};
use crate::keys::pki as keys;
use crate::keys::pki::files::{self, PkiFileKey};
use crate::keys::words::LayoutKind;
use crate::load::paths::persistent_path;
use crate::resolved::{FilePair, PkiFiles, PkiLayout};
use crate::values::PkiFileName;
use imgbuild_base::TreePath;
use std::collections::BTreeMap;

/// The keys of `[pki.files]`.
const FILES: [&PkiFileKey; 9] = [
    &files::CA,
    &files::SERVER,
    &files::SERVER_KEY,
    &files::PEER,
    &files::PEER_KEY,
    &files::HEALTHCHECK,
    &files::HEALTHCHECK_KEY,
    &files::APISERVER,
    &files::APISERVER_KEY,
];

/// File names, indexed by recipe key.
type FileNames<T> = BTreeMap<&'static str, T>;

/// The unresolved keys. Node values override cluster values.
#[derive(Clone)]
pub(super) struct PkiPaths {
    layout: OptionalValue<LayoutKind>,
    dir: OptionalValue<TreePath>,
    files: Result<FileNames<Located<PkiFileName>>, Reported>,
}

impl PkiPaths {
    /// Reads the keys from `[pki]` or `[node.pki]`.
    pub(super) fn read(table: &Table<'_>, files: &'static TableKey) -> Self {
        let dir = table.get_optional(&keys::DIR).and_then(|dir| {
            dir.map(|dir| Ok(dir.with_value(persistent_path(table, &keys::DIR, &dir)?)))
                .transpose()
        });
        Self {
            layout: table.get_unless_inherited(&keys::LAYOUT),
            dir,
            files: table.section(files).and_then(|files| read_files(&files)),
        }
    }

    /// Fills in omitted keys from `cluster`. A node with a different layout does not inherit the
    /// directory or file names.
    pub(super) fn with_inherited(self, cluster: &Self) -> Self {
        let layout = or_inherited(self.layout, &cluster.layout);
        if layout_kind(&layout) != layout_kind(&cluster.layout) {
            return Self { layout, ..self };
        }
        let files = match (self.files, &cluster.files) {
            (Ok(own), Ok(shared)) => {
                let mut files = shared.clone();
                files.extend(own);
                Ok(files)
            }
            (Err(reported), _) | (_, &Err(reported)) => Err(reported),
        };
        Self {
            layout,
            dir: or_inherited(self.dir, &cluster.dir),
            files,
        }
    }

    /// Resolves the keys to a layout and file names.
    pub(super) fn resolve(&self, table: &Table<'_>) -> Result<(PkiLayout, PkiFiles), Reported> {
        let layout = match self.layout.clone() {
            Ok(Some(found)) => Ok(found.value),
            Ok(None) => Ok(table.get(&keys::LAYOUT)?.value),
            Err(reported) => Err(reported),
        };
        let files = self.files.as_ref().map_err(|&reported| reported);
        // Errors that concern both layouts are reported even if the layout is invalid.
        let checked = layout.unwrap_or(LayoutKind::Kubeadm);
        let files = files.and_then(|given| resolve_files(table, given, checked));
        let layout = layout?;
        let dir = match self.dir.clone()? {
            Some(dir) => dir.value,
            None => table.default_by(&keys::DIR, layout)?.value.into_tree_path(),
        };
        let layout = match layout {
            LayoutKind::Shared => PkiLayout::Shared { dir },
            LayoutKind::Kubeadm => PkiLayout::Kubeadm { dir },
        };
        Ok((layout, files?))
    }
}

fn layout_kind(layout: &OptionalValue<LayoutKind>) -> Option<LayoutKind> {
    layout.as_ref().ok()?.as_ref().map(|found| found.value)
}

fn read_files(table: &Table<'_>) -> Result<FileNames<Located<PkiFileName>>, Reported> {
    let read_all: Vec<_> = FILES
        .iter()
        .map(|key| Ok((key.spec.name, table.get_optional(key)?)))
        .collect();
    let read_all: Vec<_> = read_all.into_iter().collect::<Result<_, Reported>>()?;
    Ok(read_all
        .into_iter()
        .filter_map(|(key, name)| Some((key, name?)))
        .collect())
}

fn resolve_files(
    table: &Table<'_>,
    given: &FileNames<Located<PkiFileName>>,
    layout: LayoutKind,
) -> Result<PkiFiles, Reported> {
    let settled: Vec<Result<_, Reported>> = FILES
        .iter()
        .map(|key| {
            let key_name = key.spec.name;
            let usual = table.default_if(key, layout)?;
            let name = match (given.get(key_name), usual) {
                (Some(found), Some(_)) => Some(found.value.clone()),
                (Some(found), None) => return Err(report_not_in_layout(table, key_name, found)),
                (None, usual) => usual.map(|found| found.value),
            };
            Ok((key_name, name))
        })
        .collect();
    let settled: FileNames<_> = settled.into_iter().collect::<Result<_, _>>()?;
    let name = |key: &PkiFileKey| settled.get(key.spec.name).cloned().flatten();
    let pair = |cert: &PkiFileKey, key: &PkiFileKey| {
        Some(FilePair {
            cert: name(cert)?,
            key: name(key)?,
        })
    };
    // Both layouts have these files.
    let (Some(ca), Some(server)) = (name(&files::CA), pair(&files::SERVER, &files::SERVER_KEY))
    else {
        return Err(table.report_error("`pki.files`: there is no server certificate"));
    };
    Ok(PkiFiles {
        ca,
        peer: pair(&files::PEER, &files::PEER_KEY).unwrap_or_else(|| server.clone()),
        healthcheck: pair(&files::HEALTHCHECK, &files::HEALTHCHECK_KEY)
            .unwrap_or_else(|| server.clone()),
        apiserver: pair(&files::APISERVER, &files::APISERVER_KEY),
        server,
    })
}

fn report_not_in_layout(table: &Table<'_>, key: &str, found: &Located<PkiFileName>) -> Reported {
    let message = format!(
        "`{}.{key}`: layout = \"shared\" has only the server's key pair",
        table.key_path(&keys::FILES)
    );
    table.checker().report(
        error_at(found.span.clone(), message)
            .label("no such file")
            .help("remove it, or use layout = \"kubeadm\""),
    )
}
