//! systemd-networkd files (systemd.network(5), systemd.netdev(5)): one per interface and two per
//! VLAN. The system counts as online once the node's main address is configured, without waiting
//! for other links.
//!
//! A virtual machine with a static address gets additional files for clouds with routed networks.
//! networkd uses the first matching file, and these only match on those clouds.

use crate::ComposeNodeError;
use crate::template::{Template, overlay};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{
    Addressing, Board, ExtraAddressing, ExtraInterface, Interface, Neighbours, Network, Node,
};
use imgbuild_recipe::values::{InterfaceName, MacAddress, Mtu, VlanId, link_name};
use ipnet::IpNet;
use minijinja::{Value, context};
use std::net::IpAddr;

const INTERFACE: Template = overlay!("node/interface.network");
const VLAN: Template = overlay!("node/vlan.netdev");

/// Metric for routes with lower priority than the cluster's. It exceeds systemd-networkd's default
/// of 1024 for routes from DHCP and router advertisements.
const SECONDARY_METRIC: u16 = 2048;

/// A cloud on which only the router is directly reachable.
struct RoutedCloud {
    name: &'static str,
    /// The firmware condition that identifies its machines (systemd.unit(5), ConditionFirmware=).
    firmware: &'static str,
    /// The cloud's default MTU, which a static configuration would not receive.
    mtu: u16,
}

/// Google: cloud.google.com/vpc/docs/mtu; Hetzner: docs.hetzner.com/networking/networks.
const ROUTED_CLOUDS: [RoutedCloud; 2] = [
    RoutedCloud {
        name: "google",
        firmware: "smbios-field(product_name $= Google*)",
        mtu: 1460,
    },
    RoutedCloud {
        name: "hetzner",
        firmware: "smbios-field(sys_vendor $= Hetzner*)",
        mtu: 1450,
    },
];

/// An interface, or a VLAN of one, with addresses.
struct Link<'a> {
    interface: &'a InterfaceName,
    mac: Option<MacAddress>,
    vlan: Option<VlanId>,
    mtu: Option<Mtu>,
    kind: LinkKind<'a>,
}

enum LinkKind<'a> {
    /// The link with the node's main address.
    Cluster(Addressing),
    Extra(&'a ExtraInterface),
}

impl Link<'_> {
    /// Returns the kernel's name for the link.
    fn name(&self) -> String {
        link_name(self.interface, self.vlan)
    }
}

/// Returns the kernel's name for the link with the node's main address.
pub(super) fn main_link_name(network: &Network) -> String {
    main_link(network).name()
}

fn main_link(network: &Network) -> Link<'_> {
    Link {
        interface: &network.interface,
        mac: network.mac,
        vlan: network.vlan,
        mtu: network.mtu,
        kind: LinkKind::Cluster(network.addressing),
    }
}

fn list_links(network: &Network) -> Vec<Link<'_>> {
    let extras = network.extra.iter().map(|extra| Link {
        interface: &extra.interface,
        mac: extra.mac,
        vlan: extra.vlan,
        mtu: extra.mtu,
        kind: LinkKind::Extra(extra),
    });
    std::iter::once(main_link(network)).chain(extras).collect()
}

/// Returns the names and contents of the files.
pub(super) fn render_files(
    recipe: &Recipe,
    node: &Node,
) -> Result<Vec<(String, String)>, ComposeNodeError> {
    let all = list_links(&node.network);
    let mut files = Vec::new();
    for link in &all {
        let name = link.name();
        let vlans = match link.vlan {
            None => vlans_of(&all, link.interface),
            Some(vlan) => {
                // Otherwise the VLAN would inherit a large MTU meant for other links on the same
                // interface.
                let large = parent_mtu(&all, link.interface).is_some();
                let mtu = (large && link.mtu.is_none()).then(|| Mtu::ETHERNET.get());
                let text = VLAN.render(context! { name => &name, mtu, id => vlan.get() })?;
                files.push((format!("10-{name}.netdev"), text));
                Vec::new()
            }
        };
        for cloud in routed_clouds(recipe, node, link) {
            let text = render_network_file(node, link, &vlans, Some(cloud))?;
            files.push((format!("05-{name}-{}.network", cloud.name), text));
        }
        let text = render_network_file(node, link, &vlans, None)?;
        files.push((format!("10-{name}.network"), text));
    }
    // Add files for interfaces that only carry VLANs.
    for (at, link) in all.iter().enumerate() {
        let interface = link.interface;
        let has_own = all
            .iter()
            .any(|other| other.vlan.is_none() && other.interface == interface);
        let earlier = all
            .iter()
            .take(at)
            .any(|other| other.interface == interface);
        if !has_own && !earlier {
            let values = context! {
                about => "Only for VLANs.",
                interface => interface.as_str(),
                mac => link.mac.map(|mac| mac.to_string()),
                mtu => parent_mtu(&all, interface),
                vlans => vlans_of(&all, interface),
                idle => true,
                ..template_defaults()
            };
            let text = INTERFACE.render(values)?;
            files.push((format!("10-{interface}.network"), text));
        }
    }
    Ok(files)
}

