//! Compares two builds and reports each difference by image or archive, layer and path.

use crate::built::{BuildOutput, BuiltImage};
use crate::images::archive;
use crate::realise::packed_tree;
use bytes::Bytes;
use imgbuild_base::{AnyError, Entry, Failure, Kind, Tree, TreePath};
use imgbuild_formats::disk::SECTOR;
use imgbuild_formats::{fat, gpt, mbr, squashfs};
use imgbuild_recipe::resolved::ImageFormat;
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;

/// Maximum number of differing paths reported per layer.
const MAX_REPORTED_PATHS: usize = 20;

/// Compares all images and archives of two builds.
pub(crate) fn images(first: &BuildOutput, second: &BuildOutput) -> Result<(), AnyError> {
    let mut found = Differences::between("the first build", "the second build");
    for (one, two) in first.images.iter().zip(&second.images) {
        compare_image(one, two, &mut found)?;
    }
    if found.lines.is_empty() {
        Ok(())
    } else {
        Err(Failure::Difference
            .error(format!(
                "a second build differs from the first:\n  {}",
                found.lines.join("\n  ")
            ))
            .hint(
                "unless the images were changed, this is a bug in imgbuild, or this machine's \
                 memory or disk is faulty: `imgbuild store verify` checks the store",
            ))
    }
}

/// Differences between two sides, one per line.
#[derive(Debug)]
pub(crate) struct Differences {
    sides: [&'static str; 2],
    pub(crate) lines: Vec<String>,
}

impl Differences {
    /// Creates an empty list with a label for each side.
    pub(crate) const fn between(one: &'static str, two: &'static str) -> Self {
        Self {
            sides: [one, two],
            lines: Vec::new(),
        }
    }

    fn add_line(&mut self, line: String) {
        self.lines.push(line);
    }

    /// Records the paths that differ between two trees.
    fn compare_trees(&mut self, place: &str, one: &Tree, two: &Tree) {
        let mut paths: Vec<_> = one.iter().chain(two.iter()).map(|(path, _)| path).collect();
        paths.sort();
        paths.dedup();
        let mut found = 0;
        for path in paths {
            let (a, b) = (one.get(path), two.get(path));
            if a == b {
                continue;
            }
            found += 1;
            if found > MAX_REPORTED_PATHS {
                return self.add_line(format!("{place}: and other differences"));
            }
            let (Some(a), Some(b)) = (a, b) else {
                self.add_one_sided(&format!("{place}/{path}"), a.is_some());
                continue;
            };
            match (&a.kind, &b.kind) {
                (Kind::File(a), Kind::File(b)) if a != b => {
                    self.compare_files(&format!("{place}/{path}"), a.bytes(), b.bytes());
                }
                (a, b) if a != b => {
                    let (a, b) = (a.describe(), b.describe());
                    self.add_line(format!(
                        "{place}/{path}: {a} instead of {b}, or a different target"
                    ));
                }
                _ => self.add_line(format!("{place}/{path}: {:?} versus {:?}", a.meta, b.meta)),
            }
        }
    }

    /// Records how two files differ, descending into them if they are layers.
    fn compare_files(&mut self, place: &str, one: &Bytes, two: &Bytes) {
        if place.ends_with(".squashfs") {
            self.compare_layers(place, one, two)
        } else {
            self.compare_bytes(place, one, two)
        }
    }

    /// Records how two layers differ.
    fn compare_layers(&mut self, place: &str, one: &Bytes, two: &Bytes) {
        let [first, second] = self.sides;
        match (squashfs::read(one), squashfs::read(two)) {
            (Ok(one), Ok(two)) if one != two => return self.compare_trees(place, &one, &two),
            (Err(error), _) => self.add_line(format!("{place}: in {first}: {error}")),
            (_, Err(error)) => self.add_line(format!("{place}: in {second}: {error}")),
            (Ok(_), Ok(_)) => {}
        }
        self.compare_bytes(place, one, two);
    }

    /// Records how two step outputs differ, detecting their format.
    pub(crate) fn compare_objects(&mut self, place: &str, one: &Bytes, two: &Bytes) {
        if squashfs::read(two).is_ok() {
            return self.compare_layers(place, one, two);
        }
        match (packed_tree::decode(one), packed_tree::decode(two)) {
            (Ok(a), Ok(b)) if a != b => self.compare_trees(place, &a, &b),
            _ => self.compare_bytes(place, one, two),
        }
    }

    /// Records an item that exists on only one side.
    pub(crate) fn add_one_sided(&mut self, place: &str, in_first: bool) {
        let [first, second] = self.sides;
        let which = if in_first { first } else { second };
        self.add_line(format!("{place}: only in {which}"));
    }

