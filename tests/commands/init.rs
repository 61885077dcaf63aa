//! `imgbuild init` writes buildable recipes from flags or interactive prompts, and does not
//! overwrite existing files.

use crate::support::fixtures::inputs::assert_says;
use crate::support::program::json_output::output_schema;
use crate::support::{imgbuild, must, must_fail, repository, scratch};
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG5vdCBhIGtleSBvZiBhbnlib2R5IGF0IGFsbCBoZXJl a@b";

fn init(dir: &Path, flags: &str) -> Command {
    let mut command = imgbuild();
    command.current_dir(dir).arg("init");
    command.args(flags.split_whitespace()).stdin(Stdio::null());
    command
}

#[test]
fn dns_defaults_to_the_gateway() {
    let dir = scratch();
    for (flags, expected) in [
        ("--gateway 10.9.0.1", "\ndns = [\"10.9.0.1\"]\n"),
        (
            "--gateway 10.9.0.1 --dns 9.9.9.9 --dns 1.1.1.1",
            "\ndns = [\"9.9.9.9\", \"1.1.1.1\"]\n",
        ),
        ("--gateway 10.9.0.1 --dns none", "\n# dns = []\n"),
        ("--gateway none", "\n# dns = []\n"),
        ("", "\ngateway = \"10.9.0.1\"\ndns = [\"10.9.0.1\"]\n"),
        ("--node a=10.9.0.1", "\n# dns = []\n"),
    ] {
        let flags = format!("--yes --force --name home --subnet 10.9.0.0/24 {flags}");
        must(&mut init(dir.path(), &flags));
        let text = fs_err::read_to_string(dir.path().join("recipes/home.toml")).unwrap();
        assert!(text.contains(expected), "{flags}:\n{text}");
    }
}

#[test]
fn creates_a_recipe_without_etcd() {
    let dir = scratch();
    let flags = "--yes --name dns --subnet 10.9.0.0/24 --no-etcd";
    let printed = must(&mut init(dir.path(), flags));
    assert_says(&printed, &["wrote recipes/dns.toml: 1 node. No etcd."]);
    let text = fs_err::read_to_string(dir.path().join("recipes/dns.toml")).unwrap();
    assert!(text.contains("\netcd = false\n") && text.contains("\nname = \"node-0\"\n"));
    assert_usable(dir.path(), "dns");
    must_fail(&mut init(dir.path(), "--no-etcd --source build"), 2);
}

/// Asserts that the recipe is valid and only lacks a lock.
#[track_caller]
fn assert_usable(dir: &Path, name: &str) {
    let shown = must(imgbuild().current_dir(dir).args(["show", name]));
    assert_says(&shown, &["has no lock", &format!("imgbuild lock {name}")]);
    let listed = must(imgbuild().current_dir(dir).arg("recipes"));
    assert!(listed.contains(&format!("recipes/{name}.toml")), "{listed}");
}

#[test]
fn creates_a_recipe_from_flags() {
    let dir = scratch();
    fs_err::write(dir.path().join("key.pub"), format!("{KEY}\n")).unwrap();
    let flags = "--name home --board vm --nodes 3 --subnet 10.9.0.0/24 --gateway 10.9.0.1 \
                 --dns 10.9.0.1 --source build --ssh-key key.pub";
    let printed = must(&mut init(dir.path(), flags));
    assert_says(
        &printed,
        &[
            "wrote recipes/home.toml",
            "2 of 3 members",
            "imgbuild lock home",
        ],
    );
    assert_usable(dir.path(), "home");
    let file = dir.path().join("recipes/home.toml");
    let text = fs_err::read_to_string(&file).unwrap();
    for line in [
        "name = \"home\"",
        "source = \"build\"",
        "gateway = \"10.9.0.1\"",
        "dns = [\"10.9.0.1\"]",
        "address = \"10.9.0.12\"",
    ] {
        assert!(text.lines().any(|it| it == line), "no {line} in\n{text}");
    }
    assert!(text.contains(KEY), "{text}");

    // An existing file is only overwritten with `--force`.
    fs_err::write(&file, "mine").unwrap();
    let error = must_fail(&mut init(dir.path(), flags), 7);
    assert_says(&error, &["recipes/home.toml already exists", "--force"]);
    assert_eq!(fs_err::read_to_string(&file).unwrap(), "mine");
    must(&mut init(dir.path(), &format!("{flags} --force")));
    assert_eq!(fs_err::read_to_string(&file).unwrap(), text);
    let left = fs_err::read_dir(dir.path().join("recipes"))
        .unwrap()
        .count();
    assert_eq!(left, 2, "more than the recipe and a .gitignore");
}

