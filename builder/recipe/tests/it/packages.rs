//! Tests for package settings: Essential packages, documentation, the kernel, debconf answers,
//! scripts and suites.

use crate::common::{GOOD, changed, rendered};
use imgbuild_recipe::resolved::BaseSpec;
use imgbuild_recipe::{LockInputs, Recipe, load, public_recipe};

fn recipe(image: &str, rest: &str) -> Recipe {
    let text = format!(
        "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n{image}\n[network]\n\
         subnet = \"10.0.0.0/24\"\n{rest}"
    );
    load(&text, "home.toml").unwrap()
}

const NODES: &str = "[[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n\
                     [[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\n";

fn names(names: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    names.into_iter().map(|name| name.to_string()).collect()
}

fn answers(base: &BaseSpec) -> Vec<String> {
    base.debconf
        .iter()
        .map(|(question, answer)| format!("{question}={answer}"))
        .collect()
}

#[test]
fn defaults_match_a_standard_debian_system() {
    let recipe = recipe("", NODES);
    let [base] = recipe.bases()[..] else { panic!() };
    assert!(base.essential && !base.docs && base.debconf.is_empty());
    assert_eq!(base.kernel_package.to_string(), "generic");
    assert!(base.backports.is_empty() && base.skipped_scripts.is_empty());
}

#[test]
fn node_overrides_package_settings() {
    let recipe = recipe(
        "essential = false\nkernel = \"generic\"\n[image.debconf]\n\
         \"postfix/mailname\" = \"example.org\"\n\"tzdata/Areas\" = \"Europe\"",
        &format!(
            "[[package]]\nname = \"htop\"\nsuite = \"trixie-backports\"\nscript = \"skip\"\n\
             [[package]]\nname = \"less\"\nscript = \"skip\"\n{NODES}\
             image.docs = true\nimage.essential = true\nimage.kernel = \"linux-image-rt-amd64\"\n\
             image.debconf.\"tzdata/Areas\" = \"Asia\"\n\
             [[node.package]]\nname = \"htop\"\nscript = \"skip\"\n"
        ),
    );
    let [a, b] = recipe.bases()[..] else { panic!() };
    assert_eq!((a.essential, a.docs), (false, false));
    assert_eq!((b.essential, b.docs), (true, true));
    assert_eq!(a.kernel_package.to_string(), "generic");
    assert_eq!(b.kernel_package.to_string(), "linux-image-rt-amd64");
    assert_eq!(
        answers(a),
        ["postfix/mailname=example.org", "tzdata/Areas=Europe"]
    );
    assert_eq!(
        answers(b),
        ["postfix/mailname=example.org", "tzdata/Areas=Asia"]
    );
    assert_eq!(names(&a.backports), ["htop"]);
    assert_eq!(names(&b.backports), [""; 0]);
    assert_eq!(names(&a.skipped_scripts), ["htop", "less"]);
    assert_eq!(names(&b.skipped_scripts), ["htop", "less"]);
}

#[test]
fn time_zone_is_set_through_tzdata() {
    let recipe = recipe(
        "timezone = \"Europe/Berlin\"",
        &format!("{NODES}image.timezone = \"Asia/Tokyo\"\n"),
    );
    let [a, b] = recipe.bases()[..] else { panic!() };
    assert_eq!(names(&a.packages), ["tzdata"]);
    assert_eq!(
        answers(a),
        ["tzdata/Areas=Europe", "tzdata/Zones/Europe=Berlin"]
    );
    assert_eq!(answers(b), ["tzdata/Areas=Asia", "tzdata/Zones/Asia=Tokyo"]);
    // tzdata has no programs, so it does not pull in all kernel modules.
    assert!(!recipe.all_nodes().has_all_modules());
}

#[test]
fn utc_needs_tzdata_only_to_override_another_zone() {
    let plain = recipe("timezone = \"UTC\"", NODES);
    assert_eq!(plain, recipe("", NODES));
    let back = recipe(
        "timezone = \"Europe/Berlin\"",
        &format!("{NODES}image.timezone = \"UTC\"\n"),
    );
    assert_eq!(
        answers(back.bases()[1]),
        ["tzdata/Areas=Etc", "tzdata/Zones/Etc=UTC"]
    );
}

