//! Checks interface names. Unless the recipe names a card, nodes use the kernel's name, because
//! their command line disables predictable naming (`net.ifnames=0`).

use super::one_node::NodeContext;
use crate::checker::error_at;
use crate::keys::network;
use crate::resolved::{Board, ContentSource, UserFile, Warning, WifiSecurity};
use crate::values::{InterfaceName, MacAddress};

/// Debian packages that can join a wireless network when configured by files in the recipe.
const SUPPLICANTS: [&str; 4] = ["connman", "iwd", "network-manager", "wpasupplicant"];

enum NamingScheme {
    /// A kernel name: a prefix and a number.
    Kernel,
    /// A predictable name (systemd.net-naming-scheme(7)), which nodes do not use.
    Predictable,
    Loopback,
    /// An unknown scheme. The recipe would have to create the interface.
    Other,
}

fn naming_scheme(name: &str) -> NamingScheme {
    // Prefixes that drivers use before udev renames an interface.
    const KERNEL: [&str; 5] = ["eth", "wlan", "usb", "wwan", "ib"];
    const KINDS: [&str; 5] = ["en", "wl", "ww", "ib", "sl"];
    if name == "lo" {
        return NamingScheme::Loopback;
    }
    let numbered = |prefix: &&str| {
        name.strip_prefix(*prefix)
            .is_some_and(|rest| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_digit()))
    };
    if KERNEL.iter().any(numbered) {
        return NamingScheme::Kernel;
    }
    // Named after a slot, bus path, firmware index, MAC address or device tree alias.
    let by_place = |kind: &&str| {
        let rest = name.strip_prefix(*kind).unwrap_or_default();
        let mut letters = rest.chars();
        matches!(
            letters.next(),
            Some('a' | 'b' | 'c' | 'd' | 'o' | 'p' | 's' | 'u' | 'v' | 'x')
        ) && letters
            .next()
            .is_some_and(|second| second.is_ascii_hexdigit())
            || rest.starts_with('P')
    };
    if KINDS.iter().any(by_place) {
        NamingScheme::Predictable
    } else {
        NamingScheme::Other
    }
}

/// Whether `name` is a wireless interface that nothing in the recipe connects to a network.
fn is_unconfigured_wifi(at: &NodeContext<'_>, name: &InterfaceName) -> bool {
    let joined = at.node.network.wifi.as_ref();
    let packages = &at.recipe().image.packages;
    name.as_str().starts_with("wlan")
        && joined.is_none_or(|wifi| wifi.interface != *name)
        && !packages
            .iter()
            .any(|package| SUPPLICANTS.contains(&package.as_str()))
}

/// Whether a `.netdev` or `.link` file may mention `name`, or a unit has it as its instance, as in
/// `wg-quick@wg0.service`.
fn may_create_interface(at: &NodeContext<'_>, name: &InterfaceName) -> bool {
    let system = &at.node.system;
    let is_definition = |file: &&UserFile| {
        let ending = file.path.name().rsplit('.').next();
        matches!(ending, Some("netdev" | "link"))
    };
    let may_mention = |file: &UserFile| match file.content.data() {
        Some(ContentSource::Text(text)) => text.contains(name.as_str()),
        // Other files are read only by a build.
        other => other.is_some(),
    };
    let instance = format!("@{name}.");
    let mut units = system.units.iter();
    system.files.iter().filter(is_definition).any(may_mention)
        || units.any(|unit| unit.name.as_str().contains(&instance))
}

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let own = &at.node.network;
    if own
        .wifi
        .as_ref()
        .is_some_and(|wifi| wifi.security == WifiSecurity::Wpa3)
    {
        warnings.push(Warning::Wpa3 {
            node: at.node.name.clone(),
        });
    }
    let mut check = |name: &InterfaceName, mac: Option<MacAddress>, extra: bool| {
        let (span, path) = if extra {
            let (span, path) = at.locate_network_key(&network::EXTRA);
            (span, format!("{path}.interface"))
        } else {
            at.locate_network_key(&network::INTERFACE)
        };
        let refuse = |why: &str, label: &str, help: &str| {
            let message = format!("`{path}`: {why}");
            at.report(error_at(span.clone(), message).label(label).help(help));
        };
        match (naming_scheme(name.as_str()), mac) {
            (NamingScheme::Loopback, _) => refuse(
                "lo is the loopback interface: nothing outside the node can reach it",
                "not a network card",
                "specify a network card, such as \"eth0\"",
            ),
            (NamingScheme::Kernel, None) if is_unconfigured_wifi(at, name) => refuse(
                &format!("{name} is a wireless interface, but no Wi-Fi network is configured"),
                "there is no [network.wifi]",
                match at.node.machine().board {
                    Board::Vm => "a virtual machine has network cards named eth0, eth1, ...",
                    Board::RaspberryPi => {
                        "add [network.wifi] with `country`, `ssid` and `passphrase_file`, or use \"eth0\""
                    }
                },
            ),
            // With a MAC address the card gets this name.
            (_, Some(_)) | (NamingScheme::Kernel, None) => {}
            (NamingScheme::Other, None) if may_create_interface(at, name) => {}
            (NamingScheme::Predictable, None) => refuse(
                &format!(
                    "nodes have no interface {name}: the kernel names interfaces in the order of \
                     detection (net.ifnames=0)"
                ),
                "expected eth0, eth1, ... (wlan0 for Wi-Fi)",
                "with one network card, remove it; with several, use `interface = \"eth1\"`, or \
                 select the card by its MAC address with `mac = \"...\"` in [node.network]",
            ),
            (NamingScheme::Other, None) => warnings.push(Warning::UnknownInterface {
                node: at.node.name.clone(),
                interface: name.clone(),
            }),
        }
    };
    let is_bundle = |name: &InterfaceName| own.bundles.iter().any(|bundle| bundle.name == *name);
    let extras = own.extra.iter().map(|extra| (&extra.interface, true));
    let parts = own
        .bundles
        .iter()
        .flat_map(|bundle| &bundle.interfaces)
        .map(|name| (name, true));
    let all = std::iter::once((&own.interface, false)).chain(extras);
    let named = own.named_cards();
    for (name, extra) in all.chain(parts).filter(|(name, ..)| !is_bundle(name)) {
        check(name, named.get(name).copied(), extra);
    }
}
