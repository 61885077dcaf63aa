//! Snapshots of node layers, so that every change shows up in review.
use crate::common::*;
use imgbuild_base::Arch;
use imgbuild_recipe::resolved::{Addressing, Board, ConfigStyle, ConsoleAccess, Machine};
use std::fmt::Write as _;

#[test]
fn vm_3node_layer() {
    let layers = layers(&vm_3node());
    insta::assert_snapshot!("vm-3node.n1.list", listing(&layers[0].1));
    let tree = &layers[1].1;
    for (name, path) in [
        ("etcd.service", "etc/systemd/system/etcd.service"),
        ("etcd.conf.yml", "etc/etcd/etcd.conf.yml"),
        ("etcdctl", "usr/local/sbin/etcdctl"),
        ("network", "etc/systemd/network/10-eth0.network"),
        ("hosts", "etc/hosts"),
        ("timesyncd", "etc/systemd/timesyncd.conf.d/imgbuild.conf"),
    ] {
        insta::assert_snapshot!(format!("vm-3node.n2.{name}"), text(tree, path));
    }
}

#[test]
fn pi_2node_layer() {
    let layers = layers(&pi_2node());
    insta::assert_snapshot!("pi-2node.controller-0.list", listing(&layers[0].1));
    let unit = text(&layers[0].1, "etc/systemd/system/etcd.service");
    insta::assert_snapshot!("pi-2node.controller-0.etcd.service", unit);
}

/// Lists the console units enabled for the given board and `console` setting.
fn started(board: Board, arch: Arch, console: ConsoleAccess) -> String {
    let mut recipe = vm_3node();
    recipe.nodes[0].image.machine = Machine { board, arch };
    recipe.nodes[0].access.console = console;
    let listing = listing(&layers(&recipe)[0].1);
    listing
        .lines()
        .filter(|line| line.contains(".device.wants/"))
        .fold(String::new(), |all, line| all + line + "\n")
}

#[test]
fn console_shell_starts_on_every_port() {
    let mut all = String::new();
    for (board, arch) in [
        (Board::Vm, Arch::Amd64),
        (Board::Vm, Arch::Arm64),
        (Board::RaspberryPi, Arch::Arm64),
        (Board::RaspberryPi, Arch::Armhf),
    ] {
        let shells = started(board, arch, ConsoleAccess::Shell);
        writeln!(all, "{} {arch}\n{shells}", board.as_str()).unwrap();
        assert_eq!(started(board, arch, ConsoleAccess::Log), "");
    }
    insta::assert_snapshot!("console.shell", all);
}

/// Every kernel console port gets a login. The screen always has one.
#[test]
fn kernel_console_arguments_add_ports() {
    let mut recipe = vm_3node();
    let words = ["console=ttyS1,115200n8", "console=tty0", "quiet"];
    let node = &mut recipe.nodes[0];
    node.system.kernel.args = words.map(|word| word.parse().unwrap()).into();
    node.access.console = ConsoleAccess::Shell;
    let listing = listing(&layers(&recipe)[0].1);
    let ports: Vec<&str> = listing
        .lines()
        .filter_map(|line| line.split_once("imgbuild-shell@")?.1.split('.').next())
        .collect();
    assert_eq!(ports, ["hvc0", "tty1", "ttyS0", "ttyS1"]);
}

#[test]
fn renders_environment_config_and_dhcp() {
    let mut recipe = vm_3node();
    for node in &mut recipe.nodes {
        let etcd = &mut member(node).etcd;
        etcd.config = ConfigStyle::Environment;
        etcd.config_path = Some("etc/etcd/etcd.conf".parse().unwrap());
        node.network.addressing = Addressing::Dhcp;
    }
    let layers = layers(&recipe);
    let tree = &layers[0].1;
    insta::assert_snapshot!("environment.conf", text(tree, "etc/etcd/etcd.conf"));
    let network = text(tree, "etc/systemd/network/10-eth0.network");
    insta::assert_snapshot!("dhcp.network", network);
    let unit = text(tree, "etc/systemd/system/etcd.service");
    assert!(unit.contains("\nEnvironmentFile=-/etc/etcd/etcd.conf\n"));
    assert!(unit.contains("\nExecStart=/usr/local/bin/etcd\n"));
}

