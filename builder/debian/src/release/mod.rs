//! Signed releases: verifies an `InRelease` file and extracts trusted hashes from it.
//!
//! A [`DebianRelease`] can only be created by [`verify_inrelease`] or [`verify_foreign`], which
//! parse nothing but the signed text. [`DebianRelease::index`] then identifies an index by hash,
//! and [`IndexRef::verify`] turns downloaded bytes into a
//! [`VerifiedIndex`](crate::index::VerifiedIndex).

mod date;
mod keyring;
mod signatures;

pub use keyring::{Keyring, KeyringError, PgpFingerprint, SignatureFault};

pub use crate::compression::Compression;
use crate::control::{ControlError, Stanza};
use crate::lock::{Component, SuiteName};
use imgbuild_base::{Arch, ByteSize, Digest, Epoch, counted};
use pgp::composed::{CleartextSignedMessage, Deserializable as _, DetachedSignature};
use signatures::{diagnose_signatures, format_issuers, valid_signatures};
use std::collections::BTreeMap;

/// Allowed clock skew for third-party repositories, in seconds, like apt's
/// `Acquire::Max-FutureTime`. Some servers sign a release on request.
const CLOCK_TOLERANCE: u32 = 10;

#[derive(Debug, thiserror::Error)]
pub enum DebianReleaseError {
    #[error("not a clear-signed InRelease file: {0}")]
    Malformed(String),
    #[error(
        "no valid signature by a trusted key: found {} by {found}; {fault}",
        counted(*signatures, "signature")
    )]
    Untrusted {
        signatures: usize,
        found: String,
        fault: SignatureFault,
    },
    #[error(
        "the release of {suite} was valid until {until}, but the current time is {}: the mirror is out \
         of date; try another, or use a snapshot",
        imgbuild_base::date(*.now)
    )]
    Expired {
        suite: SuiteName,
        /// The raw `Valid-Until` value.
        until: String,
        /// The time of the check.
        now: Epoch,
    },
    #[error(
        "the release of {suite} is dated {date}, but the current time is {}: check this machine's clock",
        imgbuild_base::date(*.now)
    )]
    Future {
        suite: SuiteName,
        date: String,
        /// The time of the check.
        now: Epoch,
    },
    #[error(
        "asked for suite {asked}, but the release is for suite {suite:?}, codename {codename:?}"
    )]
    Suite {
        asked: SuiteName,
        suite: String,
        codename: String,
    },
    #[error("the signed text of the release: {0}")]
    Control(#[from] ControlError),
    #[error(
        "the release's field {field} is {text:?}: expected a date like \"Thu, 19 Nov 2026 02:12:54 UTC\""
    )]
    Date { field: &'static str, text: String },
    #[error("the release has no SHA256 checksums, which imgbuild needs to pin its files")]
    NoChecksums,
    #[error("the release lists a file as {0:?}: expected a SHA-256, a size and a path")]
    File(String),
    #[error(
        "the release of {suite} has no index {path}: it has the components {components} for {architectures}"
    )]
    NoIndex {
        suite: SuiteName,
        path: String,
        components: String,
        architectures: String,
    },
}

/// A release whose signature was verified.
#[derive(Clone, Debug)]
pub struct DebianRelease {
    suite: SuiteName,
    stanza: Stanza,
    date: Option<Epoch>,
    valid_until: Option<Epoch>,
    signed_by: Vec<PgpFingerprint>,
    files: BTreeMap<String, (Digest, ByteSize)>,
}

/// Location, size and digest of an index listed in a verified release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexRef {
    /// The suite name as requested.
    pub suite: SuiteName,
    pub component: Component,
    /// Path relative to the suite directory, such as `main/binary-amd64/Packages.xz`.
    pub path: String,
    pub compression: Compression,
    /// The by-hash path, if the archive supports `Acquire-By-Hash`. It stays valid during mirror
    /// updates, but not every mirror serves it.
    pub by_hash: Option<String>,
    /// The digest of the compressed file.
    pub sha256: Digest,
    /// The size of the compressed file.
    pub size: ByteSize,
    /// Whether packages from this index are only selected on request (`NotAutomatic`, as in
    /// backports).
    pub not_automatic: bool,
}

impl IndexRef {
    /// Returns the candidate paths on a mirror, in the order that apt tries them.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.by_hash.iter().chain([&self.path]).map(String::as_str)
    }
}

