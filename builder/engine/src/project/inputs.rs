//! Lists the files and directories next to a recipe that a build reads.

use super::Project;
use imgbuild_recipe::resolved::{
    ArtifactSource, ImageOrigin, PassphraseSource, PkiAuthority, SecureBoot,
};
use imgbuild_recipe::values::GoSource;
use std::collections::BTreeSet;
use std::path::Path;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum InputKind {
    File,
    Tree,
    /// A file that only nodes may read.
    Secret,
    /// A Debian package, which the lock pins and the store keeps.
    Package,
    GoModule,
}

impl Project {
    /// Returns the paths as the recipe has them. It leaves out the recipe's own files, the lock, and the keys
    /// that only sign.
    pub(crate) fn list_inputs(&self) -> BTreeSet<(String, InputKind)> {
        let recipe = &self.recipe;
        let mut inputs = BTreeSet::new();
        let mut add = |path: &dyn ToString, kind| inputs.insert((path.to_string(), kind));
        for node in &recipe.nodes {
            let system = &node.system;
            for path in system.sources().cloned().chain(system.overlay_files()) {
                add(&path, InputKind::File);
            }
            for path in system.trees() {
                add(path, InputKind::Tree);
            }
            for path in system.base.sources.values() {
                add(path, InputKind::Package);
            }
            for path in (recipe.secrets.iter()).filter_map(|it| it.file(Some(&node.name))) {
                add(&path, InputKind::Secret);
            }
            let passphrase = node.network.wifi.as_ref().map(|wifi| &wifi.passphrase);
            if let Some(PassphraseSource::File(path)) = passphrase {
                add(&path.as_path().display(), InputKind::Secret);
            }
        }
        for artifact in recipe.artifacts() {
            if let ArtifactSource::ContainerImage(image) = &artifact.source
                && let ImageOrigin::Archive(path) = &image.origin
            {
                add(path, InputKind::File);
            } else if let ArtifactSource::Program(program) = &artifact.source
                && let GoSource::Local(dir) = &program.go
            {
                add(
                    &dir.resolve_in(Path::new("")).display(),
                    InputKind::GoModule,
                );
            }
        }
        let of_admin = (recipe.admin_files.iter()).filter_map(|file| file.content.source());
        let recipients = recipe.snapshots.iter().flat_map(|it| &it.recipients);
        for path in of_admin.chain(recipients) {
            add(path, InputKind::File);
        }
        for upload in recipe.snapshots.iter().filter_map(|it| it.upload.as_ref()) {
            add(&upload.credentials, InputKind::Secret);
        }
        if let PkiAuthority::Own { cert, .. } = &recipe.pki.authority {
            add(&cert.as_str(), InputKind::File);
        }
        if let SecureBoot::Own { files: Some(files) } = &recipe.image.secure_boot {
            add(&files.cert.as_str(), InputKind::File);
        }
        inputs
    }
}
