//! The signing CA, either derived from the cluster secret or supplied by the user. A user's CA is
//! read in place and never copied.

use crate::output::permissions::quote_operand;
use crate::project::Project;
use imgbuild_base::{AnyError, Failure, input};
use imgbuild_cluster::{Composer, Issuance, KeyGenerations, RecipeFiles};
use imgbuild_pki::{Authority, Certificate, ClusterSecret, Validity};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::foreign::{PemExtractionHint, pem_extraction_hint};
use imgbuild_recipe::resolved::{KeyKind, PkiAuthority, SecretKind, SecretSource};
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// CA files supplied by the caller. These override the ones in the recipe.
#[derive(Clone, Debug, Default)]
pub struct AuthorityFiles {
    /// The CA certificate (PEM), optionally followed by its chain.
    pub cert: Option<PathBuf>,
    /// The CA's private key (PEM, without a passphrase).
    pub key: Option<PathBuf>,
}

impl AuthorityFiles {
    /// Returns the generation that the owner's CA stands for, if these files or the recipe name one that
    /// `keys` still trust.
    pub fn find_generation(&self, recipe: &Recipe, keys: KeyGenerations) -> Option<u32> {
        let is_in_recipe = matches!(recipe.pki.authority, PkiAuthority::Own { .. });
        let is_named = is_in_recipe || self.cert.is_some() || self.key.is_some();
        keys.find_own_authority().filter(|_| is_named)
    }
}

/// The files of a user-supplied CA.
struct UserCaFiles {
    cert: PathBuf,
    key: PathBuf,
}

/// Locates the user-supplied CA, if any. Flags override the recipe.
fn locate_user_ca(
    project: &Project,
    given: &AuthorityFiles,
    keys: KeyGenerations,
) -> Result<Option<UserCaFiles>, AnyError> {
    if given.find_generation(&project.recipe, keys).is_none() {
        return Ok(None);
    }
    let (cert, key) = match &project.recipe.pki.authority {
        PkiAuthority::Derived(_) => (None, None),
        PkiAuthority::Own { cert, key, .. } => (
            Some(project.resolve_path(cert.as_str())),
            key.as_ref().map(|key| project.resolve_path(key.as_str())),
        ),
    };
    match (given.cert.clone().or(cert), given.key.clone().or(key)) {
        (None, None) => Ok(None),
        (Some(cert), Some(key)) => Ok(Some(UserCaFiles { cert, key })),
        (Some(_), None) => Err(missing_file_error("the key", "--ca-key")),
        (None, Some(_)) => Err(missing_file_error("the certificate", "--ca-cert")),
    }
}

fn missing_file_error(what: &str, option: &str) -> AnyError {
    Failure::Recipe
        .error(format!("{what} of your own CA is missing"))
        .hint(format!(
            "pass it with {option} FILE, or set it in the recipe's [pki]"
        ))
}

/// Checks that a user-supplied CA can sign everything the cluster needs, if its files
/// are on this machine. This depends only on names and validity periods, so no secret is needed.
/// Returns that CA's validity.
pub fn check(
    project: &Project,
    given: &AuthorityFiles,
    issuance: Issuance,
) -> Result<Option<Validity>, AnyError> {
    let files = locate_user_ca(project, given, issuance.keys).ok().flatten();
    if !files.is_some_and(|files| files.cert.exists() && files.key.exists()) {
        return Ok(None);
    }
    let mut project = project.clone();
    with_quick_keys(&mut project.recipe);
    let (secret, sources) = (ClusterSecret::from_bytes([0; 32]), RecipeFiles::default());
    let composer = create_composer(&project, given, &secret, issuance, &sources)?;
    composer.build_admin_files()?;
    for node in &project.recipe.nodes {
        composer.certificate_tree(node)?;
    }
    Ok(Some(composer.authority().certificate().validity()))
}

/// Switches all keys but the CA's to P-256. RSA keys take seconds each to generate, and the key type makes
/// no difference to the CA.
pub(crate) fn with_quick_keys(recipe: &mut Recipe) {
    list_key_kinds(recipe).for_each(|(_, kind)| *kind = KeyKind::P256);
}

