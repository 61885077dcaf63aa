//! Loads or derives the keys for `secure_boot = "own"`.

use crate::lock::Lock;
use crate::output::permissions::warn_if_shared;
use crate::project::Project;
use crate::project::authority::read_pem;
use imgbuild_base::{AnyError, Digest, Events, Failure};
use imgbuild_pki::{BootKeys, Certificate, ClusterSecret, PrivateText};
use imgbuild_recipe::resolved::SecureBoot;
use imgbuild_system::boot::signed;
use std::path::Path;
use std::sync::Arc;

/// Subdirectory for the public keys, in both an output directory and a release.
pub const DIRECTORY: &str = "secure-boot";

/// Returns the cluster's boot keys, or `None` if it uses Debian's signatures.
pub fn from_secret(
    project: &Project,
    lock: &Lock,
    secret: &ClusterSecret,
) -> Result<Option<Arc<BootKeys>>, AnyError> {
    let cluster = &project.recipe.cluster.name;
    let keys = match &project.recipe.image.secure_boot {
        SecureBoot::Debian => return Ok(None),
        SecureBoot::Own { files: None } => BootKeys::derive(
            secret,
            cluster,
            lock.keys().boot.unwrap_or_default().replaced,
        )?,
        SecureBoot::Own { files: Some(files) } => {
            let [cert, key] =
                [&files.cert, &files.key].map(|path| project.resolve_path(path.as_str()));
            let doing = format!(
                "reading your own signing key, {} and {}",
                cert.display(),
                key.display()
            );
            let cert = read_pem(&cert, |inside| (inside.certificate, "crt"))?;
            let key = read_pem(&key, |inside| (inside.key, "key"))?;
            BootKeys::with_external_key(secret, cluster, &cert, &key)
                .map_err(|error| error.while_doing(doing))?
        }
    };
    Ok(Some(Arc::new(keys)))
}

/// Returns the digest of the recipe's `boot_cert`, if it has one.
pub fn read_given_signer(project: &Project) -> Result<Option<Digest>, AnyError> {
    let SecureBoot::Own { files: Some(files) } = &project.recipe.image.secure_boot else {
        return Ok(None);
    };
    let path = project.resolve_path(files.cert.as_str());
    let text = read_pem(&path, |inside| (inside.certificate, "crt"))?;
    let certificates =
        Certificate::parse_all(&text).map_err(|error| Failure::Recipe.error(error))?;
    Ok(certificates.first().map(|first| Digest::of(first.der())))
}

/// Exports a key file that can sign releases without the cluster secret.
pub fn export(project: &Project, secret: &ClusterSecret) -> Result<PrivateText, AnyError> {
    let keys = from_secret(project, &project.existing_lock()?, secret)?
        .ok_or_else(not_configured_error)?;
    // The platform key is not exported, so the file must include its signatures.
    signed::enrolment_files(&keys)?;
    keys.signing_pem()
}

/// Reads a file created by [`export`].
pub fn import(project: &Project, file: &Path, events: &Events) -> Result<Arc<BootKeys>, AnyError> {
    let SecureBoot::Own { files } = &project.recipe.image.secure_boot else {
        return Err(not_configured_error());
    };
    let text = read_pem(file, |inside| (inside.key, "key"))?;
    warn_if_shared(file, events);
    let keys = BootKeys::parse(&text)
        .map_err(|error| error.while_doing(format!("reading {}", file.display())))?;
    let replaced = project
        .matching_lock()?
        .keys()
        .boot
        .unwrap_or_default()
        .replaced;
    if !keys.are_named_for(
        &project.recipe.cluster.name,
        files.is_none().then_some(replaced),
    ) {
        let (file, subject) = (file.display(), keys.certificate().subject());
        let error = Failure::Recipe.error(format!(
            "{file} has {subject:?}, which is not this cluster's current signing key"
        ));
        return Err(error.hint("export it again: `imgbuild secret boot-key NAME --out FILE`"));
    }
    Ok(Arc::new(keys))
}

/// Returns the error for a command that needs custom Secure Boot keys when the recipe has none.
pub fn not_configured_error() -> AnyError {
    Failure::Recipe
        .error("the cluster has no Secure Boot keys of its own")
        .hint("set `secure_boot = \"own\"` in the recipe's [image]")
}
