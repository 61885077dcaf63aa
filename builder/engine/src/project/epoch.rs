//! The timestamps used in build outputs.

use crate::lock::Lock;
use imgbuild_base::{AnyError, DAY, Epoch, Events, Failure, date};
use imgbuild_cluster::Issuance;
use imgbuild_recipe::Recipe;
use std::error::Error;
use std::time::{SystemTime, UNIX_EPOCH};

/// Maximum difference in days between `SOURCE_DATE_EPOCH` and the lock's time before a warning is
/// shown.
const MAX_SKEW_DAYS: u64 = 30;

/// Returns `SOURCE_DATE_EPOCH` (see reproducible-builds.org). An empty value counts as unset.
///
/// # Errors
/// Fails if the value is not a valid timestamp.
pub fn source_date_epoch() -> Result<Option<Epoch>, AnyError> {
    match std::env::var_os("SOURCE_DATE_EPOCH") {
        Some(text) => parse_epoch(&text.to_string_lossy()),
        None => Ok(None),
    }
}

fn parse_epoch(text: &str) -> Result<Option<Epoch>, AnyError> {
    let text = text.trim();
    if text.is_empty() {
        return Ok(None);
    }
    let seconds: u64 = text.parse().map_err(|_| {
        invalid_epoch_error(format!(
            "SOURCE_DATE_EPOCH is {text:?}: expected seconds since 1970"
        ))
    })?;
    Ok(Some(Epoch::try_from(seconds).map_err(invalid_epoch_error)?))
}

/// Returns the error for an unusable `SOURCE_DATE_EPOCH`.
fn invalid_epoch_error(why: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
    let error = Failure::Other.error(why);
    error.hint("to use the lock's time: unset SOURCE_DATE_EPOCH")
}

/// The timestamps used in a build's outputs. Certificates have a separate one so that they can be
/// renewed without changing anything else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BuildTimes {
    /// Timestamp of disks and their metadata.
    pub now: Epoch,
    /// Timestamp of all files in shared layers, if it differs from the lock's. By default these
    /// files keep the timestamps of their sources, so a new lock does not change layers whose
    /// packages are unchanged.
    pub shared: Option<Epoch>,
    /// Start of the certificates' validity, and timestamp of the files in the layer that contains
    /// them.
    pub certificates: Epoch,
}

impl BuildTimes {
    /// Uses `SOURCE_DATE_EPOCH` if it is set, and the lock's times otherwise.
    ///
    /// # Errors
    /// Fails if `SOURCE_DATE_EPOCH` is invalid.
    pub fn of(lock: &Lock) -> Result<Self, AnyError> {
        Ok(match source_date_epoch()? {
            Some(given) => Self::at(given, lock),
            None => Self {
                certificates: lock.certificates_start(),
                ..Self::at(lock.epoch, lock)
            },
        })
    }

    /// Uses `time` for everything, overriding the lock.
    pub fn at(time: Epoch, lock: &Lock) -> Self {
        Self {
            now: time,
            shared: (time != lock.epoch).then_some(time),
            certificates: time,
        }
    }

    /// Like [`Self::of`], but warns if the time is far from the lock's, and fails if the
    /// certificates would have expired before the lock was created.
    pub fn checked_for_recipe(
        recipe: &Recipe,
        lock: &Lock,
        events: &Events,
    ) -> Result<Self, AnyError> {
        let times = Self::of(lock)?;
        check_against_lock(
            recipe,
            lock.certificates_start(),
            times.certificates,
            events,
        )?;
        Ok(times)
    }

    /// Returns the parameters for issuing certificates at these times.
    pub fn issuance(&self, lock: &Lock) -> Issuance {
        Issuance {
            from: self.certificates,
            keys: lock.keys(),
        }
    }
}

/// Returns this machine's time. It serves for warnings and refusals, and never affects an output.
pub fn system_time() -> Epoch {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    Epoch::try_from(since.map_or(0, |since| since.as_secs())).unwrap_or(Epoch::ZERO)
}

