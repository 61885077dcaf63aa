//! Tests for values that are valid individually but conflict. Each is rejected where it is set, or
//! gets a warning if it may be intentional, and a similar valid value is accepted.

use crate::common::{GOOD, rendered};
use imgbuild_recipe::resolved::{Addressing, Warning};
use imgbuild_recipe::{Recipe, load};
use std::assert_matches;

/// Returns the valid recipe with a second node. `cluster` is inserted before the nodes and `b` into
/// the second node.
fn text(cluster: &str, b: &str) -> String {
    let good = GOOD.replace("[etcd]\nsource = \"build\"\n", "");
    let (head, node) = good.split_once("[[node]]").unwrap();
    format!("{head}{cluster}\n[[node]]{node}[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\n{b}\n")
}

fn read(cluster: &str, b: &str) -> Recipe {
    let text = text(cluster, b);
    load(&text, "good.toml").unwrap_or_else(|errors| panic!("{text}\n{:#?}", errors.mistakes()))
}

fn warnings(cluster: &str, b: &str) -> Vec<Warning> {
    read(cluster, b).warnings
}

macro_rules! refused {
    ($($name:ident: $cluster:expr, $b:expr;)*) => {$(
        #[test]
        fn $name() {
            insta::assert_snapshot!(stringify!($name), rendered(&text($cluster, $b)));
        }
    )*};
}

