//! The administrator's credentials.

pub use crate::api::Credentials;

use crate::node::{Logins, SshKeys};
use imgbuild_base::{AnyError, Events};
use imgbuild_cluster::{ComposeNodeError, Composer, RecipeFiles};
use imgbuild_engine::project::Project;
use imgbuild_engine::project::authority::{self, AuthorityFiles};
use imgbuild_engine::project::epoch::Times;
use imgbuild_engine::project::secret::{SecretFile, SecretOptions};
use imgbuild_engine::project::secret_record::SecretRecord;
use imgbuild_pki::Certificate;

impl Credentials {
    /// Derives the credentials from the cluster secret or the user's CA, and the ssh keys if the
    /// recipe allows deploys. Writes nothing.
    pub fn derive(
        project: &Project,
        secret: &SecretOptions,
        authority: &AuthorityFiles,
        events: &Events,
    ) -> Result<(Self, Option<SshKeys>), AnyError> {
        let lock = project.matching_lock()?;
        let times = Times::checked(&project.recipe, &lock, events)?;
        let issuance = times.issuance(&lock);
        let record = SecretRecord::of_output(&project.out_path())
            .or_else(|| SecretRecord::of_lock(project, &lock));
        let secret = SecretFile::new(secret, project.secret_path());
        let secret = secret.read(record, events).map_err(|error| {
            AnyError::from(error).hint(
                "it is needed for the administrator's certificate; on machines that must not have it, pass a \
                 copy of a build's admin/ directory with --admin DIR",
            )
        })?;
        // Certificates do not depend on the recipe's local files, but the ssh port may.
        let recipe = &project.recipe;
        let sources = if recipe
            .nodes
            .iter()
            .any(imgbuild_cluster::sshd::may_be_configured)
        {
            project.sources().unwrap_or_default()
        } else {
            RecipeFiles::default()
        };
        let composer = authority::composer(project, authority, &secret, issuance, &sources)?;
        let can_change = recipe.nodes.iter().any(|node| node.access.deploy);
        let logins = Logins::new(&composer, recipe, &project.out_path()).into();
        let keys = can_change.then(|| SshKeys::new(&secret, recipe, lock.keys().ssh, logins));
        Ok((Self::of(&composer)?, keys.transpose()?))
    }

    /// Issues the administrator's credentials.
    pub fn of(composer: &Composer<'_>) -> Result<Self, ComposeNodeError> {
        let client = composer.administrator()?;
        let ca: String = composer.bundle().iter().map(Certificate::pem).collect();
        Ok(Self {
            ca: ca.into_bytes(),
            certificate: client.pem().into_bytes(),
            key: client.key.expose().as_bytes().to_vec(),
        })
    }
}
