//! Nodes without etcd, using the DNS servers of dns-2node.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{assert_says, new_ssh_key, recipe_copy};
use crate::support::servers::cache_storage::free_port;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{
    build, extract_layer, imgbuild, must, must_fail, repository, scratch, unsquash,
};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

const NAMES: &str = "local-zone: home.arpa. static\n";

#[test]
fn dns_servers_answer_over_tls_and_roll_back_a_broken_config() {
    let _turn = boot_slots::cluster(2);
    let (dir, out) = (scratch(), scratch());
    let key = new_ssh_key(dir.path(), "key");
    let recipe = recipe_copy(dir.path(), "dns-2node");
    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    let access = format!("deploy = true\nssh_keys = [\"{}\"]\n", public.trim());
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = text.replacen("deploy = true\n", &access, 1);
    fs_err::write(&recipe, &text).unwrap();
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &["--memory", "256"]);
    cluster.wait_healthy(&["ns1", "ns2"], 900);
    cluster.wait_clean(&["ns1", "ns2"], 300);
    cluster.assert_no_data_in_ram("ns1");

    let admin = out.path().join("admin");
    let ports = ["ns1", "ns2"].map(|node| (node, cluster.node(node).ssh_port.unwrap()));
    let on = |node: &'static str| OnNode {
        node,
        port: ports
            .iter()
            .find(|(name, _)| *name == node)
            .unwrap()
            .1
            .to_string(),
        key: &key,
        admin: &admin,
    };
    for node in ["ns1", "ns2"] {
        assert_says(&on(node).certificate("dns.home.arpa"), &["serial="]);
    }
    // Clients can use either server, because the certificate is issued for their shared name.
    let ask = |name: &str| {
        let authority = on("ns1").run("find /etc -name 'ca.*'");
        let dig = format!(
            "dig +short +tls +tls-ca={} +tls-hostname=dns.home.arpa @10.40.0.12 {name}",
            authority.trim()
        );
        on("ns1").run(&dig)
    };
    assert_eq!(ask("router.home.arpa"), "10.40.0.1\n");
    assert_eq!(ask("printer.home.arpa"), "");

    let change = |verb: &str| {
        let mut command = imgbuild();
        command.arg(verb).arg(&recipe).arg("--out").arg(out.path());
        command
    };
    let printer = format!("{NAMES}    local-data: \"printer.home.arpa. A 10.40.0.30\"\n");
    fs_err::write(&recipe, text.replacen(NAMES, &printer, 1)).unwrap();
    must(change("deploy").args(["--node", "ns2"]));
    assert_eq!(ask("printer.home.arpa"), "10.40.0.30\n");

    // The service presents its new certificate without restarting.
    let started = |node| {
        let show = "systemctl show -P ActiveEnterTimestampMonotonic -P MainPID unbound.service";
        on(node).run(show)
    };
    let (before, since) = (on("ns2").certificate("dns.home.arpa"), started("ns2"));
    must(&mut change("renew"));
    let deadline = Deadline::after_secs(60);
    while on("ns2").certificate("dns.home.arpa") == before {
        assert!(!deadline.has_passed(), "still {before}");
        std::thread::sleep(Duration::from_secs(1));
    }
    assert_eq!(started("ns2"), since);
    assert_eq!(ask("printer.home.arpa"), "10.40.0.30\n");

    // Deploy a setting that unbound rejects. The rollout must not reach the second server.
    let broken = text.replacen(NAMES, &format!("{NAMES}    local-dota: none\n"), 1);
    assert_ne!(broken, text);
    fs_err::write(&recipe, broken).unwrap();
    let error = must_fail(change("deploy").args(["--rollback-after", "240"]), 9);
    assert_says(&error, &["ns1 rolled back to generation 1"]);
    assert!(!error.contains("sending to ns2"), "{error}");
    let asks =
        "until dig +short +tls @127.0.0.1 router.home.arpa | grep -qx 10.40.0.1; do sleep 1; done";
    on("ns1").run(&format!("timeout 300 sh -c '{asks}'"));
    cluster.quit();
}

