//! Stand-ins for the inputs that a preview must not, or cannot, read.
//!
//! A file with a secret is replaced by its digest, so that a change shows without its content.

use crate::project::Project;
use crate::project::authority::with_quick_keys;
use crate::project::request::BuildRequest;
use imgbuild_base::{AnyError, Digest, KeyKind, input};
use imgbuild_cluster::secrets::SecretFiles;
use imgbuild_cluster::{Composer, Passphrase, Passphrases, RecipeFiles};
use imgbuild_pki::{ClusterSecret, SecretValue};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{PassphraseSource, PkiAuthority};
use imgbuild_recipe::values::SourcePath;
use std::collections::BTreeSet;

/// The lifetime of the CA that stands in for the owner's. It outlasts any certificate.
const AUTHORITY_DAYS: u32 = 50 * 365;

/// Returns one of several made-up cluster secrets.
pub(super) fn secret(variant: u8) -> ClusterSecret {
    ClusterSecret::from_bytes([variant; 32])
}

#[derive(Clone, Debug)]
pub(super) struct StandIns {
    /// The digests of the files of brought secrets, by the file's name.
    secrets: Vec<(String, String)>,
    passphrases: Vec<(PassphraseSource, String)>,
    /// The digest of the owner's CA certificate.
    pub(super) authority: Option<String>,
    pub(super) key_kinds: BTreeSet<String>,
}

impl StandIns {
    pub(super) fn new(project: &Project, skipped: &BTreeSet<String>) -> Self {
        let recipe = &project.recipe;
        let digest = |file: &str| digest_file(project, file, skipped);
        let passphrases = list_passphrases(recipe)
            .map(|source| (source.clone(), digest(&name_passphrase(source))));
        Self {
            secrets: (list_secret_files(recipe).map(|file| (file.clone(), digest(&file))))
                .collect(),
            passphrases: passphrases.collect(),
            authority: find_authority(recipe).map(digest),
            key_kinds: list_key_kinds(recipe),
        }
    }

    /// Returns stand-ins that differ for each variant, and depend on no file.
    pub(super) fn vary(&self, variant: u8) -> Self {
        let mut varied = self.clone();
        let secrets = varied.secrets.iter_mut().map(|(_, value)| value);
        for value in secrets.chain(varied.passphrases.iter_mut().map(|(_, value)| value)) {
            *value = make_value(&[variant]);
        }
        varied
    }

    pub(super) fn composer<'a>(
        &self,
        request: &BuildRequest,
        project: &'a Project,
        secret: &'a ClusterSecret,
        sources: &'a RecipeFiles,
    ) -> Result<Composer<'a>, AnyError> {
        let (lock, times) = (&request.lock, request.times);
        let secrets: SecretFiles = (self.secrets.iter())
            .map(|(file, value)| {
                (
                    file.clone(),
                    SecretValue::of_file(value.as_bytes().to_vec().into()),
                )
            })
            .collect();
        let passphrases: Passphrases = (self.passphrases.iter())
            .filter_map(|(source, value)| Some((source.clone(), Passphrase::new(value).ok()?)))
            .collect();
        Ok(
            Composer::new(&project.recipe, secret, times.issuance(lock), sources)?
                .with_lock_time(times.now)
                .with_packages_locked(lock.epoch)
                .with_secret_files(secrets)
                .with_passphrases(passphrases),
        )
    }
}

/// Returns 32 hexadecimal digits, which are valid as a password of any kind.
pub(super) fn make_value(from: &[u8]) -> String {
    format!("{:.32}", Digest::of(from).to_string())
}

fn digest_file(project: &Project, file: &str, skipped: &BTreeSet<String>) -> String {
    let bytes = (!skipped.contains(file)).then(|| input::read(project.resolve_path(file)).ok());
    make_value(&bytes.flatten().unwrap_or_default())
}

