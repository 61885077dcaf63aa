//! Gives a built-in recipe's text a different network, nodes and ssh keys, and keeps its comments.

use super::draft::{DraftNode, number_nodes};
use crate::values::SshKey;
use imgbuild_base::{AnyError, Failure};
use ipnet::IpNet;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use toml_edit::visit_mut::{VisitMut, visit_value_mut};
use toml_edit::{Array, ArrayOfTables, DocumentMut, Item, Table, Value, table, value};

/// The settings to change. The default changes nothing.
#[derive(Clone, Debug, Default)]
pub struct Adaptation {
    pub subnet: Option<IpNet>,
    pub gateway: AdaptedGateway,
    /// If the network changes and the recipe has no name server, the default is the gateway.
    pub dns: Option<Vec<IpAddr>>,
    pub nodes: AdaptedNodes,
    pub ssh_keys: Vec<SshKey>,
}

/// The gateway of the adapted recipe.
#[derive(Clone, Copy, Debug, Default)]
pub enum AdaptedGateway {
    /// That of the recipe, moved into the new subnet.
    #[default]
    Kept,
    Removed,
    At(IpAddr),
}

/// The nodes of the adapted recipe. Each has the settings of the recipe's node at its position,
/// or else of the last one.
#[derive(Clone, Debug, Default)]
pub enum AdaptedNodes {
    /// Those of the recipe, moved into the new subnet.
    #[default]
    Kept,
    Count(u16),
    Listed(Vec<DraftNode>),
}

/// Replaces whole strings wherever they are, so that references to a node or an address follow it.
#[derive(Default)]
struct Replacements {
    texts: BTreeMap<String, String>,
    /// The old and the new subnet. Other addresses keep their host number.
    subnets: Option<(IpNet, IpNet)>,
}

impl Replacements {
    fn find_replacement(&self, text: &str) -> Option<String> {
        let move_address = || {
            let (old, new) = self.subnets?;
            let address = text.parse().ok().filter(|it: &IpAddr| old.contains(it))?;
            let bits = to_bits(new.network()) | (to_bits(address) & to_bits(old.hostmask()));
            Some(match new {
                IpNet::V4(_) => Ipv4Addr::from_bits(bits.try_into().ok()?).to_string(),
                IpNet::V6(_) => Ipv6Addr::from_bits(bits).to_string(),
            })
        };
        self.texts.get(text).cloned().or_else(move_address)
    }
}

impl VisitMut for Replacements {
    fn visit_value_mut(&mut self, old: &mut Value) {
        match old.as_str().and_then(|text| self.find_replacement(text)) {
            Some(new) => replace_value(old, new.into()),
            None => visit_value_mut(self, old),
        }
    }
}

fn to_bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

impl Adaptation {
    /// Returns the changed text, which the caller must still validate.
    ///
    /// # Errors
    /// Fails if `text` is not valid TOML, or the subnet is too small for the number of nodes.
    pub fn apply_to(&self, text: &str) -> Result<String, AnyError> {
        let mut recipe: DocumentMut = text.parse().map_err(super::edit::EditError::from)?;
        let read_network = |key: &str| recipe.get("network")?.get(key)?.as_str();
        let old_subnet: Option<IpNet> = read_network("subnet").and_then(|it| it.parse().ok());
        let old_gateway = read_network("gateway").map(str::to_owned);
        let mut replacements = Replacements {
            subnets: old_subnet.zip(self.subnet),
            ..Replacements::default()
        };
        let gateway = match (self.gateway, &old_gateway) {
            (AdaptedGateway::At(address), _) => Some(address),
            (AdaptedGateway::Kept, Some(old)) => {
                let moved = replacements.find_replacement(old);
                moved.as_ref().unwrap_or(old).parse().ok()
            }
            (AdaptedGateway::Kept | AdaptedGateway::Removed, _) => None,
        };
        let nodes = self.list_nodes(&recipe, self.subnet.or(old_subnet), gateway)?;
        // As in a new recipe, nodes with their own gateways need no common subnet.
        let is_spread = self.subnet.is_none() && nodes.iter().any(|node| node.gateway.is_some());
        let gateway =
            gateway.filter(|_| !is_spread || matches!(self.gateway, AdaptedGateway::At(_)));

        let texts = &mut replacements.texts;
        texts.extend(old_gateway.clone().zip(gateway.map(|new| new.to_string())));
        let subnets = replacements.subnets;
        texts.extend(subnets.map(|(old, new)| (old.to_string(), new.to_string())));
        for (old, new) in list_node_tables(&recipe).zip(&nodes) {
            for (key, new) in [
                ("name", new.name.to_string()),
                ("address", new.address.to_string()),
            ] {
                let old = old.get(key).and_then(Item::as_str);
                texts.extend(old.map(|old| (old.to_owned(), new)));
            }
        }
        if let Some(network) = recipe.get_mut("network").and_then(Item::as_table_mut) {
            if gateway.is_none() {
                network.remove("gateway");
                if let Some(servers) = network.get_mut("dns").and_then(Item::as_array_mut) {
                    servers.retain(|server| server.as_str() != old_gateway.as_deref());
                }
            }
            if is_spread {
                network.remove("subnet");
            }
        }
        replacements.visit_document_mut(&mut recipe);

        if let Some(subnet) = self.subnet {
            set_key(&mut recipe, "network", "subnet", subnet.to_string().into());
        }
        if let AdaptedGateway::At(address) = self.gateway {
            set_key(
                &mut recipe,
                "network",
                "gateway",
                address.to_string().into(),
            );
        }
        let is_moved = self.subnet.is_some() || matches!(self.gateway, AdaptedGateway::At(_));
        let has_dns = recipe.get("network").and_then(|it| it.get("dns")).is_some();
        let default = gateway.filter(|_| is_moved && !has_dns).map(|it| vec![it]);
        if let Some(servers) = self.dns.as_ref().or(default.as_ref()) {
            set_key(&mut recipe, "network", "dns", make_array(servers));
        }
        if !self.ssh_keys.is_empty() {
            set_key(
                &mut recipe,
                "access",
                "ssh_keys",
                make_array(&self.ssh_keys),
            );
        }
        if !nodes.is_empty() {
            write_nodes(&mut recipe, &nodes);
        }
        Ok(recipe.to_string())
    }