/// Returns `SOURCE_DATE_EPOCH` if it is set, and the system time otherwise.
pub fn now(events: &Events) -> Result<Epoch, AnyError> {
    let clock = SystemTime::now().duration_since(UNIX_EPOCH);
    if let Some(given) = source_date_epoch()? {
        let clock = clock.map_or(0, |since| since.as_secs());
        if let Some(warning) = clock_skew_warning(given, clock) {
            events.warn(warning);
        }
        return Ok(given);
    }
    let now = match clock {
        Ok(since) => Epoch::try_from(since.as_secs()).map_err(|error| error.to_string()),
        Err(_) => Err("this machine's clock is before 1970".to_owned()),
    };
    now.map_err(|wrong| {
        let hint = "set the clock: signatures cannot be checked without it";
        Failure::Other.error(wrong).hint(hint)
    })
}

/// Returns a warning if `SOURCE_DATE_EPOCH` is far from `clock` (in Unix seconds). For use when it
/// serves to check signatures or as a start time.
pub fn clock_skew_warning(given: Epoch, clock: u64) -> Option<String> {
    (given.seconds().abs_diff(clock) > MAX_SKEW_DAYS * DAY).then(|| {
        format!(
            "SOURCE_DATE_EPOCH is {given} ({}), which replaces the current time: signatures and \
             certificates are checked as of then; `unset SOURCE_DATE_EPOCH` to use this machine's clock",
            date(given)
        )
    })
}

fn check_against_lock(
    recipe: &Recipe,
    lock: Epoch,
    given: Epoch,
    events: &Events,
) -> Result<(), AnyError> {
    let days = shortest_validity_days(recipe);
    if given.seconds() + u64::from(days) * DAY < lock.seconds() {
        return Err(invalid_epoch_error(format!(
            "SOURCE_DATE_EPOCH is {given} ({}): certificates valid for {days} days from then had \
             already expired when the lock was created, on {}",
            date(given),
            date(lock)
        )));
    }
    if given.seconds().abs_diff(lock.seconds()) > MAX_SKEW_DAYS * DAY {
        events.warn(format!(
            "SOURCE_DATE_EPOCH is {given} ({}), far from the lock's epoch, {}: certificates become \
             valid then, and the nodes' clocks start no earlier; `unset SOURCE_DATE_EPOCH` to \
             use the lock's",
            date(given),
            date(lock)
        ));
    }
    Ok(())
}

/// Returns the shortest certificate lifetime, in days.
pub(crate) fn shortest_validity_days(recipe: &Recipe) -> u32 {
    let nodes = recipe.nodes.iter().map(|node| node.pki.leaf.days);
    let others = recipe.pki.extra_leaves().map(|leaf| leaf.days);
    nodes
        .chain(others)
        .chain([recipe.pki.leaf.days])
        .min()
        .unwrap_or(recipe.pki.leaf.days)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn recipe() -> Recipe {
        imgbuild_recipe::load(
            "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n[network]\n\
             subnet = \"10.0.0.0/24\"\n[[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n",
            "home.toml",
        )
        .unwrap()
    }

    const LOCK: Epoch = Epoch::from_u32(1_790_000_000);

    #[test]
    fn empty_value_counts_as_unset() {
        assert_matches!(parse_epoch(""), Ok(None));
        assert_matches!(parse_epoch(" "), Ok(None));
        assert_eq!(parse_epoch("7").unwrap(), Some(Epoch::from_u32(7)));
        assert!(parse_epoch("soon").is_err());
    }

    #[test]
    fn rejects_time_long_before_the_lock() {
        let judge = |seconds| {
            check_against_lock(&recipe(), LOCK, Epoch::from_u32(seconds), &Events::none())
        };
        // The value set by a Nix shell.
        let why = judge(315_532_800).unwrap_err().to_string();
        assert!(
            why.contains("1980-01-01") && why.contains("2026-09-21"),
            "{why}"
        );
        assert!(judge(1_789_000_000).is_ok());
        assert!(judge(1_795_000_000).is_ok());
    }

    #[test]
    fn warns_about_time_far_from_the_clock() {
        let clock = LOCK.seconds();
        let message = clock_skew_warning(Epoch::from_u32(315_532_800), clock).unwrap();
        assert!(
            message.contains("1980-01-01") && message.contains("unset"),
            "{message}"
        );
        assert_eq!(clock_skew_warning(LOCK, clock + DAY), None);
    }
}
