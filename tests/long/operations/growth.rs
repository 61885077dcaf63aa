//! Adds members whose machines are already switched on.

use crate::support::fixtures::inputs::{
    assert_says, first_nodes, keep_few_modules, recipe_copy, remove_free_space,
};
use crate::support::fixtures::released_version::{Older, VERSION_0_5_0};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::nodes::namespaces::Machines;
use crate::support::{build, must, must_fail, run, scratch};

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

/// Images of 0.5.0 do not wait for a member that is off.
#[test]
fn older_images_that_have_founded_a_second_cluster_can_be_added() {
    let (older, dir) = (Older::compile(VERSION_0_5_0), scratch());
    let recipe = older.recipe_copy(dir.path(), "vm-3node");
    remove_free_space(&recipe);
    let text = fs_err::read_to_string(&recipe).unwrap();
    let [alone, out] = [1, 3].map(|count| {
        fs_err::write(&recipe, first_nodes(&text, count)).unwrap();
        let out = dir.path().join(count.to_string());
        let mut build = older.imgbuild();
        must(build.arg("build").arg(&recipe).arg("--out").arg(&out));
        out
    });
    fs_err::rename(alone.join("etcd-0.img"), out.join("etcd-0.img")).unwrap();

    let nodes = Machines::switched_off(&recipe, &out);
    let await_power = |node: &str, is_on: bool| {
        eventually("the power switch", || {
            let has_switched = nodes.is_on(node) == is_on;
            has_switched.then_some(()).ok_or_else(|| node.to_owned())
        });
    };
    let await_success = |node: &str, script: &str| {
        await_power(node, true);
        eventually(script, || output(&mut nodes.shell(node, "root", script)))
    };
    nodes.switch_on("etcd-0");
    await_success("etcd-0", "etcdctl put /old a");
    nodes.switch_off("etcd-0");
    await_power("etcd-0", false);
    NODES[1..3].iter().for_each(|node| nodes.switch_on(node));
    // The second cluster has more members and more writes.
    await_success("etcd-1", "etcdctl put /new/1 a && etcdctl put /new/2 a");
    nodes.switch_on("etcd-0");
    await_success("etcd-0", "etcdctl get /old");

    assert_says(
        &output(&mut nodes.imgbuild("status")).unwrap_err(),
        &[
            "etcd-1 serves a different cluster",
            " add etcd-1`",
            " add etcd-2`",
        ],
    );
    must(&mut nodes.imgbuild("member add etcd-1 etcd-2"));
    for node in &NODES[..3] {
        let keys = await_success(node, "etcdctl get --prefix / --keys-only");
        assert_eq!(keys.trim(), "/old", "{node}");
    }
    for node in &NODES[1..3] {
        let log = "cat /var/lib/etcd/before-*/member/wal/*.wal";
        let set_aside = run(&mut nodes.shell(node, "root", log)).stdout;
        assert!(
            String::from_utf8_lossy(&set_aside).contains("/new/2"),
            "{node}"
        );
    }
}
