//! Tests for nodes' network files, partly validated with nftables and wpa_supplicant.
use crate::common::*;
use fs_err as fs;
use imgbuild_base::{Arch, Classified as _, Kind, Tree};
use imgbuild_cluster::{ComposeNodeError, Passphrase, Passphrases};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Board;
use std::assert_matches;
use std::fmt::Write as _;
use std::path::Path;

/// Builds a three-node recipe. `network` goes in `[network]`, and `own` is added to the first node.
pub(crate) fn recipe(board: &str, subnet: &str, network: &str, own: &str) -> Recipe {
    let prefix = subnet.rsplit_once(['.', ':']).unwrap().0;
    let point = if subnet.contains(':') { ":" } else { "." };
    let mut text = format!(
        "[cluster]\nname = \"home\"\n[image]\nboard = \"{board}\"\n[network]\n\
         subnet = \"{subnet}\"\n{network}\n"
    );
    for (number, own) in [(1, own), (2, ""), (3, "")] {
        let address = format!("{prefix}{point}1{number}");
        write!(
            text,
            "[[node]]\nname = \"n{number}\"\naddress = \"{address}\"\n{own}\n"
        )
        .unwrap();
    }
    imgbuild_recipe::load(&text, "home.toml")
        .unwrap_or_else(|errors| panic!("{:#?}", errors.mistakes()))
}

/// Builds the first node's layer.
pub(crate) fn first(recipe: &Recipe, passphrases: &Passphrases) -> Tree {
    with_passphrases(recipe, passphrases, |composer| {
        composer
            .build_node_layer(&recipe.nodes[0], &below())
            .unwrap()
    })
}

/// Renders all network-related files of a layer as text.
fn network_of(recipe: &Recipe) -> String {
    let tree = first(recipe, &passphrases(recipe));
    let mut out = String::new();
    for (path, entry) in tree.iter() {
        let name = path.as_str();
        let ours = [
            "etc/systemd/network/",
            "etc/wpa_supplicant/",
            "etc/modprobe.d/",
        ]
        .iter()
        .any(|dir| name.starts_with(dir))
            || ["etc/hosts", "etc/resolv.conf", "etc/nftables.conf"].contains(&name)
            || ["resolv", "wpa_", "nftables"]
                .iter()
                .any(|it| name.contains(it));
        let mode = entry.meta.mode;
        match &entry.kind {
            Kind::File(_) if ours => {
                writeln!(out, "--- {mode:04o} /{name}\n{}", text(&tree, name)).unwrap();
            }
            Kind::Symlink(target) if ours => writeln!(out, "--- /{name} -> {target}\n").unwrap(),
            _ => {}
        }
    }
    out
}

fn passphrases(recipe: &Recipe) -> Passphrases {
    recipe
        .nodes
        .iter()
        .filter_map(|node| node.network.wifi.as_ref())
        .map(|wifi| {
            let passphrase = Passphrase::new("correct horse battery").unwrap();
            (wifi.passphrase.clone(), passphrase)
        })
        .collect()
}

const V4: &str = "10.0.0.0/24";
const V6: &str = "fd00:7::/64";

#[test]
fn configures_dns_domain_and_hosts() {
    let recipe = recipe(
        "vm",
        V4,
        "dns = [\"10.0.0.1\"]\nsearch = [\"a.example\", \"b.example\"]\ndomain = \"home.example\"\n\
         hosts = [\"10.0.0.5 registry.example.org registry\"]",
        "",
    );
    insta::assert_snapshot!(network_of(&recipe));
    let certificate = text(
        &first(&recipe, &Passphrases::new()),
        "etc/kubernetes/pki/etcd/server.crt",
    );
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("crt"), certificate).unwrap();
    let words = ["x509", "-noout", "-ext", "subjectAltName", "-in", "crt"];
    let names = ok(dir.path(), "openssl", &words);
    assert!(names.contains("DNS:n1.home.example"), "{names}");
}

#[test]
fn configures_dhcp() {
    insta::assert_snapshot!(network_of(&recipe("vm", V4, "mode = \"dhcp\"", "")));
}

#[test]
fn configures_dhcpv6_with_static_name_servers() {
    let network = "mode = \"dhcp\"\ndns = [\"fd00:7::53\"]";
    insta::assert_snapshot!(network_of(&recipe("vm", V6, network, "")));
}

#[test]
fn configures_vlans_and_extra_interfaces() {
    let recipe = recipe(
        "vm",
        V4,
        "vlan = 40\ngateway = \"10.0.0.1\"",
        "[node.network]\nmac = \"52:54:00:00:00:01\"\n[[node.network.extra]]\ninterface = \"eth0\"\n\
         mac = \"52:54:00:00:00:01\"\nvlan = 7\ndefault_route = true\n[[node.network.extra]]\n\
         interface = \"eth1\"\naddresses = [\"10.1.0.5/24\", \"fd00:1::5/64\"]\n\
         gateway = \"10.1.0.1\"\n[[node.network.extra]]\ninterface = \"eth1\"\nvlan = 8",
    );
    insta::assert_snapshot!(network_of(&recipe));
}

