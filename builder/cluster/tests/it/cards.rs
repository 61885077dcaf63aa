//! Names of network cards. `tests/long/installs/rented_server.rs` boots a node that has them.

use crate::common::*;
use crate::network::recipe;

const NAMED: &str = "network = { interface = 'lan', mac = '02:00:00:00:00:02' }";

fn warn_about(own: &str, path: &str, content: &str) -> String {
    let own = format!("{own}\n[[node.file]]\npath = '{path}'\ncontent = {content:?}");
    let recipe = recipe("vm", "10.0.0.0/24", "", &own);
    with(&recipe, |composer| {
        let (node, below) = (&recipe.nodes[0], below());
        let layer = composer.build_node_layer(node, &below).unwrap();
        composer
            .file_warnings(node, &below, &layer)
            .unwrap()
            .join("\n")
    })
}

#[test]
fn warns_about_interfaces_that_the_node_lacks() {
    let link = "/etc/systemd/network/10-own.link";
    let as_eno1 = NAMED.replace("lan", "eno1");
    for (own, path, content, expected) in [
        (
            "",
            link,
            "[Match]\nOriginalName=eno1\n[Link]\nMTUBytes=1400\n",
            "refers to eno1",
        ),
        ("", link, "[Match]\nDriver=igb\n[Link]\nName=eno1\n", ""),
        (
            "",
            "/usr/local/lib/tune",
            "#!/bin/sh\nethtool -K enp0s31f6 tso off\n",
            "refers to enp0s31f6",
        ),
        ("", "/etc/app.conf", "# not ens18\nensure eth0 enp\n", ""),
        (&as_eno1, "/etc/app.conf", "interface eno1\n", ""),
        (NAMED, "/etc/app.conf", "interface eth0\n", "is named lan"),
    ] {
        let found = warn_about(own, path, content);
        let is_right = found.contains(expected) && found.is_empty() == expected.is_empty();
        assert!(is_right, "{content}: {found}");
    }
}

#[test]
fn firewall_rules_use_the_name_of_a_selected_card() {
    let rule = |name: &str| {
        format!("{NAMED}\n[node.firewall]\nenabled = true\ninput = [{{ from = ['{name}'] }}]")
    };
    assert_eq!(warn_about(&rule("lan"), "/etc/app.conf", "a"), "");
    let found = warn_about(&rule("eth0"), "/etc/app.conf", "a");
    assert!(
        found.starts_with("a firewall rule refers to eth0"),
        "{found}"
    );
}
