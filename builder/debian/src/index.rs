//! Package indexes: the `Packages` file of one component and architecture, usually compressed.

use crate::compression::Compression;
use crate::control::{self, ControlError, Stanza, StanzaRef};
use crate::lock::{Component, LockedPackage, SuiteName};
use crate::release::IndexRef;
use crate::version::Version;
use imgbuild_base::{ByteSize, Digest, PackageOrigin, Pocket};
use std::io::{self, Read as _};

#[derive(Debug, thiserror::Error)]
pub enum PackageIndexError {
    #[error(
        "{path} does not match the release: expected {expected_size} bytes with \
         SHA-256 {expected}, got {found_size} with {found}; the mirror may be updating, try again"
    )]
    Mismatch {
        path: String,
        expected: Digest,
        /// Expected size in bytes.
        expected_size: u64,
        found: Digest,
        /// Actual size in bytes.
        found_size: usize,
    },
    #[error("decompressing {path}: {source}")]
    Compressed { path: String, source: io::Error },
    #[error("{path}: {source}")]
    Control { path: String, source: ControlError },
    #[error(
        "{path}, line {line}: package {package:?} has {}",
        field_fault(field, value)
    )]
    Field {
        path: String,
        package: String,
        /// 1-based line number of the start of the stanza.
        line: usize,
        field: &'static str,
        value: String,
    },
}

fn field_fault(field: &str, value: &str) -> String {
    if value.is_empty() {
        format!("no field {field}")
    } else {
        format!("the invalid {field} {value:?}")
    }
}

/// The text of an index whose hash was verified.
#[derive(Clone, Debug)]
pub struct VerifiedIndex {
    source: IndexRef,
    text: String,
}

impl IndexRef {
    /// Verifies the size and hash of a downloaded index, and decompresses it.
    ///
    /// # Errors
    /// Returns [`PackageIndexError::Mismatch`] if the size or hash differs, or another
    /// [`PackageIndexError`] if decompression fails.
    pub fn verify(&self, compressed: &[u8]) -> Result<VerifiedIndex, PackageIndexError> {
        let found = Digest::of(compressed);
        if found != self.sha256 || u64::try_from(compressed.len()).ok() != Some(self.size.get()) {
            return Err(PackageIndexError::Mismatch {
                path: format!("{}/{}", self.suite, self.path),
                expected: self.sha256,
                expected_size: self.size.get(),
                found,
                found_size: compressed.len(),
            });
        }
        let bytes = decompress(compressed, self.compression).map_err(|source| {
            PackageIndexError::Compressed {
                path: self.path.clone(),
                source,
            }
        })?;
        // Some vendors use Latin-1 in descriptions and names. The fields that matter are ASCII.
        let text = String::from_utf8(bytes)
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned());
        Ok(VerifiedIndex {
            source: self.clone(),
            text,
        })
    }
}

fn decompress(compressed: &[u8], compression: Compression) -> io::Result<Vec<u8>> {
    let mut reader = compression.open_decoder(compressed)?;
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Package priority (Debian Policy 2.5), highest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Priority {
    /// Needed for a system to work at all.
    Required,
    /// Expected on any Unix-like system.
    Important,
    /// Part of a small but not too limited system.
    Standard,
    Optional,
    /// Deprecated alias for optional. Unknown values also map to this.
    Extra,
}

impl Priority {
    fn parse(text: &str) -> Self {
        match text {
            "required" => Self::Required,
            "important" => Self::Important,
            "standard" => Self::Standard,
            "optional" => Self::Optional,
            _ => Self::Extra,
        }
    }
}

/// A package in an index. Strings borrow from the index and are empty for absent fields. Relations
/// are left unparsed (see [`crate::relation::parse_list`]).
#[derive(Clone, Copy, Debug)]
pub struct IndexRecord<'a> {
    /// `Package`.
    pub name: &'a str,
    /// `Version`.
    pub version: &'a str,
    /// `Architecture`.
    pub architecture: &'a str,
    /// `Depends`.
    pub depends: &'a str,
    /// `Pre-Depends`.
    pub pre_depends: &'a str,
    /// `Recommends`.
    pub recommends: &'a str,
    /// `Provides`.
    pub provides: &'a str,
    /// `Conflicts`.
    pub conflicts: &'a str,
    /// `Breaks`.
    pub breaks: &'a str,
    /// `Essential: yes`.
    pub essential: bool,
    /// `Priority`.
    pub priority: Priority,
    /// `Multi-Arch`.
    pub multi_arch: &'a str,
    /// `Source` without the parenthesized version. Defaults to the package name.
    pub source: &'a str,
    /// `Filename`, relative to the archive root.
    pub filename: &'a str,
    /// `Size` of the .deb.
    pub size: ByteSize,
    /// `SHA256` of the .deb.
    pub sha256: Digest,
}

