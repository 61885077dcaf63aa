//! What is to be built, settled: the recipe, its lock, what is written where and with what.

mod published;

pub use published::PublicInputs;

use crate::lock::{Lock, ScriptProblem, own_packages};
use crate::output;
use crate::output::names::{NameTemplate, OutputNames};
use crate::plan::{Plan, PlanError, PlanInput};
use crate::project::authority::{self, AuthorityFiles};
use crate::project::base_url::BaseUrl;
use crate::project::boot_keys;
use crate::project::epoch::{self, Times};
use crate::project::formats;
use crate::project::secret::{SecretFile, SecretOptions};
use crate::project::secret_record::SecretRecord;
use crate::project::{Project, ProjectError};
use crate::resources::{ResourceOptions, Resources};
use imgbuild_base::{AnyError, Events, Failure};
use imgbuild_cluster::{Composer, RecipeFiles};
use imgbuild_pki::{BootKeys, ClusterSecret};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Format, Node, UnitAction};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// What a build is asked for.
#[derive(Clone, Debug, Default)]
pub struct BuildOptions {
    /// Where the images go; `images/NAME` when nothing is said.
    pub out: Option<PathBuf>,
    /// The nodes whose images are built, by name; all when none is named.
    pub nodes: Vec<String>,
    pub secret: SecretOptions,
    /// Whether another secret may replace the one that was built with before.
    pub new_secret: bool,
    /// What is written; what the recipe says when nothing is given.
    pub formats: Vec<Format>,
    /// What nodes' files are called; as the last build in the output directory had it when nothing is said,
    /// so that every command finds them.
    pub names: Option<NameTemplate>,
    /// Where others will find the images.
    pub base_url: Option<BaseUrl>,
    /// A CA instead of the recipe's.
    pub authority: AuthorityFiles,
}

/// What a request is made of. Another one can be made of it once recipe or lock have been written.
#[derive(Clone, Copy, Debug)]
pub struct RequestSource<'a> {
    /// The recipe's name, or its file.
    pub recipe: &'a str,
    pub resources: &'a ResourceOptions,
    pub build: &'a BuildOptions,
    pub events: &'a Events,
}

impl RequestSource<'_> {
    /// Finds the recipe; its warnings are reported.
    pub fn project(&self) -> Result<Project, ProjectError> {
        let project = Project::find(self.recipe)?;
        for warning in project.recipe.warned() {
            self.events.warn(warning);
        }
        Ok(project)
    }

    /// The request as recipe and lock are now.
    pub fn request(&self) -> Result<Request, AnyError> {
        self.request_for(self.project()?)
    }

    /// The same for a recipe or a lock that is not written yet.
    pub fn request_for(&self, project: Project) -> Result<Request, AnyError> {
        Request::new(project, self.resources, self.build, self.events.clone())
    }
}

/// What is to be built, and with what.
#[derive(Debug)]
pub struct Request {
    pub project: Project,
    pub lock: Lock,
    /// What stands for "now": the lock's times, unless the environment sets another
    /// (reproducible-builds.org's SOURCE_DATE_EPOCH).
    pub times: Times,
    /// The nodes wanted, by place in the recipe.
    wanted: Vec<usize>,
    /// What is written for each of them.
    pub formats: BTreeSet<Format>,
    pub names: OutputNames,
    /// Where they will be found by others.
    pub base_url: Option<BaseUrl>,
    pub out: PathBuf,
    /// The files next to the recipe that it names.
    sources: RecipeFiles,
    secret: SecretFile,
    /// Whether another secret may replace the one that was built with before.
    pub new_secret: bool,
    authority: AuthorityFiles,
    pub resources: Resources,
    pub events: Events,
}

impl Request {
    /// Settles every option; nothing is built or written yet.
    pub fn new(
        project: Project,
        resources: &ResourceOptions,
        options: &BuildOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        published::require_full_recipe(&project)?;
        let lock = project.matching_lock()?;
        let wanted = wanted(&project.recipe, &options.nodes)?;
        let image = &project.recipe.image;
        let formats = match &options.formats[..] {
            [] => &image.formats[..],
            given => given,
        };
        let formats = formats::all(formats, image, options.base_url.as_ref())?;
        let resources = Resources::of_lock(resources, &project.recipe, &lock, &events)?;
        own_packages::provide(&project, &lock, &resources)?;
        let times = epoch::settle(&project.recipe, &lock, &events)?;
        authority::check(&project, &options.authority, times.certificates)?;
        let out = options.out.clone().unwrap_or_else(|| project.out_path());
        let template = options.names.clone().or_else(|| output::template(&out));
        let sources = project.sources()?;
        for path in sources.open_keys(&project.recipe) {
            events.warn(format!(
                "every user of the node can read the private key {}: add `mode = \"0600\"` to its [[file]], \
                 and `user` if the program that reads it does not run as root",
                path.absolute()
            ));
        }
        Ok(Self {
            times,
            sources,
            out,
            names: OutputNames::new(template.unwrap_or_default(), &project.recipe, &lock)?,
            secret: SecretFile::new(&options.secret, project.secret_path()),
            new_secret: options.new_secret,
            authority: options.authority.clone(),
            wanted,
            formats,
            base_url: options.base_url.clone(),
            resources,
            events,
            lock,
            project,
        })
    }

