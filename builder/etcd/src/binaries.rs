use crate::elf::{self, ElfError};
use bytes::Bytes;
use imgbuild_base::{
    Arch, Body, Digest, Entry, Epoch, EtcdNote, EtcdVersion, Kind, Meta, PathError, Tree, TreePath,
};
use imgbuild_golang::{BuildInfo, GoVersion, H1};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The binaries that every source must provide.
pub const PROGRAMS: [&str; 3] = ["etcd", "etcdctl", "etcdutl"];

/// Fallback timestamp for binaries without one: 1980-01-01, the timestamp of files in Go modules.
const UNDATED: Epoch = Epoch::from_u32(315_532_800);

/// Provenance of the binaries. Identical across builds from the same lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "source", rename_all = "lowercase")]
pub enum BinaryOrigin {
    Release {
        version: EtcdVersion,
        archive: String,
        /// The archive's SHA-256.
        sha256: Digest,
    },
    Build {
        version: EtcdVersion,
        go: GoVersion,
        /// SHA-256 of the module bundle, as recorded in the lock.
        modules: Digest,
        /// Maps each compiled-in module (`path version`) to its go.sum hash.
        module_hashes: BTreeMap<String, H1>,
    },
    Debian {
        /// Package names with `=version`, and the SHA-256 of each package file.
        packages: BTreeMap<String, Digest>,
    },
}

