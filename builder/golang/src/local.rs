//! A module in a directory of the build host.
//!
//! Only files that can affect a build are read: `go.mod`, `go.sum`, source files and the files that
//! they embed. The directory may therefore also hold the recipe, its secret and its images.

use crate::error::Setting;
use crate::go_mod::{GoMod, ReplacementTarget, split_words};
use crate::imports::parse_imports;
use globset::GlobBuilder;
use imgbuild_base::normalize_path;
use imgbuild_base::{AnyError, ByteSize, Digest, Hasher, input};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::path::{Component, Path, PathBuf};

/// Maximum total size of the files, which are held in memory. Go has the same limit for modules.
const MAX_SIZE: ByteSize = ByteSize::mib(500);

/// Extensions of the files that `go build` reads without cgo.
const SOURCES: [&str; 5] = ["go", "s", "h", "syso", "pgo"];

/// A snapshot of a local module and of the directories that its `go.mod` uses as replacements.
#[derive(Clone, PartialEq, Eq)]
pub struct LocalModule {
    /// The directory, as shown in messages.
    dir: PathBuf,
    pub(crate) go_mod: GoMod,
    /// Contents by path relative to `dir`. Those of replacements may start with `..`.
    files: BTreeMap<PathBuf, Vec<u8>>,
    size: u64,
}

impl fmt::Debug for LocalModule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LocalModule({})", self.dir.display())
    }
}

impl LocalModule {
    /// Reads the module in `dir`. `commands` are the directories of its programs.
    ///
    /// # Errors
    /// Fails with a [`ProgramError`](crate::ProgramError) if `dir` or a replacement is not a module.
    pub fn read(dir: &Path, commands: &[&str]) -> Result<Self, AnyError> {
        let dir = Path::new(".").join(dir);
        let Ok(text) = input::read_to_string(dir.join("go.mod")) else {
            return Err(not_a_module(&dir));
        };
        let mut module = Self {
            dir,
            go_mod: GoMod::parse(&text),
            files: BTreeMap::new(),
            size: 0,
        };
        module.add_module(Path::new(""))?;
        if module.dir.join("go.sum").exists() {
            module.add_file(Path::new("go.sum"))?;
        }
        let mut roots = vec![(module.go_mod.module.clone(), PathBuf::new())];
        for replacement in module.go_mod.replace.clone() {
            let ReplacementTarget::Directory(target) = &replacement.target else {
                continue;
            };
            let about = format!("go.mod replaces {} with {target}", replacement.path);
            if Path::new(target).is_absolute() {
                return Err(Setting::Source.error(
                    format!("{about}, which other machines do not have"),
                    "use a path relative to go.mod",
                ));
            }
            let root = normalize_path(Path::new(target));
            if module.dir.join(&root).join("go.mod").is_file() {
                module.add_module(&root)?;
                roots.push((replacement.path.clone(), root));
            } else if module.go_mod.require.contains_key(&replacement.path) {
                return Err(Setting::Source.error(
                    format!("{about}, which has no go.mod"),
                    "restore that directory, or remove the replacement",
                ));
            }
        }
        module.add_named_packages(&roots, commands)?;
        Ok(module)
    }

    /// Returns the directories, relative to `dir`, with which the go.mod there replaces modules.
    pub fn list_replacements(dir: &Path) -> Vec<String> {
        let text = input::read_to_string(dir.join("go.mod")).unwrap_or_default();
        let replacements = GoMod::parse(&text).replace.into_iter();
        let directories = replacements.filter_map(|replacement| match replacement.target {
            ReplacementTarget::Directory(target) => Some(target),
            _ => None,
        });
        directories.collect()
    }

    /// Returns the module path.
    pub fn path(&self) -> &str {
        &self.go_mod.module
    }

    /// Returns the directory that the module was read from.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns a digest of all files.
    pub fn digest(&self) -> Digest {
        self.digest_of(|_| true)
    }

    /// Returns a digest of the files that select the dependencies.
    pub fn requirements(&self) -> Digest {
        self.digest_of(|path| path.ends_with("go.mod") || path == Path::new("go.sum"))
    }

    fn digest_of(&self, is_included: impl Fn(&Path) -> bool) -> Digest {
        let mut hasher = Hasher::new();
        for (path, bytes) in self.files.iter().filter(|(path, _)| is_included(path)) {
            hasher
                .field(path.as_os_str().as_encoded_bytes())
                .field(bytes);
        }
        hasher.finish()
    }

