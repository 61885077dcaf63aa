//! Tests with the kinds of scripts that packages from outside Debian have.

use super::{BaseSystem, PackageChoices};
use crate::testing;
use bytes::Bytes;
use std::collections::BTreeSet;

const UNIT: &str = "[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n";

/// Installs a package that has the unit `/opt/agent/unit`, and runs `script` as its postinst.
fn install(script: &str) -> BaseSystem {
    let postinst = Bytes::from(format!("#!/bin/bash\n{script}\n"));
    let mut packages = testing::packages();
    packages.push(testing::deb(
        "agent",
        &[
            ("opt/agent/unit", UNIT.into()),
            ("DEBIAN/postinst", postinst),
        ],
    ));
    let agent = BTreeSet::from(["agent".to_owned()]);
    let choices = PackageChoices {
        named: agent.clone(),
        third_party: agent,
        ..PackageChoices::default()
    };
    testing::base_of(&packages, &choices, &[]).unwrap()
}

#[test]
fn scripts_find_a_running_systemd() {
    let probes = [
        "test -d /run/systemd/system",
        "pidof systemd",
        "pgrep -x systemd",
        "[ \"$(ps -p 1 -o comm=)\" = systemd ]",
        "[ \"$(ps --no-headers -o comm 1)\" = systemd ]",
        "ps -p1 | grep -q systemd",
        "ps ax | grep -q systemd",
        "[ \"$(cat /proc/1/comm)\" = systemd ]",
        "readlink /proc/1/exe | grep -q systemd",
        "[ \"$(systemctl is-system-running)\" = running ]",
        "systemctl | grep -q -- '-\\.mount'",
        "[ \"$(systemctl --version | head -1 | cut -d' ' -f2)\" -ge 240 ]",
        "systemctl list-unit-files | grep -q systemd-networkd",
        "! test -e /usr/sbin/policy-rc.d",
        "! pidof agent",
        "! ps -p 77",
        "! systemctl is-active --quiet agent",
    ];
    let lines = probes.map(|probe| format!("{probe} || cat >>/etc/failed <<'END'\n{probe}\nEND"));
    let base = install(&format!(": >/etc/failed\n{}", lines.join("\n")));
    assert_eq!(base.problems, []);
    assert_eq!(base.tree.file("etc/failed").unwrap(), "");
    for path in ["proc/1", "usr/bin/ps", "usr/sbin/policy-rc.d"] {
        assert!(base.tree.at(path).is_none(), "{path}");
    }
}

#[test]
fn services_that_a_script_enables_or_starts_run_at_boot() {
    let base = install(
        "set -e\nmkdir -p /etc/systemd/system\n\
         cp /opt/agent/unit /usr/lib/systemd/system/copied.service\nsystemctl enable copied\n\
         for name in started restarted stopped idle; do\n\
             cp /opt/agent/unit /etc/systemd/system/$name.service\n\
         done\n\
         head -n 2 /opt/agent/unit >/etc/systemd/system/static.service\n\
         cp /opt/agent/unit /opt/agent/linked.service\nsystemctl enable /opt/agent/linked.service\n\
         systemctl start started stopped static\nsystemctl is-active started\n\
         service restarted restart\nsystemctl stop stopped\ndeb-systemd-invoke start idle.service",
    );
    assert_eq!(base.problems, []);
    let expected = ["copied", "linked", "restarted", "started", "static"];
    let expected = expected.map(|name| format!("{name}.service"));
    assert_eq!(base.services, expected.into());
}

#[test]
fn problem_names_the_units_that_stay_disabled() {
    let base = install(
        "cp /opt/agent/unit /usr/lib/systemd/system/agent.service\nperl -e 1\n\
         systemctl enable --now agent",
    );
    assert_eq!(
        base.problems[0].disabled,
        ["agent.service".to_owned()].into()
    );
}
