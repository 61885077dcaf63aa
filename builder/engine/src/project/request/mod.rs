//! A fully resolved build request: the recipe, its lock, the outputs and the resources to use.

mod published;

pub use published::PublicInputs;

use crate::lock::{FollowedRelease, Lock, ScriptProblem};
use crate::output;
use crate::output::names::{NameTemplate, OutputNames};
use crate::plan::{BuildPlan, LocalContent, PlanError, PlanInput, ReleasedLayers};
use crate::project::authority::{self, AuthorityFiles};
use crate::project::base_url::BaseUrl;
use crate::project::boot_keys;
use crate::project::epoch::{self, BuildTimes};
use crate::project::expiry::{CertificateExpiry, ExpiryPolicy};
use crate::project::formats;
use crate::project::local_content;
use crate::project::own_packages;
use crate::project::private::check_private_files;
use crate::project::secret::brought;
use crate::project::secret::choice::find_record;
use crate::project::secret::record::SecretRecord;
use crate::project::secret::{SecretFile, SecretOptions};
use crate::project::{Project, ProjectError};
use crate::resources::{ResourceOptions, Resources};
use imgbuild_base::{AnyError, Events, Failure};
use imgbuild_cluster::secrets::SecretFiles;
use imgbuild_cluster::{Composer, RecipeFiles};
use imgbuild_pki::{BootKeys, ClusterSecret};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::is_public_recipe;
use imgbuild_recipe::resolved::{ImageFormat, Node, UnitAction};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Options for a build.
#[derive(Clone, Debug, Default)]
pub struct BuildOptions {
    /// Output directory. Defaults to `images/NAME`.
    pub out: Option<PathBuf>,
    /// Names of the nodes to build. Empty means all nodes.
    pub nodes: Vec<String>,
    pub secret: SecretOptions,
    /// Whether to accept a secret other than the one used for earlier builds.
    pub new_secret: bool,
    /// Output formats. Defaults to those in the recipe.
    pub formats: Vec<ImageFormat>,
    /// Name template for node files. Defaults to the one last used in the output directory, so that
    /// every command can find the files.
    pub names: Option<NameTemplate>,
    /// URL at which the images will be published.
    pub base_url: Option<BaseUrl>,
    /// Overrides the recipe's CA.
    pub authority: AuthorityFiles,
    pub on_expiry: ExpiryPolicy,
}

/// The inputs to a request, kept so that it can be recreated after the recipe or lock has been
/// rewritten.
#[derive(Clone, Copy, Debug)]
pub struct RequestSource<'a> {
    /// Name or path of the recipe.
    pub recipe: &'a str,
    pub resources: &'a ResourceOptions,
    pub build: &'a BuildOptions,
    pub events: &'a Events,
}

impl RequestSource<'_> {
    /// Loads the recipe and reports its warnings.
    pub fn load_project(&self) -> Result<Project, ProjectError> {
        let project = Project::find(self.recipe)?;
        for warning in project.recipe.warning_messages() {
            self.events.warn(warning);
        }
        Ok(project)
    }

    /// Creates a request from the current recipe and lock.
    pub fn request(&self) -> Result<BuildRequest, AnyError> {
        self.request_for(self.load_project()?)
    }

    /// Creates a request for a project whose recipe or lock may not be on disk yet.
    pub fn request_for(&self, project: Project) -> Result<BuildRequest, AnyError> {
        BuildRequest::new(project, self.resources, self.build, self.events.clone())
    }
}

/// A resolved build request.
#[derive(Debug)]
pub struct BuildRequest {
    pub project: Project,
    pub lock: Lock,
    /// Timestamps for the outputs: the lock's, unless SOURCE_DATE_EPOCH overrides them (see
    /// reproducible-builds.org).
    pub times: BuildTimes,
    pub expiry: CertificateExpiry,
    /// Indices of the selected nodes in the recipe.
    wanted: Vec<usize>,
    /// Whether the user has named them.
    pub(super) names_nodes: bool,
    /// Output formats to write for each node.
    pub formats: BTreeSet<ImageFormat>,
    pub names: OutputNames,
    /// URL at which the images will be published.
    pub base_url: Option<BaseUrl>,
    pub out: PathBuf,
    /// Local files referenced by the recipe.
    sources: RecipeFiles,
    /// Only a request whose lock matches the recipe has it, and only with it can a build be planned.
    local: Option<LocalContent>,
    secret: SecretFile,
    /// Whether to accept a secret other than the one used for earlier builds.
    pub new_secret: bool,
    authority: AuthorityFiles,
    pub resources: Resources,
    pub events: Events,
}

