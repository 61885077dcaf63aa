//! Checks that a recipe's OS settings reach the running node: files, units, kernel settings,
//! packages and the serial console login. Also checks that node images share every layer that
//! doesn't differ.

use crate::node_access;
use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{assert_says, own_recipe};
use crate::support::vm::bit_flips;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::local_users::assert_keys_unreadable;
use crate::support::{build, extract_boot, imgbuild, must, must_fail, run, scratch};
use std::path::Path;
use std::time::Duration;

fn change(recipe: &Path, from: &str, to: &str) {
    let text = fs_err::read_to_string(recipe).unwrap();
    assert!(text.contains(from), "{from:?} is not in the recipe");
    fs_err::write(recipe, text.replacen(from, to, 1)).unwrap();
}

#[test]
fn recipe_settings_apply_to_the_running_node() {
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = own_recipe(dir.path(), "system");
    let damage = bit_flips::recipe_lines(&dir.path().join("files"));
    let text = fs_err::read_to_string(&recipe).unwrap();
    let user = node_access::recipe_lines(recipe.parent().unwrap());
    fs_err::write(&recipe, text + &damage + &user).unwrap();
    let recipe = recipe.to_str().unwrap();
    let options = ["--memory", "256", "--forward", node_access::FORWARD];
    let mut cluster = Cluster::start(recipe, out.path(), &options);
    cluster.wait_healthy(&["alone"], 900);
    cluster.wait_clean(&["alone"], 300);

    // Check that etcd has the recipe's users through the journal, which needs no login.
    let await_users = |text: &str| {
        let deadline = Deadline::after_secs(300);
        let mut logs = imgbuild();
        logs.args(["run", recipe, "--out"]).arg(out.path());
        logs.args(["--attach", "logs", "alone", "etcd-users"]);
        loop {
            // A busy node may not answer in time.
            let output = String::from_utf8(run(&mut logs).stdout).unwrap();
            let behind = output.split_once(text);
            if behind.is_some_and(|(_, behind)| behind.contains("Deactivated successfully")) {
                return;
            }
            assert!(!deadline.has_passed(), "{output}");
            std::thread::sleep(Duration::from_secs(2));
        }
    };
    await_users("etcdctl auth enable");
    node_access::assert_reachable(&cluster, recipe, out.path());

    // The serial console requires root's password.
    let mut console = Console::login(
        &cluster.console_socket("alone"),
        "root",
        "correct horse",
        300,
    );

    // The kernel keeps the status page in its virtual console even though this machine has no
    // display.
    let page = "until grep -q 'etcd *healthy' /dev/vcs1; do sleep 1; done; fold -w 80 /dev/vcs1";
    let page = console.run(page);
    let shown = [
        " alone ",
        "cluster system",
        "10.44.0.10",
        "running",
        "Press Enter",
    ];
    assert_says(&page, &shown);

    // Files.
    assert_eq!(console.run("cat /etc/motd"), "Hello from alone.");
    assert_eq!(
        console.run("cat /etc/fstab"),
        "# the recipe's own\ntmpfs /srv/listed tmpfs size=1M 0 0"
    );
    assert_eq!(
        console.run("stat -f -c %T /srv/listed /srv/scratch"),
        "tmpfs\ntmpfs"
    );

    // A service runs under an account defined in the recipe.
    assert_eq!(
        console.run("stat -c '%U %G' /opt/app/settings /var/lib/app/here"),
        "app root\napp app"
    );
    // The network works over the bond's only remaining NIC.
    assert_eq!(
        console.run("cat /sys/class/net/bond0/bonding/mode /sys/class/net/bond0/bonding/slaves"),
        "active-backup 1\neth0"
    );
    // An IPv6 address, a route via the gateway, and a bridge without a NIC.
    console.run("grep '^fd440000000000000000000000000010 .* bond0$' /proc/net/if_inet6");
    console.run("grep -P '^bond0\\t0000630A\\t01002C0A\\t' /proc/net/route");
    console.run("test -d /sys/class/net/br0/bridge");

    // A login user defined in the recipe.
    assert_eq!(
        console.run("id -Gn anna; stat -c '%a %U %G' /var/home/anna; /usr/sbin/sshd -t"),
        "anna systemd-journal\n700 anna anna"
    );
    let secret = "stat -c '%a %U %G' /opt/home/secret; cat /opt/home/secret";
    assert_eq!(console.run(secret), "640 etcd shadow\nfor etcd only");
    assert_eq!(
        console.run("stat -c %a /usr/local/bin/hello /root"),
        "755\n700"
    );

    // Units: the timer started the service, using the node's drop-in.
    assert_eq!(
        console.run("cat /run/hello-node /run/hello-wanted"),
        "hello node\nhello wanted"
    );
    console.run("test ! -e /run/hello-cluster");
    let state = |unit: &str| format!("systemctl is-enabled {unit} || true");
    assert_eq!(console.run(&state("own.timer")), "enabled");
    assert_eq!(
        console.run(&state("systemd-boot-check-no-failures.service")),
        "enabled"
    );
    assert_eq!(console.run(&state("systemd-timesyncd.service")), "masked");
    let memory = console.run("systemctl show --no-pager -P MemoryHigh etcd.service");
    assert_eq!(memory, (150 << 20).to_string());

    // The larger shares of the processor end with the boot, and ssh is not ordered after it.
    for (unit, shares) in [
        ("etcd", ["500", "100"]),
        ("ssh", ["500", "100"]),
        ("imgbuild-report", ["100", "10"]),
    ] {
        let at_boot = format!("systemctl show --no-pager -P StartupCPUWeight {unit}");
        let now = format!("cat /sys/fs/cgroup/system.slice/{unit}.service/cpu.weight");
        assert_eq!([at_boot, now].map(|it| console.run(&it)), shares, "{unit}");
    }
    let earlier = "systemctl list-dependencies --no-pager --after --all --plain ssh.service";
    let earlier = console.run(&format!(
        "{earlier} | grep -oE '(etcd|systemd-networkd)[.]service' | sort -u"
    ));
    assert_eq!(earlier, "systemd-networkd.service");

    // Kernel command line, sysctls and modules.
    let line = console.run("cat /proc/cmdline");
    let line = line.trim_end_matches(" norandmaps");
    assert!(line.ends_with(" printk.time=1 imgbuild.wait=55"), "{line}");
    assert_eq!(console.run("cat /proc/sys/vm/swappiness"), "11");
    assert_eq!(
        console.run("cat /proc/sys/net/ipv4/conf/lo/log_martians"),
        "1"
    );
    console.run("test -d /sys/module/dm_crypt && test ! -d /sys/module/dummy");
    console.run("test -d /sys/module/vmxnet3");
    console.run("! modprobe 8021q && test ! -d /sys/module/8021q");

    // Packages, and the key-only ssh server.
    let less = console.run("less --version | head -n 1");
    assert!(less.starts_with("less "), "{less}");
    assert_eq!(console.run("systemctl is-active ssh.service"), "active");
    assert_eq!(
        console.run("grep -v ^restrict, /root/.ssh/authorized_keys | cut -d' ' -f3"),
        "me"
    );

    // Change etcd's users at run time, as `imgbuild deploy` would.
    let users = "/usr/local/lib/imgbuild/etcd-users.txt";
    let other =
        format!("{{ cat {users}; echo role other; }} >{users}.new && mv {users}.new {users}");
    console.run(&other);
    await_users("etcdctl role add -- other");
    assert_eq!(console.run("etcdctl role list"), "app\nother\nroot");

    // The node takes snapshots automatically and prunes the oldest.
    let dir = "/var/lib/etcd-snapshots";
    let save = "systemctl start etcd-snapshot && sleep 1";
    console.run_within(&format!("{save} && {save} && {save}"), 300);
    assert_eq!(console.run(&format!("ls {dir} | wc -l")), "2");
    let newest = format!("etcdutl snapshot status -w json $(ls {dir}/*.db | tail -n 1)");
    assert_says(&console.run(&newest), &["\"hash\":", "\"revision\":"]);
    let timer =
        console.run("systemctl show --no-pager -P NextElapseUSecRealtime etcd-snapshot.timer");
    assert!(timer.contains(" UTC"), "{timer}");

    assert_keys_unreadable(&mut console);

    // The console session has not affected the system's state.
    let failed = console.run("systemctl --failed --no-legend --no-pager");
    assert_eq!(
        console.run("systemctl is-system-running"),
        "running",
        "{failed}"
    );

    // With single bits flipped in a layer, the kernel must report errors rather than return wrong
    // data. Stop the report service first, or it would interleave those errors with the shell's
    // output.
    console.run("systemctl stop imgbuild-report.service");
    let at = bit_flips::ON_NODE;
    let command = format!(
        "base64 -d {at}/damage.b64 >/run/damage.image && \
         {at}/bit_flips.sh /run/damage.image {at}/damage.bits; rm -f /run/damage.image"
    );
    let output = console.run_within(&command, 900);
    assert!(output.ends_with(" wrong 0"), "{output}");
    cluster.quit();
}

