//! An IPv6 cluster behind a firewall. One node boots from a full qcow2 file, the other from a thin
//! one whose backing file has the shared data.

use crate::support::fixtures::inputs::assert_says;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::qemu::{ChangedQemu, DiskFile, built};
use crate::support::{imgbuild, must, scratch, variant};

#[test]
fn ipv6_cluster_forms_with_the_firewall_enabled() {
    let _turn = boot_slots::cluster(2);
    let (dir, out) = (scratch(), scratch());
    let recipe = variant(dir.path(), "vm-1node", "six", |text| {
        let head = text.split("[network]").next().unwrap();
        format!(
            "{head}\n[access]\nconsole = \"shell\"\n[network]\nsubnet = \"fd00:7::/64\"\n\
             gateway = \"fd00:7::1\"\ndomain = \"six.example\"\n[firewall]\nenabled = true\n\
             clients = [\"fd00:9::/64\"]\n[[node]]\nname = \"six-0\"\naddress = \"fd00:7::10\"\n\
             [[node]]\nname = \"six-1\"\naddress = \"fd00:7::11\"\n"
        )
    });
    must(imgbuild().arg("lock").arg(&recipe));
    let nodes = ["six-0", "six-1"];
    let mut build = imgbuild();
    build.arg("build").arg(&recipe).arg("--out").arg(out.path());
    must(build.args(["--quiet", "--format", "qcow2,qcow2-thin"]));
    let disk = |node, suffix| DiskFile {
        node,
        path: built(out.path(), node, suffix),
        format: "qcow2",
        appliance: false,
    };
    let disks = vec![disk(nodes[0], ".qcow2"), disk(nodes[1], ".thin.qcow2")];
    let qemu = ChangedQemu::booting("qemu-system-x86_64", disks);
    let options = ["--memory", "256"];
    let mut cluster = Cluster::start_by(qemu.imgbuild(), dir.path(), &recipe, out.path(), &options);
    cluster.wait_healthy(&nodes, 900);
    cluster.wait_clean(&nodes, 300);
    qemu.assert_used();
    cluster.put("six-0", "over", "IPv6");
    assert_eq!(cluster.get("six-1", "over").as_deref(), Some("IPv6"));
    for (name, urls) in cluster.members("six-0") {
        let last = name.trim_start_matches("six-");
        assert_eq!(urls, format!("https://[fd00:7::1{last}]:2379"));
    }

    // The rules are loaded and dropped packets are counted. Even a member gets no response on ports
    // other than etcd's.
    let mut console = Console::connect(&cluster.console_socket("six-0"), 120);
    let rules = console.run("nft list table inet imgbuild");
    assert_says(&rules, &["policy drop", "fd00:9::/64"]);
    let full = console.run("getent hosts six-1.six.example");
    assert_says(&full, &["fd00:7::11"]);
    let dropped = |console: &mut Console| {
        let rules = console.run("nft list table inet imgbuild");
        let count = rules
            .lines()
            .find(|line| line.contains("dropped"))
            .unwrap()
            .split_whitespace()
            .nth(2)
            .unwrap();
        count.parse::<u32>().unwrap()
    };
    let before = dropped(&mut console);
    let mut other = Console::connect(&cluster.console_socket("six-1"), 120);
    other.run("! ETCDCTL_ENDPOINTS=http://[fd00:7::10]:8080 etcdctl --command-timeout=3s get x");
    assert!(dropped(&mut console) > before, "nothing was dropped");
    cluster.quit();
}
