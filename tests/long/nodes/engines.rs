//! Container images in docker and containerd. The gate boots podman.

use crate::support::fixtures::inputs::{assert_says, own_recipe};
use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;

/// Starts a container that has the node's programs.
const WITH_PROGRAMS: &str = "docker run -v /usr:/usr -v /lib:/lib -v /lib64:/lib64 --entrypoint";
/// The arguments of a server that answers each connection to port 9000.
const SERVER: &str = "-l 9000 --inetd -a /usr/bin/echo reached";

/// Checks that a container reaches another node, and that this node reaches a published port.
fn containers_pass_the_firewall(cluster: &Cluster) {
    let [mut docker, mut other] =
        ["docker", "containerd"].map(|node| Console::connect(&cluster.console_socket(node), 300));
    let (server, image) = ("/usr/bin/systemd-socket-activate", "localhost/greeter:1");
    let client =
        |to: &str| format!("-c 'until /usr/bin/cat </dev/tcp/{to}; do /usr/bin/sleep 1; done'");

    other.run(&format!("systemd-run {server} {SERVER}"));
    let outgoing = client("10.45.0.11/9000");
    let answer = docker.run(&format!("{WITH_PROGRAMS} /usr/bin/bash {image} {outgoing}"));
    assert_says(&answer, &["reached"]);

    docker.run(&format!(
        "{WITH_PROGRAMS} {server} -d -p 8080:9000 {image} {SERVER}"
    ));
    let answer = other.run(&format!("bash {}", client("10.45.0.10/8080")));
    assert_says(&answer, &["reached"]);
}

#[test]
fn docker_and_containerd_run_the_recipes_image() {
    let _slot = boot_slots::cluster(2);
    let (dir, out) = (scratch(), scratch());
    let recipe = own_recipe(dir.path(), "engines");
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &["--memory", "512"]);
    cluster.wait_clean(&["docker", "containerd"], 1800);
    for (engine, run) in [
        ("docker", "docker run --rm --pull never localhost/greeter:1"),
        (
            "containerd",
            "ctr run --rm localhost/greeter:1 one </dev/null",
        ),
    ] {
        let mut console = Console::connect(&cluster.console_socket(engine), 300);
        let printed = console.run_within(&format!("{run} 2>&1"), 600);
        assert_says(&printed, &["Hello from Go."]);
        let again = format!("/usr/lib/imgbuild/import-images {engine} 2>&1");
        assert_eq!(
            console.run_within(&again, 300),
            "",
            "{engine} imported again"
        );
    }
    containers_pass_the_firewall(&cluster);
    cluster.quit();
}
