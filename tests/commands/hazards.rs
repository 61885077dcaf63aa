//! Known leaks and wrong results stop `check`, `release` and a build of all disks, but not one node's new disk.

use crate::support::fixtures::inputs::{
    assert_says, keep_few_modules, own_recipe, replace_in, small_copy, write_secret,
};
use crate::support::fixtures::small_cluster::Small;
use crate::support::program::terminal::run_on_terminal;
use crate::support::vm::secured_node::shell_in;
use crate::support::{imgbuild, must, must_fail, repository, run, scratch};
use imgbuild_engine::output::put_new_file;
use imgbuild_pki::ClusterSecret;

const SECRET: &str = "[[secret]]\nname = 'db'\n";

fn with_sections(sections: &str) -> Small {
    let home = Small::new();
    let text = fs_err::read_to_string(home.join("home.toml")).unwrap();
    fs_err::write(home.join("home.toml"), text + SECRET + sections).unwrap();
    fs_err::write(
        home.join("app"),
        "[Service]\nEnvironment=A={{ secret.db }}\nExecStart=true\n",
    )
    .unwrap();
    home
}

#[track_caller]
fn assert_stops_only_new_clusters(home: &Small, says: &[&str]) {
    for line in ["check home", "release home", "build home --format overlay"] {
        let error = must_fail(&mut home.imgbuild(&Vec::from_iter(line.split(' '))), 3);
        assert_says(&error, says);
    }
    must(&mut home.imgbuild(&["secret", "fingerprint", "home"]));
    must(home.build().args(["--node", "etcd-0"]));
    // An earlier build does not prove that the cluster exists.
    let error = must_fail(&mut home.build(), 3);
    assert_says(&error, &[says, &["--node NODE"]].concat());
}

#[test]
fn leak_in_the_recipe_is_an_error_with_its_line() {
    for (sections, says) in [
        (
            "[[file]]\npath = '/etc/a'\ncontent = '{{ node.name }} {{ secret.db }}'",
            "copied verbatim",
        ),
        (
            "[[file]]\npath = '/etc/a'\nsource = 'app'",
            "copied verbatim",
        ),
        (
            "[vars]\nurl = ['db://{{ secret[\"db\"] | urlencode }}']",
            "copied verbatim",
        ),
        (
            "[[unit]]\nname = 'a.service'\nenable = false\ntemplate = 'app'",
            "settings of units",
        ),
        (
            "[[etcd.role]]\nname = 'app'\nread = ['/app/*']",
            "full access",
        ),
    ] {
        let home = with_sections(sections);
        write_secret(&home.join("home.secret"));
        assert_stops_only_new_clusters(&home, &[says, "home.toml:"]);
    }
}

#[test]
fn firewall_that_nothing_can_load_is_an_error() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-3node");
    keep_few_modules(&recipe);
    let text = fs_err::read_to_string(&recipe).unwrap();
    for (path, package) in [
        ("/etc/nftables.conf", "\"nftables\""),
        ("/etc/iptables/rules.v4", "\"iptables-persistent\""),
    ] {
        let file = format!("[[file]]\npath = '{path}'\ncontent = ''\n");
        fs_err::write(&recipe, format!("{text}{file}")).unwrap();
        let error = must_fail(imgbuild().arg("check").arg(&recipe), 3);
        assert_says(&error, &["can load", "[firewall]", package]);
    }
}

#[test]
fn templates_of_other_programs_may_have_their_own_secrets() {
    let home = with_sections("[[file]]\npath = '/etc/a'\nsource = 'app'");
    replace_in(&home.join("app"), "secret.db", "secret.other");
    must(&mut home.imgbuild(&["check", "home"]));
}

#[test]
fn plain_secret_in_git_is_an_error() {
    let home = with_sections("");
    write_secret(&home.join("home.secret"));
    shell_in(home.path(), "git init --quiet; git add --force home.secret");
    assert_stops_only_new_clusters(&home, &["git tracks the secret", "git rm --cached"]);
    shell_in(home.path(), "git rm --quiet --cached home.secret");
    must(&mut home.imgbuild(&["check", "home"]));
}

