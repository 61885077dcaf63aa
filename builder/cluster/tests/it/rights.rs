//! Tests for etcd users and roles: the files that a node gets, and their absence when none are
//! defined.

use crate::common::*;
use imgbuild_recipe::Recipe;

fn with_users(etcd: &str) -> Recipe {
    vm_3node_with(
        &format!(
            "{etcd}\n[[etcd.role]]\nname = \"app\"\nread_write = [\"/app/*\"]\n\
             read = [\"/app/*\", \"/config\", \"*\"]\nwrite = [\"/config\"]\n\
             [[etcd.user]]\nname = \"The App\"\nroles = [\"root\", \"app\", \"app\"]\n\
             [[etcd.user]]\nname = \"prometheus\""
        ),
        "[[pki.client]]\nname = \"app\"\ncommon_name = \"The App\"\n\
         [[pki.client]]\nname = \"prometheus\"\n[[pki.client]]\nname = \"forgotten\"",
    )
}

#[test]
fn users_and_roles_add_the_expected_files() {
    let recipe = with_users("data_dir = \"/var/lib/data\"");
    let tree = &layers(&recipe)[0].1;
    let without = listing(
        &layers(&Recipe {
            rights: None,
            ..recipe.clone()
        })[0]
            .1,
    );
    let added: String = listing(tree)
        .lines()
        .filter(|line| !without.lines().any(|other| other == *line))
        .map(|line| format!("{line}\n"))
        .collect();
    insta::assert_snapshot!("rights.list", added);
    let wished = text(tree, "usr/local/lib/imgbuild/etcd-users.txt");
    insta::assert_snapshot!("rights.wished", wished);
    let ctl = text(tree, "usr/local/sbin/etcdctl");
    assert!(ctl.contains("/etc/kubernetes/pki/root-client.key"), "{ctl}");
    let readme = with(&recipe, |composer| composer.build_admin_files().unwrap());
    let readme = text(&readme, "README.md");
    let clients = readme
        .lines()
        .filter(|line| line.contains("another client"));
    insta::assert_snapshot!("rights.readme", clients.collect::<Vec<_>>().join("\n"));
}

#[test]
fn systemd_accepts_the_unit() {
    let tree = &layers(&with_users(""))[0].1;
    let dir = tempfile::tempdir().unwrap();
    unpack(tree, dir.path());
    let unit = dir.path().join("etc/systemd/system/etcd-users.service");
    let text = text(tree, "etc/systemd/system/etcd-users.service");
    assert!(
        text.contains(" /var/lib/etcd/member/imgbuild-users\n"),
        "{text}"
    );
    let here = text.replace("=/usr/", &format!("={}/usr/", dir.path().display()));
    fs_err::write(&unit, here).unwrap();
    let verify = ["verify", "--man=no", unit.to_str().unwrap()];
    let output = ok(dir.path(), "systemd-analyze", &verify);
    assert!(!output.contains("etcd-users"), "{output}");
}

#[test]
fn members_share_a_token_key_unless_the_recipe_chooses_the_tokens() {
    const KEY: &str = "etc/kubernetes/pki/etcd/auth-token.key";
    let settings = |options: &str| {
        let all = layers(&with_users(&format!(
            "config = \"flags\"\n[etcd.options]\n{options}"
        )));
        let keys: Vec<_> = all.iter().map(|(_, tree)| tree.file(KEY)).collect();
        assert!(keys.iter().all(|key| *key == keys[0]));
        let unit = text(&all[0].1, "etc/systemd/system/etcd.service");
        let token = unit
            .split_once("--auth-token=")
            .unwrap()
            .1
            .split_whitespace()
            .next();
        (keys[0].is_some(), token.unwrap().to_owned())
    };
    let signed = |ttl: &str| {
        (
            true,
            format!("jwt,priv-key=/{KEY},sign-method=HS256,ttl={ttl}s"),
        )
    };
    assert_eq!(settings(""), signed("315360000"));
    assert_eq!(settings("auth-token-ttl = 60"), signed("60"));
    assert_eq!(
        settings("auth-token = \"simple\""),
        (false, "simple".to_owned())
    );
}
