//! Writes a release's metadata. Each file is written before the files that describe it, so the
//! checksums and their signature come last.

use super::about::ReleaseDraft;
use super::error::ReleaseError;
use super::names::{MANIFEST, NOTES, PAGE, PROVENANCE, SIGNATURE, SUMS, input_path};
use super::request::{ReleaseRequest, Signer};
use super::staging::StagingDir;
use super::{go_programs, materials, notes, page};
use imgbuild_attest::manifest::{self, Builder, ImageRecord};
use imgbuild_attest::provenance::{ReleaseOrigin, Statement};
use imgbuild_attest::sbom::{Bom, ImageContent};
use imgbuild_attest::{Envelope, FileRecord, Manifest, SigningKey, Sums, json};
use imgbuild_base::{Arch, Tree};
use imgbuild_engine::images::assembly::Assembly;
use imgbuild_engine::images::shared_layer;
use imgbuild_engine::project::request::PublicInputs;
use imgbuild_pki::SecretFingerprint;
use std::collections::BTreeMap;

/// Inputs and destination for a release's documents.
pub(super) struct DocumentWriter<'a> {
    pub(super) request: &'a ReleaseRequest,
    pub(super) inputs: &'a PublicInputs,
    pub(super) assembly: &'a Assembly<'a>,
    pub(super) staging: &'a StagingDir,
    /// Fingerprint of the secret that the per-node images were built with.
    pub(super) secret: Option<SecretFingerprint>,
}

impl DocumentWriter<'_> {
    /// Writes the documents. Returns the manifest and all files except the checksums and their
    /// signature.
    pub(super) fn write(
        &self,
        images: Vec<ImageRecord>,
        layers: Vec<FileRecord>,
        updates: Vec<FileRecord>,
        secure_boot: Vec<FileRecord>,
        results: Vec<FileRecord>,
    ) -> Result<(Manifest, Vec<FileRecord>), ReleaseError> {
        let project = &self.request.build.project;
        let machine = project.recipe.image.machine;
        let epoch = self.assembly.plan().epoch;
        let (recipe, lock) = self.write_inputs()?;
        let key = self.request.signer.as_ref().map(Signer::public_key);
        let about = ReleaseDraft {
            recipe_file: &recipe.path,
            lock_file: &lock.path,
            name: project.name(),
            recipe: &project.recipe,
            epoch,
            images: &images,
            layers: &layers,
            key: key.as_ref(),
        };
        let mut bills = BTreeMap::new();
        for arch in project.recipe.archs() {
            bills.insert(arch, self.build_sbom(arch)?);
        }
        let put = |name: &str, text: String| self.staging.put_public(name, text.as_bytes());
        let notes = put(NOTES, notes::render(&about))?;
        let labels = self
            .assembly
            .disk_layers()
            .into_iter()
            .map(|(name, layer)| (name, layer.label()))
            .collect();
        let page = put(PAGE, page::html(&about, &bills, &labels)?)?;
        let mut sboms = BTreeMap::new();
        for (arch, bill) in &bills {
            sboms.insert(*arch, put(&format!("sbom-{arch}.cdx.json"), json(bill)?)?);
        }
        let manifest = Manifest {
            version: manifest::VERSION,
            name: project.name().to_owned(),
            builder: Builder::this(),
            epoch,
            board: machine.board.as_str().to_owned(),
            arch: machine.arch,
            recipe,
            lock,
            sboms,
            notes,
            page,
            secret_fingerprint: self.secret.map(|secret| secret.to_string()),
            layers,
            updates,
            secure_boot,
            results,
            images,
        };
        let text = json(&manifest)?;
        let own = self.staging.put_public(MANIFEST, text.as_bytes())?;
        let mut files: Vec<FileRecord> = manifest.files().cloned().chain([own]).collect();
        let provenance = self.write_provenance(&manifest, &files)?;
        files.push(provenance);
        files.sort_by(|a, b| a.path.cmp(&b.path));
        self.write_checksums(&manifest, &files)?;
        Ok((manifest, files))
    }

    /// Writes the recipe and lock, which allow the build to be reproduced.
    fn write_inputs(&self) -> Result<(FileRecord, FileRecord), ReleaseError> {
        let name = self.request.build.project.name();
        let put = |kind: &str, text: &str| {
            let path = input_path(name, kind);
            self.staging.put_public(&path, text.as_bytes())
        };
        Ok((
            put("toml", &self.inputs.recipe)?,
            put("lock", &self.inputs.lock)?,
        ))
    }

    fn build_sbom(&self, arch: Arch) -> Result<Bom, ReleaseError> {
        let build = &self.request.build;

        let plan = self.assembly.plan();
        let packages = shared_layer::unpack_packages(plan, arch, &build.resources, &build.events)?;
        let boots: Vec<Tree> = self
            .assembly
            .shared_disks()
            .iter()
            .filter(|disk| disk.machine().arch == arch)
            .map(|disk| Ok(disk.content()?.boot.clone()))
            .collect::<Result<_, ReleaseError>>()?;
        Ok(Bom::new(&ImageContent {
            name: build.project.name(),
            arch,
            epoch: plan.epoch,
            parts: materials::sbom_items(
                materials::arch_materials(&build.lock, &build.project.recipe, arch),
                &packages,
                &boots,
            ),
            debian: build.project.recipe.image.suite.version(),
            embedded: go_programs::embedded_modules(self.assembly, arch)?,
            files: materials::public_files(self.assembly, arch)?,
        })?)
    }

    fn write_provenance(
        &self,
        manifest: &Manifest,
        files: &[FileRecord],
    ) -> Result<FileRecord, ReleaseError> {
        let outputs: Vec<_> = files
            .iter()
            .map(|file| (file.path.clone(), file.sha256))
            .collect();
        let statement = Statement::new(&ReleaseOrigin {
            name: &manifest.name,
            builder: &manifest.builder,
            epoch: manifest.epoch,
            recipe: &manifest.recipe,
            lock: &manifest.lock,
            secrets: self.request.secrets,
            packing: self.request.packing,
            materials: &materials::lock_materials(&self.request.build.lock),
            outputs: &outputs,
        });
        let statement = serde_json::to_vec(&statement)?;
        let envelope = match &self.request.signer {
            None => Envelope::seal(&statement, None),
            Some(Signer::Own(key)) => Envelope::seal(&statement, Some(key)),
            Some(Signer::Other { key, provenance }) => {
                Envelope::seal_like(&statement, provenance, key)
            }
        };
        let line = envelope.to_line()?;
        self.staging.put_public(PROVENANCE, line.as_bytes())
    }

    fn write_checksums(
        &self,
        manifest: &Manifest,
        files: &[FileRecord],
    ) -> Result<(), ReleaseError> {
        let sums = files
            .iter()
            .map(|file| (file.path.clone(), file.sha256))
            .collect::<Sums>()
            .to_string();
        self.staging.put_public(SUMS, sums.as_bytes())?;
        if let Some(Signer::Own(key)) = &self.request.signer {
            let signature = sign_checksums(key, sums.as_bytes(), manifest);
            self.staging.put_public(SIGNATURE, signature.as_bytes())?;
        }
        Ok(())
    }
}

/// Returns the text of a signature file.
pub(crate) fn sign_checksums(key: &SigningKey, sums: &[u8], manifest: &Manifest) -> String {
    let comment = format!("imgbuild release {} {}", manifest.name, manifest.epoch);
    key.sign(sums, &comment)
}
