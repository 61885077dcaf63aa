//! Changes without a reboot. No restart may be lost, and a partial change must never look healthy.

use super::harness::{Fault, Scenario};
use crate::agent::machine::Machine;
use crate::agent::switch::{layer, store};
use crate::support::nodes::sandbox::{AGENT, Sandbox};

/// A running unit has a file in /run/units with the configuration that it has read. `client`
/// requires `app`, and only `new` is enabled.
const SYSTEMCTL: &str = r#"cd /run/units
verb=$1
while [ $# != 0 ] && [ "$1" != -- ]; do shift; done
for unit; do case "$verb:$unit" in
    *:--) ;;
    show:*)
        printf 'LoadState=loaded\nCanReload=yes\n'
        if [ -e "$unit" ]; then echo ActiveState=active; else echo ActiveState=inactive; fi
        case "$unit" in app) echo RequiredBy=client ;; new) echo WantedBy=multi-user.target ;; esac
        ;;
    stop:app) rm -f app client ;;
    stop:*) rm -f "$unit" ;;
    restart:* | reload:*) cp /srv/conf "$unit" ;;
esac; done"#;

const ORDERS: &str = "path srv/conf\npath srv/gone\npath srv/gone/file\nrestart app\nreload proxy\nstart new\nstop old\nend\n";
const RESULT: &str = "grep -r '' /run/units /srv /run/imgbuild/problems | sort; find /srv | sort
    cd /run/imgbuild; grep -s '' generation applying; ls trial";

fn node() -> (Sandbox, String) {
    let node = Machine::Uefi.node();
    let own = layer(&[("srv/conf", "new\n"), ("usr/lib/imgbuild/live.json", "{}")]);
    let path = store(&node, 1, [&layer(&[]), &own]).remove(1);
    for unit in ["app", "client", "proxy", "old"] {
        node.write(&format!("/run/units/{unit}"), "old\n");
    }
    node.write("/srv/conf", "old\n");
    node.write("/srv/gone/file", "old\n");
    node.stub("systemctl", SYSTEMCTL);
    (node, path)
}

/// Apart from its state, a switch writes only to memory, so a power cut leaves nothing of it.
fn in_memory(scenario: Scenario<'_>) -> Scenario<'_> {
    scenario
        .without(Fault::PowerCut)
        .without(Fault::FullDisk)
        .signals()
        .stride(3)
}

#[test]
fn listing_a_layer() {
    let (node, path) = node();
    let listed = in_memory(Scenario::agent(&node, &format!("entries {path}"))).sweep();
    assert!(listed.contains("entry 81a4 0 0 ./srv/conf\0"), "{listed}");
}

#[test]
fn switching() {
    let (node, _) = node();
    in_memory(Scenario::agent(&node, "switch 1 60"))
        .input(ORDERS)
        .optional("mount -o remount,ro", "the next call tries again")
        .result(RESULT)
        .always(
            "the new generation runs only on trial",
            "grep -qx 0 /run/imgbuild/generation || grep -q on-active=60 /run/calls",
        )
        .sweep();
    // The second client asks for nothing, so the node itself must remember the work.
    let again = format!(
        "echo end | SSH_ORIGINAL_COMMAND='switch 1 60' {AGENT} && SSH_ORIGINAL_COMMAND=continue-switch {AGENT}"
    );
    in_memory(Scenario::agent(&node, "continue-switch"))
        .again(&again)
        .result(RESULT)
        .always(
            "an unfinished switch is a problem",
            "[ -s /run/imgbuild/problems/switch ] || [ $(cat /run/units/* | grep -c new) = 4 ]",
        )
        .sweep();
    let units = node.sh("cd /run/units; grep '' *; ls -A /srv");
    assert_eq!(units, "app:new\nclient:new\nnew:new\nproxy:new\nconf\n");
}