#[test]
fn accepts_custom_node_names_and_output_path() {
    let dir = scratch();
    let flags = "--name two --board raspberry-pi --arch armhf --subnet 192.168.7.0/24 \
                 --node left=192.168.7.5 --node right=192.168.7.6 --wifi home --wifi-country DE \
                 --out two.toml --json";
    let output = init(dir.path(), flags).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let line = serde_json::from_slice(&output.stdout).unwrap();
    assert!(output_schema().is_valid(&line), "{line}");
    assert_eq!(line["type"], "init");
    assert_eq!(line["data"]["path"], "two.toml");
    let events = String::from_utf8(output.stderr).unwrap();
    assert_says(&events, &["warning", "no gateway"]);
    assert!(!events.contains("members"), "{events}");
    let recipe = fs_err::read_to_string(dir.path().join("two.toml")).unwrap();
    assert_says(
        &recipe,
        &["[network.wifi]", "two.passphrase", "name = \"right\""],
    );
    must(
        imgbuild()
            .current_dir(dir.path())
            .args(["show", "./two.toml"]),
    );
}

#[test]
fn reports_missing_or_invalid_flags_without_writing() {
    let dir = scratch();
    let error = must_fail(&mut init(dir.path(), ""), 2);
    assert_says(
        &error,
        &["--name", "--board", "--subnet", "--nodes", "--yes"],
    );
    let error = must_fail(&mut init(dir.path(), "--yes"), 2);
    assert_says(&error, &["--name", "--subnet"]);
    assert!(!error.contains("--board"), "{error}");
    let good = "--yes --name a --subnet 10.0.0.0/24";
    for (flags, code, says) in [
        ("--nodes 0", 2, "--nodes"),
        ("--nodes 3 --node a=10.0.0.1", 2, "--nodes"),
        ("--node a", 2, "NAME=ADDRESS"),
        ("--gateway 10.1.0.1", 3, "10.1.0.1"),
        ("--node a=10.1.0.7", 3, "10.1.0.7"),
        ("--arch armhf", 3, "armhf"),
        ("--wifi x --wifi-country DE", 3, "wifi"),
        ("--ssh-key nowhere.pub", 1, "nowhere.pub"),
    ] {
        let error = must_fail(&mut init(dir.path(), &format!("{good} {flags}")), code);
        assert_says(&error, &[says]);
    }
    must_fail(
        &mut init(dir.path(), "--yes --name a --subnet 10.0.0.0/30"),
        3,
    );
    assert_eq!(fs_err::read_dir(dir.path()).unwrap().count(), 0);
}

/// Runs `imgbuild init` on a pseudo-terminal using script(1), types `answers`, and returns the
/// output. An unexpected extra prompt times out and fails the test.
#[track_caller]
fn interview(dir: &Path, flags: &str, answers: &[&str]) -> String {
    let program = env!("CARGO_BIN_EXE_imgbuild");
    let mut script = Command::new("timeout")
        .args(["--foreground", "60", "script", "--quiet", "--return"])
        .arg("--command")
        .arg(format!("{program} init {flags}"))
        .arg("/dev/null")
        .current_dir(dir)
        .env("HOME", dir)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = script.stdin.take().unwrap();
    writeln!(input, "{}", answers.join("\n")).unwrap();
    let output = script.wait_with_output().unwrap();
    drop(input);
    let printed = String::from_utf8_lossy_owned(output.stdout);
    assert!(output.status.success(), "{printed}");
    // Raw parse errors from the standard library must not leak through.
    for raw in ["invalid digit", "invalid IP address syntax"] {
        assert!(!printed.contains(raw), "{printed}");
    }
    printed
}

