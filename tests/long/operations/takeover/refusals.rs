//! `status` names each obstacle while all old members still run, and `member` changes nothing.

use super::by_hand::{Leaf, Series, create_ca};
use super::site::Site;
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::{must, must_fail};

const MEMBERS: &[(&str, u8)] = &[("a", 10), ("b", 11), ("c", 12)];

fn start(series: Series) -> Site {
    let mut site = Site::new("10.40.0", MEMBERS, series, "Kubernetes");
    site.issue_shared("shared", Leaf::SHARED);
    site.start_old("shared", "shared", "");
    site
}

#[track_caller]
fn assert_refused(site: &mut Site, words: &[&str]) {
    let list = |site: &Site| must(&mut site.etcdctl("client", "member list"));
    let before = list(site);
    let (code, status) = site.status();
    assert_says(&status, &[words, &["erase no machine yet"]].concat());
    assert_eq!(code, Some(9));
    let error = must_fail(&mut site.nodes.imgbuild("member replace a --yes"), 9);
    assert_says(&error, &[words, &["the cluster has not changed"]].concat());
    assert_eq!(list(site), before);
    site.assert_old_running();
}

#[test]
fn members_with_etcd_3_4_are_refused_and_survive() {
    let mut site = start(Series::V3_4);
    for line in [
        "user add root:password",
        "user grant-role root root",
        "user add app:password",
        "auth enable",
    ] {
        must(&mut site.etcdctl("client", line));
    }
    assert_says(
        &site.init(),
        &["older than 3.5", "upgrade the members in place"],
    );
    assert_says(
        &fs_err::read_to_string(site.recipe()).unwrap(),
        &["name = \"app\""],
    );
    site.build();
    assert_refused(&mut site, &["older than 3.5", "with a snapshot"]);
    must(&mut site.nodes.imgbuild("snapshot old.db"));
    must(&mut site.etcdctl("client", "put after yes"));
    site.assert_old_running();
}

#[test]
fn each_obstacle_names_its_remedy() {
    let mut site = start(Series::V3_6);
    let large = "head -c 1000000 /dev/zero | tr '\\0' x | \"$@\"";
    site.init();
    site.build();
    let recipe = fs_err::read_to_string(site.recipe()).unwrap();
    for number in 0..16 {
        let put = site.etcdctl("client", &format!("put large/{number}"));
        let mut shell = site.nodes.project_command("sh");
        must(
            shell
                .args(["-ec", large, "sh"])
                .arg(put.get_program())
                .args(put.get_args()),
        );
    }
    let names = "[etcd.options]\npeer-cert-allowed-cn = ['a', 'b', 'c']\n[pki]\n";
    for (old, new, words) in [
        (
            "takeover = true\n",
            "",
            "set `takeover = true` in [cluster]",
        ),
        ("[pki]\n", names, "remove `peer-cert-allowed-cn`"),
        (
            "[etcd]\n",
            "[etcd]\nquota = '16M'\n",
            "set `quota` in [etcd]",
        ),
        (
            "name = \"c\"\n",
            "name = 'c'\netcd.advertise_peer = ['https://c:2380']\n",
            "`etcd.advertise_peer = [\"https://10.40.0.12:2380\"]`",
        ),
    ] {
        replace_in(&site.recipe(), old, new);
        assert_refused(&mut site, &[words]);
        fs_err::write(site.recipe(), &recipe).unwrap();
    }

    create_ca(site.dir(), "peer-ca", "peers");
    site.issue_shared(
        "separate",
        Leaf {
            ca: "peer-ca",
            ..Leaf::SHARED
        },
    );
    site.issue_shared(
        "server",
        Leaf {
            usages: "serverAuth",
            ..Leaf::SHARED
        },
    );
    for (peer, flags, words) in [
        (
            "shared",
            "--peer-cert-allowed-cn kubernetes",
            "refuses the peer certificate of",
        ),
        (
            "separate",
            "--peer-trusted-ca-file peer-ca.pem",
            "one CA for both clients and peers",
        ),
        (
            "server",
            "--peer-client-cert-file shared.pem --peer-client-key-file shared-key.pem",
            "valid only for a server",
        ),
    ] {
        site.destroy_old();
        site.start_old("shared", peer, flags);
        assert_refused(&mut site, &[words]);
    }

    site.destroy_old();
    site.series = Series::V3_5;
    site.start_old("shared", "shared", "");
    assert_refused(&mut site, &["set `version = \"3.5\"`"]);
}

#[test]
fn outdated_disk_is_refused_and_a_failed_join_shows_the_log() {
    let mut site = start(Series::V3_6);
    site.init();
    replace_in(&site.recipe(), "takeover = true\n", "");
    site.build();
    site.flash("a");
    replace_in(
        &site.recipe(),
        "[cluster]\n",
        "[cluster]\ntakeover = true\n",
    );
    let error = must_fail(&mut site.nodes.imgbuild("member replace a"), 9);
    assert_says(
        &error,
        &[
            "was written with different settings",
            "the cluster has not changed",
        ],
    );

    site.build();
    site.nodes.power_off("a");
    site.nodes
        .replace_system("a", &site.dir().join("images/home/a.img"));
    site.nodes.power_on("a");
    let fault = "mkdir -p /run/systemd/system/etcd.service.d
        printf '[Service]\\nExecStartPre=sh -c \"echo the cause; false\"\\n' >/run/systemd/system/etcd.service.d/fault.conf
        systemctl daemon-reload";
    must(&mut site.nodes.shell("a", fault));
    let error = must_fail(&mut site.nodes.imgbuild("member replace a"), 9);
    assert_says(&error, &["did not become a voting member", "]: the cause"]);

    must(&mut site.nodes.shell(
        "a",
        "rm -r /run/systemd/system/etcd.service.d; systemctl daemon-reload",
    ));
    must(&mut site.nodes.imgbuild("member replace a"));
    assert_eq!(site.await_status("not yet moved: b, c"), Some(0));

    // The node takes a deploy while the others are not yet moved, but not one that would shut them out.
    replace_in(&site.recipe(), "[etcd]\n", "[etcd]\nlog_level = 'warn'\n");
    must(&mut site.nodes.imgbuild("deploy --node a"));
    replace_in(&site.recipe(), "takeover = true\n", "");
    let error = must_fail(&mut site.nodes.imgbuild("deploy --node a"), 9);
    assert_says(&error, &["set `takeover = true`"]);
}
