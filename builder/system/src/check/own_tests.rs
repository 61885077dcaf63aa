//! Tests for the errors reported when a recipe's files need something that the node lacks.

use super::*;
use imgbuild_base::{Epoch, Meta};

/// Files present on every node in these tests.
const BELOW: [&str; 12] = [
    "usr/bin/true",
    "usr/bin/mount.only",
    "usr/sbin/cron",
    "usr/lib/modules/6.12/kernel/net/bridge/bridge.ko.xz",
    "usr/lib/modules/6.12/kernel/drivers/block/loop.ko.xz",
    "usr/lib/modules/6.12/kernel/fs/xfs/xfs.ko.xz",
    "usr/lib/systemd/system/network-online.target",
    "usr/lib/systemd/system/there.service",
    "usr/share/zoneinfo/Europe/Prague",
    "etc/default/there",
    "etc/init.d/older",
    "srv/there/file",
];

fn tree(files: &[(&str, &str)]) -> Tree {
    let mut tree = Tree::new();
    for (path, text) in files {
        let mode = if path.starts_with("usr/bin") {
            0o755
        } else {
            0o644
        };
        let path = TreePath::new(path).unwrap();
        for dir in path.ancestors() {
            if tree.get(&dir).is_none() {
                tree.put_dir(dir, Meta::root(0o755, Epoch::ZERO));
            }
        }
        tree.put_file(path, Meta::root(mode, Epoch::ZERO), (*text).to_owned());
    }
    tree
}

fn mistakes(files: &[(&str, &str)]) -> Vec<String> {
    let mut below: Vec<(&str, &str)> = BELOW.iter().map(|path| (*path, "[Service]\n")).collect();
    below.push(("etc/passwd", "root:x:0:0::/:/bin/sh\n"));
    below.push(("etc/group", "root:x:0:\n"));
    below.push((
        "usr/lib/tmpfiles.d/a.conf",
        "d /var/lib/made 0755 root root\n",
    ));
    let layer = tree(files);
    let found = NodeFiles::new(&tree(&below), &[], &layer).find_errors();
    found
        .into_iter()
        .map(|one| format!("{}; {}", one.problem, one.instead))
        .collect()
}

/// Returns the single error reported for a unit, or an empty string if there is none.
fn of_unit(name: &str, text: &str) -> String {
    let path = format!("etc/systemd/system/{name}");
    let found = mistakes(&[(&path, text)]);
    assert!(found.len() < 2, "{found:?}");
    found.into_iter().next().unwrap_or_default()
}

#[test]
fn reports_missing_unit_dependencies() {
    for (name, text, expected) in [
        (
            "a.timer",
            "[Timer]\nOnCalendar=daily\nUnit=there.service\n",
            "",
        ),
        (
            "there.timer",
            "[Timer]\nOnCalendar=daily Europe/Prague\n",
            "",
        ),
        (
            "a.timer",
            "[Timer]\nOnCalendar=daily\n",
            "a.timer starts a.service, which the node does not have; add a [[unit]] with `name = \
             \"a.service\"`, or select a different unit with Unit=",
        ),
        (
            "there.timer",
            "[Timer]\nOnCalendar=daily Europe/Paris\n",
            "OnCalendar=daily Europe/Paris: the node has no time zone Europe/Paris, so there.timer would \
             not start; specify the time in UTC, or add \"tzdata\" to `image.packages`",
        ),
        (
            "a.socket",
            "[Socket]\nListenStream=1\nAccept=yes\n",
            "a.socket starts a@.service",
        ),
        (
            "a.path",
            "[Path]\nPathExists=/x\n",
            "a.path starts a.service",
        ),
        (
            "a.target",
            "[Unit]\nRequires=older.service there.service srv-x.mount\n",
            "",
        ),
        (
            "a.target",
            "[Unit]\nRequires=docker.service\n",
            "a.target has Requires=docker.service",
        ),
        ("a.target", "[Unit]\nWants=docker.service\n", ""),
    ] {
        let found = of_unit(name, text);
        let is_it = found.starts_with(expected) && (!expected.is_empty() || found.is_empty());
        assert!(is_it, "{name} {text}\n{found}");
    }
}

