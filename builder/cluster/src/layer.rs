use crate::ComposeNodeError;
use imgbuild_base::{Body, Entry, Epoch, Kind, Meta, Tree, TreePath};
use imgbuild_pki::{Certificate, PrivateText};
use std::collections::BTreeSet;

/// An entry of this kind hides the file of the same path in lower layers (overlayfs).
pub(crate) const WHITEOUT: Kind = Kind::CharDevice { major: 0, minor: 0 };

/// A numeric user and group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Owner {
    pub uid: u32,
    pub gid: u32,
}

impl Owner {
    /// The root user and group.
    pub const ROOT: Self = Self { uid: 0, gid: 0 };
}

/// Numeric IDs, from the base layer's passwd, of the users that a node's layer refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SystemIds {
    pub etcd: Owner,
}

/// A tree under construction. Every entry's mtime is the start of certificate validity.
#[derive(Clone)]
pub(crate) struct LayerTree {
    tree: Tree,
    /// Directories with a chosen owner and mode, as opposed to mere parents of other entries.
    explicit: BTreeSet<TreePath>,
    /// The certificates and keys that imgbuild has issued.
    issued: BTreeSet<TreePath>,
    epoch: Epoch,
}

impl LayerTree {
    pub(crate) fn new(epoch: Epoch) -> Self {
        Self {
            tree: Tree::new(),
            explicit: BTreeSet::new(),
            issued: BTreeSet::new(),
            epoch,
        }
    }

    pub(crate) fn into_tree(self) -> Tree {
        self.tree
    }

    pub(crate) const fn as_tree(&self) -> &Tree {
        &self.tree
    }

    fn meta(&self, mode: u16, owner: Owner) -> Meta {
        Meta::root(mode, self.epoch).owned_by(owner.uid, owner.gid)
    }

    /// Adds entries that must not exist yet. [`Tree::put`] alone would replace them.
    fn add_new(&mut self, put: impl FnOnce(&mut Tree)) -> Result<(), ComposeNodeError> {
        let mut one = Tree::new();
        put(&mut one);
        // Implicit parent directories must not reset the mode of existing ones.
        one.retain(|path, _| {
            !self
                .tree
                .get(path)
                .is_some_and(|entry| entry.kind == Kind::Directory)
        });
        self.tree.merge(one)?;
        Ok(())
    }

    pub(crate) fn add_file(
        &mut self,
        path: &str,
        mode: u16,
        owner: Owner,
        text: impl Into<bytes::Bytes>,
    ) -> Result<(), ComposeNodeError> {
        self.add_body(TreePath::new(path)?, mode, owner, Body::new(text))
    }

    /// Adds a file whose digest is known.
    pub(crate) fn add_body(
        &mut self,
        path: TreePath,
        mode: u16,
        owner: Owner,
        body: Body,
    ) -> Result<(), ComposeNodeError> {
        let (meta, kind) = (self.meta(mode, owner), Kind::File(body));
        self.add_new(|tree| tree.put(path, Entry { meta, kind }))
    }

    /// Adds a world-readable file owned by root.
    pub(crate) fn add_text(&mut self, path: &str, text: String) -> Result<(), ComposeNodeError> {
        self.add_file(path, 0o644, Owner::ROOT, text)
    }

    /// Adds a world-readable file of certificates.
    pub(crate) fn add_certificates(
        &mut self,
        path: &str,
        certificates: &[Certificate],
    ) -> Result<(), ComposeNodeError> {
        self.add_text(path, certificates.iter().map(Certificate::pem).collect())
    }

    /// Records the files that `add` creates as certificates and keys, which `renew` replaces.
    pub(crate) fn add_issued(
        &mut self,
        add: impl FnOnce(&mut Self) -> Result<(), ComposeNodeError>,
    ) -> Result<(), ComposeNodeError> {
        let before = self.tree.clone();
        add(self)?;
        for (path, entry) in self.tree.iter() {
            if entry.kind != Kind::Directory && before.get(path).is_none() {
                self.issued.insert(path.clone());
            }
        }
        Ok(())
    }

    pub(crate) const fn issued(&self) -> &BTreeSet<TreePath> {
        &self.issued
    }

    /// Adds a private key that only its owner can read.
    pub(crate) fn add_private_key(
        &mut self,
        path: &str,
        owner: Owner,
        key: &PrivateText,
    ) -> Result<(), ComposeNodeError> {
        self.add_file(path, 0o600, owner, key.expose().to_owned())
    }

    /// Adds a directory. Call this before adding its contents.
    pub(crate) fn add_directory(
        &mut self,
        path: &str,
        mode: u16,
        owner: Owner,
    ) -> Result<(), ComposeNodeError> {
        let (path, meta) = (TreePath::new(path)?, self.meta(mode, owner));
        self.explicit.insert(path.clone());
        self.tree.put_dir(path, meta);
        Ok(())
    }

    /// Gives implicit parent directories the owner and mode that `lower` returns for them. A
    /// directory in an upper layer hides those of the same directory in the layers below.
    pub(crate) fn inherit_directories(&mut self, lower: impl Fn(&TreePath) -> Option<Meta>) {
        for (path, entry) in self.tree.iter_mut() {
            if entry.kind == Kind::Directory
                && !self.explicit.contains(path)
                && let Some(meta) = lower(path)
            {
                let mtime = entry.meta.mtime;
                entry.meta = Meta { mtime, ..meta };
            }
        }
    }

