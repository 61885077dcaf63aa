//! `[[secret]]`: where its value goes and where it does not, and which commands change it.

use crate::support::fixtures::inputs::{
    assert_says, files_below, first_nodes, new_ssh_key, small_copy, sums,
};
use crate::support::nodes::namespaces::Machines;
use crate::support::{
    build, extract_boot, imgbuild, must, must_fail, run, scratch, shared_store, tool, unsquash,
};
use aho_corasick::AhoCorasick;
use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

const SECTIONS: &str = r#"
[[secret]]
name = "db-admin"

[[secret]]
name = "seed"
kind = "bytes"

[[secret]]
name = "mesh"
kind = "wireguard"
per_node = true

[[secret]]
name = "token"
source = "token.age"

[[pki.authority]]
name = "apps"

[[pki.client]]
name = "operator"
authority = "apps"

[[pki.server]]
name = "web"
authority = "apps"
dir = "/etc/web"

[[file]]
path = "/etc/app/private"
template = "private.j2"
nodes = ["etcd-0"]

[[file]]
path = "/etc/app/seed"
secret = "seed"
nodes = ["etcd-0"]

[[file]]
path = "/etc/app/public"
template = "public.j2"

[[admin.file]]
path = "operator.pem"
template = "admin.j2"
"#;

const TOKEN: &str = "a-token-that-the-user-brings";

/// Copies the first `count` nodes of `vm-3node` into `dir`, and appends `sections`.
fn recipe_with(dir: &Path, count: usize, sections: &str) -> PathBuf {
    let recipe = small_copy(dir, "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(
        &recipe,
        format!("{}\n{sections}", first_nodes(&text, count)),
    )
    .unwrap();
    recipe
}

fn node_layer(out: &Path, node: &str) -> PathBuf {
    let (boot, root) = (
        out.with_file_name(format!("{node}.boot")),
        out.with_file_name(node),
    );
    extract_boot(&out.join(format!("{node}.img")), &boot);
    let is_own = |file: &PathBuf| file.to_str().unwrap().contains("/20-");
    unsquash(&files_below(&boot).into_iter().find(is_own).unwrap(), &root);
    root
}

#[test]
fn secrets_reach_only_the_nodes_that_use_them() {
    let (dir, started) = (scratch(), SystemTime::now() - Duration::from_secs(1));
    let dir = dir.path();
    recipe_with(dir, 2, SECTIONS);
    for (name, text) in [
        ("token", &*format!("{TOKEN}\n")),
        (
            "private.j2",
            "{{ secret.db_admin }} {{ secret.token }} {{ secret.mesh }} {{ secret.seed | b64encode }}",
        ),
        (
            "public.j2",
            "{{ file.name }} {{ pki.web.key }} {{ pki.web.ca }} {{ nodes[1].public_key.mesh }}",
        ),
        (
            "admin.j2",
            "{{ pki.operator.cert_pem }}{{ pki.operator.key_pem }}{{ pki.apps.ca_pem }}",
        ),
    ] {
        fs_err::write(dir.join(name), text).unwrap();
    }
    let key = new_ssh_key(dir, "key");
    let encrypt = [
        "--recipients-file",
        "key.pub",
        "--output",
        "token.age",
        "token",
    ];
    must(Command::new("age").current_dir(dir).args(encrypt));
    let command = |verb: &str, words: &str| {
        let mut command = imgbuild();
        command.current_dir(dir).env("IMGBUILD_IDENTITY", &key);
        command
            .args(verb.split(' '))
            .arg("./vm-3node.toml")
            .args(words.split_whitespace());
        command
    };
    let show = |words: &str| {
        must(&mut command("secret show", words))
            .trim_end()
            .to_owned()
    };

    let error = must_fail(command("build", "").env_remove("IMGBUILD_IDENTITY"), 1);
    assert_says(&error, &["the secret token", "token.age", "--identity"]);
    assert_says(
        &must_fail(&mut command("secret show", "mesh"), 2),
        &["--node"],
    );
    let built = run(&mut command("build", "--out out --json"));
    assert!(built.status.success(), "{built:?}");

    let values = ["db-admin", "token", "mesh --node etcd-0", "seed"].map(show);
    assert_eq!(values[1], TOKEN);
    let out = dir.join("out");
    let [user, other] = ["etcd-0", "etcd-1"].map(|node| node_layer(&out, node));
    let read = |path: PathBuf| {
        let mode = fs_err::metadata(&path).unwrap().permissions().mode() & 0o777;
        (fs_err::read(path).unwrap(), mode)
    };
    assert_eq!(
        read(user.join("etc/app/private")),
        (values.join(" ").into(), 0o600)
    );
    show("seed --out seed");
    assert_eq!(read(user.join("etc/app/seed")), read(dir.join("seed")));
    let public = show("mesh --node etcd-1 --public");
    let public = format!("public /etc/web/web.key /etc/pki/apps-ca.crt {public}");
    assert_eq!(read(user.join("etc/app/public")), (public.into(), 0o644));
    let admin = |name: &str| read(out.join("admin").join(name)).0;
    assert_eq!(
        admin("operator.pem"),
        ["operator.crt", "operator.key", "apps-ca.crt"]
            .map(admin)
            .concat()
    );

    assert_says(
        &must(&mut command("pki", "")),
        &["apps-ca.crt", "operator.crt", "/etc/web/web.crt"],
    );
    must(&mut command(
        "pki",
        "client anna --authority apps --out issued",
    ));
    let [ca, anna] =
        ["apps-ca.crt", "anna.crt"].map(|name| format!("{}/issued/{name}", dir.display()));
    tool(
        "openssl",
        &["verify", "-no_check_time", "-CAfile", &ca, &anna],
    );

    let secrets = AhoCorasick::new(&values).unwrap();
    let is_new = |file: &PathBuf| {
        let modified = fs_err::metadata(file).and_then(|about| about.modified());
        modified.is_ok_and(|modified| modified >= started)
    };
    let stored = files_below(&shared_store()).into_iter().filter(is_new);
    for file in stored
        .chain(files_below(&other))
        .chain([out.join("build.json")])
    {
        // Other tests use the store at the same time.
        let content = fs_err::read(&file).unwrap_or_default();
        assert!(!secrets.is_match(&content), "{}", file.display());
    }
    let mut outputs = vec![built];
    for words in [
        "",
        "--json",
        "--file /etc/app/private --node etcd-0",
        "--file /etc/app/seed --node etcd-0",
    ] {
        outputs.push(run(&mut command("show", words)));
        assert!(outputs.last().unwrap().status.success(), "{words}");
    }
    fs_err::write(dir.join("private.j2"), "{{ secret.token | nthhost(1) }}").unwrap();
    outputs.push(run(&mut command("build", "--out out")));
    assert!(!outputs.last().unwrap().status.success());
    for output in outputs {
        assert!(
            !secrets.is_match(&output.stdout) && !secrets.is_match(&output.stderr),
            "{output:?}"
        );
    }
}

