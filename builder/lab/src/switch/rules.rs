//! Packet filtering rules that emulate a platform's network.
//!
//! Clouds and hypervisors do not connect machines with plain Ethernet. Some deliver packets by IP
//! address only, and some drop packets that have a spoofed source address or exceed the tunnel MTU.
//! These rules apply the same restrictions to each frame, without connection tracking.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// A MAC address.
pub(crate) type Mac = [u8; 6];

/// The gateway's locally administered MAC address.
pub(crate) const GATEWAY_MAC: Mac = [0x52, 0x55, 0x00, 0x00, 0x00, 0x01];

/// Restrictions that the switch applies to traffic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NetworkRules {
    pub reach: Reach,
    /// Whether to drop frames with a spoofed source address.
    pub guarded: bool,
    /// Maximum IP packet size in bytes. Larger packets are dropped.
    pub mtu: Option<u16>,
}

/// The peers that a machine can reach.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reach {
    /// All machines, on a single Ethernet segment.
    #[default]
    Flat,
    /// All machines, over IP only. Only the gateway answers ARP, and it routes by IP address.
    Routed,
    /// Machines in the same subnet directly, and all others through the gateway.
    Subnets,
    Alone,
}

/// A machine's network addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GuestAddress {
    pub mac: Mac,
    pub address: IpAddr,
    pub gateway: IpAddr,
}

/// The forwarding decision for a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ForwardDecision {
    /// Forward by destination MAC address.
    Flat,
    Gateway,
    /// Deliver to the machine with this IP address, or to the gateway if there is none.
    Deliver(IpAddr),
    Lost,
}

/// Standard Ethernet MTU in bytes.
const ETHERNET_MTU: u16 = 1500;

impl NetworkRules {
    /// Returns the effective MTU in bytes.
    pub fn mtu(&self) -> u16 {
        self.mtu.unwrap_or(ETHERNET_MTU)
    }

    /// Decides where to forward a frame. `from` is `None` for frames from the gateway.
    pub(super) fn route_frame(&self, from: Option<&GuestAddress>, frame: &[u8]) -> ForwardDecision {
        let packet = Packet::of(frame);
        if self
            .mtu
            .is_some_and(|mtu| packet.length() > usize::from(mtu))
        {
            return ForwardDecision::Lost;
        }
        let Some(guest) = from else {
            return ForwardDecision::Flat;
        };
        if self.guarded && !(frame.get(6..12) == Some(&guest.mac) && packet.has_valid_source(guest))
        {
            return ForwardDecision::Lost;
        }
        match self.reach {
            Reach::Flat => ForwardDecision::Flat,
            Reach::Subnets => match packet {
                Packet::Ip { to, .. } if frame.starts_with(&GATEWAY_MAC) => {
                    ForwardDecision::Deliver(to)
                }
                _ => ForwardDecision::Flat,
            },
            Reach::Alone => ForwardDecision::Gateway,
            Reach::Routed => match packet {
                Packet::Arp {
                    request: true,
                    target,
                    ..
                } if guest.gateway != target => ForwardDecision::Lost,
                // A unicast frame can only be addressed to the gateway's MAC.
                Packet::Ip { to, .. } if !is_multicast(frame) => ForwardDecision::Deliver(to),
                _ => ForwardDecision::Gateway,
            },
        }
    }
}

/// Whether a frame is multicast or broadcast.
fn is_multicast(frame: &[u8]) -> bool {
    frame.first().is_some_and(|first| first & 1 == 1)
}

/// The packet fields that the rules inspect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Packet {
    Arp {
        request: bool,
        sender: Ipv4Addr,
        target: Ipv4Addr,
    },
    Ip {
        from: IpAddr,
        to: IpAddr,
        /// Length in bytes, including the IP header.
        length: usize,
    },
    Other,
}

/// Length of the Ethernet header: two MAC addresses and the EtherType.
const HEADER: usize = 14;

impl Packet {
    fn of(frame: &[u8]) -> Self {
        Self::parse(frame).unwrap_or(Self::Other)
    }

    fn parse(frame: &[u8]) -> Option<Self> {
        let (header, packet) = frame.split_at_checked(HEADER)?;
        let number = |at: usize| -> Option<usize> {
            let bytes: [u8; 2] = packet.get(at..at + 2)?.try_into().ok()?;
            Some(usize::from(u16::from_be_bytes(bytes)))
        };
        let v4 = |at: usize| -> Option<Ipv4Addr> {
            let bytes: [u8; 4] = packet.get(at..at + 4)?.try_into().ok()?;
            Some(bytes.into())
        };
        let v6 = |at: usize| -> Option<IpAddr> {
            let bytes: [u8; 16] = packet.get(at..at + 16)?.try_into().ok()?;
            Some(Ipv6Addr::from(bytes).into())
        };
        Some(match header[12..] {
            // RFC 826, for Ethernet and IPv4
            [0x08, 0x06] => Self::Arp {
                request: number(6)? == 1,
                sender: v4(14)?,
                target: v4(24)?,
            },
            // RFC 791 3.1
            [0x08, 0x00] => Self::Ip {
                from: v4(12)?.into(),
                to: v4(16)?.into(),
                length: number(2)?,
            },
            // RFC 8200 3
            [0x86, 0xdd] => Self::Ip {
                from: v6(8)?,
                to: v6(24)?,
                length: number(4)? + 40,
            },
            _ => Self::Other,
        })
    }

    fn length(&self) -> usize {
        match self {
            Self::Ip { length, .. } => *length,
            Self::Arp { .. } | Self::Other => 0,
        }
    }

