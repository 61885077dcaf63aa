//! Keeps certificates away from nodes if they have expired, or are not valid yet.
//!
//! A lock builds the same bytes at any time, so its certificates eventually come out expired. If a clock
//! that was ahead has written it, they are from the future. Every request is checked here, and only
//! commands that ask for it go on with such certificates.

use crate::lock::first_valid_time;
use crate::project::Project;
use crate::project::epoch::shortest_validity_days;
use crate::project::upkeep::MaintenanceHints;
use imgbuild_base::{AnyError, DAY, Epoch, Failure, counted, date};
use imgbuild_pki::Validity;
use imgbuild_recipe::Recipe;

/// Warn about certificates that expire within this many days.
const WARNING_DAYS: u64 = 30;

/// How a request treats certificates that have expired, or are not valid yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ExpiryPolicy {
    #[default]
    Refuse,
    /// Refuse, and name the command's `--allow-expired`.
    RefuseUnlessAllowed,
    /// For commands that put no certificates on nodes, and after `--allow-expired`.
    Warn,
}

/// The validity of a lock's certificates.
#[derive(Clone, Debug)]
pub struct CertificateExpiry {
    /// When the certificates become valid.
    start: Epoch,
    /// When the first certificate expires.
    pub first: Epoch,
    /// When the first one expires that nodes hold, or that imgbuild needs to reach them.
    on_nodes: Epoch,
    /// The validity of the CA, if the user brings it. No renewal leads outside of that.
    own_authority: Option<Validity>,
    pub upkeep: MaintenanceHints,
}

impl CertificateExpiry {
    /// `from` is the time at which the certificates are issued.
    pub(crate) fn new(project: &Project, from: Epoch, own_authority: Option<Validity>) -> Self {
        let start = first_valid_time(from);
        let end = |days: u32| {
            let end = Epoch::try_from(from.seconds() + u64::from(days) * DAY);
            let end = end.unwrap_or(Epoch::from_u32(u32::MAX));
            own_authority.map_or(end, |authority| end.min(authority.not_after()))
        };
        Self {
            start: own_authority.map_or(start, |authority| start.max(authority.not_before())),
            first: end(shortest_validity_days(&project.recipe)),
            on_nodes: end(shortest_node_validity(&project.recipe)),
            own_authority,
            upkeep: MaintenanceHints::of(project),
        }
    }

    /// Whether the certificates that nodes hold are valid at `now`.
    pub fn is_valid_on_nodes(&self, now: Epoch) -> bool {
        (self.start..self.on_nodes).contains(&now)
    }

    /// Returns `expired on DATE` or `are not valid before DATE`, if that applies to any certificate.
    pub fn describe_invalid(&self, now: Epoch) -> Option<String> {
        self.describe_outside(now, self.first)
    }

    fn describe_outside(&self, now: Epoch, end: Epoch) -> Option<String> {
        if now < self.start {
            Some(format!("are not valid before {}", date(self.start)))
        } else {
            (end <= now).then(|| format!("expired on {}", date(end)))
        }
    }

    /// Returns a warning if a certificate is not valid at `now`, or is about to expire.
    ///
    /// # Errors
    /// Fails if nodes would get a certificate that is not valid, and `policy` refuses that.
    pub(crate) fn check(
        &self,
        now: Epoch,
        policy: ExpiryPolicy,
    ) -> Result<Option<String>, AnyError> {
        if let Some(fault) = self.describe_outside(now, self.on_nodes)
            && policy != ExpiryPolicy::Warn
        {
            let error = Failure::Lock.error(format!(
                "the lock's certificates {fault}, by this machine's clock"
            ));
            let mut hint = self.remedy(now);
            if self.upkeep.builtin.is_none() {
                hint.push_str(". If they were renewed in a different checkout, use its lock");
            }
            if policy == ExpiryPolicy::RefuseUnlessAllowed {
                hint.push_str(". To use them anyway, pass --allow-expired");
            }
            return Err(error.hint(hint));
        }
        let left = self.first.seconds().saturating_sub(now.seconds());
        let what = match self.describe_invalid(now) {
            Some(fault) => fault,
            None if left <= WARNING_DAYS * DAY => {
                let days = counted(left / DAY, "day");
                format!("expire on {}, in {days}", date(self.first))
            }
            None => return Ok(None),
        };
        Ok(Some(format!(
            "certificates in these images {what}, by this machine's clock: {}",
            self.remedy(now)
        )))
    }

