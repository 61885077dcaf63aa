//! Troubles that leave every disk its data.

use super::Drill;
use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::old_lock::{DAY, set_certificates_start};
use crate::support::nodes::past::Past;
use crate::support::servers::debian_archive::now;
use crate::support::{boot_range, build, must};
use std::process::Command;

pub(super) const DRILLS: &[Drill] = &[
    Drill {
        name: "power",
        row: "Nodes are off",
        play: switch_off_majority,
    },
    Drill {
        name: "rollback",
        row: "A deploy broke something",
        play: roll_back,
    },
    Drill {
        name: "expiry",
        row: "Certificates have expired",
        play: renew_expired_certificates,
    },
    Drill {
        name: "addresses",
        row: "The nodes are in a new network",
        play: move_nodes,
    },
    Drill {
        name: "system",
        row: "A node does not boot",
        play: rewrite_system,
    },
    Drill {
        name: "theft",
        row: "A disk or key was stolen",
        play: replace_keys,
    },
];

fn switch_off_majority(past: &Past, round: usize) {
    let mut off = past.members.to_vec();
    let running = off.remove(round);
    off.iter().for_each(|node| past.nodes.power_off(node));
    past.await_advice("switch on");
    past.type_command(&format!("imgbuild snapshot NAME ../rescue-{running}.db"));
    off.iter().for_each(|node| past.nodes.power_on(node));
    assert_eq!(past.follow_status(), [""; 0]);
}

fn roll_back(past: &Past, round: usize) {
    let file = format!("\n[[file]]\npath = '/etc/broken'\ncontent = '{round}'\nrestart = []\n");
    past.commit_edit(|text| format!("{text}{file}"));
    past.type_command("imgbuild deploy NAME");
    let count_broken = || {
        let has_file = |node: &&&str| past.nodes.root(node).join("etc/broken").exists();
        past.members.iter().filter(has_file).count()
    };
    assert_eq!(count_broken(), past.members.len());

    past.type_command("imgbuild deploy NAME --rollback");
    assert_eq!(count_broken(), 0);
    past.commit_edit(|text| text.replace(&file, ""));
}

/// Containers have the host's clock. So the lock goes back by ten years instead, and the nodes get its certificates.
fn renew_expired_certificates(past: &Past, round: usize) {
    set_certificates_start(&past.recipe.with_extension("lock"), now() - 3651 * DAY);
    past.commit_lock();
    let copy = past.copy_deployed_checkout(&past.path(&format!("expired-{round}")));
    let images = build(copy.to_str().unwrap(), &copy.with_file_name("images"));
    for node in past.members {
        past.nodes.power_off(node);
        past.nodes
            .replace_system(node, &images.join(format!("{node}.img")));
    }
    past.members
        .iter()
        .for_each(|node| past.nodes.power_on(node));
    assert_eq!(past.follow_status(), ["renew"]);
    past.commit_lock();
}

fn move_nodes(past: &Past, round: usize) {
    let mut prefixes = ["\"10.40.0.1", "\"10.40.0.2"];
    prefixes.rotate_left(round);
    let [old, new] = prefixes.map(|prefix| format!("address = {prefix}"));
    past.commit_edit(|text| text.replace(&old, &new));
    assert_eq!(past.follow_status(), ["deploy"]);
}

fn rewrite_system(past: &Past, round: usize) {
    let node = past.members[round];
    past.nodes.power_off(node);
    // This card stands in for the node's disk, which has a partition for /var since its first boot.
    let card = past.path("card.img");
    let image = past.nodes.admin().with_file_name(format!("{node}.img"));
    must(Command::new("cp").arg(image).arg(&card));
    let start = boot_range(&card).end.div_ceil(1 << 20) * 2048;
    let script = format!("echo start={start} | sfdisk --quiet --append \"$0\"");
    must(Command::new("sh").args(["-c", &script]).arg(&card));

    past.type_command(&format!(
        "imgbuild flash NAME {node} ../card.img --keep-state"
    ));
    past.nodes.replace_system(node, &card);
    past.nodes.power_on(node);
    assert_eq!(past.follow_status(), [""; 0]);
}

fn replace_keys(past: &Past, _: usize) {
    let stolen = past.path("clients");
    fs_err::create_dir_all(&stolen).unwrap();
    for kind in ["crt", "key"] {
        let file = past.nodes.admin().join(format!("client.{kind}"));
        fs_err::copy(file, stolen.join(format!("thief.{kind}"))).unwrap();
    }
    let steal = |node| {
        fs_err::copy(past.nodes.admin().join("ca.crt"), stolen.join("ca.crt")).unwrap();
        past.etcdctl("thief", node, "endpoint health --command-timeout=5s")
    };
    past.type_command("imgbuild renew NAME --ca");
    past.commit_lock();
    past.type_command("imgbuild renew NAME --ca --finish");
    past.commit_lock();
    for node in past.members {
        assert_says(&steal(node).unwrap_err(), &["unhealthy"]);
    }
}
