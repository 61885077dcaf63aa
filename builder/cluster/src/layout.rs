//! A node's certificates and their paths, in the two common layouts.
//!
//! | layout | authority | certificates |
//! |---|---|---|
//! | kubeadm | `etcd-ca` | `etcd/server`, `etcd/peer` (both server and client, the node's names), `etcd/healthcheck-client`, `apiserver-etcd-client` (clients) |
//! | shared | `Kubernetes` | `kubernetes.pem` (server and client, the names of all nodes that share it), the same on all of them |
//!
//! A client-only node has one client certificate: `etcd/healthcheck-client` or, in the shared
//! layout, its own key pair at the same paths. A node without etcd has only the CA certificate.
//!
//! The cluster has one CA, named after its layout, and nodes may use different layouts. The recipe
//! can rename the files and add client certificates. In both layouts, the keys that etcd uses are
//! owned by etcd and the rest by root, all with mode 0600. File names, common names, organisations
//! and usages match kubeadm's, or those of the walkthroughs that use one pair for everything.

use crate::authorities::ServiceAuthorities;
use crate::layer::{LayerTree, Owner, SystemIds, plain_path};
use crate::lower_layers::KeyOwners;
use crate::peer_port::{self, PEER_SAN};
use crate::{ComposeNodeError, Issuance};
use imgbuild_base::{Epoch, HostName, TreePath};
use imgbuild_pki::{
    AltName, Authority, AuthoritySpec, Certificate, CertificateUsage, ClusterSecret, IssueError,
    Issued, KeyLabel, LeafSpec, PrivateText, Validity,
};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{
    API_SERVER, CertificatePlacement, ClusterRole, FilePair, HEALTHCHECK, LeafPki, Node, NodePki,
    PkiClient, PkiLayout, PkiServer, ROOT,
};
use imgbuild_recipe::values::{PkiFileName, San, SubjectName};
use std::net::{IpAddr, Ipv4Addr};

/// Absolute paths of a node's certificates and keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificatePaths {
    /// The CA certificate, trusted for clients and peers.
    pub ca: String,
    /// etcd's server certificate, for clients.
    pub server_cert: String,
    pub server_key: String,
    /// The certificate that etcd presents to other members.
    pub peer_cert: String,
    pub peer_key: String,
    pub client_cert: String,
    pub client_key: String,
}

/// Returns the paths of a node's certificates.
///
/// # Errors
/// Returns [`ComposeNodeError::Path`] if the directory would need quoting.
pub fn certificate_paths(pki: &NodePki) -> Result<CertificatePaths, ComposeNodeError> {
    let dir = plain_path(pki.layout.dir(), "the certificate directory")?;
    let at = |name: &PkiFileName| format!("{dir}/{name}");
    let names = &pki.files;
    Ok(CertificatePaths {
        ca: at(&names.ca),
        server_cert: at(&names.server.cert),
        server_key: at(&names.server.key),
        peer_cert: at(&names.peer.cert),
        peer_key: at(&names.peer.key),
        client_cert: at(&names.healthcheck.cert),
        client_key: at(&names.healthcheck.key),
    })
}

/// Returns the layer paths of the API server's certificate and key, if the layout defines them but
/// this node does not get them. Released versions put them on every node.
pub fn withheld_files(node: &Node) -> Option<[String; 2]> {
    let pki = &node.pki;
    let files = pki.files.apiserver.as_ref()?;
    let is_withheld = !pki.apiserver_client && node.etcd_binaries().is_some();
    is_withheld
        .then(|| [&files.cert, &files.key].map(|name| format!("{}/{name}", pki.layout.dir())))
}

/// Returns the paths of the admin certificate and key on a node. They are needed once etcd has
/// users, because the layout's other clients are not among those users.
pub(crate) fn admin_paths(pki: &NodePki) -> Result<(String, String), ComposeNodeError> {
    let dir = plain_path(pki.layout.dir(), "the certificate directory")?;
    Ok((
        format!("{dir}/{ADMINISTRATOR}.crt"),
        format!("{dir}/{ADMINISTRATOR}.key"),
    ))
}

/// Base name of the admin certificate and key files on nodes.
const ADMINISTRATOR: &str = "root-client";