refused! {
    interface_of_another_scheme: "", "network.interface = \"ens160\"";
    interface_loopback: "", "network.interface = \"lo\"";
    interface_extra: "[[network.extra]]\ninterface = \"enp1s0\"", "";
    data_dir_in_memory: "[etcd]\ndata_dir = \"/var/run/etcd\"", "";
    data_dir_shared: "[etcd]\ndata_dir = \"/var/lib\"", "";
    data_dir_cleared: "", "etcd.data_dir = \"/var/tmp/etcd\"";
    wal_dir_of_others: "[etcd]\nwal_dir = \"/var/log/journal\"", "";
    cipher_suite_unknown: "[etcd.options]\ncipher-suites = [\"ECDHE-RSA-AES128-GCM-SHA256\"]", "";
    cipher_suite_near: "[etcd.options]\ncipher-suites = [\"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA25\"]", "";
    cipher_suites_of_tls_13: "[etcd.options]\ntls-min-version = \"TLS1.3\"\n\
        cipher-suites = [\"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256\"]", "";
    tls_versions_crossed:
        "[etcd.options]\ntls-min-version = \"TLS1.3\"\ntls-max-version = \"TLS1.2\"", "";
    token_without_parameters: "[etcd.options]\nauth-token = \"jwt\"", "";
    token_of_another_kind: "", "etcd.options.auth-token = \"JWT,sign-method=RS256\"";
    token_method:
        "[etcd.options]\nauth-token = \"jwt,priv-key=/etc/k,sign-method=RS255\"", "";
    rotation_without_a_file: "[etcd.options]\nenable-log-rotation = true", "";
    rotation_config:
        "[etcd.options]\nenable-log-rotation = true\nlog-outputs = [\"/var/lib/etcd/log\"]\n\
         log-rotation-config-json = '{\"maxsize\": \"100\"}'", "";
    log_file_not_writable: "[etcd.options]\nlog-outputs = [\"/var/log/etcd.log\"]", "";
    log_default_with_others: "[etcd.options]\nlog-outputs = [\"default\", \"stdout\"]", "";
    http_listener_taken:
        "[etcd.options]\nlisten-client-http-urls = [\"https://0.0.0.0:2381\"]", "";
    http_listener_of_a_name:
        "[etcd.options]\nlisten-client-http-urls = [\"https://etcd.example.org:2382\"]", "";
    http_listener_for_everybody:
        "[etcd.options]\nlisten-client-http-urls = [\"http://0.0.0.0:2382\"]", "";
    configuration_in_a_builders_file:
        "[etcd]\nconfig = \"file\"\nconfig_path = \"/etc/passwd\"", "";
    peer_names: "[etcd.options]\npeer-cert-allowed-cn = [\"etcd\"]", "";
    apiserver_client_in_shared_layout: "[pki]\nlayout = \"shared\"", "pki.apiserver_client = true";
    peer_hosts: "[etcd.options]\npeer-cert-allowed-hostname = [\"a\"]", "";
    peer_names_and_hosts:
        "[etcd.options]\npeer-cert-allowed-cn = [\"a\", \"b\"]\n\
         peer-cert-allowed-hostname = [\"localhost\"]", "";
    client_hosts: "[etcd.options]\nclient-cert-allowed-hostname = [\"admin.example.org\"]", "";
    option_twice:
        "[etcd.options]\nexperimental-corrupt-check-time = \"1h\"\ncorrupt-check-time = \"1h\"", "";
    feature_gate: "[etcd.options]\nfeature-gates = [\"InitialCorruptCheks=true\"]", "";
    option_and_gate: "[etcd.options]\nexperimental-initial-corrupt-check = true\n\
        feature-gates = [\"InitialCorruptCheck=true\"]", "";
    request_too_small: "[etcd.options]\nmax-request-bytes = 100", "";
    hash_check_without_time: "[etcd.options]\ncompact-hash-check-time = \"0s\"", "";
    origin_without_port: "", "etcd.options.cors = [\"https://panel.example.org\"]";
    second_store: "[etcd.options]\nv2-deprecation = \"not-yet\"", "";
    second_store_unchecked: "[etcd]\nversion = \"3.6.12\"\n[etcd.options]\n\
        v2-deprecation = \"write-only-skip-check\"", "";
    bcrypt_cost: "[etcd.options]\nbcrypt-cost = 50", "";
    advertised_twice:
        "[etcd]\nadvertise_peer = [\"https://10.0.0.10:2380\"]", "";
    advertised_name_twice:
        "[etcd]\nadvertise_peer = [\"https://etcd.example.org:2380\"]", "";
    advertised_name_nobody_knows:
        "[etcd]\nadvertise_peer = [\"https://{name}.example.org:2380\"]", "";
    advertised_without_listener: "[etcd]\nadvertise_client = [\"https://{address}:2390\"]", "";
    advertised_loopback: "", "etcd.advertise_peer = [\"https://127.0.0.1:2380\"]";
    name_server_without_address: "", "network.dns = [\"0.0.0.0\"]";
    time_server_for_many: "", "network.ntp = [\"224.0.1.1\"]";
    feature_gate_of_37: "[etcd]\nversion = \"3.7.0\"\n[etcd.options]\n\
        feature-gates = [\"PriorityRequests=true\"]", "";
    ssh_port: "[etcd]\nclient_listeners = [\"0.0.0.0:22\"]\n[access]\nssh_keys = [\"ssh-ed25519 \
        AAAAC3NzaC1lZDI1NTE5AAAAIIA8K1UiXnAmkNNWx1Yy0d2sBp0aFSsYyQz3M8o2CW9p\"]", "";
    time_server_nobody_knows: "", "network.ntp = [\"time.example.org\"]";
    memory_limit: "[etcd.environment]\nGOMEMLIMIT = \"400M\"", "";
    wal_dir_of_snapshots: "[etcd]\nwal_dir = \"/var/lib/etcd/member/snap\"", "";
    listener_elsewhere: "[etcd]\nclient_listeners = [\"10.9.0.1:2379\"]", "";
    listener_of_one_node: "[etcd]\nclient_listeners = [\"10.0.0.10:2400\"]", "";
    metrics_elsewhere: "", "etcd.metrics = \"10.0.0.10:2381\"";
    log_above_the_data: "[etcd]\ndata_dir = \"/var/lib/a/b\"\nwal_dir = \"/var/lib/a\"", "";
    snapshots_among_the_data: "[snapshots]\nevery = \"daily\"\ndir = \"/var/lib/etcd/copies\"", "";
    data_among_the_snapshots:
        "[snapshots]\nevery = \"daily\"\n[etcd]\ndata_dir = \"/var/lib/etcd-snapshots\"", "";
    certificate_files_of_one_name: "[pki.files]\nserver = \"a.crt\"\npeer = \"a.crt\"", "";
    configuration_in_a_certificate: "[etcd]\nconfig_path = \"/etc/kubernetes/pki/etcd/ca.crt\"", "";
    configuration_in_a_directory: "", "etcd.config_path = \"/etc\"";
    programs_in_the_configuration: "[etcd]\nbin_dir = \"/etc\"", "";
    certificate_in_place_of_the_users: "[pki]\ndir = \"/etc\"\n[pki.files]\nca = \"passwd\"", "";
    wireless_without_a_network: "", "network.interface = \"wlan0\"";
    name_server_for_the_network: "", "network.dns = [\"10.0.0.255\"]";
    processors: "[etcd.environment]\nGOMAXPROCS = \"all\"", "";
    mode_decimal: "[[file]]\npath = \"/etc/x\"\ncontent = \"\"\nmode = 420", "";
    mode_decimal_in_quotes: "[[file]]\npath = \"/etc/x\"\ncontent = \"\"\nmode = \"420\"", "";
    mode_of_nobody: "[[file]]\npath = \"/etc/x\"\ncontent = \"\"\nmode = \"493\"", "";
    ssh_option: "[access]\nssh_keys = [\"no-shell ssh-ed25519 \
        AAAAC3NzaC1lZDI1NTE5AAAAIIA8K1UiXnAmkNNWx1Yy0d2sBp0aFSsYyQz3M8o2CW9p\"]", "";
    kernel_word_that_grub_changes: "", "kernel.args = ['systemd.mask=dev-vdb\\x2d1.swap']";
}

