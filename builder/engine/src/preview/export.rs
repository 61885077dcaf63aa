//! Copies chosen paths of a git revision into a directory, at a cost that does not depend on the other paths.
//!
//! All paths here are absolute ones in the checkout. The copy has them below its root, so that relative paths and
//! links lead to the same places, also if they leave the checkout.

use super::git::{Git, find_filtered, split_records};
use imgbuild_base::{AnyError, Failure, MAX_SYMLINKS, input, normalize_path};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// The modes of a tree's entries.
const EXECUTABLE: &str = "100755";
const LINK: &str = "120000";
const SUBMODULE: &str = "160000";

/// The checkout's settings must not apply to a temporary index.
const PLAIN_INDEX: &str = "-c core.fsmonitor=false -c core.hooksPath=/dev/null -c core.sparseCheckout=false \
                           -c core.splitIndex=false";

/// A revision of a repository or a submodule.
#[derive(Clone, Debug)]
pub(super) struct GitTree {
    pub(super) top: PathBuf,
    pub(super) id: String,
}

struct TreeEntry {
    mode: String,
    id: String,
}

type Entries = BTreeMap<PathBuf, TreeEntry>;

impl GitTree {
    /// Returns the entries at and below `paths`, and the links and submodules on the way to them.
    fn find_entries(&self, paths: &[PathBuf]) -> Result<Entries, AnyError> {
        let paths = paths.iter().map(PathBuf::as_path);
        let paths = BTreeSet::from_iter(paths.filter(|path| path.starts_with(&self.top)));
        let parents = paths.iter().flat_map(|path| path.ancestors().skip(1));
        let is_inner = |dir: &&Path| *dir != self.top && dir.starts_with(&self.top);
        let parents = BTreeSet::from_iter(parents.filter(is_inner));
        let mut entries = self.list("ls-tree -z", &parents)?;
        entries.retain(|path, entry| {
            parents.contains(&**path) && [LINK, SUBMODULE].contains(&&*entry.mode)
        });
        entries.extend(self.list("ls-tree -z -r", &paths)?);
        Ok(entries)
    }

    fn list(&self, command: &str, paths: &BTreeSet<&Path>) -> Result<Entries, AnyError> {
        if paths.is_empty() {
            return Ok(Entries::new());
        }
        let git = Git::new(&self.top, &format!("--literal-pathspecs {command}"));
        let output = git.args([&self.id, "--"]).args(paths).run(b"")?;
        let parse = |record: &OsStr| {
            let mut fields = record.as_bytes().splitn(2, |byte| *byte == b'\t');
            let mut words = str::from_utf8(fields.next()?).ok()?.split(' ');
            let (mode, id) = (words.next()?.to_owned(), words.nth(1)?.to_owned());
            let path = self.top.join(OsStr::from_bytes(fields.next()?));
            Some((path, TreeEntry { mode, id }))
        };
        Ok(split_records(&output).filter_map(parse).collect())
    }

    /// Returns those of the `files` whose object ID in the checkout is not this revision's.
    fn find_changed(&self, files: &Entries) -> Result<BTreeSet<PathBuf>, AnyError> {
        let command = "--literal-pathspecs diff -z --name-only --no-renames --no-textconv";
        let git = Git::new(&self.top, command).args([&self.id, "--"]);
        let output = git.args(files.keys()).run(b"")?;
        Ok(split_records(&output).map(|it| self.top.join(it)).collect())
    }
}

#[derive(Debug)]
pub(super) struct Export {
    root: PathBuf,
    index: PathBuf,
    /// All links that were copied.
    pub(super) links: BTreeSet<PathBuf>,
    /// The files with a filter that have changed since the revision.
    pub(super) changed_filtered: BTreeSet<PathBuf>,
}

impl Export {
    pub(super) fn new(scratch: &Path) -> Result<Self, AnyError> {
        let scratch = fs_err::canonicalize(scratch)?;
        Ok(Self {
            root: scratch.join("files"),
            index: scratch.join("index"),
            links: BTreeSet::new(),
            changed_filtered: BTreeSet::new(),
        })
    }

    pub(super) fn copy_of(&self, path: &Path) -> PathBuf {
        self.root.join(path.trim_prefix("/"))
    }

    pub(super) fn original_of(&self, copy: &Path) -> Option<PathBuf> {
        Some(Path::new("/").join(copy.strip_prefix(&self.root).ok()?))
    }

    pub(super) fn has(&self, path: &Path) -> bool {
        fs_err::symlink_metadata(self.copy_of(path)).is_ok()
    }

    /// Copies those of the `paths` that the revision has, and follows the links on their way. Returns the paths that
    /// they lead to.
    pub(super) fn add(
        &mut self,
        tree: &GitTree,
        mut paths: Vec<PathBuf>,
    ) -> Result<Vec<PathBuf>, AnyError> {
        let mut resolved = Vec::new();
        for _ in 0..MAX_SYMLINKS {
            self.add_entries(tree, &paths)?;
            for path in std::mem::take(&mut paths) {
                match self.follow_link(&path) {
                    Some(target) => paths.push(target),
                    None => resolved.push(path),
                }
            }
        }
        Ok(resolved)
    }