#[test]
fn configures_bonds_and_bridges() {
    let recipe = recipe(
        "vm",
        V4,
        "interface = \"br0\"\nmtu = 9000\n\
         [[network.bond]]\nname = \"bond0\"\ninterfaces = [\"eth0\", \"eth1\"]\nmode = \"802.3ad\"\n\
         [[network.bridge]]\nname = \"br0\"\ninterfaces = [\"bond0\"]\n\
         [[network.bridge]]\nname = \"br1\"",
        "",
    );
    insta::assert_snapshot!(network_of(&recipe));
}

#[test]
fn configures_addresses_and_routes() {
    let recipe = recipe(
        "vm",
        V4,
        "routed = true\ngateway = \"10.0.0.1\"\naccept_ra = true",
        "[node.network]\naddresses = [\"10.9.0.11/24\"]\n\
         route = [{ destination = \"10.7.0.0/16\", gateway = \"10.0.0.1\" }, \
         { destination = \"10.8.0.0/16\", gateway = \"10.9.0.1\", metric = 7 }, \
         { destination = \"10.6.0.0/16\", gateway = \"10.1.0.1\" }]\n\
         [[node.network.extra]]\ninterface = \"eth1\"\naddresses = [\"10.1.0.5/24\"]",
    );
    insta::assert_snapshot!(network_of(&recipe));
}

const WIFI: &str = "[network.wifi]\ncountry = \"DE\"\nssid = \"my home\"\npassphrase_env = \"P\"";

#[test]
fn configures_wifi() {
    insta::assert_snapshot!(network_of(&recipe("raspberry-pi", V4, WIFI, "")));
}

#[test]
fn wifi_node_requires_a_passphrase() {
    let recipe = recipe("raspberry-pi", V4, WIFI, "");
    let error = with(&recipe, |composer| {
        composer
            .build_node_layer(&recipe.nodes[0], &below())
            .unwrap_err()
    });
    assert_matches!(error, ComposeNodeError::NoPassphrase(_));
}

#[test]
fn own_wifi_configuration_is_refused_with_an_alternative() {
    let file = "[[node.file]]\npath = '/etc/wpa_supplicant/wpa_supplicant-wlan0.conf'\nreplace = true\ncontent = ''";
    let recipe = recipe("raspberry-pi", V4, WIFI, file);
    let error = with_passphrases(&recipe, &passphrases(&recipe), |composer| {
        let layer = composer.build_node_layer(&recipe.nodes[0], &below());
        format!("{:?}", layer.unwrap_err().class())
    });
    assert!(error.contains("`drop_in` for wpa_supplicant@"), "{error}");
}

/// Returns wpa_supplicant's output for a configuration. It runs on loopback, so no radio is needed.
fn wpa_supplicant(recipe: &Recipe) -> String {
    let tree = first(recipe, &passphrases(recipe));
    let dir = tempfile::tempdir().unwrap();
    let text = text(&tree, "etc/wpa_supplicant/wpa_supplicant-wlan0.conf");
    // Keep the control socket inside the test directory.
    let text = text.replace("/run/wpa_supplicant", dir.path().to_str().unwrap());
    fs::write(dir.path().join("wpa.conf"), text).unwrap();
    let words = [
        "3",
        "wpa_supplicant",
        "-dd",
        "-K",
        "-D",
        "none",
        "-i",
        "lo",
        "-c",
        "wpa.conf",
    ];
    let (_, output) = run(dir.path(), "timeout", &words);
    output
}

#[test]
fn wpa_supplicant_accepts_every_security_mode() {
    for (keys, expected) in [
        ("", "key_mgmt: 0x2"),
        ("security = \"wpa2-wpa3\"", "key_mgmt: 0x502"),
        ("security = \"wpa3\"\nhidden = true", "key_mgmt: 0x400"),
    ] {
        let network = format!("{WIFI}\n{keys}");
        let output = wpa_supplicant(&recipe("raspberry-pi", V4, &network, ""));
        assert!(output.contains(expected), "{keys}: {output}");
        for problem in ["Line ", "Invalid", "Failed to read or parse"] {
            assert!(!output.contains(problem), "{keys}: {output}");
        }
        if keys.is_empty() {
            let key = Passphrase::new("correct horse battery").unwrap();
            let key = key.network_key(&"my home".parse().unwrap());
            let bytes: Vec<&str> = (0..32).map(|at| &key[2 * at..2 * at + 2]).collect();
            assert!(output.contains(&bytes.join(" ")), "{output}");
        }
    }
}

