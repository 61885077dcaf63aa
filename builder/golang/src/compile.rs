//! Runs the pinned compiler on the locked modules in a sandbox.

use crate::bundle::BundleFile;
use crate::compiler::{BuildFailure, CompiledProgram, Compiler, CompilerSetup, Reuse};
use crate::error::Setting;
use crate::host::write_main_module;
use crate::local::LocalModule;
use crate::lock::GoLock;
use crate::packages::{Packages, check_command, needs_cgo};
use crate::sandbox::{Confinement, Namespaces};
use imgbuild_base::{AnyError, Arch, Events, Failure};
use std::path::Path;

/// Maximum number of lines of compiler output in an error.
const MAX_ERROR_LINES: usize = 20;

/// Inputs of a compilation. The same lock, architecture and values produce identical binaries on
/// any host.
#[derive(Clone, Debug)]
pub struct CompileRequest<'a> {
    /// The pins for the toolchain and the modules, and the build targets.
    pub lock: &'a GoLock,
    /// The main module, instead of the lock's `go.mod`.
    pub local: Option<&'a LocalModule>,
    /// The toolchain bundle for this host.
    pub toolchain: &'a Path,
    /// Any bundle of the locked modules. `go` verifies each one against the lock's `go.sum`.
    pub modules: &'a BundleFile,
    pub arch: Arch,
    /// String variables to set at link time (`-X`), as `package.name` and value.
    pub values: &'a [(String, String)],
    /// Additional flags for `go build`.
    pub flags: &'a [&'a str],
    /// An existing directory for temporary files: about 1 GiB for a program of etcd's size.
    pub scratch: &'a Path,
    pub reuse: Reuse,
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
///
/// # Errors
/// Fails with a [`ProgramError`](crate::ProgramError) if the program or its settings are at fault.
pub fn compile(request: &CompileRequest<'_>, events: &Events) -> Result<Compiled, AnyError> {
    let mut compiler = Compiler::set_up(&CompilerSetup {
        toolchain: (&request.lock.toolchain, request.toolchain),
        modules: request.modules,
        arch: request.arch,
        scratch: request.scratch,
        reuse: request.reuse,
        namespaces: request.namespaces,
    })?;
    let programs = build_all(&mut compiler, request, events);
    let confinement = compiler.confinement();
    // Keep the compiled packages after a failure too.
    let closed = compiler.close();
    let programs = programs?;
    closed?;
    match confinement {
        Some(confinement) if !programs.is_empty() => Ok(Compiled {
            programs,
            confinement,
        }),
        _ => Err(Failure::Other.error("the lock lists no program to build: lock the recipe again")),
    }
}

fn build_all(
    compiler: &mut Compiler,
    request: &CompileRequest<'_>,
    events: &Events,
) -> Result<Vec<CompiledProgram>, AnyError> {
    let lock = request.lock;
    let dir = write_sources(compiler, request)?;
    let tags = format!("-tags={}", lock.tags.join(","));
    let mut common = vec!["-mod=readonly", "-trimpath", "-buildvcs=false"];
    if !lock.tags.is_empty() {
        common.push(&tags);
    }
    let mut arguments = [&common[..], &["-deps"]].concat();
    arguments.extend(lock.programs.values().map(String::as_str));
    let check =
        |compiler: &mut Compiler| check_packages(compiler, request, &dir, &arguments, events);
    // `go build` loads all packages again, so after an edit they are only listed to explain a
    // failure. The linker ignores a wrong variable, so those always need the check.
    let count = match compiler.last_package_count() {
        Some(count) if request.local.is_some() && request.values.is_empty() => count,
        _ => check(compiler)?,
    };

    let linker_flags = linker_flags(request.values)?;
    let flags = [&common[..], request.flags, &["-ldflags", &linker_flags]].concat();
    compiler.start_progress(count, events);
    let mut programs = Vec::new();
    for (name, package) in &lock.programs {
        if !programs.is_empty() {
            // An interrupted run can continue from here.
            compiler.save()?;
        }
        match compiler.try_build(name, &dir, package, &flags, events)? {
            Ok(program) => {
                // For a package other than `main`, `go build` writes an archive.
                if !program.bytes.starts_with(b"\x7fELF") {
                    check(compiler)?;
                }
                programs.push(program);
            }
            Err(failure) => {
                if !failure.is_out_of_resources() {
                    check(compiler)?;
                }
                let cgo = compiler.list_with_cgo(&dir, &arguments, events);
                return Err(explain_failure(
                    request,
                    name,
                    failure,
                    &cgo.unwrap_or_default(),
                ));
            }
        }
    }
    compiler.finish_progress();
    Ok(programs)
}

