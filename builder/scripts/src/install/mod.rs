//! Fresh installation of packages, following dpkg (Debian Policy 6.5). For each package, this runs
//! the preinst, unpacks the files subject to diversions and overrides, installs the conffiles and
//! runs the postinst. Triggers are processed afterwards.

mod certificates;
mod leave_out;
mod maintainer_script;
mod on_node;
mod order;
mod problem;
mod script_call;
mod stand_ins;
mod unpack;

pub use certificates::update_certificates;
pub use on_node::NodePackage;
pub use problem::{Cause, Problem};

use crate::debconf::{Debconf, QuestionTemplateError};
use crate::debian::{booted, setup_units, sysusers};
use crate::dpkg::packages::{DpkgPackage, InstallStatus};
use crate::dpkg::triggers::{DeclaredTriggers, TriggersError};
use crate::omissions::Omission;
use crate::world::ScriptRules;
use crate::{InterpretError, Interpreter, Registry, World, debian, decode, utilities};
use imgbuild_base::tree::Collision;
use imgbuild_base::{AccountIds, Arch, Epoch, Tree};
use imgbuild_debian::control::Stanza;
use imgbuild_debian::deb::{ControlFile, UnpackedDeb};
use maintainer_script::units_to_enable;
use order::{InstallAction, OrderError, plan_installation};
use script_call::ScriptCall;
use std::collections::{BTreeMap, BTreeSet};
use unpack::Unpacker;

/// Triggers can activate each other. More rounds than this indicate a cycle.
const MAX_TRIGGER_ROUNDS: usize = 10_000;

/// The package that creates the initial accounts.
const ACCOUNTS: &str = "base-passwd";

/// The packages to install and the installation settings.
#[derive(Clone, Copy, Debug)]
pub struct InstallRequest<'a> {
    /// The unfiltered packages, so that scripts find every file they might need.
    pub packages: &'a [UnpackedDeb],
    pub arch: Arch,
    /// The current time as seen by scripts.
    pub now: Epoch,
    /// debconf answers, keyed by question name.
    pub answers: &'a BTreeMap<String, String>,
    /// Packages whose scripts the recipe skips.
    pub skip: &'a BTreeSet<String>,
    /// Packages whose scripts run on the node. The tree gets only their accounts and enabled units.
    pub on_node: &'a BTreeSet<String>,
    /// Packages that are not from Debian. Their scripts see a booted system.
    pub third_party: &'a BTreeSet<String>,
    /// Packages whose scripts may leave out commands if they would stop otherwise.
    pub extended: &'a BTreeSet<String>,
    /// sysusers.d(5) lines for accounts that are created before any package adds its own, so that
    /// their IDs do not depend on the package set.
    pub accounts: &'a str,
    /// The numbers of accounts with these names. No other account gets one of them.
    pub ids: &'a AccountIds,
}

#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    #[error(transparent)]
    Order(#[from] OrderError),
    #[error("package {package}: {source}")]
    Triggers {
        package: String,
        source: TriggersError,
    },
    #[error("the accounts that come before those of packages: {0}")]
    Accounts(String),
    #[error(
        "{0}\nThe node would skip this command, because the script runs it only while creating an \
         account, which the image already has. Replace `script = \"node\"` with \
         `script = \"partial\"`, and add the missing files with [[file]]"
    )]
    TiedToAccount(InterpretError),
    #[error("package {package}: {source}")]
    Templates {
        package: String,
        source: QuestionTemplateError,
    },
}

/// The outcome of an installation.
#[derive(Clone, Debug)]
pub struct Installed {
    pub tree: Tree,
    /// The steps that failed. Installation continues after a failure, so that all problems are
    /// reported at once.
    pub problems: Vec<Problem>,
    /// Answers that match no question, each with the questions that its package does have.
    pub unasked: BTreeMap<String, Vec<String>>,
    /// The packages of [`InstallRequest::extended`] that needed the extensions.
    pub extended: BTreeSet<String>,
    /// The packages of [`InstallRequest::on_node`], in the order in which dpkg configures them.
    pub on_node: Vec<NodePackage>,
}

/// Installs packages into an empty tree.
///
/// # Errors
/// Returns [`InstallError`] if the packages are inconsistent. Script failures are reported in
/// [`Installed::problems`] instead.
pub fn install(request: &InstallRequest<'_>) -> Result<Installed, InstallError> {
    // Leaving out commands takes copies of the tree, which would be too slow for every script.
    let mut extended = BTreeSet::new();
    loop {
        let installed = install_once(&InstallRequest {
            extended: &extended,
            ..*request
        })?;
        let problems = installed.problems.iter();
        let stopped = problems
            .filter(|it| matches!(it.cause, Cause::Stopped(InterpretError::Uninterpretable(_))));
        extended.extend(stopped.filter_map(|it| request.extended.get(&it.package).cloned()));
        if extended == installed.extended {
            return Ok(installed);
        }
    }
}

