//! The ordered list of Debian archive mirrors.
//!
//! Locks identify packages by archive path and hash, never by host, so any mirror works. Explicit
//! configuration comes first: the recipe, the command line, the environment and the user's
//! settings. Next are the mirrors that this machine installs its own packages from, which are
//! usually nearby and may be the only ones that a firewall allows. Debian's snapshot archive, which
//! keeps every version ever published, comes last.

mod apt;

pub use apt::apt_mirrors;

use crate::location::{Location, LocationError};
use std::fmt;
use time::macros::format_description;
use time::{Duration, PrimitiveDateTime};

const SNAPSHOT_ARCHIVE: &str = "https://snapshot.debian.org/archive";

/// A Debian archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Archive {
    /// `debian`: releases, updates and backports.
    Main,
    /// `debian-security`.
    Security,
}

impl Archive {
    /// Returns the archive's directory name on mirrors.
    pub const fn directory(self) -> &'static str {
        match self {
            Self::Main => "debian",
            Self::Security => "debian-security",
        }
    }
}

impl fmt::Display for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.directory())
    }
}

/// The source of a mirror's configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MirrorOrigin {
    Recipe,
    Flag,
    /// `IMGBUILD_MIRROR`.
    Environment,
    /// `[mirror]` in the user's config.toml.
    Settings,
    /// The host's apt sources.
    Host,
    /// The built-in fallback, Debian's snapshot archive.
    Snapshot,
}

/// A mirror of one archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mirror {
    pub archive: Archive,
    /// The root directory, which contains `dists` and `pool`.
    pub base: Location,
    pub origin: MirrorOrigin,
}

/// The point in time at which to query the snapshot archive, the fallback of last resort.
/// Timestamps have the form `20260401T083000Z`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotTime {
    /// For a build: the time recorded in the lock.
    Locked(String),
    /// For locking: the archive serves its latest import before this time.
    Present(String),
}

/// Inputs for building the mirror list.
#[derive(Clone, Debug, Default)]
pub struct MirrorConfig {
    pub recipe: Vec<String>,
    pub flag: Vec<String>,
    /// `IMGBUILD_MIRROR`: a list separated by whitespace or commas.
    pub environment: Option<String>,
    pub settings: Vec<String>,
    /// From [`apt_mirrors`].
    pub host: Vec<Location>,
    /// `None` disables the snapshot fallback.
    pub snapshot: Option<SnapshotTime>,
    /// `IMGBUILD_SNAPSHOT_ARCHIVE`: overrides the URL of Debian's snapshot archive.
    pub snapshot_archive: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MirrorError {
    #[error("the mirror set by {}: {source}", origin_in_words(*origin))]
    Location {
        origin: MirrorOrigin,
        source: LocationError,
    },
    #[error("{0:?} is not a snapshot timestamp: expected the form 20260401T083000Z")]
    Snapshot(String),
}

const fn origin_in_words(origin: MirrorOrigin) -> &'static str {
    match origin {
        MirrorOrigin::Recipe => "the recipe",
        MirrorOrigin::Flag => "the command line",
        MirrorOrigin::Environment => "IMGBUILD_MIRROR",
        MirrorOrigin::Settings => "[mirror] in config.toml",
        MirrorOrigin::Host => "this machine's apt sources",
        MirrorOrigin::Snapshot => "IMGBUILD_SNAPSHOT_ARCHIVE",
    }
}

