//! Fetches a `[[download]]`, and unpacks it for its layer.

use super::content_layer::{LayerSource, MTIME};
use crate::graph::{Step, StepFacts, StepHandle, StepKind, StoredAs};
use crate::realise::StepError;
use crate::realise::fetching::fetch_one;
use crate::realise::realisation::{FixedOutput, Realisation};
use crate::steps::fetch::FETCH;
use bytes::Bytes;
use imgbuild_base::{Body, Digest, Entry, Kind as EntryKind, Meta, Tree, TreePath, edit_distance};
use imgbuild_fetch::{FetchItem, Length};
use imgbuild_formats::archive::{self, ArchiveError, Limits};
use imgbuild_recipe::ArtifactProblem;
use imgbuild_recipe::resolved::{ArtifactPlace, Download, Extraction, Placement};
use imgbuild_recipe::values::{ArtifactName, DownloadUrl};
use imgbuild_store::VerifiedObject;

/// Increase this if the same download would now give different files.
const UNPACK_VERSION: u32 = 2;
/// The number of members that an error lists.
const LISTED: usize = 8;

#[derive(Debug)]
pub struct FetchDownload {
    pub name: ArtifactName,
    pub url: DownloadUrl,
    pub sha256: Digest,
    pub size: u64,
}

impl Step for FetchDownload {
    const KIND: StepKind = StepKind {
        doing: ("fetching downloads", "fetching {}"),
        ..FETCH
    };

    fn describe(&self, facts: &mut StepFacts) {
        facts.digest("sha256", self.sha256);
    }

    fn stored_as(&self) -> StoredAs {
        StoredAs::locked_object(self)
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.ensure_file(step)
    }
}

impl FixedOutput for FetchDownload {
    fn expected(&self) -> Result<(Digest, Option<u64>), StepError> {
        Ok((self.sha256, Some(self.size)))
    }

    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError> {
        let work = step.work();
        let item = FetchItem {
            what: work.url.file_name().to_owned(),
            candidates: vec![work.url.as_str().parse()?],
            digest: work.sha256,
            length: Length::Exactly(work.size),
        };
        fetch_one(&run.resources.fetcher, run.store(), item).map_err(|source| {
            StepError::FetchDownload {
                name: work.name.clone(),
                source,
            }
        })
    }
}

/// The files that a download puts on a node.
#[derive(Debug)]
pub(crate) struct DownloadedFiles {
    pub(crate) file: StepHandle<FetchDownload>,
    pub(crate) download: Download,
}

impl LayerSource for DownloadedFiles {
    fn describe(&self, facts: &mut StepFacts) {
        facts
            .inputs("download", [self.file.as_input()])
            .text("unpack", UNPACK_VERSION)
            .list("mode", self.download.mode);
        match &self.download.placement {
            Placement::Path(path) => facts.text("path", path),
            Placement::Decompress(path) => facts.text("decompress", path),
            Placement::Extract(all) => facts.list(
                "extract",
                sort_extractions(all).into_iter().map(|one| {
                    let member = one.member.as_ref().map_or(".", TreePath::as_str);
                    let slash = if one.is_directory { "/" } else { "" };
                    format!("{member} /{}{slash}", one.to)
                }),
            ),
        };
    }

    fn files(&self, run: &Realisation) -> Result<Tree, StepError> {
        let file = run.pinned_file(&self.file)?;
        let mut tree = match &self.download.placement {
            Placement::Path(path) => self.single_file_tree(path, file.bytes().clone())?,
            Placement::Decompress(path) => {
                let plain = archive::decompress(file.bytes(), &Limits::default());
                // Some servers decompress the file themselves.
                let plain = plain.map_err(|error| self.archive_error(&error, file.bytes()))?;
                self.single_file_tree(path, plain.unwrap_or_else(|| file.bytes().clone()))?
            }
            Placement::Extract(all) => {
                let members = archive::unpack(file.bytes(), &Limits::default())
                    .map_err(|error| self.archive_error(&error, file.bytes()))?;
                let mut tree = Tree::new();
                for one in sort_extractions(all) {
                    self.extract_member(&members, one, &mut tree)?;
                }
                tree
            }
        };
        self.warn_about_compressed_program(&tree, run);
        for (_, entry) in tree.iter_mut() {
            entry.meta.mtime = entry.meta.mtime.max(MTIME);
            if let (Some(mode), EntryKind::File(_)) = (self.download.mode, &entry.kind) {
                entry.meta.mode = mode.bits();
            }
        }
        Ok(tree)
    }
}

/// Sorts extractions, so that their order in the recipe has no effect.
fn sort_extractions(all: &[Extraction]) -> Vec<&Extraction> {
    let mut all: Vec<&Extraction> = all.iter().collect();
    all.sort_by_key(|one| (&one.to, &one.member));
    all
}

