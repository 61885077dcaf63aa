//! `imgbuild secret`: fingerprints, encrypts, replaces, splits and recombines a cluster's secret.

mod derived;

pub(super) use derived::read_project_secret;

use super::args::{IdentityArgs, ReplaceSecretArgs, SecretArgs, SecretCommand};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::{PASSPHRASE, Terminal, ask_passphrase};
use derived::{already_exists_error, derive_state_key, output_key, show_secret, write_new};
use imgbuild_base::{AnyError, Events, Failure, input, with_causes};
use imgbuild_engine::output::gitignore::{PrivateFile, is_tracked_unencrypted, keep_out_of_git};
use imgbuild_engine::output::permissions::warn_if_shared;
use imgbuild_engine::output::{FileVisibility, make_private_dir, replace_file};
use imgbuild_engine::project::secret::pin;
use imgbuild_engine::project::secret::{SecretFile, SecretOptions};
use imgbuild_engine::project::{Project, boot_keys};
use imgbuild_operate::renew::new_secret;
use imgbuild_pki::{
    ClusterSecret, FormerSecret, PartError, RecipientError, Recipients, SecretPart,
};
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// Runs `imgbuild secret`.
pub(crate) fn secret(terminal: &Terminal, command: &SecretCommand) -> Result<()> {
    match command {
        SecretCommand::Fingerprint { name, opening } => {
            // This must work whatever state the lock is in.
            let path = find_secret(name, opening)?.path().to_owned();
            let file = SecretFile::new(&opening.options(None), path);
            let secret = file.read(None, &terminal.events())?;
            terminal.print_result(&secret.fingerprint().to_string());
            report_secret(terminal, file.path(), &secret, file.is_encrypted()?);
            Ok(())
        }
        SecretCommand::Pin { name, secret } => pin_secret(terminal, name, secret),
        SecretCommand::Encrypt {
            name,
            recipient,
            passphrase,
            out,
            opening,
        } => {
            let (file, secret) = read_secret(terminal, name, opening)?;
            let (recipients, found) = read_recipients(recipient, *passphrase)?;
            let sealed = seal_secret(&secret, &recipients)?;
            match out {
                Some(out) => write_new(out, sealed.as_bytes())?,
                None => {
                    // A passphrase needs no test decryption, because it was entered twice.
                    if !passphrase {
                        check_decryptable(file.path(), &sealed, opening, found)?;
                    }
                    replace_file(file.path(), sealed.as_bytes(), FileVisibility::Owner)?;
                }
            }
            let path = out.as_deref().unwrap_or(file.path());
            terminal.print_result(&format!("{} is encrypted", path.display()));
            note_added_former(terminal, &file, &secret, path);
            report_secret(terminal, path, &secret, true);
            Ok(())
        }
        SecretCommand::Decrypt { name, out, opening } => {
            let (file, secret) = read_secret(terminal, name, opening)?;
            let path = out.as_deref().unwrap_or(file.path());
            let text = secret.to_text();
            match out {
                Some(out) => write_new(out, text.expose().as_bytes())?,
                None => {
                    replace_file(path, text.expose().as_bytes(), FileVisibility::Owner)?;
                }
            }
            keep_out_of_git(PrivateFile::File(path), &terminal.events());
            terminal.print_result(&format!("{} is not encrypted", path.display()));
            note_added_former(terminal, &file, &secret, path);
            report_secret(terminal, path, &secret, false);
            Ok(())
        }
        SecretCommand::Replace(args) => replace_secret(terminal, args),
        SecretCommand::Show(args) => show_secret(terminal, args),
        SecretCommand::StateKey {
            name,
            node,
            out,
            former,
            secret,
        } => {
            let key = derive_state_key(terminal, name, node, secret, former.as_deref())?;
            output_key(
                terminal,
                key.expose(),
                key.expose().as_bytes(),
                out.as_deref(),
            )
        }
        SecretCommand::BootKey { name, out, secret } => {
            let project = Project::find(name)?;
            let key =
                boot_keys::export(&project, &read_project_secret(terminal, &project, secret)?)?;
            output_key(terminal, key.expose(), key.expose().as_bytes(), Some(out))
        }
        SecretCommand::Split {
            name,
            parts,
            threshold,
            out,
            opening,
        } => {
            let (file, secret) = read_secret(terminal, name, opening)?;
            let made = secret.split(*threshold, *parts).map_err(parts_error)?;
            let paths = write_parts(terminal, file.path(), out.as_deref(), &made)?;
            for path in &paths {
                terminal.print_result(&path.display().to_string());
            }
            terminal.events().note(format!(
                "any {threshold} of them restore the secret (imgbuild secret join); keep them in \
                 different places"
            ));
            terminal.print_json(&Message::SecretParts(messages::secret::Parts {
                fingerprint: secret.fingerprint().to_string(),
                needed: *threshold,
                parts: paths,
            }));
            Ok(())
        }
        SecretCommand::Join { parts, out } => {
            let parts: Vec<SecretPart> = parts
                .iter()
                .map(|path| read_part(terminal, path))
                .collect::<Result<_>>()?;
            let secret = ClusterSecret::join(&parts).map_err(parts_error)?;
            write_new(out, secret.to_text().expose().as_bytes())?;
            keep_out_of_git(PrivateFile::File(out), &terminal.events());
            terminal.print_result(&format!(
                "{} is the secret {}",
                out.display(),
                secret.fingerprint()
            ));
            report_secret(terminal, out, &secret, false);
            Ok(())
        }
    }
}

