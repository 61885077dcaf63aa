//! Loads user-supplied minisign keys.

use super::args::SigningArgs;
use crate::failure::Result;
use crate::terminal::{Terminal, prompt_for_passphrase};
use imgbuild_attest::PublicKey;
use imgbuild_attest::sign::{SigningKey, SigningKeyError};
use imgbuild_base::{AnyError, Failure, input, with_causes};
use imgbuild_engine::output::permissions::warn_if_shared;
use imgbuild_publish::release::Signer;
use imgbuild_recipe::Recipe;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zeroize::Zeroizing;

/// The environment variable that holds the signing key's passphrase.
const PASSPHRASE: &str = "IMGBUILD_SIGN_PASSPHRASE";

/// minisign 2 creates post-quantum keys unless it gets `-E`, which earlier versions do not know.
pub(super) const CREATE_KEY: &str =
    "`minisign -G` creates a key pair; with minisign 2, run `minisign -G -E`";

/// Reads the key that signs a release, if the arguments name one.
pub(super) fn read_signer(args: &SigningArgs, terminal: &Terminal) -> Result<Option<Signer>> {
    let Some(file) = &args.sign_key else {
        return Ok(None);
    };
    let key = signing_key(file, args.sign_passphrase.as_deref(), terminal)?;
    Ok(Some(Signer::Own(Arc::new(key))))
}

/// Returns the keys that must have signed a release for `recipe`. The `given` ones replace a single key of the
/// recipe, but not a rule that several builders must agree.
pub(super) fn list_required_keys(recipe: &Recipe, given: &[String]) -> Result<Vec<PublicKey>> {
    let updates =
        (recipe.updates.iter()).filter(|updates| given.is_empty() || !updates.cosigners.is_empty());
    let own = updates.flat_map(|updates| updates.keys().map(ToString::to_string));
    let keys = own.chain(given.iter().cloned());
    keys.map(|key| public_key(&key)).collect()
}

/// Reads a secret key. Its passphrase comes from the file `passphrase`, the environment or a prompt.
pub(super) fn signing_key(
    file: &Path,
    passphrase: Option<&Path>,
    terminal: &Terminal,
) -> Result<SigningKey> {
    for private in [Some(file), passphrase].into_iter().flatten() {
        warn_if_shared(private, &terminal.events());
    }
    let text = input::read_to_string(file).map(Zeroizing::new);
    let what = format!("reading the signing key {}", file.display());
    let text = text.map_err(|error| {
        let error = AnyError::from(error).as_failure(Failure::Other);
        error.while_doing(what.clone())
    })?;
    let passphrase = match passphrase {
        Some(file) => Some(read_key_file(file)?),
        None => std::env::var(PASSPHRASE).ok(),
    };
    let passphrase = passphrase.map(Zeroizing::new);
    let line = passphrase
        .as_deref()
        .map(|text| text.trim_end_matches('\n'));
    let mut key = SigningKey::read(&text, line);
    if matches!(key, Err(SigningKeyError::Passphrase))
        && terminal.can_ask()
        && let Some(answer) = prompt_for_passphrase(&file.display().to_string())
    {
        key = SigningKey::read(&text, Some(&answer));
    }
    key.map_err(|error| {
        let failed = Failure::Other.error(format!("{what}: {}", with_causes(&error)));
        failed.hint(match error {
            SigningKeyError::Passphrase => {
                format!("set its passphrase in {PASSPHRASE}, or pass --sign-passphrase FILE")
            }
            _ => CREATE_KEY.to_owned(),
        })
    })
}

/// Parses a public key, given either as a minisign file or literally.
pub(super) fn public_key(text: &str) -> Result<PublicKey> {
    let file = PathBuf::from(text);
    // A pipe is not a regular file.
    let content = if file.exists() && !file.is_dir() {
        read_key_file(&file)?
    } else {
        text.to_owned()
    };
    PublicKey::read(&content).map_err(|error| {
        let is_unsupported = matches!(error, SigningKeyError::Algorithm(_));
        let failed = Failure::Other.error(if file.exists() || is_unsupported {
            format!("reading the key {text:?}: {}", with_causes(&error))
        } else {
            format!("{text:?} is neither a file nor a public key")
        });
        failed.hint(if is_unsupported {
            CREATE_KEY
        } else {
            "pass minisign's .pub file, or its second line"
        })
    })
}

fn read_key_file(file: &Path) -> Result<String> {
    let text = input::read_to_string(file);
    text.map_err(|error| AnyError::from(error).as_failure(Failure::Other))
}