    /// Returns each file's path on the host, and its content.
    pub fn files(&self) -> impl Iterator<Item = (PathBuf, &[u8])> {
        let files = self.files.iter();
        files.map(|(path, bytes)| (normalize_path(&self.dir.join(path)), bytes.as_slice()))
    }

    /// Whether the snapshot contains the host's file `path`, or a file below that directory.
    pub fn overlaps(&self, path: &Path) -> bool {
        let (Ok(path), Ok(dir)) = (fs_err::canonicalize(path), fs_err::canonicalize(&self.dir))
        else {
            return false;
        };
        // A module may itself be below `path`.
        !dir.starts_with(&path)
            && self.files.keys().map(|own| dir.join(own)).any(|own| {
                // A package may be behind a link.
                normalize_path(&own).starts_with(&path)
                    || fs_err::canonicalize(own).is_ok_and(|real| real.starts_with(&path))
            })
    }

    pub(crate) fn go_sum(&self) -> String {
        let bytes = self.files.get(Path::new("go.sum"));
        String::from_utf8_lossy(bytes.map_or(&[], Vec::as_slice)).into_owned()
    }

    /// Copies the files below `into`, and returns the module's directory relative to it. That is
    /// nested deeply enough for all replacements to stay inside.
    pub(crate) fn copy_into(&self, into: &Path) -> io::Result<PathBuf> {
        let depth = |path: &PathBuf| path.iter().take_while(|part| *part == "..").count();
        let deepest = self.files.keys().map(depth).max().unwrap_or(0);
        let main: PathBuf = std::iter::repeat_n("imgbuild.d", deepest).collect();
        for (path, bytes) in &self.files {
            let path = into.join(normalize_path(&main.join(path)));
            if let Some(parent) = path.parent() {
                fs_err::create_dir_all(parent)?;
            }
            fs_err::write(path, bytes)?;
        }
        Ok(main)
    }

    /// Rewrites the `file:line` at the start of each line of a message from `go` to lead from the
    /// user's working directory to the original file.
    pub(crate) fn rewrite_positions(&self, message: &str) -> String {
        let locate = |line: &str| match line.split_once(':') {
            Some((file, rest)) if self.files.contains_key(&normalize_path(Path::new(file))) => {
                format!("{}:{rest}", normalize_path(&self.dir.join(file)).display())
            }
            _ => line.to_owned(),
        };
        message.lines().map(locate).collect::<Vec<_>>().join("\n")
    }

    fn add_module(&mut self, root: &Path) -> Result<(), AnyError> {
        self.add_file(&root.join("go.mod"))?;
        let mut dirs = vec![root.to_owned()];
        while let Some(dir) = dirs.pop() {
            for (name, kind) in self.list_directory(&dir)? {
                let path = dir.join(&name);
                if name.starts_with('.') {
                    continue;
                }
                if kind.is_dir() {
                    let is_skipped = path == root.join("vendor") || name == "node_modules"
                        // Such as the workspaces of a store that is next to the sources.
                        || self.dir.join(&path).join("CACHEDIR.TAG").exists();
                    if !is_skipped && !self.is_module(&path) {
                        dirs.push(path);
                    }
                } else {
                    self.add_source(&dir, &name)?;
                }
            }
        }
        Ok(())
    }

    /// Adds the commands and imported packages that [`Self::add_module`] skips, such as those in
    /// `.gen` or behind a link. `roots` has the path and the directory of each module.
    fn add_named_packages(
        &mut self,
        roots: &[(String, PathBuf)],
        commands: &[&str],
    ) -> Result<(), AnyError> {
        let commands = commands
            .iter()
            .map(|dir| (Path::new(""), normalize_path(Path::new(dir))));
        let mut wanted: Vec<(&Path, PathBuf)> = commands.collect();
        for (path, source) in &self.files {
            wanted.extend(local_imports(path, source, roots));
        }
        let mut seen = BTreeSet::new();
        while let Some((root, package)) = wanted.pop() {
            let dir = root.join(&package);
            if !seen.insert(dir.clone()) || !self.has_package(root, &package) {
                continue;
            }
            for (name, _) in self.list_directory(&dir)? {
                if let Some(path) = self.add_source(&dir, &name)? {
                    wanted.extend(local_imports(&path, &self.files[&path], roots));
                }
            }
        }
        Ok(())
    }

    /// Whether `package` is a directory below the module at `root` that belongs to that module.
    fn has_package(&self, root: &Path, package: &Path) -> bool {
        let mut parts = package.components();
        let mut dirs = package
            .ancestors()
            .filter(|dir| !dir.as_os_str().is_empty());
        parts.all(|part| matches!(part, Component::Normal(_)))
            && self.dir.join(root).join(package).is_dir()
            && !dirs.any(|dir| self.is_module(&root.join(dir)))
    }

