//! `apply` in directories that a service owns, and can fill with links.

use super::machine::{Machine, put_layer, refusal};
use crate::support::nodes::sandbox::Sandbox;

const APPLY: &str = "apply 1 store/new";
const KEY: &str = "srv/app/pki/key\n";

fn node() -> Sandbox {
    let node = Machine::Uefi.node();
    put_layer(
        &node,
        "mkdir -p srv/app/pki; echo new >srv/app/pki/key; ln -s nowhere srv/app/link
        chown -hR 7:8 srv/app; chmod 750 srv/app srv/app/pki; chmod 640 srv/app/pki/key",
    );
    node.write("/srv/other/key", "untouched\n");
    node
}

#[track_caller]
fn assert_untouched(node: &Sandbox) {
    let found = node.sh("cd /srv/other; ls -A; stat -c %u . key; cat key");
    assert_eq!(found, "key\n0\n0\nuntouched\n");
}

/// Runs `script` once, just after the agent's first call of `program` with `argument`.
fn after(node: &Sandbox, program: &str, argument: &str, script: &str) {
    node.sh(&format!("cp /usr/bin/{program} /opt/"));
    let stub = format!(
        r#"/opt/{program} "$@" || exit
        case "$*" in *{argument}*) [ -e /run/done ] || {{ : >/run/done; {script}; }} ;; esac"#
    );
    node.stub(program, &stub);
}

#[test]
fn new_directories_and_links_get_the_layers_owner_and_mode() {
    let node = node();
    node.call(APPLY, format!("{KEY}srv/app/link\nsrv/absent/file\n"));
    assert_eq!(
        node.sh("cd /srv; find a* | sort | xargs /usr/bin/stat -c '%A %u:%g %n'"),
        "drwxr-x--- 7:8 app\nlrwxrwxrwx 7:8 app/link\ndrwxr-x--- 7:8 app/pki\n\
         -rw-r----- 7:8 app/pki/key\n"
    );
}

#[test]
fn links_next_to_the_file_are_not_followed() {
    let node = node();
    node.sh("mkdir -p /srv/app/pki; cd /srv/app/pki
        ln -s /srv/other/key key.new; ln -s /srv/other key; ln -s /srv/other .imgbuild-new");
    node.call(APPLY, KEY);
    assert_untouched(&node);
    assert_eq!(node.read("/srv/app/pki/key"), "new\n");
}

#[test]
fn linked_parent_is_refused() {
    let node = node();
    node.sh("mkdir /srv/app; ln -s /srv/other /srv/app/pki; ln -s /srv/other /srv/app/removed");
    for path in [KEY, "srv/app/removed/key\n"] {
        assert!(refusal(&node, APPLY, path).contains("is a link"));
        assert_untouched(&node);
    }
    node.call("health", "");
}

#[test]
fn parent_that_is_swapped_during_the_copy_is_not_followed() {
    let node = node();
    node.sh("mkdir -p /srv/app/pki");
    after(
        &node,
        "cp",
        "key",
        "cd /srv/app; mv pki moved; ln -s /srv/other pki",
    );
    node.call(APPLY, KEY);
    assert_untouched(&node);
    assert_eq!(node.read("/srv/app/moved/key"), "new\n");
}

#[test]
fn swapped_staging_directory_is_refused() {
    for swap in ["ln -s /srv/other", "install -d -m 700 -o 7"] {
        let node = node();
        node.sh("mkdir -p /srv/app/pki");
        after(
            &node,
            "mkdir",
            "-new",
            &format!("rmdir .imgbuild-new; {swap} .imgbuild-new"),
        );
        assert!(refusal(&node, APPLY, KEY).contains("/srv/app/pki/.imgbuild-new "));
        assert_untouched(&node);
    }
}