#[test]
fn accepts_consistent_settings() {
    for (cluster, b) in [
        ("", "network.interface = \"eth1\""),
        (
            "",
            "network.interface = \"ens160\"\nnetwork.mac = \"52:54:00:00:00:01\"",
        ),
        (
            "[etcd]\ndata_dir = \"/var/lib/etcd/data\"\nwal_dir = \"/var/lib/wal\"",
            "",
        ),
        ("[etcd]\ndata_dir = \"/var/etcd\"", ""),
        (
            "[etcd.options]\ntls-max-version = \"TLS1.2\"\n\
             cipher-suites = [\"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256\"]",
            "",
        ),
        ("[etcd.options]\nauth-token = \"simple\"", ""),
        (
            "[etcd.options]\nauth-token = \"jwt,pub-key=/etc/jwt.pub,priv-key=/etc/jwt.key,\
             sign-method=RS256,ttl=10m\"\n[[file]]\npath = \"/etc/jwt.pub\"\ncontent = \"\"\n\
             [[file]]\npath = \"/etc/jwt.key\"\ncontent = \"\"",
            "",
        ),
        (
            "[etcd.options]\nenable-log-rotation = true\n\
             log-outputs = [\"/var/lib/etcd/logs/etcd.log\", \"stderr\"]\n\
             log-rotation-config-json = '{\"maxsize\": 100, \"compress\": true}'",
            "",
        ),
        (
            "[etcd.options]\nlog-outputs = [\"systemd/journal\", \"etcd.log\"]",
            "",
        ),
        (
            "[etcd.options]\nlisten-client-http-urls = [\"https://127.0.0.1:2382\"]",
            "",
        ),
        ("[etcd.options]\npeer-cert-allowed-cn = [\"a\", \"b\"]", ""),
        (
            "[etcd.options]\npeer-cert-allowed-hostname = [\"localhost\"]",
            "",
        ),
        (
            "[pki]\nlayout = \"shared\"\n[etcd.options]\npeer-cert-allowed-cn = [\"kubernetes\"]\n\
             client-cert-allowed-hostname = [\"a\"]",
            "",
        ),
        (
            "[etcd.options]\nfeature-gates = [\"InitialCorruptCheck=true\"]",
            "",
        ),
        ("[etcd]\nadvertise_peer = [\"https://{name}:2380\"]", ""),
        ("[etcd]\nadvertise_peer = [\"https://{address}:2380\"]", ""),
        ("[etcd]\nclient_listeners = [\"0.0.0.0:2379\"]", ""),
        (
            "[etcd]\nadvertise_client = [\"https://{address}:2390\"]\n\
             client_listeners = [\"0.0.0.0:2390\"]",
            "",
        ),
        ("", "network.ntp = [\"a\", \"10.0.0.1\"]"),
        (
            "[snapshots]\nevery = \"daily\"\ndir = \"/var/lib/etcd2\"\n[etcd]\n\
             config_path = \"/etc/kubernetes/etcd.yml\"",
            "",
        ),
        (
            "[[network.extra]]\ninterface = \"eth1\"",
            "network.dns = [\"fd00::1\"]",
        ),
        (
            "[etcd.environment]\nGOMEMLIMIT = \"400MiB\"\nHTTPS_PROXY = \"http://10.0.0.1:3128\"\n\
             NO_PROXY = \"10.0.0.0/24\"",
            "",
        ),
        ("", "etcd.metrics = \"10.0.0.11:2381\""),
        (
            "",
            "etcd.client_listeners = [\"10.9.0.1:2379\"]\n[[node.network.extra]]\n\
             interface = \"eth1\"\naddresses = [\"10.9.0.1/24\"]",
        ),
        (
            "[[file]]\npath = \"/etc/x\"\ncontent = \"\"\nmode = \"0640\"",
            "",
        ),
    ] {
        assert_eq!(warnings(cluster, b), [], "{cluster} {b}");
    }
    // Names can be resolved through a domain, an /etc/hosts entry or a name server.
    let urls = "[etcd]\nadvertise_peer = [\"https://{name}.example.org:2380\"]\n";
    for known in [
        "network.domain = \"example.org\"",
        "network.hosts = [\"10.0.0.10 a.example.org\", \"10.0.0.11 b.example.org\"]",
        "network.dns = [\"10.0.0.1\"]",
    ] {
        let text = text(urls, "");
        let (key, value) = known.split_once(" = ").unwrap();
        let key = key.strip_prefix("network.").unwrap();
        let text = text.replacen("gateway =", &format!("{key} = {value}\ngateway ="), 1);
        let recipe = load(&text, "names.toml");
        assert!(recipe.is_ok(), "{known}: {recipe:?}");
    }
}

