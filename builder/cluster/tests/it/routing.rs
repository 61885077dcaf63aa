//! Tests for the interfaces of routes, and for nodes in different networks.

use crate::common::*;
use crate::network::{first, recipe};
use crate::networkd::{run_machines, write_files};
use fs_err as fs;
use imgbuild_cluster::Passphrases;

#[test]
fn link_local_gateway_belongs_to_the_interface_with_ipv6() {
    let (ipv4, ipv6, dual) = (
        "10.9.0.2/24",
        "2001:db8::2/64",
        "addresses = ['fd00::2/64']",
    );
    for (own, extra, key, expected, warns) in [
        ("", ipv6, "", "eth1", false),
        ("", ipv4, "", "eth0", false),
        (dual, ipv4, "", "eth0", false),
        (dual, ipv6, "", "eth0", true),
        (dual, ipv6, ", interface = 'eth1'", "eth1", false),
        ("", ipv6, ", interface = 'eth0'", "eth0", false),
    ] {
        let settings = format!(
            "[node.network]\n{own}\nextra = [{{ interface = 'eth1', addresses = ['{extra}'] }}]\n\
             route = [{{ destination = '::/0', gateway = 'fe80::1'{key} }}]"
        );
        let recipe = recipe("vm", "10.0.0.0/24", "", &settings);
        let tree = first(&recipe, &Passphrases::default());
        let has = |name: &str, line: &str| {
            text(&tree, &format!("etc/systemd/network/10-{name}.network")).contains(line)
        };
        for name in ["eth0", "eth1"] {
            assert_eq!(has(name, "Gateway=fe80::1"), name == expected, "{settings}");
        }
        let is_ipv4_only = own.is_empty() && expected == "eth1";
        assert_eq!(
            has("eth0", "LinkLocalAddressing=no"),
            is_ipv4_only,
            "{settings}"
        );
        let warnings = recipe.warning_messages().concat();
        assert_eq!(
            warnings.contains("eth0 and eth1 have IPv6"),
            warns,
            "{settings}"
        );
    }
}

/// Linux as the router of three networks. It also plays the administrator, and a different
/// customer in the network of a. Prints the connections that succeed.
const INTERNET: &str = r#"
    echo 1 >/proc/sys/net/ipv4/ip_forward
    ip link set lo up
    for node in a b c; do machine $node "Google Compute Engine"; done
    ip address add 203.0.113.1/26 dev a
    ip address add 172.31.1.1 peer 198.51.100.77 dev b
    ip address add 192.0.2.8/31 dev c
    ip address add 100.64.0.7 dev lo
    ip address add 203.0.113.6/26 dev a
    for node in a b c; do
        await $node route 'default via'
        inside $node nft -f $node.nft
        for port in 2379 2380; do
            eval "pid=\$$node"
            nsenter -t "$pid" -n socat -u TCP-LISTEN:$port,fork,backlog=16 /dev/null >/dev/null 2>&1 &
            started="$started $!"
            until inside $node ss -ltn | grep -q :$port; do sleep 0.1; done
        done
    done
    router=$$
    # try NAME MACHINE SOURCE
    try() {
        for to in 203.0.113.5 198.51.100.77 192.0.2.9; do
            for port in 2379 2380; do
                inside "$2" socat -u /dev/null TCP:$to:$port,bind=$3,connect-timeout=4 2>/dev/null && echo "$1 $port" &
            done
        done
    }
    {
        for node in a b c; do try node $node 0.0.0.0; done
        try admin router 100.64.0.7
        try neighbour router 203.0.113.6
    } | sort | uniq -c | xargs -L1
"#;

#[test]
fn nodes_in_three_networks_admit_only_each_other_and_clients() {
    let servers = include_str!("../../../../tests/recipes/physical.toml");
    let recipe = imgbuild_recipe::load(servers, "servers.toml").unwrap();
    let dir = tempfile::tempdir().unwrap();
    with(&recipe, |composer| {
        for node in &recipe.nodes {
            let tree = composer.build_node_layer(node, &below()).unwrap();
            let files = dir.path().join(node.name.as_str());
            write_files(&tree, &files);
            assert_eq!(
                fs::read_dir(&files).unwrap().count(),
                1,
                "no files for clouds"
            );
            fs::write(
                files.with_extension("nft"),
                text(&tree, "etc/nftables.conf"),
            )
            .unwrap();
        }
    });
    assert_eq!(
        run_machines(dir.path(), INTERNET),
        "3 admin 2379\n9 node 2379\n9 node 2380\n"
    );
}
