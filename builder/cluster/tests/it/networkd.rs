//! Runs the real systemd-networkd in namespaces to check that nodes' interfaces come up and packets
//! are routed correctly.

use crate::common::*;
use crate::network::recipe;
use fs_err as fs;
use imgbuild_base::Tree;
use imgbuild_recipe::Recipe;
use std::path::Path;

/// Common prefix of every script. A read-only /sys makes networkd assume that there is no udev, so
/// it does not wait for one.
const PRELUDE: &str = r#"
    started=
    trap 'kill $started' EXIT
    # networkd gives up root's rights for a user that there is only one of here.
    for file in passwd group; do
        { grep -v ^systemd-network: /etc/$file; } >$file
    done
    echo systemd-network:x:0:0::/:/bin/false >>passwd
    echo systemd-network:x:0: >>group
    mount --bind passwd /etc/passwd
    mount --bind group /etc/group

    # machine NAME PRODUCT: has a machine by that name, whose firmware says PRODUCT, set up its eth0 by the
    # files in the directory NAME. Its cable ends here as NAME.
    machine() {
        unshare -nm sh -euc '
            mount -t tmpfs run /run
            mkdir -p /run/systemd/network /run/systemd/netif
            cp "$1"/* /run/systemd/network
            mount -t tmpfs sys /sys
            mkdir -p /sys/class/dmi/id
            echo "$2" >/sys/class/dmi/id/product_name
            mount -o remount,ro /sys
            ip link set lo up
            exec /lib/systemd/systemd-networkd' - "$1" "$2" >"$1.log" 2>&1 &
        started="$started $!"
        eval "$1=$!"
        while [ "$(readlink /proc/$!/ns/net)" = "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
        ip link add name "$1" type veth peer name eth0 netns $!
        ip link set dev "$1" up
    }
    inside() { eval "shift; nsenter -t \$$1 -n -- \"\$@\""; }
    # Waits until a command of a machine shows a text.
    await() {
        for _ in $(seq 300); do
            ! inside "$1" ip "$2" show dev eth0 | grep -q "$3" || return 0
            sleep 0.1
        done
        cat "$1.log"
        inside "$1" ip "$2"
        return 1
    }
"#;

/// Runs a script as root in new namespaces. Each node's files are in a directory named after it.
fn with_machines(recipe: &Recipe, script: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    with(recipe, |composer| {
        for node in &recipe.nodes {
            let tree = composer.build_node_layer(node, &below()).unwrap();
            write_files(&tree, &dir.path().join(node.name.as_str()));
        }
    });
    run_machines(dir.path(), script)
}

/// Writes a layer's files for networkd into a new directory.
pub(crate) fn write_files(tree: &Tree, dir: &Path) {
    fs::create_dir(dir).unwrap();
    for (path, _) in tree.iter() {
        if let Some(name) = path.as_str().strip_prefix("etc/systemd/network/") {
            fs::write(dir.join(name), text(tree, path.as_str())).unwrap();
        }
    }
}

pub(crate) fn run_machines(dir: &Path, script: &str) -> String {
    let script = format!("{PRELUDE}{script}");
    let (done, output) = run(dir, "unshare", &["-rnm", "sh", "-euc", &script]);
    assert!(done, "{output}");
    output
}

/// A router between two nodes that only answers ARP for itself, as on Google's and Hetzner's
/// networks.
const ROUTER: &str = r#"
    echo 1 >/proc/sys/net/ipv4/ip_forward
    for node in n1 n2; do
        machine $node "$PRODUCT"
        ip address add 10.0.0.1/32 dev $node
    done
    ip route add 10.0.0.11/32 dev n1
    ip route add 10.0.0.12/32 dev n2
    await n1 address 10.0.0.11
    await n2 address 10.0.0.12
    nsenter -t "$n2" -n -- socat -u TCP-LISTEN:2380,fork,reuseaddr /dev/null >/dev/null 2>&1 &
    started="$started $!"
    until inside n2 ss -ltn | grep -q :2380; do sleep 0.1; done
    if inside n1 socat -u /dev/null TCP:10.0.0.12:2380,connect-timeout=4 2>/dev/null; then
        echo reached
    fi
    inside n1 ip -o link show eth0 | grep -o 'mtu [0-9]*'
"#;

#[test]
fn nodes_reach_each_other_on_routed_networks() {
    let subnet = "10.0.0.0/24";
    for (network, product, expected) in [
        // On other platforms, peers are on the same link and there may be no router at all.
        ("", "Standard PC", "mtu 1500\n"),
        ("", "Google Compute Engine", "reached\nmtu 1460\n"),
        ("routed = false", "Google Compute Engine", "mtu 1500\n"),
        (
            "gateway = \"10.0.0.1\"\nrouted = true",
            "Standard PC",
            "reached\nmtu 1500\n",
        ),
        (
            "routed = true\nmtu = 1400",
            "Standard PC",
            "reached\nmtu 1400\n",
        ),
    ] {
        let recipe = recipe("vm", subnet, network, "");
        let output = with_machines(&recipe, &format!("PRODUCT=\"{product}\"\n{ROUTER}"));
        assert_eq!(output, expected, "{network} {product}");
    }
}

#[test]
fn sets_up_additional_addresses_and_routes() {
    let own = "[node.network]\naddresses = [\"fd00:9::11/64\"]\n\
               [[node.network.route]]\ndestination = \"10.7.0.0/16\"\ngateway = \"10.0.0.1\"\n\
               metric = 70\n\
               [[node.network.route]]\ndestination = \"::/0\"\ngateway = \"fd00:9::1\"";
    let script = "machine n1 PC\nawait n1 address 10.0.0.11/24\nawait n1 address fd00:9::11/64\n\
                  await n1 route '10.7.0.0/16 via 10.0.0.1 proto static metric 70'\n\
                  for _ in $(seq 300); do\n\
                  inside n1 ip -6 route show default | grep 'via fd00:9::1' && break\nsleep 0.1\ndone";
    let output = with_machines(&recipe("vm", "10.0.0.0/24", "", own), script);
    assert!(
        output.contains("default via fd00:9::1 dev eth0"),
        "{output}"
    );
}

#[test]
fn bridge_gets_the_node_address() {
    let network =
        "interface = \"br0\"\n[[network.bridge]]\nname = \"br0\"\ninterfaces = [\"eth0\"]";
    let script = "machine n1 PC\nawait n1 link 'master br0'\nfor _ in $(seq 300); do\n\
                  inside n1 ip address show dev br0 | grep 10.0.0.11/24 && break\nsleep 0.1\ndone";
    let output = with_machines(&recipe("vm", "10.0.0.0/24", network, ""), script);
    assert!(output.contains("10.0.0.11/24"), "{output}");
}

/// A DHCP server that advertises an MTU.
const SERVER: &str = "[Match]\nName=eth0\n[Network]\nAddress=10.0.0.1/24\nDHCPServer=yes\n\
                      [DHCPServer]\nSendOption=26:uint16:1450\n";

#[test]
fn mtu_comes_from_dhcp_unless_the_recipe_sets_it() {
    for (mtu, expected) in [("", "1450"), ("mtu = 1420", "1420")] {
        let recipe = recipe("vm", "10.0.0.0/24", &format!("mode = \"dhcp\"\n{mtu}"), "");
        let server = SERVER.replace('\n', "\\n");
        let script = format!(
            "mkdir server\nprintf '{server}' >server/eth0.network\n\
             ip link add switch type bridge\nip link set switch up\n\
             for one in server n1; do machine $one PC; ip link set $one master switch; done\n\
             await n1 address 'inet 10.0.0.'\nawait n1 link 'mtu {expected}'"
        );
        with_machines(&recipe, &script);
    }
}
