//! Go's module hash (`golang.org/x/mod/sumdb/dirhash`, "h1"): the SHA-256 of a file listing sorted
//! by name, written as `h1:` plus base64. Each line of the listing has the file's SHA-256 in hex,
//! two spaces, its name and a newline.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use imgbuild_base::{AnyError, Failure, Hasher};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Read, Seek};
use std::str::FromStr;
use zip::result::ZipError;

/// A module hash, as found in `go.sum`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct H1([u8; 32]);

/// An invalid module hash.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a Go module hash: expected h1: and 32 bytes in base64")]
pub struct H1Error(pub String);

pub(crate) fn invalid_zip_error(error: ZipError) -> AnyError {
    let error = Failure::Verify.error(error);
    error.while_doing("reading the module's zip archive")
}

pub(crate) fn unreadable_member_error(name: &str, error: io::Error) -> AnyError {
    let error = Failure::Verify.error(error);
    error.while_doing(format!("reading {name} in the module's zip archive"))
}

impl H1 {
    /// Returns the raw digest, without prefix or base64 encoding.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// Hashes the files in a module's zip archive.
    pub fn of_zip(archive: impl Read + Seek) -> Result<Self, AnyError> {
        let mut archive = zip::ZipArchive::new(archive).map_err(invalid_zip_error)?;
        let mut listing = BTreeMap::new();
        for index in 0..archive.len() {
            let mut file = archive.by_index(index).map_err(invalid_zip_error)?;
            let name = file.name().map_err(invalid_zip_error)?.into_owned();
            if name.contains('\n') {
                let text = "the module's zip archive has a file name with a newline";
                return Err(Failure::Verify.error(format!("{text}: {name:?}")));
            }
            let mut hasher = Hasher::new();
            io::copy(&mut file, &mut hasher)
                .map_err(|error| unreadable_member_error(&name, error))?;
            listing.insert(name, hasher.finish());
        }
        Ok(Self::of_listing(&listing))
    }

    /// Hashes a module's `go.mod`, as for the `/go.mod` lines of `go.sum`.
    pub fn of_go_mod(text: &[u8]) -> Self {
        let digest = imgbuild_base::Digest::of(text);
        Self::of_listing(&BTreeMap::from([("go.mod".to_owned(), digest)]))
    }

    fn of_listing(listing: &BTreeMap<String, imgbuild_base::Digest>) -> Self {
        let mut hasher = Hasher::new();
        for (name, digest) in listing {
            hasher.update(format!("{digest}  {name}\n").as_bytes());
        }
        Self(*hasher.finish().as_bytes())
    }
}

impl fmt::Display for H1 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "h1:{}", STANDARD.encode(self.0))
    }
}

impl fmt::Debug for H1 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for H1 {
    type Err = H1Error;

    fn from_str(text: &str) -> Result<Self, H1Error> {
        text.strip_prefix("h1:")
            .and_then(|text| STANDARD.decode(text).ok())
            .and_then(|bytes| bytes.try_into().ok())
            .map(Self)
            .ok_or_else(|| H1Error(text.to_owned()))
    }
}

impl Serialize for H1 {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for H1 {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::io::{Cursor, Write as _};

    /// Builds a zip archive from the given files.
    pub(crate) fn zip_of(files: &[(&str, &[u8])]) -> Vec<u8> {
        let mut writer = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for (name, bytes) in files {
            let options = zip::write::SimpleFileOptions::default();
            writer.start_file(*name, options).unwrap();
            writer.write_all(bytes).unwrap();
        }
        writer.finish().unwrap().into_inner()
    }

    #[test]
    fn go_mod_hash_matches_go() {
        // `go mod download -json golang.org/toolchain@…`, field GoModSum.
        let hash = H1::of_go_mod(b"module golang.org/toolchain\n");
        assert_eq!(
            hash.to_string(),
            "h1:8wlg68NqwW7eMnI1aABk/C2pDYXj8mrMY4TyRfiLeS0="
        );
        assert_eq!(hash.to_string().parse(), Ok(hash));
    }

    #[test]
    fn hash_depends_on_names_and_contents_but_not_order() {
        let hash = |files: &[(&str, &[u8])]| H1::of_zip(Cursor::new(zip_of(files))).unwrap();
        let one = hash(&[("m@v1.0.0/a", b"1"), ("m@v1.0.0/b", b"2")]);
        assert_eq!(one, hash(&[("m@v1.0.0/b", b"2"), ("m@v1.0.0/a", b"1")]));
        assert_ne!(one, hash(&[("m@v1.0.0/a", b"1"), ("m@v1.0.0/c", b"2")]));
        assert_ne!(one, hash(&[("m@v1.0.0/a", b"1"), ("m@v1.0.0/b", b"3")]));
        // sha256sum of both files, then sha256sum of that listing.
        assert_eq!(
            one.to_string(),
            "h1:DhgVP+HlZuwPdv5JyHbGQ2iRD/upoNJ4wJm7PiLRNcU="
        );
    }

    #[test]
    fn rejects_invalid_hashes_and_archives() {
        for bad in [
            "",
            "h1:",
            "h2:8wlg68NqwW7eMnI1aABk/C2pDYXj8mrMY4TyRfiLeS0=",
            "h1:8wlg",
        ] {
            assert_eq!(bad.parse::<H1>(), Err(H1Error(bad.to_owned())));
        }
        let error = H1::of_zip(Cursor::new(b"no archive".to_vec())).unwrap_err();
        assert!(error.to_string().contains("zip"), "{error:?}");
    }
}
