//! `script = "node"`, on nodes in containers.

use super::site::{Site, assert_answers};
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{must, must_fail, run};
use std::collections::BTreeSet;

#[track_caller]
fn ask(nodes: &Containers, script: &str) -> String {
    must(&mut nodes.shell("n0", script))
}

fn wait_until_booted(nodes: &Containers) {
    let script = "systemctl is-system-running | grep -E 'running|degraded'";
    eventually("the end of the boot", || {
        output(&mut nodes.shell("n0", script))
    });
}

fn restart(nodes: &Containers) {
    nodes.power_off("n0");
    nodes.power_on("n0");
    wait_until_booted(nodes);
}

/// Sets `script = "node"` for each package that `lock` names, in a warning or an error.
fn follow_warnings(site: &Site) {
    let warnings = String::from_utf8(run(&mut site.command("lock")).stderr).unwrap();
    let advice = warnings.split("[[package]] with `").skip(1);
    for name in BTreeSet::from_iter(advice.filter_map(|rest| rest.split('`').next())) {
        site.append(&format!("[[package]]\n{name}\nscript = \"node\""));
    }
    let warnings = site.warnings("lock");
    assert!(!warnings.contains("[[package]]"), "{warnings}");
}

const SERVERS: &str = r#""ejabberd", "icinga2", "bacula-fd", "slapd", "ldap-utils", "xrdp",
    "phpmyadmin", "mariadb-server", "apache2", "libapache2-mod-php", "curl""#;

/// ucf finds the recipe's file in the place of its own.
const SETTINGS: &str = r#"[image.debconf]
"phpmyadmin/reconfigure-webserver" = "apache2"
"slapd/domain" = "example.org"
[[file]]
path = "/etc/default/bacula-fd"
content = "CONFIG=/etc/bacula/bacula-fd.conf\n"
"#;

