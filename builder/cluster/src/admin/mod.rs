//! The admin bundle, which gives immediate access to a new cluster. It contains the CA certificate,
//! a client certificate, variables for etcdctl, the nodes' ssh host keys, an Ansible inventory, and
//! configuration for Prometheus and kubeadm. Without etcd, it contains the files that clients of
//! the nodes' own services need. Templates are in `overlays/node/admin`.

mod copies;
mod kubeadm;

pub use copies::{ClientCopies, list_copies};

use crate::config;
use crate::contents::ContentResolver;
use crate::layer::{LayerTree, Owner};
use crate::layout::{CertificateHolder, IssueContext};
use crate::template::{Template, overlay};
use crate::{ComposeNodeError, Quorum, access, budget};
use imgbuild_pki::{Issued, KeyLabel};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ClientAccess, ClusterRole, MemberNode, Node, PkiClient, ROOT};
use minijinja::{Value, context};
use std::net::SocketAddr;

const ENV: Template = overlay!("node/admin/env");
const PROMETHEUS: Template = overlay!("node/admin/prometheus/prometheus.yml");
const ALERTS: Template = overlay!("node/admin/prometheus/alerts.yml");
const INVENTORY: Template = overlay!("node/admin/inventory.yml");
const README: Template = overlay!("node/admin/README.md");
/// The README for a recipe without etcd.
const NODES: Template = overlay!("node/admin/nodes.md");

/// Common name of the bundle's certificate: the superuser once etcd's authentication is enabled.
pub const USER: &str = ROOT;

/// Common name of a certificate that has no user in etcd, and so can read only metrics and health.
const METRICS_USER: &str = "imgbuild:metrics";

/// Issues the bundle's admin certificate.
pub(crate) fn issue_admin_certificate(
    recipe: &Recipe,
    issuing: &IssueContext<'_>,
) -> Result<Issued, ComposeNodeError> {
    let label = KeyLabel::new(["admin", USER]);
    issuing.issue(CertificateHolder::client(label, USER), recipe.pki.leaf)
}

/// Adds the bundle's files, at the root of its tree.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    issuing: &IssueContext<'_>,
    ssh_port: &dyn Fn(&Node) -> Option<u16>,
) -> Result<(), ComposeNodeError> {
    let client = issue_admin_certificate(recipe, issuing)?;
    layer.add_certificates("ca.crt", issuing.trusted)?;
    layer.add_text("client.crt", client.pem())?;
    layer.add_private_key("client.key", Owner::ROOT, &client.key)?;
    let mut authorities = Vec::new();
    for authority in &recipe.pki.authorities {
        let (name, file) = (authority.name.as_str(), authority.bundle_name());
        layer.add_certificates(&file, issuing.for_authority(Some(&authority.name))?.trusted)?;
        authorities.push(context! { name, file });
    }
    let mut clients = Vec::new();
    for client in copies::bundled_clients(recipe) {
        let issued = issuing.issue_client(client)?;
        let name = &client.name;
        layer.add_text(&format!("{name}.crt"), issued.pem())?;
        layer.add_private_key(&format!("{name}.key"), Owner::ROOT, &issued.key)?;
        clients.push(context! { name => name.as_str(), about => describe_client(recipe, client) });
    }
    let listed = context! { authorities, clients };

    match recipe.members().next() {
        Some(first) => add_etcd(layer, recipe, issuing, first, listed)?,
        None => {
            let mut reached = recipe.nodes.iter().filter(|node| node.access.ssh.is_some());
            let readme = NODES.render(context! {
                cluster => recipe.cluster.name.as_str(),
                user => USER,
                address => reached.next().map(|node| node.address.to_string()),
                copies => copied_file_rows(recipe),
                ..listed
            })?;
            layer.add_text("README.md", readme)?;
        }
    }
    if recipe.any_ssh() {
        add_ssh(layer, recipe, issuing, ssh_port)
    } else {
        Ok(())
    }
}

