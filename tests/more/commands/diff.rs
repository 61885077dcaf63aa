//! `diff`, and the other commands that explain a recipe without its secret.

use crate::support::fixtures::checkout::{Checkout, RECIPE};
use crate::support::fixtures::inputs::{assert_says, files_below, recipe_copy, replace_in, sha256};
use crate::support::program::json_output::message;
use crate::support::{imgbuild, must, must_fail, run, scratch, unsquash};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

const SERVICE: &str = r#"
[[file]]
path = "/etc/app.conf"
content = "colour = red\nsize = 1\n"
restart = ["app.service"]

[[unit]]
name = "app.service"
wanted_by = ["multi-user.target"]
content = "[Service]\nExecStart=sleep infinity\n"

[[etcd.role]]
name = "app"
read_write = ["/app/*"]

[[etcd.user]]
name = "kube-apiserver-etcd-client"
roles = ["app"]
"#;

#[test]
fn shows_lines_and_effects_once_for_all_nodes_without_the_secret() {
    let checkout = Checkout::new(SERVICE, &[]);
    fs_err::remove_file(checkout.path("debian-3node.secret")).unwrap();
    assert_eq!(
        must(&mut checkout.imgbuild("diff --exit-code")),
        "no changes\n"
    );

    checkout.edit("colour = red", "colour = blue");
    let files = files_below(checkout.0.path());
    let expected =
        "changes on master, node1, node2:\n  etc/app.conf\n    -colour = red\n    +colour = blue\n";
    let text = must(&mut checkout.imgbuild("diff"));
    assert_says(
        &text,
        &[expected, "a deploy to master, node1, node2:", "app.service"],
    );
    assert!(!text.contains("reboots"), "{text}");
    must_fail(&mut checkout.imgbuild("diff --exit-code"), 8);
    assert_eq!(files_below(checkout.0.path()), files);

    checkout.commit();
    checkout.edit("restart = [\"app.service\"]", "mode = \"0640\"");
    let text = must(&mut checkout.imgbuild("diff"));
    assert_says(&text, &["etc/app.conf (mode 0644 -> mode 0640)", "reboots"]);
    checkout.sh("git checkout -q .");
    assert_says(
        &must(&mut checkout.imgbuild("diff --rev HEAD~")),
        &[expected],
    );
    let error = must_fail(&mut checkout.imgbuild("diff --rev missing"), 3);
    assert_says(&error, &["missing", "--rev"]);
}

#[test]
fn reissued_certificates_take_one_line_but_names_roles_and_cas_stand_out() {
    let checkout = Checkout::new(SERVICE, &[]);
    checkout.edit("[pki]\n", "[pki]\nleaf_days = 400\n");
    let text = must(&mut checkout.imgbuild("diff"));
    assert_eq!(text.matches("reissued").count(), 1, "{text}");
    assert!(!text.contains('!') && !text.contains(".pem"), "{text}");

    checkout.edit("/app/*", "/*");
    checkout.edit("[pki]\n", "[pki]\nextra_sans = [\"etcd.example.org\"]\n");
    let text = must(&mut checkout.imgbuild("diff"));
    assert_says(
        &text,
        &[
            "! adds the right of the etcd user kube-apiserver-etcd-client to write /*",
            "! etc/etcd/kubernetes.pem certifies different names",
        ],
    );

    checkout.commit();
    checkout.sh("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ours -days 9000 -keyout ca.private -out ca.crt 2>&1");
    checkout.edit("[pki]\n", "[pki]\nca_cert = \"ca.crt\"\n");
    assert_says(
        &must(&mut checkout.imgbuild("diff")),
        &["! the owner's CA differs"],
    );
}

#[test]
fn changes_on_no_node_are_differences() {
    let checkout = Checkout::new(SERVICE, &[("word.j2", "word = {{ secret.word }}\n")]);
    for (sections, says) in [
        (
            "[[pki.client]]\nname = 'tool'\ncommon_name = 'root'\n",
            "! adds the certificate tool.crt, for CN=root",
        ),
        (
            "key = 'rsa-4096'\n",
            "! the client tool gets a key of the type rsa-4096",
        ),
        (
            "[[secret]]\nname = 'word'\n[[admin.file]]\npath = 'word'\ntemplate = 'word.j2'\n",
            "+word = <hidden:secret.word>",
        ),
    ] {
        checkout.append(sections);
        assert_says(
            &must(&mut checkout.imgbuild("diff")),
            &["changes in admin/:", says],
        );
        must_fail(&mut checkout.imgbuild("diff --exit-code"), 8);
        checkout.commit();
    }
    checkout.edit("[image]\n", "[image]\nsize = '2G'\n");
    checkout.edit("restart = [\"app.service\"]", "restart = []");
    let says = [
        "image.size changes",
        "etc/app.conf restarts different units",
    ];
    assert_says(&must(&mut checkout.imgbuild("diff")), &says);
}