    /// Adds a file with the files that it embeds, and returns its path, if it is a source file.
    fn add_source(&mut self, dir: &Path, name: &str) -> Result<Option<PathBuf>, AnyError> {
        let path = dir.join(name);
        if name.starts_with('.') || !is_source(name) || !self.dir.join(&path).is_file() {
            return Ok(None);
        }
        self.add_file(&path)?;
        for pattern in embed_patterns(&self.files[&path]) {
            self.add_embedded(dir, &pattern)?;
        }
        Ok(Some(path))
    }

    /// Adds the files that a `//go:embed` pattern in `dir` selects (package `embed`, "Directives").
    /// Invalid patterns select nothing, and `go` reports them.
    fn add_embedded(&mut self, dir: &Path, pattern: &str) -> Result<(), AnyError> {
        let with_hidden = pattern.strip_prefix("all:");
        let mut matches = vec![dir.to_owned()];
        for part in with_hidden.unwrap_or(pattern).split('/') {
            let part = part.replace('{', "\\{").replace('}', "\\}");
            let Ok(glob) = GlobBuilder::new(&part).backslash_escape(true).build() else {
                return Ok(());
            };
            let glob = glob.compile_matcher();
            for parent in std::mem::take(&mut matches) {
                if self.dir.join(&parent).is_dir() {
                    let names = self
                        .list_directory(&parent)?
                        .into_iter()
                        .map(|(name, _)| name);
                    let names = names.filter(|name| glob.is_match(name));
                    matches.extend(names.map(|name| parent.join(name)));
                }
            }
        }
        for path in &matches {
            if self.dir.join(path).is_symlink() {
                return Err(Setting::Source.error(
                    format!(
                        "cannot embed {}: it is a symbolic link",
                        normalize_path(&self.dir.join(path)).display()
                    ),
                    "replace the link with a copy",
                ));
            }
        }
        while let Some(path) = matches.pop() {
            let on_host = self.dir.join(&path);
            if on_host.is_file() {
                self.add_file(&path)?;
            } else if on_host.is_dir() && !self.is_module(&path) && !path.ends_with(".git") {
                for (name, kind) in self.list_directory(&path)? {
                    let is_visible = with_hidden.is_some() || !name.starts_with(['.', '_']);
                    if is_visible && !kind.is_symlink() {
                        matches.push(path.join(name));
                    }
                }
            }
        }
        Ok(())
    }

    fn is_module(&self, dir: &Path) -> bool {
        self.dir.join(dir).join("go.mod").exists()
    }

    /// Lists a directory. Like `go`, skips directories that cannot be entered, and names that are
    /// not UTF-8.
    fn list_directory(&self, dir: &Path) -> io::Result<Vec<(String, std::fs::FileType)>> {
        let listing = match fs_err::read_dir(self.dir.join(dir)) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Ok(Vec::new()),
            listing => listing?,
        };
        let mut entries = Vec::new();
        for entry in listing {
            let entry = entry?;
            if let Ok(name) = entry.file_name().into_string() {
                entries.push((name, entry.file_type()?));
            }
        }
        Ok(entries)
    }

    fn add_file(&mut self, path: &Path) -> Result<(), AnyError> {
        if self.files.contains_key(path) {
            return Ok(());
        }
        let on_host = self.dir.join(path);
        self.size += fs_err::metadata(&on_host)?.len();
        if self.size > MAX_SIZE.get() {
            return Err(Setting::Source.error(
                format!("the sources and embedded files are larger than {MAX_SIZE}"),
                "install large data with [[download]] instead of embedding it",
            ));
        }
        self.files
            .insert(path.to_owned(), input::read_at_most(&on_host, MAX_SIZE)?);
        Ok(())
    }
}

fn not_a_module(dir: &Path) -> AnyError {
    let shown = normalize_path(dir);
    let shown = Some(shown.as_path()).filter(|dir| !dir.as_os_str().is_empty());
    let shown = shown.unwrap_or(Path::new(".")).display();
    if !dir.is_dir() {
        return Setting::Source.error(
            format!("{shown} is not a directory"),
            "set `go` to a directory with a go.mod, relative to the recipe, or to \"MODULE@VERSION\"",
        );
    }
    Setting::Source.error(
        format!("{shown} has no go.mod"),
        "set `go` to the module's top directory and `commands` to the directories below it, or \
         create a module with `go mod init`",
    )
}