    /// Replaces the first link on the way to `path` with its target.
    fn follow_link(&self, path: &Path) -> Option<PathBuf> {
        let link = path.ancestors().find(|it| self.links.contains(*it))?;
        let target = fs_err::read_link(self.copy_of(link)).ok()?;
        let rest = path.strip_prefix(link).ok()?;
        Some(normalize_path(&link.parent()?.join(target).join(rest)))
    }

    fn add_entries(&mut self, tree: &GitTree, paths: &[PathBuf]) -> Result<(), AnyError> {
        let mut files = tree.find_entries(paths)?;
        for (top, entry) in files.extract_if(.., |_, entry| entry.mode == SUBMODULE) {
            self.add_submodule(&GitTree { top, id: entry.id }, paths)?;
        }
        files.retain(|path, _| !self.has(path));
        if files.is_empty() {
            return Ok(());
        }
        let filtered = find_filtered(&tree.top, files.keys().map(PathBuf::as_path))?;
        let is_filtered =
            |path: &PathBuf, entry: &mut TreeEntry| entry.mode != LINK && filtered.contains(path);
        let filtered = Entries::from_iter(files.extract_if(.., is_filtered));
        self.check_out(tree, &files)?;
        self.add_filtered(tree, &filtered)
    }

    fn add_submodule(&mut self, tree: &GitTree, paths: &[PathBuf]) -> Result<(), AnyError> {
        let narrow = |path: &PathBuf| {
            let is_above = tree.top.starts_with(path);
            if is_above { &tree.top } else { path }.clone()
        };
        let added = if tree.top.join(".git").exists() {
            self.add_entries(tree, &Vec::from_iter(paths.iter().map(narrow)))
        } else {
            Err(Failure::Recipe.error("it is not checked out"))
        };
        added.map_err(|error| {
            let (name, id) = (tree.top.display(), &tree.id);
            let error = error.while_doing(format!("reading the submodule {name} at {id:.12}"));
            error.hint("run `git submodule update --init`, and `git fetch` in the submodule")
        })
    }

    /// Lets git write the files, so that line ends and LFS work as in the checkout.
    fn check_out(&mut self, tree: &GitTree, files: &Entries) -> Result<(), AnyError> {
        let mut list = Vec::new();
        for (path, TreeEntry { mode, id }) in files {
            let inner = path.trim_prefix(&tree.top);
            list.extend(format!("{mode} {id}\t").bytes());
            list.extend([inner.as_os_str().as_bytes(), b"\0"].concat());
            self.links.extend((mode == LINK).then(|| path.clone()));
        }
        let git = |command: &str| {
            Git::new(&tree.top, &format!("{PLAIN_INDEX} {command}")).with_index(&self.index)
        };
        git("read-tree --empty").run(b"")?;
        git("update-index -z --index-info").run(&list)?;
        let target = self.copy_of(&tree.top).join("");
        fs_err::create_dir_all(&target)?;
        let written = git("checkout-index --all --prefix").args([target]);
        written.run(b"").map(drop)
    }

    /// Running a filter would decrypt the files. So the copy has the checkout's content, which gets a further line
    /// break if its object ID has changed.
    fn add_filtered(&mut self, tree: &GitTree, files: &Entries) -> Result<(), AnyError> {
        if files.is_empty() {
            return Ok(());
        }
        let changed = tree.find_changed(files)?;
        for (path, entry) in files {
            let mut content = input::read(path).unwrap_or_default();
            content.extend(changed.contains(path).then_some(b'\n'));
            self.write_file(path, &content, entry.mode == EXECUTABLE)?;
        }
        self.changed_filtered.extend(changed);
        Ok(())
    }

    /// Creates the parent directories of a new entry, and returns its path in the copy.
    pub(super) fn prepare(&self, path: &Path) -> Result<PathBuf, AnyError> {
        // It might lead out of the copy.
        if let Some(link) = path.ancestors().find(|it| self.links.contains(*it)) {
            return Err(Failure::Recipe.error(format!("{} is a link", link.display())));
        }
        let copy = self.copy_of(path);
        fs_err::create_dir_all(copy.with_file_name(""))?;
        Ok(copy)
    }

    pub(super) fn write_file(
        &self,
        path: &Path,
        content: &[u8],
        is_executable: bool,
    ) -> Result<(), AnyError> {
        let copy = self.prepare(path)?;
        fs_err::write(&copy, content)?;
        let mode = if is_executable { 0o700 } else { 0o600 };
        Ok(fs_err::set_permissions(
            copy,
            std::fs::Permissions::from_mode(mode),
        )?)
    }
}
