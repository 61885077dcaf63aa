//! Stand-ins for the inputs that a preview must not, or cannot, read.
//!
//! A file with a secret is replaced by its digest, so that a change shows without its content.

use super::private::{self, PrivateSources};
use super::revision::RecipeState;
use crate::lock::FollowedRelease;
use crate::output::gitignore::PrivateFile;
use crate::project::inputs::InputKind;
use crate::project::request::BuildRequest;
use crate::project::{Project, ProjectError};
use imgbuild_base::{AnyError, Digest, input};
use imgbuild_cluster::secrets::SecretFiles;
use imgbuild_cluster::{Composer, Passphrase, Passphrases, RecipeFiles};
use imgbuild_pki::{ClusterSecret, SecretValue};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::PassphraseSource;
use imgbuild_recipe::values::SourcePath;
use std::collections::BTreeSet;

/// Returns one of several made-up cluster secrets.
pub(super) fn secret(variant: u8) -> ClusterSecret {
    ClusterSecret::from_bytes([variant; 32])
}

#[derive(Clone, Debug)]
pub(super) struct StandIns {
    /// The digests of the files of brought secrets, by the file's name.
    secrets: Vec<(String, String)>,
    passphrases: Vec<(PassphraseSource, String)>,
}

impl StandIns {
    pub(super) fn new(project: &Project) -> Self {
        let recipe = &project.recipe;
        let digest = |file: &str| digest_file(project, file);
        let passphrases = list_passphrases(recipe)
            .map(|source| (source.clone(), digest(&name_passphrase(source))));
        Self {
            secrets: (list_secret_files(recipe).map(|file| (file.clone(), digest(&file))))
                .collect(),
            passphrases: passphrases.collect(),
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
                .with_followed_nodes(FollowedRelease::map_names(lock.release.as_ref()))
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

fn digest_file(project: &Project, file: &str) -> String {
    let skipped = &project.skipped;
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

pub(super) fn find_upload_credentials(recipe: &Recipe) -> Option<&SourcePath> {
    Some(&recipe.snapshots.as_ref()?.upload.as_ref()?.credentials)
}

/// Returns the inputs that are not there, and that a checkout need not have: secrets, and what git ignores.
pub fn list_unreadable(state: &RecipeState) -> BTreeSet<String> {
    let project = &state.project;
    let is_excused = |(path, kind): &(String, InputKind)| {
        let file = project.resolve_path(path);
        fs_err::File::open(&file).is_err()
            && match kind {
                InputKind::Secret => true,
                InputKind::File => private::is_ignored(state.locator(), PrivateFile::File(&file)),
                InputKind::Tree => {
                    private::is_ignored(state.locator(), PrivateFile::Directory(&file))
                }
                InputKind::Package | InputKind::GoModule => false,
            }
    };
    let files = project.list_inputs().into_iter().filter(is_excused);
    let variables = list_passphrases(&project.recipe)
        .filter(|source| matches!(source, PassphraseSource::Environment(_)));
    let files = files.map(|(path, _)| path);
    files.chain(variables.map(name_passphrase)).collect()
}

/// Reads the recipe's files, with the errors that `check` has for them.
pub(super) fn read_sources(state: &RecipeState) -> Result<(RecipeFiles, PrivateSources), AnyError> {
    let (project, recipe) = (&state.project, &state.project.recipe);
    let mut files = project.read_all_sources().into_result()?;
    let private = PrivateSources::find(state, &files);
    // In a checkout without the key, these are still encrypted, and would fail every check.
    let is_locked = |path: &SourcePath, bytes: &[u8]| {
        str::from_utf8(bytes).is_err()
            && private.is_filtered(&project.resolve_path(&path.to_string()))
    };
    let locked = files.iter().filter(|(path, bytes)| is_locked(path, bytes));
    let locked = locked.map(|(path, bytes)| (path.clone(), make_value(bytes)));
    for (path, digest) in Vec::from_iter(locked) {
        files.insert(path, format!("# {digest}\n").into());
    }
    if let Some(path) = find_upload_credentials(recipe) {
        let digest = digest_file(project, &path.to_string());
        files.insert(path.clone(), format!("key:{digest}").into());
    }
    if let Some(error) = files.find_template_errors(recipe).next() {
        return Err(ProjectError::Template(error).into());
    }
    Ok((files, private))
}
