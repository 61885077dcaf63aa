//! `imgbuild check` reports what a build would, and builds nothing.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::fixtures::small_cluster::Small;
use crate::support::vm::secured_node::shell_in;
use crate::support::{imgbuild, must, must_fail, run, scratch, tool};

fn append_to_recipe(home: &Small, sections: &str) {
    let text = fs_err::read_to_string(home.join("home.toml")).unwrap();
    fs_err::write(home.join("home.toml"), text + sections).unwrap();
}

#[test]
fn prints_one_line_and_writes_nothing() {
    let home = Small::new();
    let output = run(&mut home.imgbuild(&["check", "home"]));
    assert!(output.status.success(), "{output:?}");
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "home.toml: 1 node, no errors\n"
    );
    for file in ["home.secret", "images", ".gitignore"] {
        assert!(!home.join(file).exists(), "{file}");
    }
}

#[test]
fn accepts_a_built_in_recipe_with_templates_and_secrets() {
    must(
        imgbuild()
            .current_dir(scratch().path())
            .args(["check", "postgres-3node"]),
    );
}

#[test]
fn reports_errors_of_all_kinds_at_once_even_with_a_stale_lock() {
    let home = Small::new();
    append_to_recipe(
        &home,
        r#"
[[node]]
name = "etcd-1"
address = "10.1.1.11"
packages = ["htop"]
vars.port = 80
file = [{ path = "/etc/own", template = "own.j2" }]

[[secret]]
name = "s3"
source = "s3.secret"

[[file]]
path = "/etc/one"
source = "gone-1"

[[file]]
path = "/etc/two"
source = "gone-2"

[[file]]
path = "/etc/shared"
template = "shared.j2"

[[file]]
path = "/etc/cron.d/job"
source = "job"
"#,
    );
    for (file, text) in [
        ("own.j2", "{{ vars.port }} {{ node.adress }}\n"),
        ("shared.j2", "{{ cluster.nmae }}\n"),
        ("job", "every day root true\n"),
    ] {
        fs_err::write(home.join(file), text).unwrap();
    }
    let errors = must_fail(&mut home.imgbuild(&["check"]), 3);
    assert_says(
        &errors,
        &[
            "imgbuild lock home",
            "source = \"gone-1\"",
            "gone-2 does not exist",
            "own.j2:1",
            "source = \"job\"",
            "reading the secret s3",
        ],
    );
    assert_eq!(errors.matches("shared.j2:1").count(), 1, "{errors}");
    let public = must_fail(&mut home.imgbuild(&["check", "--no-secret"]), 3);
    assert!(!public.contains("s3"), "{public}");
}

#[test]
fn rejects_a_malformed_url_and_explains_a_repeated_section() {
    for (sections, expected) in [
        (
            "[snapshots]\nevery = \"daily\"\nurl = \"https://127.0.0.1:backups\"\ncredentials = \"c\"\n",
            &["`snapshots.url`", "127.0.0.1:backups"][..],
        ),
        (
            "[image]\nzstd_level = 1\n",
            &["`image` is defined twice", "first here", "move its keys"],
        ),
        ("[node]\nname = \"b\"\n", &["write [[node]] each time"]),
    ] {
        let home = Small::new();
        append_to_recipe(&home, sections);
        assert_says(&must_fail(&mut home.imgbuild(&["check"]), 3), expected);
    }
}