#[test]
fn prompts_again_after_an_invalid_answer() {
    let dir = scratch();
    let answers = [
        "Not A Name",
        "asked",
        "toaster",
        "",
        "arm64",
        "xen",
        "Hyper-V",
        "none",
        "10.3.0.1 here",
        "10.3.0.1",
        "x",
        "2",
        "only-one",
        "left right",
        "",
        "",
    ];
    let printed = interview(dir.path(), "--subnet 10.3.0.0/24", &answers);
    assert_says(
        &printed,
        &[
            "Cluster name: ",
            "host name label",
            "[vm]: ",
            "expected vm, physical or raspberry-pi",
            "amd64 or arm64",
            "other gives raw images",
            "Name servers [none]: ",
            "Number of nodes [3]: ",
            "expected a number from 1 to 99",
            "one name for each node",
            "wrote recipes/asked.toml: 2 nodes.",
            "no failure",
        ],
    );
    assert_usable(dir.path(), "asked");
    let recipe = fs_err::read_to_string(dir.path().join("recipes/asked.toml")).unwrap();
    assert_says(
        &recipe,
        &[
            "arch = \"arm64\"",
            "\nformats = [\"vhdx\"]",
            "dns = [\"10.3.0.1\"]",
            "name = \"right\"",
            "address = \"10.3.0.11\"",
        ],
    );
    assert!(!recipe.contains("10.3.0.12"), "{recipe}");
}

#[test]
fn only_a_format_changes_the_disks_that_scripts_get() {
    for (flag, is_thin) in [("--format qcow2", true), ("--yes", false)] {
        let dir = scratch();
        must(&mut init(
            dir.path(),
            &format!("--name home --nodes 1 --subnet 10.3.0.0/24 {flag}"),
        ));
        assert_usable(dir.path(), "home");
        let recipe = fs_err::read_to_string(dir.path().join("recipes/home.toml")).unwrap();
        for line in ["\nsize = \"8G\"", "\nformats = [\"qcow2\"]"] {
            assert_eq!(recipe.contains(line), is_thin, "{recipe}");
        }
    }
}

#[test]
fn default_answers_give_nodes_a_gateway_and_the_time() {
    let dir = scratch();
    let mut answers = vec!["home", "raspberry-pi", "", "192.168.1.0/24"];
    answers.extend([""; 7]);
    let printed = interview(dir.path(), "", &answers);
    assert!(!printed.contains("warning"), "{printed}");
    let recipe = fs_err::read_to_string(dir.path().join("recipes/home.toml")).unwrap();
    assert_says(
        &recipe,
        &["\ngateway = \"192.168.1.1\"", "\ndns = [\"192.168.1.1\"]"],
    );
}

#[test]
fn creates_a_recipe_for_servers_in_different_networks() {
    let (asked, flagged) = (scratch(), scratch());
    let (a, b) = ("203.0.113.5/26@203.0.113.1", "198.51.100.7@172.31.1.1");
    let addresses = format!("{a} {b}");
    let answers = [
        "physical",
        "",
        "none",
        "",
        "a b",
        "203.0.113.5 198.51.100.7",
        &addresses,
        "",
    ];
    let printed = interview(asked.path(), "--name rented --nodes 2", &answers);
    assert_says(
        &printed,
        &["PCs and servers", "nor a gateway", "`firewall.clients`"],
    );
    let flags = format!("--name rented --hardware physical --node a={a} --node b={b}");
    must(&mut init(flagged.path(), &flags));

    let text = |dir: &Path| fs_err::read_to_string(dir.join("recipes/rented.toml")).unwrap();
    assert_eq!(text(asked.path()), text(flagged.path()));
    assert_says(
        &text(asked.path()),
        &[
            "hardware = \"physical\"",
            "enabled = true",
            "\"203.0.113.5/26\"",
            "network.gateway = \"172.31.1.1\"",
        ],
    );
    assert_usable(asked.path(), "rented");
}

#[test]
fn keeps_the_nodes_from_flags_when_it_asks_for_the_subnet() {
    let dir = scratch();
    let flags = "--name home --board vm --arch amd64 --node x=10.3.0.7 --node y=10.3.0.8";
    let printed = interview(dir.path(), flags, &["", "10.3.0.0/24", "10.3.0.1", "", ""]);
    assert_says(&printed, &["wrote recipes/home.toml: 2 nodes."]);
}

