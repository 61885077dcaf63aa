//! A cluster that was left alone for more than a year, on nodes in namespaces.

use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy, replace_in};
use crate::support::fixtures::old_lock::{DAY, day, expire, remove_age, set_epoch};
use crate::support::nodes::containers::eventually;
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::servers::debian_archive::now;
use crate::support::{build, must, must_fail, run, scratch};
use serde_json::Value;

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];

/// Waits until `status` fails and prints `finding`, and returns all of its output.
fn await_finding(nodes: &Machines, finding: &str) -> String {
    eventually(finding, || {
        let output = run(&mut nodes.imgbuild("status"));
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.code() == Some(9) && printed.contains(finding) {
            Ok(printed)
        } else {
            Err(printed)
        }
    })
}

fn status(nodes: &Machines) -> Value {
    message(&must(&mut nodes.imgbuild("status --json")))["data"].clone()
}

#[test]
fn renew_repairs_an_expired_cluster() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let lock = recipe.with_extension("lock");
    let epoch = expire(&lock);
    let expired_lock = fs_err::read(&lock).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::switched_off(&recipe, &out);
    NODES.iter().for_each(|node| nodes.switch_on(node));

    let until = day(epoch + 365 * DAY);
    let finding = format!("the certificates expired on {until} ({})", NODES.join(", "));
    let printed = await_finding(&nodes, &finding);
    assert_says(
        &printed,
        &[&format!("run `imgbuild renew {}`", recipe.display())],
    );
    for misleading in ["restart", "secret", "UNIX"] {
        assert!(!printed.contains(misleading), "{printed}");
    }
    assert_says(
        &must_fail(&mut nodes.imgbuild("deploy"), 4),
        &[&until, " renew "],
    );

    must(&mut nodes.imgbuild("renew"));
    nodes.wait();
    must(&mut nodes.imgbuild("etcdctl put key value"));
    assert_eq!(nodes.get("key"), "value");
    let age = format!(
        "the running packages were locked on {}, 400 days ago",
        day(epoch)
    );
    let printed = must(&mut nodes.imgbuild("status"));
    assert_says(&printed, &[&age, "--all"]);
    assert!(!remove_age(&printed).contains("imgbuild"), "{printed}");

    // A checkout from before the renewal can neither undo it, nor mistake it for an outage.
    fs_err::write(&lock, expired_lock).unwrap();
    must_fail(&mut nodes.imgbuild("deploy"), 4);
    let printed = await_finding(
        &nodes,
        &format!("administrator's certificate expired on {until}"),
    );
    assert!(!printed.contains("restart"), "{printed}");
    set_epoch(&lock, now() - 200 * DAY);
    let warning = run(&mut nodes.imgbuild("deploy --dry-run")).stderr;
    let warning = String::from_utf8(warning).unwrap();
    assert_says(&warning, &["older than that of etcd-0"]);
}

#[test]
fn status_reports_the_packages_and_boot_loader_that_a_node_runs() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
    let (lock, old, new) = (recipe.with_extension("lock"), now() - 200 * DAY, now());
    set_epoch(&lock, old);
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 1);

    // Only a deploy installs the system of a newer lock.
    set_epoch(&lock, new);
    replace_in(
        &recipe,
        "[network]",
        "[kernel]\nargs = ['newer']\n[network]",
    );
    must(&mut nodes.imgbuild("renew"));
    let renewed = status(&nodes);
    assert_eq!(renewed["packages_locked"], old, "{renewed:#}");
    assert_says(
        &renewed["to_do"].to_string(),
        &["200 days ago", "the lock has newer ones"],
    );
    must(&mut nodes.imgbuild("deploy --yes"));
    let deployed = status(&nodes);
    assert_eq!(deployed["nodes"][0]["packages_locked"], new, "{deployed:#}");
    assert!(
        !deployed["to_do"].to_string().contains("were locked"),
        "{deployed:#}"
    );

    let root = nodes.root(NODES[0]);
    let variables = root.join("sys/firmware/efi/efivars");
    fs_err::create_dir_all(&variables).unwrap();
    let set_secure_boot = |value: u8| {
        let variable = variables.join("SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c");
        fs_err::write(variable, [6, 0, 0, 0, value]).unwrap();
    };
    let to_do = || status(&nodes)["to_do"].to_string();
    set_secure_boot(1);
    assert!(!to_do().contains("boots with"), "{}", to_do());
    let loaders = root.join("run/initramfs/boot/EFI/BOOT");
    for (file, finding) in [
        ("grubx64.efi", "a different systemd-boot than"),
        ("BOOTX64.EFI", "a different shim and systemd-boot than"),
    ] {
        // Each call of the agent leaves the partition read-only.
        must(&mut nodes.shell(NODES[0], "root", "mount -o remount,rw /run/initramfs/boot"));
        fs_err::write(loaders.join(file), "an older version").unwrap();
        assert_says(&to_do(), &[finding, "--keep-state"]);
    }
    set_secure_boot(0);
    assert!(!to_do().contains("boots with"), "{}", to_do());
}