impl BuildRequest {
    /// Resolves all options, without building or writing anything.
    pub fn new(
        project: Project,
        resources: &ResourceOptions,
        options: &BuildOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        require_full_recipe(&project)?;
        let lock = project.matching_lock()?;
        let mut request = Self::with_lock(project, lock, resources, options, events)?;
        let project = &request.project;
        let formats = match &options.formats[..] {
            [] => &project.recipe.image.formats[..],
            given => given,
        };
        let (nodes, base_url) = (request.nodes(), options.base_url.as_ref());
        request.formats = formats::with_dependencies(formats, &project.recipe, &nodes, base_url)?;
        formats::check_subnet(&request.formats, &project.recipe)?;
        own_packages::add_to_store(project, &request.lock, &request.resources)?;
        request.sources = project.sources()?;
        check_private_files(project, &request.sources, &request.events)?;
        request.local = Some(local_content::read(project)?);
        Ok(request)
    }

    /// Creates a request for a command that builds nothing. It takes keys, times and the version of etcd from
    /// the lock, which need not match the recipe, and cannot be [planned](Self::plan).
    pub fn for_running_nodes(
        mut project: Project,
        resources: &ResourceOptions,
        options: &BuildOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        require_full_recipe(&project)?;
        let lock = project.existing_lock()?;
        lock.inputs.revert_unlocked(&mut project.recipe);
        let sources = project.readable_sources();
        Ok(Self::with_lock(project, lock, resources, options, events)?.with_sources(sources))
    }

    /// Resolves the options that do not depend on the lock's packages or the recipe's files.
    fn with_lock(
        mut project: Project,
        lock: Lock,
        resources: &ResourceOptions,
        options: &BuildOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        project.private_files.clone_from(&resources.private_files);
        lock.ids.apply(&mut project.recipe);
        let wanted = node_indices(&project.recipe, &options.nodes)?;
        let resources = Resources::for_lock(resources, &project.recipe, &lock, &events)?;
        let times = BuildTimes::checked_for_recipe(&project.recipe, &lock, &events)?;
        let own_authority = authority::check(&project, &options.authority, times.issuance(&lock))?;
        let expiry = CertificateExpiry::new(&project, times.certificates, own_authority);
        if let Some(warning) = expiry.check(epoch::system_time(), options.on_expiry)? {
            events.warn(warning);
        }
        let out = options.out.clone().unwrap_or_else(|| project.out_path());
        let template = options
            .names
            .clone()
            .or_else(|| output::recorded_template(&out));
        Ok(Self {
            times,
            expiry,
            sources: RecipeFiles::default(),
            local: None,
            out,
            names: OutputNames::new(template.unwrap_or_default(), &project.recipe, &lock)?,
            secret: SecretFile::for_project(&options.secret, &project),
            new_secret: options.new_secret,
            authority: options.authority.clone(),
            wanted,
            names_nodes: !options.nodes.is_empty(),
            formats: BTreeSet::new(),
            base_url: options.base_url.clone(),
            resources,
            events,
            lock,
            project,
        })
    }

    /// Creates a request for images without a node layer, which needs neither the secret nor the
    /// recipe's private files.
    pub fn without_secrets(
        mut project: Project,
        resources: &ResourceOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        project.private_files.clone_from(&resources.private_files);
        let local = local_content::read(&project)?;
        let request = Self::shared_parts(project, local, resources, events)?;
        // The shared parts contain no certificates, but a pipeline may be all that still runs.
        if let Some(warning) = request
            .expiry
            .check(epoch::system_time(), ExpiryPolicy::Warn)?
        {
            request.events.warn(warning);
        }
        Ok(request)
    }