/// Derives the recipe's CA from the cluster's secret, valid from `epoch`. `generation` starts at 1.
pub(crate) fn derive_authority(
    recipe: &Recipe,
    secret: &ClusterSecret,
    epoch: Epoch,
    generation: u32,
) -> Result<Authority, ComposeNodeError> {
    let derived = recipe.pki.authority.derived();
    let spec = AuthoritySpec {
        label: KeyLabel::new(["ca", "etcd"]),
        common_name: derived.common_name.to_owned(),
        kind: derived.key,
        generation,
        validity: Validity::starting(epoch, derived.days)?,
    };
    Ok(Authority::derive(secret, &spec)?)
}

/// Shared context for issuing a cluster's certificates.
#[derive(Clone, Copy)]
pub(crate) struct IssueContext<'a> {
    pub(crate) authority: &'a Authority,
    /// The trusted CAs, which may or may not include `authority`.
    pub(crate) trusted: &'a [Certificate],
    pub(crate) secret: &'a ClusterSecret,
    pub(crate) issuance: Issuance,
    pub(crate) services: &'a ServiceAuthorities,
    /// The generation of the CAs that sign.
    pub(crate) generation: u32,
    /// The validity in days that ends with the CA's if necessary. Others must fit.
    pub(crate) default_days: Option<u32>,
}

/// The subject of a certificate.
pub(crate) struct CertificateHolder<'a> {
    pub(crate) label: KeyLabel,
    pub(crate) common_name: Option<&'a str>,
    pub(crate) organisation: Option<&'a str>,
    pub(crate) names: Vec<AltName>,
    pub(crate) usage: CertificateUsage,
}

impl<'a> CertificateHolder<'a> {
    /// Creates a client subject without SANs.
    pub(crate) const fn client(label: KeyLabel, common_name: &'a str) -> Self {
        Self {
            label,
            common_name: Some(common_name),
            organisation: None,
            names: Vec::new(),
            usage: CertificateUsage::Client,
        }
    }
}

/// Adds the signer to a label. Otherwise a certificate that moves to another CA would keep its key,
/// with which its old certificate could still be used.
pub(crate) fn label_with_signer(label: KeyLabel, authority: Option<&HostName>) -> KeyLabel {
    match authority {
        Some(name) => label.with("authority").with(name.as_str()),
        None => label,
    }
}

impl IssueContext<'_> {
    /// Returns the context of an additional CA, or this one for `None`.
    pub(crate) fn for_authority(&self, name: Option<&HostName>) -> Result<Self, ComposeNodeError> {
        let Some(name) = name else {
            return Ok(*self);
        };
        let (authority, trusted) = self.services.get(name, self.generation)?;
        Ok(Self {
            authority,
            trusted,
            ..*self
        })
    }

    pub(crate) fn issue(
        &self,
        subject: CertificateHolder<'_>,
        leaf: LeafPki,
    ) -> Result<Issued, ComposeNodeError> {
        let spec = LeafSpec {
            label: subject.label,
            common_name: subject.common_name.map(str::to_owned),
            organisation: subject.organisation.map(str::to_owned),
            names: subject.names,
            usage: subject.usage,
            kind: leaf.key,
            generation: leaf.generation + self.issuance.keys.exchanged,
            validity: self.validity(leaf)?,
        };
        Ok(self.authority.issue(self.secret, &spec)?)
    }

    /// Returns a certificate's validity period.
    pub(crate) fn validity(&self, leaf: LeafPki) -> Result<Validity, ComposeNodeError> {
        let wanted = Validity::starting(self.issuance.from, leaf.days)?;
        let authority = self.authority.certificate().validity();
        let wanted = wanted.not_before_that_of(authority);
        Ok(if Some(leaf.days) == self.default_days {
            wanted.not_after_that_of(authority)
        } else {
            wanted
        })
    }

    /// Issues a client certificate defined in the recipe. It is identical wherever it is installed.
    pub(crate) fn issue_client(&self, client: &PkiClient) -> Result<Issued, ComposeNodeError> {
        let mut label = KeyLabel::new(["client", client.name.as_str()]);
        if let Some(node) = &client.node {
            label = label.with("node").with(node.as_str());
        }
        let authority = client.authority.as_ref();
        let subject = CertificateHolder {
            label: label_with_signer(label, authority),
            common_name: client.common_name.as_ref().map(SubjectName::as_str),
            organisation: client.organisation.as_ref().map(SubjectName::as_str),
            names: Vec::new(),
            usage: CertificateUsage::Client,
        };
        self.for_authority(authority)?.issue(subject, client.leaf)
    }

    /// Issues the certificate of a service on a node. It is not valid for client authentication,
    /// because etcd may trust the same CA.
    pub(crate) fn issue_server(
        &self,
        server: &PkiServer,
        node: &Node,
    ) -> Result<Issued, ComposeNodeError> {
        let common_name = server.common_name.as_ref().map(SubjectName::as_str);
        let further = node.network.addresses.iter().map(|own| San::Ip(own.addr()));
        let mut names = alt_names([node]);
        for san in further.chain(server.sans.iter().cloned()) {
            let name = alt_name(&san);
            if !names.contains(&name) {
                names.push(name);
            }
        }
        let label = KeyLabel::new(["server", server.name.as_str(), node.name.as_str()]);
        let authority = server.authority.as_ref();
        let subject = CertificateHolder {
            label: label_with_signer(label, authority),
            common_name: common_name.or(Some(node.name.as_str())),
            organisation: server.organisation.as_ref().map(SubjectName::as_str),
            names,
            usage: CertificateUsage::Server,
        };
        self.for_authority(authority)?.issue(subject, server.leaf)
    }
}

