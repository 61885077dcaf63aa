//! Go build inputs for a version of etcd.
//!
//! Each etcd binary is a separate module on the Go module proxy. Upstream builds a release with the
//! newest Go version in the three modules' `toolchain` lines. `etcd --version` prints the version
//! from a constant in the code. The commit that upstream injects at link time is not part of any
//! module, so it keeps the code's placeholder value.

use crate::binaries::{BinariesError, BinaryOrigin, EtcdBinaries};
use imgbuild_base::{Arch, EtcdVersion};
use imgbuild_golang::{Compiled, GoLock, ResolveRequest};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Path of the synthetic main module that requires etcd's modules. It is never published.
const MAIN: &str = "imgbuild.invalid/etcd";

/// Binary names and their packages, each of which is also a module.
const PACKAGES: [(&str, &str); 3] = [
    ("etcd", "go.etcd.io/etcd/server/v3"),
    ("etcdctl", "go.etcd.io/etcd/etcdctl/v3"),
    ("etcdutl", "go.etcd.io/etcd/etcdutl/v3"),
];

/// An etcd version and everything that determines the compiler's output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BuildLock {
    pub version: EtcdVersion,
    pub go: GoLock,
}

/// Returns the modules of a version, for [`resolve_request`].
pub fn modules(version: EtcdVersion) -> Vec<(String, String)> {
    let mut modules: Vec<_> = PACKAGES
        .iter()
        .map(|(_, path)| ((*path).to_owned(), version.tag()))
        .collect();
    modules.sort();
    modules
}

/// The module whose tags are etcd's releases.
pub const SERVER_MODULE: &str = "go.etcd.io/etcd/server/v3";

/// Builds the request that locks these [`modules`].
pub fn resolve_request(modules: &[(String, String)]) -> ResolveRequest<'_> {
    ResolveRequest {
        main: MAIN,
        modules,
        programs: PACKAGES
            .iter()
            .map(|(name, package)| ((*name).to_owned(), (*package).to_owned()))
            .collect(),
        go: None,
    }
}

impl BuildLock {
    /// Returns the origin of binaries built from this lock.
    pub fn origin(&self) -> BinaryOrigin {
        BinaryOrigin::Build {
            version: self.version,
            go: self.go.toolchain.version,
            modules: self.go.modules,
            module_hashes: self
                .go
                .modules()
                .map(|(module, hash)| (module.to_string(), hash))
                .collect(),
        }
    }

    /// Validates the compiler's output.
    pub fn binaries(&self, arch: Arch, compiled: Compiled) -> Result<EtcdBinaries, BinariesError> {
        let programs: BTreeMap<_, _> = compiled
            .programs
            .into_iter()
            .map(|program| (program.name, program.bytes.into()))
            .collect();
        EtcdBinaries::new(arch, programs, self.origin())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_includes_every_binary() {
        let modules = modules(EtcdVersion::new(3, 6, 16));
        let request = resolve_request(&modules);
        assert!(
            crate::PROGRAMS
                .iter()
                .all(|name| request.programs.contains_key(*name))
        );
        let first = (
            "go.etcd.io/etcd/etcdctl/v3".to_owned(),
            "v3.6.16".to_owned(),
        );
        assert_eq!(modules[0], first);
    }
}
