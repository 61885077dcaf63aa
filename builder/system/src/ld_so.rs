//! The dynamic linker's configuration: the extra directories in `/etc/ld.so.conf`, and the library
//! cache that ldconfig(8) would write on a Debian system.

use crate::elf;
use crate::resolve::resolve;
use globset::GlobBuilder;
use imgbuild_base::{Arch, Kind, Tree, TreePath};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::Peekable;
use std::str::Bytes;

/// The main configuration file, which may include other files.
pub(crate) const CONFIGURATION: &str = "etc/ld.so.conf";
pub(crate) const CACHE: &str = "etc/ld.so.cache";
/// Maximum include depth.
const MAX_INCLUDE_DEPTH: usize = 8;
/// Magic and version of the cache format used since glibc 2.2.
const MAGIC: &[u8] = b"glibc-ld.so.cache1.1";
/// Sizes of the cache header and of one entry, in bytes.
const HEAD: usize = 48;
const ENTRY: usize = 24;
/// Header flag for little-endian byte order.
const LITTLE_ENDIAN: u8 = 2;

/// Returns the configured directories in search order.
pub(crate) fn configured_directories(tree: &Tree) -> Vec<String> {
    let mut found = Vec::new();
    read_config(tree, CONFIGURATION, MAX_INCLUDE_DEPTH, &mut found);
    found
}

fn read_config(tree: &Tree, file: &str, depth: usize, found: &mut Vec<String>) {
    let Some(text) = resolve(tree, file).and_then(|path| tree.file(path.as_str())) else {
        return;
    };
    for line in String::from_utf8_lossy(text).lines() {
        let line = line.split('#').next().unwrap_or_default().trim();
        match line.strip_prefix("include") {
            Some(patterns) if patterns.starts_with(char::is_whitespace) => {
                let patterns = patterns.split_whitespace();
                for path in patterns.flat_map(|pattern| expand_glob(tree, pattern)) {
                    if depth > 0 {
                        read_config(tree, path.as_str(), depth - 1, found);
                    }
                }
            }
            _ => {
                let dirs = line.split([' ', '\t', ':', ',']);
                found.extend(dirs.filter(|dir| dir.starts_with('/')).map(str::to_owned));
            }
        }
    }
}

fn expand_glob(tree: &Tree, pattern: &str) -> Vec<TreePath> {
    let pattern = pattern.trim_start_matches('/');
    let glob = GlobBuilder::new(pattern).literal_separator(true).build();
    let Ok(glob) = glob.map(|glob| glob.compile_matcher()) else {
        return Vec::new();
    };
    let top = pattern
        .split('/')
        .take_while(|part| !part.contains(['*', '?', '[']));
    let top: Vec<&str> = top.take(pattern.matches('/').count()).collect();
    let Ok(top) = TreePath::new(&top.join("/")) else {
        return Vec::new();
    };
    tree.below(&top)
        .map(|(path, _)| path)
        .filter(|path| glob.is_match(path.as_str()))
        .cloned()
        .collect()
}

/// Builds `ld.so.cache` for the libraries in a root file system.
pub(crate) fn build_cache(tree: &Tree, arch: Arch) -> Vec<u8> {
    let mut libraries = loadable_libraries(tree, arch);
    // The sort is stable, so libraries with the same name stay in search order.
    libraries.sort_by(|(one, _), (other, _)| compare_library_names(other, one));
    let strings_at = HEAD + libraries.len() * ENTRY;
    let mut entries = Vec::new();
    let mut strings = Vec::new();
    for (name, path) in &libraries {
        let mut put = |text: &str| {
            let at = strings_at + strings.len();
            strings.extend_from_slice(text.as_bytes());
            strings.push(0);
            encode_u32(at)
        };
        let (name, path) = (put(name), put(path));
        entries.extend(entry_flags(arch).to_le_bytes());
        entries.extend(name);
        entries.extend(path);
        // The obsolete kernel version field and the hardware capability mask.
        entries.extend([0; 12]);
    }
    let mut cache = MAGIC.to_vec();
    cache.extend(encode_u32(libraries.len()));
    cache.extend(encode_u32(strings.len()));
    cache.push(LITTLE_ENDIAN);
    cache.resize(HEAD, 0);
    cache.extend(entries);
    cache.extend(strings);
    cache
}

/// A file in one of the linker's directories that is named like a library.
struct LibraryCandidate<'a> {
    /// The directory as the configuration names it.
    dir: String,
    path: TreePath,
    is_link: bool,
    content: &'a [u8],
}

impl LibraryCandidate<'_> {
    fn location(&self) -> String {
        format!("{}/{}", self.dir, self.path.name())
    }
}

fn standard_directories(arch: Arch) -> [String; 3] {
    [
        format!("/usr/lib/{}", arch.triplet()),
        "/usr/lib".to_owned(),
        "/usr/lib64".to_owned(),
    ]
}

