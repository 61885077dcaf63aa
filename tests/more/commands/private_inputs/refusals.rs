//! Builds refuse to publish a private input.

use super::Plain;
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::servers::apt_repository::{Made, Repository};
use crate::support::{imgbuild, must, must_fail, variant};

const VALUE: &str = "a-value-that-must-stay-private";
const SITE: &str = "[[file]]\npath = \"/srv/www\"\nsource = \"site/\"\npublic = true\n";
const TOKEN: &str = "[[secret]]\nname = \"token\"\nsource = \"private\"\n";

/// Returns a recipe with a public tree, which has a copy of the file `private`.
fn with_copy() -> Plain {
    let plain = Plain::new();
    plain.sh(&format!(
        "echo {VALUE} >private && chmod 600 private && mkdir site && cp private site/copy"
    ));
    plain
}

#[test]
fn public_tree_may_not_contain_a_file_that_an_option_names() {
    let plain = with_copy();
    plain.write(SITE);
    must(&mut plain.imgbuild("show"));
    plain.sh("minisign -G -W -p key.pub -s key");
    for (line, role) in [
        ("build --secret private", "the cluster's secret"),
        ("release --secret private", "the cluster's secret"),
        ("build --identity private", "the key that decrypts secrets"),
        ("release --ca-key private", "the key of your CA"),
        ("build --cache-sign-key private", "signing key for caches"),
        (
            "release --sign-key key --sign-passphrase private",
            "the passphrase of the signing key",
        ),
    ] {
        let error = must_fail(plain.imgbuild(line).arg("--offline"), 3);
        assert_says(&error, &["site/copy", "is public", role]);
        assert!(!error.contains(VALUE), "{error}");
    }
    for (variable, role) in [("IMGBUILD_IDENTITY", "decrypts"), ("NETRC", "logins")] {
        let error = must_fail(plain.imgbuild("build").env(variable, "private"), 3);
        assert_says(&error, &["site/copy", role]);
    }
    plain.sh("cp key site");
    let error = must_fail(&mut plain.imgbuild("release --sign-key key"), 3);
    assert_says(&error, &["site/key", "signing key for releases"]);
}

#[test]
fn public_tree_may_not_contain_a_value_that_the_recipe_names() {
    let plain = with_copy();
    let lock = plain.recipe.with_extension("lock");
    let locked = fs_err::read_to_string(&lock).unwrap();
    let mirror = format!("mirrors = [\"https://me:{VALUE}@mirror.invalid\"]");
    for (image, sections, input, role) in [
        ("", TOKEN.to_owned(), "", "the secret token"),
        (
            "",
            "[pki]\nca_cert = \"absent\"\nca_key = \"private\"\n".to_owned(),
            "",
            "the key of your CA",
        ),
        (
            "secure_boot = \"own\"\nboot_cert = \"absent\"\nboot_key = \"private\"",
            String::new(),
            "\"image.secure_boot\" = \"own\"",
            "your Secure Boot key",
        ),
        (&mirror, String::new(), "", "the credentials of"),
    ] {
        plain.write(&format!("{SITE}{sections}"));
        replace_in(&plain.recipe, "[image]", &format!("[image]\n{image}"));
        let inputs = format!("[inputs]\n{input}");
        fs_err::write(&lock, locked.replace("[inputs]", &inputs)).unwrap();
        let error = must_fail(&mut plain.imgbuild("release --offline"), 3);
        assert_says(&error, &["site/copy", role]);
        assert!(!error.contains(VALUE), "{error}");
    }
}

#[test]
fn public_tree_may_not_contain_the_wifi_passphrase() {
    let plain = with_copy();
    let dir = plain.dir.path();
    for source in ["passphrase_file = \"private\"", "passphrase_env = \"WIFI\""] {
        let wifi = format!("[network.wifi]\ncountry = \"DE\"\nssid = \"home\"\n{source}\n");
        let recipe = variant(dir, "pi-3node", "pi", |text| {
            format!("{text}\n{SITE}{wifi}")
        });
        let mut release = imgbuild();
        release.current_dir(dir).env("WIFI", VALUE);
        let error = must_fail(
            release
                .args(["release", "--offline"])
                .arg(recipe.file_name().unwrap()),
            3,
        );
        assert_says(&error, &["site/copy", "passphrase"]);
    }
}