const FIREWALLS: [(&str, &str, &str); 3] = [
    (V4, "[firewall]\nenabled = true", ""),
    (
        V6,
        "[firewall]\nenabled = true\nclients = [\"fd00:9::/64\", \"10.9.0.0/16\", \"10.9.1.0/24\"]\n\
         peers = [\"fd00:7::20/128\"]\nssh = [\"fd00:8::/64\"]\nopen = [\"udp/161\", \"tcp/9100\"]\n\
         [access]\nssh_keys = [\"ssh-ed25519 \
         AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA me\"]",
        "[node.etcd]\nmetrics = \"[fd00:7::11]:2381\"\nclient_listeners = [\"[::1]:4001\", \"[fd00:7::11]:4001\"]",
    ),
    (
        V4,
        "[firewall]\nenabled = true\nclients = [\"0.0.0.0/0\", \"10.0.0.0/8\"]",
        "[node.firewall]\npeers = [\"10.0.0.0/8\"]",
    ),
];

#[test]
fn renders_firewall_rules() {
    let mut all = String::new();
    for (subnet, network, own) in FIREWALLS {
        writeln!(all, "{}", network_of(&recipe("vm", subnet, network, own))).unwrap();
    }
    insta::assert_snapshot!(all);
}

/// Runs a script as root in new namespaces, with the first node's ruleset in the file `rules`.
fn in_own_network(recipe: &Recipe, script: &str) -> (bool, String) {
    let tree = first(recipe, &Passphrases::new());
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("rules"), text(&tree, "etc/nftables.conf")).unwrap();
    run(dir.path(), "unshare", &["-rnm", "sh", "-euc", script])
}

#[test]
fn nftables_accepts_the_rules() {
    for (subnet, network, own) in FIREWALLS {
        let recipe = recipe("vm", subnet, network, own);
        let (taken, output) = in_own_network(&recipe, "nft --check --file rules");
        assert!(taken, "{output}");
    }
}

/// Connects two hosts with a veth pair: the node with its rules, and a peer that probes its ports.
const CABLE: &str = r#"
    servers=
    trap 'kill $servers $peer' EXIT
    nft --file rules
    ip link set lo up
    ip link add node type veth peer name outside
    unshare -n sleep 60 >/dev/null 2>&1 & peer=$!
    sleep 0.3
    ip link set outside netns $peer
    outside() { nsenter -t $peer -n -- "$@"; }
    ip address add 10.0.0.11/24 dev node; ip link set node up
    outside ip link set lo up
    outside ip address add 10.0.0.12/24 dev outside
    outside ip address add 10.0.0.99/24 dev outside
    outside ip address add 10.9.0.1/32 dev outside
    outside ip link set outside up
    ip route add 10.9.0.0/16 dev node
    for port in 2379 2380 22 9100 8080; do
        socat -u "TCP-LISTEN:$port,fork,reuseaddr" /dev/null >/dev/null 2>&1 & servers="$servers $!"
    done
    sleep 0.5
    tries=
    for from in 10.0.0.12 10.0.0.99 10.9.0.1; do
        for port in 2379 2380 22 9100 8080; do
            { outside socat -u /dev/null "TCP:10.0.0.11:$port,bind=$from,connect-timeout=3" \
                2>/dev/null && echo "$from reaches $port"; } & tries="$tries $!"
        done
    done
    for try in $tries; do wait "$try" || :; done
"#;

#[test]
fn firewall_allows_only_the_configured_traffic() {
    let own = "[firewall]\nenabled = true\nclients = [\"10.9.0.0/16\"]\nopen = [\"tcp/9100\"]";
    let (done, output) = in_own_network(&recipe("vm", V4, own, ""), CABLE);
    assert!(done, "{output}");
    let mut seen: Vec<&str> = output.lines().collect();
    seen.sort_unstable();
    assert_eq!(
        seen,
        [
            // A member reaches both etcd ports and the open port, and nothing else.
            "10.0.0.12 reaches 2379",
            "10.0.0.12 reaches 2380",
            "10.0.0.12 reaches 9100",
            // A neighbour that is not a client.
            "10.0.0.99 reaches 9100",
            // A client in a configured network.
            "10.9.0.1 reaches 2379",
            "10.9.0.1 reaches 9100",
        ]
    );
}