/// Checks the packages that `arguments` select and the variables to set. Returns the number of
/// packages to compile.
fn check_packages(
    compiler: &mut Compiler,
    request: &CompileRequest<'_>,
    dir: &str,
    arguments: &[&str],
    events: &Events,
) -> Result<usize, AnyError> {
    let packages = compiler.list_packages(dir, arguments, events)?;
    packages.check(
        &request.lock.programs,
        || compiler.list_with_cgo(dir, arguments, events),
        |message| rewrite_positions(request, message),
    )?;
    for (name, _) in request.values {
        crate::variables::check_variable(&packages, name, events)?;
    }
    // `unsafe` is never compiled.
    let compiled = packages.0.iter().filter(|one| one.import_path != "unsafe");
    let count = compiled.count();
    compiler.record_package_count(count)?;
    Ok(count)
}

/// Writes the main module, and returns its directory for [`Compiler::build`].
fn write_sources(compiler: &Compiler, request: &CompileRequest<'_>) -> Result<String, AnyError> {
    let root = compiler.create_dir("main")?;
    let Some(module) = request.local else {
        write_main_module(request.lock, &root)?;
        return Ok("main".to_owned());
    };
    let inside = module.copy_into(&root)?;
    for (name, package) in &request.lock.programs {
        let command = package.trim_prefix("./");
        check_command(&root.join(&inside), name, command)?;
    }
    Ok(format!("main/{}", inside.display()))
}

fn rewrite_positions(request: &CompileRequest<'_>, message: &str) -> String {
    match request.local {
        Some(module) => module.rewrite_positions(message),
        None => message.to_owned(),
    }
}

/// Finds the setting that caused a failed build. `cgo` has the packages as they are with cgo.
fn explain_failure(
    request: &CompileRequest<'_>,
    name: &str,
    failure: BuildFailure,
    cgo: &Packages,
) -> AnyError {
    if failure.is_out_of_resources() {
        return failure.into_error(name, request.arch);
    }
    let output = &failure.output;
    if let Some(package) = cgo.providing_with_cgo(output) {
        return needs_cgo(&package.import_path);
    }
    let mut variables = request.values.iter().map(|(variable, _)| variable);
    if let Some(variable) =
        variables.find(|one| output.contains(&format!("{one}: cannot set with -X")))
    {
        return Setting::Variable(variable.clone()).error(
            format!("{variable} is not a string"),
            "only variables of type `string` can be set",
        );
    }
    let lines = output.lines().filter(|line| !line.starts_with("# "));
    let lines: Vec<&str> = lines.take(MAX_ERROR_LINES).collect();
    let hint = match request.local {
        Some(_) => "correct the source, and build again",
        None => "check that this version supports the architecture, and whether it needs `tags`",
    };
    let (arch, output) = (request.arch, rewrite_positions(request, &lines.join("\n")));
    Setting::Source.error(
        format!("{name} does not compile for {arch}:\n{output}"),
        hint,
    )
}

/// `go` splits these flags at spaces outside quotes, and has no escapes (`cmd/internal/quoted`).
fn linker_flags(values: &[(String, String)]) -> Result<String, AnyError> {
    let mut flags = "-s -w -buildid=".to_owned();
    for (name, value) in values {
        let Some(quote) = ['\'', '"']
            .into_iter()
            .find(|&quote| !value.contains(quote))
        else {
            return Err(Setting::Variable(name.clone()).error(
                format!("the value of {name} contains both kinds of quotes"),
                "use only one kind",
            ));
        };
        flags += &format!(" -X {quote}{name}={value}{quote}");
    }
    Ok(flags)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_linker_values() {
        let flags = |text: &str| linker_flags(&[("a/b.C".to_owned(), text.to_owned())]).ok();
        assert_eq!(flags("x y").unwrap(), "-s -w -buildid= -X 'a/b.C=x y'");
        assert_eq!(flags("x'").unwrap(), "-s -w -buildid= -X \"a/b.C=x'\"");
        assert_eq!(flags("'\""), None);
    }
}
