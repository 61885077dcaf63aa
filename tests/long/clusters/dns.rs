//! Nodes without etcd, using the DNS servers of dns-2node.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, recipe_copy, replace_in};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::{build, extract_layer, must, must_fail, repository, scratch, unsquash};
use std::process::Command;

const NAMES: &str = "local-zone: home.arpa. static\n";
const ADDRESSES: [&str; 2] = ["10.40.0.11", "10.40.0.12"];

#[test]
fn dns_servers_answer_over_tls_and_roll_back_a_broken_config() {
    let dir = scratch();
    let key = new_ssh_key(dir.path(), "key");
    let recipe = recipe_copy(dir.path(), "dns-2node");
    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    let access = format!("deploy = true\nssh_keys = [\"{}\"]\n", public.trim());
    replace_in(&recipe, "deploy = true\n", &access);
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &["ns1", "ns2"]);
    nodes.wait_healthy();
    nodes.wait_running("ns1");
    nodes.wait_running("ns2");
    nodes.assert_no_data_in_ram();
    for address in ADDRESSES {
        assert_says(&read_serial(&nodes, address), &["serial="]);
    }

    // Clients can use either server, because the certificate is issued for their shared name.
    let ask = |name: &str| {
        let dig = "dig +short +tls +tls-ca=$(find /etc -name 'ca.*') +tls-hostname=dns.home.arpa";
        let mut ssh = nodes.imgbuild(&format!("ssh ns1 -- -i {key}"));
        must(ssh.arg(format!("{dig} @{} {name}", ADDRESSES[1])))
    };
    assert_eq!(ask("router.home.arpa"), "10.40.0.1\n");
    assert_eq!(ask("printer.home.arpa"), "");

    let printer = format!("{NAMES}    local-data: \"printer.home.arpa. A 10.40.0.30\"\n");
    replace_in(&recipe, NAMES, &printer);
    must(&mut nodes.imgbuild("deploy --node ns2"));
    assert_eq!(ask("printer.home.arpa"), "10.40.0.30\n");

    // The service presents its new certificate without restarting.
    let show = "systemctl show -P ActiveEnterTimestampMonotonic -P MainPID unbound.service";
    let read_start = || must(&mut nodes.shell("ns2", show));
    let (before, started) = (read_serial(&nodes, ADDRESSES[1]), read_start());
    must(&mut nodes.imgbuild("renew"));
    eventually("the new certificate", || {
        let serial = read_serial(&nodes, ADDRESSES[1]);
        (serial != before).then_some(()).ok_or(serial)
    });
    assert_eq!(read_start(), started);
    assert_eq!(ask("printer.home.arpa"), "10.40.0.30\n");

    // Deploy a setting that unbound rejects. The rollout must not reach the second server.
    replace_in(&recipe, &printer, &format!("{NAMES}    local-dota: none\n"));
    let mut deploy = nodes.imgbuild_in_real_time("deploy --rollback-after 90");
    let error = must_fail(&mut deploy, 9);
    assert_says(&error, &["ns1 rolled back to generation 1"]);
    assert!(!error.contains("sending to ns2"), "{error}");
    let answers = "dig +short +tls @127.0.0.1 router.home.arpa | grep -x 10.40.0.1";
    eventually("an answer", || output(&mut nodes.shell("ns1", answers)));
}

/// Returns the serial number of a DNS server's certificate, which must be issued by the CA and valid for the shared name.
#[track_caller]
fn read_serial(nodes: &Containers, address: &str) -> String {
    let script = "openssl s_client -connect \"$0:853\" -CAfile ca.crt -verify_return_error \
                  -verify_hostname dns.home.arpa </dev/null | openssl x509 -noout -serial";
    let mut bash = nodes.command("bash");
    bash.current_dir(nodes.admin());
    must(bash.args(["-o", "pipefail", "-c", script, address]))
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
