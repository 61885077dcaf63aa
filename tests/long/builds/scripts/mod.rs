//! Maintainer scripts that cannot be interpreted completely: updates, and their servers on a node.

mod debian_files;
mod on_node;
mod site;
mod sweep;

use crate::support::fixtures::inputs::assert_says;
use crate::support::{must, must_fail};
use site::{Site, assert_answers};

#[test]
fn update_that_stops_a_script_leaves_the_lock_unchanged() {
    let site = Site::new("");
    site.publish("1", "true");
    must(&mut site.command("lock"));
    assert!(site.is_enabled() && !site.read("site.lock").contains("extended-scripts"));

    site.publish("2", "perl -e 1");
    let before = site.read("site.lock");
    let error = must_fail(&mut site.command("lock --update=app"), 3);
    assert_says(
        &error,
        &["went on without", "leaves out `perl -e 1`", "\"app=1\""],
    );
    assert_eq!(site.read("site.lock"), before);
    let recipe = site.read("site.toml");
    site.append("script = \"partial\"");
    must(&mut site.command("lock --update=app"));
    assert!(site.is_enabled());

    // Only a command that was not left out before is a new loss.
    fs_err::write(site.path("site.toml"), &recipe).unwrap();
    site.publish("2.1", "perl -e 2");
    must(&mut site.command("lock --update=app"));
    site.publish("2.2", "perl -e 2; perl -v");
    let error = must_fail(&mut site.command("lock --update=app"), 3);
    assert_says(&error, &["leaves out `perl -v`"]);

    let before = site.read("site.lock");
    site.publish("3", "value=$(perl -e 1)");
    let error = must_fail(&mut site.command("lock --all"), 3);
    assert_says(
        &error,
        &["lock was not changed", "\"app=2.1\"", "\"partial\""],
    );
    assert_eq!(site.read("site.lock"), before);

    site.append("script = \"partial\"");
    assert_says(
        &site.warnings("lock --all"),
        &["app.service will not start"],
    );
    assert!(!site.is_enabled());

    // Only the recipe accepts that.
    fs_err::write(site.path("site.toml"), recipe).unwrap();
    let error = must_fail(&mut site.command("lock"), 3);
    assert_says(
        &error,
        &[
            "app.service will not start",
            "`name = \"app\"`",
            "`script = \"node\"`",
        ],
    );
}

#[test]
fn jobs_and_logs_of_packages_bring_cron_and_logrotate() {
    let site = Site::new("");
    let is_locked = |name: &str| {
        site.read("site.lock")
            .contains(&format!("name = \"{name}\"\n"))
    };
    let files = [
        (
            "etc/cron.d/app",
            "* * * * * root echo ran >>/var/log/app.log\n",
        ),
        (
            "etc/logrotate.d/app",
            "/var/log/app.log {\n  size 1\n  rotate 1\n}\n",
        ),
    ];
    site.publish_with("1", "true", &files);
    must(&mut site.command("lock"));
    let lock = site.read("site.lock");
    must(&mut site.command("lock"));
    assert_eq!(site.read("site.lock"), lock);
    let rotate = "systemctl start logrotate.service; cat /var/log/app.log.1";
    assert_answers(
        &site.start(),
        &[
            ("systemctl is-active logrotate.timer", "active"),
            (rotate, "ran"),
        ],
    );

    site.publish_with("2", "true", &files[1..]);
    must(&mut site.command("lock"));
    assert!(is_locked("logrotate") && !is_locked("cron"));
}

#[test]
fn script_leaves_out_commands_only_if_the_lock_lists_it() {
    let site = Site::new("");
    site.publish("1", "perl -e 1");
    must(&mut site.command("lock"));
    let lock = site.read("site.lock");
    let older = lock.replace("extended-scripts = [\"app\"]\n", "");
    assert_ne!(older, lock);
    fs_err::write(site.path("site.lock"), &older).unwrap();
    let warnings = site.warnings("build --format layers");
    assert_says(&warnings, &["perl"]);
    must(&mut site.command("lock"));
    assert_eq!(site.read("site.lock"), lock);
}

/// Version 0.4.0 suggested such units.
const PASTED: &str = r#"
[[unit]]
name = "set-up-nsd.service"
wanted_by = ["multi-user.target"]
content = '''
[Unit]
ConditionPathExists=!/var/lib/set-up-nsd.service.done
Before=nsd.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c "nsd-control-setup"
ExecStartPost=/bin/sh -c "sync && touch /var/lib/set-up-nsd.service.done && sync"
'''
[[directory]]
path = "/etc/nsd"
persist = true
"#;

/// The script of slapd needs a random password, so the recipe brings the configuration.
const SLAPD: &str = r#"
[[package]]
name = "slapd"
script = "partial"
[[unit]]
name = "slapd.service"
enable = true
[[directory]]
path = "/var/lib/ldap"
user = "openldap"
[[file]]
path = "/etc/ldap/slapd.conf"
content = """
include /etc/ldap/schema/core.schema
pidfile /run/slapd/slapd.pid
moduleload back_mdb
database mdb
suffix dc=example
directory /var/lib/ldap
"""
"#;

/// Requests to the servers, each with a part of its answer.
const REQUESTS: [(&str, &str); 6] = [
    ("mariadb -Ne 'select 6 * 7'", "42"),
    ("nsd-control status", "version:"),
    ("bash -c 'head -n 1 </dev/tcp/127.0.0.1/21'", "220 ProFTPD"),
    ("rspamc -h 127.0.0.1:11334 uptime", "Uptime"),
    (
        "ldapsearch -x -H ldap://127.0.0.1 -s base -b '' namingContexts",
        "dc=example",
    ),
    ("systemctl is-active app", "active"),
];

#[test]
fn servers_answer_with_partial_scripts() {
    let site =
        Site::new(r#""mariadb-server", "nsd", "proftpd-core", "rspamd", "slapd", "ldap-utils""#);
    site.publish("1", "perl -e 1");
    let warnings = must_fail(&mut site.command("lock"), 3);
    assert_says(&warnings, &["slapd.service will not start"]);
    assert_eq!(warnings.matches("script stopped").count(), 1, "{warnings}");
    assert!(!warnings.contains("package mariadb"), "{warnings}");
    assert!(!warnings.contains("[[unit]]"), "{warnings}");
    site.append(PASTED);
    site.append(SLAPD);
    must(&mut site.command("lock"));
    assert!(!site.warnings("build --out out").contains("package slapd"));

    let nodes = site.start();
    for _ in 0..2 {
        assert_answers(&nodes, &REQUESTS);
        nodes.power_off("n0");
        nodes.power_on("n0");
    }
}
