//! The limits that a node chooses for etcd on machines of different sizes, and the warnings about
//! machines that are too small.

use crate::etcd_tls::{lay_out, recipe, today};
use crate::support::fixtures::inputs::{assert_says, recipe_copy, replace_in};
use crate::support::nodes::sandbox::Sandbox;
use crate::support::{imgbuild, must, run, scratch};
use imgbuild_base::ByteSize;
use imgbuild_cluster::budget::DiskBudget;
use imgbuild_recipe::Recipe;
use std::process::Command;

pub(crate) const LIMITS: &str = "/usr/local/lib/imgbuild/etcd-limits";
const MIB: u64 = 1 << 20;

/// Returns a member with these `[etcd]` keys, and with /var and memory of these sizes in MiB.
pub(crate) fn member(keys: &str, var: u64, memory: u64) -> Sandbox {
    member_of(
        &recipe(&format!("config = 'flags'\n{keys}"), ""),
        var,
        memory,
    )
}

fn member_of(recipe: &Recipe, var: u64, memory: u64) -> Sandbox {
    let node = Sandbox::empty();
    lay_out(recipe, [1; 32], today(), &node.path("/srv"));
    node.write("/opt/meminfo", &format!("MemTotal: {} kB\n", memory * 1024));
    node.sh(&format!(
        "set -e; cp -r /srv/node/usr/local /usr/; rm -r /srv/*; chmod 755 {LIMITS} /usr/local/lib/imgbuild/etcd-snapshot*
        mount --bind /opt/meminfo /proc/meminfo; mount -o remount,size={var}M /var
        mkdir -p /var/lib/etcd/member/snap /var/lib/etcd/member/wal; chown -R etcd:etcd /var/lib/etcd"
    ));
    node
}

/// Returns the chosen limits as `NAME=VALUE` with short names, and sizes in MiB.
fn choose(node: &Sandbox) -> String {
    let text = node.sh(&format!(
        "{LIMITS} start && cat /run/imgbuild-etcd/environment"
    ));
    let shorten = |line: &str| {
        let (name, value) = line.split_once('=').unwrap();
        let value: u64 = value.parse().unwrap();
        match name {
            "ETCD_QUOTA_BACKEND_BYTES" => format!("quota={}", value / MIB),
            "ETCD_MAX_WALS" => format!("wals={value}"),
            "ETCD_SNAPSHOT_COUNT" => format!("count={value}"),
            "ETCD_SNAPSHOT_CATCHUP_ENTRIES" => format!("catch-up={value}"),
            "GOMEMLIMIT" => format!("heap={}", value / MIB),
            _ => panic!("unexpected {line}"),
        }
    };
    text.lines().map(shorten).collect::<Vec<_>>().join(" ")
}

fn store(node: &Sandbox, mib: u64) {
    let database = "/var/lib/etcd/member/snap/db";
    node.sh(&format!("rm -f {database}; fallocate -l {mib}M {database}"));
}

#[test]
fn limits_follow_the_machine_up_to_etcds_defaults() {
    for (var, memory, expected) in [
        (247, 210, "quota=16 wals=1 count=688 catch-up=688 heap=84"),
        (860, 210, "quota=214 wals=1 count=688 catch-up=688 heap=84"),
        (860, 4000, "quota=214 wals=1 count=1600 catch-up=1600"),
        (8000, 210, "quota=420 wals=5 count=688 catch-up=688 heap=84"),
        (8000, 4000, "quota=2048 wals=5 count=10000 catch-up=5000"),
    ] {
        assert_eq!(choose(&member("", var, memory)), expected);
    }
}

#[test]
fn values_in_the_recipe_win() {
    let keys = "quota = '1G'\nsnapshot_count = 7\nenvironment.GOMEMLIMIT = '1GiB'\n\
                options = { max-wals = 2, snapshot-catchup-entries = 9 }";
    let node = member(keys, 860, 210);
    assert_eq!(choose(&node), "");
    // The build's warning and the node must agree on the size that this needs.
    let recipe = recipe(keys, "");
    let needed = DiskBudget::of(recipe.members().next().unwrap()).file_system_size();
    let disks = node.state().space.disks;
    assert_eq!(ByteSize::bytes(disks[0].needed_size), needed);
}

#[test]
fn quota_stays_above_existing_data_but_does_not_grow_with_restarts() {
    let node = member("", 247, 210);
    store(&node, 40);
    assert_says(&choose(&node), &["quota=60 "]);
    store(&node, 60);
    assert_says(&choose(&node), &["quota=60 "]);
    store(&node, 10);
    assert_says(&choose(&node), &["quota=16 "]);
    node.sh("mount -o remount,size=860M /var");
    assert_says(&choose(&node), &["quota=214 "]);
}

