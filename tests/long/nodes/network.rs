//! A node with DHCP on a VLAN of a bridge over a bond, a firewall and a hardened sshd, next to a
//! node that never gets its address.

use crate::support::fixtures::inputs::{assert_says, write_secret};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{imgbuild, must, scratch};

const RECIPE: &str = r#"
[cluster]
name = "links"
etcd = false

[image]
board = "vm"
essential = false
kernel_modules = "needed"
zstd_level = 1

[network]
subnet = "10.40.0.0/24"
mode = "dhcp"

[access]
deploy = true
console = "shell"

[firewall]
enabled = true
open = ["vrrp", "udp/60000-61000"]

[[firewall.forward]]
from = ["wg0"]
masquerade = true

[[file]]
path = "/etc/ssh/sshd_config.d/own.conf"
content = "Port 2222\nListenAddress 0.0.0.0\nPermitRootLogin no\nAllowUsers anna\n"

[[node]]
name = "stacked"
address = "10.40.0.10"

[node.network]
interface = "br0"
vlan = 40
bridge = [{ name = "br0", interfaces = ["bond0"] }]
bond = [{ name = "bond0", interfaces = ["eth0"] }]

[[node]]
name = "unplugged"
address = "10.40.0.11"
network.interface = "eth1"
unit = [{ name = "systemd-networkd-wait-online.service", mask = true }]
"#;

#[test]
fn stacked_links_get_their_lease_and_deploy_follows_the_ssh_port() {
    let _turn = boot_slots::cluster(2);
    let (dir, out) = (scratch(), scratch());
    let recipe = dir.path().join("links.toml");
    fs_err::write(&recipe, RECIPE).unwrap();
    write_secret(&recipe.with_extension("secret"));
    must(imgbuild().arg("lock").arg(&recipe));
    let mut cluster = Cluster::start_in(dir.path(), &recipe, out.path(), &["--memory", "256"]);
    cluster.wait_healthy(&["stacked"], 900);
    cluster.wait_clean(&["stacked"], 300);
    cluster.wait("the missing address is reported", 900, |nodes| {
        let node = nodes.get("unplugged");
        node.is_some_and(|node| node.state == "running, but without its address")
    });
    let mut console = Console::connect(&cluster.console_socket("unplugged"), 120);
    let health = console.run("SSH_ORIGINAL_COMMAND=well /usr/lib/imgbuild/agent </dev/null");
    assert_eq!(health, "it does not have its address 10.40.0.11");

    let mut console = Console::connect(&cluster.console_socket("stacked"), 120);
    // 3 means that the address was set, so it stays when more ports join.
    assert_eq!(console.run("cat /sys/class/net/br0/addr_assign_type"), "3");
    let tables =
        console.run("nft add table ip engine; systemctl restart nftables; nft list ruleset");
    assert_says(
        &tables,
        &["table ip engine", "masquerade", "tcp dport 2222"],
    );
    assert_eq!(console.run("cat /proc/sys/net/ipv4/ip_forward"), "1");
    drop(console);

    fs_err::write(&recipe, RECIPE.replace("2222", "2200")).unwrap();
    let mut deploy = imgbuild();
    deploy
        .arg("deploy")
        .arg(&recipe)
        .arg("--out")
        .arg(out.path());
    must(deploy.args(["--node", "stacked", "--yes"]));
    assert_says(&cluster.node("stacked").report, &["ssh=2200"]);
    cluster.quit();
}
