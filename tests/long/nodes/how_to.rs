//! Does an owner's ordinary tasks on a booted node, with the examples that docs/how-to.md shows or links to.
//! `workloads.rs` has the NFS share, and `operations::encrypted_snapshots` the upload.

use crate::support::fixtures::inputs::{first_nodes, new_ssh_key, recipe_copy};
use crate::support::fixtures::manual::find_block;
use crate::support::nodes::containers::{eventually, output};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::secured_node::shell_in;
use crate::support::{imgbuild, scratch};
use std::io::Read as _;
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;
use toml::{Table, Value};

const NODE: &str = "etcd-0";
const EXAMPLE_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIA8K1UiXnAmkNNWx1Yy0d2sBp0aFSsYyQz3M8o2CW9p anna";

/// A page, a text that identifies its example, and a script that succeeds on the node if the example works.
type Task = (&'static str, &'static str, &'static str);

#[rustfmt::skip]
const BEFORE_THE_BUILD: [Task; 2] = [
    ("how-to.md", "vlan = ", "grep ^eth0.7 /proc/net/route"),
    ("disks.md", "[[disk]]\nname = \"data\"", "test $(stat -c %d /srv/data) != $(stat -c %d /var)"),
];

#[rustfmt::skip]
const DEPLOYED: [Task; 11] = [
    ("how-to.md", "ssh_keys = ", "test $(id -u) = 0"),
    ("how-to.md", "timezone = ", "test $(date -d 2030-01-01 +%Z) = CET"),
    ("how-to.md", "packages = ", "htop --version"),
    ("how-to.md", "hello.service", "journalctl -u hello -o cat | grep -x hello"),
    ("how-to.md", "[firewall]", "systemctl is-active nftables greet.socket"),
    ("services.md", "\"sudo\", \"adm\"", "id anna"),
    ("services.md", "OnCalendar=daily", "systemctl is-active report.timer && systemctl start report"),
    ("services.md", "/opt/app\"", "touch /opt/app/x && ls /var/persist/opt/app/x"),
    ("packages.md", "vm.swappiness", "grep -x 10 /proc/sys/vm/swappiness"),
    ("service-secrets.md", "LoadCredential=", "journalctl -u app -o cat | grep -x 32"),
    ("certificates.md", "app.crt and app.key", "etcdctl endpoint health"),
];

/// The examples expect a program that reads a password, and a server.
const OWN_SERVICES: &str = r##"
[[file]]
path = "/usr/local/bin/app"
mode = "0755"
content = "#!/bin/sh\nwc -L <$2\nexec sleep infinity\n"

[[unit]]
name = "greet.socket"
wanted_by = ["sockets.target"]
content = "[Socket]\nListenStream=443\nListenStream=444\nAccept=yes\n"

[[unit]]
name = "greet@.service"
content = "[Service]\nExecStart=/usr/bin/echo hello\nStandardOutput=socket\n"
"##;

/// Adds keys to the sections that the recipe already has, as the page tells owners to.
fn add_example(recipe: &Path, example: &str) {
    let mut sections: Table = fs_err::read_to_string(recipe).unwrap().parse().unwrap();
    for (name, added) in example.parse::<Table>().unwrap() {
        match (sections.get_mut(&name), added) {
            (Some(Value::Table(keys)), Value::Table(added)) => keys.extend(added),
            (Some(Value::Array(items)), Value::Array(added)) => items.extend(added),
            (_, added) => drop(sections.insert(name, added)),
        }
    }
    fs_err::write(recipe, sections.to_string()).unwrap();
}

fn read_greeting(cluster: &Cluster, forward: usize) -> String {
    let address = &cluster.node(NODE).forwards[forward]["address"];
    let mut stream = TcpStream::connect(address.as_str().unwrap()).unwrap();
    let (timeout, mut text) = (Duration::from_secs(20), String::new());
    stream.set_read_timeout(Some(timeout)).unwrap();
    // A closed port times out.
    let _ = stream.read_to_string(&mut text);
    text
}

#[test]
fn examples_work_on_a_running_node() {
    let dir = scratch();
    let sh = |script: &str| shell_in(dir.path(), script);
    let key = new_ssh_key(dir.path(), "key");
    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    let recipe = recipe_copy(&dir.path().join("recipes"), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
    let add_examples = |tasks: &[Task]| {
        for (page, text, _) in tasks {
            let example = find_block(page, text).replace(EXAMPLE_KEY, public.trim());
            add_example(&recipe, &example);
        }
        sh("imgbuild lock vm-3node");
    };

    add_examples(&BEFORE_THE_BUILD);
    let _slot = boot_slots::machine();
    let out = dir.path().join("images/vm-3node");
    let options = ["--forward", "etcd-0:443", "--forward", "etcd-0:444"];
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), &out, &options);
    cluster.wait_healthy(&[NODE], 900);
    cluster.wait_clean(&[NODE], 300);

    add_example(&recipe, OWN_SERVICES);
    add_examples(&DEPLOYED);
    let printed = sh("imgbuild deploy vm-3node --yes 2>&1");
    assert!(!printed.contains("next kernel"), "{printed}");

    let ssh = |login: &str, script: &str| {
        let mut ssh = imgbuild();
        ssh.current_dir(&dir);
        ssh.args(["ssh", "vm-3node", login, "--", "-i", &key, script]);
        eventually(script, || output(&mut ssh))
    };
    for (_, _, check) in BEFORE_THE_BUILD.iter().chain(&DEPLOYED) {
        ssh(NODE, check);
    }
    assert_eq!(ssh("anna@etcd-0", "whoami; sudo whoami"), "anna\nroot\n");
    eventually("the open port", || match read_greeting(&cluster, 0) {
        text if text == "hello\n" => Ok(()),
        text => Err(text),
    });
    assert_eq!(read_greeting(&cluster, 1), "");
    sh(&format!(
        "cd images/vm-3node/admin; curl -fsS --noproxy '*' --cacert ca.crt --cert app.crt --key app.key {}/version",
        cluster.node(NODE).endpoint
    ));
    cluster.quit();
}
