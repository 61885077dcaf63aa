//! Fresh installation of packages, following dpkg (Debian Policy 6.5). For each package, this runs
//! the preinst, unpacks the files subject to diversions and overrides, installs the conffiles and
//! runs the postinst. Triggers are processed afterwards.

mod certificates;
mod order;
mod stand_ins;
mod unpack;

pub use certificates::update_certificates;

use crate::debconf::{Debconf, QuestionTemplateError};
use crate::debian::{booted, setup_units, sysusers};
use crate::dpkg::packages::{DpkgPackage, InstallStatus};
use crate::dpkg::triggers::{DeclaredTriggers, TriggersError};
use crate::{
    Call, CommandStatus, InterpretError, Interpreter, Registry, Script, ScriptOutcome, World,
};
use crate::{debian, decode, utilities};
use bytes::Bytes;
use imgbuild_base::tree::Collision;
use imgbuild_base::{AccountIds, Arch, Epoch, Tree};
use imgbuild_debian::control::Stanza;
use imgbuild_debian::deb::{ControlFile, UnpackedDeb};
use order::{InstallAction, OrderError, plan_installation};
use std::collections::{BTreeMap, BTreeSet};
use unpack::Unpacker;

/// Triggers can activate each other. More rounds than this indicate a cycle.
const MAX_TRIGGER_ROUNDS: usize = 10_000;

/// The maximum number of bytes kept from a script's stderr.
const MAX_STDERR_BYTES: usize = 2_000;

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
    /// Packages that are not from Debian. Their scripts see a booted system.
    pub third_party: &'a BTreeSet<String>,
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
    #[error("package {package}: {source}")]
    Templates {
        package: String,
        source: QuestionTemplateError,
    },
}

/// The reason an installation step failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Cause {
    #[error(transparent)]
    Stopped(#[from] InterpretError),
    #[error("is a script for {0}, which imgbuild does not interpret")]
    Language(String),
    /// Two packages ship different files at the same path, and neither replaces the other.
    #[error("overwrites a file from package {other}: {collision}")]
    Overwrites {
        /// The package that already owns the path.
        other: String,
        collision: Collision,
    },
    #[error("exited with status {status}{}", stderr_suffix(complaint))]
    Failed {
        status: u8,
        /// The tail of the script's stderr.
        complaint: String,
    },
}

fn stderr_suffix(complaint: &str) -> String {
    match complaint.trim() {
        "" => String::new(),
        text => format!(", after printing:\n{text}"),
    }
}

/// A failed installation step.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{part} of package {package}: {cause}")]
pub struct Problem {
    pub package: String,
    /// `preinst`, `files`, `config` or `postinst`.
    pub part: &'static str,
    pub cause: Cause,
    /// Units that the package's postinst would have enabled.
    pub disabled: BTreeSet<String>,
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
}

/// Installs packages into an empty tree.
///
/// # Errors
/// Returns [`InstallError`] if the packages are inconsistent. Script failures are reported in
/// [`Installed::problems`] instead.
pub fn install(request: &InstallRequest<'_>) -> Result<Installed, InstallError> {
    let stanzas: Vec<&Stanza> = request.packages.iter().map(UnpackedDeb::control).collect();
    let actions = plan_installation(&stanzas)?;
    let mut installation = Installation::new(request);
    stand_ins::create_placeholders(&mut installation.world, &stanzas);
    for action in actions {
        match action {
            InstallAction::Unpack(at) => installation.unpack(&request.packages[at])?,
            InstallAction::Configure(at) => installation.configure(&request.packages[at])?,
            InstallAction::ProcessTriggers => installation.process_triggers(request.packages),
        }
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
    skip: &'a BTreeSet<String>,
    third_party: &'a BTreeSet<String>,
    accounts: &'a str,
    unpacker: Unpacker,
    problems: Vec<Problem>,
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
            skip: request.skip,
            third_party: request.third_party,
            accounts: request.accounts,
            unpacker: Unpacker::default(),
            problems: Vec::new(),
        }
    }

    fn unpack(&mut self, deb: &UnpackedDeb) -> Result<(), InstallError> {
        let name = deb.name().to_owned();
        let declared = read_declared_triggers(deb)?;
        self.load_templates(deb)?;
        self.run_script(deb, ControlFile::Preinst, &["install"]);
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
        self.run_script(deb, ControlFile::Config, &["configure", ""]);
        self.run_script(deb, ControlFile::Postinst, &["configure", ""]);
        if name == ACCOUNTS {
            let made = sysusers::create_accounts(&mut self.world, self.accounts);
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
        });
        self.problems.extend(problems);
    }

    fn process_triggers(&mut self, packages: &[UnpackedDeb]) {
        for _ in 0..MAX_TRIGGER_ROUNDS {
            let Some((package, triggers)) = self.world.state.triggers.pop_pending() else {
                return;
            };
            if let Some(deb) = packages.iter().find(|deb| deb.name() == package) {
                let triggers = triggers.join(" ");
                self.run_script(deb, ControlFile::Postinst, &["triggered", &triggers]);
            }
        }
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
    fn run_script(&mut self, deb: &UnpackedDeb, file: ControlFile, arguments: &[&str]) {
        let name = deb.name();
        let Some(text) = deb.control_file(file) else {
            return;
        };
        if self.skip.contains(name) {
            return;
        }
        let is_third_party = self.third_party.contains(name);
        if is_third_party {
            booted::simulate_boot(&mut self.world);
        }
        let result = self.interpret_script(deb, file, text, arguments);
        if is_third_party {
            booted::undo_boot(&mut self.world);
        }
        if let Err(cause) = result {
            let mut disabled = units_to_enable(&decode(text));
            disabled.retain(|unit| booted::can_enable(&mut self.world.files, unit));
            self.problems.push(Problem {
                package: name.to_owned(),
                part: file.name(),
                cause,
                disabled,
            });
        }
    }

    fn interpret_script(
        &mut self,
        deb: &UnpackedDeb,
        file: ControlFile,
        text: &[u8],
        arguments: &[&str],
    ) -> Result<(), Cause> {
        let text = match other_language(text) {
            None => text,
            Some(interpreter) => match stand_in(deb.name(), file) {
                Some(text) => text.as_bytes(),
                None => return Err(Cause::Language(interpreter)),
            },
        };
        let arguments: Vec<String> = arguments.iter().map(|&text| text.to_owned()).collect();
        let ScriptOutcome { status, errors, .. } = self.interpreter.run(
            &mut self.world,
            &Call {
                script: Script {
                    package: Some(deb.name().to_owned()),
                    name: script_path(deb, file),
                },
                source: text,
                arguments: &arguments,
                environment: &script_environment(deb, file),
                input: Bytes::new(),
            },
        )?;
        match status {
            CommandStatus::SUCCESS => Ok(()),
            CommandStatus(status) => Err(Cause::Failed {
                status,
                complaint: stderr_tail(&errors),
            }),
        }
    }
}

