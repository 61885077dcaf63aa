//! The administrator's credentials.

pub use crate::api::Credentials;

use crate::node::loaded_ca::KnownCas;
use crate::node::{Logins, SshKeys};
use imgbuild_base::{AnyError, Events};
use imgbuild_cluster::{ComposeNodeError, Composer, Issuance, RecipeFiles, sshd};
use imgbuild_engine::lock::Lock;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::authority::{self, AuthorityFiles};
use imgbuild_engine::project::epoch::BuildTimes;
use imgbuild_engine::project::secret::record::SecretRecord;
use imgbuild_engine::project::secret::{SecretFile, SecretOptions};
use imgbuild_pki::{Certificate, ClusterSecret};
use std::path::Path;

/// The means to query a cluster's nodes.
pub struct NodeKeys {
    pub ssh: SshKeys,
    pub cas: KnownCas,
}

impl Credentials {
    /// Derives the credentials from the cluster secret or the user's CA, and the means to query the
    /// nodes if the recipe allows deploys. Also returns that secret. Writes nothing.
    pub fn derive(
        project: &Project,
        secret: &SecretOptions,
        authority: &AuthorityFiles,
        events: &Events,
    ) -> Result<(Self, Option<NodeKeys>, ClusterSecret), AnyError> {
        let hint = "it is needed for the administrator's certificate; on machines that must not have it, pass a \
                    copy of a build's admin/ directory with --admin DIR";
        let out = project.out_path();
        let cluster = ClusterKeys::read(project, &out, secret, hint, events)?;
        let composer = cluster.composer(authority)?;
        let can_change = project.recipe.nodes.iter().any(|node| node.access.deploy);
        let keys = can_change.then(|| cluster.ssh_keys(&out));
        let keys = keys.transpose()?.map(|ssh| NodeKeys {
            ssh,
            cas: KnownCas::new(
                &project.recipe,
                &cluster.lock,
                &cluster.secret,
                cluster.issuance,
                &composer,
            ),
        });
        Ok((Self::of(&composer)?, keys, cluster.secret.clone()))
    }

    /// Issues the administrator's credentials.
    pub fn of(composer: &Composer<'_>) -> Result<Self, ComposeNodeError> {
        let client = composer.issue_admin_certificate()?;
        let ca: String = composer.bundle().iter().map(Certificate::pem).collect();
        Ok(Self {
            ca: ca.into_bytes(),
            certificate: client.pem().into_bytes(),
            key: client.key.expose().as_bytes().to_vec(),
        })
    }
}

/// The inputs from which a running cluster's keys are derived.
pub(crate) struct ClusterKeys<'a> {
    project: &'a Project,
    lock: Lock,
    secret: ClusterSecret,
    issuance: Issuance,
    sources: RecipeFiles,
}

impl<'a> ClusterKeys<'a> {
    /// Reads the lock and the secret. `hint` is shown if the secret cannot be used.
    pub(crate) fn read(
        project: &'a Project,
        out: &Path,
        secret: &SecretOptions,
        hint: &str,
        events: &Events,
    ) -> Result<Self, AnyError> {
        let lock = project.existing_lock()?;
        let times = BuildTimes::checked_for_recipe(&project.recipe, &lock, events)?;
        let record =
            SecretRecord::from_output(out).or_else(|| SecretRecord::from_lock(project, &lock));
        let secret = SecretFile::for_project(secret, project)
            .read(record, events)
            .map_err(|error| AnyError::from(error).hint(hint))?;
        // Certificates do not depend on the recipe's local files, but the ssh port may.
        let sources = if project.recipe.nodes.iter().any(sshd::may_be_configured) {
            project.readable_sources()
        } else {
            RecipeFiles::default()
        };
        Ok(Self {
            project,
            secret,
            issuance: times.issuance(&lock),
            lock,
            sources,
        })
    }

    fn composer(&self, authority: &AuthorityFiles) -> Result<Composer<'_>, AnyError> {
        authority::create_composer(
            self.project,
            authority,
            &self.secret,
            self.issuance,
            &self.sources,
        )
    }

    pub(crate) fn ssh_keys(&self, out: &Path) -> Result<SshKeys, AnyError> {
        let recipe = &self.project.recipe;
        let logins = Logins::new(recipe, &self.sources, out).into();
        SshKeys::new(&self.secret, recipe, self.issuance.keys.ssh, logins)
    }
}
