//! Compiles a Go program.

use super::content_layer::{LayerSource, MTIME};
use super::go::{FetchModules, FetchToolchain, bundle_file};
use crate::graph::{Facts, Kind, ResultStorage, Step, StepHandle};
use crate::realise::StepError;
use crate::realise::realisation::{Products, Realisation, StoredStep};
use imgbuild_base::{AnyError, Arch, Body, Digest, Entry, Kind as EntryKind, Meta, Tree, TreePath};
use imgbuild_golang::sandbox::Namespaces;
use imgbuild_golang::{CompileRequest, GoLock, LocalModule, ProgramError, Reuse, Setting, compile};
use imgbuild_recipe::ArtifactProblem;
use imgbuild_recipe::resolved::ArtifactPlace;
use imgbuild_recipe::values::ArtifactName;
use imgbuild_store::{StepKey, StepKind, VerifiedObject};
use std::sync::Arc;

/// The linker drops debug information anyway, so the compiler need not spend time on it.
const FLAGS: &[&str] = &["-gcflags=all=-dwarf=false"];

/// Kind of the store's workspaces with compiled packages.
const WORKSPACE: StepKind = StepKind::known("go-build");

/// Compiles a program's commands. Each binary is stored under its name.
#[derive(Debug)]
pub struct CompileProgram {
    /// For errors only.
    pub name: ArtifactName,
    /// Selects the workspace, which does not affect the result.
    pub module: String,
    pub toolchain: StepHandle<FetchToolchain>,
    pub modules: StepHandle<FetchModules>,
    /// The pins, with the commands and tags to build.
    pub lock: GoLock,
    pub local: Option<Arc<LocalModule>>,
    /// Link-time variables and their values.
    pub values: Vec<(String, String)>,
    pub arch: Arch,
}

impl Step for CompileProgram {
    const KIND: Kind = Kind {
        name: "go-program",
        version: 1,
        doing: ("compiling Go programs", "compiling {}"),
        kept: ResultStorage::Store,
        is_shared: true,
    };

    fn describe(&self, facts: &mut Facts) {
        let lock = &self.lock;
        let pair = |name: &String, value: &String| format!("{name}={value}");
        facts
            .text("arch", self.arch)
            .inputs("toolchain", [self.toolchain.input()])
            .inputs("modules", [self.modules.input()])
            .list(
                "commands",
                lock.programs.iter().map(|(name, path)| pair(name, path)),
            )
            .list("tags", &lock.tags)
            .list(
                "set",
                self.values.iter().map(|(name, value)| pair(name, value)),
            )
            .list("flags", FLAGS)
            .digest("go.mod", Digest::of(lock.go_mod.as_bytes()))
            .digest("go.sum", Digest::of(lock.go_sum.to_string().as_bytes()));
        if let Some(local) = &self.local {
            facts.digest("source", local.digest());
        }
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.result(step).map(drop)
    }
}

impl StoredStep for CompileProgram {
    /// The bundles of the modules and of the toolchain.
    type Inputs = (VerifiedObject, VerifiedObject);

    fn inputs(&self, run: &Realisation) -> Result<Self::Inputs, StepError> {
        Ok((run.go_modules(&self.modules)?, run.file(&self.toolchain)?))
    }

    fn make(
        &self,
        (modules, toolchain): Self::Inputs,
        run: &Realisation,
    ) -> Result<Products, StepError> {
        let identity = format!("{} {}", self.module, self.arch);
        let key = StepKey::new(WORKSPACE, Digest::of(identity.as_bytes()));
        let what = format!("compiling {}", self.module);
        let workspace = run.store().workspace(&key, &what)?;
        let request = CompileRequest {
            lock: &self.lock,
            local: self.local.as_deref(),
            toolchain: toolchain.path(),
            modules: &bundle_file(&modules),
            arch: self.arch,
            values: &self.values,
            flags: FLAGS,
            scratch: workspace.path(),
            reuse: Reuse::Verified,
            namespaces: Namespaces::Try,
        };
        let compiled = compile(&request, &run.events).map_err(|error| {
            mistake(&self.name, &error).map_or_else(|| StepError::compiling(error), StepError::from)
        })?;
        // `put` gives up this step's slot, which a step that waits for the workspace could take.
        drop(workspace);
        let mut products = Products::default();
        for program in compiled.programs {
            products = products.object(&program.name, &run.put(&[&program.bytes])?);
        }
        Ok(products)
    }
}

/// Returns the recipe's part in an error of the program `name`, if it has one.
pub(crate) fn mistake(name: &ArtifactName, error: &AnyError) -> Option<ArtifactProblem> {
    let error = error.downcast_ref::<ProgramError>()?.clone();
    Some(ArtifactProblem {
        artifact: name.clone(),
        place: match error.setting {
            Setting::Source => ArtifactPlace::Source,
            Setting::Command(name) => ArtifactPlace::Command(name),
            Setting::Variable(name) => ArtifactPlace::Variable(name),
            Setting::Replace(pattern) => ArtifactPlace::Replacement(pattern),
            Setting::Toolchain => ArtifactPlace::Toolchain,
        },
        problem: error.problem,
        instead: error.hint,
    })
}

impl Realisation {
    /// Reads one of a program's binaries.
    pub(crate) fn binary(
        &self,
        step: &StepHandle<CompileProgram>,
        name: &str,
    ) -> Result<Body, StepError> {
        let object = self.object(step, name)?;
        Ok(Body::known(object.bytes().clone(), object.digest()))
    }
}

/// A program's binaries in a directory.
#[derive(Debug)]
pub(crate) struct InstalledProgram {
    pub(crate) program: StepHandle<CompileProgram>,
    pub(crate) bin_dir: TreePath,
}

impl InstalledProgram {
    fn tree(&self, binary: impl Fn(&str) -> Result<Body, StepError>) -> Result<Tree, StepError> {
        let mut tree = Tree::new();
        for name in self.program.work().lock.programs.keys() {
            let entry = Entry {
                meta: Meta::root(0o755, MTIME),
                kind: EntryKind::File(binary(name)?),
            };
            tree.put(self.bin_dir.join(name)?, entry);
        }
        Ok(tree)
    }
}

impl LayerSource for InstalledProgram {
    fn describe(&self, facts: &mut Facts) {
        facts
            .inputs("program", [self.program.input()])
            .text("bin-dir", &self.bin_dir);
    }

    fn files(&self, run: &Realisation) -> Result<Tree, StepError> {
        self.tree(|name| run.binary(&self.program, name))
    }

    fn preview(&self, _: &Realisation) -> Result<Tree, StepError> {
        self.tree(|_| Ok(Body::new("")))
    }
}