fn pin_secret(terminal: &Terminal, name: &str, args: &SecretArgs) -> Result<()> {
    let project = Project::find(name)?;
    let file = SecretFile::for_project(&args.opening.options(args.secret.as_ref()), &project);
    let secret = pin::pin_secret(&project, &file, &terminal.events())?;
    let (lock, is_encrypted) = (project.lock_path()?, file.is_encrypted()?);
    terminal.print_result(&format!(
        "{} now records the secret's fingerprint: commit it",
        lock.display()
    ));
    add_former(terminal, &file, &secret)?;
    report_secret(terminal, file.path(), &secret, is_encrypted);
    Ok(())
}

/// Copies the former secrets that only the lock has into the secret's file. An encrypted one needs
/// its recipients, so builds ask for `secret encrypt` instead.
pub(super) fn copy_former_secrets(
    terminal: &Terminal,
    project: &Project,
    options: &SecretOptions,
) -> Result<()> {
    let file = SecretFile::for_project(options, project);
    let has_any = project
        .lock()?
        .is_some_and(|lock| lock.former_secrets.iter().any(FormerSecret::has_secret));
    if has_any && file.path().is_file() && !file.is_encrypted()? {
        add_former(terminal, &file, &file.read_any(None, &terminal.events())?)?;
    }
    Ok(())
}

fn add_former(terminal: &Terminal, file: &SecretFile, secret: &ClusterSecret) -> Result<()> {
    if file.lacks_former(secret) && !file.is_encrypted()? {
        let text = secret.to_text();
        replace_file(file.path(), text.expose().as_bytes(), FileVisibility::Owner)?;
        note_added_former(terminal, file, secret, file.path());
    }
    Ok(())
}

fn replace_secret(terminal: &Terminal, args: &ReplaceSecretArgs) -> Result<()> {
    let (project, opening) = (Project::find(&args.name)?, &args.secret.opening);
    let options = opening.options(args.secret.secret.as_ref());
    let file = SecretFile::for_project(&options, &project);
    let encode = |secret: &ClusterSecret| {
        if args.passphrase || !args.recipient.is_empty() {
            let (recipients, found) = read_recipients(&args.recipient, args.passphrase)?;
            let sealed = seal_secret(secret, &recipients)?;
            if !args.passphrase {
                check_decryptable(file.path(), &sealed, opening, found)?;
            }
            Ok(sealed.into())
        } else if file.is_encrypted()? {
            let error = Failure::Usage.error("the secret is encrypted, so the new one must be too");
            Err(error.hint("pass --recipient for the people who keep access, or --passphrase"))
        } else if is_tracked_unencrypted(file.path()) {
            let error = Failure::Usage.error("git tracks the secret, and would get the new one");
            Err(error.hint("run `git rm --cached` on its file, or pass --recipient"))
        } else {
            Ok(secret.to_text().expose().to_owned().into())
        }
    };
    let secret = new_secret::begin(&project, &options, &encode, &terminal.events())?;
    let (path, name) = (file.path().display(), &args.name);
    terminal.print_result(&format!(
        "{path} is the new secret. The nodes still use the old one.\nBack up the new one, or split it \
         again: earlier copies and parts do not have it.\nCommit the lock, then run `imgbuild renew {name} \
         --ca`"
    ));
    report_secret(terminal, file.path(), &secret, file.is_encrypted()?);
    Ok(())
}

fn seal_secret(secret: &ClusterSecret, recipients: &Recipients) -> Result<String> {
    secret.to_text().seal(recipients).map_err(|error| {
        Failure::Other.error(format!("encrypting the secret: {}", with_causes(&error)))
    })
}

/// Locates the secret of the recipe `name`, or the file `name`.
fn find_secret(name: &str, opening: &IdentityArgs) -> Result<SecretFile> {
    let (path, options) = (PathBuf::from(name), opening.options(None));
    let is_recipe = path.extension().is_some_and(|kind| kind == "toml");
    Ok(if path.is_file() && !is_recipe {
        SecretFile::new(&options, path)
    } else {
        SecretFile::for_project(&options, &Project::find(name)?)
    })
}

fn read_secret(
    terminal: &Terminal,
    name: &str,
    opening: &IdentityArgs,
) -> Result<(SecretFile, ClusterSecret)> {
    let file = find_secret(name, opening)?;
    let secret = file.read_any(None, &terminal.events())?;
    Ok((file, secret))
}

/// Reports that `path` was written with former secrets that `file` lacked.
fn note_added_former(terminal: &Terminal, file: &SecretFile, secret: &ClusterSecret, path: &Path) {
    if file.lacks_former(secret) {
        terminal.events().warn(format!(
            "{} now also contains the former secrets: back it up again, or split it again",
            path.display()
        ));
    }
}