#[test]
fn warns_about_possibly_intentional_settings() {
    let kinds = |cluster: &str, b: &str| -> Vec<String> {
        let all = warnings(cluster, b);
        all.iter()
            .map(|warning| serde_json::to_value(warning).unwrap())
            .map(|warning| warning["kind"].as_str().unwrap().to_owned())
            .collect()
    };
    assert_eq!(
        kinds("", "network.interface = \"br0\""),
        ["unknown-interface"]
    );
    let users =
        "[[etcd.user]]\nname = \"kube-apiserver-etcd-client\"\n[[etcd.user]]\nname = \"a\"\n";
    let clients = "[[pki.client]]\nname = \"b\"\n";
    assert_eq!(
        kinds(&format!("{users}{clients}"), ""),
        ["user-without-certificate", "client-without-rights"]
    );
    let own = "etcd.advertise_client = [\"https://127.0.0.1:2379\"]";
    assert_eq!(kinds("", own), ["loopback-client-url"]);
    let nobodys = "etcd.advertise_peer = [\"https://10.0.0.99:2380\"]";
    assert_eq!(kinds("", nobodys), ["unknown-peer-address"]);
    let parameter = "[kernel.sysctl]\nnet.ipv6.conf.all.accept_source_route = 0";
    assert_eq!(kinds(parameter, ""), [""; 0]);
    let balancer = "[etcd]\nadvertise_client = [\"https://lb.example.org:2379\"]\n";
    assert_eq!(
        kinds(balancer, ""),
        [
            "shared-client-url",
            "unknown-client-name",
            "unknown-client-name"
        ]
    );
    assert_eq!(
        kinds(
            "",
            "etcd.client_listeners = [\"10.9.0.1:2379\"]\n[[node.network.extra]]\n\
             interface = \"eth1\""
        ),
        ["uncertain-listener"]
    );
    let crl = "[etcd]\nconfig = \"flags\"\n[etcd.options]\nclient-crl-file = \"/etc/etcd/crl.pem\"";
    assert_eq!(kinds(crl, ""), ["missing-file", "missing-file"]);
    let suites = "[etcd.options]\ncipher-suites = [\"TLS_AES_128_GCM_SHA256\"]";
    assert_eq!(
        kinds(suites, ""),
        ["cipher-suite-of13", "cipher-suite-of13"]
    );
    assert_eq!(kinds("", "etcd.heartbeat_ms = 900"), ["mixed-pace"]);
    for dns in ["10.0.0.11", "127.0.0.1"] {
        let own = format!("network.dns = [\"{dns}\"]");
        assert_eq!(kinds("", &own), ["own-name-server"], "{dns}");
        let resolver = "[image]\npackages = [\"unbound\"]\n";
        let own = text("", &own).replacen("[image]\n", resolver, 1);
        let warned = load(&own, "good.toml").unwrap().warnings;
        assert!(
            !warned
                .iter()
                .any(|it| matches!(it, Warning::OwnNameServer { .. }))
        );
    }
    assert_eq!(
        kinds("", "network.dns = [\"127.0.0.1\", \"10.0.0.1\"]"),
        [""; 0]
    );
    for server in ["dns = [\"fd00::1\"]", "ntp = [\"fe80::1\"]"] {
        assert_eq!(
            kinds("", &format!("network.{server}")),
            ["unreachable-server"],
            "{server}"
        );
    }
    let alone = text("", "network.dns = [\"10.0.1.1\"]").replace("gateway = \"10.0.0.1\"\n", "");
    let warned = load(&alone, "good.toml").unwrap().warnings;
    let lost = |it: &Warning| matches!(it, Warning::UnreachableServer { server: "name", .. });
    assert!(warned.iter().any(lost), "{warned:?}");
    let closed = "[firewall]\nenabled = true\nssh = []\n[access]\ndeploy = true";
    assert_eq!(kinds(closed, ""), ["closed-ssh", "closed-ssh"]);
    let idle = "etcd.options.log-rotation-config-json = \"{}\"";
    assert_eq!(kinds("", idle), ["idle-option"]);
    for clock in ["10.0.0.11", "localhost"] {
        let own = format!("network.ntp = [\"{clock}\"]");
        assert_eq!(kinds("", &own), ["own-time-server"], "{clock}");
    }
    let updates = |host: &str| {
        format!(
            "[updates]\nurl = \"https://{host}/home\"\n\
             key = \"RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3\"\n[access]\ndeploy = true"
        )
    };
    let unknown = kinds(
        &updates("images.example.org"),
        "network.dns = [\"10.0.0.1\"]",
    );
    assert_eq!(unknown, ["unknown-server-name"], "of the first node alone");
    assert_eq!(kinds(&updates("10.0.0.1"), ""), [""; 0]);
    let upload = "[snapshots]\nevery = \"daily\"\nurl = \"https://s3.example.org/b\"\n\
                  credentials = \"s3.txt\"\nregion = \"eu-central-1\"";
    let known = "network.hosts = [\"10.0.0.5 s3.example.org\"]";
    assert_eq!(kinds(upload, known), ["unknown-server-name"]);
    let proxy = "[etcd.environment]\nHTTPS_PROXY = \"http://10.0.0.1:3128\"\nNO_PROXY = \"a\"";
    assert_eq!(kinds(proxy, ""), ["proxy", "proxy"]);
    let log = "[etcd.options]\nlog-outputs = [\"/var/log/etcd/x.log\"]\n[[unit]]\n\
               name = \"etcd.service\"\ndrop_in = \"log\"\n\
               content = \"[Service]\\nLogsDirectory=etcd\\n\"";
    assert_eq!(kinds(log, ""), ["log-file", "log-file"]);
}