#[test]
fn reports_missing_service_files_and_users() {
    for (line, expected) in [
        ("EnvironmentFile=/etc/default/there", ""),
        ("EnvironmentFile=-/etc/default/gone", ""),
        ("EnvironmentFile=/run/made-later", ""),
        (
            "EnvironmentFile=/etc/default/gone",
            "a.service reads /etc/default/gone, which the node does not have: it would not start; add it as \
             a [[file]], or use EnvironmentFile=-/etc/default/gone if it is optional",
        ),
        ("WorkingDirectory=/srv/there", ""),
        ("WorkingDirectory=/var/lib/made", ""),
        ("WorkingDirectory=/var/lib/own\nStateDirectory=own", ""),
        ("WorkingDirectory=-/srv/gone", ""),
        (
            "WorkingDirectory=/var/lib/own",
            "a.service runs in /var/lib/own, which the node does not have: it would not start; add \
             StateDirectory=own, which creates it",
        ),
        ("WorkingDirectory=/srv/gone", "a.service runs in /srv/gone"),
        ("ExecStartPre=-/usr/bin/gone", ""),
        ("ExecStartPre=true", ""),
        (
            "ExecStartPre=/usr/bin/gone -x",
            "a.service runs /usr/bin/gone, which the node does not have",
        ),
        (
            "ExecStartPre=gone",
            "a.service runs gone, which the node does not have",
        ),
        (
            "ExecStartPre=/srv/there/file",
            "a.service runs /srv/there/file, which is not executable",
        ),
        (
            "User=gone",
            "/etc/systemd/system/a.service refers to the user gone, which is missing",
        ),
        ("User=gone\nDynamicUser=yes", ""),
    ] {
        let found = of_unit(
            "a.service",
            &format!("[Service]\nExecStart=/usr/bin/true\n{line}\n"),
        );
        let is_it = found.starts_with(expected) && (!expected.is_empty() || found.is_empty());
        assert!(is_it, "{line}\n{found}");
    }
}

#[test]
fn reports_unread_files_and_missing_kernel_modules() {
    for (path, text, expected) in [
        ("etc/cron.d/a", "", ""),
        (
            "etc/logrotate.d/a",
            "",
            "nothing on the node reads /etc/logrotate.d/a; add \"logrotate\"",
        ),
        (
            "etc/sudoers.d/a",
            "",
            "nothing on the node reads /etc/sudoers.d/a; add \"sudo\"",
        ),
        (
            "etc/rc.local",
            "",
            "nothing on the node reads /etc/rc.local; add a [[unit]]",
        ),
        (
            "etc/netplan/a.yaml",
            "",
            "nothing on the node reads /etc/netplan/a.yaml; configure networks",
        ),
        ("etc/modules-load.d/a.conf", "# own\nbridge\n", ""),
        (
            "etc/modules-load.d/a.conf",
            "br-netfilter\n",
            "/etc/modules-load.d/a.conf needs the kernel module br_netfilter, which the image does not \
             have; add \"br_netfilter\" to `kernel.modules`",
        ),
        (
            "etc/fstab",
            "LABEL=a /srv/a xfs nofail 0 0\ntmpfs /a tmpfs\n",
            "",
        ),
        (
            "etc/fstab",
            "LABEL=a /srv/a btrfs nofail 0 0\n",
            "a file system of type btrfs needs the kernel module btrfs",
        ),
        (
            "etc/systemd/system/srv-a.mount",
            "[Mount]\nWhere=/srv/a\nWhat=a\nType=udf\n",
            "a file system of type udf needs",
        ),
        (
            "etc/systemd/network/a.netdev",
            "[NetDev]\nName=br0\nKind=bridge\n",
            "",
        ),
        (
            "etc/systemd/network/a.netdev",
            "[NetDev]\nName=wg0\nKind=wireguard\n",
            "a network device of kind wireguard needs",
        ),
    ] {
        let found = mistakes(&[(path, text)]);
        match expected {
            "" => assert!(found.is_empty(), "{path}: {found:?}"),
            expected => assert!(
                found.len() == 1 && found[0].starts_with(expected),
                "{path}: {found:?}"
            ),
        }
    }
    // NFS also needs its mount helper.
    let found = mistakes(&[("etc/fstab", "a:/ /srv/a nfs nofail 0 0\n")]);
    assert_eq!(found.len(), 2, "{found:?}");
}

#[test]
fn warns_of_a_firewall_that_no_unit_loads() {
    const RULES: (&str, &str) = ("etc/nftables.conf", "flush ruleset");
    let warn = |files: &[(&str, &str)]| NodeFiles::new(&Tree::new(), &[], &tree(files)).warnings();
    let [warning] = &warn(&[RULES])[..] else {
        panic!("not one warning");
    };
    assert!(warning.contains("\"nftables.service\""), "{warning}");
    for unit in [
        (
            "etc/systemd/system/sysinit.target.wants/nftables.service",
            "",
        ),
        (
            "etc/systemd/system/a.service",
            "ExecStart=nft -f /etc/nftables.conf",
        ),
    ] {
        assert_eq!(warn(&[RULES, unit]), [""; 0]);
    }
}