/// Adds a node's certificates and keys to its layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
    issuing: &IssueContext<'_>,
    owners: KeyOwners<'_>,
) -> Result<(), ComposeNodeError> {
    layer.add_issued(|layer| {
        add_for_etcd(layer, recipe, node, issuing, owners.ids())?;
        add_for_services(layer, recipe, node, issuing, owners)
    })
}

fn add_for_etcd(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
    issuing: &IssueContext<'_>,
    ids: SystemIds,
) -> Result<(), ComposeNodeError> {
    let (dir, files) = (node.pki.layout.dir(), &node.pki.files);
    let ca = format!("{dir}/{}", files.ca);
    layer.add_certificates(&ca, issuing.trusted)?;
    match (&node.pki.layout, &node.part) {
        (_, ClusterRole::None {}) => {}
        (PkiLayout::Kubeadm { .. }, _) => add_kubeadm(layer, node, issuing, ids)?,
        (PkiLayout::Shared { .. }, ClusterRole::Member(_)) => {
            let sharing = recipe.members().map(|member| member.node);
            let subject = CertificateHolder {
                label: KeyLabel::new(["shared", "kubernetes"]),
                common_name: Some("kubernetes"),
                organisation: Some("Kubernetes"),
                names: alt_names(sharing.filter(|node| uses_shared_certificate(node))),
                usage: CertificateUsage::ServerAndClient,
            };
            let issued = issuing.issue(subject, recipe.pki.leaf)?;
            add_key_pair(layer, dir, &files.server, ids.etcd, &issued)?;
        }
        (PkiLayout::Shared { .. }, ClusterRole::Client { .. }) => {
            let label = KeyLabel::new(["shared", "client", node.name.as_str()]);
            let subject = CertificateHolder::client(label, node.pki.layout.client_name());
            let issued = issuing.issue(subject, node.pki.leaf)?;
            add_key_pair(layer, dir, &files.server, Owner::ROOT, &issued)?;
        }
    }
    if recipe.rights.is_some() && node.member().is_some() {
        let label = KeyLabel::new(["node-administrator", node.name.as_str()]);
        let issued = issuing.issue(CertificateHolder::client(label, ROOT), node.pki.leaf)?;
        layer.add_text(&format!("{dir}/{ADMINISTRATOR}.crt"), issued.pem())?;
        layer.add_private_key(
            &format!("{dir}/{ADMINISTRATOR}.key"),
            Owner::ROOT,
            &issued.key,
        )?;
    }
    Ok(())
}

/// Adds the files of `[[pki.authority]]`, `[[pki.client]]` and `[[pki.server]]`.
fn add_for_services(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
    issuing: &IssueContext<'_>,
    owners: KeyOwners<'_>,
) -> Result<(), ComposeNodeError> {
    for authority in &recipe.pki.authorities {
        let trusted = issuing.for_authority(Some(&authority.name))?.trusted;
        layer.add_certificates(&authority.bundle_path(), trusted)?;
    }
    let mut add = |kind: &str,
                   name: &HostName,
                   place: &CertificatePlacement,
                   pem: String,
                   key: &PrivateText| {
        let owner = owners.resolve(place.owner.as_str());
        let owner = owner.map_err(|error| error.in_section(format!("[[pki.{kind}]] {name}")))?;
        let at = format!("{}/{name}", place.dir);
        layer.add_text(&format!("{at}.crt"), pem)?;
        let (path, mode) = (format!("{at}.key"), place.mode.bits());
        layer.add_file(&path, mode, owner, key.expose().to_owned())
    };
    for (client, place) in recipe.pki.clients_of(&node.name) {
        let issued = issuing.issue_client(client)?;
        add("client", &client.name, place, issued.pem(), &issued.key)?;
    }
    for server in recipe.pki.servers_of(&node.name) {
        let issued = issuing.issue_server(server, node)?;
        add(
            "server",
            &server.name,
            &server.place,
            issued.pem(),
            &issued.key,
        )?;
    }
    for declared in recipe.pki.authorities_of(&node.name) {
        let authority = issuing.for_authority(Some(&declared.name))?.authority;
        let pem = authority.certificate().pem().to_owned();
        let key = authority.expose_key().map_err(IssueError::from)?;
        add("authority", &declared.name, &declared.place, pem, &key)?;
    }
    Ok(())
}

