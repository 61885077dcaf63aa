//! Rules for etcd upgrades and downgrades (<https://etcd.io/docs/v3.6/upgrades/>,
//! <https://etcd.io/docs/v3.6/downgrades/>).

use crate::api::EndpointStatus;
use crate::drift::running_etcd::find_locked_version;
use crate::survey::Survey;
use imgbuild_base::{Classified, ErrorClass, Failure};
use imgbuild_engine::lock::Lock;
use imgbuild_recipe::resolved::{EtcdSource, Node};
use imgbuild_recipe::values::EtcdVersion;

/// The oldest patch releases that can safely be upgraded to the next minor version. For 3.6, see
/// etcd's issue 19557; for 3.7, its upgrade guide.
const OLDEST_UPGRADABLE: [EtcdVersion; 2] = [
    EtcdVersion {
        major: 3,
        minor: 5,
        patch: 26,
    },
    EtcdVersion {
        major: 3,
        minor: 6,
        patch: 11,
    },
];

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VersionChangeError {
    #[error("etcd {from} cannot be changed to {to} in one step")]
    TooFar {
        from: EtcdVersion,
        to: EtcdVersion,
        next: u16,
    },
    #[error("etcd {from} is too old for the upgrade to {to}")]
    TooOld {
        from: EtcdVersion,
        to: EtcdVersion,
        /// The oldest patch release that supports the upgrade.
        first: EtcdVersion,
    },
    #[error("etcd {to} cannot read the data of {from}")]
    Back { from: EtcdVersion, to: EtcdVersion },
    /// `upgrade` cannot choose the version of Debian's package.
    #[error("Debian's package would take etcd from {from} to {to}, which cannot use its data")]
    Debian { from: EtcdVersion, to: EtcdVersion },
}

impl Classified for VersionChangeError {
    fn class(&self) -> ErrorClass {
        Failure::Recipe.hint(match self {
            Self::TooFar { next, .. } => {
                format!("deploy etcd 3.{next} first: upgrade one minor version at a time")
            }
            Self::TooOld { first, .. } => format!(
                "first run `imgbuild upgrade NAME {first}` (or a later {}.{} release), then repeat this command",
                first.major, first.minor
            ),
            Self::Back { to, .. } => {
                format!("`imgbuild upgrade NAME {to} --downgrade` converts it to the older format")
            }
            Self::Debian { to, .. } => format!(
                "undo the change of `etcd.source`. To make it, first reach etcd {}.{} with `imgbuild \
                 upgrade`, one minor version at a time",
                to.major, to.minor
            ),
        })
    }
}

/// Rejects unsupported transitions from the etcd versions that the members run.
pub fn check_versions(
    nodes: &[&Node],
    lock: &Lock,
    survey: &Survey,
) -> Result<(), VersionChangeError> {
    for node in nodes {
        let name = node.name.as_str();
        match survey.responding().find(|(it, _)| it.name == name) {
            Some((_, status)) => check_node(node, lock, Some(status))?,
            // A member that is down has its data in the cluster's format, or has to catch up with it.
            None => survey.responding().try_for_each(|(_, status)| {
                check_with(node, lock, |to| match check(status, to) {
                    error @ Err(VersionChangeError::Back { .. }) => error,
                    _ => Ok(()),
                })
            })?,
        }
    }
    Ok(())
}

/// Checks that a member with this `status`, if it has one, can change to the lock's version.
pub(super) fn check_node(
    node: &Node,
    lock: &Lock,
    status: Option<&EndpointStatus>,
) -> Result<(), VersionChangeError> {
    check_with(node, lock, |to| status.map_or(Ok(()), |it| check(it, to)))
}

fn check_with(
    node: &Node,
    lock: &Lock,
    check: impl Fn(EtcdVersion) -> Result<(), VersionChangeError>,
) -> Result<(), VersionChangeError> {
    let Some((member, to)) = node.member().zip(find_locked_version(node, lock)) else {
        return Ok(());
    };
    check(to).map_err(|error| match error {
        VersionChangeError::Back { from, .. } | VersionChangeError::TooFar { from, .. }
            if member.etcd.source == EtcdSource::Debian =>
        {
            VersionChangeError::Debian { from, to }
        }
        error => error,
    })
}

/// Checks that a member with this `status` can change to version `to`.
pub(super) fn check(status: &EndpointStatus, to: EtcdVersion) -> Result<(), VersionChangeError> {
    // A version that is not a release is the user's deliberate choice.
    let Ok(from) = status.version.parse::<EtcdVersion>() else {
        return Ok(());
    };
    let stored = status.storage_schema_version().unwrap_or(from);
    let ready = OLDEST_UPGRADABLE
        .into_iter()
        .find(|ready| ready.minor == from.minor);
    if let Some(first) = ready.filter(|first| to.minor == from.minor + 1 && from < *first) {
        return Err(VersionChangeError::TooOld { from, to, first });
    }
    match (from.minor, to.minor) {
        (old, new) if new.abs_diff(old) > 1 => Err(VersionChangeError::TooFar {
            from,
            to,
            next: if new > old { old + 1 } else { old - 1 },
        }),
        (old, new) if new < old && stored.minor > new => Err(VersionChangeError::Back { from, to }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn step(from: &str, stored: Option<&str>, to: &str) -> Result<(), VersionChangeError> {
        let mut status = EndpointStatus::default();
        status.version = from.to_owned();
        status.storage_version = stored.map(str::to_owned);
        check(&status, to.parse().unwrap())
    }

    #[test]
    fn allows_one_minor_version_at_a_time() {
        for (from, to) in [
            ("3.6.1", "3.6.16"),
            ("3.6.16", "3.6.1"),
            ("3.5.26", "3.6.16"),
            ("3.6.16", "3.7.0"),
        ] {
            assert_eq!(step(from, None, to), Ok(()), "{from} {to}");
        }
        assert_matches!(
            step("3.5.30", None, "3.7.0"),
            Err(VersionChangeError::TooFar { next: 6, .. })
        );
        assert_matches!(
            step("3.7.0", Some("3.5.0"), "3.5.30"),
            Err(VersionChangeError::TooFar { next: 6, .. })
        );
        assert_matches!(
            step("3.5.25", None, "3.6.0"),
            Err(VersionChangeError::TooOld { .. })
        );
        assert_matches!(step("3.6.10", None, "3.7.0"),
            Err(VersionChangeError::TooOld { first, .. }) if first.to_string() == "3.6.11");
        assert_eq!(step("3.6.11", None, "3.7.0"), Ok(()));
    }

    /// `downgrade enable` converts the members' data to the older schema.
    #[test]
    fn downgrade_needs_converted_data() {
        assert_matches!(
            step("3.6.16", Some("3.6.0"), "3.5.26"),
            Err(VersionChangeError::Back { .. })
        );
        assert_eq!(step("3.6.16", Some("3.5.0"), "3.5.26"), Ok(()));
    }
}