    /// Creates a request that rebuilds a release. `layers` stand in for the recipe's local files.
    pub fn for_release(
        project: Project,
        layers: ReleasedLayers,
        resources: &ResourceOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        let mut request = Self::shared_parts(
            project,
            LocalContent::from_release(layers),
            resources,
            events,
        )?;
        // A signer's results are what a rebuild is meant to check.
        request.resources.store = request.resources.store.without_imports();
        // The SBOM of an older release has its URLs as they are in its lock.
        if let Some(written) = request.project.written_lock()? {
            request.lock.content = written.content;
        }
        Ok(request)
    }

    fn shared_parts(
        project: Project,
        local: LocalContent,
        resources: &ResourceOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        let lock = project.matching_lock()?;
        let mut request = Self::without_inputs(project, lock, resources, events)?;
        own_packages::add_to_store(&request.project, &request.lock, &request.resources)?;
        request.local = Some(local);
        Ok(request)
    }

    /// Creates a request that reads no private file, and cannot be planned. `lock` need not match the recipe.
    pub(crate) fn without_inputs(
        project: Project,
        lock: Lock,
        resources: &ResourceOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        let resources = Resources::for_lock(resources, &project.recipe, &lock, &events)?;
        let times = BuildTimes::checked_for_recipe(&project.recipe, &lock, &events)?;
        Ok(Self {
            times,
            expiry: CertificateExpiry::new(&project, times.certificates, None),
            sources: RecipeFiles::default(),
            local: None,
            out: project.out_path(),
            names: OutputNames::new(NameTemplate::default(), &project.recipe, &lock)?,
            secret: SecretFile::for_project(&SecretOptions::default(), &project),
            new_secret: false,
            authority: AuthorityFiles::default(),
            wanted: (0..project.recipe.nodes.len()).collect(),
            names_nodes: false,
            formats: [ImageFormat::Img].into(),
            base_url: None,
            resources,
            events,
            lock,
            project,
        })
    }

    /// Sets the recipe's files, for a request that has not read them.
    pub(crate) fn with_sources(self, sources: RecipeFiles) -> Self {
        Self { sources, ..self }
    }

    /// Sets the options for locating and decrypting the secret, in case it is needed.
    pub fn with_secret(mut self, options: &SecretOptions) -> Self {
        self.secret = SecretFile::for_project(options, &self.project);
        self
    }

    /// Returns a silent copy of the request with an empty store and a new output directory, both
    /// under `scratch`. Inputs are taken from this request's store.
    pub fn for_second_build(&self, scratch: &Path) -> Result<Self, AnyError> {
        Ok(Self {
            project: self.project.clone(),
            lock: self.lock.clone(),
            times: self.times,
            expiry: self.expiry.clone(),
            wanted: self.wanted.clone(),
            names_nodes: self.names_nodes,
            formats: self.formats.clone(),
            names: self.names.clone(),
            base_url: self.base_url.clone(),
            sources: self.sources.clone(),
            local: self.local.clone(),
            out: scratch.join("out"),
            secret: self.secret.clone(),
            // The secret was already checked against the cluster when it was first read.
            new_secret: true,
            authority: self.authority.clone(),
            resources: self
                .resources
                .with_empty_store(&scratch.join("store"), &self.events)?,
            events: Events::none(),
        })
    }

    pub(crate) const fn sources(&self) -> &RecipeFiles {
        &self.sources
    }

    pub const fn secret(&self) -> &SecretFile {
        &self.secret
    }

    /// Returns a record of the secret used for earlier builds, unless `new_secret` is set.
    pub fn secret_record(&self) -> Option<SecretRecord> {
        let known = || find_record(&self.project, &self.lock, &self.out, &self.secret);
        (!self.new_secret).then(known).flatten()
    }

    /// Returns the maintainer script problems recorded in the lock, except for those that the
    /// recipe skips, accepts or solves.
    pub fn script_problems(&self) -> impl Iterator<Item = &ScriptProblem> {
        let bases = self.project.recipe.bases();
        let is_open = move |problem: &&ScriptProblem| {
            let mut skipped = bases
                .iter()
                .flat_map(|base| base.skipped_scripts.union(&base.partial_scripts));
            !skipped.any(|name| name.as_str() == problem.package)
        };
        let problems = self
            .lock
            .machines()
            .flat_map(|(_, debian)| &debian.problems);
        BTreeSet::from_iter(problems).into_iter().filter(is_open)
    }

