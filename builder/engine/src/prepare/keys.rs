//! The secret of a build, and the private inputs that the user brings.

use super::warn_about_access;
use crate::project::passphrase;
use crate::project::request::BuildRequest;
use crate::project::secret::choice::compare_with_lock;
use crate::project::secret::record::SecretRecord;
use imgbuild_base::AnyError;
use imgbuild_cluster::secrets::SecretFiles;
use imgbuild_cluster::{Composer, Passphrases};
use imgbuild_pki::ClusterSecret;

/// The private inputs that the recipe names.
pub(crate) struct PrivateInputs {
    passphrases: Passphrases,
    files: SecretFiles,
}

impl PrivateInputs {
    pub(crate) fn read(request: &BuildRequest) -> Result<Self, AnyError> {
        let passphrases = if request.formats.iter().any(|format| format.has_system()) {
            passphrase::read(&request.project, &request.nodes(), &request.events)?
        } else {
            Passphrases::new()
        };
        let files = request.secret_files()?;
        Ok(Self { passphrases, files })
    }
}

/// All private inputs of a build.
pub(crate) struct BuildKeys {
    pub(crate) secret: ClusterSecret,
    /// Whether this build has created the secret.
    pub(crate) is_new: bool,
    record: Option<SecretRecord>,
    inputs: PrivateInputs,
}

impl BuildKeys {
    /// Reads the cluster's secret, or creates it for a first build.
    pub(crate) fn read_or_create(
        request: &BuildRequest,
        inputs: PrivateInputs,
    ) -> Result<Self, AnyError> {
        let (project, events) = (&request.project, &request.events);
        let (file, record) = (request.secret(), request.secret_record());
        let (secret, is_new) = file.read_or_create(record.clone(), events)?;
        file.keep_out_of_git(events);
        // A secret for this one build, as in CI, is not meant to be the lock's.
        if !request.new_secret || file.path() == project.secret_path() {
            compare_with_lock(project, &request.lock, file, &secret, events);
        }
        if request.new_secret && !is_new {
            events.note(format!(
                "using the existing {}; to create a new one, rename this file",
                file.path().display()
            ));
        }
        Ok(Self {
            secret,
            is_new,
            record,
            inputs,
        })
    }

    /// Returns the composer of the node layers. Fails if its CA is not that of earlier builds.
    pub(crate) fn composer<'a>(
        &'a self,
        request: &'a BuildRequest,
    ) -> Result<Composer<'a>, AnyError> {
        let composer = request
            .composer(&self.secret)?
            .with_passphrases(self.inputs.passphrases.clone())
            .with_secret_files(self.inputs.files.clone());
        let authority = composer.authority().certificate();
        request
            .secret()
            .check_authority(&self.secret, self.record.clone(), authority)?;
        warn_about_access(request, &composer);
        Ok(composer)
    }
}