const EVERYTHING: &str = r#"
wal_dir = "/var/log/etcd-wal"
client_listeners = ["0.0.0.0:2379", "127.0.0.2:12379"]
peer_listeners = ["127.0.0.2:2380"]
metrics_listeners = ["127.0.0.2:2381"]
advertise_client = ["https://{name}.example.org:2379", "https://{address}:2379"]
advertise_peer = ["https://{name}:2380", "https://{address}:2380"]
[etcd.options]
strict-reconfig-check = false
pre-vote = true
max-request-bytes = 4194304
grpc-keepalive-timeout = "20s"
log-rotation-config-json = '{"maxsize": 100, "note": "100% of $x"}'
cipher-suites = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384"]
host-whitelist = ["a", "b"]
feature-gates = ["InitialCorruptCheck=true"]
peer-cert-allowed-cn = ["n1", "n2", "n3"]
socket-reuse-address = true
experimental-snapshot-catchup-entries = 100
[etcd.environment]
GOMEMLIMIT = "200MiB"
NOTE = "100% of \"it\""
"#;

#[test]
fn renders_every_option_in_every_style() {
    for (style, path) in [
        ("file", Some("etc/my.yml")),
        ("environment", Some("etc/default/etcd")),
        ("flags", None),
    ] {
        let mut lines = format!("config = \"{style}\"\n");
        if let Some(path) = path {
            lines.push_str(&format!("config_path = \"/{path}\"\n"));
        }
        let recipe = vm_3node_with(&(lines + EVERYTHING), "");
        let layers = layers(&recipe);
        let tree = &layers[0].1;
        let mut all = text(tree, "etc/systemd/system/etcd.service");
        all.push_str(&text(tree, "etc/tmpfiles.d/etcd.conf"));
        if let Some(path) = path {
            all.push_str(&text(tree, path));
        }
        insta::assert_snapshot!(format!("everything.{style}"), all);
    }
}

/// An overlay for a machine with its own operating system has no host name, network or user files,
/// and is entirely owned by root.
#[test]
fn overlay_has_only_root_owned_etcd_files() {
    for (recipe, name) in [
        (vm_3node(), "vm-3node.n1"),
        (pi_2node(), "pi-2node.controller-0"),
    ] {
        let tree = with(&recipe, |composer| {
            composer
                .build_overlay(recipe.nodes[0].member().unwrap())
                .unwrap()
        });
        insta::assert_snapshot!(format!("{name}.overlay.list"), listing(&tree));
        let owners = text(&tree, "usr/local/lib/imgbuild/etcd-owners.conf");
        insta::assert_snapshot!(format!("{name}.overlay.owners"), owners);
    }
    let elsewhere = vm_3node_with(
        "data_dir = \"/var/opt/etcd/data\"\nwal_dir = \"/var/log/wal\"\n",
        "",
    );
    let tree = with(&elsewhere, |composer| {
        composer
            .build_overlay(elsewhere.nodes[0].member().unwrap())
            .unwrap()
    });
    for (path, line) in [
        (
            "etc/sysusers.d/etcd.conf",
            "u etcd - \"etcd\" /var/opt/etcd/data",
        ),
        (
            "usr/local/lib/imgbuild/etcd-owners.conf",
            "d /var/opt/etcd/data 0700 etcd etcd",
        ),
        (
            "usr/local/lib/imgbuild/etcd-owners.conf",
            "d /var/log/wal 0700 etcd etcd",
        ),
        (
            "etc/systemd/system/etcd-prepare.service",
            "RequiresMountsFor=/var/opt/etcd/data /var/log/wal",
        ),
    ] {
        let text = text(&tree, path);
        assert!(text.lines().any(|found| found == line), "{text}");
    }
}

