//! Tests for valid network settings and how they resolve for each node.

use imgbuild_recipe::resolved::{
    Addressing, ExtraAddressing, ExtraInterface, PassphraseSource, WifiSecurity,
};
use imgbuild_recipe::values::San;
use imgbuild_recipe::{LockInputs, Recipe, load};
use std::assert_matches;

/// Loads a three-node recipe. `network` is added to `[network]`, and each entry of `nodes` to one
/// node.
fn recipe(board: &str, network: &str, nodes: [&str; 3]) -> Recipe {
    let mut text = format!(
        "[cluster]\nname = \"home\"\n[image]\nboard = \"{board}\"\n[network]\n\
         subnet = \"10.0.0.0/24\"\n{network}\n"
    );
    for (number, own) in (0..).zip(nodes) {
        text.push_str(&format!(
            "[[node]]\nname = \"n{number}\"\naddress = \"10.0.0.1{number}\"\n{own}\n"
        ));
    }
    load(&text, "network.toml").unwrap_or_else(|errors| panic!("{:#?}", errors.mistakes()))
}

fn texts<T: ToString>(values: &[T]) -> Vec<String> {
    values.iter().map(ToString::to_string).collect()
}

#[test]
fn nodes_override_vlan_and_name_resolution() {
    let recipe = recipe(
        "vm",
        "vlan = 40\ndns = [\"10.0.0.1\"]\nsearch = [\"a.example\", \"b.example\"]\n\
         domain = \"home.example\"\nhosts = [\"10.0.0.5 registry\"]\nntp = [\"10.0.0.1\"]",
        [
            "",
            "[node.network]\nvlan = 41\nsearch = []\ndomain = \"other.example\"\n\
             hosts = [\"10.0.0.6 x y\", \"fd00::1 z\"]\nmac = \"52:54:00:00:00:01\"",
            "extra_sans = [\"n2.home.example\"]",
        ],
    );
    let [first, second, third] = &recipe.nodes[..] else {
        panic!()
    };
    assert_eq!(first.network.vlan.unwrap().get(), 40);
    assert_eq!(texts(&first.network.search), ["a.example", "b.example"]);
    assert_eq!(texts(&first.network.hosts), ["10.0.0.5 registry"]);
    assert_eq!(first.network.mac, None);
    assert_eq!(first.extra_sans, [San::Dns("n0.home.example".into())]);
    assert_eq!(second.network.vlan.unwrap().get(), 41);
    assert_eq!(second.network.search, []);
    assert_eq!(texts(&second.network.hosts), ["10.0.0.6 x y", "fd00::1 z"]);
    let mac = second.network.mac.unwrap();
    assert_eq!(mac.octets(), [0x52, 0x54, 0, 0, 0, 1]);
    assert_eq!(second.extra_sans, [San::Dns("n1.other.example".into())]);
    assert_eq!(third.network, first.network);
    assert_eq!(third.extra_sans, [San::Dns("n2.home.example".into())]);
}

#[test]
fn extra_interfaces_are_replaced_as_a_whole() {
    let recipe = recipe(
        "vm",
        "[[network.extra]]\ninterface = \"eth1\"\ndefault_route = true\n\
         [[network.extra]]\ninterface = \"eth0\"\nvlan = 7",
        [
            "",
            "[[node.network.extra]]\ninterface = \"eth2\"\nmac = \"52:54:00:00:00:02\"\n\
             addresses = [\"10.1.0.5/24\", \"fd00:1::5/64\"]\ngateway = \"10.1.0.1\"",
            "network.extra = []",
        ],
    );
    let dhcp = |interface: &str, vlan: Option<u64>, default_route| ExtraInterface {
        interface: interface.parse().unwrap(),
        mac: None,
        vlan: vlan.map(|vlan| vlan.try_into().unwrap()),
        mtu: None,
        addressing: ExtraAddressing::Dhcp { default_route },
    };
    assert_eq!(
        recipe.nodes[0].network.extra,
        [dhcp("eth1", None, true), dhcp("eth0", Some(7), false)]
    );
    let [own] = &recipe.nodes[1].network.extra[..] else {
        panic!()
    };
    assert_eq!(own.mac.unwrap().to_string(), "52:54:00:00:00:02");
    assert_eq!(
        own.addressing,
        ExtraAddressing::Static {
            addresses: vec![
                "10.1.0.5/24".parse().unwrap(),
                "fd00:1::5/64".parse().unwrap()
            ],
            gateway: Some("10.1.0.1".parse().unwrap()),
        }
    );
    assert_eq!(recipe.nodes[2].network.extra, []);
}

