//! Tests for directories, home directories and what users get with their accounts.
use crate::common::*;
use imgbuild_base::{Classified as _, Tree};
use imgbuild_recipe::{Recipe, load};

fn recipe(rest: &str) -> Recipe {
    let text = format!(
        "cluster.name = \"home\"\nimage.board = \"vm\"\nnetwork.subnet = \"10.0.0.0/24\"\n\
         node = [{{ name = \"a\", address = \"10.0.0.10\" }}, \
         {{ name = \"b\", address = \"10.0.0.11\" }}]\n{rest}"
    );
    load(&text, "test.toml").unwrap_or_else(|errors| panic!("{errors:?}"))
}

fn layer(rest: &str, node: usize) -> Tree {
    let recipe = recipe(rest);
    let below = below_with(&[("anna", 1000), ("app", 1007)]);
    with(&recipe, |composer| {
        composer
            .build_node_layer(&recipe.nodes[node], &below)
            .unwrap()
    })
}

fn permissions(tree: &Tree, path: &str) -> String {
    let meta = tree.at(path).unwrap().meta;
    format!("{:o} {}:{}", meta.mode, meta.uid, meta.gid)
}

#[test]
fn mounts_the_outermost_persistent_directories_of_a_node() {
    let text_of_recipe = r#"directory = [
        { path = "/etc/kubernetes", persist = true, nodes = ["a"] },
        { path = "/etc/kubernetes/own", persist = true, user = "app", nodes = ["a"] },
        { path = "/root", persist = true },
        { path = "/var/lib/app", persist = true, mode = "0750" },
    ]
    file = [{ path = "/etc/kubernetes/own/file", content = "x" }]"#;
    let tree = layer(text_of_recipe, 0);
    let list = |tree, name: &str| text(tree, &format!("usr/lib/imgbuild/persist/{name}"));
    assert_eq!(
        list(&tree, "directories"),
        "./etc/kubernetes\n./root\n./srv\n"
    );
    let managed = list(&tree, "managed");
    assert!(managed.contains("./etc/kubernetes/pki/etcd/ca.crt\n"));
    assert!(!managed.contains("own"), "{managed}");
    assert_eq!(permissions(&tree, "root"), "700 0:0");
    assert_eq!(permissions(&tree, "etc/kubernetes/own"), "755 1007:1007");
    assert_eq!(permissions(&tree, "var/lib/app"), "750 0:0");
    let other = layer(text_of_recipe, 1);
    assert_eq!(list(&other, "directories"), "./root\n./srv\n");
}

#[test]
fn srv_persists_unless_the_recipe_decides_otherwise() {
    let fstab = |dir: &str| {
        format!("[[file]]\npath = '/etc/fstab'\nreplace = true\ncontent = 'tmpfs {dir} tmpfs'")
    };
    let unit = "[[unit]]\nname = 'srv.mount'\ncontent = \"[Mount]\\nWhat=/dev/vdb\\nWhere=/srv\"";
    for (rest, expected) in [
        ("", true),
        ("[[directory]]\npath = '/srv'\nuser = 'app'", true),
        (&fstab("/srv/data"), true),
        ("image.essential = false\nimage.packages = ['curl']", true),
        ("image.essential = false", false),
        ("[[directory]]\npath = '/srv'\npersist = false", false),
        (&fstab("/srv/"), false),
        (unit, false),
    ] {
        let tree = layer(rest, 0);
        let mount = tree.file("etc/systemd/system/srv.mount");
        let mount = String::from_utf8_lossy(mount.map_or(&[], |text| text));
        assert_eq!(mount.contains("/var/persist/srv"), expected, "{rest}");
    }
}

