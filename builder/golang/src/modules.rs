//! Packs the modules of a build into a [`bundle`](crate::bundle). Their `go.mod` files and archives
//! use the module proxy layout (`<path>/@v/<version>.mod`, `.zip`), and each is verified against
//! the lock's `go.sum` before it is added.
//!
//! `go.sum` covers the names and contents of a module's files, but not their order or compression
//! in the archive. Those vary between proxies and Go versions, so the bundle's digest varies too.

use crate::bundle::{BundleFile, write_atomically};
use crate::dirhash::H1;
use crate::download_progress::{download_cache_dir, with_download_progress};
use crate::gosum::{GoSum, ModuleHash};
use crate::host::{HostGo, run_download, write_main_module};
use crate::lock::GoLock;
use imgbuild_base::{AnyError, Events, Failure};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// Downloads the locked modules and writes the bundle to `out`, reporting progress to `events`.
/// `go` is the pinned binary with the user's settings (see [`HostGo::with_binary`]). `scratch` is
/// an existing directory, which may have the downloads of an interrupted call with the same lock.
///
/// # Errors
/// Fails without creating `out` if a module's hash does not match.
pub fn acquire(
    lock: &GoLock,
    go: &HostGo,
    scratch: &Path,
    out: &Path,
    events: &Events,
) -> Result<BundleFile, AnyError> {
    let packages: Vec<&str> = lock.programs.values().map(String::as_str).collect();
    let total = Some(lock.modules().count() as u64);
    with_download_progress(events, "downloading Go modules", total, scratch, || {
        if lock.go_mod.is_empty() {
            return download_listed(&lock.go_sum, go, scratch);
        }
        let source = scratch.join("main");
        write_main_module(lock, &source)?;
        go.download_dependencies(scratch, &source, &lock.tags, &packages)
    })?;
    write_verified_bundle(&download_cache_dir(scratch), &lock.go_sum, out)
}

/// Downloads the files in `sum` without a main module.
fn download_listed(sum: &GoSum, go: &HostGo, home: &Path) -> Result<(), AnyError> {
    let commands: [(bool, &[&str]); 2] =
        [(false, &["mod", "download"]), (true, &["list", "-m", "-e"])];
    for (go_mod, arguments) in commands {
        let modules: Vec<String> = sum
            .iter()
            .filter(|(module, _)| module.go_mod == go_mod)
            .map(|(module, _)| format!("{}@{}", module.path, module.version))
            .collect();
        if !modules.is_empty() {
            let mut command = go.command(home, home, "");
            // `write_verified_bundle` checks the files against the lock instead.
            command.env("GOSUMDB", "off").args(arguments).args(modules);
            run_download(&mut command, home, &arguments.join(" "))?;
        }
    }
    Ok(())
}

/// Verifies every file listed in `sum` and writes them to a bundle.
pub(crate) fn write_verified_bundle(
    cache: &Path,
    sum: &GoSum,
    out: &Path,
) -> Result<BundleFile, AnyError> {
    let mut files = BTreeMap::new();
    for (module, expected) in sum.iter() {
        let name = file_name(module);
        let path = cache.join(&name);
        if !path.is_file() {
            return Err(Failure::Fetch.error(format!(
                "go did not download {module}, which the lock lists: lock the recipe again"
            )));
        }
        let bytes = fs_err::read(path)?;
        let found = if module.go_mod {
            H1::of_go_mod(&bytes)
        } else {
            H1::of_zip(io::Cursor::new(&bytes))
                .map_err(|error| error.while_doing(module.to_string()))?
        };
        if found != expected {
            return Err(Failure::Verify.error(format!(
                "{module} has hash {found}, but the lock has {expected}: do not use this proxy"
            )));
        }
        files.insert(name, bytes);
    }
    let digest = write_atomically(out, None, |writer| {
        files
            .iter()
            .try_for_each(|(name, bytes)| writer.add(name, false, bytes))
    })?;
    Ok(BundleFile {
        path: out.to_owned(),
        digest,
    })
}

/// Returns the path of a module file on a proxy. Uppercase letters are escaped as `!` plus the
/// lowercase letter (Go modules reference, "Module cache").
pub(crate) fn file_name(module: &ModuleHash) -> String {
    let escape = |text: &str| {
        let mut escaped = String::with_capacity(text.len());
        for letter in text.chars() {
            if letter.is_ascii_uppercase() {
                escaped.push('!');
            }
            escaped.push(letter.to_ascii_lowercase());
        }
        escaped
    };
    let kind = if module.go_mod { "mod" } else { "zip" };
    let (path, version) = (escape(&module.path), escape(&module.version));
    format!("{path}/@v/{version}.{kind}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dirhash::tests::zip_of;

    fn cache_with(module: &ModuleHash, bytes: &[u8]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(file_name(module));
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(path, bytes).unwrap();
        dir
    }

    #[test]
    fn bundles_only_modules_that_match_go_sum() {
        let module = ModuleHash {
            path: "example.org/VividCortex/ewma".to_owned(),
            version: "v1.2.0".to_owned(),
            go_mod: false,
        };
        let name = "example.org/!vivid!cortex/ewma/@v/v1.2.0.zip";
        assert_eq!(file_name(&module), name);
        let bytes = zip_of(&[("example.org/VividCortex/ewma@v1.2.0/a.go", b"package a")]);
        let hash = H1::of_zip(io::Cursor::new(&bytes)).unwrap();
        let sum: GoSum = format!("{module} {hash}").parse().unwrap();

        let dir = cache_with(&module, &bytes);
        let out = dir.path().join("out.tar");
        write_verified_bundle(dir.path(), &sum, &out).unwrap();
        assert!(out.exists());

        let other = zip_of(&[("example.org/VividCortex/ewma@v1.2.0/a.go", b"package b")]);
        let dir = cache_with(&module, &other);
        let out = dir.path().join("out.tar");
        let error = write_verified_bundle(dir.path(), &sum, &out).unwrap_err();
        assert!(error.to_string().contains("has hash"), "{error}");
        assert!(!out.exists());

        let empty = tempfile::tempdir().unwrap();
        let error = write_verified_bundle(empty.path(), &sum, &out).unwrap_err();
        assert!(error.to_string().contains("did not download"), "{error}");
    }
}