    /// Whether `guest` may send this packet: the source must be its own address, unspecified or
    /// link-local.
    fn has_valid_source(&self, guest: &GuestAddress) -> bool {
        let sender = match self {
            Self::Arp { sender, .. } => IpAddr::V4(*sender),
            Self::Ip { from, .. } => *from,
            Self::Other => return true,
        };
        let link_local = matches!(sender, IpAddr::V6(address) if address.is_unicast_link_local());
        sender == guest.address || sender.is_unspecified() || link_local
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    const GATEWAY: Mac = [2, 0, 0, 0, 0, 1];

    fn guest() -> GuestAddress {
        GuestAddress {
            mac: [2, 0, 0, 0, 0, 10],
            address: [10, 0, 0, 10].into(),
            gateway: [10, 0, 0, 1].into(),
        }
    }

    fn frame(to: Mac, from: Mac, kind: [u8; 2], packet: &[u8]) -> Vec<u8> {
        [&to[..], &from, &kind, packet].concat()
    }

    fn ip(from: [u8; 4], to: [u8; 4], length: u16) -> Vec<u8> {
        let mut packet = vec![0x45, 0];
        packet.extend(length.to_be_bytes());
        packet.extend([0; 8]);
        packet.extend(from);
        packet.extend(to);
        frame(GATEWAY, guest().mac, [0x08, 0x00], &packet)
    }

    fn arp(operation: u8, sender: [u8; 4], target: [u8; 4]) -> Vec<u8> {
        let mut packet = vec![0, 1, 8, 0, 6, 4, 0, operation];
        packet.extend(guest().mac);
        packet.extend(sender);
        packet.extend([0; 6]);
        packet.extend(target);
        frame([0xff; 6], guest().mac, [0x08, 0x06], &packet)
    }

    const OWN: [u8; 4] = [10, 0, 0, 10];
    const PEER: [u8; 4] = [10, 0, 0, 11];

    #[test]
    fn routed_network_resolves_only_the_gateway() {
        let rules = NetworkRules {
            reach: Reach::Routed,
            ..NetworkRules::default()
        };
        let way = |frame: &[u8]| rules.route_frame(Some(&guest()), frame);
        assert_eq!(way(&arp(1, OWN, PEER)), ForwardDecision::Lost);
        assert_eq!(way(&arp(1, OWN, [10, 0, 0, 1])), ForwardDecision::Gateway);
        assert_eq!(way(&arp(2, OWN, PEER)), ForwardDecision::Gateway);
        assert_eq!(
            way(&ip(OWN, PEER, 60)),
            ForwardDecision::Deliver(PEER.into())
        );
        let mut to_all = ip(OWN, [255; 4], 60);
        to_all[..6].fill(0xff);
        assert_eq!(way(&to_all), ForwardDecision::Gateway);
        // The gateway can reach every machine.
        assert_eq!(
            rules.route_frame(None, &arp(1, PEER, OWN)),
            ForwardDecision::Flat
        );
    }

    #[test]
    fn routes_between_subnets_only_through_the_gateway() {
        let rules = NetworkRules {
            reach: Reach::Subnets,
            ..NetworkRules::default()
        };
        let way = |frame: &[u8]| rules.route_frame(Some(&guest()), frame);
        assert_eq!(way(&arp(1, OWN, PEER)), ForwardDecision::Flat);
        let mut packet = ip(OWN, PEER, 60);
        assert_eq!(way(&packet), ForwardDecision::Flat);
        packet[..6].copy_from_slice(&GATEWAY_MAC);
        assert_eq!(way(&packet), ForwardDecision::Deliver(PEER.into()));
    }

    #[test]
    fn guarded_network_drops_spoofed_frames() {
        let rules = NetworkRules {
            guarded: true,
            ..NetworkRules::default()
        };
        let way = |frame: &[u8]| rules.route_frame(Some(&guest()), frame);
        assert_eq!(way(&ip(OWN, PEER, 60)), ForwardDecision::Flat);
        assert_eq!(way(&ip(PEER, OWN, 60)), ForwardDecision::Lost);
        // Address requests and duplicate address probes are allowed.
        assert_eq!(way(&ip([0; 4], [255; 4], 60)), ForwardDecision::Flat);
        assert_eq!(way(&arp(1, [0; 4], OWN)), ForwardDecision::Flat);
        assert_eq!(way(&arp(2, PEER, OWN)), ForwardDecision::Lost);
        let mut another_card = ip(OWN, PEER, 60);
        another_card[11] = 99;
        assert_eq!(way(&another_card), ForwardDecision::Lost);
    }

    #[test]
    fn oversized_packets_are_dropped_in_both_directions() {
        let rules = NetworkRules {
            mtu: Some(1450),
            ..NetworkRules::default()
        };
        for from in [None, Some(guest())] {
            let way = |length| rules.route_frame(from.as_ref(), &ip(OWN, PEER, length));
            assert_eq!(
                (way(1450), way(1451)),
                (ForwardDecision::Flat, ForwardDecision::Lost)
            );
        }
        let six = frame(GATEWAY, guest().mac, [0x86, 0xdd], &{
            let mut packet = vec![0x60, 0, 0, 0];
            packet.extend(1411_u16.to_be_bytes());
            packet.resize(40, 0);
            packet
        });
        assert_eq!(rules.route_frame(None, &six), ForwardDecision::Lost);
    }

    #[test]
    fn handles_truncated_frames() {
        let rules = NetworkRules {
            reach: Reach::Alone,
            guarded: true,
            mtu: Some(1450),
        };
        for length in 0..HEADER + 40 {
            let mut short = ip(OWN, PEER, 60);
            short.resize(length, 0);
            assert_matches!(
                rules.route_frame(Some(&guest()), &short),
                ForwardDecision::Gateway | ForwardDecision::Lost
            );
        }
    }
}
