//! `[[download]]`.

use crate::common::{GOOD, rendered};
use imgbuild_recipe::resolved::ArtifactSource;
use imgbuild_recipe::{LockInputs, load, public_recipe};
use std::assert_matches;

fn with(section: &str) -> String {
    format!("{GOOD}\n[[download]]\n{section}\n")
}

#[test]
fn placeholders_follow_the_architecture() {
    let text = with(
        "url = \"https://example.org/{version}/{arch}-{goarch}-{machine}\"\nversion = \"1.2\"\n\
         arch = { amd64 = \"x64\" }\npath = \"/opt/x\"",
    );
    for (image, expected) in [
        ("board = \"vm\"\narch = \"amd64\"", "x64-amd64-x86_64"),
        ("board = \"vm\"\narch = \"arm64\"", "arm64-arm64-aarch64"),
        (
            "board = \"raspberry-pi\"\narch = \"armhf\"",
            "armhf-arm-armv7l",
        ),
    ] {
        let recipe = load(&text.replace("board = \"vm\"", image), "home.toml").unwrap();
        let source = &recipe.artifacts()[0].source;
        let url = format!("https://example.org/1.2/{expected}");
        assert_matches!(source, ArtifactSource::Download(it) if it.url.as_str() == url);
    }
}

#[test]
fn architecture_name_may_be_empty() {
    let text =
        with("url = 'https://example.org/k3s{arch}'\narch = { amd64 = '' }\npath = '/opt/x'");
    let recipe = load(&text, "home.toml").unwrap();
    let source = &recipe.artifacts()[0].source;
    assert_matches!(source, ArtifactSource::Download(it) if it.url.as_str().ends_with("/k3s"));
}

#[test]
fn default_name_does_not_contain_the_version() {
    for (file, extract, name) in [
        (
            "x_1.0.tgz",
            "coredns = \"/usr/local/bin/coredns\"",
            "coredns",
        ),
        (
            "cni-plugins-linux-amd64-v1.5.tgz",
            "\".\" = \"/opt/cni/bin\"",
            "cni-plugins",
        ),
        (
            "containerd-2.1.0.tar.gz",
            "bin = \"/usr/local/bin\"",
            "containerd",
        ),
    ] {
        let text = with(&format!(
            "url = \"https://example.org/{file}\"\nextract = {{ {extract} }}"
        ));
        assert_eq!(
            load(&text, "home.toml").unwrap().artifacts()[0]
                .name
                .as_str(),
            name
        );
    }
}

#[test]
fn credentials_stay_out_of_the_lock_the_release_and_json() {
    let text = with(
        "url = \"https://me:s3cret@example.org/x?v={version}&key=s3cret-{version}\"\n\
         version = \"1\"\npath = \"/opt/x\"",
    );
    let recipe = load(&text, "home.toml").unwrap();
    let public = public_recipe(&text, &recipe).unwrap();
    let inputs = LockInputs::of(&recipe);
    assert_eq!(inputs, LockInputs::of(&load(&public, "home.toml").unwrap()));
    let json = serde_json::to_string(&recipe.masked()).unwrap();
    for output in [public, json, format!("{inputs:?}")] {
        assert!(
            output.contains("example.org/x") && !output.contains("s3cret"),
            "{output}"
        );
    }
}

#[test]
fn errors_name_the_way_out() {
    let (url, path) = (
        "url = \"https://example.org/x.tar.gz\"",
        "path = \"/opt/x.tar\"",
    );
    for (section, expected) in [
        (url.to_owned(), "add `path = "),
        (
            format!("{url}\npath = \"/usr/local/bin/x\""),
            "replace it with `extract = ",
        ),
        (
            format!("{url}\n{path}\nextract = {{ x = \"/opt/x\" }}"),
            "cannot be combined",
        ),
        (
            format!("{url}\nextract = {{ x = \"/bin/x\" }}"),
            "did you mean \"/usr/bin/x\"?",
        ),
        (
            format!("{url}\nextract = {{ \"../x\" = \"/opt/x\" }}"),
            "a relative path",
        ),
        (
            format!("{url}\n{path}\nnodes = [\"b\"]"),
            "there is no node b",
        ),
        (
            format!("{url}\n{path}\n[[download]]\n{url}\n{path}"),
            "set a different `name`",
        ),
        (
            format!("url = \"https://example.org/{{goarh}}\"\n{path}"),
            "did you mean {goarch}?",
        ),
        (
            format!("url = \"https://example.org/{{version}}\"\n{path}"),
            "add `version = ",
        ),
        (
            format!("url = \"https://example.org/${{ARCH}}\"\n{path}"),
            "remove the `$`",
        ),
    ] {
        let error = rendered(&with(&section));
        assert!(error.contains(expected), "{error}");
    }
}
