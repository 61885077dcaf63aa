//! Keys of `[network]` and `[node.network]`.

pub(crate) mod bundle;
pub(crate) mod card;
pub(crate) mod extra;
pub(crate) mod link;
pub(crate) mod route;
pub(crate) mod wifi;

use super::forms::{
    DOMAIN as DOMAIN_FORM, HOSTS as HOSTS_FORM, INTERFACE as INTERFACE_FORM, IP, SAN,
    SUBNET as SUBNET_FORM,
};
use super::words::AddressMode;
use crate::checker::{
    BooleanForm, Key, ListOf, Located, OneOf, Optional, RepeatedSection, Required, SingleSection,
    TableKey, TablesKey,
};
use crate::keys::texts::{IpText, Subnet};
use crate::language::{DefaultSpec, Section};
use crate::values::{DomainName, HostsEntry, InterfaceName, San};

pub(crate) static NETWORK: Section = Section {
    name: "network",
    doc: "The network between the nodes.",
    overrides: None,
    own: &[
        &SUBNET.spec,
        &INTERFACE.spec,
        &link::VLAN.spec,
        &link::MTU.spec,
        &MODE.spec,
        &GATEWAY.spec,
        &ROUTED.spec,
        &ACCEPT_RA.spec,
        &DNS.spec,
        &SEARCH.spec,
        &NTP.spec,
        &DOMAIN.spec,
        &HOSTS.spec,
        &ROUTE.spec,
        &BOND.spec,
        &BRIDGE.spec,
        &EXTRA.spec,
        &WIFI.spec,
    ],
};

pub(crate) static NODE_NETWORK: Section = Section {
    name: "node.network",
    doc: "Overrides the network settings for this node. These keys replace the cluster's; an empty \
          array removes them.",
    overrides: Some(&NETWORK),
    own: &[
        &link::MAC.spec,
        &link::ADDRESSES.spec,
        &NODE_ROUTE.spec,
        &NODE_CARD.spec,
        &NODE_BOND.spec,
        &NODE_BRIDGE.spec,
        &NODE_EXTRA.spec,
        &NODE_WIFI.spec,
    ],
};

pub(crate) static SUBNET: Key<Subnet, Optional> = Key::optional(
    "subnet",
    &SUBNET_FORM,
    "each node is in its own network, and reaches the others through its `gateway`",
    "The subnet of all nodes, IPv4 or IPv6.",
)
.cluster_only(
    "for nodes in different networks, leave it out and add a prefix length to each `address`",
)
.aliases(&["cidr", "netmask", "prefix"]);

pub(crate) static INTERFACE: Key<InterfaceName, Optional> = Key::optional(
    "interface",
    &INTERFACE_FORM,
    "eth0; with Wi-Fi its interface, wlan0",
    "The network interface.",
)
.aliases(&["iface", "device"]);

pub(crate) static MODE: Key<AddressMode, Required> = Key::default(
    "mode",
    &OneOf::NEW,
    "\"static\"",
    "Where a node's address comes from.",
);

pub(crate) static GATEWAY: Key<IpText, Optional> = Key::optional(
    "gateway",
    &IP,
    "none",
    "The default gateway: an address in the subnet, a link-local IPv6 address (`fe80::1`), or, \
     with `routed`, no `subnet` or one of a single address (/32, /128), any address on the same \
     link. Only with `mode = \"static\"`.",
)
.aliases(&["router", "default_route"]);

pub(crate) static ROUTED: Key<bool, Optional> = Key::optional(
    "routed",
    &BooleanForm,
    "only in Google's and Hetzner's clouds, which nodes recognize",
    "Whether nodes reach each other only through the router, as in clouds that give each machine \
     a /32. The router is `gateway`, or else the subnet's first address. Only with `mode = \
     \"static\"`: DHCP provides it.",
)
.cluster_only("it is a property of the subnet, which all nodes share")
.aliases(&["onlink", "on_link", "point_to_point", "peer_to_peer"]);

pub(crate) static ACCEPT_RA: Key<bool, Optional> = Key::optional(
    "accept_ra",
    &BooleanForm,
    "only with `mode = \"dhcp\"`",
    "Whether the interface with the node's address takes IPv6 addresses and routes from router \
     advertisements (SLAAC).",
)
.aliases(&[
    "ra",
    "slaac",
    "ipv6",
    "accept-ra",
    "ipv6_accept_ra",
    "router_advertisements",
]);

pub(crate) static DNS: Key<Vec<Located<IpText>>, Required> = Key::default(
    "dns",
    &ListOf(&IP),
    "[]",
    "Name servers. With `mode = \"dhcp\"`, they replace those from the DHCP server.",
)
.aliases(&["nameservers", "resolvers"]);

