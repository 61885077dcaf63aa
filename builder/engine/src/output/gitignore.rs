//! Adds secrets, images with keys and admin bundles to .gitignore.
//!
//! Ignore rules follow gitignore(5): the pattern nearest to the path wins, then `info/exclude`,
//! then the user's global file, and everything under an ignored directory is ignored. Git does not
//! need to be installed. Paths that are not ignored yet are added to the nearest `.gitignore`.
//!
//! `git init` often comes after the first build. So without a checkout, a path below the working
//! directory gets its line in a `.gitignore` next to it, which works wherever the checkout will begin.

use crate::output::permissions::quote_operand;
use crate::output::{FileVisibility, replace_file};
use ignore::Match;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use imgbuild_base::{Events, input};
use imgbuild_pki::{ClusterSecret, is_sealed};
use memchr::memmem;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use zeroize::Zeroizing;

const FILE: &str = ".gitignore";

/// A path that must not be committed.
#[derive(Clone, Copy, Debug)]
pub enum PrivateFile<'a> {
    File(&'a Path),
    /// The file next to a recipe, whose directory will be committed wherever it is.
    NewSecret(&'a Path),
    /// A directory, including its contents.
    Directory(&'a Path),
}

impl<'a> PrivateFile<'a> {
    pub(crate) const fn path(self) -> &'a Path {
        let (Self::File(path) | Self::NewSecret(path) | Self::Directory(path)) = self;
        path
    }

    pub(crate) const fn with_path(self, path: &Path) -> PrivateFile<'_> {
        match self {
            Self::File(_) => PrivateFile::File(path),
            Self::NewSecret(_) => PrivateFile::NewSecret(path),
            Self::Directory(_) => PrivateFile::Directory(path),
        }
    }
}

/// Whether the file is in a checkout that ignores it.
pub(crate) fn is_ignored_by_git(file: PrivateFile<'_>) -> bool {
    CheckoutPath::find(file).is_some_and(|place| place.git.is_some() && place.is_ignored())
}

/// Whether git ignores the file, or a link or a repository on the way to it from the checkout `top`.
pub(crate) fn is_ignored_in(top: &Path, file: PrivateFile<'_>) -> bool {
    let dirs = file.path().ancestors().skip(1);
    let mut dirs = dirs.take_while(|dir| *dir != top && dir.starts_with(top));
    is_ignored_by_git(file)
        || dirs.any(|dir| {
            if dir.is_symlink() {
                is_ignored_by_git(PrivateFile::File(dir))
            } else {
                dir.join(".git").exists() && is_ignored_by_git(PrivateFile::Directory(dir))
            }
        })
}

/// Returns the root of the checkout or submodule that contains a file.
pub(crate) fn find_checkout(file: &Path) -> Option<PathBuf> {
    let place = CheckoutPath::find(PrivateFile::File(file))?;
    place.git.map(|_| place.top)
}

/// Makes git ignore `private`. In a checkout, reports the change, or on failure the line to add
/// manually.
pub fn keep_out_of_git(private: PrivateFile<'_>, events: &Events) {
    let given = private.path();
    let Some(place) = CheckoutPath::find(private) else {
        return;
    };
    if place.is_ignored() {
        return;
    }
    let (file, line) = place.file_and_line_to_add();
    match place.append_line(&file, &line) {
        _ if place.git.is_none() => {}
        Ok(()) => events.note(format!(
            "added `{line}` to {1}, so that git ignores {0}, which contains secrets",
            given.display(),
            file.display()
        )),
        Err(error) => events.warn(format!(
            "git does not ignore {}, which contains secrets, and {} cannot be changed ({error}): \
             add the line `{line}` yourself, and do not commit {}",
            given.display(),
            file.display(),
            quote_operand(given)
        )),
    }
}

/// How git, if it is installed, tracks a private file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tracking {
    None,
    Encrypted,
    /// The next commit would contain it without encryption.
    Plain,
}

