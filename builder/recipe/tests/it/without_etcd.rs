//! Tests for non-member nodes and for recipes without etcd.

use crate::common::{GOOD, changed};
use imgbuild_recipe::resolved::{ClientAccess, ClusterRole};
use imgbuild_recipe::{LockInputs, Recipe, load};
use std::assert_matches;

/// Returns the valid recipe plus a second node with these lines.
fn with_second(lines: &str) -> String {
    format!("{GOOD}\n[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\n{lines}\n")
}

/// Returns the valid recipe with etcd disabled and `changes` applied.
fn without_etcd(changes: &[(&str, &str)]) -> String {
    let mut all = vec![
        ("name = \"home\"", "name = \"home\"\netcd = false"),
        ("[etcd]\nsource = \"build\"\n", ""),
    ];
    all.extend(changes);
    changed(&all)
}

#[track_caller]
fn read(text: &str) -> Recipe {
    load(text, "home.toml").unwrap_or_else(|errors| panic!("{:#?}", errors.mistakes()))
}

/// Returns the message and help of a recipe's only error.
#[track_caller]
fn mistake(text: &str) -> (String, String) {
    let errors = load(text, "home.toml").expect_err(text);
    let [mistake] = errors.mistakes() else {
        panic!("{:#?}", errors.mistakes())
    };
    let help = mistake.help.clone().unwrap_or_default();
    (mistake.message.clone(), help)
}

#[test]
fn non_member_has_etcd_binaries_but_no_settings() {
    let recipe = read(&with_second("member = false"));
    let members: Vec<&str> = recipe
        .members()
        .map(|node| node.node.name.as_str())
        .collect();
    assert_eq!(members, ["a"]);
    let client = &recipe.nodes[1];
    assert_eq!(client.etcd_binaries(), recipe.nodes[0].etcd_binaries());
    assert_matches!(client.part, ClusterRole::Client { .. });
    let files: Vec<String> = client
        .certificates()
        .iter()
        .map(|pair| pair.cert.to_string())
        .collect();
    assert_eq!(files, ["etcd/healthcheck-client.crt"]);
    let asking = read(&with_second("member = false\npki.apiserver_client = true"));
    assert_eq!(asking.nodes[1].certificates().len(), 2);
    assert_eq!(recipe.warning_messages(), Vec::<String>::new());
    let all = read(&with_second(""));
    assert_eq!(LockInputs::of(&recipe), LockInputs::of(&all));
    // Member-only settings need not be valid for the non-member.
    let listening = GOOD.replace(
        "source = \"build\"",
        "source = \"build\"\nclient_listeners = [\"10.0.0.10:12379\"]",
    );
    read(&format!(
        "{listening}\n[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\nmember = false"
    ));
}

#[test]
fn recipe_without_etcd_has_no_etcd_settings() {
    let recipe = read(&without_etcd(&[]));
    assert_eq!(recipe.members().count(), 0);
    assert!(recipe.etcd_sources().is_empty());
    assert_eq!(recipe.nodes[0].part, ClusterRole::None {});
    assert!(recipe.nodes[0].certificates().is_empty());
    assert_eq!(recipe.access_of("x"), ClientAccess::All);
    assert_eq!(recipe.warning_messages(), Vec::<String>::new());
    let inputs = LockInputs::of(&recipe);
    assert!(inputs.iter().all(|(key, _)| !key.starts_with("etcd.")));
    let shown = serde_json::to_value(&recipe.nodes[0]).unwrap();
    assert!(shown.get("etcd").is_none(), "{shown}");
}

/// Users try to disable etcd in the section that configures it.
#[test]
fn wrong_ways_to_disable_etcd_suggest_the_right_keys() {
    let etcd = "[etcd]\nsource = \"build\"\n";
    for text in [
        changed(&[(etcd, ""), ("[cluster]", "etcd = false\n[cluster]")]),
        changed(&[(etcd, ""), ("[cluster]", "etcd = \"none\"\n[cluster]")]),
        changed(&[("source = \"build\"", "enabled = false")]),
        changed(&[("source = \"build\"", "enable = false")]),
        changed(&[("\"build\"", "\"none\"")]),
        with_second("etcd = false"),
        with_second("[node.etcd]\nenabled = false"),
        with_second("[node.etcd]\nsource = \"none\""),
    ] {
        let (message, help) = mistake(&text);
        for key in ["`etcd = false` in [cluster]", "`member = false`"] {
            assert!(help.contains(key), "{message}: {help}\n{text}");
        }
    }
    let (_, help) = mistake(&with_second("role = \"worker\""));
    assert_eq!(help, "did you mean `member`? It is true or false");
}

