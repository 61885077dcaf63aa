//! Forwards loopback ports to the nodes, and provides the other services that they expect on their
//! network.
//!
//! The gateway is a small in-process host on the switch, built on smoltcp's TCP/IP stack. It takes
//! a free address in the subnet, plus the router addresses that the nodes expect, so that they find
//! a neighbour there. It forwards loopback ports to the nodes from a source address that their
//! firewalls allow, and answers DHCP (IPv4) with the addresses reserved in the recipe. The switch
//! routes between nodes on its behalf; guests cannot reach anything else through it.

mod dhcp;
mod forward;
mod host;
mod link;

pub use host::{ForwardRule, NetworkHost};

use crate::switch::{GATEWAY_MAC, Switch};
use dhcp::DhcpServer;
use forward::{ForwardListener, SourcePorts};
use imgbuild_base::{AnyError, Failure};
use ipnet::IpNet;
use link::SwitchLink;
use smoltcp::iface::{Config, Interface, PollResult, SocketSet};
use smoltcp::time::Instant;
use smoltcp::wire::{EthernetAddress, HardwareAddress, IpCidr};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

const MAC: EthernetAddress = EthernetAddress(GATEWAY_MAC);
/// The gateway's link-local address, needed as a source for neighbour discovery (RFC 4861).
const LINK_LOCAL: Ipv6Addr = Ipv6Addr::new(0xfe80, 0, 0, 0, 0x5055, 0xff, 0xfe00, 1);
/// Polling interval while idle, which bounds the delay for a new loopback connection.
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Polling interval while data is flowing.
const BUSY_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Time without packets after which the gateway counts as idle, even with open connections.
const IDLE_AFTER: Duration = Duration::from_millis(100);

/// The loopback ports forwarded to one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodePorts {
    /// Forwarded to etcd's client port, if the node is a member.
    pub client: Option<u16>,
    /// Forwarded to the ssh server, if the node has one.
    pub ssh: Option<u16>,
    /// The additional ports that were requested.
    pub others: Vec<ForwardedPort>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForwardedPort {
    pub loopback: u16,
    pub node: u16,
}

/// A running gateway. Stops when dropped.
#[derive(Debug)]
pub struct Gateway {
    address: IpAddr,
    ports: Vec<u16>,
    /// The nodes' ports, in the order of `ports`.
    targets: Vec<Arc<AtomicU16>>,
    over: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Gateway {
    /// Starts a gateway on `switch` that serves `hosts` in `subnet` and forwards the given ports.
    /// Without a subnet, its own address is in the [`outside_network`].
    pub fn start(
        switch: &Switch,
        subnet: Option<IpNet>,
        hosts: &[NetworkHost],
        forwards: &[ForwardRule],
    ) -> Result<Self, AnyError> {
        let outside = || hosts.first().map(|host| outside_network(host.address));
        let network = subnet.or_else(outside).unwrap_or_default();
        let own = free_address(network, hosts).ok_or_else(|| {
            Failure::Cluster.error(format!(
                "the subnet {network} has no free address for the gateway to this machine"
            ))
        })?;
        let rules = switch.rules();
        let mut cable = SwitchLink::plug_into(switch, rules.mtu())?;
        let config = Config::new(HardwareAddress::Ethernet(MAC));
        let mut interface = Interface::new(config, &mut cable, Instant::now());
        let mut full = false;
        interface.update_ip_addrs(|addresses| {
            for cidr in gateway_cidrs(own, subnet, hosts, forwards) {
                full |= addresses.push(cidr).is_err();
            }
        });
        if full {
            let text = "the recipe has more routers and clients than the gateway can emulate";
            return Err(Failure::Cluster
                .error(text)
                .hint("pass --node to run fewer nodes"));
        }
        let mut sockets = SocketSet::new(Vec::new());
        let mut listening = forwards
            .iter()
            .map(|forward| ForwardListener::new(*forward))
            .collect::<Result<Vec<_>, _>>()?;
        let ports = listening.iter().map(ForwardListener::port).collect();
        let targets = listening.iter().map(|one| one.target.clone()).collect();
        let mut server = DhcpServer::new(own, subnet, hosts, rules, &mut sockets);
        let over = Arc::new(AtomicBool::new(false));
        let ended = Arc::clone(&over);
        let thread = std::thread::Builder::new()
            .name("gateway".to_owned())
            .spawn(move || {
                let mut source_ports = SourcePorts::new();
                let mut last_packet = std::time::Instant::now();
                while !ended.load(Ordering::Relaxed) {
                    let busy = last_packet.elapsed() < IDLE_AFTER;
                    let longest = if busy {
                        BUSY_POLL_INTERVAL
                    } else {
                        IDLE_POLL_INTERVAL
                    };
                    let due = interface.poll_delay(Instant::now(), &sockets);
                    let due = due.map_or(longest, |due| longest.min(due.into()));
                    cable.wait_for_frame(due);
                    let received = interface.poll(Instant::now(), &mut cable, &mut sockets);
                    if let Some(server) = &mut server {
                        server.answer_pending(&mut sockets);
                    }
                    for one in &mut listening {
                        one.accept(&mut interface, &mut sockets, &mut source_ports);
                        one.pump(&mut sockets);
                    }
                    let sent = interface.poll(Instant::now(), &mut cable, &mut sockets);
                    if [received, sent].contains(&PollResult::SocketStateChanged) {
                        last_packet = std::time::Instant::now();
                    }
                }
            })?;
        Ok(Self {
            address: own,
            ports,
            targets,
            over,
            thread: Some(thread),
        })
    }

    /// Returns the gateway's address on the nodes' network.
    pub const fn address(&self) -> IpAddr {
        self.address
    }

    /// Returns the loopback ports, in the order of the forwards.
    pub fn ports(&self) -> &[u16] {
        &self.ports
    }

    /// Forwards new connections at a loopback port to a different port of the same node.
    pub fn redirect(&self, loopback: u16, to: u16) {
        let mut forwards = self.ports.iter().zip(&self.targets);
        if let Some((_, target)) = forwards.find(|(port, _)| **port == loopback) {
            target.store(to, Ordering::Relaxed);
        }
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // A panicked thread has stopped too.
            let _ = thread.join();
        }
    }
}

