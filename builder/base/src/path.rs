use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

/// A path inside an image: relative to its root, components separated by single slashes,
/// none of them empty, `.` or `..`. The root itself is not a `TreePath`.
///
/// Paths are ordered by component, so a directory's contents follow it immediately and siblings are
/// in byte order.
#[derive(Clone, PartialEq, Eq, Hash, derive_more::Display)]
pub struct TreePath(String);

/// An error parsing a [`TreePath`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PathError {
    #[error("a path inside an image cannot be empty or the root itself")]
    Empty,
    /// A `..` component would leave the tree.
    #[error("{0:?} contains '..': a path inside an image cannot leave it")]
    Parent(String),
    #[error("{0:?} has a component that is not a valid file name on Linux")]
    Component(String),
}

impl TreePath {
    /// Parses a path, normalising a leading `/` or `./`, repeated or trailing slashes, and `.`
    /// components.
    ///
    /// # Errors
    /// Returns [`PathError`] if the path is empty, contains `..` or has an invalid component.
    pub fn new(text: &str) -> Result<Self, PathError> {
        let mut path = String::with_capacity(text.len());
        for part in text.split('/').filter(|part| !matches!(*part, "" | ".")) {
            if part == ".." {
                return Err(PathError::Parent(text.to_owned()));
            }
            if part.len() > 255 || part.contains('\0') {
                return Err(PathError::Component(text.to_owned()));
            }
            if !path.is_empty() {
                path.push('/');
            }
            path.push_str(part);
        }
        if path.is_empty() {
            return Err(PathError::Empty);
        }
        Ok(Self(path))
    }

    /// The path without a leading slash.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The path with a leading slash, as the running system sees it.
    pub fn absolute(&self) -> String {
        format!("/{}", self.0)
    }

    /// The last component.
    pub fn name(&self) -> &str {
        self.0.rsplit('/').next().unwrap_or(&self.0)
    }

    /// Returns the parent directory, or `None` for a top-level entry.
    pub fn parent(&self) -> Option<Self> {
        self.0.rsplit_once('/').map(|(dir, _)| Self(dir.to_owned()))
    }

    /// Iterates over the ancestor directories, outermost first.
    pub fn ancestors(&self) -> impl Iterator<Item = Self> + '_ {
        self.0
            .match_indices('/')
            .map(|(at, _)| Self(self.0[..at].to_owned()))
    }

    /// Appends the relative path `below`.
    pub fn join(&self, below: &str) -> Result<Self, PathError> {
        Self::new(&format!("{}/{below}", self.0))
    }

    /// The components, outermost first.
    pub fn components(&self) -> impl Iterator<Item = &str> {
        self.0.split('/')
    }

    /// Returns the smallest path that sorts after this one and all of its descendants.
    pub(crate) fn end_of_subtree(&self) -> Self {
        Self(format!("{}\u{1}", self.0))
    }

    /// Whether this path is `dir` or one of its descendants.
    pub fn is_within(&self, dir: &str) -> bool {
        self.0
            .strip_prefix(dir)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}

impl Ord for TreePath {
    fn cmp(&self, other: &Self) -> Ordering {
        let (mine, others) = (self.0.as_bytes(), other.0.as_bytes());
        // Skip the common prefix eight bytes at a time, since neighbouring paths share most of it.
        let words = mine
            .as_chunks::<8>()
            .0
            .iter()
            .zip(others.as_chunks::<8>().0);
        let skipped = 8 * words.take_while(|(mine, others)| mine == others).count();
        let key = |byte: &u8| if *byte == b'/' { 0 } else { *byte };
        mine[skipped..]
            .iter()
            .map(key)
            .cmp(others[skipped..].iter().map(key))
    }
}

impl PartialOrd for TreePath {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for TreePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

impl FromStr for TreePath {
    type Err = PathError;

    fn from_str(text: &str) -> Result<Self, PathError> {
        Self::new(text)
    }
}

impl Serialize for TreePath {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for TreePath {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        Self::new(&text).map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalises_slashes_and_dots() {
        for text in ["/usr/lib", "./usr/lib/", "usr//lib", "usr/./lib"] {
            assert_eq!(TreePath::new(text).unwrap().as_str(), "usr/lib");
        }
    }

    #[test]
    fn rejects_invalid_paths() {
        assert_eq!(TreePath::new("./"), Err(PathError::Empty));
        assert_eq!(
            TreePath::new("a/../b"),
            Err(PathError::Parent("a/../b".into()))
        );
        let long = "x".repeat(256);
        assert_eq!(TreePath::new(&long), Err(PathError::Component(long)));
    }

    #[test]
    fn directory_sorts_directly_before_its_contents() {
        let mut paths: Vec<TreePath> = ["a-b", "a/c", "a", "a/b/d", "a/b"]
            .iter()
            .map(|text| TreePath::new(text).unwrap())
            .collect();
        paths.sort();
        let texts: Vec<&str> = paths.iter().map(TreePath::as_str).collect();
        assert_eq!(texts, ["a", "a/b", "a/b/d", "a/c", "a-b"]);
    }

    /// Uses a long common prefix.
    #[test]
    fn paths_are_ordered_by_component() {
        let texts = [
            "usr/lib/modules/kernel",
            "usr/lib/modules/kernel/a",
            "usr/lib/modules/kernel-a",
        ];
        for (one, other) in texts.iter().zip(&texts[1..]) {
            let paths = [one, other].map(|text| TreePath::new(text).unwrap());
            assert_eq!(paths[0].cmp(&paths[1]), Ordering::Less);
            assert_eq!(paths[1].cmp(&paths[0]), Ordering::Greater);
        }
    }

    #[test]
    fn returns_name_parent_and_ancestors() {
        let path = TreePath::new("usr/lib/x").unwrap();
        assert_eq!(path.name(), "x");
        assert_eq!(path.parent().unwrap().as_str(), "usr/lib");
        let above: Vec<String> = path.ancestors().map(|p| p.to_string()).collect();
        assert_eq!(above, ["usr", "usr/lib"]);
        assert!(path.is_within("usr/lib") && !path.is_within("usr/li"));
    }
}
