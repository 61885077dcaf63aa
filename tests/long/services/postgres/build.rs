//! Building the recipe.

use super::database::copy_recipe;
use crate::support::fixtures::inputs::{assert_says, sums};
use crate::support::{imgbuild, must, scratch};

#[test]
fn fourth_node_is_one_more_section_and_builds_are_identical() {
    let (first, second) = (scratch(), scratch());
    // With --check, the shared layers are also built again instead of coming from the store.
    let built = [(&first, None), (&second, Some("--check"))].map(|(dir, check)| {
        let (recipe, out) = (copy_recipe(dir.path()), dir.path().join("out"));
        let text = fs_err::read_to_string(&recipe).unwrap();
        let node = "\n[[node]]\nname = \"db-3\"\naddress = \"10.40.0.13\"\n";
        fs_err::write(&recipe, text + node).unwrap();
        let mut build = imgbuild();
        build.arg("build").arg(&recipe).arg("--out").arg(&out);
        must(
            build
                .args(["--node", "db-3", "--format", "qcow2"])
                .args(check),
        );
        let clients = fs_err::read_to_string(out.join("admin/pg_service.conf")).unwrap();
        (sums(&out), clients)
    });
    assert_eq!(built[0], built[1]);
    assert_says(&built[0].1, &["10.40.0.12,10.40.0.13"]);

    let show = |path: &str, node: &str| {
        let mut show = imgbuild();
        show.current_dir(first.path());
        must(show.args(["show", "db.toml", "--file", path, "--node", node]))
    };
    let proxy = show("/etc/haproxy/haproxy.cfg", "db-0");
    assert_eq!(proxy.matches("server db-3 10.40.0.13:5432").count(), 2);
    assert_says(
        &show("/etc/patroni/config.yml", "db-3"),
        &[
            "name: \"db-3\"",
            "\"10.40.0.13:2379\"",
            "<hidden:secret.replication>",
        ],
    );
}
