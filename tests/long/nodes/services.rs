//! Checks that templates, secrets, persistent directories, Go programs and container images reach a
//! running node.

use crate::support::fixtures::inputs::{assert_says, own_recipe};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{imgbuild, must, scratch};

#[test]
fn services_start_from_the_recipe_alone() {
    let _slot = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = own_recipe(dir.path(), "services");
    let recipe = recipe.to_str().unwrap();
    let mut cluster = Cluster::start(recipe, out.path(), &["--memory", "512"]);
    cluster.wait_clean(&["alone"], 1200);
    let mut console = Console::connect(&cluster.console_socket("alone"), 300);

    let password = must(imgbuild().args(["secret", "show", recipe, "app"]));
    let config = console.run("cat /etc/app/app.conf");
    assert_eq!(
        config,
        format!("listen=10.45.0.10:8080\npassword={}", password.trim())
    );
    assert_eq!(console.run("stat -c %a /etc/app/app.conf"), "600");

    let kept = console.run("echo kept >/etc/app/state; cat /var/persist/etc/app/state");
    assert_eq!(kept, "kept");

    assert_eq!(console.run("greeter 2>&1"), "Hello from Go.");
    let log = console.run("journalctl --no-pager --output cat --unit greeter.service");
    assert_says(&log, &["Hello from Go."]);

    // An image is imported only if the engine lacks it.
    let import = "/usr/lib/imgbuild/import-images podman";
    assert_eq!(console.run_within(import, 300), "");
    let moved = format!("podman untag localhost/greeter:1 && {import}");
    assert_says(&console.run_within(&moved, 300), &["localhost/greeter:1"]);
    cluster.quit();
}