/// Disabling IPv6 is valid only in an IPv4 cluster, and rescue mode does not start etcd.
#[test]
fn rejects_kernel_settings_that_break_a_member() {
    let refused = |kernel: &str, six: bool| {
        let (subnet, address) = if six {
            ("fd00:1::/64", "fd00:1::10")
        } else {
            ("10.0.0.0/24", "10.0.0.10")
        };
        let text = format!(
            "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n[network]\nsubnet = {subnet:?}\n\
             [kernel]\n{kernel}\n[[node]]\nname = \"a\"\naddress = {address:?}\n"
        );
        load(&text, "kernel.toml").is_err()
    };
    for off in [
        "args = [\"ipv6.disable=1\"]",
        "sysctl.\"net.ipv6.conf.all.disable_ipv6\" = 1",
        "sysctl.\"net.ipv6.conf.eth0.disable_ipv6\" = 1",
    ] {
        assert!(refused(off, true) && !refused(off, false), "{off}");
    }
    for (word, wrong) in [
        ("single", true),
        ("systemd.unit=rescue.target", true),
        ("systemd.mask=etcd.service", true),
        ("systemd.mask=sshd.service", false),
        ("quiet", false),
    ] {
        assert_eq!(
            refused(&format!("args = [{word:?}]"), false),
            wrong,
            "{word}"
        );
    }
}