/// etcd creates its log next to the final location, so it must own the parent directory.
#[test]
fn wal_has_a_parent_directory_that_etcd_owns() {
    for (dir, log) in [
        ("/var/lib/wal", "/var/lib/wal/wal"),
        ("/var/lib/etcd/wal", "/var/lib/etcd/wal"),
    ] {
        let recipe = vm_3node_with(&format!("wal_dir = \"{dir}\"\n"), "");
        let tree = &layers(&recipe)[0].1;
        let config = text(tree, "etc/etcd/etcd.conf.yml");
        assert!(
            config.contains(&format!("\nwal-dir: \"{log}\"\n")),
            "{config}"
        );
        let unit = text(tree, "etc/systemd/system/etcd.service");
        assert!(
            unit.contains(&format!("/etcd-prestart /var/lib/etcd {log} ")),
            "{unit}"
        );
    }
}

#[test]
fn admin_bundle() {
    let recipe = vm_3node();
    let bundle = with(&recipe, |composer| composer.build_admin_files().unwrap());
    insta::assert_snapshot!("admin.list", listing(&bundle));
    insta::assert_snapshot!("admin.env", text(&bundle, "env"));
    insta::assert_snapshot!("admin.readme", text(&bundle, "README.md"));
}

/// `listen-client-http-urls` moves the metrics and health endpoints off the client port.
#[test]
fn prometheus_targets_follow_the_http_listener() {
    let targets = |n2: &str| {
        let recipe = vm_3node_where(n2);
        let bundle = with(&recipe, |composer| composer.build_admin_files().unwrap());
        let file = text(&bundle, "prometheus/prometheus.yml");
        let (_, targets) = file.split_once("static_configs:\n").unwrap();
        let readme = text(&bundle, "README.md");
        assert!(readme.contains("https://10.0.2.11:2379/health"), "{readme}");
        targets.to_owned()
    };
    let apart = |url: &str| {
        targets(&format!(
            "etcd.options.listen-client-http-urls = [\"{url}\"]"
        ))
    };
    assert!(targets("").contains("\"10.0.2.12:2379\""));
    assert!(apart("https://0.0.0.0:2382").contains("\"10.0.2.12:2382\""));
    assert!(apart("https://10.0.2.12:2382/").contains("\"10.0.2.12:2382\""));
    let hidden = apart("https://127.0.0.1:2382");
    assert!(!hidden.contains("10.0.2.12"), "{hidden}");
}

/// kubeadm rejects older versions. Running API servers still get their certificates.
#[test]
fn kubeadm_config_requires_a_supported_etcd_version() {
    for (etcd, takes) in [
        ("version = \"3.5.24\"", true),
        ("version = \"3.5.23\"", false),
        ("source = \"debian\"", false),
    ] {
        let recipe = vm_3node_with(etcd, "");
        let bundle = with(&recipe, |composer| composer.build_admin_files().unwrap());
        let file = |path: &str| bundle.file(path).is_some();
        assert_eq!(file("kubeadm/kubeadm.yaml"), takes, "{etcd}");
        assert!(file("kubeadm/pki/apiserver-etcd-client.crt"), "{etcd}");
        let says = text(&bundle, "README.md").contains("kubeadm needs etcd 3.5.24");
        assert_eq!(says, !takes, "{etcd}");
    }
}

#[test]
fn supports_an_ipv6_cluster() {
    let mut recipe = vm_3node();
    recipe.subnet = "fd00::/64".parse().ok();
    for node in &mut recipe.nodes {
        node.subnet = "fd00::/64".parse().unwrap();
    }
    for (number, node) in (1..).zip(&mut recipe.nodes) {
        node.address = format!("fd00::{number}").parse().unwrap();
        node.network.addressing = Addressing::Static {
            gateway: Some("fd00::ffff".parse().unwrap()),
        };
    }
    let layers = layers(&recipe);
    let network = text(&layers[0].1, "etc/systemd/network/10-eth0.network");
    for line in [
        "RequiredFamilyForOnline=ipv6",
        "Address=fd00::1/64",
        "Gateway=fd00::ffff",
    ] {
        assert!(network.lines().any(|found| found == line), "{network}");
    }
    let config = text(&layers[0].1, "etc/etcd/etcd.conf.yml");
    assert!(config.contains("n2=https://[fd00::2]:2380"), "{config}");
    let wrapper = text(&layers[0].1, "usr/local/sbin/etcdctl");
    assert!(wrapper.contains("https://[fd00::1]:2379"), "{wrapper}");
}
