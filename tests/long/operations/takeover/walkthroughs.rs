//! The five walkthroughs, with their names, addresses and kinds of certificates.

use super::by_hand::{Leaf, Series};
use super::site::Site;
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::containers::{eventually, output};
use crate::support::program::terminal::run_on_terminal;
use crate::support::{must, must_fail};

#[test]
fn kubeadm_cluster_moves_with_a_certificate_for_each_member() {
    let members = &[("e1", 93), ("e2", 92), ("e3", 91)];
    let mut site = Site::new("10.1.1", members, Series::V3_6, "etcd-ca");
    for (name, _) in members {
        let subject = &format!("/CN={name}");
        let names = &format!(
            "DNS:{name},DNS:localhost,IP:{},IP:127.0.0.1,IP:::1",
            site.address(name)
        );
        for kind in ["server", "peer"] {
            Leaf {
                subject,
                names,
                ..Leaf::SHARED
            }
            .issue(site.dir(), &format!("{name}-{kind}"));
        }
    }
    let subject = "/O=system:masters/CN=kube-apiserver-etcd-client";
    Leaf {
        subject,
        ..Leaf::CLIENT
    }
    .issue(site.dir(), "apiserver");
    site.start_old("NAME-server", "NAME-peer", "");
    let client = site.start_client("apiserver");

    assert_says(
        &site.init(),
        &[
            "save a snapshot first",
            "erases everything else",
            "set `gateway`",
        ],
    );
    site.build();
    assert_eq!(
        site.await_status("not yet moved: e1, e2, e3 (3 of 3) shut down e1"),
        Some(0)
    );
    must(&mut site.nodes.imgbuild("snapshot before.db"));
    for command in ["member replace e1", "deploy", "renew", "defrag"] {
        assert_says(
            &must_fail(&mut site.nodes.imgbuild(command), 9),
            &["not yet moved"],
        );
    }

    site.flash("e1");
    site.await_status("not healthy: run `imgbuild member");
    must(&mut site.nodes.imgbuild("member replace e1"));
    assert_eq!(site.await_status("not yet moved: e2, e3 (2 of 3)"), Some(0));
    must(&mut site.nodes.imgbuild("snapshot between.db"));
    site.move_member("e2");
    site.move_member("e3");
    client.finish();

    site.end_takeover();
    must(&mut site.nodes.imgbuild("deploy"));
    site.await_status("healthy");
    must(&mut site.etcdctl("apiserver", "put after yes"));
}

