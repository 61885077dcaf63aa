//! The environment of a `go` command that downloads.
//!
//! git, its credential helpers and `GOAUTH` commands may read any variable, so most are inherited.
//! They cannot change what is built, since modules are verified by their checksums.

use std::ffi::OsString;

/// The C toolchain, which `go` examines even if it compiles nothing.
const C_TOOLCHAIN: [&str; 6] = ["AR", "CC", "CXX", "FC", "GCCGO", "PKG_CONFIG"];

/// Variables that select a repository or its layout. git sets them for its hooks, and they would
/// redirect the commands that `go` runs in its own repositories.
const GIT_REPOSITORY: [&str; 16] = [
    "GIT_ALTERNATE_OBJECT_DIRECTORIES",
    "GIT_COMMON_DIR",
    "GIT_CONFIG",
    "GIT_DEFAULT_HASH",
    "GIT_DIR",
    "GIT_GRAFT_FILE",
    "GIT_IMPLICIT_WORK_TREE",
    "GIT_INDEX_FILE",
    "GIT_NAMESPACE",
    "GIT_NO_REPLACE_OBJECTS",
    "GIT_OBJECT_DIRECTORY",
    "GIT_PREFIX",
    "GIT_QUARANTINE_PATH",
    "GIT_REPLACE_REF_BASE",
    "GIT_SHALLOW_FILE",
    "GIT_WORK_TREE",
];

pub(crate) fn inherited_variables() -> impl Iterator<Item = (OsString, OsString)> {
    std::env::vars_os().filter(|(name, _)| is_inherited(&name.to_string_lossy()))
}

fn is_inherited(name: &str) -> bool {
    // Unlike GOOGLE_APPLICATION_CREDENTIALS, Go's own names are a single word.
    let is_go = name.starts_with("GO") && !name.contains('_');
    // imgbuild's variables include passphrases.
    let prefixes = ["GO_EXTLINK_", "CGO_", "IMGBUILD_"];
    !is_go
        && !prefixes.iter().any(|prefix| name.starts_with(prefix))
        && !C_TOOLCHAIN.contains(&name)
        && !GIT_REPOSITORY.contains(&name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_inherited_but_build_settings_are_not() {
        for name in [
            "GIT_CONFIG_KEY_0",
            "GH_TOKEN",
            "GOOGLE_APPLICATION_CREDENTIALS",
        ] {
            assert!(is_inherited(name), "{name}");
        }
        for name in [
            "GOROOT",
            "GOAMD64",
            "CGO_CFLAGS",
            "GIT_DIR",
            "IMGBUILD_SIGN_PASSPHRASE",
        ] {
            assert!(!is_inherited(name), "{name}");
        }
    }
}
