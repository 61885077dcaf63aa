//! Generates combinations of the network's keys. Each is rejected with its cause, or builds into
//! files with which the real systemd-networkd configures every link.

use crate::common::*;
use crate::networkd::{run_machines, write_files};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Addressing, ExtraAddressing};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use std::fmt::Write as _;

/// Generates one of the lines, or more often nothing.
fn maybe(lines: &'static [&'static str]) -> BoxedStrategy<String> {
    let line = select(lines).prop_map(|line| format!("{line}\n"));
    prop_oneof![2 => Just(String::new()), 1 => line].boxed()
}

fn all(parts: Vec<BoxedStrategy<String>>) -> BoxedStrategy<String> {
    parts.prop_map(|parts| parts.concat()).boxed()
}

fn fixed(text: &str) -> BoxedStrategy<String> {
    Just(format!("{text}\n")).boxed()
}

fn extra() -> BoxedStrategy<String> {
    let names = &["eth0", "eth1", "eth2", "br0", "br1", "bond0", "eth0.5"][..];
    let head = |name| format!("[[node.network.extra]]\ninterface = \"{name}\"\n");
    let section = all(vec![
        select(names).prop_map(head).boxed(),
        maybe(&["vlan = 5", "vlan = 6"]),
        maybe(&["mtu = 1200", "mtu = 1400", "mtu = 9000"]),
        maybe(&["mac = \"52:54:00:00:00:12\""]),
        maybe(&[
            "addresses = [\"10.5.0.11/24\"]",
            "addresses = [\"10.6.0.11/24\"]\ngateway = \"10.6.0.1\"",
            "addresses = [\"fd00:6::11/64\"]\ngateway = \"fe80::1\"",
            "default_route = true",
        ]),
    ]);
    prop_oneof![Just(String::new()), section].boxed()
}

fn recipes() -> BoxedStrategy<String> {
    let links = &[
        "",
        "interface = \"eth1\"",
        "interface = \"br0\"\nbridge = [{ name = \"br0\", interfaces = [\"eth0\"] }]",
        "interface = \"br0\"\nbridge = [{ name = \"br0\", interfaces = [\"eth1\", \"eth0\"] }]",
        "interface = \"br0\"\nbridge = [{ name = \"br0\" }]",
        "bridge = [{ name = \"br0\", interfaces = [\"eth1\"] }, { name = \"br1\" }]",
        "bridge = [{ name = \"br1\" }]",
        "bridge = [{ name = \"br0\", interfaces = [\"eth0.5\"] }]",
        "interface = \"bond0\"\nbond = [{ name = \"bond0\", interfaces = [\"eth0\", \"eth1\"] }]",
        "interface = \"br0\"\nbridge = [{ name = \"br0\", interfaces = [\"bond0\"] }]\n\
         bond = [{ name = \"bond0\", interfaces = [\"eth0\"], mode = \"802.3ad\" }]",
    ][..];
    all(vec![
        fixed("[cluster]\nname = \"home\"\n[image]\nboard = \"vm\""),
        fixed("[network]\nsubnet = \"10.0.0.0/24\""),
        select(links).prop_map(|text| format!("{text}\n")).boxed(),
        select(&["", "gateway = \"10.0.0.1\"\n", "mode = \"dhcp\"\n"][..])
            .prop_map(str::to_owned)
            .boxed(),
        maybe(&["vlan = 5"]),
        maybe(&["mtu = 1200", "mtu = 1400", "mtu = 9000"]),
        maybe(&["routed = true", "routed = false"]),
        maybe(&["accept_ra = true", "accept_ra = false"]),
        maybe(&["dns = [\"10.0.0.1\", \"fe80::1\"]"]),
        maybe(&["search = [\"example.org\"]", "domain = \"example.org\""]),
        maybe(&[
            "route = [{ destination = \"10.7.0.0/16\", gateway = \"10.0.0.2\", metric = 7 }]",
            "route = [{ destination = \"fd00:7::/64\", gateway = \"fe80::1\" }]",
            "route = [{ destination = \"10.7.0.0/16\", gateway = \"10.5.0.1\" }]",
        ]),
        fixed("[[node]]\nname = \"n1\"\naddress = \"10.0.0.11\"\n[node.network]"),
        maybe(&["mac = \"52:54:00:00:00:10\""]),
        maybe(&[
            "addresses = [\"10.9.0.11/24\"]",
            "addresses = [\"fd00:9::11/64\"]",
        ]),
        extra(),
        extra(),
    ])
}