/// Verifies and parses an `InRelease` file.
///
/// At least one signature must be valid at `now`, use SHA-256 or stronger, and come from a key in
/// `keyring` that may sign at `now`. The release must match the requested suite (by `Suite` or
/// `Codename`), must not be dated after `now`, and must not have expired.
pub fn verify_inrelease(
    bytes: &[u8],
    keyring: &Keyring,
    now: Epoch,
    asked: &SuiteName,
) -> Result<DebianRelease, DebianReleaseError> {
    let release = SignedRelease::Inline(bytes).verify_and_parse(keyring, now, asked)?;
    release.check_name(asked)?;
    if release.date.is_none() {
        return Err(DebianReleaseError::Date {
            field: "Date",
            text: release.field_or_empty("Date"),
        });
    }
    release.check_time(now)?;
    Ok(release)
}

/// A release together with its signatures.
#[derive(Clone, Copy, Debug)]
pub enum SignedRelease<'a> {
    /// An `InRelease` file.
    Inline(&'a [u8]),
    /// A `Release` file and its `Release.gpg`.
    Detached {
        release: &'a [u8],
        signatures: &'a [u8],
    },
}

/// Like [`verify_inrelease`], but for a third-party repository, which may use any suite name and
/// need not have a parsable date. `name` becomes the release's suite and is only used in messages
/// and locks.
pub fn verify_foreign(
    signed: SignedRelease<'_>,
    keyring: &Keyring,
    now: Epoch,
    name: &SuiteName,
) -> Result<DebianRelease, DebianReleaseError> {
    let now = Epoch::from_u32(now.seconds_u32().saturating_add(CLOCK_TOLERANCE));
    let release = signed.verify_and_parse(keyring, now, name)?;
    release.check_time(now)?;
    Ok(release)
}

impl SignedRelease<'_> {
    fn verify_and_parse(
        self,
        keyring: &Keyring,
        now: Epoch,
        asked: &SuiteName,
    ) -> Result<DebianRelease, DebianReleaseError> {
        let malformed =
            |error: pgp::errors::Error| DebianReleaseError::Malformed(error.to_string());
        let (text, all) = match self {
            Self::Inline(bytes) => {
                let (message, _) = CleartextSignedMessage::from_armor(bytes).map_err(malformed)?;
                // Parse exactly the text that was signed, which has CRLF line endings (RFC 9580,
                // 7.2).
                let text = message.signed_text().into_bytes();
                (text, message.signatures().to_vec())
            }
            Self::Detached {
                release,
                signatures,
            } => {
                let (all, _) =
                    DetachedSignature::from_reader_many_buf(signatures).map_err(malformed)?;
                let all = all
                    .map(|one| one.map(|one| one.signature))
                    .collect::<Result<Vec<_>, _>>()
                    .map_err(malformed)?;
                (release.to_vec(), all)
            }
        };
        let signed_by = valid_signatures(&all, &text, keyring, now);
        if signed_by.is_empty() {
            return Err(DebianReleaseError::Untrusted {
                signatures: all.len(),
                found: format_issuers(&all),
                fault: diagnose_signatures(&all, &text, keyring, now),
            });
        }
        let text = String::from_utf8_lossy(&text).replace("\r\n", "\n");
        let stanza = Stanza::parse(text.as_bytes())?;
        DebianRelease::from_stanza(stanza, asked, signed_by)
    }
}

impl DebianRelease {
    fn from_stanza(
        stanza: Stanza,
        asked: &SuiteName,
        signed_by: Vec<PgpFingerprint>,
    ) -> Result<Self, DebianReleaseError> {
        let view = stanza.view();
        let date = view.get("Date").and_then(date::parse_http_date);
        let valid_until = view
            .get("Valid-Until")
            .filter(|text| !text.is_empty())
            .map(|text| {
                date::parse_http_date(text).ok_or_else(|| DebianReleaseError::Date {
                    field: "Valid-Until",
                    text: text.to_owned(),
                })
            })
            .transpose()?;
        let mut files = BTreeMap::new();
        for line in view
            .get("SHA256")
            .ok_or(DebianReleaseError::NoChecksums)?
            .lines()
        {
            let line = line.trim();
            if line.is_empty() {
                continue;
            }
            let bad = || DebianReleaseError::File(line.to_owned());
            let mut words = line.split_whitespace();
            let (Some(digest), Some(size), Some(path), None) =
                (words.next(), words.next(), words.next(), words.next())
            else {
                return Err(bad());
            };
            let digest = digest.parse().map_err(|_| bad())?;
            let size = ByteSize::bytes(size.parse().map_err(|_| bad())?);
            let path = path.trim_prefix("./");
            files.insert(path.to_owned(), (digest, size));
        }
        Ok(Self {
            suite: asked.clone(),
            date,
            valid_until,
            signed_by,
            files,
            stanza,
        })
    }

