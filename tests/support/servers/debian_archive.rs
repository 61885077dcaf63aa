//! A local Debian archive signed with a generated key. It lets `imgbuild lock` run without a
//! network, and tests can corrupt it in any way.

use crate::support::fixtures::inputs::{Package, files_below, object, packages, sha256};
use crate::support::{scratch, shared_store, tool};
use pgp::composed::{
    ArmorOptions, CleartextSignedMessage, EncryptionCaps, KeyType, SecretKeyParamsBuilder,
    SignedSecretKey, SubkeyParamsBuilder,
};
use pgp::types::Password;
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

/// An archive with the packages of a lock, in which base-files depends on all the others.
pub struct Archive {
    dir: PathBuf,
    key: SignedSecretKey,
    arch: String,
}

/// Generates a signing key from `seed`.
pub fn key(seed: u64) -> SignedSecretKey {
    let subkey = SubkeyParamsBuilder::default()
        .key_type(KeyType::Ed25519Legacy)
        .can_sign(true)
        .can_encrypt(EncryptionCaps::None)
        .build()
        .unwrap();
    SecretKeyParamsBuilder::default()
        .key_type(KeyType::Ed25519Legacy)
        .can_certify(true)
        .can_sign(false)
        .primary_user_id("Test archive <archive@example.org>".into())
        .subkey(subkey)
        .build()
        .unwrap()
        .generate(&mut StdRng::seed_from_u64(seed))
        .unwrap()
}

/// Returns the current Unix time in seconds.
pub fn now() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_secs()
}

pub fn date(seconds: u64) -> String {
    let at = format!("@{seconds}");
    let format = "+%a, %d %b %Y %H:%M:%S UTC";
    tool("env", &["LC_ALL=C", "date", "-u", "-d", &at, format])
        .trim()
        .to_owned()
}

impl Archive {
    /// Creates the archive in `debian` and `debian-security` under `dir`.
    pub fn of_lock(dir: &Path, lock: &Path, arch: &str) -> Self {
        let archive = Self {
            dir: dir.to_owned(),
            key: key(1),
            arch: arch.to_owned(),
        };
        let packages = packages(lock);
        for suite in ["trixie", "trixie-updates", "trixie-security"] {
            for component in ["main", "non-free-firmware"] {
                let index: String = packages
                    .iter()
                    .filter(|it| it.suite == suite && it.component == component)
                    .map(|it| stanza(it, &packages))
                    .collect();
                archive.write_index(suite, component, &index);
            }
        }
        archive.sign(now() - 3600, now() + 86_400);
        archive
    }

    /// Returns the value for `--mirror`.
    pub fn mirror(&self) -> String {
        self.dir.join("debian").display().to_string()
    }

    /// Writes the keyring and returns its path, for `--keyring`.
    pub fn keyring(&self) -> PathBuf {
        let path = self.dir.join("archive.asc");
        let armored = self
            .key
            .to_public_key()
            .to_armored_bytes(ArmorOptions::default());
        fs_err::write(&path, armored.unwrap()).unwrap();
        path
    }

    /// Signs the archive with a key that is not in the keyring.
    pub fn sign_as_stranger(&self) {
        let stranger = Self {
            dir: self.dir.clone(),
            key: key(2),
            arch: self.arch.clone(),
        };
        stranger.sign(now() - 3600, now() + 86_400);
    }

    /// Returns the directory of a suite.
    pub fn suite(&self, suite: &str) -> PathBuf {
        let archive = if suite.ends_with("-security") {
            "debian-security"
        } else {
            "debian"
        };
        self.dir.join(archive).join("dists").join(suite)
    }

    /// Returns the path of a file in the main archive.
    pub fn file(&self, path: &str) -> PathBuf {
        self.dir.join("debian").join(path)
    }

    fn write_index(&self, suite: &str, component: &str, text: &str) {
        let dir = self
            .suite(suite)
            .join(component)
            .join(format!("binary-{}", self.arch));
        fs_err::create_dir_all(&dir).unwrap();
        let path = dir.join("Packages");
        fs_err::write(&path, text).unwrap();
        let path = path.to_str().unwrap();
        tool("gzip", &["-1", "--keep", "--force", "--no-name", path]);
        tool("xz", &["-0", "--force", path]);
    }

    /// Adds a newer version of a package from the shared store to a suite, and returns that
    /// version. Call [`Self::sign`] to publish it.
    pub fn put_newer(&self, package: &Package, suite: &str) -> String {
        self.put_changed(package, suite, |_| {})
    }

    /// Adds a single-file package that is not in any lock. Call [`Self::sign`] to publish it.
    pub fn put_new(&self, name: &str) {
        self.put_version(name, "1", "");
    }

    /// Like `put_new`, with a version and additional lines for the control file.
    pub fn put_version(&self, name: &str, version: &str, fields: &str) {
        let dir = scratch();
        let root = dir.path().join("root");
        fs_err::create_dir_all(root.join("DEBIAN")).unwrap();
        fs_err::create_dir_all(root.join("usr/bin")).unwrap();
        fs_err::write(root.join("usr/bin").join(name), "#!/bin/sh\n").unwrap();
        let control = format!(
            "Package: {name}\nVersion: {version}\nArchitecture: {}\nMaintainer: Test <test@example.org>\n\
             Description: new\n{fields}",
            self.arch
        );
        fs_err::write(root.join("DEBIAN/control"), control).unwrap();
        let path = format!("pool/new/{name}_{version}.deb");
        let deb = self.dir.join("debian").join(&path);
        fs_err::create_dir_all(deb.parent().unwrap()).unwrap();
        let words = ["-Znone", "--root-owner-group", "--build"];
        let files = [root.to_str().unwrap(), deb.to_str().unwrap()];
        tool("dpkg-deb", &[&words[..], &files].concat());
        let package = Package {
            name: name.to_owned(),
            version: version.to_owned(),
            arch: self.arch.clone(),
            suite: "trixie".to_owned(),
            component: "main".to_owned(),
            path,
            sha256: sha256(&deb),
            size: fs_err::metadata(&deb).unwrap().len(),
        };
        self.list(&package, fields);
    }

