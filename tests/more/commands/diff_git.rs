//! `diff` in the repositories that people really have.

use crate::support::fixtures::checkout::{Checkout, RECIPE};
use crate::support::fixtures::inputs::assert_says;
use crate::support::{must, must_fail};

const FILES: &str = "
[[file]]
path = '/etc/app.conf'
source = 'parts/app.conf'
restart = []

[[file]]
path = '/opt/app'
source = 'parts/tree/'
restart = []
";
const CHANGE: &str = "-size = 1\n    +size = 2";

fn create() -> Checkout {
    let files = [("parts/app.conf", "size = 1\n"), ("parts/tree/a", "a\n")];
    Checkout::new(FILES, &files)
}

#[test]
fn recipe_may_be_new_renamed_or_moved() {
    let checkout = create();
    checkout.sh(
        "git checkout -q --orphan empty; git rm -rq --cached .; git commit -qm none --allow-empty",
    );
    let text = must(&mut checkout.imgbuild("diff"));
    assert_eq!(text, "! added nodes: master, node1, node2\n");
    must_fail(&mut checkout.imgbuild("diff --exit-code"), 8);

    checkout.commit();
    checkout.sh("mkdir site; mv parts site; mv debian-3node.toml site/home.toml; mv debian-3node.lock site/home.lock");
    assert_eq!(checkout.sh("imgbuild diff site/home.toml"), "no changes\n");
    checkout.write("site/parts/app.conf", "size = 2\n");
    let text = checkout.sh("git add .; cd site; imgbuild diff home.toml");
    assert_says(&text, &[CHANGE]);
}

#[test]
fn submodules_links_and_line_ends_are_those_of_the_revision() {
    let checkout = create();
    checkout.write("parts/base.toml", "[vars]\na = 1\n");
    checkout.sh(&format!(
        "git rm -rq --cached parts; cd parts; git init -q; echo '*.conf text eol=crlf' >.gitattributes
        git add .; git commit -qm first; rm app.conf; git checkout -q .; cd ..
        git submodule -q add ./parts parts; ln -s parts link
        sed -i \"s,parts/app,link/app,; 1i extends = 'parts/base.toml'\" {RECIPE}"
    ));
    checkout.commit();
    let text = must(&mut checkout.imgbuild("diff --exit-code"));
    assert_eq!(text, "no changes\n");
    checkout.sh("cd parts; sed -i s/1/2/ app.conf; echo b >tree/a; git commit -qam second");
    let text = must(&mut checkout.imgbuild("diff"));
    assert_says(
        &text,
        &["-size = 1", "+size = 2", "opt/app/a\n    -a\n    +b"],
    );
}

#[test]
fn hook_of_a_linked_worktree_in_a_partial_clone_fetches_nothing() {
    let checkout = create();
    checkout.sh("mkdir site photos; git mv debian-3node.toml debian-3node.lock parts site; seq 9999 >photos/1");
    checkout.commit();
    let hook = format!("#!/bin/sh\ncd site && imgbuild diff {RECIPE}\n");
    checkout.write("out-hook", &hook);
    let text = checkout.sh(r#"git config uploadpack.allowFilter true; exec 2>&1
        git clone -q --filter=blob:none --sparse "file://$PWD" out-clone; cd out-clone
        git sparse-checkout set site; install ../out-hook .git/hooks/pre-commit
        git worktree add -q ../out-tree; cd ../out-tree
        echo 'size = 2' >site/parts/app.conf; git commit -qam next
        echo missing $(git rev-list --objects --missing=print HEAD | grep -c '^?')"#);
    assert_says(&text, &[CHANGE, "missing 1\n"]);
}

#[test]
fn missing_source_is_an_error_that_names_its_state() {
    let checkout = create();
    checkout.sh("rm parts/app.conf");
    let error = must_fail(&mut checkout.imgbuild("diff"), 3);
    assert_says(&error, &["parts/app.conf does not exist"]);
    assert!(!error.contains("HEAD"), "{error}");

    checkout.commit();
    checkout.write("parts/app.conf", "size = 1\n");
    let error = must_fail(&mut checkout.imgbuild("diff"), 3);
    assert_says(
        &error,
        &["as it is in HEAD", "HEAD:parts/app.conf", "--rev"],
    );
    assert!(!error.contains("imgbuild-diff-"), "{error}");

    checkout.edit("[image]\n", "[image]\nformer_key = 1\n");
    checkout.commit();
    checkout.edit("former_key = 1\n", "");
    let error = must_fail(&mut checkout.imgbuild("diff"), 3);
    assert_says(&error, &[&format!("HEAD:{RECIPE}"), "former_key"]);
    assert!(!error.contains("imgbuild-diff-"), "{error}");
}