#[test]
fn lock_inputs_include_keys_that_select_packages() {
    let inputs = |image: &str, rest: &str| {
        let inputs = LockInputs::of(&recipe(image, rest));
        inputs
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .filter(|input| {
                !["image.board", "image.arch"]
                    .iter()
                    .any(|key| input.starts_with(key))
            })
            .collect::<Vec<_>>()
    };
    const OLD: &str = "essential = false\nkernel = \"cloud\"\nkernel_modules = \"needed\"";
    let plain = inputs(OLD, NODES);
    assert_eq!(inputs(&format!("{OLD}\ndocs = true"), NODES), plain);
    let new = |image: &str, rest: &str| {
        let all = inputs(image, rest);
        all.into_iter()
            .filter(|input| !plain.contains(input))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        new("", NODES),
        [
            "image.essential=yes",
            "image.kernel=generic",
            "image.kernel_modules=auto"
        ]
    );
    let backports = "[[package]]\nname = \"htop\"\nsuite = \"trixie-backports\"\n";
    assert_eq!(
        new(OLD, &format!("{backports}{NODES}")),
        ["package.htop.suite=trixie-backports"]
    );
    let own = "[[package]]\nname = \"htop\"\nsource = \"debs/htop_1_all.deb\"\n";
    assert_eq!(
        new(OLD, &format!("{own}{NODES}")),
        ["package.htop.source=debs/htop_1_all.deb"]
    );
    let docker = "[[repository]]\nname = \"docker\"\nurl = \"https://download.docker.com/linux/debian/\"\n\
                  suite = \"trixie\"\ncomponents = [\"stable\"]\nsigned_by = \"docker.asc\"\n\
                  [[package]]\nname = \"htop\"\nrepository = \"docker\"\n";
    assert_eq!(
        new(OLD, &format!("{docker}{NODES}")),
        [
            "package.htop.repository=docker",
            "repository.docker=https://download.docker.com/linux/debian trixie stable"
        ]
    );
    assert_eq!(
        new(&format!("{OLD}\ntimezone = \"Europe/Berlin\""), NODES),
        ["image.timezone=yes"]
    );
    assert_eq!(
        new(OLD, &format!("{NODES}image.essential = true\n")),
        ["node.b.image.essential=yes"]
    );
}

macro_rules! mistakes {
    ($($name:ident: $from:literal => $to:expr;)*) => {$(
        #[test]
        fn $name() {
            insta::assert_snapshot!(stringify!($name), rendered(&changed(&[($from, $to)])));
        }
    )*};
}