/// Returns the type of each key but the CA's, with the name of its holder.
pub(crate) fn list_key_kinds(recipe: &mut Recipe) -> impl Iterator<Item = (String, &mut KeyKind)> {
    let pki = &mut recipe.pki;
    let nodes = recipe.nodes.iter_mut();
    let nodes = nodes.map(|it| (format!("the node {}", it.name), &mut it.pki.leaf.key));
    let clients = pki.clients.iter_mut();
    let clients = clients.map(|it| (format!("the client {}", it.name), &mut it.leaf.key));
    let servers = pki.servers.iter_mut();
    let servers = servers.map(|it| (format!("the server {}", it.name), &mut it.leaf.key));
    let authorities = pki.authorities.iter_mut();
    let authorities = authorities.map(|it| (format!("the CA {}", it.name), &mut it.leaf.key));
    let secrets = recipe
        .secrets
        .iter_mut()
        .filter_map(|secret| match &mut secret.source {
            SecretSource::Derived {
                kind: SecretKind::Key(key),
                ..
            } => Some((format!("the secret {}", secret.name), key)),
            _ => None,
        });
    let admin = ("the administrator".to_owned(), &mut pki.leaf.key);
    let certificates = nodes.chain(clients).chain(servers).chain(authorities);
    certificates.chain(secrets).chain([admin])
}

/// Creates the composer for the project's cluster, with the CA selected by the recipe and `given`.
pub fn create_composer<'a>(
    project: &'a Project,
    given: &AuthorityFiles,
    secret: &'a ClusterSecret,
    issuance: Issuance,
    sources: &'a RecipeFiles,
) -> Result<Composer<'a>, AnyError> {
    let recipe = &project.recipe;
    let Some(files) = locate_user_ca(project, given, issuance.keys)? else {
        return Ok(Composer::new(recipe, secret, issuance, sources)?);
    };
    let cert = read_pem(&files.cert, |inside| (inside.certificate, "crt"))?;
    let key = read_pem(&files.key, |inside| (inside.key, "key"))?;
    let authority = Authority::from_external(&cert, &key, issuance.from).map_err(|error| {
        let (cert, key) = (files.cert.display(), files.key.display());
        let doing = format!("reading your own CA, {cert} and {key}");
        Failure::Recipe.error(error).while_doing(doing)
    })?;
    Ok(Composer::with_authority(
        recipe, secret, issuance, sources, authority,
    )?)
}

/// A shell command that extracts one part of a file, as the text before and after the file name,
/// plus the file extension for that part.
type ExtractionCommand = ((&'static str, &'static str), &'static str);

/// Reads a PEM file. If the PEM is embedded in a different format, `part` selects the extraction
/// command to suggest. The text is zeroized on drop, because a user-supplied CA key is the only key
/// that is not derived.
pub(super) fn read_pem(
    file: &Path,
    part: impl FnOnce(PemExtractionHint) -> ExtractionCommand,
) -> Result<Zeroizing<String>, AnyError> {
    let bytes = Zeroizing::new(input::read(file).map_err(|error| Failure::Recipe.error(error))?);
    // PKCS #12 is recognised by its version field, 3 (RFC 7292 4). Keys have 0 or 1 there.
    let (what, convert) = match &bytes[..] {
        [0x30, 0x82, _, _, 2, 1, 3, ..] => ("PKCS #12", "pkcs12 -nodes"),
        [0x30, ..] if Certificate::is_der(&bytes) => ("DER", "x509 -inform der"),
        [0x30, ..] => ("DER", "pkey -inform der"),
        _ => {
            let text = Zeroizing::new(String::from_utf8_lossy(&bytes).into_owned());
            let Some(inside) = pem_extraction_hint(&text) else {
                return Ok(text);
            };
            let ((before, behind), ending) = part(inside);
            let (from, to) = (
                quote_operand(file),
                quote_operand(&file.with_extension(ending)),
            );
            let convert = format!("{before} {from}{behind} > {to}");
            return Err(not_pem_error(file, inside.what, &convert));
        }
    };
    let (from, to) = (
        quote_operand(file),
        quote_operand(&file.with_extension("pem")),
    );
    let convert = format!("openssl {convert} -in {from} -out {to}");
    Err(not_pem_error(file, what, &convert))
}

/// Returns the error for a file that is not PEM, suggesting the `convert` command.
fn not_pem_error(file: &Path, what: &str, convert: &str) -> AnyError {
    Failure::Recipe
        .error(format!(
            "{} is not PEM, which begins with \"-----BEGIN\", but {what}",
            file.display()
        ))
        .hint(format!("convert it, and use the new file: {convert}"))
}
