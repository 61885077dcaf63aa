//! Commands ask for an action only when there is a reason for it.

use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy, replace_in};
use crate::support::fixtures::old_lock::{DAY, set_epoch};
use crate::support::nodes::namespaces::Machines;
use crate::support::servers::debian_archive::now;
use crate::support::{build, imgbuild, must, run, scratch};
use std::process::Command;

#[test]
fn reissued_certificates_are_announced_only_in_the_last_year_of_the_old_ones() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
    let lock = recipe.with_extension("lock");
    set_epoch(&lock, now() - 30 * DAY);
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 1);
    let read_certificate = || fs_err::read(out.join("admin/client.crt")).unwrap();
    let deploy_after = |days_ago: u64| {
        let time = (now() - days_ago * DAY).to_string();
        let mut renew = imgbuild();
        renew.arg("lock").arg(&recipe).arg("--renew");
        must(renew.env("SOURCE_DATE_EPOCH", time));
        let before = read_certificate();
        let printed = must(&mut nodes.imgbuild("deploy --yes"));
        assert_ne!(read_certificate(), before);
        (printed, must(&mut nodes.imgbuild("status")))
    };

    let (deployed, status) = deploy_after(20);
    assert!(!deployed.contains("copies"), "{deployed}");
    assert!(!status.contains("copies"), "{status}");

    // A file that has changed for a different reason is still listed, and only that one.
    let client = "[[pki.client]]\nname = 'app'\n[access]\n";
    replace_in(&recipe, "[access]\n", client);
    let (deployed, _) = deploy_after(10);
    assert_says(&deployed, &["Update any copies", "app.crt app.key"]);
    assert!(!deployed.contains("Kubernetes"), "{deployed}");

    replace_in(&recipe, "'app'\n", "'app'\ndays = 300\n");
    let (deployed, status) = deploy_after(0);
    assert_says(&deployed, &["Kubernetes", "app.crt"]);
    assert_says(&status, &["Older copies of admin/ expire", "Kubernetes"]);
}

#[test]
fn status_of_pis_that_are_off_fits_80_columns() {
    let mut unshare = Command::new("unshare");
    unshare.arg("--net").arg(imgbuild().get_program());
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "pi-2node");
    let output = run(unshare
        .arg("status")
        .arg(recipe.file_name().unwrap())
        .current_dir(&dir));
    let printed = String::from_utf8(output.stdout).unwrap();
    assert_says(&printed, &["controller-1 does not respond"]);
    assert!(printed.lines().all(|line| line.len() <= 80), "{printed}");
}

#[test]
fn nodes_that_never_ran_have_not_moved() {
    let dir = scratch();
    let in_dir = |line: &str| must(imgbuild().current_dir(&dir).args(line.split(' ')));
    let read_status = || {
        let mut unshare = Command::new("unshare");
        unshare.arg("--net").arg(imgbuild().get_program());
        let output = run(unshare.arg("status").current_dir(&dir));
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_says(&printed, &["does not respond", "check the route"]);
        assert!(!printed.contains("finish the move"), "{printed}");
        printed
    };
    let examples = "addresses are examples";
    assert_says(
        &in_dir("build vm-1node"),
        &[examples, "init --from vm-1node --subnet"],
    );
    in_dir("init --from vm-1node --subnet 192.168.178.0/24");
    assert!(!in_dir("build").contains(examples));
    // The images may have been written with a different program.
    assert_says(&read_status(), &["if the nodes were in use", "--move"]);

    let card = fs_err::File::create(dir.path().join("card")).unwrap();
    card.set_len(8 << 30).unwrap();
    in_dir("flash vm-1node etcd-0 ./card --yes");
    let status = read_status();
    assert!(!status.contains("--move"), "{status}");
}