#[test]
fn nodes_share_identical_layers() {
    let (dir, out) = (scratch(), scratch());
    let recipe = own_recipe(dir.path(), "platforms");
    build(recipe.to_str().unwrap(), out.path());
    let layers = |node: &str| {
        let to = dir.path().join(node);
        extract_boot(&out.path().join(format!("{node}.img")), &to);
        let mut names: Vec<String> = fs_err::read_dir(to.join("layers"))
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    };
    let (plain, other) = (layers("plain"), layers("other"));
    assert!(plain[0].starts_with("00-base-amd64-") && other[0].starts_with("00-base-amd64-"));
    assert_ne!(plain[0], other[0]);
    assert_eq!(plain[1..3], other[1..3], "modules and etcd are the same");

    let has_less = |node: &str, layer: &str| {
        let file = dir.path().join(node).join("layers").join(layer);
        let listing = crate::support::tool("unsquashfs", &["-l", file.to_str().unwrap()]);
        listing.contains("squashfs-root/usr/bin/less\n")
    };
    assert!(!has_less("plain", &plain[0]) && has_less("other", &other[0]));
    let tells = |node: &str| {
        let boot = dir.path().join(node).join("loader/entries/0.conf");
        let bytes = fs_err::read(boot).unwrap();
        bytes.windows(15).any(|window| window == b"mitigations=off")
    };
    assert!(!tells("plain") && tells("other"));

    // Building a single node yields the same image.
    let again = dir.path().join("again");
    must(
        imgbuild()
            .args(["build", "--quiet", "--node", "other", "--out"])
            .arg(&again)
            .arg(&recipe),
    );
    let bytes = |dir: &Path| fs_err::read(dir.join("other.img")).unwrap();
    assert!(bytes(&again) == bytes(out.path()), "the image differs");
}