fn vlans_of(all: &[Link<'_>], interface: &InterfaceName) -> Vec<String> {
    all.iter()
        .filter(|link| link.vlan.is_some() && link.interface == interface)
        .map(Link::name)
        .collect()
}

/// Returns the largest MTU of an interface and its VLANs, if it exceeds the default. The interface
/// must support it.
fn parent_mtu(all: &[Link<'_>], interface: &InterfaceName) -> Option<u16> {
    let largest = all
        .iter()
        .filter(|link| link.interface == interface)
        .filter_map(|link| link.mtu)
        .max();
    largest.filter(|mtu| *mtu > Mtu::ETHERNET).map(Mtu::get)
}

/// Returns the clouds for which a link needs a separate file. This only applies to the link with
/// the node's main address, if the network may be routed and the router is not one of the nodes.
fn routed_clouds(
    recipe: &Recipe,
    node: &Node,
    link: &Link<'_>,
) -> impl Iterator<Item = &'static RoutedCloud> {
    let router = node.network.router(&node.subnet);
    let is_node = |address| recipe.nodes.iter().any(|node| node.address == address);
    let possible = matches!(link.kind, LinkKind::Cluster(_))
        && recipe.subnet.is_some()
        && link.vlan.is_none()
        && node.machine().board == Board::Vm
        && node.network.neighbours == Neighbours::Recognized
        && router.is_some_and(|router| router.is_ipv4() && !is_node(router));
    ROUTED_CLOUDS.iter().filter(move |_| possible)
}

/// Returns empty defaults for all template variables.
fn template_defaults() -> Value {
    context! {
        firmware => (), mtu => (), ipv4_only => false, router => (), subnet => (), mac => (), family => (), idle => false, dhcp => (), addresses => Vec::<String>::new(),
        further => Vec::<String>::new(), ra => (), routes => Vec::<Value>::new(),
        gateway => (), on_link => false, metric => (), default_route => false, dns => Vec::<String>::new(),
        domains => (), wireless => false, no_cards => false, vlans => Vec::<String>::new(),
    }
}

fn render_network_file(
    node: &Node,
    link: &Link<'_>,
    vlans: &[String],
    cloud: Option<&RoutedCloud>,
) -> Result<String, ComposeNodeError> {
    let network = &node.network;
    let name = link.name();
    let wireless = network
        .wifi
        .as_ref()
        .is_some_and(|wifi| wifi.interface == *link.interface);
    // A VLAN is matched by the name in its netdev file, not by MAC address.
    let mac = link.mac.filter(|_| link.vlan.is_none());
    let mtu = link.mtu.map(Mtu::get);
    let common = context! {
        firmware => cloud.map(|cloud| cloud.firmware),
        mtu => mtu.or(cloud.map(|cloud| cloud.mtu)),
        interface => name,
        mac => mac.map(|mac| mac.to_string()),
        vlans => vlans.to_vec(),
        wireless,
        no_cards => network.bundles.iter().any(|bundle| {
            bundle.name == *link.interface && bundle.interfaces.is_empty()
        }),
    };
    let own = match &link.kind {
        LinkKind::Cluster(addressing) => {
            let routed = cloud.is_some() || network.neighbours == Neighbours::Routed;
            main_link_values(node, *addressing, routed)
        }
        LinkKind::Extra(extra) => context! {
            routes => link_routes(node, Interface::Extra(extra), extra.networks()),
            ..extra_values(&extra.addressing, link.mtu)
        },
    };
    INTERFACE.render(context! { ..own, ..common, ..template_defaults() })
}

fn main_link_values(node: &Node, addressing: Addressing, routed: bool) -> Value {
    let router = node.network.router(&node.subnet).filter(|_| routed);
    // On a routed network, only the router is on the link.
    let own = match router {
        None => node.subnet,
        Some(_) => IpNet::from(node.address),
    };
    let family = match node.address {
        IpAddr::V4(_) => "ipv4",
        IpAddr::V6(_) => "ipv6",
    };
    let gateway = match addressing {
        Addressing::Static { gateway } => gateway,
        Addressing::Dhcp => None,
    };
    let (network, further) = (&node.network, &node.network.addresses);
    let networks: Vec<IpNet> = std::iter::once(own)
        .chain(further.iter().copied())
        .collect();
    // By default, only accept router advertisements with DHCP.
    let is_static = addressing != Addressing::Dhcp;
    let ra = network.accept_ra.or(is_static.then_some(false));
    let dns: Vec<String> = node.network.dns.iter().map(ToString::to_string).collect();
    context! {
        about => "This node's address in the cluster.",
        family,
        dhcp => (addressing == Addressing::Dhcp).then_some(family),
        ipv4_only => !node.has_ipv6(),
        ra => ra.map(|accepts| if accepts { "yes" } else { "no" }),
        further => further.iter().map(ToString::to_string).collect::<Vec<_>>(),
        routes => link_routes(node, Interface::Own, &networks),
        addresses => [format!("{}/{}", node.address, own.prefix_len())],
        on_link => is_on_link(gateway, &[own]),
        router => router.map(|router| router.to_string()),
        subnet => node.subnet.to_string(),
        gateway => gateway.map(|gateway| gateway.to_string()),
        dns,
        domains => search_domains(&node.network),
    }
}

/// Returns the routes with a gateway on the given interface, which is in `networks`.
fn link_routes(node: &Node, link: Interface<'_>, networks: &[IpNet]) -> Vec<Value> {
    let network = &node.network;
    network
        .routes
        .iter()
        .filter(|route| node.interface_for(route) == Some(link))
        .map(|route| {
            // networkd cannot check a gateway against an address that it has yet to lease.
            let is_leased = match link {
                Interface::Own => network.addressing == Addressing::Dhcp,
                Interface::Extra(extra) => extra.networks().is_empty(),
            };
            context! {
                destination => route.destination.to_string(),
                gateway => route.gateway.to_string(),
                metric => route.metric,
                on_link => is_leased || is_on_link(Some(route.gateway), networks),
            }
        })
        .collect()
}

/// Whether a gateway needs `GatewayOnLink=` (systemd.network(5)) because it is outside all of
/// `networks`. networkd already assumes this for link-local addresses.
fn is_on_link(gateway: Option<IpAddr>, networks: &[IpNet]) -> bool {
    let Some(gateway) = gateway else {
        return false;
    };
    let link_local = matches!(gateway, IpAddr::V6(six) if six.is_unicast_link_local());
    !link_local && !networks.iter().any(|net| net.contains(&gateway))
}

fn extra_values(addressing: &ExtraAddressing, mtu: Option<Mtu>) -> Value {
    let about = "An additional interface; the boot does not wait for it.";
    match addressing {
        ExtraAddressing::Static { addresses, gateway } => context! {
            about,
            ra => "no",
            ipv4_only => mtu.is_some_and(|mtu| !mtu.fits_ipv6()),
            addresses => addresses.iter().map(ToString::to_string).collect::<Vec<_>>(),
            on_link => is_on_link(*gateway, addresses),
            gateway => gateway.map(|gateway| gateway.to_string()),
            metric => SECONDARY_METRIC,
        },
        ExtraAddressing::Dhcp { default_route } => context! {
            about,
            dhcp => "yes",
            default_route => if *default_route { "yes" } else { "no" },
            metric => SECONDARY_METRIC,
        },
    }
}

/// Returns the DNS search domains: the recipe's, or else the node's own domain.
pub(super) fn search_domains(network: &Network) -> Option<String> {
    let own = network.domain.iter().filter(|_| network.search.is_empty());
    let all: Vec<String> = network
        .search
        .iter()
        .chain(own)
        .map(ToString::to_string)
        .collect();
    (!all.is_empty()).then(|| all.join(" "))
}
