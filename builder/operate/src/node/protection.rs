//! A node's Secure Boot and encryption status.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use imgbuild_base::Digest;
use imgbuild_formats::boot_partition::{PRIVATE, STORE};
use imgbuild_formats::efi_variable::SignatureList;
use imgbuild_pki::Certificate;
use imgbuild_recipe::resolved::Encryption;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Protection {
    /// Whether the firmware enforces Secure Boot; an older agent does not report it.
    pub secure_boot: Option<bool>,
    /// Digest of the certificate that signed the running system, if it is the cluster's own.
    pub signer: Option<Digest>,
    /// The method that will unlock the state partition at the next boot.
    pub encryption: Encryption,
    /// Whether the TPM key is temporarily unbound from the firmware's keys, while those are being
    /// replaced.
    pub is_resealing: bool,
    /// Whether the node is running generation 0 but that generation's files on the boot partition
    /// have been modified.
    pub runs_changed_files: bool,
    /// Reported by signed and encrypted nodes that still have generation 0. Older agents do not
    /// report it.
    pub(crate) factory: Option<FactoryCommandLine>,
    /// The permission bits granted by both the boot partition and its parent directory. Older
    /// agents do not report them.
    pub boot_mode: Option<u32>,
    /// The number of security fixes in the node layer.
    pub layer_revision: u32,
    /// The key IDs of the cluster's CAs that the node trusts. Older agents do not report them.
    pub(crate) trusted_cas: Vec<String>,
    /// The digests of the boot loader and of the db that it enrols, by path.
    pub(crate) chain: BTreeMap<String, Digest>,
    /// The digests of shim and systemd-boot, by name, if Secure Boot has verified Debian's signatures
    /// on them. Older agents do not report them.
    pub signed_loaders: BTreeMap<String, Digest>,
    /// The firmware's signature database.
    pub(crate) db: Vec<SignatureList>,
}

/// Digests of generation 0's signed command line, which identifies the entire system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FactoryCommandLine {
    /// The digest recorded in the encrypted state.
    pub(super) kept: Digest,
    /// The digest of the copy on the boot partition.
    pub(super) found: Option<Digest>,
}

/// The two db updates of a signing key rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DbUpdate {
    TrustNew,
    RevokeOld,
}

impl Protection {
    /// Parses a line of the agent's output. Returns `None` if it is a known line but malformed.
    pub(super) fn parse_line(&mut self, words: &[&str]) -> Option<()> {
        match *words {
            ["secure-boot", state] => self.secure_boot = Some(state == "on"),
            ["signer", digest] => self.signer = Some(digest.parse().ok()?),
            ["encrypted", "tpm2"] => self.encryption = Encryption::Tpm2,
            ["encrypted", _] => self.encryption = Encryption::Key,
            ["boot-mode", mode] => self.boot_mode = u32::from_str_radix(mode, 8).ok(),
            ["layer-revision", number] => self.layer_revision = number.parse().ok()?,
            ["trusts", key] => self.trusted_cas.push(key.to_owned()),
            ["resealing"] => self.is_resealing = true,
            ["factory", kept, found] => {
                self.factory = Some(FactoryCommandLine {
                    kept: kept.parse().ok()?,
                    found: found.parse().ok(),
                });
            }
            ["chain", digest, path] => {
                self.chain.insert(path.to_owned(), digest.parse().ok()?);
            }
            ["signed-loader", name, digest] => {
                self.signed_loaders
                    .insert(name.to_owned(), digest.parse().ok()?);
            }
            ["db", lists] => self.db = SignatureList::split(&STANDARD.decode(lists).ok()?)?,
            // Ignore lines from newer agents.
            _ => {}
        }
        Some(())
    }

    /// Returns the subjects of the certificates in the firmware's db that do not belong to the
    /// cluster.
    pub(crate) fn foreign_certificates(&self) -> Vec<String> {
        self.db
            .iter()
            .filter(|list| !list.is_of_imgbuild())
            .flat_map(SignatureList::certificates)
            .filter(|der| Some(Digest::of(der)) != self.signer)
            .map(|der| match Certificate::from_der(der.to_vec()) {
                Ok(certificate) => certificate.subject().to_owned(),
                Err(_) => format!("SHA-256 {}", Digest::of(der)),
            })
            .collect()
    }

    /// Returns the keys that verified the boot: `own`, `debian` or `off`.
    pub fn verified_by(&self) -> Option<&'static str> {
        Some(match (self.secure_boot?, self.signer) {
            (true, Some(_)) => "own",
            (true, None) => "debian",
            (false, _) => "off",
        })
    }
}

/// Returns the directory for layers that contain a node's keys.
pub(crate) const fn node_layer_dir(encryption: Encryption) -> &'static str {
    match encryption {
        Encryption::No => STORE,
        Encryption::Key | Encryption::Tpm2 => PRIVATE,
    }
}
