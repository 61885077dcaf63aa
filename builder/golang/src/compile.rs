//! Runs the pinned compiler on the locked modules in a sandbox.

use crate::bundle::BundleFile;
use crate::compiler::{CompiledProgram, Compiler, CompilerSetup};
use crate::host::write_main_module;
use crate::lock::GoLock;
use crate::sandbox::{Confinement, Namespaces};
use imgbuild_base::{AnyError, Arch, Events, Failure};
use std::path::Path;

/// Inputs of a compilation. The same lock, architecture and values produce identical binaries on
/// any host.
#[derive(Clone, Debug)]
pub struct CompileRequest<'a> {
    /// The pins for the toolchain and the modules, and the build targets.
    pub lock: &'a GoLock,
    /// The toolchain bundle for this host.
    pub toolchain: &'a Path,
    /// Any bundle of the locked modules. `go` verifies each one against the lock's `go.sum`.
    pub modules: &'a BundleFile,
    pub arch: Arch,
    /// String variables to set at link time (`-X`), as `package.name` and value.
    pub values: &'a [(String, String)],
    /// An existing empty directory for up to 1 GiB of temporary files. The caller removes it.
    pub scratch: &'a Path,
    /// Whether to use namespaces. Always [`Namespaces::Try`] outside of tests.
    pub namespaces: Namespaces,
}

/// The compiled programs in lock order, and the confinement they were built under.
#[derive(Clone, PartialEq, Eq)]
pub struct Compiled {
    pub programs: Vec<CompiledProgram>,
    /// The compiler's level of confinement. Not part of the result's identity.
    pub confinement: Confinement,
}

/// Compiles every program in the lock.
pub fn compile(request: &CompileRequest<'_>, events: &Events) -> Result<Compiled, AnyError> {
    let lock = request.lock;
    let mut compiler = Compiler::set_up(&CompilerSetup {
        toolchain: (&lock.toolchain, request.toolchain),
        modules: request.modules,
        arch: request.arch,
        scratch: request.scratch,
        namespaces: request.namespaces,
    })?;
    write_main_module(lock, &compiler.dir("main")?)?;
    let flags = linker_flags(request.values)?;
    let flags = [
        "-mod=readonly",
        "-trimpath",
        "-buildvcs=false",
        "-ldflags",
        &flags,
    ];
    let packages: Vec<&str> = lock.programs.values().map(String::as_str).collect();
    compiler.start_progress("main", &packages, events)?;
    let programs = lock
        .programs
        .iter()
        .map(|(name, package)| compiler.build(name, "main", package, &flags, events))
        .collect::<Result<_, AnyError>>()?;
    compiler.finish_progress();
    let confinement = compiler.confinement().ok_or_else(|| {
        Failure::Other.error("the lock lists no program to build: lock the recipe again")
    })?;
    Ok(Compiled {
        programs,
        confinement,
    })
}

fn linker_flags(values: &[(String, String)]) -> Result<String, AnyError> {
    let mut flags = "-s -w -buildid=".to_owned();
    for (name, value) in values {
        let text = format!("{name}={value}");
        if text.contains(|letter: char| letter.is_whitespace() || matches!(letter, '"' | '\'')) {
            return Err(Failure::Other.error(format!(
                "{text:?} cannot be set at link time: expected no quotes, spaces or newlines"
            )));
        }
        flags += &format!(" -X {text}");
    }
    Ok(flags)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_linker_values_with_quotes_or_whitespace() {
        let value = |text: &str| [("a/b.C".to_owned(), text.to_owned())];
        assert_eq!(
            linker_flags(&value("x")).unwrap(),
            "-s -w -buildid= -X a/b.C=x"
        );
        for bad in ["x y", "'x'", "\"", "x\n"] {
            let error = linker_flags(&value(bad)).unwrap_err();
            assert!(error.to_string().contains("at link time"), "{error}");
        }
    }
}
