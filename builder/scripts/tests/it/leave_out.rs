//! Installs packages with scripts that call commands which cannot be interpreted.

use imgbuild_base::{AccountIds, Arch, Epoch};
use imgbuild_debian::deb::unpack;
use imgbuild_scripts::install::{InstallRequest, Installed, install};
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

const CONTROL: &str = "Package: app\nVersion: 1\nArchitecture: all\n\
    Maintainer: Test <test@example.org>\nDescription: test\n";
const UNIT: &str = "[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n";

/// Installs `app`, with a postinst that runs `lines` and then creates /end.
fn install_app(lines: &str, extended: &[&str]) -> Installed {
    let dir = tempfile::tempdir().unwrap();
    let postinst = format!("#!/bin/sh\nset -e\n{lines}\ntouch /end\n");
    for (path, text) in [
        ("DEBIAN/control", CONTROL),
        ("DEBIAN/postinst", &postinst),
        ("etc/app/config", ""),
        ("usr/bin/dbus-uuidgen", ""),
        ("usr/bin/dice", "#!/bin/bash\necho $RANDOM\n"),
        ("usr/bin/ssh-keygen", ""),
        ("usr/bin/uuidgen", ""),
        ("usr/bin/tool", "#!/usr/bin/perl\n"),
        ("usr/bin/helper", "#!/bin/sh\ntouch /half\ntool inner\n"),
        (
            "usr/bin/installer",
            "#!/bin/sh\ntool inner\ntouch /half\n# useradd\n",
        ),
        ("usr/lib/systemd/system/app.service", UNIT),
    ] {
        let path = dir.path().join("app").join(path);
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(&path, text).unwrap();
        fs_err::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let mut build = Command::new("dpkg-deb");
    build.args(["--root-owner-group", "-Znone", "--build", "app"]);
    let built = build.current_dir(dir.path()).output().unwrap();
    assert!(built.status.success(), "{built:?}");
    let deb = fs_err::read(dir.path().join("app.deb")).unwrap();
    install(&InstallRequest {
        packages: &[unpack(&deb, &|_| true).unwrap()],
        arch: Arch::Amd64,
        now: Epoch::from_u32(1_700_000_000),
        answers: &BTreeMap::new(),
        skip: &BTreeSet::new(),
        on_node: &BTreeSet::new(),
        third_party: &BTreeSet::new(),
        extended: &extended.iter().map(|&name| name.to_owned()).collect(),
        accounts: "",
        ids: &AccountIds::default(),
    })
    .unwrap()
}

fn left_out(installed: &Installed) -> Vec<&str> {
    let commands = installed.problems.iter().flat_map(|it| &it.left_out);
    commands.map(String::as_str).collect()
}

#[test]
fn script_goes_on_without_a_command_with_an_unused_result() {
    for (lines, commands) in [
        ("tool 'a b'", &["tool 'a b'"][..]),
        ("tool >/dev/null 2>&1 || true", &["tool || true"]),
        ("tool >&2 || { echo failed; exit 1; }", &["tool"]),
        ("if ! tool; then echo failed; fi", &["tool || true"]),
        ("status=0; (tool) || status=$?; [ $status = 0 ]", &["tool"]),
        ("for n in 1 2 1; do tool $n; done", &["tool 1", "tool 2"]),
        (
            "perl -e 1; sort --unknown",
            &["perl -e 1", "sort --unknown"],
        ),
        (
            "chmod 600 /old || true; tool /new; chmod 600 /etc/app/config; chown 1 /new",
            &["tool /new", "chown 1 /new"],
        ),
        ("sh -c 'tool; tool'", &["sh -c 'tool; tool'"]),
        (
            "cd /etc; umask 077; printf 'a b' | KEY=1 tool",
            &["cd /etc && umask 077 && printf %s 'a b' | KEY=1 tool"],
        ),
    ] {
        let installed = install_app(lines, &["app"]);
        assert_eq!(left_out(&installed), commands, "{lines}");
        assert_eq!(installed.problems.len(), 1, "{lines}");
        assert!(installed.tree.at("end").is_some(), "{lines}");
    }
}

#[test]
fn script_stops_at_a_command_with_a_used_result() {
    for lines in [
        "value=$(tool)",
        "value=$(tool 2>&1 >/dev/null)",
        "tool | cat",
        "tool >/etc/app/config",
        "if tool; then touch /wrong; fi",
        "tool || touch /wrong",
        "tool && exit 1",
        "tool || exit 0",
        "set +e; tool; echo $? >/wrong",
        "while tool; do touch /wrong; break; done",
    ] {
        let installed = install_app(lines, &["app"]);
        assert_eq!(left_out(&installed), [""; 0], "{lines}");
        let [problem] = &installed.problems[..] else {
            panic!("{lines}: {:?}", installed.problems);
        };
        assert!(problem.to_string().contains("`tool`"), "{problem}");
        for path in ["wrong", "end"] {
            assert!(installed.tree.at(path).is_none(), "{lines}");
        }
    }
}

#[test]
fn later_stop_is_a_separate_problem() {
    let installed = install_app("tool one; touch /half; tool two || touch /wrong", &["app"]);
    assert_eq!(left_out(&installed), ["tool one"]);
    assert!(installed.problems[1].to_string().contains("`tool two`"));
    assert!(installed.tree.at("half").is_some() && installed.tree.at("end").is_none());
}

#[test]
fn helper_is_left_out_whole_unless_it_installs() {
    let installed = install_app("helper", &["app"]);
    assert_eq!(left_out(&installed), ["helper"]);
    assert!(installed.tree.at("half").is_none());
    for lines in ["installer", "sh -u /usr/bin/installer"] {
        let installed = install_app(lines, &["app"]);
        assert_eq!(left_out(&installed), ["tool inner || true"]);
        assert!(installed.tree.at("half").is_some());
    }
}

#[test]
fn random_value_stops_a_script_or_warns_under_an_older_lock() {
    for source in [
        "uuidgen",
        "dbus-uuidgen",
        "dice",
        "bash -c 'echo $RANDOM | md5sum'",
        "bash -c 'echo $((SRANDOM % 60))'",
        "cat /proc/sys/kernel/random/uuid",
        "tr -d - </proc/sys/kernel/random/uuid",
        "date +%s | sha256sum",
        "mktemp -u XXXXXXXX",
    ] {
        let lines = format!("echo key=$({source}) >/secret");
        for extended in [&["app"][..], &[]] {
            let installed = install_app(&lines, extended);
            let [problem] = &installed.problems[..] else {
                panic!("{source}: {:?}", installed.problems);
            };
            assert!(problem.to_string().contains("random values"), "{problem}");
            assert_eq!(
                installed.tree.at("secret").is_some(),
                extended.is_empty(),
                "{source}"
            );
        }
    }
}

#[test]
fn key_generator_is_reported_as_left_out() {
    let lines = "uuidgen >/id; ssh-keygen -f /key; ssh-keygen -f /etc/ssh/ssh_host_rsa_key
        dbus-uuidgen --ensure; mktemp -u; date; md5sum /id";
    let installed = install_app(lines, &["app"]);
    assert_eq!(left_out(&installed), ["uuidgen", "ssh-keygen -f /key"]);
    assert!(installed.tree.at("end").is_some());
}

#[test]
fn only_scripts_that_would_stop_leave_out_commands() {
    for lines in [
        "find /etc -execdir true {} +",
        "echo 1 | grep -P 1",
        "chown --from=1 2 /etc",
        "xargs -a /etc/app/config",
        "cp -b /etc/app/config /copy",
        "install --backup /etc/app/config /copy",
        "find /etc -xtype l",
        "sed --follow-symlinks -i s/a/b/ /etc/app/config",
        "hostname --nis || true",
    ] {
        let installed = install_app(lines, &["app"]);
        assert!(installed.tree.at("end").is_some(), "{lines}");
        assert!(installed.extended.is_empty(), "{lines}");
    }
    assert!(install_app("tool", &[]).tree.at("end").is_none());
    let extended = install_app("tool", &["app", "absent"]);
    assert!(extended.tree.at("end").is_some());
    assert_eq!(Vec::from_iter(&extended.extended), ["app"]);
}

#[test]
fn chown_changes_only_the_given_owner() {
    let lines = "touch /a /b; chown 1 /a; chown --from=1 2 /a /b";
    let tree = install_app(lines, &["app"]).tree;
    assert_eq!(
        ["a", "b"].map(|path| tree.at(path).unwrap().meta.uid),
        [2, 0]
    );
}