    /// Returns the new nodes, or none if the recipe's stay.
    fn list_nodes(
        &self,
        recipe: &DocumentMut,
        subnet: Option<IpNet>,
        gateway: Option<IpAddr>,
    ) -> Result<Vec<DraftNode>, AnyError> {
        match &self.nodes {
            AdaptedNodes::Kept => Ok(Vec::new()),
            AdaptedNodes::Listed(nodes) => Ok(nodes.clone()),
            &AdaptedNodes::Count(count) => {
                let first = list_node_tables(recipe).find_map(|node| node.get("name")?.as_str());
                let prefix = first.and_then(|name| name.rsplit_once('-'));
                let prefix = prefix.map_or("node", |(prefix, _)| prefix);
                let nodes = subnet.and_then(|subnet| number_nodes(prefix, subnet, gateway, count));
                nodes.ok_or_else(|| {
                    let error = format!("the subnet is too small for {count} nodes");
                    (Failure::Recipe.error(error)).hint("pass a larger --subnet, or fewer --nodes")
                })
            }
        }
    }
}

fn list_node_tables(recipe: &DocumentMut) -> impl Iterator<Item = &Table> {
    let tables = recipe.get("node").and_then(Item::as_array_of_tables);
    tables.into_iter().flat_map(ArrayOfTables::iter)
}

fn write_nodes(recipe: &mut DocumentMut, nodes: &[DraftNode]) {
    let old: Vec<Table> = list_node_tables(recipe).cloned().collect();
    let tables = nodes.iter().enumerate().map(|(index, node)| {
        let mut new = old.get(index).or(old.last()).cloned().unwrap_or_default();
        let length = node.prefix_length.map(|length| format!("/{length}"));
        new["name"] = value(node.name.as_str());
        new["address"] = value(format!("{}{}", node.address, length.unwrap_or_default()));
        if let Some(gateway) = node.gateway {
            let network = new.entry("network").or_insert_with(|| {
                let mut dotted = Table::new();
                dotted.set_dotted(true);
                Item::Table(dotted)
            });
            network["gateway"] = value(gateway.to_string());
        }
        new
    });
    recipe["node"] = Item::ArrayOfTables(tables.collect());
}

fn set_key(recipe: &mut DocumentMut, section: &str, key: &str, new: Value) {
    let section = recipe.entry(section).or_insert_with(table);
    match section.get_mut(key).and_then(Item::as_value_mut) {
        Some(old) => replace_value(old, new),
        None => section[key] = Item::Value(new),
    }
}

/// Keeps the comment that follows the value.
fn replace_value(old: &mut Value, mut new: Value) {
    *new.decor_mut() = old.decor().clone();
    *old = new;
}

fn make_array(values: &[impl ToString]) -> Value {
    let texts: Array = values.iter().map(ToString::to_string).collect();
    texts.into()
}