#[test]
fn nodes_override_routes_and_add_addresses() {
    let recipe = recipe(
        "vm",
        "accept_ra = true\n[[network.route]]\ndestination = \"10.7.0.0/16\"\ngateway = \"10.0.0.1\"",
        [
            "",
            "[node.network]\naddresses = [\"fd00:9::11/64\", \"10.9.0.11/24\"]\naccept_ra = false\n\
             [[node.network.route]]\ndestination = \"10.8.0.0/16\"\ngateway = \"10.9.0.1\"\n\
             metric = 7",
            "network.route = []",
        ],
    );
    let [first, second, third] = &recipe.nodes[..] else {
        panic!()
    };
    let [route] = &first.network.routes[..] else {
        panic!()
    };
    assert_eq!(route.destination.to_string(), "10.7.0.0/16");
    assert_eq!((route.metric, first.network.accept_ra), (None, Some(true)));
    assert_eq!(
        texts(&second.network.addresses),
        ["fd00:9::11/64", "10.9.0.11/24"]
    );
    let [route] = &second.network.routes[..] else {
        panic!()
    };
    assert_eq!(
        (route.gateway.to_string().as_str(), route.metric),
        ("10.9.0.1", Some(7))
    );
    assert_eq!(second.network.accept_ra, Some(false));
    assert_eq!(third.network.routes, []);
}

#[test]
fn bonds_and_bridges_load_their_modules() {
    let recipe = recipe(
        "vm",
        "interface = \"br0\"\n[[network.bond]]\nname = \"bond0\"\ninterfaces = [\"eth0\", \"eth1\"]\n\
         [[network.bridge]]\nname = \"br0\"\ninterfaces = [\"bond0\"]",
        [
            "",
            "[node.network]\ninterface = \"bond0\"\nbridge = []",
            "[node.network]\ninterface = \"eth0\"\nbridge = []\nbond = []",
        ],
    );
    let names = |at: usize| {
        recipe.nodes[at]
            .network
            .bundles
            .iter()
            .map(|one| one.name.to_string())
            .collect::<Vec<_>>()
    };
    assert_eq!(
        (names(0), names(1)),
        (texts(&["bond0", "br0"]), texts(&["bond0"]))
    );
    assert_eq!(names(2), [""; 0]);
    assert_eq!(
        texts(&recipe.nodes[0].system.kernel.modules),
        ["bonding", "bridge"]
    );
    assert_eq!(texts(&recipe.nodes[2].system.kernel.modules), [""; 0]);
    assert_eq!(recipe.warnings.len(), 0, "{:?}", recipe.warnings);
}

/// The serialized network is hashed, so it must not change for recipes that do not use these keys.
#[test]
fn unset_keys_are_not_serialized() {
    let recipe = recipe("vm", "", [""; 3]);
    let network = serde_json::to_value(&recipe.nodes[0].network).unwrap();
    for key in ["addresses", "accept_ra", "routes", "bundles"] {
        assert_eq!(network.get(key), None, "{key}");
    }
}

const WIFI: &str = "[network.wifi]\ncountry = \"DE\"\nssid = \"home\"\npassphrase_file = \"p.txt\"";

#[test]
fn wifi_carries_the_node_address_unless_the_node_is_wired() {
    let recipe = recipe(
        "raspberry-pi",
        WIFI,
        [
            "",
            "[node.network]\ninterface = \"eth0\"",
            "[node.network.wifi]\nssid = \"attic\"\npassphrase_env = \"ATTIC\"\nhidden = true\n\
             security = \"wpa3\"\ncountry = \"AT\"\ninterface = \"wlan1\"",
        ],
    );
    let [first, wired, third] = &recipe.nodes[..] else {
        panic!()
    };
    assert_eq!(first.network.interface.as_str(), "wlan0");
    assert_eq!(
        first.network.addressing,
        Addressing::Static { gateway: None }
    );
    let wifi = first.network.wifi.as_ref().unwrap();
    assert_eq!((wifi.ssid.as_str(), wifi.hidden), ("home", false));
    assert_eq!(wifi.security, WifiSecurity::Wpa2);
    let PassphraseSource::File(file) = &wifi.passphrase else {
        panic!()
    };
    assert_eq!(file.as_path().to_str(), Some("p.txt"));

    assert_eq!(wired.network.interface.as_str(), "eth0");
    assert_eq!(wired.network.wifi, None);

    assert_eq!(third.network.interface.as_str(), "wlan1");
    let wifi = third.network.wifi.as_ref().unwrap();
    assert_eq!((wifi.ssid.as_str(), wifi.hidden), ("attic", true));
    assert_eq!(wifi.security, WifiSecurity::Wpa3);
    let mut warnings = texts(&recipe.warnings);
    warnings.retain(|warning| warning.contains("WPA3 probably does not work"));
    assert_matches!(&warnings[..], [one] if one.starts_with("n2: "));
    assert_eq!(wifi.country.to_string(), "AT");
    assert_matches!(&wifi.passphrase, PassphraseSource::Environment(name) if name.as_str() == "ATTIC");
}