/// Runs the script that applies DHCP name servers against a sample networkd state.
#[test]
fn resolv_conf_uses_dhcp_name_servers() {
    let tree = first(
        &recipe("vm", V4, "mode = \"dhcp\"", ""),
        &Passphrases::new(),
    );
    let dir = tempfile::tempdir().unwrap();
    let script = text(&tree, "usr/lib/imgbuild/resolv");
    let here = script
        .replace("/run/systemd/netif", dir.path().to_str().unwrap())
        .replace("/run/imgbuild", dir.path().join("out").to_str().unwrap());
    fs::write(dir.path().join("resolv"), here).unwrap();
    let convert = |state: &str| {
        fs::write(dir.path().join("state"), state).unwrap();
        // The host's dash may lack pipefail.
        ok(dir.path(), "bash", &["resolv"]);
        fs::read_to_string(dir.path().join("out/resolv.conf")).unwrap()
    };
    assert_eq!(
        convert(
            "# networkd's\nOPER_STATE=routable\nDNS=10.0.0.1 fd00::1\nNTP=\nDOMAINS=a.example b\n"
        ),
        "nameserver 10.0.0.1\nnameserver fd00::1\nsearch a.example b\n"
    );
    assert_eq!(convert("OPER_STATE=routable\nDNS=\nDOMAINS=\n"), "");
}

#[test]
fn systemd_accepts_the_resolver_units() {
    let tree = first(
        &recipe("vm", V4, "mode = \"dhcp\"", ""),
        &Passphrases::new(),
    );
    let dir = tempfile::tempdir().unwrap();
    unpack(&tree, dir.path());
    let units = dir.path().join("etc/systemd/system");
    let service = units.join("imgbuild-resolv.service");
    let here = fs::read_to_string(&service).unwrap();
    let script = dir.path().join("usr/lib/imgbuild/resolv");
    fs::write(
        &service,
        here.replace("/usr/lib/imgbuild/resolv", script.to_str().unwrap()),
    )
    .unwrap();
    for unit in ["imgbuild-resolv.service", "imgbuild-resolv.path"] {
        let path = units.join(unit);
        let words = [
            "verify",
            "--man=no",
            "--recursive-errors=no",
            path.to_str().unwrap(),
        ];
        let (taken, output) = run(Path::new("/"), "systemd-analyze", &words);
        assert!(taken && !output.contains(unit), "{output}");
    }
}

/// Switching a Pi's recipe from wired to Wi-Fi changes only the listed files in its layer.
#[test]
fn switching_to_wifi_changes_only_the_expected_files() {
    let (wired, wireless) = (
        recipe("raspberry-pi", V4, "", ""),
        recipe("raspberry-pi", V4, WIFI, ""),
    );
    assert_eq!(
        (wired.image.machine.board, wired.image.machine.arch),
        (Board::RaspberryPi, Arch::Arm64)
    );
    let before = first(&wired, &Passphrases::new());
    let after = first(&wireless, &passphrases(&wireless));
    let mut changes = String::new();
    for (path, entry) in before.iter() {
        match after.get(path) {
            None => writeln!(changes, "- /{path}").unwrap(),
            Some(other) if other != entry => writeln!(changes, "~ /{path}").unwrap(),
            Some(_) => {}
        }
    }
    for (path, entry) in after.iter().filter(|(path, _)| before.get(path).is_none()) {
        writeln!(changes, "+ {:04o} /{path}", entry.meta.mode).unwrap();
    }
    insta::assert_snapshot!(changes);
}

/// Returns the network file of the first node's only interface.
fn interface(subnet: &str, address: &str, gateway: &str) -> String {
    let text = format!(
        "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n[network]\nsubnet = \"{subnet}\"\n\
         gateway = \"{gateway}\"\n[[node]]\nname = \"n1\"\naddress = \"{address}\"\n"
    );
    let recipe = imgbuild_recipe::load(&text, "home.toml").unwrap();
    let tree = first(&recipe, &Passphrases::default());
    crate::common::text(&tree, "etc/systemd/network/10-eth0.network")
}

#[test]
fn gateway_outside_the_subnet_is_marked_on_link() {
    let usual = interface("10.0.0.0/24", "10.0.0.11", "10.0.0.1");
    assert!(
        usual.contains("Gateway=10.0.0.1\n") && !usual.contains("OnLink"),
        "{usual}"
    );
    // networkd already treats a link-local router as on-link.
    let local = interface("fd00:1::/64", "fd00:1::11", "fe80::1");
    assert!(local.contains("\nGateway=fe80::1\n"), "{local}");
    assert!(!local.contains("LinkLocalAddressing=no"), "{local}");
    let alone = interface("203.0.113.7/32", "203.0.113.7", "172.31.1.1");
    assert!(alone.contains("Address=203.0.113.7/32\n"), "{alone}");
    assert!(
        alone.contains("[Route]\nGateway=172.31.1.1\nGatewayOnLink=yes"),
        "{alone}"
    );
    assert_eq!(alone.matches("Gateway=").count(), 1, "{alone}");
}
