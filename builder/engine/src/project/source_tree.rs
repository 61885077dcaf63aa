//! Reads a directory that the recipe copies to nodes.
//!
//! Only names, contents, link targets and the owner's executable bit are read, which is what Git
//! records. Links are kept as they are, and never followed.

use imgbuild_base::{AnyError, Body, ByteSize, Failure, Kind, TreePath, input};
use imgbuild_cluster::SourceEntry;
use imgbuild_recipe::content::has_key;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// The total size of a tree's files, in bytes. A node layer is built in memory.
const MAX_SIZE: u64 = 64 << 20;
const MAX_ENTRIES: usize = 10_000;
const MAX_DEPTH: usize = 32;

fn read_error(error: io::Error) -> AnyError {
    Failure::Recipe.error(error)
}

fn limit_error(path: &Path, problem: &str) -> AnyError {
    Failure::Recipe.error(format!("{} {problem}", path.display())).hint(
        "a tree is limited to 10,000 files, directories and links, 32 levels, and 64 MiB in total",
    )
}

/// Reads the tree at `root`, with parents before their entries. `recipe` is the recipe's directory.
pub(crate) fn read(root: &Path, recipe: &Path) -> Result<Vec<SourceEntry>, AnyError> {
    let canonical = |path: &Path| fs_err::canonicalize(path).map_err(read_error);
    if canonical(&recipe.join("."))?.starts_with(canonical(root)?) {
        let problem = format!(
            "{} contains the recipe, and thus its secret",
            root.display()
        );
        let hint = "move the files into a directory next to the recipe";
        return Err(Failure::Recipe.error(problem).hint(hint));
    }
    let mut reader = TreeReader {
        root,
        entries: Vec::new(),
        space: MAX_SIZE,
    };
    let metadata = fs_err::metadata(root).map_err(read_error)?;
    reader.add_entry(root, None, &metadata)?;
    Ok(reader.entries)
}

struct TreeReader<'a> {
    root: &'a Path,
    entries: Vec<SourceEntry>,
    /// The number of bytes that may still be read.
    space: u64,
}

impl TreeReader<'_> {
    fn add_entry(
        &mut self,
        file: &Path,
        path: Option<TreePath>,
        metadata: &std::fs::Metadata,
    ) -> Result<(), AnyError> {
        if self.entries.len() > MAX_ENTRIES {
            return Err(limit_error(self.root, "has too many entries"));
        }
        if path.iter().flat_map(TreePath::components).count() > MAX_DEPTH {
            return Err(limit_error(file, "is nested too deeply"));
        }
        let kind = if metadata.is_dir() {
            Kind::Directory
        } else if metadata.is_file() {
            Kind::File(self.read_body(file)?)
        } else if metadata.is_symlink() {
            let target = fs_err::read_link(file).map_err(read_error)?;
            let target = target.into_os_string().into_string();
            Kind::Symlink(
                target.map_err(|_| limit_error(file, "links to a path that is not UTF-8"))?,
            )
        } else {
            return Err(limit_error(file, "is not a file, a directory or a link"));
        };
        // Released versions read `source = "file/"` as that file, without its executable bit.
        let has_bit = path.is_some() && metadata.permissions().mode() & 0o100 != 0;
        self.entries.push(SourceEntry {
            path: path.clone(),
            has_private_key: matches!(&kind, Kind::File(body) if has_key(body.bytes())),
            kind,
            is_executable: metadata.is_dir() || (metadata.is_file() && has_bit),
        });
        if metadata.is_dir() {
            self.add_children(file, path.as_ref())?;
        }
        Ok(())
    }

    fn add_children(&mut self, dir: &Path, parent: Option<&TreePath>) -> Result<(), AnyError> {
        let children: io::Result<Vec<_>> = fs_err::read_dir(dir).and_then(Iterator::collect);
        let mut children = children.map_err(read_error)?;
        children.sort_by_key(fs_err::DirEntry::file_name);
        // Git's own files differ between clones.
        for child in children.iter().filter(|child| child.file_name() != ".git") {
            let name = child.file_name().into_string().ok();
            let path = name
                .filter(|name| !name.contains(char::is_control))
                .and_then(|name| match parent {
                    Some(parent) => parent.join(&name).ok(),
                    None => TreePath::new(&name).ok(),
                })
                .ok_or_else(|| {
                    limit_error(&child.path(), "has a name that is not printable UTF-8")
                })?;
            self.add_entry(
                &child.path(),
                Some(path),
                &child.metadata().map_err(read_error)?,
            )?;
        }
        Ok(())
    }

    fn read_body(&mut self, file: &Path) -> Result<Body, AnyError> {
        let read = input::read_at_most(file, ByteSize::bytes(self.space));
        let bytes = read.map_err(|error| match error.kind() {
            io::ErrorKind::FileTooLarge => limit_error(self.root, "is larger than 64 MiB"),
            _ => read_error(error),
        })?;
        self.space -= bytes.len() as u64;
        Ok(Body::new(bytes))
    }
}

/// Reads a file for a node layer. The size is limited because the layer is built in memory; larger
/// files belong in a package.
pub(super) fn read_file(path: &Path) -> Result<Vec<u8>, AnyError> {
    const LARGEST: u64 = 64 << 20;
    let unreadable = |error: std::io::Error| Failure::Recipe.error(error);
    let unfit = |why: &str| {
        Failure::Recipe
            .error(format!("{} is {why}", path.display()))
            .hint("`source` accepts files up to 64 MiB; put larger ones into a Debian package")
    };
    let about = fs_err::metadata(path).map_err(unreadable)?;
    if about.is_dir() {
        return Err(Failure::Recipe
            .error(format!("{} is a directory", path.display()))
            .hint("to copy a directory, end the `source` of its [[file]] with a slash"));
    }
    if !about.is_file() {
        return Err(unfit("not a regular file"));
    }
    if about.len() > LARGEST {
        return Err(unfit("larger than 64 MiB"));
    }
    input::read(path).map_err(unreadable)
}
