//! systemd-networkd's files (systemd.network(5), systemd.netdev(5)): one for each interface and
//! two for each VLAN. The system counts as online when the link with the node's address has it;
//! it waits for no other.
//!
//! A virtual machine with a static address has additional files for clouds whose networks are
//! routed: networkd takes the first that fits, and these fit only there.

use crate::ComposeNodeError;
use crate::template::{Template, overlay};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{
    Addressing, Board, Extra, ExtraAddressing, Interface, Neighbours, Network, Node,
};
use imgbuild_recipe::values::{InterfaceName, MacAddress, Mtu, VlanId, link_name};
use ipnet::IpNet;
use minijinja::{Value, context};
use std::net::IpAddr;

const INTERFACE: Template = overlay!("node/interface.network");
const VLAN: Template = overlay!("node/vlan.netdev");

/// The metric of routes behind the cluster's: more than systemd-networkd's default of 1024 for
/// what DHCP and router advertisements say.
const BEHIND: u16 = 2048;

/// A cloud in whose networks only the router answers.
struct RoutedCloud {
    name: &'static str,
    /// What its machines' firmware says (systemd.unit(5), ConditionFirmware=).
    firmware: &'static str,
    /// The usual largest packet there, which static addresses come without.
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
    /// The one with the node's address.
    Cluster(Addressing),
    Extra(&'a Extra),
}

impl Link<'_> {
    /// What the kernel calls it.
    fn name(&self) -> String {
        link_name(self.interface, self.vlan)
    }
}

/// What the kernel calls the link with the node's address.
pub(super) fn name(network: &Network) -> String {
    own(network).name()
}

fn own(network: &Network) -> Link<'_> {
    Link {
        interface: &network.interface,
        mac: network.mac,
        vlan: network.vlan,
        mtu: network.mtu,
        kind: LinkKind::Cluster(network.addressing),
    }
}

fn links(network: &Network) -> Vec<Link<'_>> {
    let extras = network.extra.iter().map(|extra| Link {
        interface: &extra.interface,
        mac: extra.mac,
        vlan: extra.vlan,
        mtu: extra.mtu,
        kind: LinkKind::Extra(extra),
    });
    std::iter::once(own(network)).chain(extras).collect()
}

