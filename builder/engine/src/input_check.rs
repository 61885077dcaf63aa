//! Finds the errors and warnings of a build that need no packages, no network and no output.

use crate::images::node_layer::underline_compose_error;
use crate::lock::Lock;
use crate::locking::following::check_same_layers;
use crate::prepare::{plan_checked, warn_about_access};
use crate::project::last_keys::check_output;
use crate::project::private::check_private_files;
use crate::project::request::{BuildOptions, BuildRequest};
use crate::project::secret::brought;
use crate::project::secret::choice::{compare_with_lock, find_record};
use crate::project::secret::{SecretFile, SecretFileError};
use crate::project::{Project, hazards, local_content, passphrase};
use crate::resources::ResourceOptions;
use imgbuild_base::{AnyError, Events, with_causes};
use imgbuild_cluster::{ComposeNodeError, RecipeFiles, find_content_errors};
use imgbuild_pki::ClusterSecret;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// Whether the cluster's secret, the secrets that the user brings and Wi-Fi passphrases are checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretCheck {
    Read,
    Skip,
}

/// The result of a check. Warnings are sent as events.
#[derive(Debug, Default)]
pub struct InputReport {
    pub errors: Vec<AnyError>,
    /// Encrypted files that were not checked, because no key was given.
    pub unopened: Vec<PathBuf>,
}

/// Checks a recipe's lock, sources, templates and secrets. An error in one does not hide those in
/// the others.
pub fn check_inputs(
    project: &Project,
    resources: &ResourceOptions,
    options: &BuildOptions,
    secrets: SecretCheck,
    events: &Events,
) -> InputReport {
    let mut check = InputCheck {
        project,
        options,
        events,
        report: InputReport::default(),
    };
    let lock = check.record_result(project.matching_lock());
    let sources = check.check_files();
    let is_buildable = check.report.errors.is_empty();
    let file = SecretFile::new(&options.secret, project.secret_path());
    let errors = &mut check.report.errors;
    errors.extend(hazards::find(project, file.path(), &sources));
    errors.extend(hazards::find_mixed_postgres(project));
    let secret = match secrets {
        SecretCheck::Read => check.check_secrets(lock.as_ref()),
        SecretCheck::Skip => None,
    };
    // A request stops at the first of the errors above.
    if is_buildable {
        let checked = check.check_request(resources, secret);
        check.record_result(checked);
    }
    check.report
}

struct InputCheck<'a> {
    project: &'a Project,
    options: &'a BuildOptions,
    events: &'a Events,
    report: InputReport,
}

impl InputCheck<'_> {
    fn record_result<T>(&mut self, result: Result<T, impl Into<AnyError>>) -> Option<T> {
        let error: AnyError = match result {
            Ok(value) => return Some(value),
            Err(error) => error.into(),
        };
        match error.downcast_ref::<SecretFileError>() {
            Some(closed @ SecretFileError::Open { path, .. }) if closed.needs_key() => {
                self.report.unopened.push(path.clone());
            }
            _ => self.report.errors.push(error),
        }
        None
    }

    fn out(&self) -> PathBuf {
        self.options
            .out
            .clone()
            .unwrap_or_else(|| self.project.out_path())
    }

    /// Returns those that can be read.
    fn check_files(&mut self) -> RecipeFiles {
        let (project, errors) = (self.project, &mut self.report.errors);
        let sources = project.read_all_sources();
        errors.extend(sources.errors.into_iter().map(AnyError::from));
        let files = &sources.files;
        let is_new = |error: &ComposeNodeError| !matches!(error, ComposeNodeError::Source(_));
        // Nodes share most of their files, and so their errors.
        let mut seen = BTreeSet::new();
        let mut is_first =
            |error: &ComposeNodeError| is_new(error) && seen.insert(with_causes(error));
        let in_templates = files.find_template_errors(&project.recipe);
        errors.extend(in_templates.filter(&mut is_first).map(AnyError::from));
        for node in &project.recipe.nodes {
            let found = find_content_errors(files, &project.recipe, node).into_iter();
            let underline = |error| underline_compose_error(project, node, error).into();
            errors.extend(found.filter(&mut is_first).map(underline));
        }
        errors.extend(check_private_files(project, files, self.events).err());
        // It would repeat the errors of public files.
        if errors.is_empty() {
            errors.extend(local_content::read(project).err());
        }
        sources.files
    }

    fn check_secrets(&mut self, lock: Option<&Lock>) -> Option<ClusterSecret> {
        let (project, events) = (self.project, self.events);
        let file = match lock {
            Some(_) => SecretFile::for_project(&self.options.secret, project),
            // The lock's error has been reported.
            None => SecretFile::new(&self.options.secret, project.secret_path()),
        };
        for secret in &project.recipe.secrets {
            self.record_result(brought::read(project, [secret], &file, events));
        }
        let nodes: Vec<_> = project.recipe.nodes.iter().collect();
        self.record_result(passphrase::read(project, &nodes, events));
        let record = lock.and_then(|lock| find_record(project, lock, &self.out(), &file));
        let secret = self.record_result(file.read_matching(record, events))??;
        if let Some(lock) = lock {
            compare_with_lock(project, lock, &file, &secret, events);
        }
        Some(secret)
    }

    fn check_request(
        &self,
        resources: &ResourceOptions,
        secret: Option<ClusterSecret>,
    ) -> Result<(), AnyError> {
        let request = BuildRequest::new(
            self.project.clone(),
            resources,
            self.options,
            self.events.clone(),
        )?;
        if request.lock.release.is_some() {
            check_same_layers(&request.plan()?, &request.lock)?;
        }
        plan_checked(&request)?;
        // A checkout without the secret lacks the key of an own CA, too.
        if let Some(secret) = secret {
            let composer = request.composer(&secret)?;
            check_output(&request, &composer)?;
            warn_about_access(&request, &composer);
        }
        Ok(())
    }
}
