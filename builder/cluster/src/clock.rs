use crate::{ComposeNodeError, LowerLayers};
use imgbuild_base::{Epoch, Kind, Tree, TreePath, date};
use imgbuild_pki::{Certificate, CertificateError};
use imgbuild_recipe::resolved::Node;

/// systemd never starts the clock earlier than this file's mtime (systemd(1), "clock-epoch").
pub const CLOCK_FLOOR: &str = "usr/lib/clock-epoch";

/// A reason why a node could boot with certificates that are not valid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClockError {
    /// The clock floor is missing, so a machine without a clock boots years in the past.
    #[error(
        "/{CLOCK_FLOOR} is missing: a machine without a real-time clock would start before its certificates are valid"
    )]
    NoFloor,
    #[error(
        "/{path} is valid from {}, but a machine without a real-time clock starts on {}: every TLS \
         handshake would fail",
        date(*not_before), date(*floor)
    )]
    NotYetValid {
        path: TreePath,
        /// Start of the certificate's validity.
        not_before: Epoch,
        /// The machine's time at boot.
        floor: Epoch,
    },
    #[error(
        "/{path} expires on {}, before the machine's clock starts on {}",
        date(*not_after), date(*floor)
    )]
    Expired {
        path: TreePath,
        not_after: Epoch,
        /// The machine's time at boot.
        floor: Epoch,
    },
    #[error("/{0}: {1}")]
    Certificate(TreePath, CertificateError),
}

/// tzdata's time zone directory.
const ZONES: &str = "usr/share/zoneinfo";

/// Checks that the node's configured time zone exists.
pub(crate) fn check_zone(node: &Node, below: &LowerLayers) -> Result<(), ComposeNodeError> {
    let Some(zone) = &node.system.base.timezone else {
        return Ok(());
    };
    if below
        .kind(&TreePath::new(&format!("{ZONES}/{zone}"))?)
        .is_some()
    {
        return Ok(());
    }
    let places = below.list_directory(&TreePath::new(&format!("{ZONES}/{}", zone.area()))?);
    let near = zone.closest_location(places.iter().map(String::as_str));
    Err(ComposeNodeError::NoTimeZone {
        zone: zone.clone(),
        near: near.map(str::to_owned),
    })
}

/// Checks that every certificate in a node's layer is valid at the clock floor.
///
/// # Errors
/// Returns a [`ClockError`] for the first offending file, in path order.
pub fn check_clock(tree: &Tree) -> Result<(), ClockError> {
    let floor = tree.at(CLOCK_FLOOR).ok_or(ClockError::NoFloor)?.meta.mtime;
    for (path, certificate) in find_certificates(tree) {
        let validity = certificate
            .map_err(|error| ClockError::Certificate(path.clone(), error))?
            .validity();
        let path = path.clone();
        if validity.not_before() > floor {
            return Err(ClockError::NotYetValid {
                path,
                not_before: validity.not_before(),
                floor,
            });
        }
        if validity.not_after() < floor {
            return Err(ClockError::Expired {
                path,
                not_after: validity.not_after(),
                floor,
            });
        }
    }
    Ok(())
}

/// Returns the server and client certificates in `tree` in path order, excluding `authorities`.
pub fn leaf_certificates<'a>(
    tree: &'a Tree,
    authorities: &'a [Certificate],
) -> impl Iterator<Item = (&'a TreePath, Result<Certificate, CertificateError>)> {
    let above = |certificate: &Certificate| authorities.contains(certificate);
    let mut last = None;
    find_certificates(tree).filter(move |(path, certificate)| {
        // A file has the leaf certificate first, followed by its chain.
        let first = last.replace(*path) != Some(*path);
        first && !certificate.as_ref().is_ok_and(&above)
    })
}

/// Returns every certificate in the PEM files of `tree`, in path order.
pub fn find_certificates(
    tree: &Tree,
) -> impl Iterator<Item = (&TreePath, Result<Certificate, CertificateError>)> {
    /// The system's trust store is not the cluster's concern, and contains expired CAs.
    const TRUST_STORE: [&str; 3] = [
        "etc/ssl/certs/ca-certificates.crt",
        "usr/local/share/ca-certificates",
        "usr/share/ca-certificates",
    ];
    tree.iter()
        .filter(|(path, _)| !TRUST_STORE.iter().any(|place| path.is_within(place)))
        .filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) => {
                let text = std::str::from_utf8(body.bytes()).ok()?;
                text.contains("-----BEGIN CERTIFICATE-----").then(|| {
                    match Certificate::parse_all(text) {
                        Ok(all) => all.into_iter().map(|one| (path, Ok(one))).collect(),
                        Err(error) => vec![(path, Err(error))],
                    }
                })
            }
            _ => None,
        })
        .flatten()
}