fn is_web_page(file: &[u8]) -> bool {
    let start = file.trim_ascii_start();
    let start = start[..start.len().min(14)].to_ascii_lowercase();
    start.starts_with(b"<!doctype html") || start.starts_with(b"<html")
}

fn is_in_bin(path: &TreePath) -> bool {
    path.parent()
        .is_some_and(|dir| matches!(dir.name(), "bin" | "sbin"))
}

/// Returns the extension of a file's name. The end of a version, as in `python3.13`, is not one.
fn file_extension(path: &TreePath) -> Option<&str> {
    let (_, last) = path.name().rsplit_once('.')?;
    (last == "7z" || !last.starts_with(|c: char| c.is_ascii_digit())).then_some(last)
}

/// Whether only a program is of any use at `path`.
fn is_command(path: &TreePath) -> bool {
    is_in_bin(path) && file_extension(path).is_none()
}

/// Whether `content` is a compressed program, although the name does not show it.
fn hides_program(path: &TreePath, content: &[u8]) -> bool {
    let is_declared = file_extension(path).is_some_and(|extension| {
        let extension = extension.to_ascii_lowercase();
        ["z", "gzip", "bz2", "bzip2", "zst", "zstd"]
            .iter()
            .any(|end| extension.ends_with(end))
    });
    !is_declared && archive::is_compressed_program(content)
}

const WEB_PAGE_HINT: &str = "use the direct URL of the file, not of its download page";

impl DownloadedFiles {
    fn artifact_error(&self, place: ArtifactPlace, problem: String, instead: &str) -> StepError {
        StepError::from(ArtifactProblem {
            artifact: self.file.work().name.clone(),
            place,
            problem,
            instead: instead.to_owned(),
        })
    }

    fn archive_error(&self, error: &ArchiveError, file: &[u8]) -> StepError {
        let instead = match error {
            ArchiveError::Unknown if is_web_page(file) => WEB_PAGE_HINT,
            ArchiveError::Unknown => "for a single file, set `path` instead of `extract`",
            _ => "nothing was extracted: check the URL, or repack the files that you need",
        };
        let problem = format!("{}: {error}", self.download.url.file_name());
        self.artifact_error(ArtifactPlace::Source, problem, instead)
    }

    /// Decompresses the file `name` if it is meant to run from `path`.
    fn unpacked_program(
        &self,
        name: &str,
        path: &TreePath,
        content: Bytes,
    ) -> Result<Bytes, StepError> {
        if !(is_command(path) || is_in_bin(path) && hides_program(path, &content)) {
            return Ok(content);
        }
        let plain = match archive::decompress(&content, &Limits::default()) {
            Ok(Some(plain)) if archive::is_compressed(&plain) => Err(ArchiveError::CompressedTwice),
            result => result,
        };
        let plain = plain.map_err(|error| {
            let problem = format!("cannot install the compressed file {name}: {error}");
            let instead = "choose a different download, or repack the program";
            self.artifact_error(ArtifactPlace::Path(path.clone()), problem, instead)
        })?;
        Ok(plain.unwrap_or(content))
    }

    /// Outside `bin` and `sbin`, a recipe may rely on the file staying compressed.
    fn warn_about_compressed_program(&self, tree: &Tree, run: &Realisation) {
        let named: Vec<&TreePath> = match &self.download.placement {
            Placement::Path(path) | Placement::Decompress(path) => vec![path],
            Placement::Extract(all) => all.iter().map(|one| &one.to).collect(),
        };
        for path in named {
            if let Some(EntryKind::File(body)) = tree.get(path).map(|entry| &entry.kind)
                && hides_program(path, body.bytes())
            {
                run.events.warn(format!(
                    "{} is a compressed program, and cannot run: to decompress it, put it into a \
                     directory named bin or sbin",
                    path.absolute()
                ));
            }
        }
    }

    /// Returns the entry for a member that `extract` names, and that goes to `path`.
    fn named_member(
        &self,
        member: &TreePath,
        path: &TreePath,
        entry: &Entry,
    ) -> Result<Entry, StepError> {
        let EntryKind::File(body) = &entry.kind else {
            return Ok(entry.clone());
        };
        let content = self.unpacked_program(member.as_str(), path, body.bytes().clone())?;
        let is_unchanged = content == *body.bytes();
        // An interpreter can run some archives, which their makers then name like programs.
        let is_as_published = is_unchanged && member.name() == path.name();
        if is_command(path) && archive::is_archive(&content) && !is_as_published {
            let problem = format!("{member} is an archive, not a program");
            let instead = "nested archives are not unpacked: download it separately";
            return Err(self.artifact_error(
                ArtifactPlace::Member(member.clone()),
                problem,
                instead,
            ));
        }
        let mut entry = entry.clone();
        if !is_unchanged {
            entry.meta.mode = entry.meta.mode.max(archive::mode_for(&content));
            entry.kind = EntryKind::File(Body::new(content));
        }
        Ok(entry)
    }