#[test]
fn files_in_a_home_directory_belong_to_its_user() {
    let tree = layer(
        r#"user = [
            { name = "anna", ssh_keys = ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"] },
            { name = "app", home = "/var/lib/app", uid = 1007 },
        ]
        file = [
            { path = "/etc/skel/.profile", content = "skeleton" },
            { path = "/etc/skel/.bashrc", content = "skeleton" },
            { path = "/home/anna/.bashrc", content = "own" },
            { path = "/home/anna/.ssh/config", content = "", user = "root" },
            { path = "/home/app/config", content = "" },
        ]"#,
        0,
    );
    for (path, expected) in [
        ("var/home/anna", "700 1000:1000"),
        ("var/home/anna/.profile", "644 1000:1000"),
        ("var/home/anna/.bashrc", "644 1000:1000"),
        ("var/home/anna/.ssh", "700 1000:1000"),
        ("var/home/anna/.ssh/config", "644 0:0"),
        ("var/lib/app/config", "644 1007:1007"),
    ] {
        assert_eq!(permissions(&tree, path), expected, "{path}");
    }
    assert_eq!(text(&tree, "var/home/anna/.bashrc"), "own");
    assert!(tree.at("home").is_none());
    assert!(tree.at("var/lib/app/.profile").is_none());
    assert_eq!(
        text(&tree, "etc/subuid"),
        "anna:100000:65536\napp:558752:65536\n"
    );
}

#[test]
fn recipe_replaces_the_default_subordinate_ids() {
    let own =
        "user = [{ name = \"anna\" }]\nfile = [{ path = \"/etc/subuid\", content = \"anna:5:6\" }]";
    assert_eq!(text(&layer(own, 0), "etc/subuid"), "anna:5:6");
}

#[test]
fn missing_groups_are_created_as_the_hint_says() {
    let lines = |groups: &str| {
        let user = "user = [{ name = \"anna\", groups = [\"gpio\", \"shadow\", \"spi\"] }]";
        let recipe = recipe(&format!("{user}\ngroup = [{groups}]"));
        with(&recipe, |composer| {
            composer.sysusers_lines(&recipe.nodes[0], &below())
        })
    };
    assert_eq!(
        lines("{ name = \"other\" }")
            .unwrap_err()
            .class()
            .hint
            .unwrap(),
        "add a [[group]] with `name = \"gpio\"`, a [[group]] with `name = \"spi\"`"
    );
    let created =
        lines("{ name = \"gpio\" }, { name = \"shadow\" }, { name = \"spi\", gid = 800 }");
    assert!(created.unwrap().starts_with("g gpio -\ng spi 800\nu anna"));
    let error = lines("{ name = \"shadow\", gid = 800 }").unwrap_err();
    assert!(error.to_string().contains("shadow has GID 42"));
}

#[test]
fn guards_each_mount_point_that_may_be_missing() {
    let tree = layer(
        r#"disk = [{ name = "data", path = "/var/lib/app" }]
        directory = [{ path = "/opt/kept", persist = true }]
        unit = [{ name = "mnt-unit.mount", content = "[Mount]\nWhat=/dev/vdb\nWhere=/mnt/unit\n" }]
        [[file]]
        path = "/etc/fstab"
        replace = true
        content = """
        nas:/a /mnt/a nfs nofail
        nas:/b /mnt/a/b/ nfs
        nas:/c /mnt/c nfs x-systemd.automount
        tmpfs /mnt/d tmpfs
        /mnt/e /mnt/e none rbind,rshared
        /dev/vdc none swap
        """"#,
        0,
    );
    assert_eq!(
        text(&tree, "usr/lib/imgbuild/guarded"),
        "mount /mnt/a\nmount /mnt/a/b\nmount /mnt/unit\ndisk /var/lib/app\n"
    );
    for (wanted_by, name) in [("local-fs.target", "mnt-a"), ("mnt-a-b.mount", "mnt-a-b")] {
        let link = format!("etc/systemd/system/{wanted_by}.wants/imgbuild-guard@{name}.service");
        assert!(tree.at(&link).is_some(), "{link}");
    }
    // Nodes find their disks by this UUID, so it must never change.
    assert_eq!(
        text(&tree, "usr/lib/imgbuild/disks.d/table"),
        "data a5f3dd99-73de-7f11-412b-a9a2970ce683 /var/lib/app \n"
    );
}
