//! Client certificates that are not in the recipe.

use crate::ComposeNodeError;
use crate::layout::{self, CertificateHolder, IssueContext};
use imgbuild_base::{Epoch, HostName};
use imgbuild_pki::{Issued, KeyLabel};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::PeerFilter;

const DAY: u32 = 24 * 60 * 60;

/// A user's request for a client certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientRequest<'a> {
    pub common_name: &'a str,
    pub organisation: Option<&'a str>,
    /// The `[[pki.authority]]` to sign with, instead of the cluster's CA.
    pub authority: Option<&'a HostName>,
    /// Validity in days from `now`. By default, it ends with that of the recipe's certificates.
    pub days: Option<u32>,
    pub now: Epoch,
}

impl ClientRequest<'_> {
    pub(crate) fn issue(
        &self,
        recipe: &Recipe,
        issuing: &IssueContext<'_>,
    ) -> Result<Issued, ComposeNodeError> {
        for member in recipe.members() {
            if let PeerFilter::CommonNames(names) = recipe.peer_filter(member)
                && self.authority.is_none()
                && names.iter().any(|name| name == self.common_name)
            {
                return Err(ComposeNodeError::ClientAsPeer(self.common_name.into()));
            }
        }
        let label = KeyLabel::new(["issued-client", self.common_name]);
        let label = layout::label_with_signer(label, self.authority);
        let subject = CertificateHolder {
            organisation: self.organisation,
            ..CertificateHolder::client(label, self.common_name)
        };
        let mut leaf = recipe.pki.leaf;
        let signer = self
            .authority
            .and_then(|name| recipe.pki.service_authority(name));
        let default = signer.map_or(leaf.days, |signer| signer.leaf.days.min(leaf.days));
        let mut issuing = issuing.for_authority(self.authority)?;
        leaf.days = default;
        if let Some(days) = self.days {
            // Only the end follows the clock, so that a node whose clock is behind accepts it too.
            let from = issuing.issuance.from.seconds_u32();
            let elapsed = self.now.seconds_u32().saturating_sub(from);
            issuing.issuance.from = Epoch::from_u32(from + elapsed % DAY);
            leaf.days = days + elapsed / DAY;
        }
        issuing.issue(subject, leaf)
    }
}
