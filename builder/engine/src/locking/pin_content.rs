//! Pins a recipe's downloads, programs and container images.

use super::pin_go::ProgramPinner;
use super::pin_image::ImagePinner;
use super::update_policy::UpdatePolicy;
use crate::kept_downloads::fetch_once;
use crate::lock::{ContentLock, Lock, LockedDownload, LockedImage, LockedProgram};
use crate::project::Project;
use crate::resources::Resources;
use imgbuild_base::{AnyError, Arch, ByteSize, Digest, Events, Failure, credentials, with_causes};
use imgbuild_fetch::Location;
use imgbuild_formats::archive::Limits;
use imgbuild_recipe::ArtifactProblem;
use imgbuild_recipe::resolved::{
    ArtifactPlace, ArtifactSource, ContainerImage, Download, GoProgram, ImageOrigin,
};
use imgbuild_recipe::values::ArtifactName;
use imgbuild_store::{ExpectedObject, VerifiedObject};
use std::io;

pub(super) struct ContentPinner<'a> {
    pub(super) project: &'a Project,
    pub(super) old: Option<&'a Lock>,
    pub(super) update: &'a UpdatePolicy,
    pub(super) resources: &'a Resources,
    pub(super) events: &'a Events,
}

impl ContentPinner<'_> {
    /// Keeps the old pins that still apply, and fetches everything else into the store.
    pub(super) fn pin(&self) -> Result<ContentLock, AnyError> {
        let mut lock = ContentLock::default();
        for artifact in self.project.recipe.artifacts() {
            let name = &artifact.name;
            match &artifact.source {
                ArtifactSource::Program(program) => {
                    if lock.find_program(name, program).is_none() {
                        lock.programs.push(self.pin_program(name, program)?);
                    }
                }
                ArtifactSource::Download(download) => {
                    let pinned = self.pin_download(name, download, &lock)?;
                    lock.downloads.push(pinned);
                }
                ArtifactSource::ContainerImage(image) => {
                    let recipe = &self.project.recipe;
                    for arch in recipe.archs() {
                        if recipe.nodes_with_arch(arch).artifacts().contains(&artifact) {
                            lock.images.extend(self.pin_image(name, image, arch)?);
                        }
                    }
                }
            }
        }
        lock.downloads.sort();
        lock.downloads.dedup();
        lock.images.sort();
        lock.images.dedup();
        lock.programs
            .sort_by(|a, b| (&a.name, &a.settings).cmp(&(&b.name, &b.settings)));
        Ok(lock)
    }

    /// Whether to fetch a pinned input again. With a `digest` in the recipe it cannot have a newer
    /// version, so only its name causes that.
    fn should_fetch(&self, name: &str, digest: Option<Digest>) -> bool {
        self.update.is_named(name) || digest.is_none() && self.update.should_update(name)
    }

    fn pin_program(
        &self,
        name: &ArtifactName,
        program: &GoProgram,
    ) -> Result<LockedProgram, AnyError> {
        let pinner = ProgramPinner {
            project: self.project,
            old: self.old,
            update: self.update,
            resources: self.resources,
            events: self.events,
            name,
            program,
        };
        pinner.pin()
    }

    fn pin_image(
        &self,
        name: &ArtifactName,
        image: &ContainerImage,
        arch: Arch,
    ) -> Result<Option<LockedImage>, AnyError> {
        let pinner = ImagePinner {
            project: self.project,
            resources: self.resources,
            events: self.events,
            name,
            image: &image.name,
            arch,
        };
        let is_updated = self.should_fetch(image.name.reference.short_name(), image.name.digest);
        let kept = self.old.and_then(|old| {
            let pin = old.content.find_image(image, arch);
            pin.filter(|pin| pin.arch.unwrap_or(old.first_machine().arch) == arch)
        });
        let label = |pin| LockedImage {
            arch: (self.project.recipe.archs().len() > 1).then_some(arch),
            ..pin
        };
        match (&image.origin, kept.filter(|_| !is_updated)) {
            (ImageOrigin::Registry, Some(kept)) => Ok(Some(label(kept.clone()))),
            (ImageOrigin::Registry, None) => pinner.pin_from_registry().map(label).map(Some),
            (ImageOrigin::Archive(path), _) => pinner.pin_archive(path).map(Some),
            (ImageOrigin::Program { .. }, _) => Ok(None),
        }
    }

    fn pin_download(
        &self,
        name: &ArtifactName,
        download: &Download,
        new: &ContentLock,
    ) -> Result<LockedDownload, AnyError> {
        let url = credentials::remove(download.url.as_str());
        let is_same_url = |one: &&LockedDownload| one.url == url;
        let old = self.old.map(|old| &old.content).and_then(|old| {
            let own = old.find_download(name, &download.url);
            own.or_else(|| old.downloads.iter().find(is_same_url))
        });
        let kept = old.filter(|_| !self.should_fetch(name.as_str(), download.sha256));
        let known = kept
            .or_else(|| new.downloads.iter().find(is_same_url))
            .filter(|known| download.sha256.is_none_or(|wanted| wanted == known.sha256));
        let (sha256, size) = match known {
            Some(known) => (known.sha256, known.size),
            None => {
                let file = self.fetch_and_verify(name, download)?;
                let (sha256, size) = (file.digest(), file.bytes().len() as u64);
                self.report_pin(name, &url, old.map(|old| old.sha256), (sha256, size));
                (sha256, size)
            }
        };
        Ok(LockedDownload {
            name: name.to_string(),
            version: download.version.as_ref().map(ToString::to_string),
            url,
            sha256,
            size,
        })
    }

    fn report_pin(&self, name: &ArtifactName, url: &str, old: Option<Digest>, new: (Digest, u64)) {
        let (sha256, size) = (new.0, ByteSize::bytes(new.1));
        match old {
            None => self
                .events
                .note(format!("pinned {name}: {url} ({size}), sha256 {sha256}")),
            Some(old) if old == sha256 => {}
            Some(old) => self.events.warn(format!(
                "{url} has changed since it was pinned: its sha256 was {old} and is now {sha256}"
            )),
        }
    }

    /// Returns the file, after comparing it with the recipe's checksum if there is one.
    fn fetch_and_verify(
        &self,
        name: &ArtifactName,
        download: &Download,
    ) -> Result<VerifiedObject, AnyError> {
        let mistake = |failure: Failure, place, problem, instead: &str| {
            let found = ArtifactProblem {
                artifact: name.clone(),
                place,
                problem,
                instead: instead.to_owned(),
            };
            AnyError::from(self.project.underline_artifacts(vec![found])).as_failure(failure)
        };
        let (store, what) = (&self.resources.store, download.url.file_name());
        let location = download.url.as_str().parse::<Location>().map_err(|_| {
            let problem = "not a valid URL".to_owned();
            mistake(
                Failure::Recipe,
                ArtifactPlace::Source,
                problem,
                "check its host and port",
            )
        })?;
        let scratch = store.scratch()?;
        let url = download.url.as_str();
        let dir = self.resources.download_dir(url, scratch.path())?;
        let fetched = fetch_once(&dir, url, |path| {
            let (fetcher, limit) = (&self.resources.fetcher, Limits::default().size.get());
            fetcher
                .get_unpinned_file(what, &[location], limit, path)
                .map(drop)
        });
        let path = match fetched? {
            Ok(path) => path,
            Err(error) if error.is_offline() => {
                // Online, the store is not consulted: a new URL with an old checksum must fail.
                if let Some(digest) = download.sha256
                    && let Some(file) = store.read(&ExpectedObject {
                        digest,
                        len: None,
                        what,
                    })?
                {
                    return Ok(file);
                }
                let error = Failure::Fetch.error(error);
                return Err(error.hint("omit --offline: a new download must be fetched once"));
            }
            Err(error) => {
                let instead =
                    "check the URL, and that this file exists for the image's architecture";
                let problem = with_causes(&error);
                return Err(mistake(
                    Failure::Fetch,
                    ArtifactPlace::Source,
                    problem,
                    instead,
                ));
            }
        };
        // Without a checksum in the recipe, the file is trusted on first use.
        let mut writer = store.writer()?;
        fs_err::File::open(path)
            .and_then(|mut file| io::copy(&mut file, &mut writer))
            .map_err(|error| Failure::Storage.error(error))?;
        let found = writer.digest();
        if download.sha256.is_some_and(|wanted| wanted != found) {
            let problem = format!("{what} has the checksum {found}");
            let instead = "compare it with the checksum that the vendor publishes for this version \
                               and architecture; the file was not used";
            return Err(mistake(
                Failure::Verify,
                ArtifactPlace::Checksum,
                problem,
                instead,
            ));
        }
        Ok(writer.commit()?)
    }
}
