//! Rebuilds etcd the way upstream does and compares the result with the release.
//!
//! Upstream's `scripts/build-binary.sh` and `scripts/build_lib.sh` run `go build .` in each
//! binary's directory of a repository clone, with `-trimpath -installsuffix=cgo`, `CGO_ENABLED=0`
//! and linker flags that strip symbols and set the short commit hash. The remaining inputs are
//! recorded in upstream's binaries ([`BuildInfo`]): the Go version, the stamped commit and the
//! modules. [`UpstreamBuild`] reads them and reports where a local build differs.

mod git_sha;
mod place;

pub use place::FirstDifference;

use crate::binaries::EtcdBinaries;
use imgbuild_base::{Digest, EtcdVersion};
use imgbuild_golang::repository::{Commit, CommitError, MainModule};
use imgbuild_golang::{
    BuildDifference, BuildInfo, BuildInfoError, CompiledProgram, GoVersion, GoVersionError,
};
use std::collections::BTreeMap;

/// The main modules in upstream's repository.
pub const MAIN_MODULES: [MainModule; 3] = [
    MainModule {
        name: "etcd",
        path: "go.etcd.io/etcd/server/v3",
        dir: "server",
    },
    MainModule {
        name: "etcdctl",
        path: "go.etcd.io/etcd/etcdctl/v3",
        dir: "etcdctl",
    },
    MainModule {
        name: "etcdutl",
        path: "go.etcd.io/etcd/etcdutl/v3",
        dir: "etcdutl",
    },
];

/// The root module of upstream's repository, which no proxy serves.
const ROOT_MODULE: &str = "go.etcd.io/etcd/v3";
/// Path prefix shared by all modules in the repository.
const MODULE_PREFIX: &str = "go.etcd.io/etcd/";
/// The variable that holds the short commit hash.
const GIT_SHA: &str = "go.etcd.io/etcd/api/v3/version.GitSHA";
/// The version of a module that is built from a directory.
const DEVEL: &str = "(devel)";

/// The settings that upstream built its binaries with.
#[derive(Clone, Debug)]
pub struct UpstreamBuild {
    infos: BTreeMap<&'static str, BuildInfo>,
    pub go: GoVersion,
    /// The commit stamped into the binaries, if any.
    pub commit: Option<Commit>,
    /// The short hash that `etcd --version` prints, or `None` if it could not be determined.
    pub git_sha: Option<String>,
}

/// Failure to read the build settings from upstream's binaries.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UpstreamError {
    #[error("upstream's {program} contains no build information")]
    BuildInfo {
        program: &'static str,
        #[source]
        source: BuildInfoError,
    },
    #[error("upstream's etcd was built with an unreleased Go version")]
    Go(#[from] GoVersionError),
    #[error("upstream's etcd contains an invalid commit hash")]
    Commit(#[from] CommitError),
}

/// Comparison of an upstream binary with its local rebuild.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BinaryComparison {
    pub name: &'static str,
    /// SHA-256 of the upstream binary.
    pub upstream: Digest,
    /// SHA-256 of the local build.
    pub here: Digest,
    /// The first difference, or `None` if the binaries are identical.
    pub place: Option<FirstDifference>,
    /// Differences in the recorded build settings, with upstream's value first.
    pub differences: Vec<BuildDifference>,
}

impl UpstreamBuild {
    /// Reads the build settings from the binaries of a release.
    pub fn of(binaries: &EtcdBinaries) -> Result<Self, UpstreamError> {
        let mut infos = BTreeMap::new();
        let mut bytes = BTreeMap::new();
        for (program, content) in binaries.iter() {
            let info = BuildInfo::of(content)
                .map_err(|source| UpstreamError::BuildInfo { program, source })?;
            infos.insert(program, info);
            bytes.insert(program, content);
        }
        // Unpacking already checked that all three binaries are present.
        let etcd = infos.get("etcd").cloned().unwrap_or_default();
        let go = etcd.go.trim_prefix("go").parse()?;
        let tags = MAIN_MODULES.iter().filter_map(|module| {
            let version = &infos.get(module.name)?.main.version;
            let released = version.trim_suffix("+dirty");
            let number: EtcdVersion = released.strip_prefix('v')?.parse().ok()?;
            Some(format!("{}/{}", module.dir, number.tag()))
        });
        let commit = Commit::of(&etcd, tags.collect())?;
        let content = |name: &str| bytes.get(name).map_or(&[][..], |content| content);
        let git_sha = git_sha::find(
            content("etcd"),
            content("etcdutl"),
            commit.as_ref().map(Commit::revision),
        );
        Ok(Self {
            infos,
            go,
            commit,
            git_sha,
        })
    }

