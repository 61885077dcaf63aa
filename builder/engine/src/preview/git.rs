//! Runs git in a checkout.

use imgbuild_base::{AnyError, Failure, Untrusted};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

pub(super) const OTHER_WAY: &str = "or compare two recipes: `imgbuild diff OLD NEW`";

/// Git sets these for hooks. They apply to one directory, and would mislead git in any other.
const HOOK_VARIABLES: [&str; 5] = [
    "GIT_COMMON_DIR",
    "GIT_DIR",
    "GIT_INDEX_FILE",
    "GIT_PREFIX",
    "GIT_WORK_TREE",
];

pub(super) struct Git(Command);

impl Git {
    /// `words` are separated by spaces.
    pub(super) fn new(dir: &Path, words: &str) -> Self {
        let mut command = Command::new("git");
        command.arg("-C").arg(dir).args(words.split(' '));
        for name in HOOK_VARIABLES {
            command.env_remove(name);
        }
        Self(command)
    }

    pub(super) fn args(mut self, args: impl IntoIterator<Item: AsRef<OsStr>>) -> Self {
        self.0.args(args);
        self
    }

    /// Uses `index` instead of the checkout's.
    pub(super) fn with_index(mut self, index: &Path) -> Self {
        self.0.env("GIT_INDEX_FILE", index);
        self
    }

    /// Returns the output, without the final line break.
    pub(super) fn text(self) -> Result<String, AnyError> {
        let output = self.run(b"")?;
        Ok(String::from_utf8_lossy(output.trim_ascii_end()).into_owned())
    }

    pub(super) fn run(mut self, input: &[u8]) -> Result<Vec<u8>, AnyError> {
        let command = self.0.stdin(Stdio::piped());
        let started = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let output = started.spawn().and_then(|mut child| {
            let stdin = child.stdin.take();
            std::thread::scope(|scope| {
                // If git stops reading, its exit status says why.
                scope.spawn(|| stdin.map(|mut pipe| pipe.write_all(input)));
                child.wait_with_output()
            })
        });
        let output = output.map_err(|error| {
            let error = Failure::Other.error(error).while_doing("starting git");
            error.hint(format!("install git, {OTHER_WAY}"))
        })?;
        if !output.status.success() {
            let message = String::from_utf8_lossy(&output.stderr);
            return Err(Failure::Recipe.error(format!("git: {}", Untrusted(message.trim()))));
        }
        Ok(output.stdout)
    }
}

/// Splits the output of a command with `-z`.
pub(super) fn split_records(output: &[u8]) -> impl Iterator<Item = &OsStr> {
    let records = output.split_inclusive(|byte| *byte == 0);
    records.map(|record| OsStr::from_bytes(record.strip_suffix(b"\0").unwrap_or(record)))
}

/// Returns those of the `paths` in the checkout `top` that git passes through a filter such as git-crypt.
pub(super) fn find_filtered<'a>(
    top: &Path,
    paths: impl Iterator<Item = &'a Path>,
) -> Result<BTreeSet<PathBuf>, AnyError> {
    let inner = paths.filter_map(|path| path.strip_prefix(top).ok());
    let input = inner.flat_map(|path| [path.as_os_str().as_bytes(), b"\0"].concat());
    let output = Git::new(top, "check-attr -z --stdin filter").run(&Vec::from_iter(input))?;
    let records = Vec::from_iter(split_records(&output));
    let is_public = |filter: &OsStr| {
        ["lfs", "unset", "unspecified"]
            .iter()
            .any(|it| filter == *it)
    };
    let (answers, _) = records.as_chunks();
    let filtered = answers.iter().filter(|[_, _, filter]| !is_public(filter));
    Ok(filtered.map(|[path, ..]| top.join(path)).collect())
}
