//! Kernel upgrades on nodes that don't use systemd-boot, where GRUB or the Raspberry Pi firmware
//! selects the kernel.

use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy, replace_in};
use crate::support::program::json_output::message;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{imgbuild, must, must_fail, must_within, repository, scratch};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

/// A single-node recipe with its lock next to it.
struct Deployed<'a> {
    recipe: &'a Path,
    out: &'a Path,
}

impl Deployed<'_> {
    fn command(&self, name: &str) -> Command {
        let mut command = imgbuild();
        command
            .arg(name)
            .arg(self.recipe)
            .arg("--out")
            .arg(self.out);
        command
    }

    fn deploy(&self) -> Command {
        let mut command = self.command("deploy");
        command.arg("--yes");
        command
    }

    /// Returns the node's running kernel.
    fn kernel(&self) -> String {
        let status = message(&must(self.command("status").arg("--json")));
        let kernel = &status["data"]["nodes"][0]["kernel"];
        kernel.as_str().unwrap().to_owned()
    }
}

fn with_kernel_args(text: &str, words: &str) -> String {
    format!("{text}\n[kernel]\nargs = [\"{words}\"]\n")
}

#[test]
fn bios_node_rolls_back_a_generation_that_fails_to_boot() {
    const NODE: &str = "etcd-0";
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = dir.path().join("hybrid.toml");
    for file in ["hybrid.toml", "hybrid.lock"] {
        let from = repository().join("tests/recipes").join(file);
        fs_err::copy(from, dir.path().join(file)).unwrap();
    }
    let text = fs_err::read_to_string(&recipe).unwrap();
    let node = Deployed {
        recipe: &recipe,
        out: out.path(),
    };
    let options = ["--memory", "256", "--firmware", "bios"];
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &options);
    cluster.wait_healthy(&[NODE], 600);
    cluster.put(NODE, "kept", "through everything");
    let words = |cluster: &Cluster| {
        let mut console = Console::connect(&cluster.console_socket(NODE), 120);
        console.run("test ! -d /sys/firmware/efi; cat /proc/cmdline")
    };
    assert_says(&words(&cluster), &[" imgbuild.generation=0"]);

    fs_err::write(&recipe, with_kernel_args(&text, "probe=first")).unwrap();
    must(&mut node.deploy());
    let told = [
        " probe=first imgbuild.generation=1 ",
        " imgbuild.trial=600 imgbuild.tried",
    ];
    assert_says(&words(&cluster), &told);

    // No kernel can boot with this little memory, so the machine has to be power-cycled.
    fs_err::write(&recipe, with_kernel_args(&text, "mem=16M")).unwrap();
    let mut deploying = node.deploy();
    let deploying = deploying
        .args(["--rollback-after", "60"])
        .stderr(Stdio::piped());
    let deploying = deploying.spawn().unwrap();
    cluster.wait("the node restarts", 300, |nodes| !nodes[NODE].is_healthy());
    std::thread::sleep(Duration::from_secs(20));
    cluster.command(&format!("kill {NODE}"));
    cluster.command(&format!("start {NODE}"));
    let ended = deploying.wait_with_output().unwrap();
    let output = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(9), "{output}");
    assert_says(&output, &["etcd-0 rolled back to generation 1"]);
    cluster.wait_healthy(&[NODE], 300);
    assert_says(&words(&cluster), &[" probe=first imgbuild.generation=1"]);
    assert_eq!(
        cluster.get(NODE, "kept").as_deref(),
        Some("through everything")
    );

    // Try an initramfs that cannot find its disk, and a system that hangs before etcd and ssh
    // start.
    let hang = "\n[[unit]]\nname = \"hang.service\"\nenable = true\ncontent = \"\"\"\n\
                [Unit]\nDefaultDependencies=no\nBefore=sysinit.target\n\
                [Service]\nType=oneshot\nExecStart=/usr/bin/sleep infinity\n\
                [Install]\nWantedBy=sysinit.target\n\"\"\"\n";
    for bad in [
        with_kernel_args(&text, "imgbuild.state=/dev/none"),
        format!("{text}{hang}"),
    ] {
        fs_err::write(&recipe, bad).unwrap();
        let went_back = must_fail(node.deploy().args(["--rollback-after", "60"]), 9);
        assert_says(&went_back, &["etcd-0 rolled back to generation 1"]);
        cluster.wait_healthy(&[NODE], 300);
    }

    must(node.deploy().arg("--rollback"));
    assert!(!words(&cluster).contains("probe"));
    cluster.quit();
}

