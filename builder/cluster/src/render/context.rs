//! The variables of templates, named as the recipe's keys.

use super::credentials::{SecretRef, pki, public_keys, secrets};
use super::items;
use crate::config;
use imgbuild_base::TreePath;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Addressing, Node};
use imgbuild_recipe::values::{Var, Vars, link_name};
use ipnet::IpNet;
use minijinja::Value;
use std::net::IpAddr;

type Item = items::Item<SecretRef>;

/// The destination of a rendered file, which decides what its template may use.
#[derive(Clone, Copy, Debug)]
pub enum Scope<'a> {
    Node(&'a Node),
    /// The admin bundle.
    Admin,
    /// A layer that nodes share and that releases publish.
    Public,
}

impl<'a> Scope<'a> {
    pub(crate) const fn node(self) -> Option<&'a Node> {
        match self {
            Self::Node(node) => Some(node),
            Self::Admin | Self::Public => None,
        }
    }
}

/// Whether a template may read the variable `name`. Jinja cannot look up a computed name.
pub(crate) fn may_read(template: &[u8], name: &str) -> bool {
    std::str::from_utf8(template).is_ok_and(|text| text.contains(name))
}

/// Returns the variables of `template`. `path` is that of its `[[file]]`, if it has one.
pub(crate) fn of(
    recipe: &Recipe,
    scope: Scope<'_>,
    path: Option<&TreePath>,
    template: &[u8],
) -> Item {
    let file = path.map_or(Item::Absent, |path| {
        Item::map([
            ("path", Item::text(path.absolute())),
            ("name", Item::text(path.name())),
        ])
    });
    let (own, own_vars) = match scope {
        Scope::Node(own) => (node(recipe, own), &own.system.vars),
        Scope::Admin => {
            let hint =
                "the admin bundle is not specific to a node: use `nodes[0]`, or loop over `nodes`";
            (Item::Refused(hint.to_owned()), &recipe.vars)
        }
        Scope::Public => return public(recipe, file),
    };
    let cluster = Item::map([
        ("name", Item::text(&recipe.cluster.name)),
        ("subnet", from_subnet(recipe, Item::text)),
        (
            "prefix_length",
            from_subnet(recipe, |subnet| Item::value(subnet.prefix_len())),
        ),
    ]);
    // These grow with the cluster, and every node renders every template.
    let if_read = |name, make: &dyn Fn() -> Item| {
        (
            name,
            if may_read(template, name) {
                make()
            } else {
                Item::Absent
            },
        )
    };
    let nodes = || Item::List(recipe.nodes.iter().map(|one| node(recipe, one)).collect());
    let members = || Item::List(recipe.members().map(|one| node(recipe, one.node)).collect());
    Item::map([
        ("cluster", cluster),
        ("node", own),
        if_read("nodes", &nodes),
        if_read("members", &members),
        if_read("etcd", &|| etcd(recipe, scope)),
        ("pki", pki(recipe, scope.node())),
        ("secret", secrets(recipe, scope.node())),
        ("public_key", public_keys(recipe, scope.node())),
        ("file", file),
        ("vars", vars(own_vars)),
    ])
}

/// Returns the values that are the same on all nodes and reveal nothing about them.
fn public(recipe: &Recipe, file: Item) -> Item {
    let refused = || {
        let hint = "a public file is released and shared by all nodes, so it cannot contain a \
                    secret or a node's value: remove `public = true`";
        Item::Refused(hint.to_owned())
    };
    let of_nodes = || recipe.nodes.iter().map(|node| &node.system.vars);
    let vars = of_nodes().flat_map(Vars::iter).map(|(name, value)| {
        let is_shared = of_nodes().all(|vars| vars.get(name) == recipe.vars.get(name));
        (
            name.to_owned(),
            if is_shared { var(value) } else { refused() },
        )
    });
    let cluster = Item::map([
        ("name", Item::text(&recipe.cluster.name)),
        ("subnet", refused()),
        ("prefix_length", refused()),
    ]);
    let private = [
        "node",
        "nodes",
        "members",
        "etcd",
        "pki",
        "secret",
        "public_key",
    ];
    let shared = [
        ("file", file),
        ("cluster", cluster),
        ("vars", Item::OpenMap(vars.collect())),
    ];
    Item::map(
        private
            .map(|name| (name, refused()))
            .into_iter()
            .chain(shared),
    )
}

/// Derives a value from the cluster's subnet, if there is one.
fn from_subnet(recipe: &Recipe, derive: impl FnOnce(IpNet) -> Item) -> Item {
    let hint = "the recipe has no `network.subnet`: loop over `nodes` for their addresses, and \
                number them in each node's `vars`";
    recipe
        .subnet
        .map_or_else(|| Item::Unset(hint.to_owned()), derive)
}

fn node(recipe: &Recipe, node: &Node) -> Item {
    let index = recipe.nodes.iter().position(|one| one.name == node.name);
    let bits = |address: IpAddr| match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    };
    let host_number = from_subnet(recipe, |subnet| {
        Item::value(bits(node.address) & bits(subnet.hostmask()))
    });
    let gateway = match node.network.addressing {
        Addressing::Static { gateway } => gateway,
        Addressing::Dhcp => None,
    };
    let link = link_name(&node.network.interface, node.network.vlan);
    let member = node.member();
    let client_url = member.and_then(|member| config::client_urls(member).next());
    let peer_url = member.and_then(|member| config::peer_urls(member).next());
    Item::map([
        ("name", Item::text(&node.name)),
        ("hostname", Item::text(&node.hostname)),
        ("address", Item::text(node.address)),
        ("index", index.map_or(Item::Absent, Item::value)),
        ("host_number", host_number),
        ("member", Item::value(member.is_some())),
        ("arch", Item::text(node.machine().arch.debian())),
        ("interface", Item::text(&node.network.interface)),
        ("link", Item::text(link)),
        ("gateway", Item::optional(gateway)),
        ("dns", Item::texts(&node.network.dns)),
        ("domain", Item::optional(node.network.domain.as_ref())),
        ("client_url", Item::optional(client_url)),
        ("peer_url", Item::optional(peer_url)),
        ("public_key", public_keys(recipe, Some(node))),
        ("vars", vars(&node.system.vars)),
    ])
}

fn etcd(recipe: &Recipe, scope: Scope<'_>) -> Item {
    if recipe.members().next().is_none() {
        return Item::Refused("the recipe sets `cluster.etcd = false`".to_owned());
    }
    let endpoints: Vec<String> = recipe.members().flat_map(config::client_urls).collect();
    let hosts = (endpoints.iter()).map(|url| url.trim_start_matches("https://"));
    let ca = match scope {
        Scope::Node(node) => format!("/{}/{}", node.pki.layout.dir(), node.pki.files.ca),
        Scope::Admin | Scope::Public => "ca.crt".to_owned(),
    };
    Item::map([
        ("endpoints", Item::texts(&endpoints)),
        ("hosts", Item::texts(hosts)),
        ("ca", Item::text(ca)),
    ])
}

fn vars(vars: &Vars) -> Item {
    let entries = vars
        .iter()
        .map(|(name, value)| (name.to_owned(), var(value)));
    Item::OpenMap(entries.collect())
}

fn var(value: &Var) -> Item {
    match value {
        Var::List(items) => Item::List(items.iter().map(var).collect()),
        Var::Table(entries) => vars(entries),
        scalar => Item::Value(Value::from_serialize(scalar)),
    }
}
