//! Adds secrets, images with keys and admin bundles to .gitignore.
//!
//! Whether a path is ignored is decided as gitignore(5) says: the pattern nearest to the path
//! counts, then `info/exclude`, then the user's own file; below an ignored directory everything is
//! ignored. No git is needed for it. What is not ignored gets a line in the nearest `.gitignore`.

use crate::output::permissions::word;
use crate::output::put_file;
use ignore::Match;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use imgbuild_base::Events;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

const FILE: &str = ".gitignore";

/// What must not be committed.
#[derive(Clone, Copy, Debug)]
pub enum PrivateFile<'a> {
    File(&'a Path),
    /// A directory with all that is in it.
    Directory(&'a Path),
}

/// Makes git ignore `private`, if it is in a git checkout, and says what was done. What cannot be
/// done is a warning that names the line.
pub fn keep_out_of_git(private: PrivateFile<'_>, events: &Events) {
    let (PrivateFile::File(given) | PrivateFile::Directory(given)) = private;
    let Some(place) = CheckoutPath::find(private) else {
        return;
    };
    if place.is_ignored() {
        return;
    }
    let (file, line) = place.remedy();
    match place.add(&file, &line) {
        Ok(()) => events.note(format!(
            "added `{line}` to {1}, so that git ignores {0}, which contains private keys",
            given.display(),
            file.display()
        )),
        Err(error) => events.warn(format!(
            "git does not ignore {}, which holds private keys, and {} cannot be changed ({error}): \
             add the line `{line}` yourself, and do not commit {}",
            given.display(),
            file.display(),
            word(given)
        )),
    }
}

/// A path in a git checkout.
struct CheckoutPath {
    top: PathBuf,
    /// The directory of git's own that all checkouts of the repository share.
    git: PathBuf,
    /// The path, seen from the top.
    path: PathBuf,
    is_dir: bool,
}

impl CheckoutPath {
    fn find(private: PrivateFile<'_>) -> Option<Self> {
        let (path, is_dir) = match private {
            PrivateFile::File(path) => (path, false),
            PrivateFile::Directory(path) => (path, true),
        };
        let path = resolve(path)?;
        let mut above = path.ancestors().skip(1);
        let (top, git) = above.find_map(|dir| Some((dir, git_dir(dir)?)))?;
        Some(Self {
            path: path.strip_prefix(top).ok()?.to_owned(),
            top: top.to_owned(),
            git,
            is_dir,
        })
    }

    fn is_ignored(&self) -> bool {
        let mut prefixes: Vec<&Path> = self.path.ancestors().collect();
        // The last one is empty: the top itself.
        prefixes.pop();
        prefixes.into_iter().rev().any(|prefix| {
            let is_dir = self.is_dir || prefix != self.path;
            self.is_matched(prefix, is_dir)
        })
    }

    /// Whether the patterns that reach this one path, and none above it, ignore it.
    fn is_matched(&self, path: &Path, is_dir: bool) -> bool {
        let dirs = path.ancestors().skip(1).map(|dir| self.top.join(dir));
        let nearest_first = dirs.map(|dir| patterns(&dir, &dir.join(FILE)));
        let exclude = patterns(&self.top, &self.git.join("info/exclude"));
        let (own, _) = GitignoreBuilder::new(&self.top).build_global();
        let whole = self.top.join(path);
        for patterns in nearest_first.chain([exclude, own]) {
            match patterns.matched(&whole, is_dir) {
                Match::None => {}
                Match::Ignore(_) => return true,
                Match::Whitelist(_) => return false,
            }
        }
        false
    }

    /// The file to add to, and the line: the nearest file that is there, or one at the top.
    fn remedy(&self) -> (PathBuf, String) {
        let dirs = self.path.ancestors().skip(1);
        let with_file = dirs.filter(|dir| self.top.join(dir).join(FILE).exists());
        let dir = with_file.into_iter().next().unwrap_or(Path::new(""));
        let seen = self.path.strip_prefix(dir).unwrap_or(&self.path);
        let line = match (self.is_dir, seen.extension()) {
            (false, Some(kind)) if kind == "secret" => "*.secret".to_owned(),
            (false, _) => format!("/{}", escaped(seen)),
            (true, _) => format!("/{}/", escaped(seen)),
        };
        (self.top.join(dir).join(FILE), line)
    }

    fn add(&self, file: &Path, line: &str) -> io::Result<()> {
        let (mut text, mode) = match fs_err::symlink_metadata(file) {
            // git does not follow it.
            Ok(about) if about.is_symlink() => {
                return Err(io::Error::other("it is a symbolic link"));
            }
            Ok(about) => (fs_err::read(file)?, about.permissions().mode() & 0o777),
            Err(_) => (Vec::new(), 0o644),
        };
        if line.contains('\n') {
            return Err(io::Error::other("the name contains a line break"));
        }
        if text.last().is_some_and(|last| *last != b'\n') {
            text.push(b'\n');
        }
        text.extend(line.as_bytes());
        text.push(b'\n');
        put_file(file.parent().unwrap_or(&self.top), FILE, &text, mode)?;
        match self.is_ignored() {
            true => Ok(()),
            false => Err(io::Error::other("another pattern overrides it")),
        }
    }
}

/// The path without links, though its end need not exist yet.
fn resolve(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    let there = path.ancestors().skip(1).find(|above| above.exists())?;
    let rest = path.strip_prefix(there).ok()?;
    Some(fs_err::canonicalize(there).ok()?.join(rest))
}

/// Where git keeps the repository of the checkout whose top `dir` is, if it is one. In submodules
/// and further worktrees `.git` is a file that names the place (gitrepository-layout(5)).
fn git_dir(dir: &Path) -> Option<PathBuf> {
    let dot_git = dir.join(".git");
    let own = match fs_err::metadata(&dot_git).ok()?.is_dir() {
        true => dot_git,
        false => {
            let text = fs_err::read_to_string(&dot_git).ok()?;
            dir.join(text.strip_prefix("gitdir:")?.trim())
        }
    };
    // git itself asks for this file before it takes a directory for a repository.
    own.join("HEAD").exists().then_some(())?;
    match fs_err::read_to_string(own.join("commondir")) {
        Ok(common) => Some(own.join(common.trim())),
        Err(_) => Some(own),
    }
}

/// The patterns of a file, which hold below `dir`; none where it is missing or a link.
fn patterns(dir: &Path, file: &Path) -> Gitignore {
    let mut builder = GitignoreBuilder::new(dir);
    let is_file = fs_err::symlink_metadata(file).is_ok_and(|about| about.is_file());
    if is_file {
        // A pattern that cannot be read matches nothing, for git as well.
        let _ = builder.add(file);
    }
    builder.build().unwrap_or_else(|_| Gitignore::empty())
}

/// A path as a pattern that matches it alone.
fn escaped(path: &Path) -> String {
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
    use std::process::Command;
    use std::sync::mpsc;

    /// git without the user's own settings.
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
    fn judge(path: &Path, is_dir: bool) -> bool {
        let dir = path.ancestors().skip(1).find(|above| above.exists());
        // git tells directories that are not there by their end.
        let end = if is_dir { "/" } else { "" };
        let name = format!("{}{end}", path.display());
        let output = git(dir.unwrap(), &["check-ignore", "-q", &name]);
        match output.status.code() {
            Some(0) => true,
            Some(1) => false,
            _ => panic!("{}", String::from_utf8_lossy(&output.stderr)),
        }
    }

    /// Has the path ignored; gives what was said of it.
    fn care(private: PrivateFile<'_>) -> Vec<Event> {
        let (sender, said) = mpsc::channel();
        let events = Events::new(move |event| sender.send(event).unwrap());
        keep_out_of_git(private, &events);
        drop(events);
        said.into_iter().collect()
    }

    #[test]
    fn git_agrees_on_what_is_ignored() {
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
                let private = match is_dir {
                    true => PrivateFile::Directory(&path),
                    false => PrivateFile::File(&path),
                };
                let place = CheckoutPath::find(private).unwrap();
                let case = format!("{top:?} {below:?} {exclude:?} {}", path.display());
                assert_eq!(place.is_ignored(), judge(&path, is_dir), "{case}");
            }
        }
    }

    #[test]
    fn what_is_not_ignored_gets_a_line_that_git_obeys() {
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
                assert!(!judge(path, is_dir));
                let said = care(private);
                assert!(matches!(&said[..], [Event::Note(_)]), "{said:?}");
                assert!(judge(path, is_dir), "{before:?}: {}", path.display());
                assert!(
                    care(private).is_empty(),
                    "a second time there is nothing to do"
                );
            }
            let text = fs_err::read_to_string(&file).unwrap();
            assert!(text.starts_with(before.unwrap_or_default()), "{text:?}");
            // Nothing but these is ignored.
            for other in ["images/my o x", "recipes/x.toml", "targets"] {
                assert!(!judge(&dir.path().join(other), false), "{other}");
            }
        }
    }

    #[test]
    fn submodules_and_worktrees_are_checkouts_and_other_directories_are_not() {
        let dir = tempfile::tempdir().unwrap();
        let secret = dir.path().join("a.secret");
        assert!(care(PrivateFile::File(&secret)).is_empty());
        fs_err::create_dir(dir.path().join(".git")).unwrap();
        assert!(care(PrivateFile::File(&secret)).is_empty(), "no repository");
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
        // What all worktrees share.
        fs_err::write(main.join(".git/info/exclude"), "known.secret\n").unwrap();
        let known = dir.path().join("tree/known.secret");
        assert!(judge(&known, false) && care(PrivateFile::File(&known)).is_empty());
        for checkout in [dir.path().join("tree"), other.join("sub")] {
            let secret = checkout.join("a.secret");
            let said = care(PrivateFile::File(&secret));
            assert!(matches!(&said[..], [Event::Note(_)]), "{said:?}");
            assert!(checkout.join(FILE).exists() && judge(&secret, false));
        }
        assert!(!other.join(FILE).exists(), "the submodule has its own");
    }

    #[test]
    fn what_cannot_be_done_is_said() {
        let dir = tempfile::tempdir().unwrap();
        repository(dir.path());
        fs_err::write(dir.path().join("patterns"), "").unwrap();
        std::os::unix::fs::symlink("patterns", dir.path().join(FILE)).unwrap();
        let said = care(PrivateFile::File(&dir.path().join("a.secret")));
        let [Event::Warning(text)] = &said[..] else {
            panic!("{said:?}");
        };
        assert!(
            text.contains("`*.secret`") && text.contains("a symbolic link"),
            "{text}"
        );
        assert_eq!(fs_err::read(dir.path().join("patterns")).unwrap(), b"");
    }
}