    fn field_or_empty(&self, field: &str) -> String {
        self.stanza.get(field).unwrap_or_default().to_owned()
    }

    fn check_name(&self, asked: &SuiteName) -> Result<(), DebianReleaseError> {
        let (suite, codename) = (
            self.field_or_empty("Suite"),
            self.field_or_empty("Codename"),
        );
        if suite != asked.as_str() && codename != asked.as_str() {
            return Err(DebianReleaseError::Suite {
                asked: asked.clone(),
                suite,
                codename,
            });
        }
        Ok(())
    }

    fn check_time(&self, now: Epoch) -> Result<(), DebianReleaseError> {
        if self.date.is_some_and(|date| date > now) {
            return Err(DebianReleaseError::Future {
                suite: self.suite.clone(),
                date: self.field_or_empty("Date"),
                now,
            });
        }
        if self.valid_until.is_some_and(|until| until < now) {
            return Err(DebianReleaseError::Expired {
                suite: self.suite.clone(),
                until: self.field_or_empty("Valid-Until"),
                now,
            });
        }
        Ok(())
    }

    /// Returns the release date. Only [`verify_foreign`] accepts a release without one.
    pub const fn date(&self) -> Option<Epoch> {
        self.date
    }

    /// Returns the expiry time, if the release has one.
    pub const fn valid_until(&self) -> Option<Epoch> {
        self.valid_until
    }

    /// Returns the trusted keys that made a valid signature. Never empty.
    pub fn signed_by(&self) -> &[PgpFingerprint] {
        &self.signed_by
    }

    /// Returns a field of the signed text, such as `Version` or `Codename`.
    pub fn field(&self, name: &str) -> Option<&str> {
        self.stanza.get(name)
    }

    /// Returns the binary package index of a component: its smallest compressed form, and the
    /// alternatives in the archive. All have the same content, but a mirror may lack some.
    ///
    /// # Errors
    /// Returns [`DebianReleaseError::NoIndex`] if the release has no such component or
    /// architecture.
    pub fn index(
        &self,
        component: &Component,
        arch: Arch,
    ) -> Result<(IndexRef, Vec<IndexRef>), DebianReleaseError> {
        self.index_in(&format!("{component}/binary-{arch}/"), component)
    }

    /// Returns the index of a component's architecture-independent packages, if the release lists
    /// them separately.
    pub fn index_for_all(&self, component: &Component) -> Option<(IndexRef, Vec<IndexRef>)> {
        let field = |name| self.stanza.get(name).unwrap_or_default();
        let architectures = field("Architectures");
        let apart = (architectures.is_empty()
            || architectures.split(' ').any(|arch| arch == "all"))
            && field("No-Support-for-Architecture-all") != "Packages";
        let index = || self.index_in(&format!("{component}/binary-all/"), component);
        apart.then(index)?.ok()
    }

    /// Returns the package index of a flat repository.
    ///
    /// # Errors
    /// Returns [`DebianReleaseError::NoIndex`] if the release lists none.
    pub fn flat_index(
        &self,
        component: &Component,
    ) -> Result<(IndexRef, Vec<IndexRef>), DebianReleaseError> {
        self.index_in("", component)
    }

    /// Finds the index in `dir`, which must be empty or end with a slash.
    fn index_in(
        &self,
        dir: &str,
        component: &Component,
    ) -> Result<(IndexRef, Vec<IndexRef>), DebianReleaseError> {
        let yes = |name: &str| self.stanza.get(name) == Some("yes");
        let form = |compression: Compression| {
            let path = format!("{dir}Packages{}", compression.extension());
            let &(sha256, size) = self.files.get(&path)?;
            let by_hash = yes("Acquire-By-Hash");
            Some(IndexRef {
                suite: self.suite.clone(),
                component: component.clone(),
                by_hash: by_hash.then(|| format!("{dir}by-hash/SHA256/{sha256}")),
                path,
                compression,
                sha256,
                size,
                not_automatic: yes("NotAutomatic"),
            })
        };
        let mut forms = Compression::ALL.into_iter().filter_map(form);
        if let Some(smallest) = forms.next() {
            return Ok((smallest, forms.collect()));
        }
        let field = |name: &str| self.stanza.get(name).unwrap_or("nothing").to_owned();
        Err(DebianReleaseError::NoIndex {
            suite: self.suite.clone(),
            path: format!("{dir}Packages"),
            components: field("Components"),
            architectures: field("Architectures"),
        })
    }
}