/// Each answer is validated against the earlier ones, and no answer is lost.
#[test]
fn validates_each_answer_immediately() {
    let dir = scratch();
    fs_err::create_dir(dir.path().join("recipes")).unwrap();
    fs_err::write(dir.path().join("recipes/taken.toml"), "").unwrap();
    fs_err::write(dir.path().join("key.pub"), format!("{KEY}\n")).unwrap();
    let answers = [
        "taken",
        "home",
        "pi5",
        "pi",
        "raspberry-pi",
        "armhf",
        "192.168.7.1",
        "192.168.7.0/24",
        "10.0.0.1",
        "192.168.7.1",
        "",
        "2",
        "",
        "192.168.7.1 192.168.7.5",
        "192.168.7.4 192.168.7.5",
        "Home Sweet Home",
        "Germany",
        "de",
        "~/none.pub",
        "~/key.pub",
    ];
    let printed = interview(dir.path(), "", &answers);
    assert_says(
        &printed,
        &[
            "recipes/taken.toml already exists",
            "needs a newer kernel",
            "init --from pi5-3node",
            "did you mean \"raspberry-pi\"?",
            "is not a subnet",
            "10.0.0.1",
            "address",
            "ISO 3166-1",
            "none.pub",
            "put the passphrase of Home Sweet Home into recipes/home.passphrase",
        ],
    );
    let recipe = fs_err::read_to_string(dir.path().join("recipes/home.toml")).unwrap();
    let lines = [
        "arch = \"armhf\"",
        "gateway = \"192.168.7.1\"",
        "dns = [\"192.168.7.1\"]",
        "address = \"192.168.7.4\"",
        "ssid = \"Home Sweet Home\"",
        "country = \"DE\"",
        KEY,
    ];
    assert_says(&recipe, &lines);
}

#[test]
fn validates_flags_before_prompting() {
    let dir = scratch();
    let program = env!("CARGO_BIN_EXE_imgbuild");
    let flags = "--subnet 10.3.0.0/24 --gateway 10.4.0.1";
    let output = Command::new("script")
        .args(["--quiet", "--return", "--command"])
        .arg(format!("{program} init {flags}"))
        .arg("/dev/null")
        .current_dir(dir.path())
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy_owned(output.stdout);
    assert_eq!(output.status.code(), Some(3), "{printed}");
    assert_says(&printed, &["10.4.0.1"]);
    assert!(!printed.contains("Cluster name"), "{printed}");
}

#[test]
fn copies_every_built_in_recipe_with_its_files() {
    for builtin in imgbuild_recipe::builtin::ALL.iter() {
        let dir = scratch();
        let flags = format!("--from {} --name mine", builtin.name);
        must(&mut init(dir.path(), &flags));
        assert_usable(dir.path(), "mine");
        let text = fs_err::read_to_string(dir.path().join("recipes/mine.toml")).unwrap();
        assert!(text.contains("\nname = \"mine\"\n"), "{text}");

        // The embedded list of files is complete.
        let original = repository().join("recipes").join(builtin.name);
        if original.exists() {
            let copy = dir.path().join("recipes/mine");
            must(Command::new("diff").arg("-r").arg(original).arg(copy));
        }
        let again = must_fail(&mut init(dir.path(), &flags), 7);
        assert_says(&again, &["recipes/mine.toml already exists"]);
    }
    let unknown = must_fail(&mut init(scratch().path(), "--from vm-3nodes"), 2);
    assert_says(&unknown, &["vm-3node"]);
}

#[test]
fn asks_for_the_pi_model_and_takes_none_for_an_answer() {
    let flags = "--name home --board raspberry-pi --subnet 10.3.0.0/24 --gateway 10.3.0.1 \
                 --dns 10.3.0.1 --node a=10.3.0.7";
    for (model, arch) in [("2", "armhf"), ("Zero 2 W", "arm64"), ("Pi 5", "arm64")] {
        let dir = scratch();
        let printed = interview(dir.path(), flags, &["1", model, "none", "none"]);
        assert_says(&printed, &["Raspberry Pi model", "not supported"]);
        let recipe = fs_err::read_to_string(dir.path().join("recipes/home.toml")).unwrap();
        assert_says(&recipe, &[&format!("arch = \"{arch}\"")]);
        assert!(!recipe.contains("ssid"), "{recipe}");
        let backports = "[[package]]\nname = \"linux-image-arm64\"\nsuite = \"trixie-backports\"";
        assert_eq!(recipe.contains(backports), model == "Pi 5", "{recipe}");
    }
}
