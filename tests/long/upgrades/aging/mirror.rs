//! A Debian mirror that moves on. Like a real one, it drops each version that it replaces.

use crate::support::fixtures::inputs::{files_below, link, object, packages, sha256};
use crate::support::fixtures::noise::noise;
use crate::support::servers::debian_archive::{date, key, now};
use crate::support::{must, shared_store, tool};
use pgp::composed::{ArmorOptions, CleartextSignedMessage, SignedSecretKey};
use pgp::types::Password;
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

const SUITES: [&str; 4] = [
    "trixie",
    "trixie-updates",
    "trixie-security",
    "trixie-backports",
];
const COMPONENTS: [&str; 2] = ["main", "non-free-firmware"];
/// Each kernel's image exceeds the last one by this many bytes.
const KERNEL_GROWTH: usize = 256 << 10;

/// A package in the index.
struct Listing {
    suite: String,
    component: String,
    file: PathBuf,
    stanza: String,
}

impl Listing {
    fn provides(&self, name: &str) -> bool {
        let mut lines = self.stanza.lines();
        let provided = lines.find_map(|line| line.strip_prefix("Provides: "));
        provided.is_some_and(|it| list_names(it).any(|it| it == name))
    }
}

pub(super) struct Mirror {
    dir: PathBuf,
    arch: String,
    key: SignedSecretKey,
    packages: BTreeMap<String, Listing>,
}

impl Mirror {
    /// Creates a mirror with the packages of a lock, which must be in the shared store.
    pub(super) fn of_lock(dir: &Path, lock: &Path, arch: &str) -> Self {
        let mut mirror = Self {
            dir: dir.to_owned(),
            arch: arch.to_owned(),
            key: key(1),
            packages: BTreeMap::new(),
        };
        for package in packages(lock) {
            let file = dir.join(&package.path);
            link(&object(&shared_store(), &package.sha256), &file);
            mirror.list_file(file, &package.suite, &package.component);
        }
        let keyring = mirror.key.to_public_key();
        let armored = keyring.to_armored_bytes(ArmorOptions::default());
        fs_err::write(mirror.keyring(), armored.unwrap()).unwrap();
        mirror
    }

    pub(super) fn path(&self) -> &Path {
        &self.dir
    }

    pub(super) fn keyring(&self) -> PathBuf {
        self.dir.join("archive.asc")
    }

    /// Returns the kernel's release, as `uname -r` prints it.
    pub(super) fn kernel_release(&self) -> String {
        let names = self.packages.keys();
        let mut releases = names.filter_map(|name| name.strip_prefix("linux-image-"));
        let release = releases.find(|it| it.starts_with(|c: char| c.is_ascii_digit()));
        release.unwrap().to_owned()
    }

    /// Adds a package that takes `size` bytes in a layer. It also has a file in /var, and, like many
    /// of Debian's, a script whose interpreter it does not depend on.
    pub(super) fn add_package(&mut self, name: &str, size: usize) {
        let root = self.dir.join("unpacked");
        let control = format!(
            "Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: Test <test@example.org>\n\
             Description: takes up space\n"
        );
        write_file(&root.join("DEBIAN/control"), control.as_bytes());
        // Each block of a layer is compressed separately, so the repetition saves nothing.
        let data = noise(0, 1 << 20).repeat(size >> 20);
        write_file(&root.join("usr/lib").join(name).join("data"), &data);
        write_file(&root.join("var/lib").join(name).join("state"), b"new\n");
        write_file(&root.join("usr/bin").join(name), b"#!/usr/bin/python3\n");
        self.pack_directory(&root, "trixie", "main");
    }

    /// Releases a new version of a package. It replaces the files of the last one, also in /var.
    pub(super) fn release_fix(&mut self, name: &str, month: u32) {
        self.replace_package(name, |root| {
            let control = root.join("DEBIAN/control");
            let text = fs_err::read_to_string(&control).unwrap();
            let line = text.lines().find(|it| it.starts_with("Version: ")).unwrap();
            fs_err::write(control, text.replace(line, &format!("{line}.1"))).unwrap();
            for dir in ["usr/lib/fixes", "var/lib/fixes"] {
                let _ = fs_err::remove_dir_all(root.join(dir));
                let file = root.join(dir).join(format!("{month:02}"));
                write_file(&file, &noise(month, 1024));
            }
        });
    }

    /// Releases the next kernel, under new package names.
    pub(super) fn release_kernel(&mut self) {
        let release = self.kernel_release();
        let old = release.split(['+', '-']).next().unwrap();
        let (series, patch) = old.rsplit_once('.').unwrap();
        let new = format!("{series}.{}", patch.parse::<u32>().unwrap() + 1);
        let is_kernel = |(name, it): &(&String, &Listing)| {
            name.starts_with("linux-") && it.stanza.contains(&format!("\nVersion: {old}-"))
        };
        let kernel = self.packages.iter().filter(is_kernel);
        for name in Vec::from_iter(kernel.map(|(name, _)| name.clone())) {
            self.replace_package(&name, |root| {
                grow_kernel(root, &release);
                rename_version(root, old, &new);
            });
        }
    }

