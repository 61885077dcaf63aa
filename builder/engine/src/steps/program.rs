//! Compiles a Go program.

use super::content_layer::{LayerSource, MTIME};
use super::go::{FetchModules, FetchToolchain, bundle_file};
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind};
use crate::realise::StepError;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use imgbuild_base::{AnyError, Arch, Body, Digest, Entry, Kind as EntryKind, Meta, Tree, TreePath};
use imgbuild_golang::sandbox::Namespaces;
use imgbuild_golang::{CompileRequest, GoLock, LocalModule, ProgramError, Reuse, Setting, compile};
use imgbuild_recipe::ArtifactProblem;
use imgbuild_recipe::resolved::ArtifactPlace;
use imgbuild_recipe::values::ArtifactName;
use imgbuild_store::{StepKey, VerifiedObject};
use std::sync::Arc;

/// The linker drops debug information anyway, so the compiler need not spend time on it.
const FLAGS: &[&str] = &["-gcflags=all=-dwarf=false"];

/// Kind of the store's workspaces with compiled packages.
const WORKSPACE: imgbuild_store::StepKind = imgbuild_store::StepKind::known("go-build");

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
    const KIND: StepKind = StepKind {
        name: "go-program",
        version: 1,
        doing: ("compiling Go programs", "compiling {}"),
        kept: ResultStorage::Store,
        is_shared: true,
    };

    fn describe(&self, facts: &mut StepFacts) {
        let lock = &self.lock;
        let pair = |name: &String, value: &String| format!("{name}={value}");
        facts
            .text("arch", self.arch)
            .inputs("toolchain", [self.toolchain.as_input()])
            .inputs("modules", [self.modules.as_input()])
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
        run.step_result(step).map(drop)
    }
}

impl StoredStep for CompileProgram {
    /// The bundles of the modules and of the toolchain.
    type Inputs = (VerifiedObject, VerifiedObject);

    fn inputs(&self, run: &Realisation) -> Result<Self::Inputs, StepError> {
        Ok((
            run.go_modules(&self.modules)?,
            run.pinned_file(&self.toolchain)?,
        ))
    }

    fn make(
        &self,
        (modules, toolchain): Self::Inputs,
        run: &Realisation,
    ) -> Result<StepProducts, StepError> {
        let identity = format!("{} {}", self.module, self.arch);
        let key = StepKey::new(WORKSPACE, Digest::of(identity.as_bytes()));
        let what = format!("compiling {}", self.module);
        let permit = run.slots.admit_compiler();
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
            to_artifact_problem(&self.name, &error)
                .map_or_else(|| StepError::from_compiler(error), StepError::from)
        })?;
        // `put` gives up this step's slot, which a step that waits for the workspace could take.
        drop((workspace, permit));
        let mut products = StepProducts::default();
        for program in compiled.programs {
            products = products.with_object(&program.name, &run.store_parts(&[&program.bytes])?);
        }
        Ok(products)
    }
}

/// Returns the recipe's part in an error of the program `name`, if it has one.
pub(crate) fn to_artifact_problem(
    name: &ArtifactName,
    error: &AnyError,
) -> Option<ArtifactProblem> {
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
    pub(crate) fn read_program_binary(
        &self,
        step: &StepHandle<CompileProgram>,
        name: &str,
    ) -> Result<Body, StepError> {
        let object = self.read_output(step, name)?;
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
    fn build_tree(
        &self,
        binary: impl Fn(&str) -> Result<Body, StepError>,
    ) -> Result<Tree, StepError> {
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
    fn describe(&self, facts: &mut StepFacts) {
        facts
            .inputs("program", [self.program.as_input()])
            .text("bin-dir", &self.bin_dir);
    }

    fn files(&self, run: &Realisation) -> Result<Tree, StepError> {
        self.build_tree(|name| run.read_program_binary(&self.program, name))
    }

    fn preview(&self, _: &Realisation) -> Result<Tree, StepError> {
        self.build_tree(|_| Ok(Body::new("")))
    }
}