/// `content` is that of the file at `path`.
pub(crate) fn find_tracking(path: &Path, content: &[u8]) -> Tracking {
    let place = CheckoutPath::find(PrivateFile::File(path));
    let Some(staged) = place.and_then(|place| place.read_staged()) else {
        return Tracking::None;
    };
    let is_link = fs_err::symlink_metadata(path).is_ok_and(|about| about.is_symlink());
    // Anything else in the index is the work of a filter such as git-crypt.
    let will_be_staged = !is_link && (is_sealed(&staged) || *staged == content);
    if has_secret_tag(&staged) || will_be_staged && !is_sealed(content) {
        Tracking::Plain
    } else {
        Tracking::Encrypted
    }
}

/// Whether git tracks a secret as it is, without age or a filter such as git-crypt.
pub fn is_tracked_unencrypted(path: &Path) -> bool {
    let staged = CheckoutPath::find(PrivateFile::File(path)).and_then(|place| place.read_staged());
    staged.is_some_and(|staged| has_secret_tag(&staged))
}

fn has_secret_tag(content: &[u8]) -> bool {
    let mut tags = ClusterSecret::TAGS.iter();
    tags.any(|tag| memmem::find(content, tag.as_bytes()).is_some())
}

/// A path in a git checkout, or in a directory that may become one.
struct CheckoutPath {
    top: PathBuf,
    /// The git directory shared by all worktrees of the repository.
    git: Option<PathBuf>,
    /// Relative to the checkout root.
    path: PathBuf,
    is_dir: bool,
}

impl CheckoutPath {
    fn find(private: PrivateFile<'_>) -> Option<Self> {
        let (path, is_dir) = match private {
            PrivateFile::File(path) | PrivateFile::NewSecret(path) => (path, false),
            PrivateFile::Directory(path) => (path, true),
        };
        let path = canonicalize_partial(path)?;
        let mut above = path.ancestors().skip(1);
        let checkout = above.find_map(|dir| Some((dir, git_dir(dir)?)));
        let (top, git) = match checkout {
            Some((top, git)) => (top, Some(git)),
            None => {
                let here = std::env::current_dir().ok();
                let mut above = path.ancestors().skip(1);
                let anywhere = path
                    .parent()
                    .filter(|_| matches!(private, PrivateFile::NewSecret(_)));
                (
                    above
                        .find(|dir| Some(*dir) == here.as_deref())
                        .or(anywhere)?,
                    None,
                )
            }
        };
        Some(Self {
            path: path.strip_prefix(top).ok()?.to_owned(),
            top: top.to_owned(),
            git,
            is_dir,
        })
    }

    /// Returns the file's content in git's index, if it is tracked.
    fn read_staged(&self) -> Option<Zeroizing<Vec<u8>>> {
        self.git.as_ref()?;
        let mut name = OsString::from(":0:");
        name.push(&self.path);
        let mut git = Command::new("git");
        git.current_dir(&self.top)
            .args(["cat-file", "blob"])
            .arg(name);
        let output = git.stdin(Stdio::null()).output().ok()?;
        output
            .status
            .success()
            .then(|| Zeroizing::new(output.stdout))
    }

    fn is_ignored(&self) -> bool {
        let mut prefixes: Vec<&Path> = self.path.ancestors().collect();
        // The last ancestor is the empty path, which is the checkout root.
        prefixes.pop();
        prefixes.into_iter().rev().any(|prefix| {
            let is_dir = self.is_dir || prefix != self.path;
            self.is_matched(prefix, is_dir)
        })
    }

