//! `imgbuild secret`: fingerprints, encrypts, replaces, splits and recombines a cluster's secret, and shows
//! the keys and passwords derived from it.

use super::args::{IdentityArgs, ReplaceSecretArgs, SecretArgs, SecretCommand, ShowSecretArgs};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::{PASSPHRASE, Terminal, ask_passphrase};
use imgbuild_base::{AnyError, Events, Failure, NodeName, with_causes};
use imgbuild_cluster::secrets::SecretValues;
use imgbuild_engine::output::gitignore::{PrivateFile, is_tracked_unencrypted, keep_out_of_git};
use imgbuild_engine::output::permissions::warn_if_shared;
use imgbuild_engine::output::{
    FileVisibility, make_private_dir, put_new_file, put_text, replace_file,
};
use imgbuild_engine::project::secret::SecretFile;
use imgbuild_engine::project::secret_record::SecretRecord;
use imgbuild_engine::project::{Project, boot_keys, secret_files};
use imgbuild_operate::new_secret;
use imgbuild_pki::{ClusterSecret, PartError, RecipientError, Recipients, SecretPart, state_key};
use imgbuild_recipe::resolved::Secret;
use std::io;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// Runs `imgbuild secret`.
pub(crate) fn secret(terminal: &Terminal, command: &SecretCommand) -> Result<()> {
    match command {
        SecretCommand::Fingerprint { name, opening } => {
            let (file, secret) = read_secret(terminal, name, opening)?;
            terminal.print_result(&secret.fingerprint().to_string());
            report_secret(terminal, file.path(), &secret, file.is_encrypted()?);
            Ok(())
        }
        SecretCommand::Pin { name, secret } => {
            let project = Project::find(name)?;
            let mut lock = project.matching_lock()?;
            let path = project.lock_path()?;
            let options = secret.opening.options(secret.secret.as_ref());
            let file = SecretFile::for_project(&options, &project);
            let secret = file.read(None, &terminal.events())?;
            lock.secret = Some(secret.fingerprint().to_string());
            // An unrelated secret starts a new cluster.
            lock.former_secrets.truncate(secret.history().count() - 1);
            put_text(&path, &lock.to_text()?)?;
            let shown = path.display();
            terminal.print_result(&format!(
                "{shown} now records the secret's fingerprint: commit it"
            ));
            report_secret(terminal, file.path(), &secret, file.is_encrypted()?);
            Ok(())
        }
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
            report_secret(terminal, path, &secret, false);
            Ok(())
        }
        SecretCommand::Replace(args) => replace_secret(terminal, args),
        SecretCommand::Show(args) => show_secret(terminal, args),
        SecretCommand::StateKey {
            name,
            node,
            out,
            secret,
        } => {
            let project = Project::find(name)?;
            let node = encrypted_node(&project, node)?;
            let keys = project.lock()?.map(|lock| lock.keys()).unwrap_or_default();
            let secret = read_project_secret(terminal, &project, secret)?;
            let key = state_key(&secret, keys.authority, node);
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
        "{path} is the new secret. The nodes still use the old one.\nBack up the new one and commit the \
         lock, then run `imgbuild renew {name} --ca`"
    ));
    report_secret(terminal, file.path(), &secret, file.is_encrypted()?);
    Ok(())
}

fn seal_secret(secret: &ClusterSecret, recipients: &Recipients) -> Result<String> {
    secret.to_text().seal(recipients).map_err(|error| {
        Failure::Other.error(format!("encrypting the secret: {}", with_causes(&error)))
    })
}

/// Runs `imgbuild secret show`.
fn show_secret(terminal: &Terminal, args: &ShowSecretArgs) -> Result<()> {
    let project = Project::find(&args.name)?;
    let secret = find_declared(&project, &args.wanted)?;
    let node = find_node(&project, secret, args.node.as_deref())?;
    if args.public && !secret.is_key_pair() {
        let error = Failure::Usage.error(format!("the secret {} is not a key pair", secret.name));
        return Err(error.hint("omit --public"));
    }
    let (events, opening) = (terminal.events(), &args.secret.opening);
    let options = opening.options(args.secret.secret.as_ref());
    let file = SecretFile::for_project(&options, &project);
    let files = secret_files::read(&project, [secret], &file, &events)?;
    let brought = secret.file(node).and_then(|path| files.get(&path).cloned());
    let value = match brought {
        Some(value) => value,
        None => {
            let record = match project.lock().ok().flatten() {
                Some(lock) => {
                    SecretRecord::from_output_or_lock(&project.out_path(), &project, &lock)
                }
                None => SecretRecord::from_output(&project.out_path()),
            };
            SecretValues::new(&file.read(record, &events)?, files).get(secret, node)?
        }
    };
    let out = args.out.as_deref();
    match value.public().filter(|_| args.public) {
        Some(public) => output_key(terminal, public, public.as_bytes(), out),
        None => output_key(terminal, value.to_text().expose(), value.expose(), out),
    }
}

