//! `imgbuild install` with Debian's sshd, which ssh starts as its proxy.

use crate::support::fixtures::inputs::{assert_says, own_recipe};
use crate::support::nodes::file_disks::FileDisks;
use crate::support::program::json_output::message;
use crate::support::{imgbuild, must, must_fail, scratch, tool};

#[test]
fn installs_only_with_a_confirmed_key_and_consent() {
    let (dir, machine) = (scratch(), FileDisks::new());
    let recipe = own_recipe(dir.path(), "hybrid");
    let card = dir.path().join("card.img");
    fs_err::File::create(&card)
        .unwrap()
        .set_len(4 << 30)
        .unwrap();
    must(
        imgbuild()
            .arg("flash")
            .arg(&recipe)
            .arg("etcd-0")
            .arg(&card)
            .arg("--yes"),
    );
    let ssh_options = machine.serve_ssh(dir.path(), dir.path());
    let [preferred, other] = ["ed25519", "ecdsa"].map(|kind| machine.fingerprint(kind));
    machine.attach("disk sdx 4096; poke sdx 0 precious");
    let install = |options: &str| {
        let mut command = imgbuild();
        command
            .arg("install")
            .arg(&recipe)
            .args(["etcd-0", "root@localhost", "--no-reboot"]);
        command.args(&ssh_options);
        command.args(options.split(' '));
        command
    };
    let disk = machine.node.path("/srv/sdx");
    let modified = || fs_err::metadata(&disk).unwrap().modified().unwrap();
    let before = modified();

    let erase = "--disk S-sdx --erase";
    let lax = format!("{erase} --ssh-option StrictHostKeyChecking=no");
    assert_says(
        &must_fail(&mut install(&lax), 6),
        &["not confirmed", &preferred],
    );
    let wrong = format!("{erase} --host-key SHA256:wrong");
    assert_says(
        &must_fail(&mut install(&wrong), 6),
        &["expected host key", &preferred, &other],
    );
    let by_name = format!("--host-key {preferred} --disk sdx --erase");
    assert_says(
        &must_fail(&mut install(&by_name), 10),
        &["is not blank", erase],
    );
    assert_eq!(modified(), before);

    let output = must(&mut install(&format!("{erase} --host-key {other} --json")));
    let messages: Vec<_> = output.lines().map(message).collect();
    assert_eq!(messages[0]["data"][0]["id"], "S-sdx");
    assert_eq!(messages[1]["data"]["stage"], "written");
    let [disk, card] = [&disk, &card].map(|path| path.to_str().unwrap());
    tool(
        "qemu-img",
        &["compare", "-f", "raw", "-F", "raw", disk, card],
    );
}
