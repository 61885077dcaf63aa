//! The bytes that updates with real packages transfer.

use crate::support::fixtures::inputs::{
    assert_says, files_below, first_nodes, own_recipe, recipe_copy, replace_in,
    scratch_beside_store,
};
use crate::support::fixtures::release_key::trust_new_key;
use crate::support::nodes::first_year::done;
use crate::support::nodes::sandbox::Sandbox;
use crate::support::nodes::systems::{Node, Site};
use crate::support::servers::cache_storage::Service;
use crate::support::vm::boot_slots;
use crate::support::vm::console::Console;
use crate::support::vm::power_cut::SYSTEMD;
use crate::support::vm::secured_node::{NODE, SecuredNode};
use crate::support::{build, imgbuild, must, must_fail, repository, scratch};
use imgbuild_formats::squashfs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The bytes that one more package may cost, in addition to the growth of its layer.
const OVERHEAD: usize = 1_500_000;
const ROUTER: &str = "10.40.0.1";

fn base_layer(recipe: &Path) -> Vec<u8> {
    let out = scratch();
    let options = ["--format", "layers", "--out"];
    must(
        imgbuild()
            .arg("build")
            .arg(recipe)
            .args(options)
            .arg(out.path()),
    );
    let mut files = files_below(out.path()).into_iter();
    let base = files.find(|file| file.to_string_lossy().contains("/00-base"));
    fs_err::read(base.unwrap()).unwrap()
}

/// Writes and locks a recipe with one signed node, which is the costliest case: its kernel and its
/// hash trees change too. Also returns the key for releases.
fn signed_recipe(dir: &Path) -> (PathBuf, PathBuf) {
    let recipe = own_recipe(dir, "secured");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
    replace_in(&recipe, "encrypt = \"tpm2\"", "kernel_modules = \"needed\"");
    replace_in(&recipe, "\"build\"\nversion = \"3.6\"", "\"debian\"");
    // Otherwise the first package would bring all the Essential ones with it.
    replace_in(&recipe, "essential = false", "essential = true");
    replace_in(&recipe, "localhost", ROUTER);
    replace_in(&recipe, "[access]\n", "[access]\nconsole = \"shell\"\n");
    let key = trust_new_key(&recipe);
    must(imgbuild().arg("lock").arg(&recipe));
    (recipe, key)
}

/// Adds strace to the recipe, and returns the bytes that this may cost.
fn add_package(recipe: &Path) -> usize {
    let before = base_layer(recipe).len();
    replace_in(recipe, "[image]\n", "[image]\npackages = [\"strace\"]\n");
    must(imgbuild().arg("lock").arg(recipe));
    base_layer(recipe).len() - before + OVERHEAD
}

#[test]
fn openssl_update_sends_a_twentieth_of_the_postgres_layer() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "postgres-3node");
    let templates = repository().join("recipes/postgres-3node");
    must(Command::new("cp").arg("-r").arg(templates).arg(dir.path()));
    let new = base_layer(&recipe);

    let entry = |lock: &Path| {
        let text = fs_err::read_to_string(lock).unwrap();
        let mut entries = text.split("\n\n");
        entries
            .find(|it| it.contains("name = \"libssl3t64\""))
            .unwrap()
            .to_owned()
    };
    let lock = recipe.with_extension("lock");
    let older = repository().join("tests/released/305cd8f/recipes/debian-3node.lock");
    replace_in(&lock, &entry(&lock), &entry(&older));
    let node = Sandbox::new(&[("layers/00-base.squashfs".to_owned(), base_layer(&recipe))].into());

    let sent = node.send_delta("layer", &squashfs::read_index(&new).unwrap(), &new);
    eprintln!("sent {sent} of {} bytes", new.len());
    assert!((1_000_000..new.len() / 20).contains(&sent));
}

/// Starts a web server in the site's directory, and waits for it.
fn serve(site: &Site, command: &str) -> Service {
    let script = format!("cd \"$0\"; exec setpriv --pdeathsig KILL {command}");
    let server = site
        .command("sh")
        .args(["-c", &script])
        .arg(site.path())
        .spawn();
    let server = Service::new(server.unwrap());
    let mut curl = site.command("curl");
    curl.args([
        "--head",
        "--noproxy",
        "*",
        "--retry",
        "60",
        "--retry-all-errors",
        "--retry-delay",
        "1",
    ]);
    must(curl.arg(format!("http://{ROUTER}:8000/SHA256SUMS")));
    server
}