    /// Returns the `go build` flags exactly as upstream's scripts pass them. The spelling matters,
    /// because linker flags are part of the build ID.
    pub fn flags(&self) -> Vec<String> {
        let mut linker = "-ldflags=-s -w".to_owned();
        if let Some(sha) = &self.git_sha {
            linker += &format!(" -X={GIT_SHA}={sha}");
        }
        vec![
            "-trimpath".to_owned(),
            "-installsuffix=cgo".to_owned(),
            linker,
        ]
    }

    /// Returns the repository's root module, if go used it to derive the versions of the binaries'
    /// main modules.
    pub fn root_module(&self) -> Option<&'static str> {
        let versions = self.infos.values().map(|info| info.main.version.as_str());
        let found = |version: &str| !version.is_empty() && version != DEVEL;
        versions.into_iter().any(found).then_some(ROOT_MODULE)
    }

    /// Lists the aspects of upstream's build that cannot be reproduced here.
    pub fn limitations(&self) -> Vec<String> {
        let mut limits = Vec::new();
        if self.git_sha.is_none() {
            limits.push(
                "the short commit hash could not be read from upstream's etcd, so it was not set"
                    .to_owned(),
            );
        }
        let workspace = self
            .infos
            .values()
            .flat_map(|info| info.modules.values())
            .into_iter()
            .any(|one| {
                one.module.path.starts_with(MODULE_PREFIX)
                    && one.module.version == DEVEL
                    && one.replaced.is_none()
            });
        if workspace {
            limits.push(
                "upstream used a Go workspace (go.work), which module proxies do not serve: each \
                 program was built with its own go.mod instead"
                    .to_owned(),
            );
        }
        limits
    }

    /// Compares locally built binaries with upstream's.
    ///
    /// # Errors
    /// Returns [`UpstreamError::BuildInfo`] only in theory, since go embeds build information in
    /// every binary.
    pub fn compare(
        &self,
        upstream: &EtcdBinaries,
        here: &[CompiledProgram],
    ) -> Result<Vec<BinaryComparison>, UpstreamError> {
        let mut compared = Vec::new();
        for (name, content) in upstream.iter() {
            let Some(own) = here.iter().find(|program| program.name == name) else {
                continue;
            };
            let info = BuildInfo::of(&own.bytes).map_err(|source| UpstreamError::BuildInfo {
                program: name,
                source,
            })?;
            let theirs = self.infos.get(name).cloned().unwrap_or_default();
            compared.push(BinaryComparison {
                name,
                upstream: Digest::of(content),
                here: Digest::of(&own.bytes),
                place: place::find_first_difference(content, &own.bytes),
                differences: theirs.differences(&info),
            });
        }
        Ok(compared)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn main_modules_match_the_binary_list() {
        assert_eq!(MAIN_MODULES.map(|module| module.name), crate::PROGRAMS);
    }

    #[test]
    fn flags_and_limits_follow_the_upstream_build() {
        let mut upstream = UpstreamBuild {
            infos: BTreeMap::new(),
            go: GoVersion::new(1, 26, 10),
            commit: None,
            git_sha: Some("b342331".to_owned()),
        };
        let linker = format!("-ldflags=-s -w -X={GIT_SHA}=b342331");
        assert_eq!(
            upstream.flags(),
            ["-trimpath", "-installsuffix=cgo", &linker]
        );
        assert_eq!(
            (upstream.root_module(), upstream.limitations().len()),
            (None, 0)
        );

        let mut info = BuildInfo::default();
        info.main.version = "v3.6.16".to_owned();
        let mut own = imgbuild_golang::ModuleDependency::default();
        own.module.path = "go.etcd.io/etcd/api/v3".to_owned();
        own.module.version = DEVEL.to_owned();
        info.modules.insert(own.module.path.clone(), own);
        upstream.infos.insert("etcd", info);
        upstream.git_sha = None;
        assert_eq!(upstream.flags()[2], "-ldflags=-s -w");
        assert_eq!(
            (upstream.root_module(), upstream.limitations().len()),
            (Some(ROOT_MODULE), 2)
        );
    }
}
