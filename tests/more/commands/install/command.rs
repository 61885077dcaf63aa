//! `imgbuild install` with Debian's sshd, which ssh starts as its proxy.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, own_recipe};
use crate::support::nodes::file_disks::FileDisks;
use crate::support::program::json_output::message;
use crate::support::{extract_layer, imgbuild, must, must_fail, scratch, tool};
use imgbuild_base::quoted;
use std::process::Command;

const SSHD: &str = "/usr/sbin/sshd -i -f /dev/null -h /run/ed25519 -h /run/ecdsa -o StrictModes=no \
                    -o AuthorizedKeysFile=/run/key.pub";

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
    // The sandbox has no sshd, but this image has.
    let mut unsquashfs = Command::new("unsquashfs");
    unsquashfs.args(["-q", "-n", "-f", "-d"]);
    unsquashfs.arg(machine.node.path("/"));
    unsquashfs.arg(extract_layer(dir.path(), "00-base", dir.path()));
    must(unsquashfs.args(["usr/sbin/sshd", "usr/lib", "etc/passwd"]));
    let key = new_ssh_key(dir.path(), "key");
    fs_err::copy(format!("{key}.pub"), machine.node.path("/run/key.pub")).unwrap();
    machine.attach(
        "disk sdx 4096; poke sdx 0 precious; mkdir -p /run/sshd /sys/class/net/eno1/device
        echo 02:00:00:00:00:01 >/sys/class/net/eno1/address; echo 'root:*:1::::::' >/etc/shadow",
    );
    let [preferred, other] = ["ed25519", "ecdsa"].map(|kind| {
        let file = machine.node.path(&format!("/run/{kind}"));
        let file = file.to_str().unwrap();
        tool("ssh-keygen", &["-q", "-N", "", "-t", kind, "-f", file]);
        let line = tool("ssh-keygen", &["-lf", file]);
        line.split(' ').nth(1).unwrap().to_owned()
    });
    let enter: Vec<String> = machine.node.command().get_args().map(quoted).collect();
    let install = |options: &str| {
        let mut command = imgbuild();
        command
            .arg("install")
            .arg(&recipe)
            .args(["etcd-0", "root@localhost", "--no-reboot"]);
        command.arg(format!(
            "--ssh-option=ProxyCommand=nsenter {} {SSHD}",
            enter.join(" ")
        ));
        command.arg(format!("--ssh-option=IdentityFile={key}"));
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
