use bytes::Bytes;
use imgbuild_base::embedded::list_files;
use imgbuild_base::{Digest, Epoch, Hasher, Meta, Tree, TreePath};
use include_dir::{Dir, include_dir};
use std::collections::BTreeMap;

/// The files from `overlays/` that this crate uses, keyed by relative path.
///
/// The files are compiled in and can be overridden with [`Overlays::replace`].
#[derive(Clone, Debug)]
pub struct Overlays {
    files: BTreeMap<String, Bytes>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OverlayError {
    #[error("overlays/{0} is missing")]
    Missing(String),
    #[error("overlays/{0} is not UTF-8 text")]
    NotUtf8(String),
    #[error("overlays/{file} line {line}: {problem}")]
    Line {
        file: String,
        /// One-based line number.
        line: usize,
        /// Description of the error and of the expected input.
        problem: String,
    },
}

/// The other folders of `overlays/` must stay out of [`Overlays::digest`], or their edits would rebuild base layers.
static FOLDERS: [(&str, Dir<'_>); 4] = [
    (
        "base",
        include_dir!("$CARGO_MANIFEST_DIR/../../overlays/base"),
    ),
    (
        "initramfs",
        include_dir!("$CARGO_MANIFEST_DIR/../../overlays/initramfs"),
    ),
    ("pi", include_dir!("$CARGO_MANIFEST_DIR/../../overlays/pi")),
    ("vm", include_dir!("$CARGO_MANIFEST_DIR/../../overlays/vm")),
];

impl Overlays {
    /// Returns the compiled-in files.
    pub fn builtin() -> Self {
        let files = FOLDERS
            .iter()
            .flat_map(|(name, dir)| list_files(name, dir))
            .map(|(path, bytes)| (path, Bytes::from_static(bytes)))
            .collect();
        Self { files }
    }

    /// Adds or replaces files with the regular files in `tree`, whose root corresponds to
    /// `overlays/`.
    #[cfg(test)]
    pub(crate) fn replace(&mut self, tree: Tree) {
        for (path, entry) in tree {
            if let imgbuild_base::Kind::File(body) = entry.kind {
                self.files
                    .insert(path.as_str().to_owned(), body.bytes().clone());
            }
        }
    }

    /// Returns a digest of all files, for use in step keys. It covers each path and its content in
    /// path order, encoded with [`Hasher::field`].
    pub fn digest(&self) -> Digest {
        let mut hasher = Hasher::new();
        for (path, bytes) in &self.files {
            hasher.field(path).field(bytes);
        }
        hasher.finish()
    }

    /// Returns the content of a file.
    pub fn bytes(&self, path: &str) -> Result<&Bytes, OverlayError> {
        self.files
            .get(path)
            .ok_or_else(|| OverlayError::Missing(path.to_owned()))
    }

    /// Returns the content of a file as text.
    ///
    /// # Errors
    /// Returns [`OverlayError::Missing`] or [`OverlayError::NotUtf8`].
    pub fn text(&self, path: &str) -> Result<&str, OverlayError> {
        std::str::from_utf8(self.bytes(path)?).map_err(|_| OverlayError::NotUtf8(path.to_owned()))
    }

    /// Returns the trimmed lines of a list file with their line numbers, skipping comments and
    /// empty lines.
    pub(crate) fn list_lines(&self, path: &str) -> Result<Vec<(usize, &str)>, OverlayError> {
        Ok(self
            .text(path)?
            .lines()
            .zip(1..)
            .map(|(line, number)| (number, line.split('#').next().unwrap_or("").trim()))
            .filter(|(_, line)| !line.is_empty())
            .collect())
    }

    /// Returns the files under `base/etc` and `base/usr`, to be overlaid on the packages. They are
    /// owned by root, with mode 0755 if they start with `#!` and 0644 otherwise.
    pub fn base_tree(&self, epoch: Epoch) -> Tree {
        self.system_files("base/", epoch)
    }

    /// Returns the base layer files that are specific to the Raspberry Pi.
    pub(crate) fn raspberry_pi_files(&self, epoch: Epoch) -> Tree {
        self.system_files("pi/", epoch)
    }

    fn system_files(&self, folder: &str, epoch: Epoch) -> Tree {
        let mut tree = Tree::new();
        for (path, bytes) in &self.files {
            let Some(path) = path.strip_prefix(folder) else {
                continue;
            };
            if !path.contains('/') {
                continue;
            }
            if let Ok(path) = TreePath::new(path) {
                let mode = if bytes.starts_with(b"#!") {
                    0o755
                } else {
                    0o644
                };
                tree.put_file(path, Meta::root(mode, epoch), bytes.clone());
            }
        }
        tree
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replacement_overrides_builtin_file() {
        let mut overlays = Overlays::builtin();
        let before = overlays.digest();
        let mut own = Tree::new();
        let path = TreePath::new("base/etc/hosts").unwrap();
        own.put_file(path, Meta::root(0o644, Epoch::ZERO), "own");
        overlays.replace(own);
        assert_eq!(overlays.text("base/etc/hosts"), Ok("own"));
        assert_ne!(overlays.digest(), before);
    }

    #[test]
    fn scripts_are_executable() {
        let base = Overlays::builtin().base_tree(Epoch::ZERO);
        let mode = |path| base.at(path).unwrap().meta.mode;
        assert_eq!(mode("usr/lib/imgbuild/report"), 0o755);
        assert_eq!(mode("etc/fstab"), 0o644);
        assert!(base.at("units.txt").is_none());
    }
}
