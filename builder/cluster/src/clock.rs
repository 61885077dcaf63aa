use crate::{ComposeNodeError, LowerLayers};
use imgbuild_base::{Epoch, Kind, Tree, TreePath, date};
use imgbuild_pki::Certificate;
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

/// Checks that the certificates in a node's layer are valid at the clock floor. The recipe's own files
/// are left out: they may have an old root in a bundle, or an example.
///
/// # Errors
/// Returns a [`ClockError`] for the first offending file, in path order.
pub fn check_clock(tree: &Tree, node: &Node) -> Result<(), ClockError> {
    let floor = tree.at(CLOCK_FLOOR).ok_or(ClockError::NoFloor)?.meta.mtime;
    let files = node.system.files.iter().map(|file| file.path.clone());
    let units = node
        .system
        .units
        .iter()
        .filter_map(|unit| Some(unit.file()?.0));
    let owners: Vec<TreePath> = files.chain(units).collect();
    let is_issued = |path: &TreePath| !owners.iter().any(|root| path.is_within(root.as_str()));
    for (path, certificate) in find_certificates_in(tree, is_issued) {
        let validity = certificate.validity();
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
) -> impl Iterator<Item = (&'a TreePath, Certificate)> {
    let mut last = None;
    find_certificates(tree).filter(move |(path, certificate)| {
        // A file has the leaf certificate first, followed by its chain.
        let first = last.replace(*path) != Some(*path);
        first && !authorities.contains(certificate)
    })
}

/// Returns every certificate in the PEM files of `tree`, in path order. A file that only mentions one
/// has none.
pub fn find_certificates(tree: &Tree) -> impl Iterator<Item = (&TreePath, Certificate)> {
    find_certificates_in(tree, |_| true)
}

fn find_certificates_in(
    tree: &Tree,
    is_wanted: impl Fn(&TreePath) -> bool,
) -> impl Iterator<Item = (&TreePath, Certificate)> {
    /// The system's trust store is not the cluster's concern, and contains expired CAs.
    const TRUST_STORE: [&str; 3] = [
        "etc/ssl/certs/ca-certificates.crt",
        "usr/local/share/ca-certificates",
        "usr/share/ca-certificates",
    ];
    tree.iter()
        .filter(|(path, _)| !TRUST_STORE.iter().any(|place| path.is_within(place)))
        .filter(move |(path, _)| is_wanted(path))
        .filter_map(|(path, entry)| {
            let Kind::File(body) = &entry.kind else {
                return None;
            };
            let all = Certificate::parse_all(std::str::from_utf8(body.bytes()).ok()?).ok()?;
            Some(all.into_iter().map(move |certificate| (path, certificate)))
        })
        .flatten()
}
