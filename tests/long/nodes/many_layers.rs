//! Nodes boot with as many content layers as imgbuild ever gives them.

use crate::support::fixtures::inputs::{first_nodes, own_recipe};
use crate::support::servers::debian_archive::Archive;
use crate::support::servers::http::Server;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{build, imgbuild, must, scratch};

/// Boots the first node of a recipe with `count` downloads, whose names are as long as possible.
/// Returns the number of mounted layers.
fn boot_with_downloads(name: &str, count: usize) -> usize {
    let (dir, out, site) = (scratch(), scratch(), scratch());
    let recipe = own_recipe(dir.path(), name);
    let text = fs_err::read_to_string(&recipe).unwrap();
    let mut text = first_nodes(&text, 1)
        .replace("kernel = \"cloud\"\n", "")
        .replace("[access]\ndeploy = true\n", "")
        .replace("[image]\n", "[image]\nzstd_level = 1\nkernel = \"cloud\"\n");
    text += &format!(
        "[access]\nconsole = \"shell\"\ndeploy = {}\n",
        name == "secured"
    );
    fs_err::write(&recipe, &text).unwrap();
    // The archive is made from the packages in the store.
    build(recipe.to_str().unwrap(), out.path());
    let lock = recipe.with_extension("lock");
    let archive = Archive::of_lock(&dir.path().join("archive"), &lock, "amd64");

    let server = Server::start(site.path());
    for number in 0..count {
        fs_err::write(site.path().join(number.to_string()), "download\n").unwrap();
        let url = server.url(&number.to_string());
        text += &format!("[[download]]\nurl = \"{url}\"\npath = \"/root/many/{number:032}\"\n");
    }
    text += "[[file]]\npath = \"/root/many/public\"\ncontent = \"public\\n\"\npublic = true\n";
    fs_err::write(&recipe, text).unwrap();
    let mut lock = imgbuild();
    lock.arg("lock")
        .arg(&recipe)
        .arg("--keyring")
        .arg(archive.keyring());
    must(lock.args(["--mirror", &archive.mirror()]));

    let _turn = boot_slots::machine();
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &[]);
    cluster.wait_healthy(&["etcd-0"], 900);
    let mut console = Console::connect(&cluster.console_socket("etcd-0"), 300);
    let files = console.run("cat /root/many/* | wc -l");
    assert_eq!(files.trim(), (count + 1).to_string());
    assert_eq!(console.run("stat -c %a /root").trim(), "700");
    let layers = console.run("cat /proc/mounts");
    cluster.quit();
    layers.matches(" squashfs ").count()
}

/// The base, the kernel modules, etcd, the public files and the node layer.
const OTHER_LAYERS: usize = 5;

#[test]
fn each_of_24_downloads_has_its_own_layer() {
    assert_eq!(boot_with_downloads("updates", 24), 24 + OTHER_LAYERS);
}

#[test]
fn downloads_of_a_signed_node_share_10_layers() {
    assert_eq!(boot_with_downloads("secured", 60), 10 + OTHER_LAYERS);
}