#[test]
fn rejects_keys_that_have_no_effect() {
    let off = "[cluster] has `etcd = false`";
    let client = "the node has `member = false`";
    let node = "address = \"10.0.0.10\"";
    let add = |line: &str| format!("{node}\n{line}");
    for (text, key, why) in [
        (
            changed(&[("name = \"home\"", "name = \"home\"\netcd = false")]),
            "etcd",
            off,
        ),
        (
            without_etcd(&[("etcd = false", "etcd = false\ntoken = \"x\"")]),
            "cluster.token",
            off,
        ),
        (
            without_etcd(&[("[network]", "[snapshots]\nevery = \"daily\"\n[network]")]),
            "snapshots",
            off,
        ),
        (
            without_etcd(&[("[network]", "[pki]\nextra_sans = [\"x.org\"]\n[network]")]),
            "pki.extra_sans",
            off,
        ),
        (
            without_etcd(&[(
                "[network]",
                "[firewall]\nenabled = true\npeers = [\"10.1.0.0/16\"]\n[network]",
            )]),
            "firewall.peers",
            off,
        ),
        (
            without_etcd(&[(node, &add("[node.etcd]\nquota = \"1G\""))]),
            "node.etcd",
            off,
        ),
        (
            with_second("member = false\nextra_sans = [\"x.org\"]"),
            "node.extra_sans",
            client,
        ),
        (
            with_second("member = false\n[node.etcd]\nquota = \"1G\""),
            "node.etcd.quota",
            client,
        ),
    ] {
        let (message, help) = mistake(&text);
        assert_eq!(message, format!("`{key}` has no effect: {why}"));
        assert_eq!(help, "remove it");
    }
    let (message, help) = mistake(&without_etcd(&[(
        "[network]",
        "[updates]\nurl = \"https://x.org/home\"\n\
         key = \"RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3\"\n[network]",
    )]));
    assert!(
        message.starts_with("`updates.url`: nodes restart"),
        "{message}"
    );
    assert!(help.contains("imgbuild deploy"), "{help}");
}

#[test]
fn cluster_with_etcd_requires_a_member() {
    let node = "address = \"10.0.0.10\"";
    let alone = format!("{node}\nmember = false");
    let (message, help) = mistake(&changed(&[(node, &alone)]));
    assert_eq!(message, "`node.member`: no node is a member of the cluster");
    assert!(help.contains("`etcd = false` in [cluster]"), "{help}");
    let member = format!("{node}\nmember = true");
    let (message, _) = mistake(&without_etcd(&[(node, &member)]));
    assert_eq!(message, "`node.member`: the recipe has no etcd");
    read(&changed(&[(node, &member)]));
}

/// Nodes keep the maintenance lock in etcd, so a non-member needs access to those keys.
#[test]
fn warns_if_non_member_cannot_take_the_maintenance_lock() {
    let warned = |role: &str| {
        let text = with_second("member = false");
        let text = text.replace(
            "[network]",
            &format!(
                "[[etcd.role]]\nname = \"updates\"\n{role}\n[[etcd.user]]\n\
                 name = \"kube-etcd-healthcheck-client\"\nroles = [\"updates\"]\n[updates]\n\
                 url = \"https://10.0.0.2/home\"\n\
                 key = \"RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3\"\n[network]"
            ),
        );
        read(&text).warning_messages()
    };
    assert_eq!(
        warned("read_write = [\"imgbuild/*\"]"),
        Vec::<String>::new()
    );
    let [warning] = &warned("read = [\"imgbuild/*\"]")[..] else {
        panic!("one warning")
    };
    assert!(
        warning.starts_with("b: it cannot install updates"),
        "{warning}"
    );
}
