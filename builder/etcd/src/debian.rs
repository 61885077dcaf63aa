//! Debian's etcd packages. `etcd-server` contains etcd and, since Debian 13, etcdutl; `etcd-client`
//! contains etcdctl. All are in `/usr/bin` and link against the system libc.

use crate::binaries::{BinariesError, BinaryOrigin, EtcdBinaries, PROGRAMS};
use imgbuild_base::{Arch, Digest, Tree};
use std::collections::BTreeMap;

/// The packages to install.
pub const PACKAGES: [&str; 2] = ["etcd-server", "etcd-client"];

/// Directory of the binaries.
pub const DIRECTORY: &str = "usr/bin";

/// Extracts the binaries from the tree of unpacked packages. `packages` maps each `name=version` to
/// the digest of its package file.
///
/// # Errors
/// Returns [`BinariesError`] if a binary is missing or has the wrong architecture.
pub fn extract_binaries(
    tree: &Tree,
    arch: Arch,
    packages: BTreeMap<String, Digest>,
) -> Result<EtcdBinaries, BinariesError> {
    let programs = PROGRAMS
        .into_iter()
        .filter_map(|name| {
            let bytes = tree.file(&format!("{DIRECTORY}/{name}"))?;
            Some((name.to_owned(), bytes.clone()))
        })
        .collect();
    EtcdBinaries::new(arch, programs, BinaryOrigin::Debian { packages })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elf::tests::program;
    use imgbuild_base::{Epoch, Meta, TreePath};

    #[test]
    fn finds_binaries_in_usr_bin() {
        let mut tree = Tree::new();
        for name in PROGRAMS {
            let path = TreePath::new(&format!("usr/bin/{name}")).unwrap();
            let bytes = program(Arch::Armhf, false);
            tree.put_file(path, Meta::root(0o755, Epoch::ZERO), bytes);
        }
        assert!(extract_binaries(&tree, Arch::Armhf, BTreeMap::new()).is_ok());
        tree.remove(&TreePath::new("usr/bin/etcdutl").unwrap());
        let error = extract_binaries(&tree, Arch::Armhf, BTreeMap::new())
            .map(|_| ())
            .unwrap_err();
        assert_eq!(error, BinariesError::Missing("etcdutl"));
    }
}