#[test]
fn update_downloads_ranges_from_nginx_and_whole_files_from_a_simpler_server() {
    let dir = scratch_beside_store();
    let (recipe, key) = signed_recipe(dir.path());
    let image = build(recipe.to_str().unwrap(), &dir.path().join("out")).join("etcd-0.img");
    let budget = add_package(&recipe);
    let release = dir.path().join("release");
    let mut publish = imgbuild();
    publish
        .arg("release")
        .arg(&recipe)
        .arg("--out")
        .arg(&release);
    must(
        publish
            .args(["--compression", "raw", "--sign-key"])
            .arg(&key),
    );
    must(
        imgbuild()
            .arg("verify")
            .arg(&release)
            .arg("--key")
            .arg(key.with_extension("pub")),
    );
    let list = fs_err::read_to_string(release.join("nodes/etcd-0")).unwrap();
    let signer = list.lines().find_map(|line| line.strip_prefix("signer "));
    let as_initramfs = format!("echo {} >/run/imgbuild/signer", signer.unwrap());

    let update_from = |server: &str| {
        let site = Site::new(scratch_beside_store(), ROUTER);
        let _server = serve(&site, server);
        let mut node = Node::new(&site, NODE, "10.40.0.10", &image);
        node.start();
        node.wait();
        assert!(node.run(&["sh", "-c", &as_initramfs]).status.success());
        let printed = node.update(&["look", "10"]);
        assert!(node.restarts(), "{printed}");
        node.stop();
        node.start();
        assert!(node.run(&["strace", "-V"]).status.success());
        printed
    };

    let path = dir.path().display();
    let settings = format!(
        "daemon off; master_process off; pid pid; error_log stderr; events {{}}
        http {{ log_format size $bytes_sent; access_log sizes size; server {{ listen {ROUTER}:8000; root release; }} }}"
    );
    fs_err::write(dir.path().join("nginx.conf"), settings).unwrap();
    let printed = update_from(&format!("nginx -p {path} -c nginx.conf"));
    let sizes = fs_err::read_to_string(dir.path().join("sizes")).unwrap();
    let sent: usize = sizes
        .lines()
        .map(|size| size.parse::<usize>().unwrap())
        .sum();
    eprintln!(
        "nginx sent {sent} of {budget} bytes, in {} responses",
        sizes.lines().count()
    );
    assert!((budget - OVERHEAD..=budget).contains(&sent), "{printed}");

    let python = format!("python3 -m http.server 8000 -b {ROUTER} -d {path}/release 2>log");
    assert_says(
        &update_from(&python),
        &["downloading all of", "a range request failed"],
    );
}

/// Installs a dd that halts `assemble` after the first blocks of a layer, until the next boot.
const HALTING_DD: &str = r#"printf '%s\n' '#!/bin/sh' '/usr/bin/dd "$@" || exit' 'case "$*" in *squashfs*fullblock*) sync; echo halted in ${0##*/} >/dev/ttyS0; sleep 999; esac' >/usr/sbin/dd; chmod +x /usr/sbin/dd"#;

#[test]
fn signed_node_with_256_mb_assembles_a_layer_after_a_power_cut() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let (recipe, _) = signed_recipe(dir.path());
    let mut node = SecuredNode::start_in(dir, recipe, imgbuild(), &["--memory", "256"]);
    node.fill();
    let budget = add_package(&node.recipe);
    let console = |node: &SecuredNode| Console::connect(&node.cluster.console_socket(NODE), 120);

    let plan = done(&mut node.imgbuild("deploy --dry-run"));
    let [size, stored] = ["size", "stored"].map(|key| plan[key].as_u64().unwrap());
    eprintln!("{size} bytes to send, {stored} to store");
    assert!(size <= budget as u64 && stored > 5 * size);

    console(&node).run(HALTING_DD);
    let refusal = must_fail(&mut node.imgbuild("deploy --yes"), 9);
    assert_says(&refusal, &["/usr/sbin", "--discard-data-in-ram"]);
    let mut deploy = node.imgbuild("deploy --yes --discard-data-in-ram");
    let deploying = std::thread::spawn(move || must_fail(&mut deploy, 9));
    node.cluster.await_console(NODE, 0, "halted in dd", 600);
    node.switch_off();
    node.boot(SYSTEMD);
    deploying.join().unwrap();
    node.assert_data_kept();
    console(&node).run("test -s /boot/store/*.part && test ! -e /usr/bin/strace");

    let received = |node: &SecuredNode| -> usize {
        let bytes = console(node).run("cat /var/received");
        bytes.trim().parse().unwrap()
    };
    // The counter is lost in the reboot.
    console(&node).run(
        "systemd-run -r -p 'ExecStop=/bin/sh -c \"cat /sys/class/net/e*/statistics/rx_bytes >/var/received\"' true",
    );
    let deployed = done(&mut node.imgbuild("deploy --yes"));
    let received = received(&node);
    eprintln!("received {received} of {budget} bytes: {deployed}");
    // The kernel was complete before the power cut.
    assert!(deployed["size"].as_u64().unwrap() < size);
    // This includes packet headers and the health checks of `imgbuild run`.
    assert!(received <= budget + OVERHEAD);
    console(&node).run("strace -V");
    node.assert_data_kept();
}
