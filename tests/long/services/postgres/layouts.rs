//! Adapting the recipe without editing a template.

use super::database::Database;
use super::manual;
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::containers::{eventually, output};
use crate::support::{imgbuild, must};
use std::path::Path;

const DATABASES: [&str; 2] = ["db-0", "db-1"];

/// Applies the manual's examples. Without a subnet, each node has its own prefix length and gateway.
fn adapt_recipe(recipe: &Path) {
    for part in ["patroni", "tls", "haproxy"] {
        replace_in(recipe, &format!("    \"db/{part}.toml\",\n"), "");
    }
    let rules = manual::block("pg_hba = [") + "synchronous_mode_strict = false\n";
    replace_in(recipe, "[vars]\n", &rules);
    replace_in(recipe, "subnet = \"10.40.0.0/24\"\n", "");
    let text = fs_err::read_to_string(recipe).unwrap();
    let (start, _) = text.split_once("[[node]]").unwrap();
    let mut nodes = manual::block("name = \"witness\"");
    for host in 10..13 {
        nodes = nodes.replace(&format!(".{host}\""), &format!(".{host}/24\""));
    }
    let users = manual::block("[vars.users]");
    fs_err::write(recipe, format!("{start}{users}{nodes}")).unwrap();
    must(imgbuild().arg("lock").arg(recipe));
}

#[test]
fn two_databases_and_a_witness_serve_several_users_without_a_subnet() {
    let db = Database::boot_nodes(&["db-0", "db-1", "witness"], adapt_recipe);
    let first = db.primary_of(&DATABASES);
    db.nodes.wait_healthy();
    db.on("witness", "test ! -e /usr/lib/postgresql");
    db.on(first, "! grep witness /etc/haproxy/haproxy.cfg");
    let clients = fs_err::read_to_string(db.path("images/db/admin/pg_service.conf")).unwrap();
    assert_says(&clients, &["host=10.40.0.10,10.40.0.11\n"]);

    db.query("CREATE TABLE orders AS SELECT 1 AS id");
    let identify = |service: &str| {
        let sql = "SELECT current_user, current_database()";
        output(db.client(service).args(["-c", sql]))
    };
    assert_eq!(identify("orders-primary").unwrap(), "shop|orders\n");
    let password = must(db.nodes.project_command(imgbuild().get_program()).args([
        "secret",
        "show",
        "db",
        "reports-password",
    ]));
    let reports = format!("primary user=reports password={}", password.trim());
    assert_says(&identify(&reports).unwrap_err(), &["pg_hba.conf rejects"]);
    identify(&format!("{reports} dbname=orders")).unwrap();
    let direct = identify("primary port=5432").unwrap_err();
    assert_says(&direct, &["no pg_hba.conf entry"]);

    let added = "[vars.databases]\nstock = { owner = 'app' }\n";
    replace_in(&db.path("db.toml"), "[vars.databases]\n", added);
    db.run("imgbuild deploy db");
    db.run(&manual::block("postgres-node create-databases").replace(" db-2", ""));
    assert_eq!(identify("stock-primary").unwrap(), "app|stock\n");

    db.nodes.power_off(first);
    eventually("a commit on the remaining database", || {
        output(
            db.client("primary")
                .args(["-c", "UPDATE orders SET id = 2"]),
        )
    });
    db.nodes.power_on(first);
    assert_ne!(db.primary_of(&DATABASES), first);
    assert_eq!(db.query("SELECT id FROM orders"), "2");
}
