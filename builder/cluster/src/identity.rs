//! A node's identity: host name, machine-id and the names of its peers. Templates are in
//! `overlays/node`.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::template::{Template, overlay};
use imgbuild_base::NodeName;
use imgbuild_pki::{ClusterSecret, KeptKey, KeyLabel, state_key};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use imgbuild_recipe::values::DomainName;
use minijinja::context;

const HOSTS: Template = overlay!("node/hosts");

/// JSON file with the cluster and node names, which identifies the owner of an image or card.
pub const NODE_IDENTITY: &str = "etc/imgbuild-node.json";

/// The key for the node's encrypted state. `overlays/initramfs/encrypted` uses it to create and
/// recover the partition.
const STATE_KEY: &str = "usr/lib/imgbuild/state-key";

/// Returns the contents of [`NODE_IDENTITY`]. An encrypted state partition uses the start of its
/// digest as the UUID.
pub fn render_json(cluster: &str, node: &str) -> String {
    // Names contain nothing that needs escaping in JSON.
    format!("{{\"cluster\":\"{cluster}\",\"node\":\"{node}\"}}\n")
}

/// Adds the identity files to a node's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
    secret: &ClusterSecret,
    authority: u32,
) -> Result<(), ComposeNodeError> {
    layer.add_text("etc/hostname", format!("{}\n", node.hostname))?;
    layer.add_text("etc/hosts", render_hosts(recipe, node)?)?;
    layer.add_text(
        NODE_IDENTITY,
        render_json(recipe.cluster.name.as_str(), node.name.as_str()),
    )?;
    if node.image.encrypt.is_on() {
        let key = state_key(secret, authority, &node.name);
        layer.add_file(STATE_KEY, 0o400, Owner::ROOT, key.expose().to_owned())?;
    }
    layer.add_file(
        "etc/machine-id",
        0o444,
        Owner::ROOT,
        machine_id(secret, &node.name) + "\n",
    )
}

/// Renders `/etc/hosts` with every node of the cluster, listing the fully qualified name first if
/// there is one.
fn render_hosts(recipe: &Recipe, own: &Node) -> Result<String, ComposeNodeError> {
    let nodes: Vec<_> = recipe
        .nodes
        .iter()
        .map(|node| {
            let full = node
                .network
                .domain
                .as_ref()
                .map(|domain| format!("{}.{domain}", node.hostname));
            // The first name is the canonical one, so the host name goes before the node name.
            let name = Some(&node.name).filter(|name| *name.host() != node.hostname);
            let names: Vec<String> = full
                .into_iter()
                .chain([node.hostname.to_string()])
                .chain(name.map(ToString::to_string))
                .collect();
            let names = names.join(" ");
            context! { names, address => node.address.to_string() }
        })
        .collect();
    let entries: Vec<_> = own
        .network
        .hosts
        .iter()
        .map(|entry| {
            let names: Vec<&str> = entry.names().iter().map(DomainName::as_str).collect();
            context! { names => names.join(" "), address => entry.address().to_string() }
        })
        .collect();
    HOSTS.render(context! { nodes, entries })
}

/// Derives the node's machine-id (machine-id(5)) from the cluster's secret: 32 hex digits that form
/// a version 4 UUID (RFC 9562 5.4).
pub fn machine_id(secret: &ClusterSecret, node: &NodeName) -> String {
    let secret = secret.source_of(&KeptKey::MachineId);
    let mut bytes: [u8; 16] = secret.derive_bytes(&KeyLabel::new(["machine-id", node.as_str()]));
    bytes[6] = bytes[6] & 0x0f | 0x40;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    hex::encode(bytes)
}