    /// Returns the instruction that renews the certificates.
    pub fn remedy(&self, now: Epoch) -> String {
        let mut remedy = self.upkeep.renew_hint();
        let is_limit = |ca: Validity| now < ca.not_before() || ca.not_after() == self.first;
        if self.own_authority.is_some_and(is_limit) {
            remedy.insert_str(0, "renew your own CA, which limits them, and ");
        }
        if now < self.start {
            remedy.insert_str(0, "if this clock is right, ");
        }
        remedy
    }
}

/// Returns the shortest lifetime in days, without clients that only the admin bundle has.
fn shortest_node_validity(recipe: &Recipe) -> u32 {
    let leaves = recipe.nodes.iter().flat_map(|node| {
        let services = recipe.pki.pairs_of(&node.name).map(|pair| pair.leaf);
        services.chain([node.pki.leaf])
    });
    leaves.fold(recipe.pki.leaf.days, |days, leaf| days.min(leaf.days))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: u32) -> Epoch {
        Epoch::from_u32(1_790_000_000 + number * 86_400)
    }

    fn expiry(pki: &str, own_authority: Option<Validity>) -> CertificateExpiry {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("home.toml");
        let text = format!(
            "cluster.name = 'home'\nimage.board = 'vm'\nnetwork.subnet = '10.0.0.0/24'\n\
             node = [{{ name = 'a', address = '10.0.0.10' }}]\n[pki]\n{pki}"
        );
        fs_err::write(&path, text).unwrap();
        let project = Project::find(path.to_str().unwrap()).unwrap();
        CertificateExpiry::new(&project, day(0), own_authority)
    }

    #[test]
    fn warns_for_30_days_and_then_refuses() {
        let expiry = expiry("leaf_days = 365", None);
        let check = |number| expiry.check(day(number), ExpiryPolicy::Refuse);
        assert_eq!(check(334).unwrap(), None);
        let soon = check(336).unwrap().unwrap();
        assert!(soon.contains("2027-09-21, in 29 days"), "{soon}");
        assert!(check(365).is_err());
        let late = expiry.check(day(366), ExpiryPolicy::Warn).unwrap().unwrap();
        assert!(late.contains("expired on 2027-09-21"), "{late}");
    }

    #[test]
    fn expired_client_is_refused_only_if_a_node_holds_it() {
        let client = "[[pki.client]]\nname = 'guest'\ndays = 1\n";
        let check = |pki: &str| expiry(pki, None).check(day(2), ExpiryPolicy::Refuse);
        assert!(check(client).unwrap().unwrap().contains("expired on"));
        assert!(check(&format!("{client}dir = '/etc/guest'")).is_err());
    }

    #[test]
    fn own_ca_limits_the_certificates_and_their_renewal() {
        let expiry = expiry("", Validity::starting(day(0), 100).ok());
        assert!(expiry.check(day(101), ExpiryPolicy::Refuse).is_err());
        assert!(expiry.remedy(day(101)).starts_with("renew your own CA"));
    }

    #[test]
    fn certificates_are_not_valid_before_their_own_ca() {
        let expiry = expiry("", Validity::starting(day(10), 7300).ok());
        assert!(expiry.check(day(8), ExpiryPolicy::Refuse).is_err());
        assert!(expiry.remedy(day(8)).contains("renew your own CA"));
        assert_eq!(expiry.check(day(9), ExpiryPolicy::Refuse).unwrap(), None);
    }
}
