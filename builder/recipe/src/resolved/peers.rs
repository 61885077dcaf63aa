//! The certificates that a member accepts on its peer port. etcd checks no user or role there, and one CA signs for
//! members and clients, so the port needs a filter that no client passes.

use super::{API_SERVER, ClusterRole, HEALTHCHECK, MemberNode, ROOT, Recipe};
use crate::etcd_options::OptionValue;

/// etcd's filter by common name. It cannot be combined with [`PEER_HOSTS`].
pub const PEER_NAMES: &str = "peer-cert-allowed-cn";
/// etcd's filter by SAN.
pub const PEER_HOSTS: &str = "peer-cert-allowed-hostname";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerFilter<'a> {
    /// imgbuild's own, because the recipe sets none.
    Default,
    /// imgbuild's own, because the recipe's [`PEER_NAMES`] would accept this client.
    Overridden { client: &'a str },
    /// The recipe's [`PEER_NAMES`].
    CommonNames(&'a [String]),
    /// The recipe's [`PEER_HOSTS`]. Client certificates have no SANs.
    Hosts,
}

impl PeerFilter<'_> {
    pub const fn is_from_recipe(self) -> bool {
        matches!(self, Self::CommonNames(_) | Self::Hosts)
    }
}

impl Recipe {
    pub fn peer_filter<'a>(&'a self, member: MemberNode<'a>) -> PeerFilter<'a> {
        // To etcd, an empty list means no filter.
        let list = |option: &str| match member.tuning.options.get(option) {
            Some(OptionValue::List(list)) if !list.is_empty() => Some(list.as_slice()),
            _ => None,
        };
        if list(PEER_HOSTS).is_some() {
            return PeerFilter::Hosts;
        }
        let Some(names) = list(PEER_NAMES) else {
            return PeerFilter::Default;
        };
        self.client_names()
            .find(|client| names.iter().any(|name| name == client))
            .map_or(PeerFilter::CommonNames(names), |client| {
                PeerFilter::Overridden { client }
            })
    }

    /// The common names of the client certificates that a build issues.
    fn client_names(&self) -> impl Iterator<Item = &str> {
        let on_nodes = self
            .nodes
            .iter()
            .filter(|node| matches!(node.part, ClusterRole::Client { .. }))
            .map(|node| -> &str { node.pki.layout.client_name() });
        let listed = self.pki.clients.iter();
        listed
            .map(|client| client.common_name.as_str())
            .chain(on_nodes)
            .chain([ROOT, API_SERVER, HEALTHCHECK])
    }
}
