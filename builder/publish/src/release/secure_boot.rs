//! Support for releases whose images are signed with the cluster's own key.

use super::error::ReleaseError;
use super::request::ReleaseRequest;
use super::staging::StagingDir;
use imgbuild_attest::FileRecord;
use imgbuild_base::AnyError;
use imgbuild_engine::images::assembly::Assembly;
use imgbuild_engine::project::boot_keys::DIRECTORY;
use imgbuild_pki::BootKeys;
use imgbuild_system::boot::signed;
use std::sync::Arc;

/// The certificate of the key that has signed the images.
pub(crate) const BOOT_CERTIFICATE: &str = "secure-boot/db.der";
/// Certificates and signatures that let `verify --rebuild` reproduce the images without the key.
pub(crate) const BOOT_SIGNATURES: &str = "secure-boot/signatures.pem";

/// Returns the signing keys, or `None` if Debian's signatures are used.
pub(super) fn signing_keys(request: &ReleaseRequest) -> Result<Option<Arc<BootKeys>>, AnyError> {
    let build = &request.build;
    if request.boot_keys.is_some() || build.project.recipe.image.secure_boot.is_debian() {
        return Ok(request.boot_keys.clone());
    }
    let secret = build.secret().read(build.secret_record(), &build.events);
    build.boot_keys(&secret.map_err(|error| {
        AnyError::from(error).while_doing("the images must be signed for Secure Boot").hint(
            "pass --boot-key FILE; `imgbuild secret boot-key NAME --out FILE` writes that file on a \
             machine with the secret",
        )
    })?)
}

/// Writes the public keys. Call this before signing any node layer, so that those signatures are
/// not included.
pub(super) fn write(
    assembly: &Assembly<'_>,
    staging: &StagingDir,
) -> Result<Vec<FileRecord>, ReleaseError> {
    let Some(keys) = assembly.boot_keys() else {
        return Ok(Vec::new());
    };
    for disk in assembly.shared_disks() {
        // Building the content signs it.
        disk.content()?;
    }
    let mut files = Vec::new();
    for (name, bytes) in signed::enrolment_files(keys)? {
        files.push(staging.put_public(&format!("{DIRECTORY}/{name}"), &bytes)?);
    }
    files.push(staging.put_public(BOOT_SIGNATURES, keys.public_pem().as_bytes())?);
    Ok(files)
}