/// A Raspberry Pi has no real-time clock, and the default time servers need DNS.
#[test]
fn warns_if_a_pi_cannot_reach_a_time_server() {
    let warned = |network: &str| {
        let text = text("", "").replacen("\"vm\"", "\"raspberry-pi\"", 1);
        let text = text.replacen("[network]\n", &format!("[network]\n{network}\n"), 1);
        let warnings = load(&text, "good.toml").unwrap().warnings;
        let lacks = |it: &&Warning| matches!(it, Warning::NoTime { .. });
        warnings.iter().filter(lacks).count()
    };
    assert_eq!(warned(""), 2);
    assert_eq!(warned("dns = [\"10.0.0.1\"]"), 0);
    assert_eq!(warned("ntp = [\"10.0.0.1\"]"), 0);
}

#[test]
fn warns_if_a_pi_has_no_route_to_the_default_time_servers() {
    let is_warned = |board: &str, network: &str| {
        let text = format!(
            "cluster.name = \"a\"\nimage.board = \"{board}\"\n\
             node = [{{ name = \"a\", address = \"10.0.0.5\" }}]\n\
             [network]\nsubnet = \"10.0.0.0/24\"\ndns = [\"10.0.0.1\"]\n{network}\n"
        );
        let warnings = load(&text, "good.toml").unwrap().warnings;
        (warnings.iter()).any(|it| matches!(it, Warning::NoRouteToTime { .. }))
    };
    assert!(is_warned("raspberry-pi", ""));
    assert!(!is_warned("raspberry-pi", "gateway = \"10.0.0.1\""));
    assert!(!is_warned("raspberry-pi", "ntp = [\"10.0.0.1\"]"));
    assert!(!is_warned("vm", ""));
}

/// An error or warning in `[etcd]` is reported once, however many nodes inherit it.
#[test]
fn shared_problems_are_reported_once() {
    let wrong = text("[etcd]\nmetrics = \"10.9.0.1:2381\"", "");
    let errors = load(&wrong, "good.toml").unwrap_err();
    assert_eq!(errors.mistakes().len(), 1, "{:?}", errors.mistakes());
    let recipe = read("[etcd.options]\nunsafe-no-fsync = true", "");
    assert_eq!(recipe.warnings.len(), 2);
    let warned = recipe.warning_messages();
    assert_eq!(warned.len(), 1, "{warned:?}");
    assert!(
        warned[0].starts_with("a, b: with unsafe-no-fsync"),
        "{warned:?}"
    );
}

/// Loads a single-node recipe with the given subnet, address and gateway.
fn routed(subnet: &str, address: &str, gateway: &str) -> Result<Recipe, String> {
    let text = format!(
        "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n[network]\nsubnet = {subnet:?}\n\
         gateway = {gateway:?}\n[[node]]\nname = \"a\"\naddress = {address:?}\n"
    );
    load(&text, "routed.toml").map_err(|errors| errors.mistakes()[0].message.clone())
}

