//! A DHCP server (RFC 2131) that identifies nodes by MAC address and leases each its address from
//! the recipe.

use super::host::NetworkHost;
use crate::switch::{NetworkRules, Reach};
use ipnet::IpNet;
use smoltcp::iface::{SocketHandle, SocketSet};
use smoltcp::socket::udp;
use smoltcp::wire::{
    DhcpMessageType, DhcpOption, DhcpPacket, DhcpRepr, EthernetAddress, IpEndpoint,
};
use std::net::{IpAddr, Ipv4Addr};

const SERVER_PORT: u16 = 67;
const CLIENT_PORT: u16 = 68;
/// The name server option (RFC 2132 3.8).
const NAME_SERVERS: u8 = 6;
/// The interface MTU option (RFC 2132 5.1).
const MTU: u8 = 26;
/// The classless static route option (RFC 3442). A client that accepts it ignores the router
/// option.
const ROUTES: u8 = 121;
/// Lease time in seconds.
const LEASE: u32 = 24 * 3600;

pub(super) struct DhcpServer {
    own: Ipv4Addr,
    mask: Ipv4Addr,
    rules: NetworkRules,
    leases: Vec<(EthernetAddress, Ipv4Addr, Ipv4Addr)>,
    socket: SocketHandle,
}

impl DhcpServer {
    /// Creates a server, or returns `None` if the network is not IPv4.
    pub(super) fn new(
        own: IpAddr,
        subnet: Option<IpNet>,
        hosts: &[NetworkHost],
        rules: NetworkRules,
        sockets: &mut SocketSet<'_>,
    ) -> Option<Self> {
        let IpAddr::V4(own) = own else {
            return None;
        };
        let leases = hosts
            .iter()
            .filter_map(|host| match (host.address, host.router) {
                (IpAddr::V4(address), Some(IpAddr::V4(router))) => {
                    Some((EthernetAddress(host.mac), address, router))
                }
                (IpAddr::V4(address), _) => Some((EthernetAddress(host.mac), address, own)),
                _ => None,
            });
        let buffer =
            || udp::PacketBuffer::new(vec![udp::PacketMetadata::EMPTY; 16], vec![0; 16 << 10]);
        let mut socket = udp::Socket::new(buffer(), buffer());
        socket.bind(SERVER_PORT).ok()?;
        Some(Self {
            own,
            mask: match subnet {
                Some(IpNet::V4(subnet)) if rules.reach != Reach::Routed => subnet.netmask(),
                // Only the gateway is on the link.
                _ => Ipv4Addr::BROADCAST,
            },
            rules,
            leases: leases.collect(),
            socket: sockets.add(socket),
        })
    }

    /// Replies to all pending requests.
    pub(super) fn answer_pending(&mut self, sockets: &mut SocketSet<'_>) {
        let socket = sockets.get_mut::<udp::Socket<'_>>(self.socket);
        while let Ok((question, _)) = socket.recv() {
            let Some(answer) = self.build_reply(question) else {
                continue;
            };
            // Broadcast, since the client has no address yet. If the queue is full, the reply is
            // dropped and the client retries.
            let everybody = IpEndpoint::new(Ipv4Addr::BROADCAST.into(), CLIENT_PORT);
            let _ = socket.send_slice(&answer, everybody);
        }
    }

    /// Builds the reply to a packet. Returns `None` if it is not a request or comes from an unknown
    /// client.
    fn build_reply(&self, question: &[u8]) -> Option<Vec<u8>> {
        let packet = DhcpPacket::new_checked(question).ok()?;
        let asked = DhcpRepr::parse(&packet).ok()?;
        let (_, address, router) = self
            .leases
            .iter()
            .find(|(mac, ..)| *mac == asked.client_hardware_address)?;
        let other = |asked: Option<Ipv4Addr>| asked.is_some_and(|asked| asked != *address);
        let message_type = match asked.message_type {
            DhcpMessageType::Discover => DhcpMessageType::Offer,
            DhcpMessageType::Request
                if other(asked.server_identifier.filter(|id| *id != self.own)) =>
            {
                return None;
            }
            DhcpMessageType::Request if other(asked.requested_ip) => DhcpMessageType::Nak,
            DhcpMessageType::Request => DhcpMessageType::Ack,
            _ => return None,
        };
        let refused = message_type == DhcpMessageType::Nak;
        let own = self.own.octets();
        let mtu = self.rules.mtu.map(u16::to_be_bytes);
        let routes = encode_routes(*router);
        let mut options = vec![DhcpOption {
            kind: NAME_SERVERS,
            data: &own,
        }];
        options.extend(mtu.as_ref().map(|mtu| DhcpOption {
            kind: MTU,
            data: mtu,
        }));
        if self.mask == Ipv4Addr::BROADCAST {
            options.push(DhcpOption {
                kind: ROUTES,
                data: &routes,
            });
        }
        let answer = DhcpRepr {
            message_type,
            transaction_id: asked.transaction_id,
            secs: 0,
            client_hardware_address: asked.client_hardware_address,
            client_ip: Ipv4Addr::UNSPECIFIED,
            your_ip: if refused {
                Ipv4Addr::UNSPECIFIED
            } else {
                *address
            },
            server_ip: self.own,
            router: (!refused).then_some(*router),
            subnet_mask: (!refused).then_some(self.mask),
            relay_agent_ip: Ipv4Addr::UNSPECIFIED,
            broadcast: true,
            requested_ip: None,
            client_identifier: asked.client_identifier,
            server_identifier: Some(self.own),
            parameter_request_list: None,
            dns_servers: None,
            max_size: None,
            lease_duration: (!refused).then_some(LEASE),
            renew_duration: None,
            rebind_duration: None,
            additional_options: if refused { &[] } else { &options },
        };
        let mut bytes = vec![0; answer.buffer_len()];
        let mut packet = DhcpPacket::new_unchecked(&mut bytes);
        answer.emit(&mut packet).ok()?;
        Some(bytes)
    }
}

/// Encodes an on-link route to a router outside the client's subnet, and a default route through
/// it.
fn encode_routes(router: Ipv4Addr) -> Vec<u8> {
    let router = router.octets();
    let (to_router, on_link) = ([&[32][..], &router].concat(), [0; 4]);
    [&to_router[..], &on_link, &[0], &router].concat()
}