/// Searching would miss a secret inside a compressed layer, so this changes the secrets instead.
#[test]
fn releases_and_caches_do_not_depend_on_secrets() {
    let dir = scratch();
    let dir = dir.path();
    let sections = SECTIONS.replace("token.age", "token");
    let recipe = recipe_with(dir, 1, &sections);
    let private = "{{ secret.db_admin }} {{ secret.token }} {{ secret.mesh }}";
    for (name, text) in [("private.j2", private), ("public.j2", ""), ("admin.j2", "")] {
        fs_err::write(dir.join(name), text).unwrap();
    }
    let keys = ["-G", "-W", "-p", "key.pub", "-s", "key"];
    must(Command::new("minisign").current_dir(dir).args(keys));

    let [first, second] = ["first", "second"].map(|name| {
        fs_err::write(dir.join("token"), format!("the-{name}-token")).unwrap();
        fs_err::remove_file(recipe.with_extension("secret")).unwrap();
        let command = |line: String| {
            let mut command = imgbuild();
            must(command.current_dir(dir).args(line.split(' ')).arg(&recipe));
        };
        let cache = format!("{}/{name}-cache", dir.display());
        fs_err::create_dir(&cache).unwrap();
        command(format!(
            "build --out {name} --cache {cache} --cache-push --cache-sign-key key"
        ));
        command(format!("release --compression raw --out {name}-release"));
        // A cache's files are named by the digest of their content, or of their step.
        let cached: BTreeSet<_> = (files_below(Path::new(&cache)).iter())
            .map(|file| file.strip_prefix(&cache).unwrap().to_owned())
            .collect();
        let released = sums(&dir.join(format!("{name}-release")));
        (sums(&dir.join(name)), cached, released)
    });
    assert_ne!(first.0, second.0);
    assert!(first.1.len() > 3, "{:?}", first.1);
    assert_eq!(first.1, second.1);
    assert_eq!(first.2, second.2);
}

#[test]
fn deploy_changes_secrets_and_renew_does_not() {
    const KEY: &str = "[[secret]]\nname = \"signing\"\nkind = \"p256\"\ngeneration = 1\n\
                       [[file]]\npath = \"/etc/signing.key\"\nsecret = \"signing\"\n\
                       [[file]]\npath = \"/etc/signing.pub\"\ntemplate = \"signing.j2\"\n";
    const USER: &str = "[[secret]]\nname = \"app\"\ngeneration = 10\n\
                        [[pki.client]]\nname = \"app\"\ncommon_name = \"\"\n\
                        [[etcd.user]]\nname = \"app\"\npassword.secret = \"app\"\n";
    const USERS: &str = "/usr/local/lib/imgbuild/etcd-users.txt";
    let dir = scratch();
    let recipe = recipe_with(dir.path(), 1, KEY);
    fs_err::write(dir.path().join("signing.j2"), "{{ public_key.signing }}").unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 1);
    let edit = |change: &dyn Fn(String) -> String| {
        fs_err::write(&recipe, change(fs_err::read_to_string(&recipe).unwrap())).unwrap();
    };
    let on_node = |path: &str| must(&mut nodes.shell("etcd-0", "root", &format!("cat {path}")));
    let deploy = || {
        let output = run(&mut nodes.imgbuild("deploy --yes"));
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };

    let (key, public) = (on_node("/etc/signing.key"), on_node("/etc/signing.pub"));
    edit(&|text| text.replace("generation = 1\n", "generation = 2\n"));
    let certificate = on_node("/etc/kubernetes/pki/etcd/server.crt");
    must(&mut nodes.imgbuild("renew --keys"));
    assert_ne!(on_node("/etc/kubernetes/pki/etcd/server.crt"), certificate);
    assert_eq!(on_node("/etc/signing.key"), key);
    assert_eq!(on_node("/etc/signing.pub"), public);

    edit(&|text| text + USER);
    assert_says(&deploy(), &["JSON gateway", "common_name"]);
    assert_ne!(on_node("/etc/signing.key"), key);
    assert_ne!(on_node("/etc/signing.pub"), public);

    let users = on_node(USERS);
    edit(&|text| text.replace("generation = 10", "generation = 11"));
    must(&mut nodes.imgbuild("renew"));
    assert_eq!(on_node(USERS), users);
    assert!(!deploy().contains("JSON gateway"));
    let password = must(imgbuild().args(["secret", "show"]).arg(&recipe).arg("app"));
    assert!(on_node(USERS).contains(&password) && !users.contains(&password));
}