pub(crate) static SEARCH: Key<Vec<Located<DomainName>>, Required> = Key::default(
    "search",
    &ListOf(&DOMAIN_FORM),
    "[]",
    "Search domains for short names.",
)
.aliases(&["search_domains", "domains"]);

pub(crate) static NTP: Key<Vec<Located<San>>, Required> = Key::default(
    "ntp",
    &ListOf(&SAN),
    "[]",
    "Time servers. Default: those built into Debian's systemd-timesyncd.",
)
.aliases(&["time", "timeservers"]);

pub(crate) static DOMAIN: Key<DomainName, Optional> = Key::optional(
    "domain",
    &DOMAIN_FORM,
    "none",
    "The nodes' domain. It adds the nodes' full names to every /etc/hosts and to their certificates.",
)
.aliases(&["fqdn", "dns_domain"]);

pub(crate) static HOSTS: Key<Vec<Located<HostsEntry>>, Required> = Key::default(
    "hosts",
    &ListOf(&HOSTS_FORM),
    "[]",
    "Additional lines for /etc/hosts, which already contains the names of all nodes.",
)
.aliases(&["hosts_entries", "aliases"]);

const ROUTE_AKA: &[&str] = &["routes", "static_route", "static_routes"];
const BOND_AKA: &[&str] = &["bonds", "bonding", "lacp"];
const BRIDGE_AKA: &[&str] = &["bridges", "switch"];
const EXTRA_AKA: &[&str] = &["interfaces", "extras", "additional"];
const WIFI_AKA: &[&str] = &["wlan", "wireless", "wi-fi"];

pub(crate) static ROUTE: TablesKey = TablesKey::new(
    "route",
    &RepeatedSection(&route::ROUTE),
    DefaultSpec::Depends("none"),
    "Routes to other networks.",
)
.aliases(ROUTE_AKA);

pub(crate) static NODE_ROUTE: TablesKey = TablesKey::new(
    "route",
    &RepeatedSection(&route::NODE_ROUTE),
    DefaultSpec::Inherited("network"),
    "This node's routes to other networks.",
)
.aliases(ROUTE_AKA);

pub(crate) static BOND: TablesKey = TablesKey::new(
    "bond",
    &RepeatedSection(&bundle::BOND),
    DefaultSpec::Depends("none"),
    "Bonded interfaces.",
)
.aliases(BOND_AKA);

pub(crate) static NODE_BOND: TablesKey = TablesKey::new(
    "bond",
    &RepeatedSection(&bundle::NODE_BOND),
    DefaultSpec::Inherited("network"),
    "This node's bonded interfaces.",
)
.aliases(BOND_AKA);

pub(crate) static BRIDGE: TablesKey = TablesKey::new(
    "bridge",
    &RepeatedSection(&bundle::BRIDGE),
    DefaultSpec::Depends("none"),
    "Bridges on all nodes.",
)
.aliases(BRIDGE_AKA);

pub(crate) static NODE_BRIDGE: TablesKey = TablesKey::new(
    "bridge",
    &RepeatedSection(&bundle::NODE_BRIDGE),
    DefaultSpec::Inherited("network"),
    "Bridges on this node.",
)
.aliases(BRIDGE_AKA);

pub(crate) static NODE_CARD: TablesKey = TablesKey::new(
    "card",
    &RepeatedSection(&card::CARD),
    DefaultSpec::Depends("none"),
    "Names for this node's network cards.",
)
.aliases(&["cards", "nic", "nics"]);

pub(crate) static EXTRA: TablesKey = TablesKey::new(
    "extra",
    &RepeatedSection(&extra::EXTRA),
    DefaultSpec::Depends("none"),
    "Additional interfaces on all nodes.",
)
.aliases(EXTRA_AKA);

pub(crate) static NODE_EXTRA: TablesKey = TablesKey::new(
    "extra",
    &RepeatedSection(&extra::NODE_EXTRA),
    DefaultSpec::Inherited("network"),
    "This node's additional interfaces.",
)
.aliases(EXTRA_AKA);

pub(crate) static WIFI: TableKey = TableKey::new(
    "wifi",
    &SingleSection(&wifi::WIFI),
    DefaultSpec::Depends("no Wi-Fi"),
    "The wireless network. Raspberry Pi only.",
)
.aliases(WIFI_AKA);

pub(crate) static NODE_WIFI: TableKey = TableKey::new(
    "wifi",
    &SingleSection(&wifi::NODE_WIFI),
    DefaultSpec::Inherited("network"),
    "Overrides the Wi-Fi settings for this node.",
)
.aliases(WIFI_AKA);