/// The files' names and texts.
pub(super) fn files(
    recipe: &Recipe,
    node: &Node,
) -> Result<Vec<(String, String)>, ComposeNodeError> {
    let all = links(&node.network);
    let mut files = Vec::new();
    for link in &all {
        let name = link.name();
        let vlans = match link.vlan {
            None => vlans_of(&all, link.interface),
            Some(vlan) => {
                // It would have what was meant for others on the same interface.
                let large = room_for_vlans(&all, link.interface).is_some();
                let mtu = (large && link.mtu.is_none()).then(|| Mtu::ETHERNET.get());
                let text = VLAN.render(context! { name => name, mtu, id => vlan.get() })?;
                files.push((format!("10-{name}.netdev"), text));
                Vec::new()
            }
        };
        for cloud in routed_clouds(recipe, node, link) {
            let text = text(recipe, node, link, &vlans, Some(cloud))?;
            files.push((format!("05-{name}-{}.network", cloud.name), text));
        }
        let text = text(recipe, node, link, &vlans, None)?;
        files.push((format!("10-{name}.network"), text));
    }
    // An interface that only carries VLANs.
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
                mtu => room_for_vlans(&all, interface),
                vlans => vlans_of(&all, interface),
                idle => true,
                ..nothing()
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

/// The largest packet of an interface and its VLANs, where that is larger than usual: the interface must
/// carry it.
fn room_for_vlans(all: &[Link<'_>], interface: &InterfaceName) -> Option<u16> {
    let links = all.iter().filter(|link| link.interface == interface);
    let largest = links.filter_map(|link| link.mtu).max();
    largest.filter(|mtu| *mtu > Mtu::ETHERNET).map(Mtu::get)
}

/// The clouds for which a link has its own file: those of the node's address, where it can be that
/// only the router answers, and the router is none of the nodes.
fn routed_clouds(
    recipe: &Recipe,
    node: &Node,
    link: &Link<'_>,
) -> impl Iterator<Item = &'static RoutedCloud> {
    let router = node.network.router(&recipe.subnet);
    let is_node = |address| recipe.nodes.iter().any(|node| node.address == address);
    let possible = matches!(link.kind, LinkKind::Cluster(_))
        && link.vlan.is_none()
        && recipe.image.board == Board::Vm
        && node.network.neighbours == Neighbours::Recognized
        && router.is_some_and(|router| router.is_ipv4() && !is_node(router));
    ROUTED_CLOUDS.iter().filter(move |_| possible)
}

/// Every name of the template with a value that says nothing.
fn nothing() -> Value {
    context! {
        firmware => (), mtu => (), ipv4_only => false, router => (), subnet => (), mac => (), family => (), idle => false, dhcp => (), addresses => Vec::<String>::new(),
        further => Vec::<String>::new(), ra => (), routes => Vec::<Value>::new(),
        gateway => (), on_link => false, metric => (), default_route => false, dns => Vec::<String>::new(),
        domains => (), wireless => false, vlans => Vec::<String>::new(),
    }
}

fn text(
    recipe: &Recipe,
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
    // A VLAN is found by the name that its file gives it.
    let mac = link.mac.filter(|_| link.vlan.is_none());
    let mtu = link.mtu.map(Mtu::get);
    let common = context! {
        firmware => cloud.map(|cloud| cloud.firmware),
        mtu => mtu.or(cloud.map(|cloud| cloud.mtu)),
        interface => name,
        mac => mac.map(|mac| mac.to_string()),
        vlans,
        wireless,
    };
    let own = match &link.kind {
        LinkKind::Cluster(addressing) => {
            let routed = cloud.is_some() || network.neighbours == Neighbours::Routed;
            cluster_values(recipe, node, *addressing, routed)
        }
        LinkKind::Extra(extra) => context! {
            routes => routes(recipe, network, Interface::Extra(extra), extra.networks()),
            ..extra_values(&extra.addressing, link.mtu)
        },
    };
    INTERFACE.render(context! { ..own, ..common, ..nothing() })
}

fn cluster_values(recipe: &Recipe, node: &Node, addressing: Addressing, routed: bool) -> Value {
    let router = node.network.router(&recipe.subnet).filter(|_| routed);
    // Nothing but the router is on the link of a routed network.
    let own = match router {
        None => recipe.subnet,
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
    // Advertisements belong to DHCP, unless the recipe says otherwise.
    let is_static = addressing != Addressing::Dhcp;
    let ra = network.accept_ra.or(is_static.then_some(false));
    let dns: Vec<String> = node.network.dns.iter().map(ToString::to_string).collect();
    context! {
        about => "This node's address in the cluster.",
        family,
        dhcp => (addressing == Addressing::Dhcp).then_some(family),
        ipv4_only => !network.has_ipv6(node.address),
        ra => ra.map(|accepts| if accepts { "yes" } else { "no" }),
        further => further.iter().map(ToString::to_string).collect::<Vec<_>>(),
        routes => routes(recipe, network, Interface::Own, &networks),
        addresses => [format!("{}/{}", node.address, own.prefix_len())],
        on_link => is_on_link(gateway, &[own]),
        router => router.map(|router| router.to_string()),
        subnet => recipe.subnet.to_string(),
        gateway => gateway.map(|gateway| gateway.to_string()),
        dns,
        domains => domains(&node.network),
    }
}

/// The routes whose router is on the link of an interface, which is in these networks.
fn routes(
    recipe: &Recipe,
    network: &Network,
    link: Interface<'_>,
    networks: &[IpNet],
) -> Vec<Value> {
    let routes = network.routes.iter();
    let own = routes.filter(|route| network.interface_for(route.gateway, &recipe.subnet) == Some(link));
    own.map(|route| {
        context! {
            destination => route.destination.to_string(),
            gateway => route.gateway.to_string(),
            metric => route.metric,
            on_link => is_on_link(Some(route.gateway), networks),
        }
    })
    .collect()
}

/// Whether networkd must be told that a router is on the link: it is not in the network of any of
/// the addresses. It knows that of link-local addresses (systemd.network(5), GatewayOnLink=).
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
            metric => BEHIND,
        },
        ExtraAddressing::Dhcp { default_route } => context! {
            about,
            dhcp => "yes",
            default_route => if *default_route { "yes" } else { "no" },
            metric => BEHIND,
        },
    }
}

/// The domains in which short names are looked up: the recipe's, or else the node's own.
pub(super) fn domains(network: &Network) -> Option<String> {
    let own = network.domain.iter().filter(|_| network.search.is_empty());
    let all: Vec<String> = network
        .search
        .iter()
        .chain(own)
        .map(ToString::to_string)
        .collect();
    (!all.is_empty()).then(|| all.join(" "))
}