/// Logs in as the database user that the package's script has created.
const PHPMYADMIN: &str = r#". /etc/dbconfig-common/phpmyadmin.conf
    rm -f /tmp/jar
    get() { curl -fsSL -b /tmp/jar -c /tmp/jar "$@" http://127.0.0.1/phpmyadmin/index.php; }
    token=$(get | grep -m 1 -oP 'name="token" value="\K\w+' | head -n 1)
    get -d "token=$token&pma_username=$dbc_dbuser&pma_password=$dbc_dbpass" >/tmp/page
    if grep 'Access denied' /tmp/page; then exit 1; fi
    grep -o phpmyadmin@localhost /tmp/page"#;

/// Sends an X.224 connection request.
const XRDP: &str = r#"bash -ec 'exec 3<>/dev/tcp/127.0.0.1/3389
    printf "\3\0\0\13\6\340\0\0\0\0\0" >&3; head -c 6 <&3 | od -An -tx1'"#;

/// Greets the file daemon as its director.
const BACULA: &str = r#"bash -ec 'exec 3<>/dev/tcp/127.0.0.1/9102
    printf "\0\0\0\36Hello Director n0-dir calling\n" >&3; head -c 17 <&3 | tail -c 13'"#;

const REQUESTS: [(&str, &str); 6] = [
    (
        "openssl s_client -connect 127.0.0.1:5222 -starttls xmpp -xmpphost localhost </dev/null",
        "BEGIN CERTIFICATE",
    ),
    (
        "grep \"'checker' started\" /var/log/icinga2/icinga2.log
      rm /var/log/icinga2/icinga2.log",
        "CheckerComponent",
    ),
    (BACULA, "auth cram-md5"),
    (PHPMYADMIN, "phpmyadmin@localhost"),
    (
        "ldapsearch -x -H ldap://127.0.0.1 -b dc=example,dc=org",
        "dn: dc=example,dc=org",
    ),
    (XRDP, "03 00 00 0b 06 d0"),
];

const SECRETS: &str = "cd /etc; cat ejabberd/ejabberd.pem xrdp/rsakeys.ini phpmyadmin/config-db.php
    grep -E 'Password = \"[^\"]{16,}' bacula/bacula-fd.conf | grep -v XXX_
    grep -E \"'.{32}'\" /var/lib/phpmyadmin/blowfish_secret.inc.php";

#[test]
fn servers_answer_after_the_first_boot_and_a_restart() {
    let site = Site::new(SERVERS);
    site.publish("1", "true");
    site.append(SETTINGS);
    follow_warnings(&site);
    let notes = crate::support::run(&mut site.command("lock")).stderr;
    assert_says(
        &String::from_utf8_lossy(&notes),
        &["only new nodes get the answers for slapd"],
    );
    let nodes = site.start();
    let check = || {
        wait_until_booted(&nodes);
        assert_eq!(ask(&nodes, "systemctl --failed --no-legend"), "");
        assert_answers(&nodes, &REQUESTS);
        assert_eq!(ask(&nodes, "wc -l </etc/default/bacula-fd"), "1\n");
        nodes.assert_no_data_in_ram();
        ask(&nodes, SECRETS)
    };
    let secrets = check();
    restart(&nodes);
    assert_eq!(check(), secrets);
}

#[test]
fn packages_that_share_files_or_need_a_user_work() {
    let site = Site::new(r#""apt-cacher-ng", "freeradius", "libxml-libxml-perl""#);
    site.publish("1", "true");
    site.append("[[package]]\nname = \"apt-cacher-ng\"\nscript = \"node\"");
    let error = must_fail(&mut site.command("lock"), 3);
    assert_says(
        &error,
        &["does not pin", "[[user]] with `name = \"apt-cacher-ng\"`"],
    );
    site.append("[[user]]\nname = \"apt-cacher-ng\"");
    follow_warnings(&site);
    let nodes = site.start();
    let check = || {
        wait_until_booted(&nodes);
        assert_eq!(ask(&nodes, "systemctl --failed --no-legend"), "");
        assert_eq!(
            ask(&nodes, "systemctl is-active apt-cacher-ng freeradius"),
            "active\nactive\n"
        );
        assert_says(
            &ask(&nodes, "cat /etc/perl/XML/SAX/ParserDetails.ini"),
            &["PurePerl", "LibXML"],
        );
    };
    check();
    restart(&nodes);
    check();
    assert_eq!(
        ask(
            &nodes,
            "cd /var/lib/imgbuild-setup; ls package-libxml-libxml-perl"
        ),
        "1\n"
    );
}

/// inn2's script replaces /etc/aliases.db, which the node makes again at each boot.
#[test]
fn script_does_not_run_again_after_a_restart() {
    let site = Site::new(r#""inn2", "postfix""#);
    site.publish("1", "true");
    site.append("[[package]]\nname = \"inn2\"\nscript = \"node\"");
    follow_warnings(&site);
    let nodes = site.start();
    let has_run = || {
        wait_until_booted(&nodes);
        ask(&nodes, "journalctl -b -u imgbuild-scripts-inn2").contains("running postinst")
    };
    assert!(has_run());
    restart(&nodes);
    assert!(!has_run());
}

/// Like some of Debian's, it overwrites the key and the data at a first installation.
const PREINST: &str = r#"#!/bin/sh
set -e
key=$(head -c 9 /dev/urandom | base64)
echo "preinst $*" >>/var/lib/calls
[ "$1" = install ] || exit 0
rm -rf /var/lib/app
mkdir -p /var/lib/app /etc/app /etc/keys
echo "$key" | tee /etc/app/key /etc/app/own /etc/keys/key >/var/lib/app/data
"#;

fn publish(site: &Site, version: &str, more: &str) {
    let lines = format!(
        "version=$(perl -e 'print {version}')\necho \"postinst $*\" >>/var/lib/calls\n\
         rm -f /etc/app/only-*\necho $version >/etc/app/only-$version\n{more}"
    );
    site.publish_with(version, &lines, &[("DEBIAN/preinst", PREINST)]);
}

const OWN_FILES: &str = r#"script = "partial"
[[file]]
path = "/etc/app/own"
content = "recipe\n"
[[directory]]
path = "/etc/keys"
persist = true
"#;

#[test]
fn data_and_keys_survive_switching_on_an_update_and_a_rollback() {
    let site = Site::new("");
    site.append(OWN_FILES);
    publish(&site, "1", "");
    must(&mut site.command("lock"));
    let nodes = site.start();
    nodes.wait_healthy();
    ask(
        &nodes,
        "mkdir /var/lib/app; echo old | tee /etc/keys/key /var/lib/app/data /var/lib/app/more",
    );
    let deploy = || {
        must(&mut site.command("lock --update=app"));
        must(&mut nodes.imgbuild("deploy --yes"));
    };
    let check = |version: &str, calls: &str| {
        let script =
            "systemctl is-active app; cd /etc; cat keys/key /var/lib/app/* app/own app/only-*";
        assert_eq!(
            ask(&nodes, script),
            format!("active\nold\nold\nold\nrecipe\n{version}\n")
        );
        assert_eq!(ask(&nodes, "cat /var/lib/calls; : >/var/lib/calls"), calls);
        ask(&nodes, "grep . /etc/app/key")
    };

    site.edit("\"partial\"", "\"node\"");
    deploy();
    let key = check("1", "preinst install\npostinst configure \n");
    publish(&site, "2", "");
    deploy();
    assert_eq!(
        check("2", "preinst upgrade 1 2\npostinst configure 1\n"),
        key
    );
    must(&mut nodes.imgbuild("deploy --rollback --yes"));
    assert_eq!(check("1", ""), key);
    publish(&site, "3", "");
    deploy();
    assert_eq!(
        check("3", "preinst upgrade 1 3\npostinst configure 1\n"),
        key
    );

    nodes.assert_no_data_in_ram();
    ask(&nodes, "echo edited >/etc/app/key");
    assert_says(
        &must(&mut nodes.imgbuild("status")),
        &["data in RAM", "/etc/app"],
    );
    restart(&nodes);
    assert_eq!(check("3", ""), key);
}

#[test]
fn power_cut_and_unpinned_account_leave_nothing_behind() {
    let site = Site::new(r#""adduser""#);
    site.append("script = \"node\"");
    let lines = "touch /run/reached; until [ -e /var/go-on ]; do sleep 1000; done
        adduser --system --group --home /var/lib/worker worker; chown worker /etc/app/key
        cp /usr/lib/systemd/system/app.service /etc/systemd/system/made.service; systemctl enable --now made
        sleep 1000 &";
    publish(&site, "1", lines);
    must(&mut site.command("lock"));
    let nodes = site.start();
    assert_answers(&nodes, &[("ls /run/reached", "reached")]);
    ask(&nodes, "touch /var/go-on");
    restart(&nodes);

    let (Ok(status) | Err(status)) = output(&mut nodes.imgbuild("status"));
    assert_says(&status, &["imgbuild-scripts-app.service has failed"]);
    let log = must(&mut nodes.imgbuild("logs n0 imgbuild-scripts-app.service"));
    assert_says(&log, &["[[user]] with name = \"worker\""]);
    must_fail(&mut nodes.shell("n0", "systemctl is-active app"), 3);
    ask(
        &nodes,
        "for path in /etc/app /var/lib/app /var/lib/worker; do [ ! -e $path ]; done",
    );

    site.append("[[user]]\nname = \"worker\"\nhome = \"/var/lib/worker\"");
    must(&mut site.command("lock"));
    must(&mut nodes.imgbuild("deploy --yes"));
    assert_eq!(
        ask(
            &nodes,
            "systemctl is-active app; stat -c %U /etc/app/key; cat /var/lib/calls"
        ),
        "active\nworker\npreinst install\npostinst configure \n"
    );
    must_fail(&mut nodes.shell("n0", "pgrep -fx 'sleep 1000'"), 1);
    ask(&nodes, "systemctl is-active made");
    restart(&nodes);
    ask(&nodes, "systemctl is-active made");
}

const PRINT_KEY: &str = r#"script = "node"
[[unit]]
name = "app.service"
drop_in = "print"
content = """
[Service]
ExecStartPre=/bin/sh -c 'echo "app has $(cat /etc/app/key /var/lib/calls | xargs)." >/dev/ttyS0'
"""
"#;

/// Containers use the host's overlayfs.
#[test]
fn scripts_are_recorded_on_debians_kernel() {
    let site = Site::new("");
    site.append(PRINT_KEY);
    publish(&site, "1", "");
    must(&mut site.command("lock"));
    let _slot = boot_slots::machine();
    let mut cluster = Cluster::start(
        site.path("site.toml").to_str().unwrap(),
        &site.path("out"),
        &[],
    );
    cluster.await_console("n0", 0, " preinst install postinst configure.", 900);
    let console = cluster.console("n0");
    let line = console
        .split_once("app has ")
        .unwrap()
        .1
        .lines()
        .next()
        .unwrap()
        .trim();
    assert_eq!(line.find(' '), Some(12), "no key in {line}");

    cluster.command("kill n0");
    cluster.wait("n0 off", 60, |nodes| nodes["n0"].state == "off");
    let before = cluster.console("n0").len();
    cluster.command("start n0");
    cluster.await_console("n0", before, line, 900);
    cluster.quit();
}
