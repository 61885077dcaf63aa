//! The certificates that a member accepts on its peer port. etcd does not check users or roles on
//! that port, and one CA signs both member and client certificates, so the port needs a filter that
//! rejects all clients.

use super::{API_SERVER, ClusterRole, HEALTHCHECK, MemberNode, ROOT, Recipe};
use crate::etcd_options::OptionValue;

/// The etcd option that filters peers by common name. It cannot be combined with [`PEER_HOSTS`].
pub const PEER_NAMES: &str = "peer-cert-allowed-cn";
/// The etcd option that filters peers by SAN.
pub const PEER_HOSTS: &str = "peer-cert-allowed-hostname";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerFilter<'a> {
    /// The built-in filter, used when the recipe does not set one.
    Default,
    /// The built-in filter, used because the recipe's [`PEER_NAMES`] would accept `client`.
    Overridden { client: &'a str },
    /// The recipe's [`PEER_NAMES`].
    CommonNames(&'a [String]),
    /// The recipe's [`PEER_HOSTS`]. Client certificates have no SANs.
    Hosts(&'a [String]),
}

impl PeerFilter<'_> {
    pub const fn is_from_recipe(self) -> bool {
        matches!(self, Self::CommonNames(_) | Self::Hosts(_))
    }
}

impl Recipe {
    pub fn peer_filter<'a>(&'a self, member: MemberNode<'a>) -> PeerFilter<'a> {
        // etcd treats an empty list as no filter.
        let list = |option: &str| match member.tuning.options.get(option) {
            Some(OptionValue::List(list)) if !list.is_empty() => Some(list.as_slice()),
            _ => None,
        };
        if let Some(hosts) = list(PEER_HOSTS) {
            return PeerFilter::Hosts(hosts);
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

    /// Returns the common names of the client certificates that a build issues.
    fn client_names(&self) -> impl Iterator<Item = &str> {
        let on_nodes = self
            .nodes
            .iter()
            .filter(|node| matches!(node.part, ClusterRole::Client { .. }))
            .map(|node| -> &str { node.pki.layout.client_name() });
        self.pki
            .etcd_clients()
            .filter_map(|client| Some(client.common_name.as_ref()?.as_str()))
            .chain(on_nodes)
            .chain([ROOT, API_SERVER, HEALTHCHECK])
    }
}