/// Adds the recipe's `[[admin.file]]` sections. Must run after [`add`].
pub(crate) fn add_files(
    layer: &mut LayerTree,
    recipe: &Recipe,
    contents: &ContentResolver<'_>,
) -> Result<(), ComposeNodeError> {
    for file in &recipe.admin_files {
        if layer.contains(&file.path) {
            return Err(ComposeNodeError::AdminFileTaken(file.path.clone()));
        }
        let data = contents.resolve(&file.content)?;
        layer.add_file(file.path.as_str(), 0o600, Owner::ROOT, data.bytes)?;
    }
    Ok(())
}

/// Describes a client certificate for the README.
fn describe_client(recipe: &Recipe, client: &PkiClient) -> String {
    let Some(user) = &client.common_name else {
        return "without a common name".to_owned();
    };
    let power = match (&client.authority, recipe.access_of(user.as_str())) {
        (Some(authority), _) => format!(", signed by the CA `{authority}`"),
        (None, ClientAccess::All) => String::new(),
        (None, ClientAccess::Roles([])) => ", which can only read metrics and health".to_owned(),
        (None, ClientAccess::Roles(roles)) => {
            let roles: Vec<String> = roles.iter().map(|role| format!("`{role}`")).collect();
            format!(", with the etcd role {}", roles.join(" or "))
        }
    };
    format!("user `{user}`{power}")
}

/// Returns the table rows for files that are copied to other machines.
fn copied_file_rows(recipe: &Recipe) -> Vec<Value> {
    list_copies(recipe)
        .into_iter()
        .map(|copies| {
            let files = copies.files.iter().map(|file| format!("`{file}`"));
            context! {
                machines => copies.machines,
                files => files.collect::<Vec<_>>().join(", "),
                reload => copies.reload,
            }
        })
        .collect()
}

/// Adds the files for etcd clients. `first` is the first member, and `listed` has the README's
/// CAs and clients.
fn add_etcd(
    layer: &mut LayerTree,
    recipe: &Recipe,
    issuing: &IssueContext<'_>,
    first: MemberNode<'_>,
    listed: Value,
) -> Result<(), ComposeNodeError> {
    let endpoints: Vec<String> = recipe.members().flat_map(config::client_urls).collect();
    let cluster = recipe.cluster.name.as_str();
    layer.add_text(
        "env",
        ENV.render(context! { cluster, endpoints => endpoints.join(",") })?,
    )?;
    let members: Vec<String> = recipe
        .members()
        .map(|node| format!("{} ({})", node.name, node.address))
        .collect();
    let readme = README.render(context! {
        cluster,
        user => USER,
        ssh => recipe.any_ssh(),
        endpoint => endpoints.first(),
        address => first.address.to_string(),
        http => recipe.members().find_map(config::http_url),
        kubeadm => kubeadm::supports_etcd_version(recipe),
        oldest => kubeadm::OLDEST.to_string(),
        copies => copied_file_rows(recipe),
        members => members.join(", "),
        quorum => Quorum::of(recipe.members().count()).to_string(),
        ..listed
    })?;
    layer.add_text("README.md", readme)?;
    add_prometheus(layer, recipe, issuing)?;
    kubeadm::add(layer, recipe, issuing, &endpoints)
}