fn search_path(tree: &Tree, arch: Arch) -> impl Iterator<Item = String> + use<> {
    configured_directories(tree)
        .into_iter()
        .chain(standard_directories(arch))
}

fn list_candidates(tree: &Tree, dirs: impl Iterator<Item = String>) -> Vec<LibraryCandidate<'_>> {
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    for dir in dirs {
        let Some(real) = resolve(tree, &dir).filter(|real| seen.insert(real.clone())) else {
            continue;
        };
        for (path, entry) in tree.children(Some(&real)) {
            if is_library_name(path.name())
                && let Some(file) = resolve(tree, path.as_str())
                && let Some(content) = tree.file(file.as_str())
            {
                found.push(LibraryCandidate {
                    dir: dir.clone(),
                    path: path.clone(),
                    is_link: matches!(entry.kind, Kind::Symlink(_)),
                    content,
                });
            }
        }
    }
    found
}

pub(crate) fn is_library_name(name: &str) -> bool {
    (name.starts_with("lib") || name.starts_with("ld-")) && name.contains(".so")
}

/// Returns the name and path of each library that can be loaded by name, in search order. Empty
/// files count, because they stand for the libraries of lower layers in an outline.
fn loadable_libraries(tree: &Tree, arch: Arch) -> Vec<(String, String)> {
    let is_loadable = |file: &LibraryCandidate<'_>| {
        file.content.is_empty()
            || elf::parse_dynamic(file.content).is_some_and(|dynamic| {
                let is_own_name = dynamic.name.is_none_or(|own| own == file.path.name());
                dynamic.machine == elf::machine_type(arch) && (file.is_link || is_own_name)
            })
    };
    list_candidates(tree, search_path(tree, arch))
        .into_iter()
        .filter(is_loadable)
        .map(|file| (file.path.name().to_owned(), file.location()))
        .collect()
}

/// Returns the links from sonames to libraries that ldconfig(8) would create, with their targets.
pub(crate) fn missing_links(tree: &Tree, arch: Arch) -> BTreeMap<TreePath, String> {
    let mut files = list_candidates(tree, search_path(tree, arch));
    // The newest version comes last and wins.
    files.sort_by(|one, other| compare_library_names(one.path.name(), other.path.name()));
    let link = |file: &LibraryCandidate<'_>| {
        let soname = elf::parse_dynamic(file.content)?.name?;
        let link = file.path.parent()?.join(&soname).ok()?;
        let is_missing = !soname.contains('/') && tree.get(&link).is_none();
        is_missing.then(|| (link, file.path.name().to_owned()))
    };
    files.iter().filter_map(link).collect()
}

/// Whether a configured directory has a library that the linker would not find.
pub(crate) fn is_outdated(tree: &Tree, arch: Arch) -> bool {
    let standard = standard_directories(arch).map(|dir| resolve(tree, &dir));
    let others = configured_directories(tree)
        .into_iter()
        .filter(|dir| !standard.contains(&resolve(tree, dir)));
    let files = list_candidates(tree, others);
    if files.is_empty() {
        return false;
    }
    let cache = tree.file(CACHE).cloned().unwrap_or_default();
    let cached: BTreeSet<&[u8]> = cache.split(|byte| *byte == 0).collect();
    files.iter().any(|file| {
        // The cache has only the link to a file such as libz.so.1.3.
        let versions = file.path.name().rsplit(".so").next().unwrap_or_default();
        versions.matches('.').count() < 2 && !cached.contains(file.location().as_bytes())
    })
}

/// Encodes an offset or a count. A cache is always far smaller than four gigabytes.
fn encode_u32(value: usize) -> [u8; 4] {
    u32::try_from(value).unwrap_or(u32::MAX).to_le_bytes()
}

/// Returns the entry flags, which identify glibc and the architecture's ABI.
const fn entry_flags(arch: Arch) -> u32 {
    match arch {
        Arch::Amd64 => 0x0303,
        Arch::Arm64 => 0x0a03,
        Arch::Armhf => 0x0903,
    }
}

/// Compares names in the order that the dynamic linker expects: runs of digits compare numerically
/// and sort after all other characters.
fn compare_library_names(one: &str, other: &str) -> Ordering {
    let (mut one, mut other) = (one.bytes().peekable(), other.bytes().peekable());
    loop {
        let order = match (one.peek().copied(), other.peek().copied()) {
            (None, None) => return Ordering::Equal,
            (Some(a), Some(b)) if a.is_ascii_digit() && b.is_ascii_digit() => {
                take_number(&mut one).cmp(&take_number(&mut other))
            }
            (Some(a), _) if a.is_ascii_digit() => Ordering::Greater,
            (_, Some(b)) if b.is_ascii_digit() => Ordering::Less,
            (a, b) => {
                one.next();
                other.next();
                a.cmp(&b)
            }
        };
        if order != Ordering::Equal {
            return order;
        }
    }
}

