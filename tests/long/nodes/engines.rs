//! Container images in docker and containerd. The gate boots podman.

use crate::support::fixtures::inputs::{assert_says, own_recipe};
use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;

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
    cluster.quit();
}
