//! Describes a running cluster in the terms of a recipe.

use super::obstacles::{OLDEST_MEMBER, check_support};
use crate::advice::Advice;
use crate::api::{Endpoint, EtcdClient, Member};
use crate::etcd_users::existing;
use crate::node::query_each;
use imgbuild_base::{AnyError, EtcdVersion, Failure, NodeName, Untrusted};
use imgbuild_cluster::config::{CLIENT_PORT, PEER_PORT};
use imgbuild_pki::AltName;
use imgbuild_recipe::draft::{DraftMember, DraftNode, parse_certificate_name};
use imgbuild_recipe::resolved::EtcdAccess;
use imgbuild_recipe::values::{AdvertisedUrl, San};
use std::collections::BTreeMap;
use std::net::IpAddr;

#[derive(Clone, Debug, Default)]
pub struct ClusterDescription {
    /// etcd's minor version, such as `3.6`.
    pub series: String,
    pub nodes: Vec<DraftNode>,
    pub members: BTreeMap<NodeName, DraftMember>,
    /// `None` if authentication is off, or the users cannot be read.
    pub rights: Option<EtcdAccess>,
    /// A reason why the members cannot be moved one at a time.
    pub obstacle: Option<Advice>,
    /// The facts that the recipe lacks, as sentences with untrusted text.
    pub gaps: Vec<String>,
}

/// A member, with its answers if it has responded.
struct FoundMember<'a> {
    listed: &'a Member,
    version: Option<String>,
    names: Vec<AltName>,
}

/// Only reads, and sends nothing that an older etcd does not know.
pub fn describe_cluster(
    client: &EtcdClient,
    at: &Endpoint,
) -> Result<ClusterDescription, AnyError> {
    let (status, _) = client.status(at)?;
    let mut listed = client.members(at)?;
    listed.sort_by(|one, other| one.name.cmp(&other.name));
    let endpoint_of = |member: &Member| {
        let own = (member.id == status.id()).then(|| at.clone());
        own.or_else(|| parse_urls(&member.client_urls).find(|url| find_address(url).is_some()))
    };
    let found = query_each(&listed, |member| {
        query_member(client, member, endpoint_of(member))
    });
    let versions = found
        .iter()
        .filter_map(|member| member.version.as_ref()?.parse().ok());
    let version: EtcdVersion = versions.min().unwrap_or(OLDEST_MEMBER).max(OLDEST_MEMBER);
    let mut description = ClusterDescription {
        series: format!("{}.{}", version.major, version.minor),
        obstacle: found.iter().find_map(|member| {
            check_support(member.listed, member.version.as_deref().unwrap_or_default())
        }),
        ..ClusterDescription::default()
    };
    for member in &listed {
        description.add_node(member, endpoint_of(member))?;
    }
    for (node, member) in description.nodes.clone().iter().zip(&found) {
        description.add_names(node, member);
    }
    description.add_rights(client, at);
    Ok(description)
}

fn query_member<'a>(
    client: &EtcdClient,
    listed: &'a Member,
    at: Option<Endpoint>,
) -> FoundMember<'a> {
    let answer = at.and_then(|at| {
        Some((
            client.status(&at).ok()?.0,
            client.read_certificate(&at).ok()?,
        ))
    });
    let (status, certificate) = answer.unzip();
    FoundMember {
        listed,
        version: status.map(|status| status.version),
        names: certificate
            .flatten()
            .map_or_default(|certificate| certificate.alt_names()),
    }
}

fn parse_urls(urls: &[String]) -> impl Iterator<Item = Endpoint> {
    urls.iter().filter_map(|url| url.parse().ok())
}

/// Returns the address at which other machines reach a URL.
fn find_address(url: &Endpoint) -> Option<IpAddr> {
    let mut addresses = url.resolve().ok()?.into_iter().map(|socket| socket.ip());
    addresses.find(|address| !address.is_loopback() && !address.is_unspecified())
}

/// Returns the nearest name that a node can have.
fn to_node_name(name: &str) -> Option<NodeName> {
    let label = name.to_ascii_lowercase();
    let label = label.replace(|char: char| !char.is_ascii_alphanumeric(), "-");
    label.trim_matches('-').parse().ok()
}