fn is_source(name: &str) -> bool {
    let extension = name.rsplit_once('.').map(|(_, extension)| extension);
    !name.ends_with("_test.go") && extension.is_some_and(|one| SOURCES.contains(&one))
}

/// Returns the packages of the modules in `roots` that a file imports, each as the module's
/// directory and a path below it.
fn local_imports<'a>(
    file: &Path,
    source: &[u8],
    roots: &'a [(String, PathBuf)],
) -> Vec<(&'a Path, PathBuf)> {
    if file.extension().is_none_or(|extension| extension != "go") {
        return Vec::new();
    }
    let source = String::from_utf8_lossy(source);
    let mut found = Vec::new();
    for import in parse_imports(&source) {
        for (module, root) in roots {
            if let Ok(package) = Path::new(import.path).strip_prefix(module) {
                found.push((root.as_path(), package.to_owned()));
            }
        }
    }
    found
}

fn embed_patterns(source: &[u8]) -> BTreeSet<String> {
    String::from_utf8_lossy(source)
        .lines()
        .filter_map(|line| line.trim_start().strip_prefix("//go:embed"))
        .flat_map(split_words)
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(dir: &Path, path: &str, text: &str) {
        let path = dir.join(path);
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(path, text).unwrap();
    }

    #[test]
    fn reads_hidden_and_linked_packages_only_if_they_are_named() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let main =
            r#"import ("app/.gen/a"; "app/link"; "app/.own/x"; "app/../outside"; "lib/.gen")"#;
        let wanted = [
            ("go.mod", "module app\nreplace lib => ../lib\n"),
            ("main.go", main),
            (".gen/a/a.go", "import `app/node_modules/b`"),
            ("node_modules/b/b.go", "import \"app/.gen/a\""),
            (".tools/command/main.go", ""),
            ("link/linked.go", "//go:embed data"),
            ("link/data", ""),
            ("../lib/go.mod", ""),
            ("../lib/.gen/c.go", ""),
        ];
        let unwanted = [
            ".gen/unused/a.go",
            ".gen/a/.hidden.go",
            ".gen/a/notes.txt",
            ".own/go.mod",
            ".own/x/x.go",
            "../outside/a.go",
            "link/below/a.go",
        ];
        write(dir, "shared/other", "");
        write(dir, "app/go.mod", "");
        std::os::unix::fs::symlink("../shared", dir.join("app/link")).unwrap();
        for (path, text) in wanted.into_iter().chain(unwanted.map(|path| (path, ""))) {
            write(dir, &format!("app/{path}"), text);
        }
        let module = LocalModule::read(&dir.join("app"), &[".", ".tools/command"]).unwrap();
        assert_eq!(
            BTreeSet::from_iter(module.files.keys().cloned()),
            BTreeSet::from(wanted.map(|(path, _)| PathBuf::from(path)))
        );
        assert!(module.overlaps(&dir.join("shared/data")));
    }

    #[test]
    fn reads_only_sources_embedded_files_and_replacements() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        write(dir, "app/go.mod", "module app\nreplace lib => ../lib\n");
        write(
            dir,
            "app/main.go",
            "//go:embed www \"a b/*.txt\" all:conf\n",
        );
        let wanted = [
            "a b/1.txt",
            "conf/.rc",
            "www/css/a.css",
            "../lib/go.mod",
            "../lib/lib.go",
        ];
        let unwanted = [
            "a b/2.md",
            "www/.env",
            "app.secret",
            "a_test.go",
            "other/go.mod",
            "other/a.go",
        ];
        for path in wanted.iter().chain(&unwanted) {
            write(dir, &format!("app/{path}"), "");
        }
        let read = || LocalModule::read(&dir.join("app"), &[]).unwrap();
        let module = read();
        let expected = wanted
            .iter()
            .chain(&["go.mod", "main.go"])
            .map(PathBuf::from);
        assert_eq!(
            BTreeSet::from_iter(module.files.keys().cloned()),
            expected.collect()
        );
        assert!(module.overlaps(&dir.join("lib/lib.go")));
        assert!(!module.overlaps(&dir.join("app/app.secret")));

        let main = dir
            .join("copy")
            .join(module.copy_into(&dir.join("copy")).unwrap());
        assert!(main.join("main.go").exists() && dir.join("copy/lib/lib.go").exists());

        write(dir, "lib/lib.go", "package lib");
        assert_ne!(read().digest(), module.digest());
        assert_eq!(read().requirements(), module.requirements());
        write(dir, "lib/go.mod", "module lib");
        assert_ne!(read().requirements(), module.requirements());
    }
}
