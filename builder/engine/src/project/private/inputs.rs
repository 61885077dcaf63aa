//! The list of a cluster's private inputs.

use crate::output::gitignore::{PrivateFile, Tracking, find_tracking, keep_out_of_git};
use crate::output::permissions::quote_operand;
use crate::project::Project;
use imgbuild_base::{AnyError, Events, Failure, Kind, Tree, credentials, input};
use imgbuild_golang::LocalModule;
use imgbuild_pki::{ClusterSecret, is_sealed};
use imgbuild_recipe::public_recipe;
use imgbuild_recipe::resolved::{PassphraseSource, PkiAuthority, SecureBoot};
use imgbuild_recipe::values::SourcePath;
use memchr::memmem;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// In bytes. No secret or key may be larger.
const MAX_SIZE: u64 = 1 << 20;
/// A shorter value, such as `admin`, may be the whole of an unrelated file.
const MIN_COPY_LENGTH: usize = 8;
/// A shorter value may be part of an unrelated file.
const MIN_PART_LENGTH: usize = 16;

/// The files and values that must not be published. They are recognised by identity, which covers
/// links, and by content, which covers copies. Encrypted files are not decrypted for this.
pub(crate) struct PrivateInputs {
    inputs: Vec<PrivateInput>,
    /// The output directory, whose images have the nodes' keys.
    images: PathBuf,
}

struct PrivateInput {
    /// Its name in messages.
    name: String,
    /// The device and inode of its file.
    identity: Option<(u64, u64)>,
    /// Without surrounding whitespace. Empty if it cannot be read.
    value: Zeroizing<Vec<u8>>,
}

impl PrivateInput {
    /// Returns `None` for a missing file, which a release does not need, and for a pipe, which can
    /// be read only once.
    fn from_file(path: &Path, role: &str) -> Option<Self> {
        let about = fs_err::metadata(path).ok().filter(|it| it.is_file())?;
        let content = read_small_file(path).unwrap_or_default();
        Some(Self {
            identity: Some((about.dev(), about.ino())),
            ..Self::from_value(&content, format!("{role} ({})", path.display()))
        })
    }

    fn from_value(value: &[u8], name: String) -> Self {
        Self {
            name,
            identity: None,
            value: Zeroizing::new(value.trim_ascii().to_vec()),
        }
    }

    fn is_in(&self, content: &[u8]) -> bool {
        match self.value.len() {
            MIN_PART_LENGTH.. => memmem::find(content, &self.value).is_some(),
            MIN_COPY_LENGTH.. => content.trim_ascii() == &self.value[..],
            _ => false,
        }
    }
}

/// Reads a regular file, unless it is too large for a secret or key.
fn read_small_file(path: &Path) -> Option<Zeroizing<Vec<u8>>> {
    let about = fs_err::metadata(path).ok()?;
    let content = (about.is_file() && about.len() <= MAX_SIZE).then(|| input::read(path));
    content?.ok().map(Zeroizing::new)
}

/// Returns an error for each private file that git would commit unencrypted. `secret` is the file of the
/// cluster's secret.
pub(crate) fn find_tracked_inputs(project: &Project, secret: &Path) -> Vec<AnyError> {
    let mut paths = BTreeSet::from_iter(private_files(project).into_keys());
    paths.insert(secret.to_owned());
    paths.retain(|path| {
        read_small_file(path)
            .is_some_and(|content| find_tracking(path, &content) == Tracking::Plain)
    });
    let refuse = |path: PathBuf| {
        let error = Failure::Recipe.error(format!(
            "git tracks the secret {} unencrypted",
            path.display()
        ));
        error.hint(format!(
            "run `git rm --cached {}`, or encrypt it and add it again. If it was ever pushed, treat it as \
             leaked (see docs/security.md)",
            quote_operand(&path)
        ))
    };
    paths.into_iter().map(refuse).collect()
}

/// Makes git ignore the recipe's unencrypted private files.
pub fn keep_inputs_out_of_git(project: &Project, events: &Events) {
    for path in recipe_private_files(project).keys() {
        if let Some(content) = read_small_file(path)
            && find_tracking(path, &content) == Tracking::None
            && !is_sealed(&content)
        {
            keep_out_of_git(PrivateFile::File(path), events);
        }
    }
}

/// Returns the private files that a build needs and this checkout lacks, apart from the cluster's secret.
pub fn list_absent_inputs(project: &Project) -> Vec<PathBuf> {
    let files = recipe_private_files(project).into_keys();
    (files.filter(|path| *path != project.secret_path() && !path.exists())).collect()
}

/// Returns the private files, each with its role: the recipe's, and the user's own.
fn private_files(project: &Project) -> BTreeMap<PathBuf, String> {
    let mut files = project.private_files.clone();
    let logins = imgbuild_fetch::netrc::path();
    files.extend(logins.map(|path| (path, "your logins for web servers".to_owned())));
    files.extend(recipe_private_files(project));
    files
}