#[test]
fn forecast_names_the_obstacle_and_its_flag() {
    let checkout = Checkout::new("", &[]);
    let recipe = recipe_copy(checkout.0.path(), "pi-2node");
    checkout.commit();
    let diff = |options: &str| checkout.sh(&format!("imgbuild diff pi-2node.toml {options}"));
    replace_in(
        &recipe,
        "[image]\n",
        "[kernel]\nargs = ['probe=1']\n[image]\n",
    );
    let text = diff("");
    assert_eq!(
        text.matches("! needs --allow-kernel-change").count(),
        1,
        "{text}"
    );
    let json = message(&diff("--json"));
    let flag = &json["data"]["nodes"][1]["obstacles"][0]["flag"];
    assert_eq!(flag, "--allow-kernel-change");

    replace_in(
        &recipe,
        "[image]\n",
        "[image]\nconfig_txt = ['gpu_mem=32']\n",
    );
    let text = diff("");
    assert_says(
        &text,
        &["! is refused: `image.config_txt`", "flash --keep-state"],
    );
    assert!(!text.contains("reboots"), "{text}");
}

#[test]
fn compares_two_recipes_with_different_nodes() {
    let checkout = Checkout::new(SERVICE, &[]);
    checkout.sh("cp debian-3node.lock prod.lock && sed 's/node2/prod2/; s/size = 1/size = 2/' debian-3node.toml >prod.toml");
    let text = must(&mut checkout.imgbuild("diff prod.toml"));
    assert_says(
        &text,
        &["prod2 is compared with node2", "-size = 1\n    +size = 2"],
    );
}

const SECRETS: &str = r#"
[[secret]]
name = "derived"

[[secret]]
name = "tracked"
source = "tracked.txt"

[[secret]]
name = "untracked"
source = "untracked.private"

[[file]]
path = "/etc/rendered"
template = "rendered.j2"

[[file]]
path = "/etc/closed"
content = "marker-inline-1"
mode = "0600"

[[file]]
path = "/etc/ignored"
source = "ignored.private"

[[file]]
path = "/etc/url"
content = "https://user:marker-url-1@example.org/"
"#;

const TEMPLATE: &str = "plain = 1
{% for value in [secret.derived, secret.tracked, secret.untracked] %}
{{ value }} 1
{{ value | b64encode }} 1
{{ value | upper }} 1
{{ value[:12] }} 1
{{ value | reverse }} 1
{{ value | password_hash('sha512') }} 1
{% endfor %}
";