fn report_secret(terminal: &Terminal, path: &Path, secret: &ClusterSecret, encrypted: bool) {
    terminal.print_json(&Message::Secret(messages::secret::Secret {
        path: path.to_owned(),
        fingerprint: secret.fingerprint().to_string(),
        encrypted,
    }));
}

/// Returns the recipients to encrypt for, and any private keys found next to the public ones, where
/// ssh-keygen puts them.
fn read_recipients(to: &[String], passphrase: bool) -> Result<(Recipients, Vec<PathBuf>)> {
    if passphrase {
        let what = "the encrypted secret";
        let text = ask_passphrase(what)
            .filter(|text| !text.is_empty())
            .ok_or_else(|| {
                let error = Failure::Other.error("cannot prompt for a passphrase: not a terminal");
                error.hint(format!("set {PASSPHRASE}, or run this in a terminal"))
            })?;
        let again = ask_passphrase(&format!("{what}, again"));
        return if again.as_ref() == Some(&text) {
            Ok((Recipients::passphrase(&text), Vec::new()))
        } else {
            Err(Failure::Other.error("the passphrases do not match"))
        };
    }
    public_keys(to)
}

/// Parses public keys into recipients, and returns them with any private keys found next to the
/// `.pub` files.
pub(super) fn public_keys(to: &[String]) -> Result<(Recipients, Vec<PathBuf>)> {
    let mut private = Vec::new();
    let mut all: Option<Recipients> = None;
    for given in to {
        let file = Path::new(given);
        let text = if file.is_file() {
            input::read_to_string(file)?
        } else {
            given.clone()
        };
        let keys = Recipients::parse(&text).map_err(|error| key_error(given, &error))?;
        let beside = file.with_extension("");
        if file.extension().is_some_and(|kind| kind == "pub") && beside.is_file() {
            private.push(beside);
        }
        all = Some(match all {
            Some(others) => others.and(keys),
            None => keys,
        });
    }
    let all = all.ok_or_else(|| key_error("", &RecipientError::None))?;
    Ok((all, private))
}

fn key_error(given: &str, error: &RecipientError) -> AnyError {
    let text = format!("reading the public key {given:?}: {}", with_causes(error));
    let hint = "pass an age or ssh public key, or a file such as ~/.ssh/id_ed25519.pub";
    Failure::Other.error(text).hint(hint)
}

fn parts_error(error: PartError) -> AnyError {
    let text = with_causes(&error);
    match error {
        PartError::Numbers { .. } => Failure::Usage.error(text),
        PartError::Mixed => {
            let hint = "use parts from the same `imgbuild secret split`";
            Failure::Other.error(text).hint(hint)
        }
        _ => Failure::Other.error(text),
    }
}

/// Checks that the file that will replace the plain secret can be decrypted.
fn check_decryptable(
    path: &Path,
    sealed: &str,
    opening: &IdentityArgs,
    found: Vec<PathBuf>,
) -> Result<()> {
    let mut options = opening.options(None);
    options.identities.extend(found);
    let file = SecretFile::new(&options, path.to_owned());
    let opened = file.decrypt(sealed.as_bytes(), &Events::none());
    match opened {
        Ok(_) => Ok(()),
        Err(error) => {
            let error = Failure::Other.error(format!(
                "cannot check that {} could be decrypted again: there is no private key for these recipients: {}",
                path.display(),
                with_causes(&error)
            ));
            Err(error.hint(
                "pass one of their private keys with --identity FILE, or keep the plain file and write a new one \
                 with `imgbuild secret encrypt NAME --out FILE`",
            ))
        }
    }
}

/// Writes the parts into `dir`, or by default next to the secret.
fn write_parts(
    terminal: &Terminal,
    secret: &Path,
    dir: Option<&Path>,
    parts: &[SecretPart],
) -> Result<Vec<PathBuf>> {
    if let Some(dir) = dir {
        make_private_dir(dir)?;
    }
    let dir = dir.unwrap_or_else(|| secret.parent().unwrap_or(Path::new("")));
    let stem = secret.file_stem().unwrap_or_default().to_string_lossy();
    let count = parts.len();
    let names: Vec<PathBuf> = (1..=count)
        .map(|at| dir.join(format!("{stem}.part-{at}-of-{count}.secret")))
        .collect();
    if let Some(taken) = names.iter().find(|path| path.exists()) {
        return Err(already_exists_error(taken));
    }
    for (path, part) in names.iter().zip(parts) {
        write_new(path, part.to_text().expose().as_bytes())?;
        keep_out_of_git(PrivateFile::File(path), &terminal.events());
    }
    Ok(names)
}

fn read_part(terminal: &Terminal, path: &Path) -> Result<SecretPart> {
    warn_if_shared(path, &terminal.events());
    let bytes = Zeroizing::new(input::read(path)?);
    std::str::from_utf8(&bytes)
        .map_err(|_| PartError::Format)
        .and_then(SecretPart::parse)
        .map_err(|error| {
            let (path, why) = (path.display(), with_causes(&error));
            Failure::Other.error(format!("reading the part {path}: {why}"))
        })
}