fn add_key_pair(
    layer: &mut LayerTree,
    dir: &TreePath,
    names: &FilePair,
    owner: Owner,
    issued: &Issued,
) -> Result<(), ComposeNodeError> {
    layer.add_text(&format!("{dir}/{}", names.cert), issued.pem())?;
    layer.add_private_key(&format!("{dir}/{}", names.key), owner, &issued.key)
}

fn uses_shared_certificate(node: &Node) -> bool {
    matches!(node.pki.layout, PkiLayout::Shared { .. })
}

fn add_kubeadm(
    layer: &mut LayerTree,
    node: &Node,
    issuing: &IssueContext<'_>,
    ids: SystemIds,
) -> Result<(), ComposeNodeError> {
    let name = node.name.as_str();
    let names = || alt_names([node]);
    let both = CertificateUsage::ServerAndClient;
    let files = &node.pki.files;
    let client = CertificateUsage::Client;
    // The label is kubeadm's file name, even if the recipe renames the file.
    let mut pairs = Vec::new();
    if let Some(member) = node.member() {
        let mut served = names();
        if !peer_port::clients_need_san(member) {
            served.retain(|name| *name != AltName::Ip(PEER_SAN));
        }
        pairs.push(("etcd/server", name, served, both, ids.etcd, &files.server));
        pairs.push(("etcd/peer", name, names(), both, ids.etcd, &files.peer));
    }
    pairs.push((
        "etcd/healthcheck-client",
        HEALTHCHECK,
        Vec::new(),
        client,
        Owner::ROOT,
        &files.healthcheck,
    ));
    if let Some(files) = node.pki.apiserver_files() {
        let label = "apiserver-etcd-client";
        pairs.push((label, API_SERVER, Vec::new(), client, Owner::ROOT, files));
    }
    for (label, common_name, names, usage, owner, files) in pairs {
        let subject = CertificateHolder {
            label: KeyLabel::new(["kubeadm", label, name]),
            common_name: Some(common_name),
            organisation: None,
            names,
            usage,
        };
        let issued = issuing.issue(subject, node.pki.leaf)?;
        add_key_pair(layer, node.pki.layout.dir(), files, owner, &issued)?;
    }
    Ok(())
}

fn alt_name(san: &San) -> AltName {
    match san {
        San::Dns(name) => AltName::Dns(name.clone()),
        San::Ip(address) => AltName::Ip(*address),
    }
}

/// Returns the SANs of a server certificate for `nodes`: their names, localhost, their addresses,
/// the loopback addresses and any extras from the recipe. Names come before addresses, and
/// duplicates are removed.
fn alt_names<'a>(nodes: impl IntoIterator<Item = &'a Node> + Clone) -> Vec<AltName> {
    let dns = |name: &str| AltName::Dns(name.to_owned());
    let mut wanted: Vec<AltName> = nodes
        .clone()
        .into_iter()
        .flat_map(Node::names)
        .map(|name| dns(name.as_str()))
        .collect();
    wanted.push(dns("localhost"));
    wanted.extend(
        nodes
            .clone()
            .into_iter()
            .map(|node| AltName::Ip(node.address)),
    );
    wanted.push(AltName::Ip(IpAddr::V4(Ipv4Addr::LOCALHOST)));
    wanted.push(AltName::Ip(PEER_SAN));
    for san in nodes.into_iter().flat_map(|node| &node.extra_sans) {
        wanted.push(alt_name(san));
    }
    wanted.sort_by_key(|name| matches!(name, AltName::Ip(_)));
    let mut names = Vec::new();
    for name in wanted {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}