fn recipe_private_files(project: &Project) -> BTreeMap<PathBuf, String> {
    let recipe = &project.recipe;
    let mut files = BTreeMap::new();
    let mut add = |path: PathBuf, role: &str| files.insert(path, role.to_owned());
    add(project.secret_path(), "the cluster's secret");
    if let PkiAuthority::Own { key: Some(key), .. } = &recipe.pki.authority {
        add(project.resolve_path(key.as_str()), "the key of your CA");
    }
    if let SecureBoot::Own { files: Some(own) } = &recipe.image.secure_boot {
        add(
            project.resolve_path(own.key.as_str()),
            "your Secure Boot key",
        );
    }
    if let Some(upload) = recipe.snapshots.as_ref().and_then(|it| it.upload.as_ref()) {
        let path = project.resolve_path(&upload.credentials.to_string());
        add(path, "the credentials for snapshots");
    }
    for node in &recipe.nodes {
        for secret in &recipe.secrets {
            if let Some(path) = secret.file(Some(&node.name)) {
                let role = format!("the secret {}", secret.name);
                add(project.resolve_path(&path), &role);
            }
        }
        let wifi = node.network.wifi.as_ref();
        if let Some(PassphraseSource::File(path)) = wifi.map(|wifi| &wifi.passphrase) {
            let path = project.resolve_path(&path.as_path().to_string_lossy());
            add(path, "the Wi-Fi passphrase");
        }
    }
    files
}

/// Returns the private values that have no file of their own.
fn private_values(project: &Project) -> Vec<PrivateInput> {
    let recipe = &project.recipe;
    let mut values = Vec::new();
    for url in recipe.urls() {
        let name = format!("the credentials of {}", credentials::hide(url));
        let found = credentials::secrets(url);
        values.extend(found.map(|value| PrivateInput::from_value(value.as_bytes(), name.clone())));
    }
    for wifi in recipe
        .nodes
        .iter()
        .filter_map(|it| it.network.wifi.as_ref())
    {
        if let PassphraseSource::Environment(variable) = &wifi.passphrase
            && let Ok(value) = std::env::var(variable.as_str()).map(Zeroizing::new)
        {
            let name = format!("the Wi-Fi passphrase (${variable})");
            values.push(PrivateInput::from_value(value.as_bytes(), name));
        }
    }
    values.dedup_by(|a, b| a.value == b.value);
    values
}

impl PrivateInputs {
    pub(crate) fn of(project: &Project) -> Self {
        let files = private_files(project);
        let files = files.iter();
        let files = files.filter_map(|(path, role)| PrivateInput::from_file(path, role));
        Self {
            inputs: files.chain(private_values(project)).collect(),
            images: project.out_path(),
        }
    }

    /// Returns the name of a private input in `content`. `file` is the file that it was read from.
    pub(crate) fn find(&self, file: Option<&Path>, content: &[u8]) -> Option<&str> {
        let about = file.and_then(|file| fs_err::metadata(file).ok());
        let identity = about.map(|about| (about.dev(), about.ino()));
        let is_same = |input: &&PrivateInput| identity.is_some() && input.identity == identity;
        let found = (self.inputs.iter().find(is_same))
            .or_else(|| self.inputs.iter().find(|input| input.is_in(content)));
        let name = found.map(|input| input.name.as_str());
        name.or_else(|| has_cluster_secret(content).then_some("the secret of a cluster"))
    }

    /// Describes a private input among the files that a program is compiled from.
    pub(crate) fn find_in_module(&self, module: &LocalModule) -> Option<String> {
        if module.overlaps(&self.images) {
            return Some(self.images.display().to_string());
        }
        module.files().find_map(|(path, content)| {
            let input = self.find(Some(&path), content)?;
            Some(format!("{}, which contains {input}", path.display()))
        })
    }

    /// Checks the files of the user's own package `source`, which go into the base layer.
    pub(crate) fn check_package(&self, source: &SourcePath, files: &Tree) -> Result<(), AnyError> {
        for (path, entry) in files.iter() {
            if let Kind::File(body) = &entry.kind
                && let Some(input) = self.find(None, body.bytes())
            {
                let path = path.absolute();
                return Err(Failure::Recipe
                    .error(format!("packages are public, but {path} in {source} contains {input}"))
                    .hint("build the package without it, and add it as a [[file]] with `mode = \"0600\"`"));
            }
        }
        Ok(())
    }

    /// Checks the settings that end up in shared layers, boot files and releases.
    pub(crate) fn check_settings(&self, project: &Project) -> Result<(), AnyError> {
        let public = public_recipe(project.text(), &project.recipe)
            .map_err(|error| Failure::Recipe.error(error))?;
        match self.find(None, public.as_bytes()) {
            None => Ok(()),
            Some(input) => Err(Failure::Recipe
                .error(format!("a public setting in the recipe contains {input}"))
                .hint(
                    "remove it from `kernel.args`, `image.debconf` or a program's `set`, and pass \
                     it in a [[file]] with `mode = \"0600\"`",
                )),
        }
    }
}

/// Whether `content` has the unencrypted secret of any cluster. Its checksum rules out text that
/// only mentions the format.
pub(super) fn has_cluster_secret(content: &[u8]) -> bool {
    let tags = ClusterSecret::TAGS.iter();
    let mut starts = tags.flat_map(|tag| memmem::find_iter(content, tag));
    starts.any(|start| ClusterSecret::is_at_start_of(&content[start..]))
}
