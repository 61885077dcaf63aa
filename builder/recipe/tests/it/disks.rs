//! Tests for `[[disk]]` and a node's `disks`.

use crate::common::{GOOD, rendered};
use imgbuild_recipe::load;

fn declare_disk(name: &str, path: &str) -> String {
    format!("[[disk]]\nname = \"{name}\"\npath = \"{path}\"\n")
}

#[test]
fn nodes_get_their_own_disks_and_selectors() {
    let text = format!(
        "{GOOD}disks.data = \"S1\"\n[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\n{}{}nodes = [\"a\"]",
        declare_disk("data", "/srv/data"),
        declare_disk("etcd", "/var/lib/etcd"),
    );
    let recipe = load(&text, "home.toml").unwrap();
    let [a, b] = [0, 1].map(|node| &recipe.nodes[node].system.disks);
    assert_eq!((a.len(), b.len()), (2, 1));
    assert_eq!(a[0].selector.as_ref().unwrap().as_str(), "S1");
    assert_eq!((&a[1].selector, &b[0].selector), (&None, &None));
}

#[test]
fn rejects_disks_that_cannot_work() {
    let data = declare_disk("data", "/srv/data");
    let both = data.clone() + &declare_disk("logs", "/srv/logs");
    let persistent = "[[directory]]\npath = \"/srv/data/a\"\npersist = true";
    for (rest, expected) in [
        (declare_disk("a", "/var"), "imgbuild.state=other-disk"),
        (declare_disk("a", "/mnt/a"), "not below /var or /srv"),
        (declare_disk("a", "/var/lib"), "while the disk is missing"),
        (
            declare_disk("a", "/srv/a=b"),
            "not an absolute path of letters",
        ),
        (
            data.clone() + &declare_disk("data", "/srv/b"),
            "two disks are named",
        ),
        (data.clone() + &declare_disk("b", "/srv/data/b"), "overlaps"),
        (data.clone() + persistent, "remove `persist`"),
        (format!("disks.date = \"S1\"\n{data}"), "did you mean data?"),
        (
            format!("install_disk = \"S1\"\ndisks.data = \"S1\"\n{data}"),
            "used twice",
        ),
        (
            format!("disks = {{ data = \"S1\", logs = \"S1\" }}\n{both}"),
            "used twice",
        ),
        (both.clone(), "select all but one"),
    ] {
        let error = rendered(&format!("{GOOD}{rest}"));
        assert!(error.contains(expected), "{rest}\n{error}");
    }
}
