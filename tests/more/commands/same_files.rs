//! A file in RAM is not data if the next boot has the same content at that path.

use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::{must, must_fail};

const NODE: &str = "etcd-0";

fn describe_file(path: &str, content: &str) -> String {
    format!("\n[[file]]\npath = '{path}'\ncontent = '{content}'\nrestart = []\n")
}

fn append(recipe: &std::path::Path, section: &str) {
    fs_err::write(recipe, fs_err::read_to_string(recipe).unwrap() + section).unwrap();
}

#[test]
fn only_different_content_holds_up_a_reboot() {
    let member = SmallMembers::start_with(1, |recipe| {
        append(recipe, &describe_file("/etc/app.conf", "booted"));
    });
    let sh = |script: &str| member.sh(NODE, script);
    let assert_data = |paths: &[&str]| {
        let status = member.status();
        let listed = status.lines().filter(|line| line.contains("to keep it"));
        let listed = listed.filter_map(|line| line.split_whitespace().next());
        assert_eq!(Vec::from_iter(listed), paths, "{status}");
    };

    sh("cp /etc/debian_version /tmp; echo 1 >>/etc/debian_version; printf booted >/etc/app.conf");
    assert_data(&["/etc/debian_version"]);
    sh("cat /tmp/debian_version >/etc/debian_version");
    assert_data(&[]);

    // After a deploy without a reboot, the layer that was booted no longer counts.
    replace_in(&member.recipe, "'booted'", "'deployed'");
    must(&mut member.nodes.imgbuild("deploy --yes"));
    sh("sleep 1; printf booted >/etc/app.conf");
    assert_data(&["/etc/app.conf"]);
    sh("printf deployed >/etc/app.conf");
    assert_data(&[]);
    assert_eq!(sh("stat -c %a /run/imgbuild/copied.digests"), "600\n");

    sh("mkdir /opt/app; printf kept >/opt/app/notes; printf mine >/etc/new.conf");
    append(&member.recipe, &describe_file("/opt/app/notes", "kept"));
    append(&member.recipe, &describe_file("/etc/new.conf", "typo"));
    let deploy = || member.nodes.imgbuild("deploy --yes --reboot");
    let error = must_fail(&mut deploy(), 9);
    assert_says(&error, &["data in RAM", "/etc/new.conf"]);
    assert!(!error.contains("/opt/app ("), "{error}");
    replace_in(&member.recipe, "'typo'", "'mine'");
    must(&mut deploy());
    assert_eq!(sh("cat /etc/new.conf /opt/app/*"), "minekept");
}