fn list_secret_files(recipe: &Recipe) -> impl Iterator<Item = String> {
    let of_nodes = (recipe.secrets.iter())
        .flat_map(|secret| (recipe.nodes.iter()).filter_map(|node| secret.file(Some(&node.name))));
    BTreeSet::from_iter(of_nodes).into_iter()
}

fn list_passphrases(recipe: &Recipe) -> impl Iterator<Item = &PassphraseSource> {
    let networks = recipe
        .nodes
        .iter()
        .filter_map(|node| node.network.wifi.as_ref());
    networks.map(|wifi| &wifi.passphrase)
}

/// Returns the name of a passphrase's file, or that of its variable after a `$`.
fn name_passphrase(source: &PassphraseSource) -> String {
    match source {
        PassphraseSource::File(file) => file.as_path().display().to_string(),
        PassphraseSource::Environment(name) => format!("${name}"),
    }
}

fn list_key_kinds(recipe: &Recipe) -> BTreeSet<String> {
    let leaves = (recipe.nodes.iter().map(|node| node.pki.leaf)).chain(recipe.pki.extra_leaves());
    leaves.map(|leaf| leaf.key.as_str().to_owned()).collect()
}

fn find_authority(recipe: &Recipe) -> Option<&str> {
    match &recipe.pki.authority {
        PkiAuthority::Own { cert, .. } => Some(cert.as_str()),
        PkiAuthority::Derived { .. } => None,
    }
}

pub(super) fn find_upload_credentials(recipe: &Recipe) -> Option<&SourcePath> {
    Some(&recipe.snapshots.as_ref()?.upload.as_ref()?.credentials)
}

/// Returns the inputs of node layers that are not there, such as secrets that are not in git.
pub fn list_unreadable(project: &Project) -> BTreeSet<String> {
    let recipe = &project.recipe;
    let systems = || recipe.nodes.iter().map(|node| &node.system);
    let sources = (systems().flat_map(|system| system.sources()))
        .chain(systems().flat_map(|system| system.trees()))
        .chain(find_upload_credentials(recipe));
    let all = (sources.map(ToString::to_string))
        .chain(list_secret_files(recipe))
        .chain(list_passphrases(recipe).map(name_passphrase))
        .chain(find_authority(recipe).map(str::to_owned));
    all.filter(|file| fs_err::File::open(project.resolve_path(file)).is_err())
        .collect()
}

/// Reads the recipe's files. Those in `skipped` are empty.
pub(super) fn read_sources(
    project: &Project,
    skipped: &BTreeSet<String>,
) -> Result<RecipeFiles, AnyError> {
    let recipe = &project.recipe;
    let read = project.read_all_sources();
    let mut files = read.files;
    let is_skipped = |path: &&SourcePath| skipped.contains(&path.to_string());
    let mut is_complete = true;
    for system in recipe.nodes.iter().map(|node| &node.system) {
        for path in system.sources().filter(is_skipped) {
            files.insert(path.clone(), bytes::Bytes::new());
        }
        for path in system.trees().filter(is_skipped) {
            files.clear_tree(path.clone());
        }
        is_complete &= system.sources().all(|path| files.get(path).is_some())
            && system.trees().all(|path| files.tree(path).is_some());
    }
    if let Some(error) = read.errors.into_iter().next().filter(|_| !is_complete) {
        return Err(error.into());
    }
    if let Some(path) = find_upload_credentials(recipe) {
        let digest = digest_file(project, &path.to_string(), skipped);
        files.insert(path.clone(), format!("key:{digest}").into());
    }
    Ok(files)
}

/// Replaces the owner's CA, whose key is not available, and RSA keys, which are slow to derive.
pub(super) fn replace_keys(recipe: &mut Recipe) {
    if find_authority(recipe).is_some() {
        recipe.pki.authority = PkiAuthority::Derived {
            common_name: "the owner's CA",
            key: KeyKind::P256,
            days: AUTHORITY_DAYS,
        };
    }
    with_quick_keys(recipe);
}
