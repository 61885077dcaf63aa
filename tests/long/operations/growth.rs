//! Adds members whose machines are already switched on.

use crate::support::fixtures::inputs::{assert_says, first_nodes, keep_few_modules, recipe_copy};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::{build, must, must_fail, scratch};

const NODES: [&str; 5] = ["etcd-0", "etcd-1", "etcd-2", "etcd-3", "etcd-4"];

#[test]
fn cluster_grows_from_one_member_to_three_and_to_five() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-3node");
    keep_few_modules(&recipe);
    let mut text = fs_err::read_to_string(&recipe).unwrap();
    for number in [3, 4] {
        text += &format!("[[node]]\nname = 'etcd-{number}'\naddress = '10.40.0.1{number}'\n");
    }
    let set_size = |count| fs_err::write(&recipe, first_nodes(&text, count)).unwrap();
    // Each node has the image of the first recipe that contains it.
    let out = dir.path().join("out");
    fs_err::create_dir(&out).unwrap();
    for count in [5, 3, 1] {
        set_size(count);
        let built = build(
            recipe.to_str().unwrap(),
            &dir.path().join(count.to_string()),
        );
        for image in NODES[..count].iter().map(|node| format!("{node}.img")) {
            fs_err::rename(built.join(&image), out.join(&image)).unwrap();
        }
    }
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &NODES);
    NODES[1..].iter().for_each(|node| nodes.replace_disk(node));
    nodes.wait_healthy();
    must(&mut nodes.imgbuild("etcdctl put precious data"));

    for count in [3, 5] {
        set_size(count);
        let new = &NODES[count - 2..count];
        new.iter().for_each(|node| nodes.power_on(node));
        for node in new {
            eventually("the guard", || {
                let script = "journalctl -u etcd -o cat";
                let log = output(&mut nodes.shell(node, script))?;
                log.contains("already exists without this node")
                    .then_some(())
                    .ok_or(log)
            });
        }
        // The new nodes may be a majority, but must not found a cluster without the first.
        nodes.power_off(NODES[0]);
        for node in new {
            output(&mut nodes.shell(node, "timeout 20 systemctl restart etcd")).unwrap_err();
            must(&mut nodes.shell(node, "test ! -e /var/lib/etcd/member"));
        }
        nodes.power_on(NODES[0]);
        eventually("the advice", || {
            let status = output(&mut nodes.imgbuild("status")).unwrap_err();
            let is_ready = status.contains(&format!(" add {}`", new[1]))
                && !status.contains("etcd-0 does not");
            (is_ready && status.contains("tolerates"))
                .then_some(())
                .ok_or(status)
        });

        let names = new.join(" ");
        assert_says(
            &must_fail(&mut nodes.imgbuild(&format!("member remove {names}")), 2),
            &["only `add`"],
        );
        must(&mut nodes.imgbuild(&format!("member add {names}")));
        nodes.wait_healthy();
        let status = must(&mut nodes.imgbuild("status"));
        assert_says(
            &status,
            &[&format!("{} more of {count} members", count / 2)],
        );
        for node in new {
            let value = must(&mut nodes.shell(node, "etcdctl get precious --print-value-only"));
            assert_eq!(value, "data\n");
        }
    }
}