/// Returns the deduplicated mirrors of both archives, in the order to try them.
///
/// A user-supplied mirror belongs to `debian` or `debian-security` if that is its last path
/// component; otherwise it is used for both. For `…/debian`, the sibling `…/debian-security` is
/// added too. The host's sources are only used if they end in `debian` or `debian-security`.
///
/// # Errors
/// Fails if a user-supplied mirror is not a valid location.
pub fn mirrors(config: &MirrorConfig) -> Result<Vec<Mirror>, MirrorError> {
    let mut list = MirrorList(Vec::new());
    for text in &config.recipe {
        list.add_named(text, MirrorOrigin::Recipe)?;
    }
    for text in &config.flag {
        list.add_named(text, MirrorOrigin::Flag)?;
    }
    let environment = config.environment.as_deref().unwrap_or_default();
    for text in environment.split([',', ' ', '\t', '\n']) {
        if !text.is_empty() {
            list.add_named(text, MirrorOrigin::Environment)?;
        }
    }
    for text in &config.settings {
        list.add_named(text, MirrorOrigin::Settings)?;
    }
    for base in &config.host {
        if let Some(archive) = archive_of(base) {
            list.add(archive, base.clone(), MirrorOrigin::Host);
        }
    }
    let times = match &config.snapshot {
        None => return Ok(list.0),
        Some(SnapshotTime::Present(time)) => vec![time.clone()],
        Some(SnapshotTime::Locked(time)) => [time.clone()]
            .into_iter()
            .chain(a_day_later(time))
            .collect(),
    };
    let origin = MirrorOrigin::Snapshot;
    let base = config
        .snapshot_archive
        .as_deref()
        .unwrap_or(SNAPSHOT_ARCHIVE)
        .parse()
        .map_err(|source| MirrorError::Location { origin, source })?;
    for archive in [Archive::Main, Archive::Security] {
        for time in &times {
            list.add(archive, snapshot_location(&base, archive, time)?, origin);
        }
    }
    Ok(list.0)
}

/// Returns the candidate URLs of an archive file, in mirror order. Each mirror is tried with all of
/// `paths`.
///
/// # Errors
/// Fails if any of `paths` is not a plain relative path.
pub fn candidates<'p>(
    mirrors: &[Mirror],
    archive: Archive,
    paths: impl IntoIterator<Item = &'p str> + Clone,
) -> Result<Vec<Location>, LocationError> {
    mirrors
        .iter()
        .filter(|mirror| mirror.archive == archive)
        .flat_map(|mirror| paths.clone().into_iter().map(|path| mirror.base.join(path)))
        .collect()
}

/// Returns the location of an archive at a given time in Debian's snapshot archive.
fn snapshot_location(
    base: &Location,
    archive: Archive,
    time: &str,
) -> Result<Location, MirrorError> {
    let bad = || MirrorError::Snapshot(time.to_owned());
    let form = "dddddddd.dddddd.";
    let fits = |(is, want): (u8, u8)| (want == b'd') == is.is_ascii_digit();
    let fine = time.len() == form.len()
        && time.bytes().zip(form.bytes()).all(fits)
        && time.as_bytes()[8] == b'T'
        && time.ends_with('Z');
    if !fine {
        return Err(bad());
    }
    base.join(&format!("{archive}/{time}")).map_err(|_| bad())
}

/// Adds one day to a timestamp. The snapshot archive imports only a few times a day, so a new
/// package may appear only in a later snapshot. Packages replaced in the meantime are still
/// available a day later.
fn a_day_later(time: &str) -> Option<String> {
    let format = format_description!("[year][month][day]T[hour][minute][second]Z");
    let time = PrimitiveDateTime::parse(time, format).ok()?;
    time.checked_add(Duration::DAY)?.format(format).ok()
}

fn archive_of(base: &Location) -> Option<Archive> {
    [Archive::Main, Archive::Security]
        .into_iter()
        .find(|archive| base.last_part() == Some(archive.directory()))
}

struct MirrorList(Vec<Mirror>);

impl MirrorList {
    fn add(&mut self, archive: Archive, base: Location, origin: MirrorOrigin) {
        let known = |it: &Mirror| it.archive == archive && it.base == base;
        if !self.0.iter().any(known) {
            self.0.push(Mirror {
                archive,
                base,
                origin,
            });
        }
    }