    /// For images without a node layer: no secret is looked for, and no file next to the
    /// recipe.
    pub fn without_secrets(
        project: Project,
        resources: &ResourceOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        let lock = project.matching_lock()?;
        let resources = Resources::of_lock(resources, &project.recipe, &lock, &events)?;
        own_packages::provide(&project, &lock, &resources)?;
        Ok(Self {
            times: epoch::settle(&project.recipe, &lock, &events)?,
            sources: RecipeFiles::default(),
            out: project.out_path(),
            names: OutputNames::new(NameTemplate::default(), &project.recipe, &lock)?,
            secret: SecretFile::new(&SecretOptions::default(), project.secret_path()),
            new_secret: false,
            authority: AuthorityFiles::default(),
            wanted: (0..project.recipe.nodes.len()).collect(),
            formats: [Format::Img].into(),
            base_url: None,
            resources,
            events,
            lock,
            project,
        })
    }

    /// The same with a secret that is found and opened so, should it be needed.
    #[must_use]
    pub fn with_secret(mut self, options: &SecretOptions) -> Self {
        self.secret = SecretFile::new(options, self.project.secret_path());
        self
    }

    /// The same with an empty store and another output directory, both below `scratch`; inputs
    /// come from this request's store. Nothing is reported.
    pub fn for_second_build(&self, scratch: &Path) -> Result<Self, AnyError> {
        Ok(Self {
            project: self.project.clone(),
            lock: self.lock.clone(),
            times: self.times,
            wanted: self.wanted.clone(),
            formats: self.formats.clone(),
            names: self.names.clone(),
            base_url: self.base_url.clone(),
            sources: self.sources.clone(),
            out: scratch.join("out"),
            secret: self.secret.clone(),
            // Whose secret it is was settled when it was read for the first time.
            new_secret: true,
            authority: self.authority.clone(),
            resources: self
                .resources
                .with_empty_store(&scratch.join("store"), &self.events)?,
            events: Events::none(),
        })
    }

    pub const fn secret(&self) -> &SecretFile {
        &self.secret
    }

    /// What knows the cluster's secret besides its file, unless another may take its place.
    pub fn secret_record(&self) -> Option<SecretRecord> {
        let known = || {
            // An old release may well have been another cluster's, unless the secret is gone.
            let release = || SecretRecord::of_release(&self.project.release_path());
            let release = || (!self.secret.path().exists()).then(release).flatten();
            let lock = || SecretRecord::of_lock(&self.project, &self.lock);
            SecretRecord::of_output(&self.out)
                .or_else(lock)
                .or_else(release)
        };
        (!self.new_secret).then(known).flatten()
    }

    /// What the packages' scripts could not do when they were locked, unless the recipe has them
    /// skipped.
    pub fn script_problems(&self) -> impl Iterator<Item = &ScriptProblem> {
        let bases = self.project.recipe.bases();
        let is_open = move |problem: &&ScriptProblem| {
            let mut skipped = bases.iter().flat_map(|base| &base.skipped_scripts);
            !skipped.any(|name| name.as_str() == problem.package)
        };
        self.lock.debian.problems.iter().filter(is_open)
    }

    /// Units that start because packages which the recipe names enable them, on any node.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        let nodes = &self.project.recipe.nodes;
        let is_off = |node: &Node, name: &str| {
            let mut units = node.system.units.iter();
            units.any(|unit| {
                let off = matches!(unit.action, UnitAction::Disable | UnitAction::Mask);
                off && unit.name.as_str() == name
            })
        };
        let all = self.lock.debian.services.iter().map(String::as_str);
        all.filter(move |name| nodes.iter().any(|node| !is_off(node, name)))
    }

    pub fn nodes(&self) -> Vec<&Node> {
        let nodes = &self.project.recipe.nodes;
        self.wanted.iter().map(|&at| &nodes[at]).collect()
    }

    /// Builds the node layers and signs their certificates.
    pub fn composer<'a>(&'a self, secret: &'a ClusterSecret) -> Result<Composer<'a>, AnyError> {
        authority::composer(
            &self.project,
            &self.authority,
            secret,
            self.times.issuance(&self.lock),
            &self.sources,
        )
        .map(|composer| composer.with_lock_time(self.times.now))
    }

    /// The keys that sign what nodes start; `None` if Debian's do.
    pub fn boot_keys(&self, secret: &ClusterSecret) -> Result<Option<Arc<BootKeys>>, AnyError> {
        boot_keys::of_secret(&self.project, &self.lock, secret)
    }

    /// What has to be made.
    pub fn plan(&self) -> Result<Plan, PlanError> {
        Plan::new(&PlanInput {
            recipe: &self.project.recipe,
            lock: &self.lock,
            epoch: self.times.now,
            shared: self.times.shared,
            nodes: &self.nodes(),
            formats: &self.formats,
            sources: &self.sources,
            owner: &self.project.root_owner(),
        })
    }
}

fn wanted(recipe: &Recipe, names: &[String]) -> Result<Vec<usize>, AnyError> {
    if names.is_empty() {
        return Ok((0..recipe.nodes.len()).collect());
    }
    let nodes = &recipe.nodes;
    names
        .iter()
        .map(|name| {
            let found = nodes.iter().position(|node| node.name.as_str() == name);
            found.ok_or_else(|| {
                let known: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
                Failure::Recipe
                    .error(format!("the recipe has no node {name:?}"))
                    .hint(format!("the nodes are {}", known.join(", ")))
            })
        })
        .collect()
}