fn find_declared<'p>(project: &'p Project, name: &str) -> Result<&'p Secret> {
    project.recipe.secret(name).ok_or_else(|| {
        let secrets = project.recipe.secrets.iter();
        let known: Vec<&str> = secrets.map(|secret| secret.name.as_str()).collect();
        let error = Failure::Recipe.error(format!("the recipe has no secret {name:?}"));
        error.hint(if known.is_empty() {
            format!("add [[secret]] with `name = {name:?}`")
        } else {
            format!("pass one of {}", known.join(", "))
        })
    })
}

/// Looks up the node of `--node`, which a secret needs if each node has its own value.
fn find_node<'p>(
    project: &'p Project,
    secret: &Secret,
    given: Option<&str>,
) -> Result<Option<&'p NodeName>> {
    let nodes = || project.recipe.nodes.iter().map(|node| &node.name);
    let found = nodes().find(|node| Some(node.as_str()) == given);
    let error = match (given, found) {
        (Some(name), None) => Failure::Recipe.error(format!("the recipe has no node {name:?}")),
        (None, _) if secret.per_node => {
            Failure::Usage.error(format!("the secret {} differs between nodes", secret.name))
        }
        _ => return Ok(found),
    };
    let known: Vec<&str> = nodes().map(NodeName::as_str).collect();
    Err(error.hint(format!("pass --node with one of {}", known.join(", "))))
}

fn encrypted_node<'p>(project: &'p Project, name: &str) -> Result<&'p NodeName> {
    let nodes = project
        .recipe
        .nodes
        .iter()
        .filter(|node| node.image.encrypt.is_on())
        .map(|node| &node.name);
    nodes
        .clone()
        .find(|node| node.as_str() == name)
        .ok_or_else(|| {
            let known: Vec<&str> = nodes.map(NodeName::as_str).collect();
            let error = Failure::Recipe.error(format!("the recipe has no encrypted node {name:?}"));
            error.hint(if known.is_empty() {
                "set `encrypt` in the recipe's [image]".to_owned()
            } else {
                format!("pass one of {}", known.join(", "))
            })
        })
}

pub(super) fn read_project_secret(
    terminal: &Terminal,
    project: &Project,
    args: &SecretArgs,
) -> Result<ClusterSecret> {
    let file = SecretFile::for_project(&args.opening.options(args.secret.as_ref()), project);
    Ok(file.read(None, &terminal.events())?)
}

/// Writes a key's `bytes` to a new file, or prints its `text`.
fn output_key(terminal: &Terminal, text: &str, bytes: &[u8], out: Option<&Path>) -> Result<()> {
    match out {
        Some(out) => {
            write_new(out, bytes)?;
            keep_out_of_git(PrivateFile::File(out), &terminal.events());
            terminal.print_result(&format!("wrote {}", out.display()));
        }
        None => terminal.print_result(text.strip_suffix('\n').unwrap_or(text)),
    }
    terminal.print_json(&Message::SecretKey(messages::secret::DerivedKey {
        path: out.map(Path::to_owned),
        key: out.is_none().then(|| text.to_owned()),
    }));
    Ok(())
}

/// Reads the secret of the recipe `name`, or from the file `name`.
fn read_secret(
    terminal: &Terminal,
    name: &str,
    opening: &IdentityArgs,
) -> Result<(SecretFile, ClusterSecret)> {
    let path = PathBuf::from(name);
    let is_recipe = path.extension().is_some_and(|kind| kind == "toml");
    let path = if path.is_file() && !is_recipe {
        path
    } else {
        Project::find(name)?.secret_path()
    };
    let file = SecretFile::new(&opening.options(None), path);
    let secret = file.read(None, &terminal.events())?;
    Ok((file, secret))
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
            imgbuild_recipe::find::read_text(file)?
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

fn already_exists_error(path: &Path) -> AnyError {
    let error = Failure::Storage.error(format!("{} already exists", path.display()));
    error.hint("rename it, or choose another path with --out")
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

/// Creates a file that only its owner can read. Fails if it already exists.
fn write_new(path: &Path, content: &[u8]) -> Result<()> {
    match put_new_file(path, content, 0o600) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            Err(already_exists_error(path))
        }
        done => Ok(done?),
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
    let bytes = Zeroizing::new(fs_err::read(path)?);
    std::str::from_utf8(&bytes)
        .map_err(|_| PartError::Format)
        .and_then(SecretPart::parse)
        .map_err(|error| {
            let (path, why) = (path.display(), with_causes(&error));
            Failure::Other.error(format!("reading the part {path}: {why}"))
        })
}