/// Installs the packages, with the extensions for all of [`InstallRequest::extended`].
fn install_once(request: &InstallRequest<'_>) -> Result<Installed, InstallError> {
    let stanzas: Vec<&Stanza> = request.packages.iter().map(UnpackedDeb::control).collect();
    let actions = plan_installation(&stanzas)?;
    let mut installation = Installation::new(request);
    installation.on_node = on_node::list_packages(&stanzas, &actions, request.on_node)?;
    stand_ins::create_placeholders(&mut installation.world, &stanzas);
    for action in actions {
        match action {
            InstallAction::Unpack(at) => installation.unpack(&request.packages[at])?,
            InstallAction::Configure(at) => installation.configure(&request.packages[at])?,
            InstallAction::ProcessTriggers => installation.process_triggers(request.packages)?,
        }
    }
    for package in &installation.on_node {
        on_node::restore_directories(&mut installation.world, &request.packages[package.index]);
    }
    let unasked = installation
        .world
        .state
        .debconf
        .find_unasked(request.answers.keys());
    booted::keep_started(&mut installation.world, |unit| {
        let mut debians = request.packages.iter();
        debians.any(|deb| {
            !request.third_party.contains(deb.name()) && deb.paths().any(|path| path == unit)
        })
    });
    stand_ins::remove_placeholders(&mut installation.world);
    unpack::remove_temporary_files(&mut installation.world);
    Ok(Installed {
        tree: installation.world.files.into_tree(),
        problems: installation.problems,
        unasked,
        extended: request.extended.clone(),
        on_node: installation.on_node,
    })
}

/// Adds the accounts in the sysusers.d(5) `lines` to an installed tree.
///
/// # Errors
/// Returns a message if `lines` or the tree's account files are invalid.
pub fn add_accounts(tree: Tree, now: Epoch, lines: &str, ids: AccountIds) -> Result<Tree, String> {
    // The architecture does not affect accounts.
    let mut world = World::new(tree, now, Arch::Amd64);
    world.state.pinned_ids = ids;
    sysusers::create_accounts(&mut world, lines)?;
    Ok(world.files.into_tree())
}

struct Installation<'a> {
    world: World,
    interpreter: Interpreter,
    request: InstallRequest<'a>,
    unpacker: Unpacker,
    problems: Vec<Problem>,
    on_node: Vec<NodePackage>,
}

impl<'a> Installation<'a> {
    fn new(request: &InstallRequest<'a>) -> Self {
        let mut registry = Registry::default();
        utilities::register(&mut registry);
        debian::register(&mut registry);
        let mut world = World::new(Tree::new(), request.now, request.arch);
        world.state.pinned_ids = request.ids.clone();
        world.state.debconf = Debconf::new(request.answers.clone());
        unpack::prepare_root(&mut world);
        Self {
            world,
            interpreter: Interpreter::new(registry),
            request: *request,
            unpacker: Unpacker::default(),
            problems: Vec::new(),
            on_node: Vec::new(),
        }
    }

    fn unpack(&mut self, deb: &UnpackedDeb) -> Result<(), InstallError> {
        let name = deb.name().to_owned();
        let declared = read_declared_triggers(deb)?;
        self.load_templates(deb)?;
        self.run_script(deb, ControlFile::Preinst, &["install"])?;
        let laid = self.unpacker.unpack_files(&mut self.world, deb);
        self.note_collisions(&name, laid);
        // apt configures recommended packages first, and Postfix enables TLS only if it finds the
        // key. Following that order here would renumber the users of existing locks.
        if name == "ssl-cert" {
            setup_units::put_snakeoil_placeholders(&mut self.world.files);
        }
        self.world.state.packages.add_unpacked(DpkgPackage {
            control: deb.control().clone(),
            progress: InstallStatus::Unpacked,
            paths: deb.paths().cloned().collect(),
            conffiles: unpack::conffile_sums(deb),
        });
        self.world
            .state
            .triggers
            .register_interests(&name, &declared);
        for trigger in &declared.activates {
            self.world.state.triggers.activate(trigger);
        }
        Ok(())
    }