#[test]
fn wifi_can_be_an_extra_network_or_node_specific() {
    let both = recipe(
        "raspberry-pi",
        &format!("interface = \"eth0\"\n[[network.extra]]\ninterface = \"wlan0\"\n{WIFI}"),
        ["", "network.extra = []", ""],
    );
    assert_eq!(both.nodes[0].network.interface.as_str(), "eth0");
    assert!(both.nodes[0].network.wifi.is_some());
    // A node without the wireless interface does not inherit the Wi-Fi settings.
    assert_eq!(both.nodes[1].network.wifi, None);

    let one = recipe(
        "raspberry-pi",
        "",
        [
            "",
            "",
            "[node.network.wifi]\ncountry = \"DE\"\nssid = \"home\"\npassphrase_env = \"P\"\n\
             security = \"wpa2-wpa3\"",
        ],
    );
    assert_eq!(one.nodes[0].network.wifi, None);
    assert_eq!(one.nodes[0].network.interface.as_str(), "eth0");
    assert_eq!(one.nodes[2].network.interface.as_str(), "wlan0");
    let wifi = one.nodes[2].network.wifi.as_ref().unwrap();
    assert_eq!(wifi.security, WifiSecurity::Wpa2Wpa3);
    assert!(one.has_wifi());
}

#[test]
fn nodes_override_firewall_settings() {
    let recipe = recipe(
        "vm",
        "[firewall]\nenabled = true\nssh = [\"10.0.0.0/24\"]\nopen = [\"tcp/9100\"]",
        [
            "",
            "firewall.enabled = false",
            "[node.firewall]\nclients = [\"10.2.0.0/16\"]\npeers = [\"10.3.0.0/16\"]\nssh = []\n\
             open = [\"udp/161\", \"tcp/80\", \"tcp/80\"]",
        ],
    );
    let firewall = recipe.nodes[0].firewall.as_ref().unwrap();
    assert_eq!(texts(&firewall.clients), ["10.0.0.0/24"]);
    assert_eq!(texts(&firewall.peers), [""; 0]);
    assert_eq!(texts(&firewall.ssh), ["10.0.0.0/24"]);
    assert_eq!(texts(&firewall.open), ["tcp/9100"]);
    assert!(firewall.admits("10.0.0.200".parse().unwrap()));
    assert!(!firewall.admits("10.0.1.200".parse().unwrap()));
    assert_eq!(recipe.nodes[1].firewall, None);
    let own = recipe.nodes[2].firewall.as_ref().unwrap();
    assert_eq!(texts(&own.clients), ["10.2.0.0/16"]);
    assert_eq!(texts(&own.peers), ["10.3.0.0/16"]);
    assert_eq!(texts(&own.ssh), [""; 0]);
    assert_eq!(texts(&own.open), ["tcp/80", "udp/161"]);
}

#[test]
fn lock_inputs_include_wifi_and_firewall() {
    let none = LockInputs::of(&recipe("raspberry-pi", "", [""; 3]));
    let wifi = LockInputs::of(&recipe("raspberry-pi", WIFI, [""; 3]));
    let walled = "[firewall]\nenabled = true";
    let walled = LockInputs::of(&recipe("raspberry-pi", walled, [""; 3]));
    let shown = |inputs: &LockInputs| texts(&inputs.differences(&none));
    assert_eq!(
        shown(&wifi),
        ["network.wifi is \"yes\" in the recipe and absent in the lock"]
    );
    assert_eq!(
        shown(&walled),
        ["firewall.enabled is \"yes\" in the recipe and absent in the lock"]
    );
}