/// Debian has replaced the kernel in the released lock, and a Pi would refuse a new one.
#[test]
fn pi_upgrades_etcd_to_the_next_series_and_keeps_its_kernel() {
    const NODE: &str = "controller-0";
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "pi-2node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = first_nodes(&text, 1).replace("[pki]\n", "[pki]\nleaf_days = 3650\n");
    fs_err::write(&recipe, text).unwrap();
    let released = repository().join("tests/released/v0.2.0/recipes/pi-2node.lock");
    fs_err::copy(released, recipe.with_extension("lock")).unwrap();
    let options = ["--all", "--dry-run"];
    let newer = must(imgbuild().arg("lock").arg(&recipe).args(options));
    assert_says(&newer, &["linux-image-armmp"]);
    let node = Deployed {
        recipe: &recipe,
        out: out.path(),
    };
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &[]);
    cluster.wait_healthy(&[NODE], 900);
    cluster.put(NODE, "kept", "by 3.7");
    let kernel = node.kernel();

    let mut upgrade = node.command("upgrade");
    upgrade.current_dir(&dir).args(["3.7.2", "--yes"]);
    // This one command pins Go, compiles etcd and reboots an emulated Pi.
    must_within(&mut upgrade, Duration::from_hours(1));
    let version = cluster.read_page(NODE, "/version");
    assert_says(&version, &[r#""etcdserver":"3.7.2""#]);
    assert_eq!(node.kernel(), kernel);
    assert_eq!(cluster.get(NODE, "kept").as_deref(), Some("by 3.7"));
    cluster.quit();
}

#[test]
fn secure_boot_accepts_a_different_debian_kernel() {
    const NODE: &str = "etcd-0";
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "vm-1node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = format!("{text}\n[access]\ndeploy = true\n");
    let node = Deployed {
        recipe: &recipe,
        out: out.path(),
    };
    let options = [
        "--memory",
        "384",
        "--disk-size",
        "2G",
        "--firmware",
        "secure-boot",
    ];
    let with = |kernel: &str| {
        // Reserve space for a larger kernel.
        let image =
            format!("[image]\nkernel = \"{kernel}\"\nboot_reserve = \"256M\"\nsize = \"1G\"\n");
        fs_err::write(&recipe, text.replacen("[image]\n", &image, 1)).unwrap();
        must(imgbuild().arg("lock").arg(&recipe));
    };
    with("cloud");
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &options);
    cluster.wait_healthy(&[NODE], 900);
    cluster.put(NODE, "kept", "through everything");
    assert!(node.kernel().contains("cloud"));
    with("generic");
    must(&mut node.deploy());
    assert!(!node.kernel().contains("cloud"));
    must(node.deploy().arg("--rollback"));
    assert!(node.kernel().contains("cloud"));
    let kept = cluster.get(NODE, "kept");
    assert_eq!(kept.as_deref(), Some("through everything"));
    cluster.quit();
}

