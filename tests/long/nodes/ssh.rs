//! `vm-1node-arm64` boots its `.vhd` through UEFI, gets a DHCP address on a VLAN of the configured
//! NIC, and accepts the SSH keys in its recipe.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::qemu::{ChangedQemu, DiskFile, built};
use crate::support::{imgbuild, must, must_fail, repository, scratch};
use std::path::Path;
use std::process::Command;

#[test]
fn arm64_vm_gets_a_dhcp_address_and_accepts_its_ssh_key() {
    const NODE: &str = "etcd-0";
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let key = new_ssh_key(dir.path(), "key");
    let recipe = recipe_with_key(dir.path(), &key);
    let mut build = imgbuild();
    build.arg("build").arg(&recipe).arg("--out").arg(out.path());
    must(build.args(["--quiet", "--format", "vhd"]));
    let disk = DiskFile {
        node: NODE,
        path: built(out.path(), NODE, ".vhd"),
        format: "vpc",
        appliance: false,
    };
    let qemu = ChangedQemu::booting("qemu-system-aarch64", vec![disk]);
    let options = ["--memory", "256"];
    let mut cluster = Cluster::start_by(qemu.imgbuild(), dir.path(), &recipe, out.path(), &options);
    cluster.wait_healthy(&[NODE], 900);
    cluster.wait_clean(&[NODE], 300);
    qemu.assert_used();
    cluster.put(NODE, "key", "value");
    assert_eq!(cluster.get(NODE, "key").as_deref(), Some("value"));

    // The host key matches the node's entry in the admin bundle.
    let port = cluster.node(NODE).ssh_port.unwrap().to_string();
    let ssh = |key: &str, name: &str, words: &[&str]| {
        let mut ssh = Command::new("ssh");
        ssh.args(["-F", "none", "-p", &port, "-i", key])
            .args(["-o", "IdentitiesOnly=yes", "-o", "BatchMode=yes"])
            .args(["-o", "StrictHostKeyChecking=yes"])
            .args(["-o", "GlobalKnownHostsFile=/dev/null", "-o"])
            .arg(format!(
                "UserKnownHostsFile={}",
                out.path().join("admin/ssh_known_hosts").display()
            ))
            .arg("-o")
            .arg(format!("HostKeyAlias={name}"))
            .arg("root@127.0.0.1")
            .args(words);
        ssh
    };
    let on_node = |words: &[&str]| must(&mut ssh(&key, NODE, words));
    assert_eq!(on_node(&["id", "-un"]), "root\n");
    assert_eq!(on_node(&["uname", "-m"]), "aarch64\n");
    let version = on_node(&["/usr/local/bin/etcd", "--version"]);
    assert!(version.contains("linux/arm64"), "{version}");
    // Under emulation and load, a handshake can exceed etcdctl's default timeouts.
    let patient = ["--dial-timeout=60s", "--command-timeout=60s"];
    let members = on_node(&["etcdctl", patient[0], patient[1], "member", "list"]);
    assert!(members.contains(NODE), "{members}");
    assert_eq!(
        on_node(&["systemctl", "is-enabled", "ssh.service"]),
        "enabled\n"
    );
    let separation = on_node(&["id -u sshd >/dev/null && stat -c '%U %a' /run/sshd"]);
    assert_eq!(separation, "root 755\n");

    // Other keys and password logins are rejected, and the host key only verifies for this node.
    let stranger = new_ssh_key(dir.path(), "stranger");
    let refused = must_fail(&mut ssh(&stranger, NODE, &["true"]), 255);
    assert!(
        refused.contains("Permission denied (publickey)."),
        "{refused}"
    );
    let password = ["-o", "PubkeyAuthentication=no"];
    let refused = must_fail(ssh(&key, NODE, &[]).args(password), 255);
    assert!(
        refused.contains("Permission denied (publickey)."),
        "{refused}"
    );
    let unknown = must_fail(&mut ssh(&key, "etcd-9", &["true"]), 255);
    assert!(
        unknown.contains("Host key verification failed"),
        "{unknown}"
    );

    // The console provides a root shell on this architecture's serial port.
    let mut console = Console::connect(&cluster.console_socket(NODE), 120);
    let output = console.run("id -un; cat /etc/hostname; tty");
    assert_eq!(output, "root\netcd-0\n/dev/ttyAMA0");
    check_network(&mut console);
    drop(console);
    cluster.quit();
}

/// Checks two VLANs on one NIC, one of them with a larger MTU. The name server comes from DHCP and
/// the search domain from the recipe.
fn check_network(console: &mut Console) {
    let addresses = console.run("cat /proc/net/fib_trie");
    assert_says(&addresses, &["10.42.0.10", "10.7.0.10"]);
    assert_eq!(
        console.run("cat /sys/class/net/lan.40/address"),
        "52:54:00:0a:0b:0c"
    );
    // The NIC's MTU is raised to the larger VLAN's. The other VLAN keeps the default.
    let sizes = console.run("cd /sys/class/net; cat lan/mtu lan.7/mtu lan.40/mtu");
    assert_eq!(sizes, "9000\n9000\n1500");
    assert_eq!(
        console.run("cat /etc/resolv.conf"),
        "nameserver 10.42.0.254\nsearch a.example"
    );
    assert_says(&console.run("getent hosts registry"), &["10.42.0.7"]);
}

/// Copies the test recipe, replacing its SSH key with `key`.
fn recipe_with_key(dir: &Path, key: &str) -> std::path::PathBuf {
    let from = repository().join("tests/recipes/ssh-arm64.toml");
    let text = fs_err::read_to_string(&from).unwrap();
    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    let (before, rest) = text.split_once("ssh_keys = [\"").unwrap();
    let (_, after) = rest.split_once("\"]").unwrap();
    let text = format!("{before}ssh_keys = [\"{}\"]{after}", public.trim());
    let to = dir.join("ssh-arm64.toml");
    fs_err::write(&to, text).unwrap();
    fs_err::copy(from.with_extension("lock"), to.with_extension("lock")).unwrap();
    to
}