/// Returns the same accepted recipes on every run, having checked the rejected ones.
fn accepted(count: usize) -> Vec<(String, Recipe)> {
    let (mut runner, strategy) = (TestRunner::deterministic(), recipes());
    let mut found = Vec::new();
    for _ in 0..count {
        let text = strategy.new_tree(&mut runner).unwrap().current();
        match imgbuild_recipe::load(&text, "home.toml") {
            Ok(recipe) => found.push((text, recipe)),
            Err(errors) => {
                for mistake in errors.mistakes() {
                    let has_cause = !mistake.span.is_empty() && mistake.help.is_some();
                    assert!(has_cause, "{mistake:?}\n{text}");
                }
            }
        }
    }
    found
}

/// Starts networkd on a machine with three cards, each on its own cable. A DHCP server knows the
/// MAC addresses of eth0 and eth1. `check NAME LINK...` prints what is wrong: networkd's complaints
/// about its files, and the links that it does not finish configuring.
const MACHINES: &str = r#"
    check() {
        name=$1
        shift
        mkdir -p /run/systemd/network /run/systemd/netif
        cp "$name"/* /run/systemd/network
        ip link set lo up
        echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
        unshare -n sleep 120 >/dev/null 2>&1 &
        outside=$!
        started=$!
        while [ "$(readlink /proc/$!/ns/net)" = "$(readlink /proc/self/ns/net)" ]; do sleep 0.05; done
        for n in 0 1 2; do
            ip link add eth$n address 52:54:00:00:00:1$n type veth peer name cable$n netns $outside
            nsenter -t $outside -n ip link set cable$n up
        done
        nsenter -t $outside -n ip address add 10.0.0.1/24 dev "cable$CARD"
        nsenter -t $outside -n dnsmasq --no-daemon --conf-file=/dev/null --port=0 --no-ping --leasefile-ro \
            --dhcp-range=10.0.0.0,static --dhcp-host="52:54:00:00:00:1$CARD,10.0.0.11" >/dev/null 2>&1 &
        started="$started $!"
        for n in 0 1 2; do
            mkdir -p /sys/class/net/eth$n
            echo 52:54:00:00:00:1$n >/sys/class/net/eth$n/address
        done
        [ ! -e "$name.cards" ] || while read -r cards; do bash card-address $cards; done <"$name.cards"
        rm -r /sys/class
        mount -o remount,ro /sys
        : >"$name.log"
        SYSTEMD_LOG_TARGET=console /lib/systemd/systemd-networkd >"$name.log" 2>&1 &
        started="$started $!"
        has_state() {
            index=$(ip -o link show "$1" 2>/dev/null | cut -d : -f 1)
            grep -qsx "ADMIN_STATE=$2" "/run/systemd/netif/links/$index"
        }
        is_configured() {
            # Router advertisements never come, so a link with a lease may still be configuring.
            if [ "$1" = "$LEASED" ]; then ip address show "$1" 2>/dev/null | grep -q 10.0.0.11/; return; fi
            has_state "$1" configured
        }
        for _ in $(seq 600); do
            missing=
            grep -q 'Enumeration completed' "$name.log" || missing=networkd
            for link; do
                ! is_configured "$link" || continue
                missing="$missing $link"
                # Other links may fail at any moment, for example on a kernel without VLANs.
                ! has_state "$link" failed || break 2
            done
            [ -n "$missing" ] || break
            sleep 0.1
        done
        [ -z "$missing" ] || { echo "not configured: $missing"; cat "$name.log"; }
        grep '/run/systemd/network/' "$name.log" | grep -v 'Configuring with\|potentially unpredictable' || :
    }
    mount -t tmpfs run /run
    mount -t tmpfs sys /sys
"#;

/// Runs networkd with a recipe's files and returns what is wrong.
fn judge(recipe: &Recipe) -> String {
    let (node, dir) = (&recipe.nodes[0], tempfile::tempdir().unwrap());
    let network = &node.network;
    let tree = with(recipe, |composer| composer.build_node_layer(node, &below())).unwrap();
    write_files(&tree, &dir.path().join("n1"));
    if let Some(script) = tree.file("usr/lib/imgbuild/card-address") {
        fs_err::write(dir.path().join("card-address"), script).unwrap();
        let unit = text(&tree, "etc/systemd/system/imgbuild-card-address.service");
        let lines = unit.split_inclusive('\n');
        let cards =
            lines.filter_map(|line| line.strip_prefix("ExecStart=/usr/lib/imgbuild/card-address "));
        fs_err::write(dir.path().join("n1.cards"), cards.collect::<String>()).unwrap();
    }
    let device = |name: &str, mac: Option<imgbuild_recipe::values::MacAddress>| match mac {
        Some(mac) => format!("eth{}", mac.octets()[5] - 0x10),
        None => name.to_owned(),
    };
    let own = device(network.interface.as_str(), network.mac);
    let bundle = network
        .bundles
        .iter()
        .find(|bundle| bundle.name == network.interface);
    let card = bundle.and_then(|bundle| bundle.interfaces.first());
    let card = card.map_or(own.as_str(), |card| card.as_str());
    let is_leased = network.addressing == Addressing::Dhcp;
    let mut links = Vec::new();
    if is_leased || network.accept_ra != Some(true) {
        links.push(own.clone());
    }
    for extra in &network.extra {
        if matches!(extra.addressing, ExtraAddressing::Static { .. }) {
            links.push(device(extra.interface.as_str(), extra.mac));
        }
    }
    // Not every kernel has bonds and VLANs, so networkd only reads those files here. A boot in
    // tests/long/nodes uses them.
    let has_bond = network.bundles.iter().any(|bundle| bundle.kind.is_bond());
    let has_vlan = network.vlan.is_some() || network.extra.iter().any(|one| one.vlan.is_some());
    // A `mac` may select a card that the recipe also names, which it has no way to know.
    let has_mac = network.mac.is_some() || network.extra.iter().any(|one| one.mac.is_some());
    let is_ambiguous = has_mac && network.extra.len() + network.bundles.len() > 0;
    // The recipe warns of an interface that it neither has nor creates.
    let is_card = |name: &str| ["eth0", "eth1", "eth2"].contains(&name);
    let exists = |link: &str| match network.bundles.iter().find(|one| one.name.as_str() == link) {
        Some(bridge) => bridge.interfaces.iter().all(|port| is_card(port.as_str())),
        None => is_card(link),
    };
    links.retain(|link| !has_bond && !has_vlan && !is_ambiguous && exists(link));
    let script = format!(
        "CARD={} LEASED={}\n{MACHINES}check n1 {}",
        u8::from(card == "eth1"),
        if is_leased { &own } else { "" },
        links.join(" ")
    );
    run_machines(dir.path(), &script)
}

#[test]
fn every_combination_builds_or_is_rejected_with_its_cause() {
    let all = accepted(600);
    assert!(
        (100..500).contains(&all.len()),
        "{} are accepted",
        all.len()
    );
    for (text, recipe) in all {
        let built = with(&recipe, |composer| {
            composer.build_node_layer(&recipe.nodes[0], &below())
        });
        assert!(built.is_ok(), "{:?}\n{text}", built.err());
    }
}

#[test]
fn networkd_accepts_every_combination() {
    let count = std::env::var("PROPTEST_CASES").map_or(120, |cases| cases.parse().unwrap());
    let mut failures = String::new();
    for (text, recipe) in accepted(count) {
        let wrong = judge(&recipe);
        if !wrong.is_empty() {
            writeln!(failures, "{text}{wrong}").unwrap();
        }
    }
    assert!(failures.is_empty(), "{failures}");
}

#[test]
fn bridge_gets_the_lease_of_its_first_card() {
    // eth1 has the higher address, so the kernel would not choose it.
    let network = "mode = \"dhcp\"\ninterface = \"br0\"\n\
                   bridge = [{ name = \"br0\", interfaces = [\"eth1\", \"eth0\"] }]";
    let recipe = crate::network::recipe("vm", "10.0.0.0/24", network, "");
    assert_eq!(judge(&recipe), "");
}

#[test]
fn node_reports_whether_it_has_its_address() {
    for (subnet, address, other) in [
        ("10.0.0.0/24", "10.0.0.11/24", "10.0.0.111/24"),
        ("fd00:7::/64", "fd00:7::11/64 nodad", "fd00:7::111/64 nodad"),
    ] {
        let recipe = crate::network::recipe("vm", subnet, "mode = \"dhcp\"", "");
        let tree = with(&recipe, |composer| {
            composer.build_node_layer(&recipe.nodes[0], &below())
        })
        .unwrap();
        let dir = tempfile::tempdir().unwrap();
        let script = text(&tree, "usr/lib/imgbuild/has-address").replace("/usr/lib/imgbuild/", "");
        fs_err::write(dir.path().join("has-address"), script).unwrap();
        fs_err::write(
            dir.path().join("address"),
            text(&tree, "usr/lib/imgbuild/address"),
        )
        .unwrap();
        let script = format!(
            "ip link add eth0 type veth peer name far; for link in lo eth0 far; do ip link set $link up; done\n\
             ip address add {other} dev eth0; if bash has-address; then exit 1; fi\n\
             ip address add {address} dev eth0; bash has-address"
        );
        let output = ok(dir.path(), "unshare", &["-rn", "sh", "-euc", &script]);
        let address = recipe.nodes[0].address;
        assert_eq!(output, format!("it does not have its address {address}\n"));
    }
}