    fn add_named(&mut self, text: &str, origin: MirrorOrigin) -> Result<(), MirrorError> {
        let base: Location = text
            .parse()
            .map_err(|source| MirrorError::Location { origin, source })?;
        match archive_of(&base) {
            Some(Archive::Security) => self.add(Archive::Security, base, origin),
            Some(Archive::Main) => {
                let beside = base.with_file_name(Archive::Security.directory());
                self.add(Archive::Main, base, origin);
                self.add(Archive::Security, beside, origin);
            }
            None => {
                self.add(Archive::Main, base.clone(), origin);
                self.add(Archive::Security, base, origin);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(config: &MirrorConfig) -> Vec<String> {
        let shown = |it: &Mirror| format!("{:?} {} {}", it.origin, it.archive, it.base);
        mirrors(config).unwrap().iter().map(shown).collect()
    }

    #[test]
    fn user_mirrors_come_first_and_duplicates_are_dropped() {
        let config = MirrorConfig {
            recipe: vec!["http://recipe.example/debian/".into()],
            flag: vec!["/srv/mirror/debian-security".into(), "/srv/all".into()],
            environment: Some("http://env.example/debian, http://recipe.example/debian".into()),
            settings: vec!["http://user.example/debian-security".into()],
            host: ["debian", "ubuntu", "debian-security", "debian/"]
                .map(|path| format!("http://near.example/{path}").parse().unwrap())
                .to_vec(),
            snapshot: Some(SnapshotTime::Locked("20260401T083000Z".into())),
            snapshot_archive: None,
        };
        assert_eq!(
            shown(&config),
            [
                "Recipe debian http://recipe.example/debian",
                "Recipe debian-security http://recipe.example/debian-security",
                "Flag debian-security /srv/mirror/debian-security",
                "Flag debian /srv/all",
                "Flag debian-security /srv/all",
                "Environment debian http://env.example/debian",
                "Environment debian-security http://env.example/debian-security",
                "Settings debian-security http://user.example/debian-security",
                "Host debian http://near.example/debian",
                "Host debian-security http://near.example/debian-security",
                "Snapshot debian https://snapshot.debian.org/archive/debian/20260401T083000Z",
                "Snapshot debian https://snapshot.debian.org/archive/debian/20260402T083000Z",
                "Snapshot debian-security \
                 https://snapshot.debian.org/archive/debian-security/20260401T083000Z",
                "Snapshot debian-security \
                 https://snapshot.debian.org/archive/debian-security/20260402T083000Z",
            ]
        );
        let list = mirrors(&config).unwrap();
        let places = candidates(&list, Archive::Security, ["pool/x.deb"]).unwrap();
        assert_eq!(places.len(), 8);
        assert_eq!(
            places[1].to_string(),
            "/srv/mirror/debian-security/pool/x.deb"
        );
        assert!(candidates(&list, Archive::Main, ["../x"]).is_err());
        assert_eq!(shown(&MirrorConfig::default()), [""; 0]);
    }

    #[test]
    fn locking_needs_no_configuration() {
        let config = MirrorConfig {
            snapshot: Some(SnapshotTime::Present("20260401T083000Z".into())),
            ..MirrorConfig::default()
        };
        assert_eq!(
            shown(&config),
            [
                "Snapshot debian https://snapshot.debian.org/archive/debian/20260401T083000Z",
                "Snapshot debian-security \
                 https://snapshot.debian.org/archive/debian-security/20260401T083000Z",
            ]
        );
    }

    #[test]
    fn rejects_invalid_mirrors_and_timestamps() {
        let config = MirrorConfig {
            environment: Some("debian.example".into()),
            ..MirrorConfig::default()
        };
        let refused = mirrors(&config).unwrap_err();
        assert!(refused.to_string().contains("IMGBUILD_MIRROR"), "{refused}");
        for bad in [
            "",
            "20260401",
            "20260401t083000Z",
            "2026-04-01T08:30",
            "20260401T08300éZ",
        ] {
            let refused = snapshot_location(&SNAPSHOT_ARCHIVE.parse().unwrap(), Archive::Main, bad);
            assert_eq!(refused, Err(MirrorError::Snapshot(bad.to_owned())));
        }
    }
}
