//! Filters for IP addresses and networks.

use crate::render::values::invalid_operation;
use ipnet::IpNet;
use minijinja::Error;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Appends a port to an address or a host name, with brackets around an IPv6 address.
pub(super) fn with_port(host: &str, port: u16) -> String {
    match host.parse::<Ipv6Addr>() {
        Ok(_) => format!("[{host}]:{port}"),
        Err(_) => format!("{host}:{port}"),
    }
}

fn parse_network(text: &str) -> Result<IpNet, Error> {
    let expected =
        |_| invalid_operation(format!("{text:?} is not a network such as 10.244.0.0/16"));
    text.parse().map_err(expected)
}

/// Returns the address at `offset` in `network`, if it is that large.
fn address_at(network: IpNet, offset: u128) -> Option<IpAddr> {
    let address = match network.network() {
        IpAddr::V4(first) => {
            Ipv4Addr::from_bits(first.to_bits().checked_add(offset.try_into().ok()?)?).into()
        }
        IpAddr::V6(first) => Ipv6Addr::from_bits(first.to_bits().checked_add(offset)?).into(),
    };
    Some(address).filter(|address: &IpAddr| network.contains(address))
}

pub(super) fn nthhost(text: &str, number: u64) -> Result<String, Error> {
    let address = address_at(parse_network(text)?, number.into());
    let address =
        address.ok_or_else(|| invalid_operation(format!("{text} has no address {number}")))?;
    Ok(address.to_string())
}

/// Divides a network into subnets of the given prefix length, and returns the one at `index`.
pub(super) fn ipsubnet(text: &str, prefix: u8, index: u64) -> Result<String, Error> {
    let network = parse_network(text)?;
    let subnet = || {
        let host_bits = network.max_prefix_len().checked_sub(prefix)?;
        let offset = 1_u128
            .checked_shl(host_bits.into())?
            .checked_mul(index.into())?;
        let subnet = IpNet::new(address_at(network, offset)?, prefix).ok()?;
        network.contains(&subnet).then(|| subnet.to_string())
    };
    subnet().ok_or_else(|| {
        invalid_operation(format!("{text} has no /{prefix} subnet with index {index}"))
    })
}