/// etcd, etcdctl and etcdutl for one architecture.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdBinaries {
    arch: Arch,
    programs: BTreeMap<&'static str, Body>,
    origin: BinaryOrigin,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BinariesError {
    #[error("{0} is missing: expected etcd, etcdctl and etcdutl")]
    Missing(&'static str),
    #[error("{program} cannot be used: {source}")]
    Elf {
        program: &'static str,
        source: ElfError,
    },
    #[error("{program} is for {found}, expected {expected}")]
    Arch {
        program: &'static str,
        expected: Arch,
        found: Arch,
    },
    #[error("{0} is not statically linked")]
    Dynamic(&'static str),
}

impl EtcdBinaries {
    /// Validates binaries, keyed by name. Only Debian's may be dynamically linked, since their
    /// package dependencies provide the libraries.
    pub fn new(
        arch: Arch,
        programs: BTreeMap<String, Bytes>,
        origin: BinaryOrigin,
    ) -> Result<Self, BinariesError> {
        let hashed = programs
            .into_iter()
            .map(|(name, bytes)| (name, Body::new(bytes)));
        Self::from_hashed(arch, hashed.collect(), origin)
    }

    /// Like [`Self::new`], but for binaries that are already hashed.
    pub fn from_hashed(
        arch: Arch,
        mut programs: BTreeMap<String, Body>,
        origin: BinaryOrigin,
    ) -> Result<Self, BinariesError> {
        let mut checked = BTreeMap::new();
        for program in PROGRAMS {
            let body = programs
                .remove(program)
                .ok_or(BinariesError::Missing(program))?;
            let found = elf::inspect(body.bytes())
                .map_err(|source| BinariesError::Elf { program, source })?;
            if found.arch != arch {
                return Err(BinariesError::Arch {
                    program,
                    expected: arch,
                    found: found.arch,
                });
            }
            if !found.is_static && !matches!(origin, BinaryOrigin::Debian { .. }) {
                return Err(BinariesError::Dynamic(program));
            }
            checked.insert(program, body);
        }
        Ok(Self {
            arch,
            programs: checked,
            origin,
        })
    }

    /// Returns the target architecture.
    pub const fn arch(&self) -> Arch {
        self.arch
    }

    pub const fn origin(&self) -> &BinaryOrigin {
        &self.origin
    }

    /// Iterates over each binary's name and contents, in the order of [`PROGRAMS`].
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &Bytes)> {
        self.programs
            .iter()
            .map(|(name, body)| (*name, body.bytes()))
    }

    /// Returns the time of the newest commit recorded in the binaries' build information. It
    /// depends only on the binaries, so it changes only when they do.
    pub fn newest_commit_time(&self) -> Epoch {
        let newest = self
            .iter()
            .filter_map(|(_, bytes)| BuildInfo::of(bytes).ok())
            .filter_map(|info| info.newest_module())
            .max();
        newest.unwrap_or(UNDATED)
    }

    /// Renders the origin note: JSON with the source and the SHA-256 of each binary.
    pub fn origin_note(&self) -> String {
        #[derive(Serialize)]
        struct OriginNote<'a> {
            arch: Arch,
            origin: &'a BinaryOrigin,
            programs: BTreeMap<&'a str, Digest>,
        }
        let note = OriginNote {
            arch: self.arch,
            origin: &self.origin,
            programs: self
                .programs
                .iter()
                .map(|(name, body)| (*name, body.digest()))
                .collect(),
        };
        // Serialization cannot fail: there are only string-keyed maps and plain values.
        serde_json::to_string_pretty(&note).map_or_else(|error| error.to_string(), |t| t + "\n")
    }

    /// Returns a tree with the binaries in `dir` (0755) and the note at [`EtcdNote::PATH`], all
    /// owned by root and dated `epoch`.
    ///
    /// # Errors
    /// Returns [`PathError`] only if `dir` is too long, which does not happen in practice.
    pub fn layer_tree(&self, dir: &TreePath, epoch: Epoch) -> Result<Tree, PathError> {
        let mut tree = Tree::new();
        for (name, body) in &self.programs {
            let entry = Entry {
                meta: Meta::root(0o755, epoch),
                kind: Kind::File(body.clone()),
            };
            tree.put(dir.join(name)?, entry);
        }
        let meta = Meta::root(0o644, epoch);
        tree.put_file(TreePath::new(EtcdNote::PATH)?, meta, self.origin_note());
        Ok(tree)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elf::tests::program;

    fn origin() -> BinaryOrigin {
        BinaryOrigin::Release {
            version: EtcdVersion::new(3, 6, 16),
            archive: "etcd-v3.6.16-linux-arm64.tar.gz".to_owned(),
            sha256: Digest::of(b"archive"),
        }
    }

    fn programs(arch: Arch, is_static: bool) -> BTreeMap<String, Bytes> {
        PROGRAMS
            .into_iter()
            .map(|name| (name.to_owned(), program(arch, is_static).into()))
            .collect()
    }

    #[test]
    fn layer_contains_binaries_and_origin_note() {
        let binaries =
            EtcdBinaries::new(Arch::Arm64, programs(Arch::Arm64, true), origin()).unwrap();
        let dir = TreePath::new("usr/local/bin").unwrap();
        let tree = binaries.layer_tree(&dir, Epoch::from_u32(7)).unwrap();
        for name in PROGRAMS {
            let entry = tree.at(&format!("usr/local/bin/{name}")).unwrap();
            assert_eq!(entry.meta, Meta::root(0o755, Epoch::from_u32(7)));
        }
        let noted: EtcdNote = serde_json::from_slice(tree.file(EtcdNote::PATH).unwrap()).unwrap();
        assert_eq!(noted.upstream_version(), Some(EtcdVersion::new(3, 6, 16)));
        let note: serde_json::Value =
            serde_json::from_slice(tree.file(EtcdNote::PATH).unwrap()).unwrap();
        assert_eq!(note["origin"]["source"], "release");
        assert_eq!(note["origin"]["version"], "3.6.16");
        let digest = Digest::of(&program(Arch::Arm64, true)).to_string();
        assert_eq!(note["programs"]["etcdutl"], digest.as_str());
    }

    #[test]
    fn rejects_invalid_missing_and_dynamic_binaries() {
        let new = |arch, programs| {
            EtcdBinaries::new(arch, programs, origin())
                .map(|_| ())
                .unwrap_err()
        };
        let (expected, found, program) = (Arch::Armhf, Arch::Arm64, "etcd");
        let wrong = BinariesError::Arch {
            program,
            expected,
            found,
        };
        assert_eq!(new(expected, programs(found, true)), wrong);
        let dynamic = programs(found, false);
        assert_eq!(new(found, dynamic.clone()), BinariesError::Dynamic("etcd"));
        let mut two = programs(found, true);
        two.remove("etcdutl");
        assert_eq!(new(found, two.clone()), BinariesError::Missing("etcdutl"));
        two.insert("etcdutl".to_owned(), Bytes::from_static(b"#!/bin/sh"));
        let source = ElfError::NoElf;
        assert_eq!(
            new(found, two),
            BinariesError::Elf {
                program: "etcdutl",
                source
            }
        );

        let debian = BinaryOrigin::Debian {
            packages: BTreeMap::new(),
        };
        assert!(EtcdBinaries::new(found, dynamic, debian).is_ok());
    }
}