#[test]
fn accepts_only_on_link_gateways() {
    for (subnet, address, gateway) in [
        ("fd00:1::/64", "fd00:1::10", "fe80::1"),
        ("203.0.113.7/32", "203.0.113.7", "172.31.1.1"),
        ("2001:db8::7/128", "2001:db8::7", "fe80::1"),
    ] {
        let recipe = routed(subnet, address, gateway).unwrap();
        let gateway = Some(gateway.parse().unwrap());
        assert_eq!(
            recipe.nodes[0].network.addressing,
            Addressing::Static { gateway }
        );
    }
    for (subnet, address, gateway) in [
        ("10.0.0.0/24", "10.0.0.10", "fe80::1"),
        ("10.0.0.0/24", "10.0.0.10", "172.31.1.1"),
        ("fd00:1::/64", "fd00:1::10", "fd00:2::1"),
        ("203.0.113.7/32", "203.0.113.7", "203.0.113.7"),
        ("::ffff:10.0.0.0/120", "::ffff:10.0.0.10", "::ffff:10.0.0.1"),
    ] {
        assert!(
            routed(subnet, address, gateway).is_err(),
            "{subnet} {gateway}"
        );
    }
    let why = routed("::ffff:10.0.0.0/120", "10.0.0.10", "10.0.0.1").unwrap_err();
    assert!(why.contains("without ::ffff:"), "{why}");
}

#[test]
fn accepts_only_iso_3166_countries() {
    use imgbuild_recipe::values::Country;
    for good in ["DE", "GB", "US", "ZW"] {
        assert_eq!(good.parse::<Country>().unwrap().to_string(), good);
    }
    for bad in ["UK", "XX", "EU", "ZZ", "AA", "de"] {
        assert!(bad.parse::<Country>().is_err(), "{bad}");
    }
}

#[test]
fn warns_if_sibling_recipes_share_a_cluster_name() {
    let dir = tempfile::tempdir().unwrap();
    for (file, name) in [("a.toml", "home"), ("b.toml", "home"), ("c.toml", "other")] {
        let text = GOOD.replacen("\"home\"", &format!("{name:?}"), 1);
        fs_err::write(dir.path().join(file), text).unwrap();
    }
    fs_err::write(dir.path().join("d.toml"), "no recipe").unwrap();
    let of = |file: &str| {
        let path = dir.path().join(file);
        let source = imgbuild_recipe::find(path.to_str().unwrap(), dir.path()).unwrap();
        let recipe = source.load().unwrap().recipe;
        imgbuild_recipe::duplicate_cluster_warnings(&source, &recipe.cluster.name)
    };
    let same = of("a.toml");
    assert_matches!(&same[..], [Warning::SameCluster { file, .. }] if file.ends_with("b.toml"));
    assert_eq!(of("c.toml"), []);
}

#[test]
fn interface_that_the_recipe_creates_is_known() {
    let netdev = |name: &str| {
        format!(
            "[[file]]\npath = '/etc/systemd/network/a.netdev'\ncontent = \"[NetDev]\\nName={name}\\nKind=wireguard\""
        )
    };
    let unit = "[[unit]]\nname = 'wg-quick@wg0.service'\nenable = true";
    for (rest, is_known) in [
        (&*netdev("wg0"), true),
        (unit, true),
        (&netdev("wg1"), false),
    ] {
        let text = format!(
            "cluster.name = 'home'\nimage.board = 'vm'\n\
             network = {{ subnet = '10.0.0.0/24', interface = 'wg0' }}\n\
             node = [{{ name = 'a', address = '10.0.0.10' }}]\n{rest}"
        );
        let recipe = imgbuild_recipe::load(&text, "home.toml").unwrap();
        let warnings = recipe.warning_messages().concat();
        assert_eq!(!warnings.contains("known to create"), is_known, "{rest}");
    }
}
