//! The variables of templates, named as the recipe's keys.

use super::credentials::{SecretRef, pki_item, public_keys, secrets_item};
use super::items;
use crate::config;
use imgbuild_base::TreePath;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Addressing, Node};
use imgbuild_recipe::values::{Var, Vars, link_name};
use ipnet::IpNet;
use minijinja::value::Serde;
use std::net::IpAddr;

type ContextItem = items::TemplateItem<SecretRef>;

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
pub(crate) fn build(
    recipe: &Recipe,
    scope: Scope<'_>,
    path: Option<&TreePath>,
    template: &[u8],
) -> ContextItem {
    let file = path.map_or(ContextItem::Absent, |path| {
        ContextItem::map([
            ("path", ContextItem::text(path.absolute())),
            ("name", ContextItem::text(path.name())),
        ])
    });
    let (own, own_vars) = match scope {
        Scope::Node(own) => (node_item(recipe, own), &own.system.vars),
        Scope::Admin => {
            let hint =
                "the admin bundle is not specific to a node: use `nodes[0]`, or loop over `nodes`";
            (ContextItem::Refused(hint.to_owned()), &recipe.vars)
        }
        Scope::Public => return public_context(recipe, file),
    };
    let cluster = ContextItem::map([
        ("name", ContextItem::text(&recipe.cluster.name)),
        ("subnet", from_subnet(recipe, ContextItem::text)),
        (
            "prefix_length",
            from_subnet(recipe, |subnet| ContextItem::value(subnet.prefix_len())),
        ),
    ]);
    // These grow with the cluster, and every node renders every template.
    let if_read = |name, make: &dyn Fn() -> ContextItem| {
        (
            name,
            if may_read(template, name) {
                make()
            } else {
                ContextItem::Absent
            },
        )
    };
    let nodes = || {
        ContextItem::List(
            recipe
                .nodes
                .iter()
                .map(|one| node_item(recipe, one))
                .collect(),
        )
    };
    let members = || {
        ContextItem::List(
            recipe
                .members()
                .map(|one| node_item(recipe, one.node))
                .collect(),
        )
    };
    ContextItem::map([
        ("cluster", cluster),
        ("node", own),
        if_read("nodes", &nodes),
        if_read("members", &members),
        if_read("etcd", &|| etcd_item(recipe, scope)),
        ("pki", pki_item(recipe, scope.node())),
        ("secret", secrets_item(recipe, scope.node())),
        ("public_key", public_keys(recipe, scope.node())),
        ("file", file),
        ("vars", vars_item(own_vars)),
    ])
}

/// Returns the values that are the same on all nodes and reveal nothing about them.
fn public_context(recipe: &Recipe, file: ContextItem) -> ContextItem {
    let refused = || {
        let hint = "a public file is released and shared by all nodes, so it cannot contain a \
                    secret or a node's value: remove `public = true`";
        ContextItem::Refused(hint.to_owned())
    };
    let of_nodes = || recipe.nodes.iter().map(|node| &node.system.vars);
    let vars = of_nodes().flat_map(Vars::iter).map(|(name, value)| {
        let is_shared = of_nodes().all(|vars| vars.get(name) == recipe.vars.get(name));
        (
            name.to_owned(),
            if is_shared {
                var_item(value)
            } else {
                refused()
            },
        )
    });
    let cluster = ContextItem::map([
        ("name", ContextItem::text(&recipe.cluster.name)),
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
        ("vars", ContextItem::OpenMap(vars.collect())),
    ];
    ContextItem::map(
        private
            .map(|name| (name, refused()))
            .into_iter()
            .chain(shared),
    )
}

/// Derives a value from the cluster's subnet, if there is one.
fn from_subnet(recipe: &Recipe, derive: impl FnOnce(IpNet) -> ContextItem) -> ContextItem {
    let hint = "the recipe has no `network.subnet`: loop over `nodes` for their addresses, and \
                number them in each node's `vars`";
    recipe
        .subnet
        .map_or_else(|| ContextItem::Unset(hint.to_owned()), derive)
}

fn node_item(recipe: &Recipe, node: &Node) -> ContextItem {
    let index = recipe.nodes.iter().position(|one| one.name == node.name);
    let bits = |address: IpAddr| match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    };
    let host_number = from_subnet(recipe, |subnet| {
        ContextItem::value(bits(node.address) & bits(subnet.hostmask()))
    });
    let gateway = match node.network.addressing {
        Addressing::Static { gateway } => gateway,
        Addressing::Dhcp => None,
    };
    let link = link_name(&node.network.interface, node.network.vlan);
    let member = node.member();
    let client_url = member.and_then(|member| config::client_urls(member).next());
    let peer_url = member.and_then(|member| config::peer_urls(member).next());
    ContextItem::map([
        ("name", ContextItem::text(&node.name)),
        ("hostname", ContextItem::text(&node.hostname)),
        ("address", ContextItem::text(node.address)),
        (
            "index",
            index.map_or(ContextItem::Absent, ContextItem::value),
        ),
        ("host_number", host_number),
        ("member", ContextItem::value(member.is_some())),
        ("arch", ContextItem::text(node.machine().arch.debian())),
        ("interface", ContextItem::text(&node.network.interface)),
        ("link", ContextItem::text(link)),
        ("gateway", ContextItem::optional(gateway)),
        ("dns", ContextItem::texts(&node.network.dns)),
        (
            "domain",
            ContextItem::optional(node.network.domain.as_ref()),
        ),
        ("client_url", ContextItem::optional(client_url)),
        ("peer_url", ContextItem::optional(peer_url)),
        ("public_key", public_keys(recipe, Some(node))),
        ("vars", vars_item(&node.system.vars)),
    ])
}

fn etcd_item(recipe: &Recipe, scope: Scope<'_>) -> ContextItem {
    if recipe.members().next().is_none() {
        return ContextItem::Refused("the recipe sets `cluster.etcd = false`".to_owned());
    }
    let endpoints: Vec<String> = recipe.members().flat_map(config::client_urls).collect();
    let hosts = (endpoints.iter()).map(|url| url.trim_start_matches("https://"));
    let ca = match scope {
        Scope::Node(node) => format!("/{}/{}", node.pki.layout.dir(), node.pki.files.ca),
        Scope::Admin | Scope::Public => "ca.crt".to_owned(),
    };
    ContextItem::map([
        ("endpoints", ContextItem::texts(&endpoints)),
        ("hosts", ContextItem::texts(hosts)),
        ("ca", ContextItem::text(ca)),
    ])
}

fn vars_item(vars: &Vars) -> ContextItem {
    let entries = vars
        .iter()
        .map(|(name, value)| (name.to_owned(), var_item(value)));
    ContextItem::OpenMap(entries.collect())
}

fn var_item(value: &Var) -> ContextItem {
    match value {
        Var::List(items) => ContextItem::List(items.iter().map(var_item).collect()),
        Var::Table(entries) => vars_item(entries),
        scalar => ContextItem::Value(Serde(scalar).into()),
    }
}