    /// Records the first difference between two files, treated as opaque bytes.
    fn compare_bytes(&mut self, place: &str, one: &[u8], two: &[u8]) {
        self.add_line(format!("{place}: {}", first_difference(one, two)));
    }
}

fn compare_image(one: &BuiltImage, two: &BuiltImage, found: &mut Differences) -> io::Result<()> {
    if let (Some(a), Some(b)) = (&one.block_map, &two.block_map) {
        let (a, b) = (read_bytes(a)?, read_bytes(b)?);
        if a != b {
            found.compare_bytes(&format!("{}.bmap", one.name), &a, &b);
        }
    }
    if are_equal(&one.path, &two.path)? {
        return Ok(());
    }
    let (a, b) = (read_bytes(&one.path)?, read_bytes(&two.path)?);
    let inside = match one.format {
        ImageFormat::Img => boot_files,
        ImageFormat::Overlay => read_archive,
        // Other formats are not unpacked.
        _ => {
            found.compare_files(&one.name, &a, &b);
            return Ok(());
        }
    };
    // Report paths under the node's name.
    let name = one
        .name
        .split_once('.')
        .map_or(&*one.name, |(node, _)| node);
    let before = found.lines.len();
    if let (Some(a), Some(b)) = (inside(&a), inside(&b)) {
        found.compare_trees(name, &a, &b);
    }
    if found.lines.len() == before {
        let first = first_difference(&a, &b);
        found.add_line(format!("{name}: outside any file, {first}"));
    }
    Ok(())
}

/// Compares two files piece by piece, because images can be larger than the memory.
fn are_equal(one: &Path, two: &Path) -> io::Result<bool> {
    const PIECE: usize = 1 << 20;
    let mut one = BufReader::with_capacity(PIECE, fs_err::File::open(one)?);
    let mut two = BufReader::with_capacity(PIECE, fs_err::File::open(two)?);
    loop {
        let (a, b) = (one.fill_buf()?, two.fill_buf()?);
        let length = a.len().min(b.len());
        if length == 0 || a[..length] != b[..length] {
            return Ok(a.is_empty() && b.is_empty());
        }
        one.consume(length);
        two.consume(length);
    }
}

fn read_bytes(path: &Path) -> io::Result<Bytes> {
    fs_err::read(path).map(Bytes::from)
}

/// Returns the files in an archive, or `None` if it is too corrupt to read.
fn read_archive(archive: &Bytes) -> Option<Tree> {
    archive::read(archive).ok()
}

/// Returns the files on the boot partition, or `None` if the image is too corrupt to read.
fn boot_files(image: &Bytes) -> Option<Tree> {
    let (first, sectors) = match mbr::MbrTable::read(image) {
        Ok(table) => {
            let part = table.partitions.first()?;
            (u64::from(part.first), u64::from(part.sectors))
        }
        Err(_) => {
            let table = gpt::GptTable::read(image).ok()?;
            let part = table.partitions.first()?;
            (part.first, part.last.checked_sub(part.first)? + 1)
        }
    };
    let start = usize::try_from(first * SECTOR).ok()?;
    let end = start.checked_add(usize::try_from(sectors * SECTOR).ok()?)?;
    if end > image.len() {
        return None;
    }
    let mut files = Tree::new();
    for (path, entry) in fat::read(&image.slice(start..end)).ok()? {
        let (path, entry) = without_digest(path, entry);
        files.put(path, entry);
    }
    Some(files)
}

/// Strips the content digest from a layer's file name, so that differing layers can be paired up.
fn without_digest(path: TreePath, entry: Entry) -> (TreePath, Entry) {
    let name = path.as_str().strip_suffix(".squashfs");
    let plain = name
        .and_then(|name| name.rsplit_once('-'))
        .and_then(|(plain, _)| TreePath::new(&format!("{plain}.squashfs")).ok());
    (plain.unwrap_or(path), entry)
}

fn first_difference(one: &[u8], two: &[u8]) -> String {
    match one.iter().zip(two).position(|(a, b)| a != b) {
        Some(at) => format!("first at byte {at}"),
        None => format!("{} bytes versus {}", one.len(), two.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Digest, Epoch, Meta};

    #[test]
    fn files_are_compared_to_their_ends() {
        let dir = tempfile::tempdir().unwrap();
        let with_end = |name: &str, end: &[u8]| {
            let path = dir.path().join(name);
            fs_err::write(&path, [&vec![7; 2 << 20], end].concat()).unwrap();
            path
        };
        let one = with_end("one", b"a");
        for (end, expected) in [("a", true), ("b", false), ("", false), ("ab", false)] {
            let two = with_end("two", end.as_bytes());
            assert_eq!(are_equal(&one, &two).unwrap(), expected, "{end:?}");
        }
    }

    /// Creates an archive with a single file containing `content`.
    fn archive_of(dir: &Path, name: &str, content: &str) -> BuiltImage {
        let mut tree = Tree::new();
        let file = TreePath::new("etc/etcd/key").unwrap();
        let meta = Meta::root(0o600, Epoch::ZERO);
        tree.put_file(file, meta, content.to_owned());
        let bytes = archive::last_part(&tree).unwrap();
        let path = dir.join(name);
        fs_err::write(&path, &bytes).unwrap();
        BuiltImage {
            owner: None,
            format: ImageFormat::Overlay,
            name: "etcd-0.overlay.tar.gz".to_owned(),
            block_map: None,
            path,
            sha256: Digest::of(&bytes),
            size: bytes.len() as u64,
            content: bytes.len() as u64,
            unchanged: false,
        }
    }

    #[test]
    fn archive_difference_is_reported_by_path() {
        let dir = tempfile::tempdir().unwrap();
        let one = archive_of(dir.path(), "a", "same");
        let mut found = Differences::between("one", "the other");
        let same = archive_of(dir.path(), "b", "same");
        compare_image(&one, &same, &mut found).unwrap();
        assert!(found.lines.is_empty(), "{found:?}");
        let other = archive_of(dir.path(), "c", "sane");
        compare_image(&one, &other, &mut found).unwrap();
        assert_eq!(found.lines, ["etcd-0/etc/etcd/key: first at byte 2"]);
    }
}