mistakes! {
    kernel_form: "board = \"vm\"" => "board = \"vm\"\nkernel = \"lowlatency\"";
    debconf_forms: "[network]" => "[image.debconf]\nAreas = \"Europe\"\n\"a/b\" = true\n[network]";
    timezone_form: "board = \"vm\"" => "board = \"vm\"\ntimezone = \"CET\"";
    timezone_answered_twice: "board = \"vm\"" => "board = \"vm\"\ntimezone = \"Europe/Berlin\"\n[image.debconf]\n\"tzdata/Areas\" = \"Asia\"";
    kernel_among_packages: "address = \"10.0.0.10\"" => "address = \"10.0.0.10\"\npackages = [\"linux-image-amd64\"]";
    nothing_said: "[[node]]" => "[[package]]\nname = \"htop\"\n[[node]]";
    two_sections: "[[node]]" => "[[package]]\nname = \"htop\"\nscript = \"skip\"\n[[package]]\nname = \"htop\"\nscript = \"skip\"\n[[node]]";
    two_places: "[[node]]" => "[[package]]\nname = \"htop\"\nsource = \"htop.deb\"\nsuite = \"trixie-backports\"\n[[node]]";
    unsigned_repository: "[[node]]" => "[[repository]]\nname = \"docker\"\nurl = \"https://download.docker.com/linux/debian\"\nsuite = \"trixie\"\n[[node]]";
    repository_forms: "[[node]]" => "[[repository]]\nname = \"trixie\"\nurl = \"deb [arch=amd64] https://download.docker.com/linux/debian trixie stable\"\nsuite = \"$(lsb_release -cs)\"\ncomponents = [\"stable test\"]\nsigned_by = \"/etc/apt/keyrings/docker.asc\"\n[[node]]";
    repository_of_deb822: "[[node]]" => "[[repository]]\nname = \"docker\"\nURIs = \"https://download.docker.com/linux/debian\"\nSuites = \"trixie\"\nSigned-By = \"docker.asc\"\n[[node]]";
    repository_of_cloud_init: "[[node]]" => "[apt.sources.docker]\nsource = \"deb https://download.docker.com/linux/debian trixie stable\"\n[[node]]";
    flat_repository_with_components: "[[node]]" => "[[repository]]\nname = \"k8s\"\nurl = \"https://pkgs.k8s.io/core:/stable:/v1.35/deb\"\nsuite = \"/\"\ncomponents = [\"main\"]\nsigned_by = \"k8s.asc\"\n[[node]]";
    two_repositories: "[[node]]" => "[[repository]]\nname = \"a\"\nurl = \"https://a.example\"\nsuite = \"/\"\nsigned_by = \"a.asc\"\n[[repository]]\nname = \"a\"\nurl = \"https://b.example\"\nsuite = \"/\"\nsigned_by = \"a.asc\"\n[[node]]";
    unknown_repository: "[[node]]" => "[[package]]\nname = \"htop\"\nrepository = \"docker\"\n[[node]]";
    source_form: "[[node]]" => "[[package]]\nname = \"htop\"\nsource = \"/tmp/htop.deb\"\n[[package]]\nname = \"less\"\nsource = \"less.rpm\"\n[[node]]";
    words: "[[node]]" => "[[package]]\nname = \"htop\"\nscript = \"ignore\"\nsuite = \"sid\"\n[[node]]";
}

#[test]
fn rejects_cloud_kernel_on_raspberry_pi() {
    let text = "[cluster]\nname = \"home\"\n[image]\nboard = \"raspberry-pi\"\nkernel = \"cloud\"\n\
                [network]\nsubnet = \"10.0.0.0/24\"\n";
    insta::assert_snapshot!("cloud_on_a_pi", rendered(&format!("{text}{NODES}")));
}

#[test]
fn harmless_files_do_not_select_all_modules() {
    for (path, keys, expected) in [
        ("/etc/motd", "", false),
        ("/etc/motd", "public = true", false),
        ("/etc/profile.d/own.sh", "", false),
        ("/etc/profile.d/own.sh", "mode = '0755'", true),
        ("/etc/motd-other", "", true),
        ("/etc/modules-load.d/own.conf", "", true),
    ] {
        let text = format!("{GOOD}\n[[file]]\npath = '{path}'\ncontent = ''\n{keys}");
        let full = load(&text, "home.toml").unwrap();
        assert_eq!(
            full.all_nodes().has_all_modules(),
            expected,
            "{path} {keys}"
        );
        let published = load(&public_recipe(&text, &full).unwrap(), "home.toml").unwrap();
        assert_eq!(
            published.all_nodes().has_all_modules(),
            expected,
            "{path} {keys}"
        );
    }
}

#[test]
fn scripts_on_a_signed_node_need_encryption() {
    let rest = format!("[[package]]\nname = \"slapd\"\nscript = \"node\"\n{NODES}");
    let text = format!(
        "cluster.name = \"home\"\nnetwork.subnet = \"10.0.0.0/24\"\n\
         [image]\nboard = \"vm\"\nsecure_boot = \"own\"\n{rest}"
    );
    insta::assert_snapshot!("node_scripts_without_encryption", rendered(&text));
    let encrypted = recipe("secure_boot = \"own\"\nencrypt = \"tpm2\"", &rest);
    assert_eq!(
        LockInputs::of(&encrypted).get("package.slapd.script"),
        Some("node")
    );
}
