//! The parts of a new recipe that describe a running cluster.

use super::text::{DraftText, to_string_array};
use crate::keys::etcd::{self, role, user};
use crate::keys::texts::CertificateName;
use crate::keys::{node, pki};
use crate::resolved::{EtcdAccess, Permission};
use crate::values::{AdvertisedUrl, San, UserFilePath, ValueError};
use imgbuild_base::NodeName;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DraftTakeover {
    /// Such as `3.6`.
    pub series: String,
    pub ca_cert: UserFilePath,
    pub ca_key: Option<UserFilePath>,
    /// `None` if authentication is off.
    pub rights: Option<EtcdAccess>,
    pub members: BTreeMap<NodeName, DraftMember>,
}

/// The names and URLs of a member that a node would not have by default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DraftMember {
    pub extra_sans: Vec<San>,
    pub client_urls: Vec<AdvertisedUrl>,
    pub peer_urls: Vec<AdvertisedUrl>,
}

/// Parses an entry of `extra_sans`.
///
/// # Errors
/// Returns a [`ValueError`] that describes the expected format.
pub fn parse_certificate_name(text: &str) -> Result<San, ValueError> {
    text.parse().map(|CertificateName(name)| name)
}

impl DraftTakeover {
    pub(super) fn write_authority(&self, page: &mut DraftText) {
        page.write_key(&pki::CA_CERT, self.ca_cert.as_str());
        match &self.ca_key {
            Some(key) => page.write_key(&pki::CA_KEY, key.as_str()),
            None => page.write_commented_example(&pki::CA_KEY, Some("ca-key.pem".into())),
        }
    }

    pub(super) fn write_rights(&self, page: &mut DraftText) {
        let Some(rights) = &self.rights else {
            return;
        };
        for role in &rights.roles {
            page.start_section(&role::ROLE, "[[etcd.role]]");
            page.write_key(&role::NAME, role.name.as_str());
            for (key, permission) in [
                (&role::READ, Permission::Read),
                (&role::WRITE, Permission::Write),
                (&role::READ_WRITE, Permission::ReadWrite),
            ] {
                let granted = role.keys.iter().filter(|(_, kind)| **kind == permission);
                let patterns = Vec::from_iter(granted.map(|(pattern, _)| pattern));
                if !patterns.is_empty() {
                    page.write_key(key, to_string_array(&patterns));
                }
            }
        }
        for user in &rights.users {
            page.start_section(&user::USER, "[[etcd.user]]");
            page.write_key(&user::NAME, user.name.as_str());
            page.write_key(&user::ROLES, to_string_array(&user.roles));
        }
    }

    pub(super) fn write_member(&self, page: &mut DraftText, name: &NodeName, address: IpAddr) {
        let Some(member) = self.members.get(name) else {
            return;
        };
        if !member.extra_sans.is_empty() {
            page.write_key(&node::EXTRA_SANS, to_string_array(&member.extra_sans));
        }
        for (urls, advertised, listeners, usual_port) in [
            (
                &member.client_urls,
                &etcd::ADVERTISE_CLIENT,
                &etcd::CLIENT_LISTENERS,
                2379,
            ),
            (
                &member.peer_urls,
                &etcd::ADVERTISE_PEER,
                &etcd::PEER_LISTENERS,
                2380,
            ),
        ] {
            let mut ports = Vec::from_iter(urls.iter().map(AdvertisedUrl::port));
            ports.retain(|port| *port != usual_port);
            ports.sort_unstable();
            ports.dedup();
            let sockets = Vec::from_iter(ports.iter().map(|&port| SocketAddr::new(address, port)));
            if !urls.is_empty() {
                let (key, value) = (advertised.spec.name, to_string_array(urls));
                page.write_line(&format!("etcd.{key} = {value}"));
            }
            if !sockets.is_empty() {
                let (key, value) = (listeners.spec.name, to_string_array(&sockets));
                page.write_line(&format!("etcd.{key} = {value}"));
            }
        }
    }
}