#[test]
fn armhf_does_not_keep_a_former_quota_that_it_cannot_defragment() {
    let text = "cluster.name = 'pi'\nimage = { board = 'raspberry-pi', arch = 'armhf' }\n\
                etcd.config = 'flags'\nnetwork.subnet = '10.0.0.0/24'\n\
                node = [{ name = 'a', address = '10.0.0.10' }]";
    let node = member_of(&imgbuild_recipe::load(text, "pi.toml").unwrap(), 8000, 4000);
    assert_says(&choose(&node), &["quota=512 "]);
    node.sh("echo 1073741824 >\"$(grep -rlx 536870912 /var)\"");
    store(&node, 700);
    assert_says(&choose(&node), &["quota=930 "]);
}

#[test]
fn larger_entries_in_the_log_lower_the_counts() {
    let node = member("", 860, 1000);
    assert_says(&choose(&node), &["count=1600 "]);
    // The first file has 640 entries of 100 kB.
    node.sh("cd /var/lib/etcd/member/wal
        touch 0000000000000000-0000000000000000.wal 0000000000000001-0000000000000280.wal");
    assert_says(&choose(&node), &["count=320 catch-up=320"]);
}

#[test]
fn log_on_its_own_disk_leaves_the_other_to_the_database() {
    let node = member("wal_dir = '/var/wal'", 860, 4000);
    node.sh("mkdir /var/wal; mount -t tmpfs -o size=1G wal /var/wal; chown etcd /var/wal");
    assert_eq!(choose(&node), "quota=344 wals=5 count=10000 catch-up=5000");
    let disks = node.state().space.disks;
    let dirs: Vec<&str> = disks.iter().map(|disk| disk.dir.as_str()).collect();
    assert_eq!(dirs, ["/var/lib/etcd", "/var/wal"]);
}

#[test]
fn root_does_not_write_through_etcds_links() {
    let node = member("", 860, 210);
    node.write("/srv/other", "untouched\n");
    node.sh("ln -s /srv/other /var/lib/etcd/imgbuild-quota.new");
    assert_says(&choose(&node), &["quota=214 "]);
    assert_eq!(node.read("/srv/other"), "untouched\n");
}

#[test]
fn build_warns_if_etcd_can_fill_the_image() {
    let dir = scratch();
    let warnings = |from: &str, to: &str| {
        let recipe = recipe_copy(dir.path(), "vm-1node");
        replace_in(&recipe, from, to);
        let mut build = imgbuild();
        build.arg("build").arg(recipe).arg("--out");
        let output = run(build.arg(dir.path().join("out")));
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let small = warnings("[image]\n", "[image]\nsize = '384M'\n");
    assert_says(&small, &["may run out of space under steady", "\"640M\""]);
    let enough = warnings("[image]\n", "[image]\nsize = '640M'\n");
    assert!(!enough.contains("out of space"), "{enough}");
    let quota = warnings("[etcd]\n", "[etcd]\nquota = '2G'\n");
    assert_says(&quota, &["its quota of 2 GiB", "remove `etcd.quota`"]);
}

#[test]
fn prometheus_raises_each_alert_about_space() {
    const TESTS: &str = include_str!("alerts.yml");
    let dir = scratch();
    lay_out(&recipe("", ""), [1; 32], today(), dir.path());
    let prometheus = dir.path().join("admin/prometheus");
    fs_err::write(prometheus.join("tests.yml"), TESTS).unwrap();
    let promtool = |words: &[&str]| {
        must(
            Command::new("promtool")
                .current_dir(&prometheus)
                .args(words),
        )
    };
    promtool(&["test", "rules", "tests.yml"]);

    let text = "cluster.name = 'a'\nimage = { board = 'vm', packages = ['prometheus-node-exporter'] }\n\
                network.subnet = '10.0.0.0/24'\nnode = [{ name = 'a', address = '10.0.0.10' }]";
    let recipe = imgbuild_recipe::load(text, "a.toml").unwrap();
    lay_out(&recipe, [1; 32], today(), dir.path());
    promtool(&["check", "config", "prometheus.yml"]);
    let config = fs_err::read_to_string(prometheus.join("prometheus.yml")).unwrap();
    assert_says(&config, &["\"etcd-a-nodes\"", "\"10.0.0.10:9100\""]);
}
