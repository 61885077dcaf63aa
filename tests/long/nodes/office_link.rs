//! Boots the WireGuard link of `docs/guide-sites.md`. The office is a network namespace in the node, because the host's
//! kernel may lack WireGuard. It has no route to the node's address but the tunnel, and does not know whom to dial.

use crate::support::fixtures::appliance::GUIDE;
use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::manual::find_block;
use crate::support::vm::boot_slots;
use crate::support::{imgbuild, must, repository, scratch};

/// Alice's keys from RFC 7748, section 6.1.
const OFFICE_KEY: &str = "dwdtCnMYpX08FsFyUbJmRd9ML4frwJkqsXf7pR25LCo=";
const OFFICE_PUBLIC_KEY: &str = "hSDwCYkwp1R0i33ctD73Wg2/Og0mOBr066SpjqqbTmo=";

const SITE: &str = r#"
[cluster]
name = "bern"

[etcd]
source = "debian"

[access]
deploy = true

[network]
subnet = "10.1.0.0/24"

[firewall]
enabled = true

[[firewall.input]]
from = ["office"]
ports = ["tcp/22", "tcp/2379"]

[[node]]
name = "bern-1"
address = "10.1.0.11"

[[file]]
path = "/opt/office/images/bern/admin/peers.conf"
template = "peers.conf.j2"

[[file]]
path = "/opt/office/set-up"
source = "set-up"

[[file]]
path = "/opt/office/check"
source = "check"

[updates]
checks = ["flock /run/office.lock bash -e /opt/office/check"]
"#;

const CHECK: &str = r#"
if [ ! -e /run/netns/office ]; then
    ip netns add office
    ip link add outside type veth peer name internet netns office
    ip address add 198.51.100.2/24 dev outside
    ip link set outside up
    ip -n office address add 198.51.100.1/24 dev internet
    ip -n office link set internet up
    cp -r /opt/office /run/office
    cd /run/office
    echo KEY >office.key
    ip netns exec office sh -ec 'mount -t tmpfs none /etc/wireguard; . ./set-up'
fi
ip netns exec office timeout 20 bash -ec 'head -n 1 </dev/tcp/10.1.0.11/22 | grep SSH; : </dev/tcp/10.1.0.11/2379'
"#;

#[test]
fn office_reaches_a_node_that_dials_it() {
    let _slot = boot_slots::cluster(1);
    let dir = scratch();
    let link = find_block(GUIDE, "wireguard-tools")
        .replace("OFFICE_PUBLIC_KEY", OFFICE_PUBLIC_KEY)
        .replace("[image]\n", "[image]\nboard = 'vm'\nzstd_level = 1\n");
    let lock = fs_err::read_to_string(repository().join("recipes/debian-3node.lock")).unwrap();
    for (name, text) in [
        ("bern.toml", link + SITE),
        ("bern.lock", lock),
        ("office.conf.j2", find_block(GUIDE, "PersistentKeepalive")),
        ("peers.conf.j2", find_block(GUIDE, "for peer in nodes")),
        ("set-up", find_block(GUIDE, "wg-quick up")),
        ("check", CHECK.replace("KEY", OFFICE_KEY)),
    ] {
        fs_err::write(dir.path().join(name), text).unwrap();
    }
    let run = |line: &str| must(imgbuild().current_dir(&dir).args(line.split(' ')));
    run("lock bern");
    run("run bern --until healthy --timeout 900");
    let peers = fs_err::read_to_string(dir.path().join("images/bern/admin/peers.conf")).unwrap();
    assert_says(&peers, &["PublicKey = ", "AllowedIPs = 10.1.0.11/32"]);
}