impl ClusterDescription {
    fn add_node(&mut self, member: &Member, endpoint: Option<Endpoint>) -> Result<(), AnyError> {
        let refuse = |problem: &str| {
            let (id, name) = (member.id, Untrusted(&member.name));
            let error = Failure::Cluster.error(format!("the member {id} (\"{name}\") {problem}"));
            error.hint("remove it with `etcdctl member remove` if it is not in use, or else write the recipe with --node")
        };
        let name = to_node_name(&member.name)
            .filter(|name| self.nodes.iter().all(|node| node.name != *name))
            .ok_or_else(|| refuse("has no name from which a unique host name can be made"))?;
        let urls = parse_urls(&member.peer_urls).chain(parse_urls(&member.client_urls));
        let address = (urls.chain(endpoint).find_map(|url| find_address(&url)))
            .ok_or_else(|| refuse("has no URL with an address that other machines can reach"))?;
        if name.as_str() != member.name {
            self.gaps.push(format!(
                "{} is called {name}, because a node's name is a host name",
                member.name
            ));
        }
        self.nodes.push(DraftNode::new(name, address));
        Ok(())
    }

    fn add_names(&mut self, node: &DraftNode, member: &FoundMember<'_>) {
        let mut draft = DraftMember {
            client_urls: self.convert_urls(node, &member.listed.client_urls, CLIENT_PORT),
            peer_urls: self.convert_urls(node, &member.listed.peer_urls, PEER_PORT),
            extra_sans: Vec::new(),
        };
        if member.version.is_none() {
            self.gaps.push(format!(
                "{} did not respond: add the names in its certificate to its `extra_sans`",
                node.name
            ));
        }
        for name in &member.names {
            let text = match name {
                AltName::Dns(name) => name.clone(),
                AltName::Ip(address) => address.to_string(),
            };
            match parse_certificate_name(&text) {
                Ok(san) if self.is_default(&san) || draft.extra_sans.contains(&san) => {}
                Ok(san) => draft.extra_sans.push(san),
                Err(_) => self.gaps.push(format!(
                    "the certificate of {} cannot have the name {text}",
                    node.name
                )),
            }
        }
        self.members.insert(node.name.clone(), draft);
    }

    /// Whether a node has this name in any case. A certificate that all members share has those of the others, too.
    fn is_default(&self, san: &San) -> bool {
        let mut nodes = self.nodes.iter();
        match san {
            San::Ip(ip) => ip.is_loopback() || nodes.any(|node| node.address == *ip),
            San::Dns(name) => name == "localhost" || nodes.any(|node| node.name.as_str() == name),
        }
    }

    /// Returns nothing if the default does.
    fn convert_urls(&mut self, node: &DraftNode, urls: &[String], port: u16) -> Vec<AdvertisedUrl> {
        let mut converted = Vec::new();
        for text in urls {
            let url = text.parse::<AdvertisedUrl>().ok();
            match url.as_ref().map(AdvertisedUrl::host) {
                Some(San::Ip(ip)) if ip.is_loopback() => continue,
                Some(San::Dns(name)) if name == "localhost" => continue,
                Some(San::Ip(ip)) if *ip != node.address => self.gaps.push(format!(
                    "{} also serves at {text}: give the node that address, and a listener",
                    node.name
                )),
                Some(_) => {}
                None => self.gaps.push(format!(
                    "{} will not serve at {text}, but only with TLS",
                    node.name
                )),
            }
            converted.extend(url);
        }
        let is_default = matches!(&converted[..], [url] if (url.host(), url.port()) == (&San::Ip(node.address), port));
        if is_default { Vec::new() } else { converted }
    }

    fn add_rights(&mut self, client: &EtcdClient, at: &Endpoint) {
        let read = |is_enabled: bool| is_enabled.then(|| client.read_auth_state(at)).transpose();
        match client.is_auth_enabled(at).and_then(read) {
            Ok(None) => {}
            Ok(Some(state)) => {
                let rights = existing::convert(&state);
                let losses = existing::list_losses(&state, &rights).into_iter();
                self.gaps.extend(losses.map(|loss| {
                    format!("a recipe cannot express {loss}: the deploy after the move would remove it")
                }));
                self.gaps.push("passwords cannot be read. They stay in etcd's data, and keep working".to_owned());
                self.rights = Some(rights);
            }
            Err(error) => self.gaps.push(format!(
                "etcd's users were not read: {}. That needs a quorum, and a certificate with the role root",
                error.reason()
            )),
        }
    }
}
