//! Stand-ins for the recipe's keys. The owner's are not available, and RSA keys are slow to derive.

use crate::lock::Lock;
use crate::project::Project;
use crate::project::authority::list_key_kinds;
use imgbuild_base::{AnyError, Digest, Failure, KeyKind, input};
use imgbuild_pki::Certificate;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{DerivedAuthority, PkiAuthority, SecureBoot};
use std::collections::BTreeMap;

/// The lifetime of the CA that stands in for the owner's. It outlasts any certificate.
const AUTHORITY_DAYS: u32 = 50 * 365;
const AUTHORITY: &str = "the cluster's CA";

/// The facts about a recipe's keys that their stand-ins lack.
#[derive(Clone, Debug)]
pub struct RecipeKeys {
    /// The type of each key that imgbuild derives, by its holder.
    kinds: BTreeMap<String, KeyKind>,
    /// The digests of the owner's CA certificates, and of the key that signs.
    authority: Option<(Digest, Digest)>,
    /// Identifies the cluster's own Secure Boot key.
    pub signer: Option<Digest>,
}

impl RecipeKeys {
    pub(super) fn of(project: &Project, lock: &Lock) -> Result<Self, AnyError> {
        let mut recipe = project.recipe.clone();
        let kinds = list_key_kinds(&mut recipe).map(|(holder, kind)| (holder, *kind));
        let mut kinds = BTreeMap::from_iter(kinds);
        let authority = match &recipe.pki.authority {
            PkiAuthority::Own { cert, .. } if lock.keys().find_own_authority().is_some() => {
                Some(identify_certificates(project, cert.as_str())?)
            }
            authority => {
                kinds.insert(AUTHORITY.to_owned(), authority.derived().key);
                None
            }
        };
        let signer = match &recipe.image.secure_boot {
            SecureBoot::Debian => None,
            SecureBoot::Own { files: None } => {
                let replaced = lock.keys().boot.unwrap_or_default().replaced;
                Some(Digest::of(&replaced.to_be_bytes()))
            }
            SecureBoot::Own { files: Some(files) } => {
                Some(identify_certificates(project, files.cert.as_str())?.0)
            }
        };
        Ok(Self {
            kinds,
            authority,
            signer,
        })
    }

    /// Gives `recipe` quick keys. Those that differ from the ones of the `other` state get a different type.
    pub(super) fn replace(&self, recipe: &mut Recipe, other: Option<&Self>) {
        let other = other.unwrap_or(self);
        let choose = |differs| {
            if differs {
                KeyKind::Ed25519
            } else {
                KeyKind::P256
            }
        };
        for (holder, kind) in list_key_kinds(recipe) {
            *kind = choose(other.kinds.get(&holder).is_some_and(|it| it != kind));
        }
        let identify = |keys: &Self| {
            let own_key = keys.authority.map(|(_, key)| key);
            (keys.kinds.get(AUTHORITY).copied(), own_key)
        };
        let kind = choose(identify(self) != identify(other));
        recipe.pki.authority = PkiAuthority::Derived(match self.authority {
            None => DerivedAuthority {
                key: kind,
                ..recipe.pki.authority.derived()
            },
            Some(_) => DerivedAuthority {
                common_name: "the owner's CA",
                key: kind,
                days: AUTHORITY_DAYS + u32::from(self.authority != other.authority),
            },
        });
    }

    /// Returns a sentence for each difference from `old`.
    pub fn describe_changes(&self, old: &Self) -> Vec<String> {
        let kinds = self.kinds.iter().filter_map(|(holder, new)| {
            let old = old.kinds.get(holder).filter(|old| *old != new)?;
            let (old, new) = (old.as_str(), new.as_str());
            Some(format!(
                "{holder} gets a key of the type {new} instead of {old}"
            ))
        });
        let own = [
            (self.authority != old.authority, "the owner's CA differs"),
            (self.signer != old.signer, "the Secure Boot key differs"),
        ];
        let own = own.into_iter().filter(|(differs, _)| *differs);
        own.map(|(_, text)| text.to_owned()).chain(kinds).collect()
    }
}

/// Returns a digest of a file's certificates, and that of the first one's key. Both are fixed if it is skipped.
fn identify_certificates(project: &Project, file: &str) -> Result<(Digest, Digest), AnyError> {
    if project.skipped.contains(file) {
        return Ok((Digest::of(b""), Digest::of(b"")));
    }
    let bytes = input::read(project.resolve_path(file));
    let bytes = bytes.map_err(|error| Failure::Recipe.error(error))?;
    // A build reports what is wrong with the file.
    let chain = Certificate::parse_all(&String::from_utf8_lossy(&bytes)).unwrap_or_default();
    let digest = Digest::of(&bytes);
    Ok((digest, chain.first().map_or(digest, Certificate::key)))
}
