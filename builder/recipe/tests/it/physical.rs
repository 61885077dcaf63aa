//! Tests for physical machines, and for nodes that share no subnet.

use imgbuild_recipe::resolved::{ArchiveComponent, CpuVendor};
use imgbuild_recipe::{Recipe, load};

const SERVERS: &str = include_str!("../../../../tests/recipes/physical.toml");
const MICROCODE: &str = "microcode = [\"amd\", \"intel\"]";
const CLIENTS: &str = "clients = [\"100.64.0.7/32\"]";

fn changed(from: &str, to: &str) -> Result<Recipe, String> {
    assert!(SERVERS.contains(from), "{from}");
    load(&SERVERS.replacen(from, to, 1), "servers.toml").map_err(|errors| {
        errors
            .mistakes()
            .iter()
            .map(|error| format!("{}\n", error.message))
            .collect()
    })
}

#[test]
fn defaults_follow_the_hardware() {
    let image = changed(MICROCODE, "").unwrap().image;
    assert_eq!(image.microcode, [CpuVendor::Amd]);
    assert!(
        image
            .components
            .contains(&ArchiveComponent::NonFreeFirmware)
    );
    for setting in ["arch = 'arm64'", "microcode = []"] {
        assert_eq!(changed(MICROCODE, setting).unwrap().image.microcode, []);
    }
}

#[test]
fn each_node_has_its_own_subnet() {
    let recipe = changed("network.gateway = \"172.31.1.1\"", "network.mode = 'dhcp'").unwrap();
    let subnets: Vec<String> = recipe
        .nodes
        .iter()
        .map(|node| node.subnet.to_string())
        .collect();
    assert_eq!(
        subnets,
        ["203.0.113.0/26", "198.51.100.77/32", "192.0.2.8/31"]
    );
    assert_eq!(recipe.warnings, []);
}

#[test]
fn warns_about_open_and_closed_ports() {
    let closed = changed(CLIENTS, "").unwrap();
    assert_eq!(closed.nodes[0].firewall.as_ref().unwrap().clients, []);
    assert!(closed.warning_messages()[0].starts_with("a, b, c: only nodes can reach etcd"));
    let open = SERVERS
        .replace("enabled = true", "")
        .replace(CLIENTS, "")
        .replace("192.0.2.", "10.0.2.");
    let open = load(&open, "servers.toml").unwrap();
    assert!(open.warning_messages()[0].starts_with("a, b: a public address without a firewall"));
}

#[test]
fn rejects_conflicting_settings() {
    let gateway = "network.gateway = \"203.0.113.1\"";
    let with = |line: &str| format!("{gateway}\nnetwork.{line}");
    let route = "route = [{ destination = '::/0', gateway = 'fe80::1', interface = 'eth1' }]";
    let small = "extra = [{ interface = 'eth1', addresses = ['10.0.0.1/24'], mtu = 1000 }]";
    for (from, to, expected) in [
        ("\"vm\"", "'raspberry-pi'", "is for PCs and servers"),
        ("hardware = \"physical\"", "", "only physical amd64"),
        ("[image]", "[image]\narch = 'arm64'", "only physical amd64"),
        (MICROCODE, "kernel = 'cloud'", "lacks the drivers"),
        (MICROCODE, "components = ['main']", "non-free-firmware"),
        (gateway, "", "nor a gateway"),
        ("203.0.113.1", "fe80::1", "different address family"),
        ("203.0.113.1", "203.0.113.63", "broadcast address"),
        ("203.0.113.1", "0.0.0.0", "not a host address"),
        ("203.0.113.1", "203.0.113.5", "the gateway's address"),
        ("113.5/26", "113.0/26", "the subnet's network address"),
        ("113.5/26", "113.5/33", "prefix length"),
        ("198.51.100.77", "203.0.113.5", "two nodes"),
        ("198.51.100.77", "127.0.0.2", "cannot be reached"),
        ("198.51.100.77", "2001:db8::2", "cannot reach a"),
        (
            "[etcd]",
            "[network]\nrouted = true\n[etcd]",
            "needs `network.subnet`",
        ),
        (CLIENTS, "input = [{ from = ['subnet'] }]", "uses `subnet`"),
        (
            gateway,
            &with("extra = [{ interface = 'eth1', addresses = ['203.0.113.9/28'] }]"),
            "overlaps",
        ),
        (gateway, &with(route), "no address on eth1"),
        (gateway, &with(&format!("{route}\nnetwork.{small}")), "IPv6"),
    ] {
        let error = changed(from, to).map(drop).expect_err(to);
        assert!(error.contains(expected), "{to}: {error}");
    }
}