fn take_number(text: &mut Peekable<Bytes<'_>>) -> u64 {
    let mut value: u64 = 0;
    while let Some(digit) = text.next_if(u8::is_ascii_digit) {
        value = value
            .saturating_mul(10)
            .saturating_add(u64::from(digit - b'0'));
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Meta};
    use std::path::Path;
    use std::process::Command;

    fn run(command: &mut Command) -> String {
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Creates a root with libraries, built by the host compiler, in a standard directory, a
    /// configured one and an unconfigured one.
    fn make_root(root: &Path) {
        let libraries = [
            ("usr/lib/x86_64-linux-gnu", "libone.so.1.2", "libone.so.1"),
            ("usr/lib/x86_64-linux-gnu", "libone.so.10.0", "libone.so.10"),
            ("usr/lib/x86_64-linux-gnu", "libone.so.9", "libone.so.9"),
            ("opt/further", "libfurther.so", ""),
            ("opt/further", "libone.so.9", "libone.so.9"),
            ("opt/hidden", "libhidden.so.1", "libhidden.so.1"),
        ];
        for (dir, file, name) in libraries {
            let dir = root.join(dir);
            fs_err::create_dir_all(&dir).unwrap();
            let mut compiler = Command::new("cc");
            compiler.args(["-shared", "-nostdlib", "-x", "c", "/dev/null", "-o"]);
            compiler.arg(dir.join(file));
            if !name.is_empty() {
                compiler.arg(format!("-Wl,-soname,{name}"));
            }
            run(&mut compiler);
            if !name.is_empty() && name != file {
                fs_err::os::unix::fs::symlink(file, dir.join(name)).unwrap();
            }
        }
        fs_err::os::unix::fs::symlink("usr/lib", root.join("lib")).unwrap();
        fs_err::create_dir_all(root.join("etc/ld.so.conf.d")).unwrap();
        let include = "# first\ninclude /etc/ld.so.conf.d/*.conf\n";
        fs_err::write(root.join("etc/ld.so.conf"), include).unwrap();
        let further = "/opt/further # of somebody\n/lib/x86_64-linux-gnu\n";
        fs_err::write(root.join("etc/ld.so.conf.d/further.conf"), further).unwrap();
    }

    fn tree_of(root: &Path) -> Tree {
        let mut tree = Tree::new();
        for line in run(Command::new("find").arg(root).args(["-mindepth", "1"])).lines() {
            let file = Path::new(line);
            let path = file.strip_prefix(root).unwrap().to_str().unwrap();
            let path = TreePath::new(path).unwrap();
            let about = fs_err::symlink_metadata(file).unwrap();
            if about.is_symlink() {
                let target = fs_err::read_link(file).unwrap();
                tree.put_link(path, target.to_str().unwrap(), Epoch::ZERO);
            } else if about.is_file() {
                let bytes = fs_err::read(file).unwrap();
                tree.put_file(path, Meta::root(0o755, Epoch::ZERO), bytes);
            }
        }
        tree
    }

    /// Returns the entries that ldconfig lists for a cache, without the header and footer lines.
    fn listed(cache: &Path) -> Vec<String> {
        let text = run(Command::new("/sbin/ldconfig")
            .arg("-p")
            .arg("-C")
            .arg(cache));
        text.lines()
            .filter(|line| line.contains("=>"))
            .map(str::to_owned)
            .collect()
    }

    #[test]
    #[cfg(target_arch = "x86_64")]
    fn cache_matches_ldconfig_output() {
        let root = tempfile::tempdir().unwrap();
        make_root(root.path());
        let tree = tree_of(root.path());
        run(Command::new("/sbin/ldconfig").arg("-r").arg(root.path()));
        let theirs = listed(&root.path().join(CACHE));
        let own = root.path().join("own.cache");
        fs_err::write(&own, build_cache(&tree, Arch::Amd64)).unwrap();
        assert_eq!(listed(&own), theirs);
        assert_eq!(theirs.len(), 5, "{theirs:#?}");
    }

    #[test]
    fn version_numbers_sort_numerically() {
        let mut names = [
            "libc.so.6",
            "libc.so.10",
            "libc++.so.1",
            "libc.so",
            "libcap.so.2",
        ];
        names.sort_by(|one, other| compare_library_names(one, other));
        assert_eq!(
            names,
            [
                "libc++.so.1",
                "libc.so",
                "libc.so.6",
                "libc.so.10",
                "libcap.so.2"
            ]
        );
    }

    #[test]
    fn recursive_includes_terminate() {
        let mut tree = Tree::new();
        let path = TreePath::new(CONFIGURATION).unwrap();
        let text = "include /etc/ld.so.conf\n/a:/b, c\n";
        tree.put_file(path, Meta::root(0o644, Epoch::ZERO), text);
        let found = configured_directories(&tree);
        assert_eq!(found.len(), 2 * (MAX_INCLUDE_DEPTH + 1));
        assert_eq!(found[..2], ["/a", "/b"]);
    }
}