    /// Whether this exact path matches an ignore pattern, regardless of whether its parents do.
    fn is_matched(&self, path: &Path, is_dir: bool) -> bool {
        let nearest_first = path
            .ancestors()
            .skip(1)
            .map(|dir| self.top.join(dir))
            .map(|dir| load_patterns(&dir, &dir.join(FILE)));
        let exclude = self.git.iter();
        let exclude = exclude.map(|git| load_patterns(&self.top, &git.join("info/exclude")));
        let (own, _) = GitignoreBuilder::new(&self.top).build_global();
        let whole = self.top.join(path);
        for patterns in nearest_first.chain(exclude).chain([own]) {
            match patterns.matched(&whole, is_dir) {
                Match::None => {}
                Match::Ignore(_) => return true,
                Match::Whitelist(_) => return false,
            }
        }
        false
    }

    /// Returns the `.gitignore` to edit and the line to add. Uses the nearest existing file, or
    /// else one at the checkout root. Without a checkout, uses the one next to the path.
    fn file_and_line_to_add(&self) -> (PathBuf, String) {
        let dir = self
            .path
            .ancestors()
            .skip(1)
            .find(|dir| self.git.is_none() || self.top.join(dir).join(FILE).exists())
            .unwrap_or(Path::new(""));
        let seen = self.path.trim_prefix(dir);
        let line = match (self.is_dir, seen.extension()) {
            (false, Some(kind)) if kind == "secret" => "*.secret".to_owned(),
            (false, _) => format!("/{}", escape_pattern(seen)),
            (true, _) => format!("/{}/", escape_pattern(seen)),
        };
        (self.top.join(dir).join(FILE), line)
    }

    fn append_line(&self, file: &Path, line: &str) -> io::Result<()> {
        let mut text = match fs_err::symlink_metadata(file) {
            // Git does not follow a symlinked `.gitignore`.
            Ok(about) if about.is_symlink() => {
                return Err(io::Error::other("it is a symbolic link"));
            }
            Ok(_) => input::read(file)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(error),
        };
        if line.contains('\n') {
            return Err(io::Error::other("the name contains a line break"));
        }
        if text.last().is_some_and(|last| *last != b'\n') {
            text.push(b'\n');
        }
        text.extend(line.as_bytes());
        text.push(b'\n');
        replace_file(file, &text, FileVisibility::Unchanged)?;
        if self.is_ignored() {
            Ok(())
        } else {
            Err(io::Error::other("another pattern overrides it"))
        }
    }
}

/// Canonicalizes a path whose last components may not exist yet.
fn canonicalize_partial(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    let there = path.ancestors().skip(1).find(|above| above.exists())?;
    let rest = path.strip_prefix(there).ok()?;
    Some(fs_err::canonicalize(there).ok()?.join(rest))
}

/// Returns the git directory if `dir` is the root of a checkout. In submodules and linked
/// worktrees, `.git` is a file that points to it (gitrepository-layout(5)).
fn git_dir(dir: &Path) -> Option<PathBuf> {
    let dot_git = dir.join(".git");
    let own = if fs_err::metadata(&dot_git).ok()?.is_dir() {
        dot_git
    } else {
        let text = input::read_to_string(&dot_git).ok()?;
        dir.join(text.strip_prefix("gitdir:")?.trim())
    };
    // Git also requires this file to recognise a repository.
    own.join("HEAD").exists().then_some(())?;
    match input::read_to_string(own.join("commondir")) {
        Ok(common) => Some(own.join(common.trim())),
        Err(_) => Some(own),
    }
}

/// Loads the patterns in `file`, relative to `dir`. A missing file or a symlink yields none.
fn load_patterns(dir: &Path, file: &Path) -> Gitignore {
    let mut builder = GitignoreBuilder::new(dir);
    let is_file = fs_err::symlink_metadata(file).is_ok_and(|about| about.is_file());
    if is_file {
        // As in git, an invalid pattern matches nothing.
        let _ = builder.add(file);
    }
    builder.build().unwrap_or_else(|_| Gitignore::empty())
}