/// Canonical spelling of the fields of an [`IndexRecord`].
const FIELDS: [&str; 16] = [
    "Package",
    "Version",
    "Architecture",
    "Depends",
    "Pre-Depends",
    "Recommends",
    "Provides",
    "Conflicts",
    "Breaks",
    "Essential",
    "Priority",
    "Multi-Arch",
    "Source",
    "Filename",
    "Size",
    "SHA256",
];

fn bad_field(
    stanza: StanzaRef<'_>,
    path: &str,
    field: &'static str,
    value: &str,
) -> PackageIndexError {
    PackageIndexError::Field {
        path: path.to_owned(),
        package: stanza.get("Package").unwrap_or_default().to_owned(),
        line: stanza.line(),
        field,
        value: value.to_owned(),
    }
}

impl<'a> IndexRecord<'a> {
    /// Parses a stanza that was not written by Debian's tools, matching field names
    /// case-insensitively and validating the version. Both would be too slow for Debian's 70,000
    /// stanzas.
    fn read_foreign(stanza: StanzaRef<'a>, path: &str) -> Result<Self, PackageIndexError> {
        let fields = stanza.fields().filter_map(|(name, value)| {
            let name = FIELDS
                .into_iter()
                .find(|field| field.eq_ignore_ascii_case(name))?;
            Some((name, value))
        });
        let record = Self::parse(stanza, fields, path)?;
        match record.version.parse::<Version>() {
            Ok(_) => Ok(record),
            Err(_) => Err(bad_field(stanza, path, "Version", record.version)),
        }
    }

    /// Parses a stanza in a single pass over its fields.
    fn parse(
        stanza: StanzaRef<'a>,
        fields: impl Iterator<Item = (&'a str, &'a str)>,
        path: &str,
    ) -> Result<Self, PackageIndexError> {
        let mut record = Self {
            name: "",
            version: "",
            architecture: "",
            depends: "",
            pre_depends: "",
            recommends: "",
            provides: "",
            conflicts: "",
            breaks: "",
            essential: false,
            priority: Priority::Extra,
            multi_arch: "no",
            source: "",
            filename: "",
            size: ByteSize::bytes(0),
            sha256: Digest::from_bytes([0; 32]),
        };
        let bad = |field, value: &str| bad_field(stanza, path, field, value);
        let (mut size, mut sha256) = (None, None);
        for (name, value) in fields {
            match name {
                "Package" => record.name = value,
                "Version" => record.version = value,
                "Architecture" => record.architecture = value,
                "Depends" => record.depends = value,
                "Pre-Depends" => record.pre_depends = value,
                "Recommends" => record.recommends = value,
                "Provides" => record.provides = value,
                "Conflicts" => record.conflicts = value,
                "Breaks" => record.breaks = value,
                "Essential" => record.essential = value == "yes",
                "Priority" => record.priority = Priority::parse(value),
                "Multi-Arch" => record.multi_arch = value,
                "Source" => record.source = value.split(' ').next().unwrap_or(value),
                // Flat repositories prefix the path with `./`.
                "Filename" => record.filename = value.trim_prefix("./"),
                "Size" => size = Some(value.parse().map_err(|_| bad("Size", value))?),
                "SHA256" => sha256 = Some(value.parse().map_err(|_| bad("SHA256", value))?),
                _ => {}
            }
        }
        for (field, value) in [
            ("Package", record.name),
            ("Version", record.version),
            ("Architecture", record.architecture),
            ("Filename", record.filename),
        ] {
            if value.is_empty() {
                return Err(bad(field, ""));
            }
        }
        record.size = ByteSize::bytes(size.ok_or_else(|| bad("Size", ""))?);
        record.sha256 = sha256.ok_or_else(|| bad("SHA256", ""))?;
        if record.source.is_empty() {
            record.source = record.name;
        }
        Ok(record)
    }
}