    fn configure(&mut self, deb: &UnpackedDeb) -> Result<(), InstallError> {
        let name = deb.name().to_owned();
        let laid = self.unpacker.unpack_conffiles(&mut self.world, deb);
        self.note_collisions(&name, laid);
        self.run_script(deb, ControlFile::Config, &["configure", ""])?;
        self.run_script(deb, ControlFile::Postinst, &["configure", ""])?;
        if name == ACCOUNTS {
            let made = sysusers::create_accounts(&mut self.world, self.request.accounts);
            made.map_err(InstallError::Accounts)?;
        }
        self.world.state.packages.mark_installed(&name);
        self.world.state.triggers.mark_configured(&name);
        for trigger in read_declared_triggers(deb)?.activates {
            self.world.state.triggers.activate(&trigger);
        }
        Ok(())
    }

    fn note_collisions(&mut self, package: &str, collisions: Vec<(String, Collision)>) {
        let problems = collisions.into_iter().map(|(other, collision)| Problem {
            package: package.to_owned(),
            part: "files",
            cause: Cause::Overwrites { other, collision },
            disabled: BTreeSet::new(),
            left_out: Vec::new(),
        });
        self.problems.extend(problems);
    }

    fn process_triggers(&mut self, packages: &[UnpackedDeb]) -> Result<(), InstallError> {
        for _ in 0..MAX_TRIGGER_ROUNDS {
            let Some((package, triggers)) = self.world.state.triggers.pop_pending() else {
                break;
            };
            let mut on_node = self.on_node.iter_mut();
            if let Some(deferred) = on_node.find(|it| packages[it.index].name() == package) {
                deferred.triggers.extend(triggers);
            } else if let Some(deb) = packages.iter().find(|deb| deb.name() == package) {
                let triggers = triggers.join(" ");
                self.run_script(deb, ControlFile::Postinst, &["triggered", &triggers])?;
            }
        }
        Ok(())
    }

    fn load_templates(&mut self, deb: &UnpackedDeb) -> Result<(), InstallError> {
        let Some(bytes) = deb.control_file(ControlFile::Templates) else {
            return Ok(());
        };
        let loaded = self.world.state.debconf.load_templates(&decode(bytes));
        loaded.map_err(|source| InstallError::Templates {
            package: deb.name().to_owned(),
            source,
        })
    }

    /// Runs one of a package's maintainer scripts, if present.
    fn run_script(
        &mut self,
        deb: &UnpackedDeb,
        file: ControlFile,
        arguments: &[&str],
    ) -> Result<(), InstallError> {
        let name = deb.name();
        let Some(text) = deb.control_file(file) else {
            return Ok(());
        };
        if self.request.skip.contains(name) {
            return Ok(());
        }
        let is_on_node = self.request.on_node.contains(name);
        let call = ScriptCall {
            interpreter: &self.interpreter,
            deb,
            file,
            arguments,
            rules: if is_on_node || self.request.extended.contains(name) {
                ScriptRules::Extended
            } else {
                ScriptRules::Basic
            },
            is_third_party: self.request.third_party.contains(name),
        };
        if is_on_node {
            return on_node::prepare(&mut self.world, &call, text)
                .map_err(InstallError::TiedToAccount);
        }
        let (result, omissions) = call.run(&mut self.world, text);
        let mut problem = |cause| {
            let mut disabled = units_to_enable(&decode(text));
            disabled.retain(|unit| booted::can_enable(&mut self.world.files, unit));
            Problem {
                package: name.to_owned(),
                part: file.name(),
                cause,
                disabled,
                left_out: Vec::new(),
            }
        };
        let incomplete = omissions.first().map(|it| problem(it.error.clone().into()));
        let stopped = result.err().map(problem);
        if let Some(problem) = incomplete {
            self.note_omissions(deb, problem, omissions);
        }
        self.problems.extend(stopped);
        Ok(())
    }

    /// Records the commands that a script left out. All of a package's are in one problem.
    fn note_omissions(
        &mut self,
        deb: &UnpackedDeb,
        mut problem: Problem,
        omissions: Vec<Omission>,
    ) {
        let mut commands: Vec<String> = omissions.into_iter().map(|it| it.command).collect();
        if !commands.iter().any(|command| command.contains(" enable ")) {
            problem.disabled.clear();
        }
        let mut known = self
            .problems
            .iter_mut()
            .filter(|it| it.package == deb.name());
        if let Some(known) = known.find(|it| !it.left_out.is_empty()) {
            known.disabled.append(&mut problem.disabled);
            let known = &mut known.left_out;
            commands.retain(|command| !known.contains(command));
            known.append(&mut commands);
        } else {
            problem.left_out = commands;
            self.problems.push(problem);
        }
    }
}

fn read_declared_triggers(deb: &UnpackedDeb) -> Result<DeclaredTriggers, InstallError> {
    let text = deb
        .control_file(ControlFile::Triggers)
        .map_or_default(|bytes| decode(bytes));
    DeclaredTriggers::parse(&text).map_err(|source| InstallError::Triggers {
        package: deb.name().to_owned(),
        source,
    })
}