    /// Writes and signs the indexes.
    pub(super) fn publish(&self) {
        for suite in SUITES {
            let dir = self.dir.join("dists").join(suite);
            let mut release = format!(
                "Suite: {suite}\nCodename: {suite}\nDate: {}\nValid-Until: {}\nComponents: {}\n\
                 Architectures: {}\nSHA256:\n",
                date(now() - 3600),
                date(now() + 86_400),
                COMPONENTS.join(" "),
                self.arch
            );
            for component in COMPONENTS {
                let is_here = |it: &&Listing| it.suite == suite && it.component == component;
                let listed = self.packages.values().filter(is_here);
                let index: String = listed.map(|it| self.render_stanza(it)).collect();
                let path = format!("{component}/binary-{}/Packages.xz", self.arch);
                let (file, plain) = (dir.join(&path), dir.join(&path).with_extension(""));
                write_file(&plain, index.as_bytes());
                must(Command::new("xz").args(["-0", "--force"]).arg(plain));
                let size = fs_err::metadata(&file).unwrap().len();
                release += &format!(" {} {size} {path}\n", sha256(&file));
            }
            let (signer, mut rng) = (&self.key.secret_subkeys[0].key, StdRng::seed_from_u64(3));
            let signed =
                CleartextSignedMessage::sign(&mut rng, &release, signer, &Password::empty());
            let armored = signed.unwrap().to_armored_bytes(ArmorOptions::default());
            fs_err::write(dir.join("InRelease"), armored.unwrap()).unwrap();
        }
    }

    /// Leaves out the dependencies that imgbuild excludes, since the mirror lacks those packages.
    fn render_stanza(&self, listing: &Listing) -> String {
        let is_available = |relation: &&str| {
            list_names(relation).any(|name| {
                let mut all = self.packages.values();
                self.packages.contains_key(name) || all.any(|it| it.provides(name))
            })
        };
        let render_line = |line: &str| match line.split_once(": ") {
            Some((field @ ("Depends" | "Pre-Depends"), relations)) => {
                match &Vec::from_iter(relations.split(", ").filter(is_available))[..] {
                    [] => String::new(),
                    kept => format!("{field}: {}\n", kept.join(", ")),
                }
            }
            _ => format!("{line}\n"),
        };
        listing.stanza.lines().map(render_line).collect()
    }

    /// Applies `change` to the unpacked package, and lists the result instead of it.
    fn replace_package(&mut self, name: &str, change: impl FnOnce(&Path)) {
        let old = self.packages.remove(name).unwrap();
        let root = self.dir.join("unpacked");
        let mut unpack = Command::new("dpkg-deb");
        must(unpack.arg("--raw-extract").arg(&old.file).arg(&root));
        fs_err::remove_file(old.file).unwrap();
        change(&root);
        self.pack_directory(&root, &old.suite, &old.component);
    }

    /// Turns the directory into a package, and lists that.
    fn pack_directory(&mut self, root: &Path, suite: &str, component: &str) {
        let control = sha256(&root.join("DEBIAN/control"));
        let file = self.dir.join(format!("pool/{control}.deb"));
        let mut pack = Command::new("dpkg-deb");
        pack.args(["-Znone", "--root-owner-group", "--build"]);
        must(pack.arg(root).arg(&file));
        fs_err::remove_dir_all(root).unwrap();
        self.list_file(file, suite, component);
    }

    fn list_file(&mut self, file: PathBuf, suite: &str, component: &str) {
        let fields = tool("dpkg-deb", &["--field", file.to_str().unwrap()]);
        let name = fields.lines().find_map(|it| it.strip_prefix("Package: "));
        let stanza = format!(
            "{fields}Filename: {}\nSize: {}\nSHA256: {}\n\n",
            file.strip_prefix(&self.dir).unwrap().display(),
            fs_err::metadata(&file).unwrap().len(),
            sha256(&file)
        );
        let listing = Listing {
            suite: suite.to_owned(),
            component: component.to_owned(),
            file,
            stanza,
        };
        self.packages.insert(name.unwrap().to_owned(), listing);
    }
}

/// Returns the package names in relations such as `a (>= 1) | b:any, c`.
fn list_names(relations: &str) -> impl Iterator<Item = &str> {
    let alternatives = relations.split([',', '|']);
    alternatives.filter_map(|it| it.trim().split([' ', ':']).next())
}

fn write_file(path: &Path, content: &[u8]) {
    fs_err::create_dir_all(path.parent().unwrap()).unwrap();
    fs_err::write(path, content).unwrap();
}

/// Appends to the kernel's image, if the package has it. Since Linux 7.0, Debian puts it next to the
/// modules.
fn grow_kernel(root: &Path, release: &str) {
    let places = [
        root.join(format!("boot/vmlinuz-{release}")),
        root.join(format!("usr/lib/modules/{release}/vmlinuz")),
    ];
    if let Some(image) = places.iter().find(|place| place.exists()) {
        let mut content = fs_err::read(image).unwrap();
        content.extend(noise(content.len().try_into().unwrap(), KERNEL_GROWTH));
        fs_err::write(image, content).unwrap();
    }
}

/// Replaces a version in the paths and the control files of an unpacked package.
fn rename_version(root: &Path, old: &str, new: &str) {
    for file in files_below(&root.join("DEBIAN")) {
        let text = fs_err::read_to_string(&file).unwrap();
        fs_err::write(file, text.replace(old, new)).unwrap();
    }
    let mut find = Command::new("find");
    find.arg(root)
        .args(["-depth", "-name", &format!("*{old}*")]);
    for path in must(&mut find).lines().map(Path::new) {
        let name = path.file_name().unwrap().to_str().unwrap();
        fs_err::rename(path, path.with_file_name(name.replace(old, new))).unwrap();
    }
}