/// Returns the gateway's network for nodes that share none: the benchmarking range of the node's
/// address family (RFC 2544, RFC 5180).
pub fn outside_network(node: IpAddr) -> IpNet {
    match node {
        IpAddr::V4(_) => IpNet::new_assert(Ipv4Addr::new(198, 18, 0, 0).into(), 15),
        IpAddr::V6(_) => IpNet::new_assert(Ipv6Addr::new(0x2001, 2, 0, 0, 0, 0, 0, 0).into(), 48),
    }
}

/// Returns the highest address in the subnet that is not used by a node or router.
fn free_address(subnet: IpNet, hosts: &[NetworkHost]) -> Option<IpAddr> {
    let taken = |address: &IpAddr| {
        hosts
            .iter()
            .any(|host| host.address == *address || host.router == Some(*address))
    };
    // Each host uses at most two addresses, so this many candidates are enough.
    let candidates = hosts.len() * 2 + 1;
    match subnet {
        IpNet::V4(net) => {
            let last = u32::from(net.broadcast());
            let first = u32::from(net.network()) + 1;
            (first..last)
                .rev()
                .take(candidates)
                .map(|address| IpAddr::V4(address.into()))
                .find(|address| !taken(address))
        }
        IpNet::V6(net) => {
            let last = u128::from(net.broadcast());
            let first = u128::from(net.network()) + 1;
            (first..=last)
                .rev()
                .take(candidates)
                .map(|address| IpAddr::V6(address.into()))
                .find(|address| !taken(address))
        }
    }
}

/// Returns all of the gateway's addresses, without duplicates.
fn gateway_cidrs(
    own: IpAddr,
    subnet: Option<IpNet>,
    hosts: &[NetworkHost],
    forwards: &[ForwardRule],
) -> Vec<IpCidr> {
    let mut all = vec![own];
    all.extend(hosts.iter().filter_map(|host| host.router));
    all.extend(forwards.iter().filter_map(|forward| forward.from));
    let mut seen: Vec<IpAddr> = Vec::new();
    all.retain(|address| {
        let new = !seen.contains(address);
        seen.push(*address);
        new
    });
    let mut cidrs: Vec<IpCidr> = all
        .into_iter()
        .map(|address| {
            let whole = if address.is_ipv4() { 32 } else { 128 };
            let prefix = match subnet {
                Some(subnet) if subnet.contains(&address) => subnet.prefix_len(),
                // Every node is on the gateway's link, whatever its address.
                None if address == own => 0,
                _ => whole,
            };
            IpCidr::new(address.into(), prefix)
        })
        .collect();
    if own.is_ipv6() {
        cidrs.push(IpCidr::new(LINK_LOCAL.into(), 64));
    }
    cidrs
}

#[cfg(test)]
mod tests;