#[test]
fn plain_snapshots_over_http_get_a_warning() {
    for (scheme, warns) in [("http", true), ("https", false)] {
        let home = with_sections(&format!(
            "[snapshots]\nurl = '{scheme}://10.1.1.2/bucket'\ncredentials = 's3'"
        ));
        let shown = run(&mut home.imgbuild(&["show", "home"]));
        let printed = String::from_utf8_lossy(&shown.stderr);
        assert!(shown.status.success(), "{printed}");
        assert_eq!(printed.contains("over http://"), warns, "{printed}");
    }
}

#[test]
fn prometheus_gets_no_role_once_etcd_has_users() {
    let home = with_sections("[[etcd.user]]\nname = 'app'");
    must(&mut home.build());
    let subject = shell_in(
        &home.join("images/home/admin/prometheus"),
        "openssl x509 -noout -subject -in $(sed -n 's/^ *cert_file: //p' prometheus.yml)",
    );
    assert_says(&subject, &["imgbuild:metrics"]);
}

#[test]
fn secret_pin_refuses_the_keys_of_another_cluster() {
    let dir = scratch();
    let command = |line: &str| {
        let mut command = imgbuild();
        command.current_dir(&dir).args(line.split(' '));
        command
    };
    for (name, byte) in [("staging", 1), ("prod", 2)] {
        let recipes = dir.path().join("recipes");
        fs_err::create_dir_all(&recipes).unwrap();
        for end in ["toml", "lock"] {
            let builtin = repository().join(format!("recipes/vm-3node.{end}"));
            let text = fs_err::read_to_string(builtin).unwrap();
            fs_err::write(
                recipes.join(format!("{name}.{end}")),
                text.replace("vm-3node", name),
            )
            .unwrap();
        }
        let secret = ClusterSecret::from_bytes([byte; 32]).to_text();
        put_new_file(
            &dir.path().join(format!("recipes/{name}.secret")),
            secret.expose().as_bytes(),
            0o600,
        )
        .unwrap();
        must(&mut command(&format!("secret pin {name}")));
    }
    let lock = |name: &str| dir.path().join(format!("recipes/{name}.lock"));
    let tested = fs_err::read_to_string(lock("staging")).unwrap();
    fs_err::write(lock("prod"), format!("{tested}\n[keys]\nauthority = 2\n")).unwrap();
    assert_says(&must_fail(&mut command("secret pin prod"), 4), &["[keys]"]);
    fs_err::write(lock("prod"), tested).unwrap();
    must(&mut command("secret pin prod"));
}

#[test]
fn release_publishes_no_password_from_debconf() {
    let dir = scratch();
    let recipe = own_recipe(dir.path(), "sequences");
    replace_in(
        &recipe,
        "[image]\n",
        "[image]\ndebconf.'app/password' = 'hunter2'\n",
    );
    let out = dir.path().join("release");
    let error = must_fail(
        imgbuild()
            .arg("release")
            .arg(&recipe)
            .arg("--out")
            .arg(&out),
        3,
    );
    assert_says(&error, &["app/password"]);
    assert!(!error.contains("hunter2") && !out.exists(), "{error}");
}

#[test]
fn postgresql_on_two_architectures_is_an_error() {
    let home = Small::new();
    must(&mut home.build());
    replace_in(
        &home.join("home.toml"),
        "[image]\n",
        "[image]\npackages = ['postgresql']\n",
    );
    let arm = "[[node]]\nname = 'arm'\naddress = '10.1.1.11'\nimage.arch = 'arm64'\n[[node]]";
    replace_in(&home.join("home.toml"), "[[node]]", arm);
    // The lock lacks the package, so `check` fails in any case.
    let printed = run(&mut home.imgbuild(&["check", "home"])).stderr;
    let printed = String::from_utf8_lossy(&printed);
    assert_says(&printed, &["give them the same `arch`", "--node"]);
}

#[test]
fn leak_stops_flashing_all_cards() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let role = "[[etcd.role]]\nname = 'app'\nread = ['/app/*']\n";
    fs_err::write(&recipe, text + role).unwrap();
    let (code, printed) = run_on_terminal(imgbuild().arg("flash").arg(&recipe).arg("--all"), "");
    assert_eq!(code, Some(3), "{printed}");
    assert_says(&printed, &["flash ", " NODE"]);
}