/// All packages of one index.
#[derive(Clone, Debug)]
pub struct Index<'a> {
    /// The suite name as requested.
    pub suite: SuiteName,
    pub component: Component,
    /// Whether these packages are only selected as a last resort or when pinned.
    pub not_automatic: bool,
    /// The packages, in index order.
    pub records: Vec<IndexRecord<'a>>,
}

impl VerifiedIndex {
    /// Creates an index with one locked package, which the archive's indexes may no longer list.
    /// `control` is from its file, which the lock's digest has verified.
    pub fn of_locked(package: &LockedPackage, control: &Stanza) -> Self {
        // Of two fields with the same name, the last one counts.
        let text = format!(
            "{}\nPackage: {}\nVersion: {}\nArchitecture: {}\nFilename: {}\nSize: {}\nSHA256: {}\n",
            control.as_str().trim_end(),
            package.name,
            package.version,
            package.arch,
            package.path.as_str(),
            package.size.get(),
            package.sha256,
        );
        let not_automatic = match package.origin() {
            PackageOrigin::Debian { pocket, .. } => pocket == Pocket::Backports,
            PackageOrigin::Repository(_) => true,
            PackageOrigin::Local => false,
        };
        let source = IndexRef {
            suite: package.suite.clone(),
            component: package.component.clone(),
            path: package.path.as_str().to_owned(),
            compression: Compression::Plain,
            by_hash: None,
            sha256: Digest::of(text.as_bytes()),
            size: ByteSize::bytes(text.len() as u64),
            not_automatic,
        };
        Self { source, text }
    }

    /// Returns the reference that this index was verified against.
    pub const fn source(&self) -> &IndexRef {
        &self.source
    }

    /// Parses all stanzas without copying. The records borrow from this index.
    ///
    /// # Errors
    /// Returns [`PackageIndexError`] with the line of the first malformed stanza.
    pub fn parse(&self) -> Result<Index<'_>, PackageIndexError> {
        let records = self
            .stanzas()
            .map(|stanza| {
                let stanza = stanza?;
                IndexRecord::parse(stanza, stanza.fields(), &self.source.path)
            })
            .collect::<Result<_, _>>()?;
        Ok(self.index_of(records))
    }

    /// Parses a third-party index. Malformed stanzas are skipped and returned as errors, so a
    /// package that the recipe does not use cannot break locking.
    pub fn parse_foreign(&self) -> (Index<'_>, Vec<PackageIndexError>) {
        let (mut records, mut skipped) = (Vec::new(), Vec::new());
        for stanza in self.stanzas() {
            match stanza.and_then(|stanza| IndexRecord::read_foreign(stanza, &self.source.path)) {
                Ok(record) => records.push(record),
                Err(error) => skipped.push(error),
            }
        }
        (self.index_of(records), skipped)
    }

    fn stanzas(&self) -> impl Iterator<Item = Result<StanzaRef<'_>, PackageIndexError>> {
        control::stanzas(&self.text).map(|stanza| {
            stanza.map_err(|source| PackageIndexError::Control {
                path: self.source.path.clone(),
                source,
            })
        })
    }

    fn index_of<'a>(&self, records: Vec<IndexRecord<'a>>) -> Index<'a> {
        Index {
            suite: self.source.suite.clone(),
            component: self.source.component.clone(),
            not_automatic: self.source.not_automatic,
            records,
        }
    }
}