/// SSH access to a node, using key authentication.
struct OnNode<'a> {
    node: &'static str,
    port: String,
    key: &'a str,
    admin: &'a Path,
}

impl OnNode<'_> {
    fn ssh(&self, options: &[&str]) -> Command {
        let known = self.admin.join("ssh_known_hosts");
        let mut ssh = Command::new("ssh");
        ssh.args(["-F", "none", "-p", &self.port, "-i", self.key]);
        for option in [
            "IdentitiesOnly=yes".to_owned(),
            "BatchMode=yes".to_owned(),
            "StrictHostKeyChecking=yes".to_owned(),
            "GlobalKnownHostsFile=/dev/null".to_owned(),
            format!("UserKnownHostsFile={}", known.display()),
            format!("HostKeyAlias={}", self.node),
        ] {
            ssh.args(["-o", &option]);
        }
        ssh.args(options).arg("root@127.0.0.1");
        ssh
    }

    #[track_caller]
    fn run(&self, command: &str) -> String {
        must(self.ssh(&[]).arg(command))
    }

    /// Returns the serial number of the DNS server's certificate, which must be issued by the CA
    /// and valid for `name`.
    #[track_caller]
    fn certificate(&self, name: &str) -> String {
        let port = free_port();
        let forward = format!("{port}:127.0.0.1:853");
        // ssh stays in the background until the last forwarded connection closes.
        let mut ssh = self.ssh(&["-f", "-o", "ExitOnForwardFailure=yes", "-L", &forward]);
        let ssh = ssh
            .arg("sleep 10")
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        assert!(ssh.status().unwrap().success());
        let script = "openssl s_client -connect \"127.0.0.1:$1\" -CAfile \"$2\" -verify_return_error \
                      -verify_hostname \"$3\" </dev/null | openssl x509 -noout -serial";
        let mut shell = Command::new("bash");
        shell
            .args(["-o", "pipefail", "-c", script, "bash"])
            .arg(port.to_string());
        must(shell.arg(self.admin.join("ca.crt")).arg(name))
    }
}

/// A board without a clock needs this name to set its time, and so to check any signature.
#[test]
fn time_servers_resolve_while_the_clock_is_behind() {
    const SERVER: &str = r#"
    username: ""
    chroot: ""
    pidfile: ""
    use-syslog: no
    trust-anchor: ". DS 47818 15 2 958467f42f78c2e8628e05ea23b2f1fdf3bae1ada39487a7ea3abd63a93f991e"
auth-zone:
    name: .
    zonefile: /root.zone
    for-downstream: no
"#;
    const SCRIPT: &str = r#"ip link set lo up; mount --rbind /dev "$0/dev"
        chroot "$0" /usr/sbin/unbound -c /site.conf
        for name in 0.debian.pool.ntp.org example.org; do chroot "$0" /usr/bin/dig +short +time=60 @127.0.0.1 $name; done"#;
    let dir = scratch();
    let (out, root) = (
        build("dns-2node", &dir.path().join("out")),
        dir.path().join("root"),
    );
    unsquash(&extract_layer(&out, "00-base", dir.path()), &root);
    let recipe = fs_err::read_to_string(repository().join("recipes/dns-2node.toml")).unwrap();
    let site = recipe.split(r#"""""#).nth(1).unwrap().lines();
    let site: Vec<&str> = site.filter(|line| !line.contains("tls-")).collect();
    fs_err::write(root.join("site.conf"), site.join("\n") + SERVER).unwrap();
    fs_err::write(root.join("root.zone"), include_str!("future-root.zone")).unwrap();
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "--mount", "--pid", "--fork", "sh", "-ec", SCRIPT]);
    assert_eq!(must(unshare.arg(&root)), "192.0.2.123\n");
}
