//! A third-party apt repository with its own signing key.

use crate::support::fixtures::inputs::sha256;
use crate::support::servers::debian_archive::{date, key, now};
use crate::support::{scratch, tool};
use pgp::composed::{ArmorOptions, CleartextSignedMessage, DetachedSignature, SignedSecretKey};
use pgp::crypto::hash::HashAlgorithm;
use pgp::ser::Serialize as _;
use pgp::types::Password;
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::path::{Path, PathBuf};

/// The definition of a vendor package: extra control fields, scripts and files.
pub struct Made<'a> {
    pub name: &'a str,
    pub version: &'a str,
    /// Additional lines for the control file.
    pub fields: &'a str,
    /// Paths and contents of the files, including scripts such as `DEBIAN/postinst`.
    pub files: &'a [(&'a str, &'a str)],
}

pub struct Repository {
    dir: PathBuf,
    key: SignedSecretKey,
}

impl Repository {
    /// Creates an empty repository with a key derived from `seed`.
    pub fn new(dir: &Path, seed: u64) -> Self {
        fs_err::create_dir_all(dir).unwrap();
        Self {
            dir: dir.to_owned(),
            key: key(seed),
        }
    }

    /// Saves the public key, in binary form for a `.gpg` file and armored otherwise.
    pub fn save_key(&self, to: &Path) {
        let key = self.key.to_public_key();
        let bytes = if to.extension().is_some_and(|it| it == "gpg") {
            key.to_bytes().unwrap()
        } else {
            key.to_armored_bytes(ArmorOptions::default()).unwrap()
        };
        fs_err::write(to, bytes).unwrap();
    }

    pub fn file(&self, path: &str) -> PathBuf {
        self.dir.join(path)
    }

    /// Builds an `Architecture: all` package at `path` in the repository.
    pub fn make(&self, path: &str, made: &Made<'_>) {
        let dir = scratch();
        let root = dir.path().join("root");
        // The directory makes the package unique. Otherwise another test could put the same bytes
        // into the shared store, and imgbuild would not fetch them from this repository.
        let control = format!(
            "Package: {}\nVersion: {}\nArchitecture: all\nMaintainer: Acme <acme@example.org>\n\
             Description: made by the tests in {}\n{}",
            made.name,
            made.version,
            self.dir.display(),
            made.fields
        );
        for (path, text) in [("DEBIAN/control", control.as_str())]
            .iter()
            .chain(made.files)
        {
            let file = root.join(path);
            fs_err::create_dir_all(file.parent().unwrap()).unwrap();
            fs_err::write(&file, text).unwrap();
            if text.starts_with("#!") {
                tool("chmod", &["755", file.to_str().unwrap()]);
            }
        }
        let deb = self.file(path);
        fs_err::create_dir_all(deb.parent().unwrap()).unwrap();
        let words = ["-Znone", "--root-owner-group", "--build"];
        let files = [root.to_str().unwrap(), deb.to_str().unwrap()];
        tool("dpkg-deb", &[&words[..], &files].concat());
    }

    /// Returns a package index with each package's control fields and location.
    pub fn index(&self, packages: &[&str], before: &str) -> String {
        let stanza = |path: &&str| {
            let file = self.file(path);
            let fields = tool("dpkg-deb", &["--field", file.to_str().unwrap()]);
            let size = fs_err::metadata(&file).unwrap().len();
            format!(
                "{}\nFilename: {before}{path}\nSize: {size}\nSHA256: {}\n\n",
                fields.trim_end(),
                sha256(&file)
            )
        };
        packages.iter().map(stanza).collect()
    }

    /// Publishes packages in a suite's `main` component, with a signed release file that is valid
    /// until `until`.
    pub fn publish(&self, suite: &str, packages: &[&str], until: u64) {
        let dir = self.file(&format!("dists/{suite}"));
        let list = dir.join("main/binary-amd64/Packages");
        fs_err::create_dir_all(list.parent().unwrap()).unwrap();
        fs_err::write(&list, self.index(packages, "")).unwrap();
        let path = list.to_str().unwrap();
        tool("gzip", &["--keep", "--force", "--no-name", path]);
        let files = [
            "main/binary-amd64/Packages",
            "main/binary-amd64/Packages.gz",
        ];
        let fields = format!("Suite: {suite}\nComponents: main\nArchitectures: amd64 arm64\n");
        self.sign(&dir, &release(&dir, &fields, &files, until));
    }

    /// Publishes an index verbatim at `path` under `dists/stable`, compressed according to its
    /// extension. The release file contains only `fields` and the checksum.
    pub fn publish_index(&self, path: &str, index: &[u8], fields: &str) {
        let dir = self.file("dists/stable");
        let file = dir.join(path);
        let plain = file.with_extension("");
        fs_err::create_dir_all(file.parent().unwrap()).unwrap();
        fs_err::write(&plain, index).unwrap();
        if let Some(ending) = file.extension() {
            let compressor = match ending.to_str().unwrap() {
                "bz2" => "bzip2",
                "zst" => "zstd",
                other => other,
            };
            tool(compressor, &["-qf", plain.to_str().unwrap()]);
        }
        let size = fs_err::metadata(&file).unwrap().len();
        self.sign(
            &dir,
            &format!("{fields}SHA256:\n {} {size} {path}\n", sha256(&file)),
        );
    }

    fn sign(&self, dir: &Path, release: &str) {
        let signer = &self.key.secret_subkeys[0].key;
        let mut rng = StdRng::seed_from_u64(3);
        let signed = CleartextSignedMessage::sign(&mut rng, release, signer, &Password::empty());
        let armored = signed.unwrap().to_armored_bytes(ArmorOptions::default());
        fs_err::write(dir.join("InRelease"), armored.unwrap()).unwrap();
    }

    /// Publishes a flat repository, as `dpkg-scanpackages .` does, with a detached signature.
    pub fn publish_flat(&self, packages: &[&str], until: u64) {
        fs_err::write(self.file("Packages"), self.index(packages, "./")).unwrap();
        let release = release(&self.dir, "", &["Packages"], until);
        fs_err::write(self.file("Release"), &release).unwrap();
        let signature = DetachedSignature::sign_binary_data(
            &mut StdRng::seed_from_u64(4),
            &self.key.secret_subkeys[0].key,
            &Password::empty(),
            HashAlgorithm::Sha512,
            release.as_bytes(),
        );
        let armored = signature.unwrap().to_armored_bytes(ArmorOptions::default());
        fs_err::write(self.file("Release.gpg"), armored.unwrap()).unwrap();
    }
}

fn release(dir: &Path, fields: &str, files: &[&str], until: u64) -> String {
    let files: String = files
        .iter()
        .map(|path| {
            let file = dir.join(path);
            let len = fs_err::metadata(&file).unwrap().len();
            format!(" {} {len} {path}\n", sha256(&file))
        })
        .collect();
    format!(
        "Origin: Acme\n{fields}Date: {}\nValid-Until: {}\nSHA256:\n{files}",
        date(now() - 3600),
        date(until)
    )
}
