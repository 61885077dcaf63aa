//! Runs the firewall with the real nft in network namespaces: containers, forwarding, port ranges
//! and protocols.

use crate::common::*;
use crate::network::{first, recipe};
use fs_err as fs;
use imgbuild_cluster::Passphrases;

/// A node with four neighbours. `try NAME FROM ADDRESS` prints NAME if a message from that
/// neighbour arrives. The engine's table does what podman's and Docker's do.
const NETWORK: &str = r#"
    started=
    trap 'kill $started' EXIT
    ip link set lo up
    # neighbour NAME INTERFACE NETWORK: the node is .11 there, and the neighbour .12.
    neighbour() {
        unshare -n sleep 120 >/dev/null 2>&1 &
        started="$started $!"
        eval "$1=$!"
        while [ "$(readlink /proc/$!/ns/net)" = "$(readlink /proc/self/ns/net)" ]; do sleep 0.05; done
        ip link add "$2" type veth peer name eth netns $!
        ip address add "$3.11/24" dev "$2"
        ip link set "$2" up
        nsenter -t $! -n sh -ec "ip link set eth up; ip address add $3.12/24 dev eth; ip route add default via $3.11"
    }
    node=$$
    neighbour lan eth0 10.0.0
    neighbour container podman0 10.88.0
    neighbour pod cni0 10.244.0
    neighbour vpn wg0 10.6.0
    on() { eval "shift; nsenter -t \$$1 -n -- \"\$@\""; }
    # serve WHERE ADDRESS: appends what arrives to the file `arrived`.
    serve() {
        eval "where=\$$1"
        log=$(mktemp -p .)
        nsenter -t "$where" -n socat -d -d -u "$2" OPEN:arrived,creat,append >"$log" 2>&1 &
        started="$started $!"
        until grep -qs 'listening\|starting data' "$log"; do kill -0 $! && sleep 0.05 || exit; done
    }
    tries=
    try() {
        echo "$1" | on "$2" socat -u - "$3" >/dev/null 2>&1 &
        tries="$tries $!"
    }
    tcp() { try "$1" "$2" "TCP:$3,connect-timeout=3"; }
    nft -f - <<END
table ip engine {
    chain prerouting { type nat hook prerouting priority dstnat; tcp dport 8080 dnat to 10.88.0.12:80; }
}
END
    sysctl -q -p sysctl
    # The second time is a reload.
    nft -f rules
    nft -f rules
    nft list table ip engine >/dev/null
    for where in lan container pod vpn; do serve $where TCP-LISTEN:80,fork; done
    # Only from the node's own address.
    serve lan TCP-LISTEN:81,fork,range=10.0.0.11/32
    for port in 53 5432 6000 6007 6008; do serve node TCP-LISTEN:$port,fork; done
    serve node UDP-RECV:53
    for protocol in 47 50 112; do serve node IP4-RECV:$protocol; done

    tcp container-out container 10.0.0.12:80
    tcp container-dns-tcp container 10.88.0.11:53
    try container-dns container UDP:10.88.0.11:53
    tcp container-to-node container 10.88.0.11:5432
    tcp published lan 10.0.0.11:8080
    tcp unpublished lan 10.88.0.12:80
    tcp to-pod lan 10.244.0.12:80
    try lan-dns lan UDP:10.0.0.11:53
    tcp lan-to-vpn lan 10.6.0.12:80
    tcp vpn-to-lan vpn 10.0.0.12:80
    tcp masqueraded vpn 10.0.0.12:81
    tcp container-masqueraded container 10.0.0.12:81
    tcp database lan 10.0.0.11:5432
    tcp vpn-database vpn 10.6.0.11:5432
    for port in 6000 6007 6008; do tcp "port-$port" lan 10.0.0.11:$port; done
    for protocol in 47 50 112; do try "protocol-$protocol" lan IP4-SENDTO:10.0.0.11:$protocol; done
    for try in $tries; do wait "$try" || :; done
    sort arrived | tr '\n' ' '
"#;

/// Returns the names of the messages that arrive. `sysctl` is what the engine would set.
fn arriving(firewall: &str, sysctl: &str) -> String {
    let firewall = format!("[firewall]\nenabled = true\n{firewall}");
    let tree = first(
        &recipe("vm", "10.0.0.0/24", &firewall, ""),
        &Passphrases::new(),
    );
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("rules"), text(&tree, "etc/nftables.conf")).unwrap();
    let own = tree.file("etc/sysctl.d/20-firewall.conf").cloned();
    let sysctl = [sysctl.as_bytes(), &own.unwrap_or_default()].concat();
    fs::write(dir.path().join("sysctl"), sysctl).unwrap();
    ok(dir.path(), "unshare", &["-rnm", "sh", "-euc", NETWORK])
}

#[test]
fn containers_work_and_nothing_else_is_forwarded() {
    assert_eq!(
        arriving("", "net.ipv4.ip_forward = 1\n"),
        "container-dns container-dns-tcp container-out published to-pod "
    );
}

#[test]
fn rules_allow_ranges_protocols_and_forwarding() {
    let firewall = r#"
        containers = false
        open = ["tcp/6000-6007", "vrrp"]
        [[firewall.input]]
        from = ["nodes"]
        ports = ["tcp/5432", "esp"]
        [[firewall.forward]]
        from = ["wg*", "fd00::/64"]
        to = ["subnet"]
        masquerade = true
        [[firewall.forward]]
        from = ["10.88.0.0/24"]
        to = ["eth0"]
        ports = ["tcp/80-81"]
    "#;
    assert_eq!(
        arriving(firewall, "net.ipv4.ip_forward = 0\n"),
        "container-out database masqueraded port-6000 port-6007 protocol-112 protocol-50 vpn-to-lan "
    );
}