    /// Adds a directory with the metadata from a lower layer, unless this layer already has it.
    pub(crate) fn add_directory_with_meta(&mut self, path: TreePath, meta: Meta) {
        if self.tree.get(&path).is_none() {
            let epoch = self.epoch;
            self.tree.put_dir(
                path,
                Meta {
                    mtime: epoch,
                    ..meta
                },
            );
        }
    }

    /// Returns the kind of the entry at `path`.
    pub(crate) fn kind(&self, path: &TreePath) -> Option<&Kind> {
        self.tree.get(path).map(|entry| &entry.kind)
    }

    /// Returns the owner and mode of the entry at `path`.
    pub(crate) fn meta_of(&self, path: &TreePath) -> Option<Meta> {
        self.tree.get(path).map(|entry| entry.meta)
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (&TreePath, &Entry)> {
        self.tree.iter()
    }

    pub(crate) fn list_directory(&self, dir: &TreePath) -> Vec<String> {
        list_directory(&self.tree, dir)
    }

    /// Whether an entry exists at `path`.
    /// Returns the text of a file that was added earlier.
    pub(crate) fn text_of(&self, path: &str) -> Option<String> {
        let bytes = self.tree.file(path)?;
        Some(String::from_utf8_lossy(bytes).into_owned())
    }

    /// Sets the text of a file. If it was added earlier, it keeps its owner and mode.
    pub(crate) fn set_text(&mut self, path: &str, text: String) -> Result<(), ComposeNodeError> {
        let Some(entry) = self.tree.get_mut(&TreePath::new(path)?) else {
            return self.add_text(path, text);
        };
        entry.kind = Kind::File(imgbuild_base::Body::new(text));
        Ok(())
    }

    pub(crate) fn contains(&self, path: &TreePath) -> bool {
        self.kind(path).is_some()
    }

    pub(crate) fn add_link(&mut self, path: &str, target: &str) -> Result<(), ComposeNodeError> {
        let (path, epoch) = (TreePath::new(path)?, self.epoch);
        self.add_new(|tree| tree.put_link(path, target, epoch))
    }

    /// Hides a file of the lower layers.
    pub(crate) fn add_whiteout(&mut self, path: TreePath) -> Result<(), ComposeNodeError> {
        let (meta, kind) = (self.meta(0, Owner::ROOT), WHITEOUT);
        self.add_new(|tree| tree.put(path, Entry { meta, kind }))
    }

    /// Adds an empty file with mtime `instant`.
    pub(crate) fn add_timestamp_file(
        &mut self,
        path: &str,
        instant: Epoch,
    ) -> Result<(), ComposeNodeError> {
        let path = TreePath::new(path)?;
        self.add_new(|tree| tree.put_file(path, Meta::root(0o644, instant), ""))
    }

    /// Enables a unit from `/etc` or from Debian to start at boot.
    pub(crate) fn enable_unit(&mut self, unit: &str, dir: &str) -> Result<(), ComposeNodeError> {
        let link = format!("etc/systemd/system/multi-user.target.wants/{unit}");
        self.add_link(&link, &format!("{dir}/{unit}"))
    }
}

pub(crate) fn list_directory(tree: &Tree, dir: &TreePath) -> Vec<String> {
    let inside = tree.below(dir);
    inside
        .filter(|(path, _)| path.parent().as_ref() == Some(dir))
        .map(|(path, _)| path.name().to_owned())
        .collect()
}

/// Returns the absolute runtime path, or an error if it could need quoting.
pub(crate) fn plain_path(path: &TreePath, what: &'static str) -> Result<String, ComposeNodeError> {
    let allowed = |byte: u8| {
        byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-' | b'+' | b'@' | b'/')
    };
    if path.as_str().bytes().all(allowed) {
        Ok(path.absolute())
    } else {
        Err(ComposeNodeError::Path(path.clone(), what))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn adding_an_existing_path_is_a_collision() {
        let mut layer = LayerTree::new(Epoch::ZERO);
        layer.add_directory("root", 0o700, Owner::ROOT).unwrap();
        layer.add_text("root/a", "x".into()).unwrap();
        assert_matches!(
            layer.add_text("root/a", "y".into()),
            Err(ComposeNodeError::Collision(_))
        );
        assert_matches!(
            layer.add_text("root/a/b", "y".into()),
            Err(ComposeNodeError::Collision(_))
        );
        let tree = layer.into_tree();
        assert_eq!(tree.at("root").unwrap().meta.mode, 0o700);
    }

    #[test]
    fn parent_directories_keep_the_owner_and_mode_of_lower_layers() {
        let mut layer = LayerTree::new(Epoch::ZERO);
        layer.add_directory("root", 0o700, Owner::ROOT).unwrap();
        layer.add_text("etc/ssl/private/a.key", "x".into()).unwrap();
        let lower = Meta::root(0o710, Epoch::ZERO).owned_by(0, 104);
        layer.inherit_directories(|path| (path.name() != "ssl").then_some(lower));
        let tree = layer.into_tree();
        let meta = |path| tree.at(path).unwrap().meta;
        assert_eq!(meta("etc/ssl/private"), lower);
        assert_eq!(meta("etc/ssl").mode, 0o755);
        assert_eq!(meta("etc/ssl/private/a.key").mode, 0o644);
        assert_eq!(meta("root").mode, 0o700);
    }

    #[test]
    fn rejects_paths_that_need_quoting() {
        let plain = |text: &str| plain_path(&TreePath::new(text).unwrap(), "x");
        assert_eq!(plain("usr/local/bin").unwrap(), "/usr/local/bin");
        for bad in ["a b", "a%b", "a$b", "a\"b", "ä"] {
            assert_matches!(plain(bad), Err(ComposeNodeError::Path(_, "x")), "{bad}");
        }
    }
}