/// This cluster has a past: users, passwords, and permissions that a recipe cannot express.
#[test]
fn cluster_with_an_environment_file_keeps_its_users_until_a_deploy_asks() {
    let members = &[("infra1", 10), ("infra2", 11), ("infra3", 12)];
    let mut site = Site::new("10.0.2", members, Series::V3_5, "kubernetes");
    let names = ",DNS:etcd.example.org,DNS:*.etcd.example.org";
    site.issue_shared(
        "shared",
        Leaf {
            names,
            ..Leaf::SHARED
        },
    );
    site.start_old("shared", "shared", "");
    for line in [
        "user add root:root-password",
        "user grant-role root root",
        "user add kubernetes --no-password",
        "user grant-role kubernetes root",
        "role add app",
        "role grant-permission app readwrite /app/ --prefix",
        "role grant-permission app read a c",
        "user add app:app-password",
        "user grant-role app app",
        "user add {{secret.x}}\"]: --no-password",
        "auth enable",
    ] {
        must(&mut site.etcdctl("client", line));
    }
    let client = site.start_client("shared");
    let as_app = |site: &Site, words: &str| {
        output(&mut site.etcdctl("shared", &format!("--user app:app-password {words}")))
    };
    let list_users = |site: &Site| must(&mut site.etcdctl("client", "user list"));

    assert_says(
        &site.init(),
        &[
            "cannot express the permission of app to read from",
            "cannot express the user {{secret.x}}",
        ],
    );
    site.build();
    must(&mut site.etcdctl("client", "user add later --no-password"));
    let users = list_users(&site);
    for (member, _) in members {
        site.move_member(member);
        // A node's restart must apply nothing either.
        if *member == "infra1" {
            must(&mut site.nodes.shell(
                member,
                "systemctl restart etcd; ! systemctl cat etcd-reclaim",
            ));
        }
        as_app(&site, "put /app/key value").unwrap();
        as_app(&site, "get b").unwrap();
        assert_eq!(list_users(&site), users);
    }
    client.finish();
    // Nothing was compacted.
    must(&mut site.etcdctl("client", "get --rev 2 key"));
    let check = "openssl s_client -connect 10.0.2.11:2379 -CAfile ca.pem -cert shared.pem -key shared-key.pem \
        -verify_return_error -verify_hostname any.etcd.example.org";
    must(site.nodes.project_command("sh").args(["-ec", check]));

    site.end_takeover();
    let refusal = must_fail(&mut site.nodes.imgbuild("deploy"), 2);
    assert_says(
        &refusal,
        &[
            "the user later",
            "the permission of app to read from",
            "--remove-users",
        ],
    );
    let asking = site.nodes.imgbuild("deploy");
    let (code, printed) = run_on_terminal(&asking, "n");
    assert_eq!(code, Some(2), "{printed}");
    assert_says(&printed, &["Remove these from etcd?"]);
    assert_eq!(list_users(&site), users);

    must(&mut site.nodes.imgbuild("deploy --remove-users"));
    eventually("the recipe's users", || {
        let users = list_users(&site);
        let is_done = users == "app\nkube-apiserver-etcd-client\nkubernetes\nroot\n"
            && as_app(&site, "get b").is_err();
        is_done.then_some(()).ok_or(users)
    });
    as_app(&site, "put /app/key value").unwrap();
    must(&mut site.etcdctl("shared", "--user root:root-password user list"));
}

#[test]
fn debian_cluster_moves_and_then_leaves_its_owners_ca() {
    let members = &[("master", 2), ("node1", 3), ("node2", 4)];
    let mut site = Site::new("10.140.0", members, Series::V3_5, "Kubernetes");
    site.issue_shared("shared", Leaf::SHARED);
    site.start_old("shared", "shared", "");
    let client = site.start_client("shared");
    site.init();
    site.build();
    for (member, _) in members {
        site.move_member(member);
    }
    client.finish();
    site.end_takeover();
    must(&mut site.nodes.imgbuild("deploy"));

    let old_lock = fs_err::read(site.dir().join("home.lock")).unwrap();
    let put_with_old_files =
        || output(&mut site.etcdctl("shared", "--command-timeout 5s put key value"));
    must(&mut site.nodes.imgbuild("renew --ca"));
    put_with_old_files().unwrap();
    fs_err::copy(
        site.nodes.admin().join("ca.crt"),
        site.dir().join("both.pem"),
    )
    .unwrap();
    let put_trusting_both = || {
        output(&mut site.etcdctl(
            "shared",
            "--cacert both.pem --command-timeout 5s put key value",
        ))
    };
    must(&mut site.nodes.imgbuild("renew --ca --switch"));
    put_trusting_both().unwrap();
    put_with_old_files().unwrap_err();
    must(&mut site.nodes.imgbuild("renew --ca --finish"));
    put_trusting_both().unwrap_err();

    let new_lock = fs_err::read(site.dir().join("home.lock")).unwrap();
    fs_err::write(site.dir().join("home.lock"), old_lock).unwrap();
    assert_says(
        &must_fail(&mut site.nodes.imgbuild("deploy"), 4),
        &["the lock is behind"],
    );
    fs_err::write(site.dir().join("home.lock"), new_lock).unwrap();

    replace_in(
        &site.recipe(),
        "ca_cert = \"ca.pem\"\nca_key = \"ca-key.pem\"\n",
        "",
    );
    let plan = must(&mut site.nodes.imgbuild("deploy --dry-run --json"));
    assert_eq!(plan.matches("\"effect\":\"nothing\"").count(), 3, "{plan}");
    assert_eq!(site.status().0, Some(0));
}