#[test]
fn raspberry_pi_upgrades_to_a_backports_kernel_and_rolls_back() {
    const NODE: &str = "pi-0";
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = dir.path().join("pi.toml");
    // Use the first node of a published recipe, always under the same cluster name.
    let take = |name: &str, more: &str| {
        let from = repository().join("recipes").join(name);
        let text = fs_err::read_to_string(from.with_extension("toml")).unwrap();
        let named =
            first_nodes(&text, 1).replacen(&format!("name = \"{name}\""), "name = \"pi\"", 1);
        fs_err::write(&recipe, format!("{named}{more}")).unwrap();
        fs_err::copy(from.with_extension("lock"), recipe.with_extension("lock")).unwrap();
    };
    take("pi-3node", "");
    let node = Deployed {
        recipe: &recipe,
        out: out.path(),
    };
    let options = ["--disk-size", "2G"];
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &options);
    cluster.wait_healthy(&[NODE], 900);
    cluster.put(NODE, "kept", "through everything");
    let first = node.kernel();

    // Deploy a kernel that reaches its initramfs, with an etcd that never starts.
    let broken = "\n[[unit]]\nname = \"etcd.service\"\ndrop_in = \"broken\"\n\
                  content = \"[Service]\\nExecStartPre=/bin/false\\n\"\n";
    take("pi5-3node", broken);
    let refused = must_fail(&mut node.deploy(), 9);
    assert_says(&refused, &["new kernel", "--allow-kernel-change"]);
    let mut deploy = node.deploy();
    let went_back = must_fail(
        deploy.args(["--allow-kernel-change", "--rollback-after", "120"]),
        9,
    );
    assert_says(&went_back, &["pi-0 rolled back to generation 0"]);
    cluster.wait_healthy(&[NODE], 600);
    assert_eq!(node.kernel(), first);

    take("pi5-3node", "");
    must(node.deploy().arg("--allow-kernel-change"));
    let second = node.kernel();
    assert_ne!(second, first);
    must(node.deploy().arg("--rollback"));
    assert_eq!(node.kernel(), first);
    assert_eq!(
        cluster.get(NODE, "kept").as_deref(),
        Some("through everything")
    );
    cluster.quit();
}

/// Debian's other kernels stand in for two security updates, which replace the same files.
#[test]
fn new_card_takes_a_package_and_then_two_kernels() {
    const NODE: &str = "pi-0";
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "pi-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = first_nodes(&text, 1).replacen("[image]\n", "[image]\nzstd_level = 1\n", 1);
    fs_err::write(&recipe, text).unwrap();
    let edit = |old: &str, new: &str| {
        replace_in(&recipe, old, new);
        must(imgbuild().arg("lock").arg(&recipe));
    };
    edit("\"build\"\nversion = \"3.6\"", "\"debian\"");
    let node = Deployed {
        recipe: &recipe,
        out: out.path(),
    };
    let options = ["--disk-size", "8G"];
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &options);
    cluster.wait_healthy(&[NODE], 900);
    // On a busy host, sshd starts long after etcd.
    cluster.wait("the end of the boot", 900, |nodes| {
        let states = ["state=running", "state=degraded"];
        states.iter().any(|it| nodes[NODE].report.contains(it))
    });
    cluster.put(NODE, "kept", "through everything");

    edit("[image]\n", "[image]\npackages = ['htop']\n");
    must(&mut node.deploy());
    let mut kernels = vec![node.kernel()];
    let backport =
        "[[package]]\nname = 'linux-image-rt-arm64'\nsuite = 'trixie-backports'\n[etcd]\n";
    for (old, new) in [
        ("[image]\n", "[image]\nkernel = 'linux-image-rt-arm64'\n"),
        ("[etcd]\n", backport),
    ] {
        edit(old, new);
        must(node.deploy().arg("--allow-kernel-change"));
        let kernel = node.kernel();
        assert!(!kernels.contains(&kernel), "{kernel}");
        kernels.push(kernel);
    }
    let kept = cluster.get(NODE, "kept");
    assert_eq!(kept.as_deref(), Some("through everything"));
    let status = must(&mut node.command("status"));
    assert!(!status.contains("next kernel"), "{status}");
    must(node.deploy().args(["--rollback", "--dry-run"]));
    cluster.quit();
}
