//! The files that `imgbuild secret replace` writes. `operations::new_secret` has running nodes.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, recipe_copy};
use crate::support::scratch;
use crate::support::vm::secured_node::shell_in;

fn create_checkout() -> tempfile::TempDir {
    let dir = scratch();
    recipe_copy(dir.path(), "vm-3node");
    shell_in(
        dir.path(),
        r#"for end in toml lock secret; do mv vm-3node.$end c.$end; done
        printf '[[secret]]\nname = "db"\n' >>c.toml
        imgbuild secret pin c.toml; mkdir old; cp -p c.* old"#,
    );
    dir
}

#[test]
fn values_stay_until_their_generation_changes() {
    let dir = create_checkout();
    let sh = |script: &str| shell_in(dir.path(), script);
    let show = |recipe: &str| sh(&format!("imgbuild secret show {recipe} db"));
    sh("imgbuild secret replace c.toml; cmp old/c.secret c.*.secret; imgbuild lock c.toml --renew");
    assert_eq!(show("c.toml"), show("old/c.toml"));
    sh("echo 'generation = 2' | tee -a c.toml old/c.toml");
    assert_ne!(show("c.toml"), show("old/c.toml"));
    assert_says(
        &sh("! imgbuild secret replace c.toml 2>&1"),
        &["already being replaced"],
    );

    sh("cp c.lock old");
    for command in ["build", "pki", "check", "secret pin", "secret replace"] {
        let error = sh(&format!("! imgbuild {command} old/c.toml 2>&1"));
        assert_says(&error, &["was replaced by a new one"]);
    }
    sh(r#"sed -i 's/^encrypted = "......../encrypted = "00000000/' c.lock"#);
    assert_says(&sh("! imgbuild pki c.toml 2>&1"), &["damaged"]);
}

#[test]
fn resumes_if_the_lock_was_not_written() {
    shell_in(
        create_checkout().path(),
        "imgbuild secret replace c.toml; sha256sum c.* >sums; cp old/c.lock .
        imgbuild secret replace c.toml; sha256sum --check sums",
    );
}

#[test]
fn encrypted_secret_gets_new_recipients() {
    let dir = create_checkout();
    let sh = |script: &str| shell_in(dir.path(), script);
    for name in ["stays", "leaves"] {
        new_ssh_key(dir.path(), name);
    }
    sh(
        "imgbuild secret encrypt c.toml --recipient stays.pub --recipient leaves.pub; sha256sum c.* >sums",
    );
    assert_says(
        &sh("! imgbuild secret replace c.toml --identity stays 2>&1"),
        &["--recipient"],
    );
    sh(
        "sha256sum c.* | cmp - sums; imgbuild secret replace c.toml --identity stays --recipient stays.pub",
    );
    assert_says(&sh("age -d -i stays c.secret"), &["imgbuild-secret-1"]);
    sh("! age -d -i leaves c.secret && ! grep imgbuild-secret-1 c.*");
}

#[test]
fn plain_secret_in_git_is_not_replaced_by_another() {
    let dir = create_checkout();
    let sh = |script: &str| shell_in(dir.path(), script);
    sh("git init --quiet; git add --force c.secret; sha256sum c.* >sums");
    let error = sh("! imgbuild secret replace c.toml 2>&1");
    assert_says(&error, &["would get the new one", "git rm --cached"]);
    sh("sha256sum c.* | cmp - sums; git rm --cached c.secret; imgbuild secret replace c.toml");
}