#[test]
fn no_secret_appears_in_any_form() {
    let files = [
        ("rendered.j2", TEMPLATE),
        ("tracked.txt", "marker-tracked-1"),
        ("untracked.private", "marker-untracked-1"),
        ("ignored.private", "marker-ignored-1"),
    ];
    let checkout = Checkout::new(SECRETS, &files);
    checkout.sh("sed -i 's/ 1$/ 2/; s/\\(marker-[a-z]*\\)-1/\\1-2/' rendered.j2 tracked.txt *.private *.toml");
    let mut secret = imgbuild();
    secret.current_dir(&checkout.0);
    let derived = must(secret.args(["secret", "show", RECIPE, "derived"]));
    let shell = must(&mut checkout.imgbuild("show --node node1 --file /bin/sh"));
    assert_eq!(shell, "-> dash\n");
    let mut lines = vec![
        "diff".to_owned(),
        "diff --all".to_owned(),
        "diff --json".to_owned(),
    ];
    lines.extend(
        ["rendered", "closed", "url"].map(|file| format!("show --node node1 --file /etc/{file}")),
    );
    let outputs = lines.iter().map(|line| run(&mut checkout.imgbuild(line)));
    let outputs: Vec<String> = outputs
        .map(|output| String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
        .collect();
    assert_says(
        &outputs[1],
        &[
            "+plain = 2",
            "etc/closed (content not shown)",
            "not compared, because they cannot be read in both states: ignored.private, untracked.private",
        ],
    );
    let all = outputs.concat().to_lowercase();
    assert!(!all.contains("$6$") && !all.contains("marker-"), "{all}");
    for value in [derived.trim(), "marker-tracked-2", "marker-untracked-2"] {
        for form in [
            value[..12].to_owned(),
            STANDARD.encode(&value[..12]),
            value.chars().rev().collect(),
        ] {
            assert!(!all.contains(&form.to_lowercase()), "{form} in {all}");
        }
    }
}

/// Builds the layers, and returns the mode and content of each of node1's paths.
fn unpack_node(checkout: &Checkout) -> BTreeMap<String, String> {
    checkout.sh("rm -rf out");
    must(&mut checkout.imgbuild("build --format layers --node node1 --out out"));
    let mut paths = BTreeMap::new();
    // The other layers do not change here, and take long to unpack.
    let is_changing = |layer: &&PathBuf| {
        ["/20-", "/15-files"]
            .iter()
            .any(|prefix| layer.to_str().unwrap().contains(prefix))
    };
    for layer in files_below(&checkout.path("out/layers"))
        .iter()
        .filter(is_changing)
    {
        let dir = scratch();
        let root = dir.path().join("root");
        unsquash(layer, &root);
        let list = must(
            Command::new("find")
                .arg(&root)
                .args(["!", "-type", "d", "-printf", "%P\\n"]),
        );
        paths.extend(
            list.lines()
                .map(|path| (path.to_owned(), describe(&root.join(path)))),
        );
    }
    paths
}

fn describe(file: &Path) -> String {
    if let Ok(target) = fs_err::read_link(file) {
        return target.display().to_string();
    }
    let mode = fs_err::metadata(file).unwrap().permissions().mode();
    format!("{mode:o} {}", sha256(file))
}

/// Returns a recipe's sections with random files, units, users and settings.
fn draw_sections(rng: &mut StdRng) -> String {
    let sections = (0..12).filter_map(|index| {
        let value = rng.random_range(0..3u8).checked_sub(1)?;
        Some(match index % 6 {
            0 => format!("[[file]]\npath = \"/etc/d{index}/file\"\ncontent = \"{value}\""),
            1 => format!("[[file]]\npath = \"/etc/mode{index}\"\ncontent = \"a\"\nmode = \"06{}0\"", value * 4),
            2 => format!("[[file]]\npath = \"/opt/public{index}\"\ncontent = \"{value}\"\npublic = true"),
            3 => format!("[[unit]]\nname = \"u{index}.service\"\nwanted_by = [\"multi-user.target\"]\ncontent = \"[Service]\\nExecStart=sleep {value}\""),
            4 => format!("[[secret]]\nname = \"s{index}\"\ngeneration = {}\n[[file]]\npath = \"/etc/s{index}\"\nsecret = \"s{index}\"", value + 1),
            _ => format!("[[pki.server]]\nname = \"web{index}\"\ndir = \"/etc/web{index}\"\nsans = [\"w{value}.example.org\"]"),
        })
    });
    sections.map(|section| format!("\n{section}\n")).collect()
}

#[test]
fn changed_paths_equal_those_of_the_unpacked_layers() {
    let checkout = Checkout::new(SERVICE, &[]);
    let base = fs_err::read_to_string(checkout.path(RECIPE)).unwrap();
    let (mut rng, mut before) = (StdRng::seed_from_u64(1), unpack_node(&checkout));
    for round in 0..6 {
        fs_err::write(
            checkout.path(RECIPE),
            base.clone() + &draw_sections(&mut rng),
        )
        .unwrap();
        let after = unpack_node(&checkout);
        let paths = before.keys().chain(after.keys()).map(String::as_str);
        let expected: BTreeSet<&str> = paths
            .filter(|path| before.get(*path) != after.get(*path))
            .collect();
        let diff = checkout.diff_json();
        let files = diff["nodes"][1]["files"].as_array().unwrap().iter();
        let found: BTreeSet<&str> = files.map(|file| file["path"].as_str().unwrap()).collect();
        assert_eq!(found, expected, "round {round}");
        assert!(!found.is_empty());
        checkout.commit();
        before = after;
    }
}

#[test]
fn why_names_the_dependents_of_a_package() {
    let checkout = Checkout::new("", &[]);
    let text = must(&mut checkout.imgbuild("why libssl3t64"));
    assert_says(&text, &["needed by", "libsystemd-shared"]);
    message(&must(&mut checkout.imgbuild("why libssl3t64 --json")));
}

#[test]
fn show_prints_any_file_of_a_node() {
    let checkout = Checkout::new("", &[]);
    let show =
        |path: &str| must(&mut checkout.imgbuild(&format!("show --node node1 --file {path}")));
    assert_says(&show("/etc/systemd/system/etcd.service"), &["--name=node1"]);
    assert_says(&show("/usr/lib/os-release"), &["ID=debian"]);
    assert!(!show("/etc/etcd/kubernetes-key.pem").contains("KEY"));
}

#[test]
fn checks_use_variables_and_replacing_those_of_a_base_is_reported() {
    let checkout = Checkout::new("", &[]);
    let checks =
        "[vars]\nport = 8080\n[updates]\nchecks = [\"echo {{ node.name }}:{{ vars.port }}\"]\n";
    checkout.append(checks);
    assert_says(&must(&mut checkout.imgbuild("diff")), &["echo node1:8080"]);
    checkout.sh("mv debian-3node.toml base.toml");
    let child = "extends = \"base.toml\"\n[updates]\nchecks = [\"true\"]\n";
    fs_err::write(checkout.path(RECIPE), child).unwrap();
    let output = run(&mut checkout.imgbuild("check"));
    let warnings = String::from_utf8(output.stderr).unwrap();
    assert_says(
        &warnings,
        &["replaces all such commands in the base recipe", "base.toml"],
    );
}

#[test]
fn unlocked_edit_is_named_and_the_node_layers_are_still_compared() {
    let checkout = Checkout::new(SERVICE, &[]);
    checkout.edit("colour = red", "colour = blue");
    checkout.edit("[image]\n", "[image]\npackages = [\n  'jq',\n]\n");
    let line = checkout.sh("grep -n jq *.toml | cut -d: -f1");
    let line = format!("{RECIPE}:{}: image.packages is \"jq\"", line.trim());
    let expected = ["+colour = blue", &line, "not compared: packages"];
    let text = must(&mut checkout.imgbuild("diff"));
    assert_says(&text, &expected);
    assert!(!text.contains("a deploy to"), "{text}");
    assert_says(&checkout.diff_json()["unlocked"].to_string(), &["jq"]);

    // No node can run a commit that does not match its lock.
    checkout.commit();
    assert_says(&must(&mut checkout.imgbuild("diff")), &expected);
    must_fail(&mut checkout.imgbuild("diff --exit-code"), 8);

    checkout.append("[[unit]]\nname = 'of-a-package.service'\nwanted_by = ['multi-user.target']\n");
    let text = must(&mut checkout.imgbuild("diff"));
    assert_says(&text, &[&line, "not compared: the nodes' systems"]);
}

#[test]
fn commands_in_the_error_about_an_unlocked_edit_build_without_it() {
    let checkout = Checkout::new("", &[("base.toml", "[image]\n")]);
    checkout.sh("sed -i '1i extends = \"base.toml\"' debian-3node.toml");
    checkout.commit();
    let build = |out: &str| checkout.imgbuild(&format!("build --format layers --out {out}"));
    must(&mut build("out"));
    let list_layers = |out: &str| checkout.sh(&format!("cat {out}/SHA256SUMS"));
    let follow_advice = |out: &str| {
        let error = must_fail(&mut build(out), 4);
        assert_says(&error, &["base.toml:2: image.packages", "imgbuild lock"]);
        let read_state = || checkout.sh("git status; git stash list; cat base.toml");
        let before = read_state();
        let commands = error
            .lines()
            .filter_map(|line| line.trim().strip_prefix('`'));
        for command in commands {
            let mut words = command.trim_end_matches('`').split(' ');
            let mut program = match words.next() {
                Some("git") => Command::new("git"),
                _ => imgbuild(),
            };
            must(program.current_dir(&checkout.0).args(words));
        }
        assert_eq!(list_layers(out), list_layers("out"));
        assert_eq!(read_state(), before);
    };
    checkout.sh("git config user.name test; git config user.email test@example.org");
    checkout.sh("echo \"packages = ['jq']\" >>base.toml");
    follow_advice("out-edited");
    checkout.commit();
    checkout.commit();
    follow_advice("out-committed");
    checkout.append("# more\n");
    follow_advice("out-both");

    // A commit with a different lock may have keys that have been replaced since.
    checkout.sh("sed -i 's/^epoch = .*/&\\ncertificates-before = 1/' debian-3node.lock");
    assert!(!must_fail(&mut build("out"), 4).contains("git "));
}