/// Returns the units that a script's text enables by their literal names.
fn units_to_enable(script: &str) -> BTreeSet<String> {
    let lines = script.lines().filter(|line| {
        // dh_installsystemd's `--no-enable` form only updates the links of an enabled unit.
        !line.starts_with("\t\t\tdeb-systemd-helper enable")
            && (line.contains("deb-systemd-helper ") || line.contains("systemctl "))
    });
    lines
        .filter_map(|line| {
            let mut words = line.split_whitespace().skip_while(|word| *word != "enable");
            words.next()?;
            let unit = words.find(|word| !word.starts_with('-'))?;
            Some(debian::unit_name(unit.trim_matches(['\'', '"', ';'])))
        })
        .collect()
}

/// Returns the shell replacement for a script written in an unsupported language.
fn stand_in(package: &str, file: ControlFile) -> Option<&'static str> {
    match (package, file) {
        ("postfix", ControlFile::Config) => Some(include_str!("postfix.config.sh")),
        _ => None,
    }
}

/// Returns the interpreter from a script's shebang line, unless it is a shell.
fn other_language(text: &[u8]) -> Option<String> {
    let first = decode(text.split(|&byte| byte == b'\n').next()?).into_owned();
    let program = first.strip_prefix("#!")?.trim();
    let name = program.split_whitespace().next()?.rsplit('/').next()?;
    (!matches!(name, "sh" | "dash" | "bash")).then(|| program.to_owned())
}

fn read_declared_triggers(deb: &UnpackedDeb) -> Result<DeclaredTriggers, InstallError> {
    let text = deb
        .control_file(ControlFile::Triggers)
        .map(|bytes| decode(bytes))
        .unwrap_or_default();
    DeclaredTriggers::parse(&text).map_err(|source| InstallError::Triggers {
        package: deb.name().to_owned(),
        source,
    })
}

/// Returns the path that dpkg runs a script from (`$0`).
fn script_path(deb: &UnpackedDeb, file: ControlFile) -> String {
    let name = deb.name();
    match (file, deb.control().get("Multi-Arch")) {
        (ControlFile::Preinst, _) => "/var/lib/dpkg/tmp.ci/preinst".to_owned(),
        (_, Some("same")) => {
            let arch = deb.control().get("Architecture").unwrap_or("");
            format!("/var/lib/dpkg/info/{name}:{arch}.{}", file.name())
        }
        _ => format!("/var/lib/dpkg/info/{name}.{}", file.name()),
    }
}

/// Returns the environment that dpkg passes to scripts (dpkg(1), "INTERNAL ENVIRONMENT").
fn script_environment(deb: &UnpackedDeb, file: ControlFile) -> Vec<(String, String)> {
    let field = |name| deb.control().get(name).unwrap_or("");
    let variables = [
        ("DPKG_MAINTSCRIPT_PACKAGE", field("Package")),
        ("DPKG_MAINTSCRIPT_ARCH", field("Architecture")),
        ("DPKG_MAINTSCRIPT_NAME", file.name()),
        ("DPKG_MAINTSCRIPT_PACKAGE_REFCOUNT", "1"),
        ("DPKG_MAINTSCRIPT_DEBUG", "0"),
        ("DPKG_ROOT", ""),
        ("DPKG_ADMINDIR", "/var/lib/dpkg"),
        ("DPKG_RUNNING_VERSION", "1.22.0"),
        ("DPKG_COLORS", "never"),
        ("DEBIAN_FRONTEND", "noninteractive"),
        ("DEBCONF_NONINTERACTIVE_SEEN", "true"),
    ];
    let owned = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    owned.into()
}

fn stderr_tail(bytes: &[u8]) -> String {
    let from = bytes.len().saturating_sub(MAX_STDERR_BYTES);
    String::from_utf8_lossy(&bytes[from..]).into_owned()
}