#[test]
fn two_raspberry_pis_move_through_a_third_member() {
    let members = &[("controller-0", 20), ("controller-1", 40)];
    let mut site = Site::new("192.168.1", members, Series::V3_6, "Kubernetes");
    site.issue_shared("shared", Leaf::SHARED);
    site.start_old("shared", "shared", "");
    let client = site.start_client("shared");
    assert_says(&site.init(), &["add a [[node]] for another machine"]);
    site.build();
    site.await_status("the cluster cannot spare a member");

    let two = fs_err::read_to_string(site.recipe()).unwrap();
    fs_err::write(
        site.recipe(),
        format!("{two}[[node]]\nname = 'third'\naddress = '192.168.1.60'\n"),
    )
    .unwrap();
    site.build();
    site.nodes.add("third");
    must(&mut site.nodes.imgbuild("member add third"));
    for (member, _) in members {
        site.move_member(member);
    }
    must(&mut site.nodes.imgbuild("member remove third"));
    site.nodes.power_off("third");
    client.finish();

    fs_err::write(site.recipe(), two).unwrap();
    site.end_takeover();
    site.build();
    must(&mut site.nodes.imgbuild("deploy --yes"));
    let list = must(&mut site.etcdctl("shared", "member list"));
    assert_eq!(
        list.matches(", started, controller-").count(),
        list.lines().count()
    );
}

#[test]
fn static_pod_moves_by_snapshot_and_then_gets_a_new_secret() {
    let mut site = Site::new("10.0.2", &[("k8s-tutorial", 15)], Series::V3_6, "etcd-ca");
    site.issue_shared("server", Leaf::SHARED);
    let peers = "http://localhost:2380";
    let flags = format!(
        "--listen-peer-urls {peers} --initial-advertise-peer-urls {peers} --initial-cluster NAME={peers}"
    );
    site.start_old("server", "server", &flags);
    must(&mut site.etcdctl("client", "put before kept"));
    assert_says(
        &site.init(),
        &["has no TLS between peers", "with a snapshot"],
    );
    site.build();
    assert_eq!(site.await_status("has no TLS between peers"), Some(9));
    must(&mut site.nodes.imgbuild("snapshot old.db"));
    site.flash("k8s-tutorial");
    site.nodes.wait_healthy();
    must(&mut site.nodes.imgbuild("restore old.db --confirm home"));
    let get = || {
        output(&mut site.etcdctl(
            "client",
            "--command-timeout 5s get before --print-value-only",
        ))
    };
    assert_eq!(get().unwrap(), "kept\n");
    site.end_takeover();
    must(&mut site.nodes.imgbuild("deploy --yes"));

    // The lock began as a built-in one, which records no secret.
    must(&mut site.command("secret pin home.toml"));
    let former = site.dir().join("former");
    fs_err::create_dir(&former).unwrap();
    for file in [
        "home.toml",
        "home.lock",
        "home.secret",
        "ca.pem",
        "ca-key.pem",
    ] {
        fs_err::copy(site.dir().join(file), former.join(file)).unwrap();
    }
    let read_log = || {
        output(
            site.command("logs home.toml k8s-tutorial")
                .current_dir(&former),
        )
    };
    read_log().unwrap();
    let replaced = crate::support::run(&mut site.command("secret replace home.toml"));
    assert!(replaced.status.success(), "{replaced:?}");
    assert_says(
        str::from_utf8(&replaced.stderr).unwrap(),
        &["every client needs new files"],
    );
    must(&mut site.nodes.imgbuild("renew --ca --yes"));
    get().unwrap();
    for step in ["--switch", "--finish"] {
        must(&mut site.nodes.imgbuild(&format!("renew --ca --yes {step}")));
    }
    get().unwrap_err();
    read_log().unwrap_err();
    let value = must(
        &mut site
            .nodes
            .shell("k8s-tutorial", "etcdctl get before --print-value-only"),
    );
    assert_eq!(value, "kept\n");
}
