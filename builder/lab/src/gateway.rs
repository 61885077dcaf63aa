//! The way from loopback to the members' ports, and what else a network has next to its nodes.
//!
//! A small host of its own (smoltcp's TCP/IP stack, in this process) sits on the switch. It has
//! a free address of the subnet and the addresses of the routers that the nodes expect, so that
//! they find a neighbour there; it forwards loopback ports to the nodes, as whichever client the
//! nodes' firewalls let in; and it answers DHCP (IPv4) with the addresses that the recipe
//! reserves. It passes nothing on: guests reach nothing through it.

mod dhcp;
mod forward;
mod host;
mod link;

pub use host::{Forward, Host};

use crate::switch::Switch;
use dhcp::Server;
use forward::ForwardListener;
use imgbuild_base::{AnyError, Failure};
use ipnet::IpNet;
use link::SwitchLink;
use smoltcp::iface::{Config, Interface, PollResult, SocketSet};
use smoltcp::time::Instant;
use smoltcp::wire::{EthernetAddress, HardwareAddress, IpCidr};
use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// Its network card's address, locally administered.
const MAC: EthernetAddress = EthernetAddress([0x52, 0x55, 0x00, 0x00, 0x00, 0x01]);
/// Its link-local address: neighbour discovery has such senders (RFC 4861).
const LINK_LOCAL: Ipv6Addr = Ipv6Addr::new(0xfe80, 0, 0, 0, 0x5055, 0xff, 0xfe00, 1);
/// How long it sleeps at most: a new connection on loopback waits so long.
const IDLE: Duration = Duration::from_millis(20);
/// The same while data flows.
const BUSY: Duration = Duration::from_millis(5);
/// After this long without a packet it is idle, although connections may be open.
const QUIET: Duration = Duration::from_millis(100);

/// The loopback ports that lead to one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ports {
    /// To the port etcd serves clients on, when it is a member.
    pub client: Option<u16>,
    /// To its ssh server, when it has one.
    pub ssh: Option<u16>,
}

/// The running gateway. Dropping it ends it.
#[derive(Debug)]
pub struct Gateway {
    address: IpAddr,
    ports: Vec<u16>,
    over: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Gateway {
    /// Starts it on a switch, for the hosts of a subnet, with these forwarded ports.
    pub fn start(
        switch: &Switch,
        subnet: IpNet,
        hosts: &[Host],
        forwards: &[Forward],
    ) -> Result<Self, AnyError> {
        let own = free_address(subnet, hosts).ok_or_else(|| {
            Failure::Cluster.error(format!(
                "the subnet {subnet} has no free address for the gateway to this machine"
            ))
        })?;
        let rules = switch.rules();
        let mut cable = SwitchLink::plug_into(switch, rules.mtu())?;
        let config = Config::new(HardwareAddress::Ethernet(MAC));
        let mut interface = Interface::new(config, &mut cable, Instant::now());
        let mut full = false;
        interface.update_ip_addrs(|addresses| {
            for cidr in cidrs(own, subnet, hosts, forwards) {
                full |= addresses.push(cidr).is_err();
            }
        });
        if full {
            let text = "the recipe has more routers and clients than the gateway can emulate";
            return Err(Failure::Cluster.error(text));
        }
        let mut sockets = SocketSet::new(Vec::new());
        let mut listening = forwards
            .iter()
            .map(|forward| ForwardListener::new(*forward))
            .collect::<io::Result<Vec<_>>>()?;
        let ports = listening.iter().map(ForwardListener::port).collect();
        let mut server = Server::new(own, subnet, hosts, rules, &mut sockets);
        let over = Arc::new(AtomicBool::new(false));
        let ended = Arc::clone(&over);
        let thread = std::thread::Builder::new()
            .name("gateway".to_owned())
            .spawn(move || {
                let mut last_packet = std::time::Instant::now();
                while !ended.load(Ordering::Relaxed) {
                    let busy = last_packet.elapsed() < QUIET;
                    let longest = if busy { BUSY } else { IDLE };
                    let due = interface.poll_delay(Instant::now(), &sockets);
                    let due = due.map_or(longest, |due| longest.min(due.into()));
                    cable.wait(due);
                    let received = interface.poll(Instant::now(), &mut cable, &mut sockets);
                    if let Some(server) = &mut server {
                        server.answer(&mut sockets);
                    }
                    for one in &mut listening {
                        one.accept(&mut interface, &mut sockets);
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
            over,
            thread: Some(thread),
        })
    }

    /// Its own address on the nodes' network.
    #[must_use]
    pub const fn address(&self) -> IpAddr {
        self.address
    }

    /// The loopback ports, in the order of the forwarded ones.
    #[must_use]
    pub fn ports(&self) -> &[u16] {
        &self.ports
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // A thread that panicked is over too.
            let _ = thread.join();
        }
    }
}

/// The highest address of the subnet that neither a node nor a router has.
fn free_address(subnet: IpNet, hosts: &[Host]) -> Option<IpAddr> {
    let taken = |address: &IpAddr| {
        hosts
            .iter()
            .any(|host| host.address == *address || host.router == Some(*address))
    };
    // Among so many one is free, or none is.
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

/// All its addresses, each once.
fn cidrs(own: IpAddr, subnet: IpNet, hosts: &[Host], forwards: &[Forward]) -> Vec<IpCidr> {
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
            let inside = subnet.contains(&address);
            let whole = if address.is_ipv4() { 32 } else { 128 };
            let prefix = if inside { subnet.prefix_len() } else { whole };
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
