//! Operates a cluster whose recipe has edits that are not locked.

use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::{must, must_fail, scratch};
use std::path::Path;

/// Users make members need a key for tokens, which only etcd's account may read.
const USERS: &str = r#"
[[etcd.role]]
name = "app"
read_write = ["/app/*"]

[[etcd.user]]
name = "app"
roles = ["app"]
"#;

/// None of these inputs exists.
const EDITS: &str = r#"
[[download]]
name = "tool"
url = "https://example.invalid/tool"
path = "/usr/local/bin/tool"

[[file]]
path = "/etc/half-finished.conf"
source = "missing.conf"
"#;

fn append(recipe: &Path, text: &str) {
    fs_err::write(recipe, fs_err::read_to_string(recipe).unwrap() + text).unwrap();
}

#[test]
fn commands_that_build_nothing_ignore_unlocked_edits() {
    let members = SmallMembers::start_with(3, |recipe| append(recipe, USERS));
    let (nodes, recipe) = (&members.nodes, &members.recipe);
    let imgbuild = |line: &str| must(&mut nodes.imgbuild(line));
    append(
        recipe,
        "[[file]]\npath = '/etc/app.conf'\ncontent = '1'\nrestart = []\n",
    );
    imgbuild("deploy --yes");

    append(recipe, EDITS);
    replace_in(
        recipe,
        "[image]\n",
        "[image]\npackages = ['jq']\nencrypt = 'key'\n",
    );
    replace_in(recipe, "version = \"3.6", "version = \"3.5");
    let read_lock = || fs_err::read(recipe.with_extension("lock")).unwrap();
    let lock = read_lock();
    let error = must_fail(&mut nodes.imgbuild("deploy --yes"), 4);
    assert_says(&error, &["image.packages", "etcd.version", "download.tool"]);

    imgbuild("etcdctl put /app/key saved");
    imgbuild("snapshot saved.db");
    imgbuild("logs etcd-0");
    imgbuild("restore --list");
    imgbuild("reboot etcd-1 --yes");
    imgbuild("deploy --rollback --yes");
    members.sh("etcd-0", "test ! -e /etc/app.conf");

    // The bridge leads nowhere, so with an empty store nothing could be built.
    nodes.replace_disk("etcd-2");
    nodes.power_on("etcd-2");
    let store = scratch();
    must(
        nodes
            .imgbuild("member replace etcd-2 --store")
            .arg(store.path()),
    );

    imgbuild("etcdctl put /app/key lost");
    imgbuild("restore saved.db --confirm vm-3node");
    for node in ["etcd-0", "etcd-2"] {
        let value = members.sh(node, "etcdctl get --print-value-only /app/key");
        assert_eq!(value, "saved\n");
    }
    nodes.wait_healthy();
    imgbuild("shutdown --confirm vm-3node");
    assert_eq!(read_lock(), lock);
}
