//! Client certificates that are not in the recipe.

use crate::ComposeNodeError;
use crate::layout::{self, CertificateHolder, IssueContext};
use imgbuild_base::HostName;
use imgbuild_pki::{Issued, KeyLabel};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::PeerFilter;

/// A user's request for a client certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientRequest<'a> {
    pub common_name: &'a str,
    pub organisation: Option<&'a str>,
    /// The `[[pki.authority]]` to sign with, instead of the cluster's CA.
    pub authority: Option<&'a HostName>,
    /// Validity in days. Defaults to that of the recipe's certificates.
    pub days: Option<u32>,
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
        leaf.days = self.days.unwrap_or(default);
        issuing.for_authority(self.authority)?.issue(subject, leaf)
    }
}