#[test]
fn accepts_only_the_recipients_that_age_accepts() {
    let dir = scratch();
    let sh = |script: &str| shell_in(dir.path(), script);
    let recipe = recipe_copy(dir.path(), "vm-3node");
    sh(
        r#"printf '[snapshots]\nevery = "daily"\nrecipients = "keys"\n' >>vm-3node.toml
        sed -i '/^\[inputs]/a "snapshots.recipients" = "yes"' vm-3node.lock
        for kind in ed25519 ecdsa; do ssh-keygen -q -N '' -t $kind -f $kind; done; age-keygen -o native"#,
    );
    for (keys, is_valid) in [
        (
            "cat ed25519.pub; echo '# comment'; age-keygen -y native",
            true,
        ),
        ("echo $(cut -d ' ' -f 1,2 ed25519.pub),", false),
        ("age-keygen -y native | tr a-z A-Z", false),
        ("cat ecdsa.pub", false),
        ("cat native", false),
    ] {
        let verdict = sh(&format!(
            "({keys}) >keys; echo | age -R keys >/dev/null && echo valid || :"
        ));
        assert_eq!(verdict == "valid\n", is_valid, "{keys}");
        let printed = must_fail(
            imgbuild().arg("check").arg(&recipe),
            if is_valid { 0 } else { 3 },
        );
        assert_eq!(
            printed.contains("`snapshots.recipients`"),
            !is_valid,
            "{printed}"
        );
    }
}

#[test]
fn opens_an_encrypted_secret_only_with_a_key() {
    let (home, other) = (Small::new(), Small::new());
    must(&mut home.build());
    must(&mut other.build());
    let key = home.join("key");
    tool(
        "ssh-keygen",
        &["-q", "-t", "ed25519", "-N", "", "-f", key.to_str().unwrap()],
    );
    fs_err::copy(other.join("home.secret"), home.join("home.secret")).unwrap();
    must(&mut home.imgbuild(&["secret", "encrypt", "--recipient", "key.pub"]));
    let line = must(&mut home.imgbuild(&["check"]));
    assert_says(&line, &["1 encrypted secret not opened"]);
    let error = must_fail(&mut home.imgbuild(&["check", "--identity", "key"]), 7);
    assert_says(&error, &["another cluster's secret"]);
}

#[test]
fn warns_about_users_on_an_etcd_with_role_bypasses() {
    let dir = scratch();
    let check = |name| must_fail(imgbuild().current_dir(&dir).args(["check", name]), 0);
    assert!(!check("debian-3node").contains("bypasses"));
    assert!(!check("postgres-3node").contains("bypasses"));
    let recipe = recipe_copy(dir.path(), "debian-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, text + "[[etcd.user]]\nname = 'app'\n").unwrap();
    assert_says(
        &check("debian-3node.toml"),
        &["etcd 3.5.16 has published bypasses", "source = \"build\""],
    );

    let home = Small::new();
    append_to_recipe(&home, "[[etcd.user]]\nname = 'app'\nroles = ['root']\n");
    let check = || must_fail(&mut home.imgbuild(&["check"]), 0);
    let advice = ["etcd 3.6.14", "set `version = \"3.6\"`", "--update etcd"];
    assert_says(&check(), &advice);
    for name in ["home.toml", "home.lock"] {
        let text = fs_err::read_to_string(home.join(name)).unwrap();
        fs_err::write(home.join(name), text.replace("3.6.14", "3.6.18")).unwrap();
    }
    assert!(!check().contains("bypasses"));
}

#[test]
fn git_lfs_pointer_is_not_taken_for_its_file() {
    let home = Small::new();
    let pointer = format!(
        "version https://git-lfs.github.com/spec/v1\noid sha256:{:064}\nsize 7340032\n",
        1
    );
    fs_err::create_dir(home.join("tree")).unwrap();
    fs_err::write(home.join("tree/data"), pointer).unwrap();
    let recipe = fs_err::read_to_string(home.join("home.toml")).unwrap();
    for section in [
        "[[file]]\npath = '/opt/data'\nsource = 'tree/data'",
        "[[file]]\npath = '/opt/tree'\nsource = 'tree/'",
    ] {
        fs_err::write(home.join("home.toml"), format!("{recipe}\n{section}\n")).unwrap();
        for mut command in [home.build(), home.imgbuild(&["check", "home.toml"])] {
            assert_says(&must_fail(&mut command, 3), &["tree/data", "git lfs pull"]);
        }
    }
}