    /// Adds a package to the index of its suite, with additional lines for its stanza.
    pub fn list(&self, package: &Package, fields: &str) {
        let text = self.read_index(&package.suite) + fields + &stanza(package, &[]);
        self.write_index(&package.suite, "main", &text);
    }

    /// Removes a package from the index and from the pool, as Debian does once it is superseded.
    /// Call [`Self::sign`] to publish that.
    pub fn withdraw(&self, package: &Package) {
        let text = self.read_index(&package.suite);
        let others = text
            .split_inclusive("\n\n")
            .filter(|stanza| !stanza.contains(&package.sha256));
        self.write_index(&package.suite, "main", &String::from_iter(others));
        let pool = self.suite(&package.suite).join("../..");
        // The test may not have filled the pool.
        let _ = fs_err::remove_file(pool.join(&package.path));
    }

    fn read_index(&self, suite: &str) -> String {
        let dir = self.suite(suite).join("main");
        let index = dir.join(format!("binary-{}/Packages.xz", self.arch));
        tool("xz", &["-dc", index.to_str().unwrap()])
    }

    /// Removes the indexes from the shared store, so that the next lock must fetch them.
    pub fn forget_indexes(&self) {
        for file in files_below(&self.dir) {
            if file.file_stem().is_some_and(|stem| stem == "Packages") {
                // No lock has read most of them.
                let _ = fs_err::remove_file(object(&shared_store(), &sha256(&file)));
            }
        }
    }

    /// Like `put_newer`, but first applies `change` to the unpacked package, whose scripts are in
    /// `DEBIAN`.
    pub fn put_changed(
        &self,
        package: &Package,
        suite: &str,
        change: impl FnOnce(&Path),
    ) -> String {
        let version = format!("{}.1", package.version);
        let dir = scratch();
        let root = dir.path().join("root");
        let old = object(&shared_store(), &package.sha256);
        let path = |path: &Path| path.to_str().unwrap().to_owned();
        tool("dpkg-deb", &["--raw-extract", &path(&old), &path(&root)]);
        let control = root.join("DEBIAN/control");
        let text = fs_err::read_to_string(&control).unwrap();
        let line = |version: &str| format!("\nVersion: {version}\n");
        let text = text.replacen(&line(&package.version), &line(&version), 1);
        fs_err::write(control, text).unwrap();
        change(&root);
        let pool = format!("pool/newer/{}.deb", package.name);
        let deb = self.dir.join("debian").join(&pool);
        fs_err::create_dir_all(deb.parent().unwrap()).unwrap();
        tool(
            "dpkg-deb",
            &["-Znone", "--build", &path(&root), &path(&deb)],
        );
        let newer = Package {
            sha256: sha256(&deb),
            size: fs_err::metadata(&deb).unwrap().len(),
            path: pool,
            version: version.clone(),
            suite: suite.to_owned(),
            ..package.clone()
        };
        self.list(&newer, "");
        version
    }

    /// Signs every suite, dated `made` and valid until `until` (both in Unix seconds).
    pub fn sign(&self, made: u64, until: u64) {
        for suite in ["trixie", "trixie-updates", "trixie-security"] {
            let dir = self.suite(suite);
            let files: String = files_below(&dir)
                .iter()
                .filter(|file| file.ends_with("Packages.xz") || file.ends_with("Packages.gz"))
                .map(|file| {
                    let len = fs_err::metadata(file).unwrap().len();
                    let path = file.strip_prefix(&dir).unwrap().display();
                    format!(" {} {len} {path}\n", sha256(file))
                })
                .collect();
            let text = format!(
                "Suite: {suite}\nCodename: {suite}\nDate: {}\nValid-Until: {}\n\
                 Acquire-By-Hash: yes\nComponents: main non-free-firmware\nArchitectures: {}\nSHA256:\n{files}",
                date(made),
                date(until),
                self.arch
            );
            let signer = &self.key.secret_subkeys[0].key;
            let mut rng = StdRng::seed_from_u64(3);
            let signed = CleartextSignedMessage::sign(&mut rng, &text, signer, &Password::empty());
            let armored = signed.unwrap().to_armored_bytes(ArmorOptions::default());
            fs_err::write(dir.join("InRelease"), armored.unwrap()).unwrap();
        }
    }
}

fn stanza(package: &Package, all: &[Package]) -> String {
    let Package {
        name,
        version,
        arch,
        path,
        sha256,
        size,
        ..
    } = package;
    let mut others: Vec<&str> = all.iter().map(|it| it.name.as_str()).collect();
    others.retain(|other| other != name);
    let depends = match name.as_str() {
        "base-files" => format!("Depends: {}\n", others.join(", ")),
        // As in Debian. Without it, the image would lack a library of arpd.
        "iproute2" => "Depends: libdb5.3t64\n".to_owned(),
        _ => String::new(),
    };
    format!(
        "Package: {name}\nVersion: {version}\nArchitecture: {arch}\nPriority: optional\n\
         {depends}Filename: {path}\nSize: {size}\nSHA256: {sha256}\n\n"
    )
}