#[test]
fn links_copies_and_quotations_are_recognised() {
    let plain = Plain::new();
    plain.write(&format!("{SITE}{TOKEN}"));
    let prepare = |script: &str| {
        plain.sh(&format!("rm -rf site private && mkdir site && {script}"));
    };
    for script in [
        // Short values are recognised only as the same file.
        "echo 1234 >site/found && ln -s site/found private",
        "echo 1234 >private && ln private site/found",
        "printf ten-digits >private && echo ten-digits >site/found",
        "echo sixteen-or-more-bytes >private && echo A=sixteen-or-more-bytes >site/found",
        "tail -n 1 backup-4node.secret >site/found",
    ] {
        prepare(script);
        let error = must_fail(&mut plain.imgbuild("build"), 3);
        assert_says(&error, &["site/found", "is public"]);
    }
    for script in [
        "echo admin >private && echo admin >site/name",
        "echo sixteen-or-more-bytes >private && ln -s ../private site/link",
        "echo 'imgbuild-secret-1 is the first word in the file of a secret, says the manual' >site/a",
    ] {
        prepare(script);
        must(&mut plain.imgbuild("show"));
    }
}

#[test]
fn settings_templates_and_packages_may_not_contain_a_secret() {
    let plain = with_copy();
    plain.sh("echo '{{ vars.pasted }}' >page.j2");
    let template = format!(
        "[vars]\npasted = \"{VALUE}\"\n\
         [[file]]\npath = \"/srv/page\"\ntemplate = \"page.j2\"\npublic = true\n"
    );
    let unit = format!(
        "[[unit]]\nname = \"a.service\"\npublic = true\n\
         content = \"[Service]\\nExecStart=echo {VALUE}\"\n"
    );
    for (sections, place) in [
        (template, "/srv/page"),
        (unit, "a.service"),
        (format!("[kernel]\nargs = [\"a={VALUE}\"]\n"), "kernel.args"),
    ] {
        plain.write(&format!("{TOKEN}{sections}"));
        let error = must_fail(&mut plain.imgbuild("release"), 3);
        assert_says(&error, &[place, "the secret token"]);
    }

    let package = Made {
        name: "own",
        version: "1",
        fields: "",
        files: &[("etc/own.conf", VALUE)],
    };
    Repository::new(plain.dir.path(), 1).make("own.deb", &package);
    plain.sh("tar -cf image.tar site");
    for (section, place) in [
        (
            "[[package]]\nname = \"own\"\nsource = \"own.deb\"",
            "/etc/own.conf",
        ),
        (
            "[[container_image]]\nname = \"localhost/a:1\"\nsource = \"image.tar\"",
            "the image is public",
        ),
    ] {
        plain.write(&format!("{TOKEN}{section}\n"));
        replace_in(&plain.recipe, "[image]", "[image]\npackages = [\"podman\"]");
        let error = must_fail(&mut plain.imgbuild("lock --offline"), 3);
        assert_says(&error, &[place, "the secret token"]);
    }
}

#[test]
fn node_gets_the_secret_of_a_cluster_only_as_a_secret() {
    let plain = Plain::new();
    plain.sh("mv backup-4node.secret other.secret");
    let file = "[[file]]\npath = \"/etc/other\"\nmode = \"0600\"\n";
    plain.write(&format!("{file}source = \"other.secret\"\n"));
    let error = must_fail(&mut plain.imgbuild("build"), 3);
    assert_says(&error, &["other.secret", "the secret of a cluster"]);

    plain.write(&format!(
        "{file}secret = \"other\"\n[[secret]]\nname = \"other\"\nsource = \"other.secret\"\n"
    ));
    must(&mut plain.imgbuild("show"));
}

#[test]
fn errors_do_not_quote_private_files_or_secrets() {
    let plain = Plain::new();
    plain.sh(&format!(
        "printf '# rules\\n{VALUE}\\n' >rules && cp rules private && chmod 600 private
        printf '[Service]\\nExecStart=true\\nEnvironment=A={{{{ secret.token }}}}\\n' >unit.j2"
    ));
    let rules = "[[file]]\npath = \"/etc/sudoers.d/own\"\nsource = \"rules\"\n";
    let build = || must_fail(&mut plain.imgbuild("build --format layers --node ns1"), 3);
    plain.write(&format!("{rules}mode = \"0444\"\n"));
    assert_says(&build(), &["line 2", "a-value-that"]);

    // The second line of this secret is not a setting.
    let unit = format!("{TOKEN}[[unit]]\nname = \"a.service\"\ntemplate = \"unit.j2\"\n");
    for (sections, expected) in [
        (rules, ["line 2", "%operators"]),
        (&unit, ["once its secrets are filled in", "single line"]),
    ] {
        plain.write(sections);
        let error = build();
        assert_says(&error, &expected);
        assert!(!error.contains("a-value"), "{error}");
    }
}