/// Escapes a path so that it matches literally as a pattern.
fn escape_pattern(path: &Path) -> String {
    let mut text = String::new();
    for char in path.to_string_lossy().chars() {
        if r"*?[]\ ".contains(char) {
            text.push('\\');
        }
        text.push(char);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::event::Event;
    use std::assert_matches;
    use std::sync::mpsc;

    /// Runs git with a test configuration.
    fn git(dir: &Path, args: &[&str]) -> std::process::Output {
        let mut git = Command::new("git");
        git.arg("-C").arg(dir).args(["-c", "user.name=t"]);
        git.args(["-c", "user.email=t@example.org"]);
        git.args(["-c", "protocol.file.allow=always"]).args(args);
        git.env("GIT_CONFIG_NOSYSTEM", "1").output().unwrap()
    }

    fn repository(dir: &Path) {
        assert!(git(dir, &["init", "-q"]).status.success());
    }

    /// Whether git itself ignores the path.
    fn git_ignores(path: &Path, is_dir: bool) -> bool {
        let dir = path.ancestors().skip(1).find(|above| above.exists());
        // Git needs a trailing slash to treat a nonexistent path as a directory.
        let end = if is_dir { "/" } else { "" };
        let name = format!("{}{end}", path.display());
        let output = git(dir.unwrap(), &["check-ignore", "-q", &name]);
        match output.status.code() {
            Some(0) => true,
            Some(1) => false,
            _ => panic!("{}", String::from_utf8_lossy(&output.stderr)),
        }
    }

    /// Calls `keep_out_of_git` and returns the events it emitted.
    fn ignore_and_collect_events(private: PrivateFile<'_>) -> Vec<Event> {
        let (sender, message) = mpsc::channel();
        let events = Events::new(move |event| sender.send(event).unwrap());
        keep_out_of_git(private, &events);
        drop(events);
        message.into_iter().collect()
    }

    #[test]
    fn ignore_matching_agrees_with_git() {
        let dir = tempfile::tempdir().unwrap();
        repository(dir.path());
        fs_err::create_dir_all(dir.path().join("recipes/old")).unwrap();
        for (top, below, exclude) in [
            ("", "", ""),
            ("*.secret\n", "", ""),
            ("*.secret\n", "!a.secret\n", ""),
            ("!a.secret", "*.secret", "*.secret"),
            ("", "!a.secret\n", "*.secret\n"),
            ("", "", "recipes/a.secret\n"),
            ("/a.secret\n/images\n", "", ""),
            ("recipes/\n", "!a.secret\n", ""),
            ("recipes/*\n!recipes/a.secret\n", "", ""),
            ("images/\r\n*.secret\r\n", "", ""),
            ("# *.secret\nrecipes/**/a.secret\nimages/x/\n", "", ""),
            ("images/x\n!images/x/\n", "[a-c].secret \n", ""),
        ] {
            fs_err::write(dir.path().join(FILE), top).unwrap();
            fs_err::write(dir.path().join("recipes").join(FILE), below).unwrap();
            fs_err::write(dir.path().join(".git/info/exclude"), exclude).unwrap();
            for (path, is_dir) in [
                ("a.secret", false),
                ("recipes/a.secret", false),
                ("recipes/old/a.secret", false),
                ("images/x", true),
                ("images/x/admin/client.key", false),
            ] {
                let path = dir.path().join(path);
                let private = if is_dir {
                    PrivateFile::Directory(&path)
                } else {
                    PrivateFile::File(&path)
                };
                let place = CheckoutPath::find(private).unwrap();
                let case = format!("{top:?} {below:?} {exclude:?} {}", path.display());
                assert_eq!(place.is_ignored(), git_ignores(&path, is_dir), "{case}");
            }
        }
    }

    #[test]
    fn adds_a_working_pattern_for_unignored_paths() {
        for before in [
            None,
            Some("target"),
            Some("target\r\n!*.secret\r\n"),
            Some(""),
        ] {
            let dir = tempfile::tempdir().unwrap();
            repository(dir.path());
            let file = dir.path().join(FILE);
            if let Some(before) = before {
                fs_err::write(&file, before).unwrap();
            }
            let secret = dir.path().join("recipes/my [own] *.secret");
            let images = dir.path().join("images/my [own] *");
            let passphrase = dir.path().join("recipes/a b#.passphrase");
            for (private, path, is_dir) in [
                (PrivateFile::File(&secret), &secret, false),
                (PrivateFile::Directory(&images), &images, true),
                (PrivateFile::File(&passphrase), &passphrase, false),
            ] {
                assert!(!git_ignores(path, is_dir));
                let message = ignore_and_collect_events(private);
                assert_matches!(&message[..], [Event::Note(_)]);
                assert!(git_ignores(path, is_dir), "{before:?}: {}", path.display());
                assert!(
                    ignore_and_collect_events(private).is_empty(),
                    "a second time there is nothing to do"
                );
            }
            let text = fs_err::read_to_string(&file).unwrap();
            assert!(text.starts_with(before.unwrap_or_default()), "{text:?}");
            // No other paths are ignored.
            for other in ["images/my o x", "recipes/x.toml", "targets"] {
                assert!(!git_ignores(&dir.path().join(other), false), "{other}");
            }
        }
    }

    #[test]
    fn detects_submodules_and_worktrees_but_not_plain_directories() {
        let dir = tempfile::tempdir().unwrap();
        let secret = dir.path().join("a.secret");
        assert!(ignore_and_collect_events(PrivateFile::File(&secret)).is_empty());
        fs_err::create_dir(dir.path().join(".git")).unwrap();
        assert!(
            ignore_and_collect_events(PrivateFile::File(&secret)).is_empty(),
            "no repository"
        );
        assert!(!dir.path().join(FILE).exists());

        let main = dir.path().join("main");
        fs_err::create_dir(&main).unwrap();
        repository(&main);
        let run = |dir: &Path, args: &[&str]| {
            let output = git(dir, args);
            let error = String::from_utf8_lossy(&output.stderr);
            assert!(output.status.success(), "{args:?}: {error}");
        };
        run(&main, &["commit", "-q", "--allow-empty", "-m", "x"]);
        run(&main, &["worktree", "add", "-q", "../tree"]);
        let other = dir.path().join("other");
        fs_err::create_dir(&other).unwrap();
        repository(&other);
        run(&other, &["submodule", "--quiet", "add", "../main", "sub"]);
        // `info/exclude` is shared by all worktrees.
        fs_err::write(main.join(".git/info/exclude"), "known.secret\n").unwrap();
        let known = dir.path().join("tree/known.secret");
        assert!(
            git_ignores(&known, false)
                && ignore_and_collect_events(PrivateFile::File(&known)).is_empty()
        );
        for checkout in [dir.path().join("tree"), other.join("sub")] {
            let secret = checkout.join("a.secret");
            let message = ignore_and_collect_events(PrivateFile::File(&secret));
            assert_matches!(&message[..], [Event::Note(_)]);
            assert!(checkout.join(FILE).exists() && git_ignores(&secret, false));
        }
        assert!(!other.join(FILE).exists(), "the submodule has its own");
    }

    #[test]
    fn warns_when_gitignore_cannot_be_updated() {
        let dir = tempfile::tempdir().unwrap();
        repository(dir.path());
        fs_err::write(dir.path().join("patterns"), "").unwrap();
        std::os::unix::fs::symlink("patterns", dir.path().join(FILE)).unwrap();
        let message = ignore_and_collect_events(PrivateFile::File(&dir.path().join("a.secret")));
        let [Event::Warning(text)] = &message[..] else {
            panic!("{message:?}");
        };
        assert!(
            text.contains("`*.secret`") && text.contains("a symbolic link"),
            "{text}"
        );
        assert_eq!(fs_err::read(dir.path().join("patterns")).unwrap(), b"");
    }
}