    fn single_file_tree(&self, path: &TreePath, content: Bytes) -> Result<Tree, StepError> {
        let name = self.download.url.file_name();
        let content = self.unpacked_program(name, path, content)?;
        if is_in_bin(path) && is_web_page(&content) {
            let problem = format!("{name} is a web page, not a program");
            return Err(self.artifact_error(ArtifactPlace::Source, problem, WEB_PAGE_HINT));
        }
        if is_command(path) && archive::is_archive(&content) {
            let problem = format!("{name} is an archive, not a program");
            let place = ArtifactPlace::Path(path.clone());
            return Err(self.artifact_error(place, problem, "set `extract` instead of `path`"));
        }
        let meta = Meta::root(archive::mode_for(&content), MTIME);
        let kind = EntryKind::File(Body::new(content));
        let mut tree = Tree::new();
        tree.put(path.clone(), Entry { meta, kind });
        Ok(tree)
    }

    fn extract_member(
        &self,
        members: &Tree,
        one: &Extraction,
        tree: &mut Tree,
    ) -> Result<(), StepError> {
        let Some(member) = &one.member else {
            return members.iter().try_for_each(|(path, entry)| {
                self.put_entry(tree, one.to.join(path.as_str())?, entry)
            });
        };
        let place = || ArtifactPlace::Member(member.clone());
        // A link is useless without its target, so the target is extracted instead.
        let found = imgbuild_system::resolve(members, member.as_str());
        let Some((found, entry)) = found.and_then(|path| Some((path.clone(), members.get(&path)?)))
        else {
            if members.get(member).is_some() {
                let problem = format!("{member} is a link to a file that is not in the archive");
                return Err(self.artifact_error(
                    place(),
                    problem,
                    "create it as a [[file]] with `link`",
                ));
            }
            let problem = format!("{} has no member {member}", self.download.url.file_name());
            return Err(self.artifact_error(place(), problem, &suggest_members(members, member)));
        };
        if entry.kind != EntryKind::Directory {
            let path = if one.is_directory {
                one.to.join(member.name())?
            } else {
                one.to.clone()
            };
            let entry = self.named_member(member, &path, entry)?;
            return self.put_entry(tree, path, &entry);
        }
        self.put_entry(tree, one.to.clone(), entry)?;
        members.below(&found).try_for_each(|(path, entry)| {
            let relative = &path.as_str()[found.as_str().len()..];
            self.put_entry(tree, one.to.join(relative)?, entry)
        })
    }

    fn put_entry(&self, tree: &mut Tree, path: TreePath, entry: &Entry) -> Result<(), StepError> {
        let is_directory = |path: &TreePath| Some(tree.get(path)?.kind == EntryKind::Directory);
        let problem = if matches!(entry.kind, EntryKind::CharDevice { .. }) {
            "would be a device or a pipe"
        } else if path
            .ancestors()
            .any(|dir| is_directory(&dir) == Some(false))
        {
            "would be inside another member that is not a directory"
        } else if tree
            .get(&path)
            .is_some_and(|first| first.kind != entry.kind)
        {
            "would come from two members"
        } else {
            tree.put(path, entry.clone());
            return Ok(());
        };
        let problem = format!("{} {problem}", path.absolute());
        let instead = "extract fewer members, or choose different paths for them";
        Err(self.artifact_error(ArtifactPlace::Path(path), problem, instead))
    }
}

/// Lists the members that resemble `wanted`, or else the outermost ones.
fn suggest_members(members: &Tree, wanted: &TreePath) -> String {
    let mut all: Vec<&TreePath> = members.iter().map(|(path, _)| path).collect();
    all.sort_by_key(|path| path.components().count());
    let is_near = |one: &str, other: &str| {
        let most = 1 + one.len() / 4;
        one.len().abs_diff(other.len()) <= most && edit_distance(one, other) <= most
    };
    let mut similar = all.clone();
    similar.retain(|path| {
        is_near(wanted.name(), path.name()) || is_near(wanted.as_str(), path.as_str())
    });
    similar.retain(|path| !wanted.is_within(path.as_str()));
    if similar.iter().any(|path| path.name() == wanted.name()) {
        similar.retain(|path| path.name() == wanted.name());
    }
    let list = |paths: &[&TreePath]| {
        let names = paths
            .iter()
            .take(LISTED)
            .map(|path| format!("{:?}", path.as_str()));
        names.collect::<Vec<_>>().join(", ")
    };
    match (&similar[..], all.len().saturating_sub(LISTED)) {
        ([], 0) => format!("use one of its members: {}", list(&all)),
        ([], more) => format!("use one of its members: {} and {more} more", list(&all)),
        (similar, _) => format!("did you mean {}?", list(similar)),
    }
}