/// Adds the ssh known hosts and the Ansible inventory.
fn add_ssh(
    layer: &mut LayerTree,
    recipe: &Recipe,
    issuing: &IssueContext<'_>,
    ssh_port: &dyn Fn(&Node) -> Option<u16>,
) -> Result<(), ComposeNodeError> {
    let mut lines = String::new();
    let mut groups: Vec<(&str, Vec<Value>)> = match recipe.members().next() {
        Some(_) => vec![("etcd", Vec::new()), ("clients", Vec::new())],
        None => vec![("nodes", Vec::new())],
    };
    for node in recipe.nodes.iter().filter(|node| node.access.ssh.is_some()) {
        let names: Vec<String> = node
            .names()
            .map(ToString::to_string)
            .chain([node.address.to_string()])
            .collect();
        let port = ssh_port(node);
        // ssh looks a host up as `[name]:port` unless the port is 22.
        let with_port = |name: &String| Some(format!("[{name}]:{}", port?));
        let names = [names.clone(), names.iter().filter_map(with_port).collect()].concat();
        let keys = issuing.issuance.keys.ssh;
        lines.push_str(&access::known_hosts(issuing.secret, node, keys, &names)?);
        let group = match node.part {
            ClusterRole::Client { .. } => groups.last_mut(),
            ClusterRole::Member(_) | ClusterRole::None {} => groups.first_mut(),
        };
        if let Some((_, nodes)) = group {
            nodes.push(
                context! { name => node.name.as_str(), address => node.address.to_string(), port },
            );
        }
    }
    layer.add_text("ssh_known_hosts", lines)?;
    groups.retain(|(_, nodes)| !nodes.is_empty());
    let groups: Vec<Value> = groups
        .into_iter()
        .map(|(name, nodes)| context! { name, nodes })
        .collect();
    let command = match recipe.members().next() {
        Some(_) => "etcdctl member list",
        None => "systemctl is-system-running",
    };
    let cluster = recipe.cluster.name.as_str();
    layer.add_text(
        "inventory.yml",
        INVENTORY.render(context! { cluster, groups, command })?,
    )
}

/// Returns the addresses at which nodes serve their own metrics.
fn list_exporters(recipe: &Recipe) -> Vec<String> {
    const PACKAGE: &str = "prometheus-node-exporter";
    const PORT: u16 = 9100;
    let has_exporter = |node: &&Node| {
        let mut packages = node.system.base.named_packages();
        packages.any(|name| name.as_str() == PACKAGE)
    };
    let nodes = recipe.nodes.iter().filter(has_exporter);
    nodes
        .map(|node| SocketAddr::new(node.address, PORT).to_string())
        .collect()
}

/// Adds a Prometheus configuration that monitors the members, and its alert rules.
fn add_prometheus(
    layer: &mut LayerTree,
    recipe: &Recipe,
    issuing: &IssueContext<'_>,
) -> Result<(), ComposeNodeError> {
    let targets: Vec<String> = recipe
        .members()
        .filter_map(config::http_url)
        .map(|url| url.trim_start_matches("https://").to_owned())
        .collect();
    let hidden: Vec<String> = recipe
        .members()
        .filter(|node| config::http_url(*node).is_none())
        .map(|node| node.name.to_string())
        .collect();
    let mut until = issuing.validity(recipe.pki.leaf)?.not_after();
    for node in &recipe.nodes {
        until = until.min(issuing.validity(node.pki.leaf)?.not_after());
    }
    let client = copies::prometheus_client(recipe);
    if client == copies::METRICS_CLIENT {
        let label = KeyLabel::new(["admin", METRICS_USER]);
        let issued = issuing.issue(
            CertificateHolder::client(label, METRICS_USER),
            recipe.pki.leaf,
        )?;
        layer.add_text(&format!("{client}.crt"), issued.pem())?;
        layer.add_private_key(&format!("{client}.key"), Owner::ROOT, &issued.key)?;
    }
    let cluster = recipe.cluster.name.as_str();
    let values = context! {
        cluster,
        job => format!("etcd-{cluster}"),
        client,
        targets,
        hidden => hidden.join(", "),
        exporters => list_exporters(recipe),
        min_quota => budget::min_quota().get(),
        log_backlog => budget::log_backlog().get(),
        // The next log file, and one more to leave time.
        low_space => 2 * budget::log_file().get(),
        majority => Quorum::of(recipe.members().count()).majority(),
        until => until.seconds(),
        period => recipe.snapshots.as_ref().and_then(|snapshots| snapshots.every.seconds()),
        has_upload => recipe.has_upload(),
    };
    layer.add_text(
        "prometheus/prometheus.yml",
        PROMETHEUS.render(values.clone())?,
    )?;
    layer.add_text("prometheus/alerts.yml", ALERTS.render(values)?)
}