    /// Returns the units that the recipe's packages enable on at least one node.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        let is_off = |node: &Node, name: &str| {
            node.system.units.iter().any(|unit| {
                let off = matches!(unit.action, UnitAction::Disable | UnitAction::Mask);
                off && unit.name.as_str() == name
            })
        };
        let enabled = self.project.recipe.nodes.iter().flat_map(|node| {
            let services = self.lock.debian(node.machine()).services.iter();
            services
                .map(String::as_str)
                .filter(move |name| !is_off(node, name))
        });
        BTreeSet::from_iter(enabled).into_iter()
    }

    pub fn nodes(&self) -> Vec<&Node> {
        let nodes = &self.project.recipe.nodes;
        self.wanted.iter().map(|&at| &nodes[at]).collect()
    }

    /// Returns the composer that builds the node layers and signs their certificates.
    pub fn composer<'a>(&'a self, secret: &'a ClusterSecret) -> Result<Composer<'a>, AnyError> {
        self.composer_at(secret, self.times)
    }

    /// Like [`Self::composer`], but with different timestamps.
    pub(crate) fn composer_at<'a>(
        &'a self,
        secret: &'a ClusterSecret,
        times: BuildTimes,
    ) -> Result<Composer<'a>, AnyError> {
        authority::create_composer(
            &self.project,
            &self.authority,
            secret,
            times.issuance(&self.lock),
            &self.sources,
        )
        .map(|composer| composer.with_lock_time(times.now))
        .map(|composer| {
            composer.with_followed_nodes(FollowedRelease::map_names(self.lock.release.as_ref()))
        })
        .map(|composer| composer.with_packages_locked(self.lock.epoch))
    }

    /// Reads the secrets that the user brings.
    pub fn secret_files(&self) -> Result<SecretFiles, AnyError> {
        let project = &self.project;
        brought::read(project, &project.recipe.secrets, &self.secret, &self.events)
    }

    /// Returns the keys that sign the boot files, or `None` if Debian's signatures are used.
    pub fn boot_keys(&self, secret: &ClusterSecret) -> Result<Option<Arc<BootKeys>>, AnyError> {
        boot_keys::from_secret(&self.project, &self.lock, secret)
    }

    fn local_content(&self) -> Result<&LocalContent, PlanError> {
        self.local.as_ref().ok_or(PlanError::NotForBuilding)
    }

    /// Plans the build.
    pub fn plan(&self) -> Result<BuildPlan, PlanError> {
        BuildPlan::new(&PlanInput {
            recipe: &self.project.recipe,
            lock: &self.lock,
            epoch: self.times.now,
            shared: self.times.shared,
            nodes: &self.nodes(),
            formats: &self.formats,
            sources: &self.sources,
            local: self.local_content()?,
            owner: &self.project.root_owner(),
        })
    }
}

fn node_indices(recipe: &Recipe, names: &[String]) -> Result<Vec<usize>, AnyError> {
    if names.is_empty() {
        return Ok((0..recipe.nodes.len()).collect());
    }
    names.iter().map(|name| node_index(recipe, name)).collect()
}

/// Returns the position of the named node in the recipe, or an error that lists its nodes.
pub fn node_index(recipe: &Recipe, name: &str) -> Result<usize, AnyError> {
    let known: Vec<&str> = recipe.nodes.iter().map(|node| node.name.as_str()).collect();
    known.iter().position(|node| *node == name).ok_or_else(|| {
        Failure::Recipe
            .error(format!("the recipe has no node {name:?}"))
            .hint(format!("the nodes are {}", known.join(", ")))
    })
}

/// Rejects a recipe taken from a release, since its nodes lack their real addresses, files and
/// users.
fn require_full_recipe(project: &Project) -> Result<(), AnyError> {
    if !is_public_recipe(project.file_text()) {
        return Ok(());
    }
    Err(Failure::Recipe
        .error(format!(
            "{} is from a release, and has no node settings",
            project.file_name()
        ))
        .hint(
            "use the recipe that the release was made from. To start your own cluster from this one, \
             delete its first line and replace the placeholders",
        ))
}
