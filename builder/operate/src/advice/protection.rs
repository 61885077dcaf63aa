//! Compares the Secure Boot and encryption of running nodes with their recipe.

use crate::advice::{Advice, CureOrder, Urgency};
use crate::node::Protection;
use imgbuild_base::{AnyError, Digest, Failure, Untrusted};
use imgbuild_engine::boot_loader::SignedLoader;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Encryption, Node};

/// Subject of the CA that signs only option ROMs, unlike Microsoft's 2011 certificate.
const OPTION_ROM_CA: &str = "CN=Microsoft Option ROM UEFI CA 2023";

fn reflash_disk_hint(node: &str) -> String {
    format!(
        "reflash its disk; a member then rejoins with `imgbuild member NAME replace {node}`. Change one node at a time"
    )
}

fn reflash_boot_hint(node: &str) -> String {
    format!(
        "reflash it with `imgbuild flash NAME {node} --keep-state`, and reset its firmware's keys"
    )
}

/// Rejects changes to encryption or Secure Boot, which cannot be applied to a running node.
pub(crate) fn check_kind(
    node: &str,
    encrypt: Encryption,
    is_signed: bool,
    has: &Protection,
) -> Result<(), AnyError> {
    let (key, remedy) = if encrypt.is_on() != has.encryption.is_on() {
        ("encrypt", reflash_disk_hint(node))
    } else if is_signed != has.signer.is_some() {
        ("secure_boot", reflash_boot_hint(node))
    } else {
        return Ok(());
    };
    let text =
        format!("`image.{key}` has changed for {node}, and cannot be changed on a running node");
    Err(Failure::Recipe.error(text).hint(remedy))
}

/// Reports a node whose shim or systemd-boot differs from the lock's. `locked` returns the digest of
/// the lock's program, if it is available. The remedy uses `NAME` as a placeholder for the recipe.
pub fn compare_loaders(
    node: &str,
    has: &Protection,
    locked: impl Fn(SignedLoader) -> Option<Digest>,
) -> Option<Advice> {
    let differs = |loader: &SignedLoader| {
        let running = has.signed_loaders.get(loader.as_str());
        running.is_some_and(|running| locked(*loader).is_some_and(|locked| locked != *running))
    };
    let different = SignedLoader::ALL.into_iter().filter(differs);
    let names: Vec<&str> = different.map(SignedLoader::as_str).collect();
    (!names.is_empty()).then(|| Advice {
        urgency: Urgency::Soon,
        finding: format!(
            "{node} boots with a different {} than the lock's; Secure Boot stops it once that is revoked",
            names.join(" and ")
        ),
        remedy: format!(
            "`deploy` keeps Debian's boot loaders: replace them with `imgbuild flash NAME {node} \
             --keep-state`, before you update the machine's firmware or its dbx"
        ),
    })
}

/// Reports where a node has less protection than its recipe requires. Remedies use `NAME` as a
/// placeholder for the recipe.
pub fn advice(recipe: &Recipe, node: &Node, has: &Protection) -> Vec<Advice> {
    let name = node.name.as_str();
    let mut all = Vec::new();
    let mut add = |finding: &str, step: &str, remedy: String| {
        all.push(Advice {
            urgency: Urgency::Now(CureOrder::System.act(step.replace("NODE", name))),
            finding: format!("{name} {finding}"),
            remedy,
        });
    };
    if recipe.image.secure_boot.is_own() {
        if has.signer.is_none() {
            add(
                "runs a system that is not signed with the cluster's key",
                "flash NODE with --keep-state, and reset its firmware's keys",
                reflash_boot_hint(name),
            );
        } else if has.secure_boot == Some(false) {
            add(
                "has booted without Secure Boot",
                "enable Secure Boot in the firmware of NODE",
                "enable it in the firmware, in setup mode or with the cluster's keys".to_owned(),
            );
        }
    }
    if has.runs_changed_files {
        add(
            "has a modified boot partition, and may not boot again",
            "run `imgbuild deploy NAME`",
            "run `imgbuild deploy NAME` before it restarts, and find out who can write to its disk"
                .to_owned(),
        );
    }
    for subject in has.foreign_certificates() {
        if !subject.ends_with(OPTION_ROM_CA) {
            add(
                &format!("also boots programs that are signed by {}", Untrusted(&subject)),
                "remove the foreign certificate from the firmware of NODE",
                "remove that certificate from db in its firmware; for option ROMs, enrol their hashes \
                 or Microsoft's Option ROM UEFI CA 2023. With `tpm2`, the next boot then needs the \
                 state key".to_owned(),
            );
        }
    }
    match (node.image.encrypt, has.encryption) {
        (Encryption::Key | Encryption::Tpm2, Encryption::No) => add("is not encrypted", "write the image of NODE to its disk again", reflash_disk_hint(name)),
        (Encryption::Tpm2, Encryption::Key) => add(
            "has no key in its TPM, and will ask for one at its next boot",
            "give NODE a TPM 2.0 and Secure Boot, and restart it",
            "give it a TPM 2.0 and Secure Boot, then restart it; or `imgbuild deploy NAME`, if the recipe has changed".to_owned(),
        ),
        _ if has.is_resealing => add(
            "unlocks its state regardless of the firmware's keys while the signing key is being replaced",
            "run `imgbuild renew NAME --boot-key`",
            "finish the replacement with `imgbuild renew NAME --boot-key`".to_owned(),
        ),
        _ => {}
    }
    all
}