/// Asserts that the build fails with the given messages and leaves no image behind.
#[track_caller]
fn refused(dir: &Path, recipe: &Path, says: &[&str]) {
    let out = dir.join("refused");
    let mut command = imgbuild();
    command.arg("build").arg(recipe).arg("--out").arg(&out);
    assert_says(&must_fail(&mut command, 3), says);
    assert!(!out.join("alone.img").exists());
}

#[test]
fn build_rejects_settings_that_conflict_with_the_base() {
    let dir = scratch();
    let recipe = own_recipe(dir.path(), "system");
    let good = fs_err::read_to_string(&recipe).unwrap();
    let cases: [(&str, &str, &[&str]); 11] = [
        (
            "replace = true",
            "",
            &["/etc/fstab already exists", "replace = true"],
        ),
        (
            "user = \"etcd\"",
            "user = \"nobody-here\"",
            &["no such user nobody-here", "root"],
        ),
        (
            "source = \"files/hello\"",
            "source = \"files/gone\"",
            &["`node.file.source`", "source = \"files/gone\""],
        ),
        (
            "name = \"systemd-boot-check-no-failures.service\"",
            "name = \"cups.service\"",
            &["no such unit cups.service"],
        ),
        (
            "RemainAfterExit=yes",
            "User=nobody-here",
            &[
                "refers to the user nobody-here, which is missing",
                "a [[user]] with this name",
            ],
        ),
        (
            "MemoryHigh=150M",
            "Restart=allways",
            &["line 2: Restart=allways", "did you mean Restart=always?"],
        ),
        (
            "WorkingDirectory=/var/lib/app",
            "EnvironmentFile=/etc/default/app",
            &[
                "app.service reads /etc/default/app, which the node does not have",
                "EnvironmentFile=-/etc/default/app",
                "system.toml:",
            ],
        ),
        (
            "OnBootSec=1s",
            "OnBootSec=1s\nUnit=gone.service",
            &["own.timer starts gone.service, which the node does not have"],
        ),
        (
            "content = \"vmxnet3\\n\"",
            "content = \"no-such\\n\"",
            &["needs the kernel module no_such", "`kernel.modules`"],
        ),
        (
            "source = \"files/own.service\"",
            "source = \"files/hello\"",
            &["own.service of the file files/hello", "outside any section"],
        ),
        (
            "blacklist = [\"8021q\"]",
            "blacklist = [\"squashfs\"]",
            &["alone needs squashfs to reach its disk"],
        ),
    ];
    for (from, to, says) in cases {
        fs_err::write(&recipe, &good).unwrap();
        change(&recipe, from, to);
        refused(dir.path(), &recipe, says);
    }
    // Changing a file referenced by the recipe changes the image.
    fs_err::write(&recipe, &good).unwrap();
    let layer = || {
        let out = dir.path().join("out");
        must(
            imgbuild()
                .args(["build", "--quiet", "--out"])
                .arg(&out)
                .arg(&recipe),
        );
        fs_err::read_to_string(out.join("SHA256SUMS")).unwrap()
    };
    let before = layer();
    assert_eq!(layer(), before);
    fs_err::write(dir.path().join("files/hello"), "#!/bin/sh\necho other\n").unwrap();
    assert_ne!(layer(), before);
}

#[test]
fn reports_a_missing_kernel_module() {
    let dir = scratch();
    let recipe = own_recipe(dir.path(), "system");
    change(
        &recipe,
        "modules = [\"dm-crypt\"]",
        "modules = [\"no_such_module\"]",
    );
    refused(
        dir.path(),
        &recipe,
        &[
            "has no module no_such_module",
            "`kernel.modules` can list only",
        ],
    );
}
