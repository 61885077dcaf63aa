//! Checks the work that Debian does when it installs packages, and that a node does at its first
//! boot instead.

use crate::support::fixtures::inputs::own_recipe;
use crate::support::nodes::containers::Containers;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{build, must, scratch};

const NODE: &str = "n0";

/// Imports a module, changes it without changing its size or time, and imports it again.
const CHANGED_MODULE: &str = "cd /run && for n in 1 2; do echo \"print($n, end='')\" >m.py; \
    touch -d @9 m.py; python3 -c 'import m'; done; echo";

/// Claims the cache of one user as another, and shows the cache that the first one then uses.
const FOREIGN_CACHE: &str = "runuser -u nobody -- mkdir -p -m 777 /var/cache/python/python-1; \
    runuser -u daemon -- python3 -c 'import sys; print(sys.pycache_prefix)'";

/// Commands and their output, at every boot.
const CHECKS: [(&str, &str); 15] = [
    ("systemctl is-system-running", "running"),
    ("stat -c %U:%G /var/lib/postgresql", "postgres:postgres"),
    ("sql 'show max_connections'", "17"),
    ("sql 'show ssl'", "on"),
    ("sql 'select count(*) from pg_hba_file_rules'", "1"),
    ("stat -c '%a %G' /etc/ssl/private", "710 ssl-cert"),
    (
        "openssl verify -no-CAfile -no-CAstore /etc/ssl/certs/own.pem",
        "/etc/ssl/certs/own.pem: OK",
    ),
    ("LC_ALL=de_DE date -d @0 +%A", "Donnerstag"),
    ("systemd-hwdb query own:a", "OWN=yes"),
    ("cat /proc/sys/vm/max_map_count", "1048576"),
    ("getent services 22 | cut -d' ' -f1", "ssh"),
    ("cat /var/once", "ran"),
    ("findmnt -no FSTYPE /dev/hugepages", "hugetlbfs"),
    (CHANGED_MODULE, "12"),
    (FOREIGN_CACHE, "None"),
];

/// Prints the state that must survive a restart.
const STATE: &str = "sql 'select * from kept'; sha256sum /etc/ssl/certs/ssl-cert-snakeoil.pem; \
    find /var/cache/python -user postgres -name 'decoder.*.pyc'";

fn check(cluster: &mut Cluster) -> Console {
    cluster.wait_healthy(&[NODE], 900);
    let mut console = Console::connect(&cluster.console_socket(NODE), 300);
    console.run_within("systemctl is-system-running --wait || true", 900);
    console.run("sql() { (cd / && runuser -u postgres -- psql -XAtc \"$1\" </dev/null | cat); }");
    let mut wrong = Vec::new();
    for (command, expected) in CHECKS {
        let (output, _) = console.ask(command);
        if output != expected {
            wrong.push(format!("$ {command}\n{output}\n(expected {expected:?})"));
        }
    }
    let (log, _) = console.ask("journalctl -b -p warning --no-pager | tail -n 40");
    assert!(wrong.is_empty(), "{}\n\n{log}", wrong.join("\n\n"));
    console
}

#[test]
fn first_boot_completes_the_installation_and_a_restart_keeps_it() {
    let _slot = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = own_recipe(dir.path(), "debian");
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &["--memory", "768"]);
    let mut console = check(&mut cluster);
    console.run("sql 'create table kept as select 42'");
    console.run("runuser -u postgres -- python3 -c 'import json'");
    let state = console.run(STATE);
    assert!(
        state.starts_with("42") && state.ends_with(".pyc"),
        "{state}"
    );
    console.run("sync");
    drop(console);

    cluster.command(&format!("restart {NODE}"));
    cluster.wait("the node is off", 300, |nodes| !nodes[NODE].is_healthy());
    assert_eq!(check(&mut cluster).run(STATE), state);
    cluster.quit();
}

#[test]
fn create_main_cluster_false_leaves_postgresql_without_a_cluster() {
    const SETTING: &str = "[[file]]\npath = \"/etc/postgresql-common/createcluster.d/no-main.conf\"\n\
                           content = \"create_main_cluster = false\\n\"\n";
    let dir = scratch();
    let recipe = own_recipe(dir.path(), "debian");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, format!("{text}\n{SETTING}")).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Containers::start(&recipe, &out, "10.46.0.1/24", &[NODE]);
    nodes.wait_running(NODE);
    let sh = |script| must(&mut nodes.shell(NODE, script));
    let result = sh("systemctl show -P Result postgresql-17-setup.service");
    assert_eq!(result, "exec-condition\n");
    assert_eq!(sh("find /var/lib/postgresql -name PG_VERSION"), "");
}
