//! Checks MTUs for conflicts with other settings.

use crate::checker::{KeyDeclaration, Located, Reported, Table, error_at};
use crate::error::RecipeError;
use crate::keys::network::{self, link};
use crate::resolved::{ExtraAddressing, Network};
use crate::values::{Mtu, link_name};
use std::ops::Range;

/// Checks the MTU of an additional interface. DHCP implies IPv6.
pub(super) fn check_extra(
    table: &Table<'_>,
    mtu: Option<Located<Mtu>>,
    addressing: &ExtraAddressing,
) -> Result<Option<Mtu>, Reported> {
    let has_ipv6 = match addressing {
        ExtraAddressing::Dhcp { .. } => true,
        ExtraAddressing::Static { addresses, .. } => {
            addresses.iter().any(|own| own.addr().is_ipv6())
        }
    };
    match mtu {
        Some(found) if has_ipv6 && !found.value.fits_ipv6() => {
            let path = table.key_path(&link::MTU);
            let mistake = ipv6_mtu_error(found.span, &path, found.value);
            Err(table.checker().report(mistake))
        }
        found => Ok(found.map(|found| found.value)),
    }
}

/// Returns the error for an MTU below the IPv6 minimum (RFC 8200, section 5).
pub(in crate::load) fn ipv6_mtu_error(span: Range<usize>, path: &str, mtu: Mtu) -> RecipeError {
    error_at(
        span,
        format!("`{path}`: an MTU of {mtu} is too small for IPv6"),
    )
    .label("expected at least 1280")
    .help("use 1280 or more; only interfaces with static IPv4 addresses can have less")
}

/// Checks that a VLAN's MTU does not exceed that of its parent interface. A parent without
/// addresses adapts to its VLANs.
pub(super) fn check_vlans(table: &Table<'_>, network: &Network) -> Result<(), Reported> {
    let own = (&network.interface, network.vlan, network.mtu);
    let extras = network
        .extra
        .iter()
        .map(|extra| (&extra.interface, extra.vlan, extra.mtu));
    let links: Vec<_> = std::iter::once(own).chain(extras).collect();
    for (at, &(interface, vlan, mtu)) in links.iter().enumerate() {
        let below = links.iter().find(|it| (it.0, it.1) == (interface, None));
        let room = below.map(|below| below.2.unwrap_or(Mtu::ETHERNET));
        let (Some(vlan), Some(mtu), Some(room)) = (vlan, mtu, room) else {
            continue;
        };
        if mtu <= room {
            continue;
        }
        let written: &'static dyn KeyDeclaration = match at {
            0 => &link::MTU,
            _ => &network::EXTRA,
        };
        let place = table.span_of(written).unwrap_or_else(|| table.span());
        let name = link_name(interface, Some(vlan));
        let message =
            format!("`mtu`: the VLAN {name} has an MTU of {mtu}, but {interface} only {room}");
        return Err(table.checker().report(
            error_at(place, message)
                .label(format!("expected at most {room}"))
                .help(format!("or give {interface} an `mtu` of {mtu} or more")),
        ));
    }
    Ok(())
}
