//! Deploys without a reboot, as a part of other boots.

use crate::support::fixtures::inputs::{assert_says, first_nodes, keep_few_modules, replace_in};
use crate::support::nodes::first_year::done;
use crate::support::vm::cluster::Cluster;
use std::path::Path;
use std::process::Command;

/// Each service logs what it has read, and when it stops.
pub const SERVICES: &str = r#"
[[file]]
path = "/etc/app/conf"
content = "echo line-1\n"
restart = ["app.service"]

[[file]]
path = "/etc/app/private"
content = "unchanged"
mode = "0644"
restart = []

[[file]]
path = "/etc/app/own.pem"
content = "-----BEGIN PUBLIC KEY-----\npem-1\n"
reload = ["tls.service"]

[[unit]]
name = "app.service"
wanted_by = ["multi-user.target"]
content = """
[Service]
ExecStart=sh -c '. /etc/app/conf >>/run/log.app; exec sleep infinity'
Restart=always
RestartSec=5
"""

[[unit]]
name = "client.service"
wanted_by = ["multi-user.target"]
content = """
[Unit]
Requires=app.service
[Service]
ExecStart=sh -c 'echo client >>/run/log.client; exec sleep infinity'
"""

[[unit]]
name = "tls.service"
wanted_by = ["multi-user.target"]
content = """
[Service]
ExecStart=sleep infinity
ExecReload=sh -c 'tail -n 1 /etc/app/own.pem >>/run/log.tls'
"""

[[unit]]
name = "worker-1.service"
wanted_by = ["multi-user.target"]
content = """
[Service]
ExecStart=sh -c 'echo +%N >>/run/log.worker; exec sleep infinity'
ExecStop=sh -c 'echo -%N >>/run/log.worker'
"""
"#;

/// Reduces a built-in recipe to its first node, and adds [`SERVICES`].
pub fn add_services(recipe: &Path) {
    keep_few_modules(recipe);
    let text = fs_err::read_to_string(recipe).unwrap();
    let text = format!("{}{SERVICES}", first_nodes(&text, 1));
    fs_err::write(recipe, text).unwrap();
}

/// Boots the first node of a copy of `vm-3node` under Secure Boot, with [`SERVICES`] and a shell on
/// its console.
pub fn start(recipe: &Path, out: &Path) -> Cluster {
    add_services(recipe);
    replace_in(recipe, "[access]\n", "[access]\nconsole = \"shell\"\n");
    // Leave space for two copies of the member's data.
    let options = [
        "--memory",
        "256",
        "--disk-size",
        "1G",
        "--firmware",
        "secure-boot",
    ];
    Cluster::start(recipe.to_str().unwrap(), out, &options)
}

/// Changes a line, a mode and a PEM file of [`SERVICES`], and replaces a unit. `sh` runs a script on the node.
pub fn assert_applied(recipe: &Path, deploy: &mut Command, mut sh: impl FnMut(&str) -> String) {
    const READ_BOOT_ID: &str = "cat /proc/sys/kernel/random/boot_id";
    let boot_id = sh(READ_BOOT_ID);
    for (old, new) in [
        ("line-1", "line-2"),
        ("0644", "0600"),
        ("pem-1", "pem-2"),
        ("worker-1", "worker-2"),
    ] {
        replace_in(recipe, old, new);
    }
    let node = done(deploy);
    assert_eq!(node["reboots"], false, "{node}");
    assert_eq!(sh(READ_BOOT_ID), boot_id);
    assert_says(
        &sh("echo $(stat -c %a /etc/app/private; cat /run/log.*)."),
        &["600 line-1 line-2 client client pem-2 +worker-1 -worker-1 +worker-2."],
    );
}
