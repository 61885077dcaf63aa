//! The files that `imgbuild secret replace` writes. `operations::new_secret` has running nodes.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, recipe_copy};
use crate::support::vm::secured_node::shell_in;
use crate::support::{repository, scratch};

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
}

/// Its secret and lock agree with each other, as they do if the secret is committed.
#[test]
fn checkout_from_before_the_replacement_is_told_to_pull() {
    let dir = create_checkout();
    let sh = |script: &str| shell_in(dir.path(), script);
    sh(
        "imgbuild secret replace c.toml; imgbuild build c.toml --format layers
        cp -r images current; rm c.*.secret; cp old/c.* .",
    );
    for command in ["build --format layers", "check"] {
        let error = sh(&format!("! imgbuild {command} c.toml 2>&1"));
        assert_says(&error, &["if the secret was replaced", "`git pull`"]);
    }
    sh("diff -r current images");
}

/// Changes a lock as the stages of `renew --ca` do.
const FINISH: &str = r#"new=$(sed -n 's/^other = //p' c.lock); sed -i "/^other = /d; s/^authority = .*/authority = $new/" c.lock"#;

#[test]
fn any_lock_gives_the_right_value_or_an_error() {
    let dir = create_checkout();
    let sh = |script: &str| shell_in(dir.path(), script);
    let (show, value) = (
        "imgbuild secret show c.toml db",
        sh("imgbuild secret show c.toml db"),
    );
    sh("imgbuild secret replace c.toml; rm c.*.secret; cp c.lock current");
    for accident in [
        "cp old/c.lock .",
        // As `imgbuild lock` writes it once it has been deleted.
        r#"{ grep '^secret = ' current; grep -v '^secret = ' old/c.lock; } >c.lock"#,
        "grep -v '^secret = ' old/c.lock >c.lock",
    ] {
        sh(accident);
        assert_eq!(sh(show), value);
        for command in ["build", "check", "pki"] {
            let error = sh(&format!("! imgbuild {command} c.toml 2>&1"));
            assert_says(&error, &["lock is behind", "git pull", "--keep-ids"]);
            assert!(!error.contains("secret pin"), "{error}");
        }
        assert_says(
            &sh("imgbuild secret pin c.toml 2>&1"),
            &["only for new nodes"],
        );
        assert_eq!(sh(show), value);
        // The CA of the former secret does not return.
        assert_eq!(sh("imgbuild pki c.toml | grep -c '^CA '"), "1\n");
        sh("grep -x 'authority = 2' c.lock");
    }
    sh("echo '<<<<<<< HEAD' >>c.lock");
    let error = sh(&format!("! {show} 2>&1"));
    assert_says(&error, &["the side that the nodes run"]);
    sh("rm c.lock");
    assert_eq!(sh(show), value);

    sh(
        "cp current c.lock; imgbuild secret split c.toml --parts 3 --threshold 2 --out parts; rm c.lock c.secret",
    );
    sh("imgbuild secret join parts/*[13]-of-3.secret --out c.secret");
    assert_eq!(sh(show), value);
}

#[test]
fn values_for_old_backups_can_still_be_derived() {
    let dir = create_checkout();
    let sh = |script: &str| shell_in(dir.path(), script);
    let show = |words: &str| sh(&format!("imgbuild secret show c.toml {words}"));
    let add_retired = r#"printf '[[secret]]\nname = "retired"\n' >>c.toml"#;
    sh(add_retired);
    let (first, retired) = (show("db"), show("retired"));
    let fingerprint = sh("imgbuild secret fingerprint c.toml");
    sh(&format!(
        "cp old/c.toml .; imgbuild secret replace c.toml; {FINISH}; echo 'generation = 2' >>c.toml"
    ));
    let second = show("db");
    sh("imgbuild secret replace c.toml; rm c.*.secret");
    assert_eq!(show("db"), second);
    sh(&format!("cp old/c.toml .; {add_retired}"));
    assert_eq!(show("db"), first);
    // It could just as well be a new one, which the former secret must not reveal.
    assert_ne!(show("retired"), retired);
    assert_eq!(show(&format!("retired --former {fingerprint:.8}")), retired);
    assert_eq!(show("retired --secret old/c.secret"), retired);
    let error = sh("! imgbuild secret show c.toml db --former x 2>&1");
    assert_says(&error, &[fingerprint.trim()]);
}

#[test]
fn state_key_of_a_former_secret_can_still_be_derived() {
    let dir = scratch();
    recipe_copy(dir.path(), "secure-3node");
    let sh = |script: &str| shell_in(dir.path(), script);
    sh(
        "for end in toml lock secret; do mv secure-3node.$end c.$end; done; imgbuild secret pin c.toml",
    );
    let derive = |words: &str| sh(&format!("imgbuild secret state-key c.toml etcd-0 {words}"));
    let (old, fingerprint) = (derive(""), sh("imgbuild secret fingerprint c.toml"));
    sh("imgbuild secret replace c.toml");
    assert_eq!(derive(""), old);
    sh(FINISH);
    assert_ne!(derive(""), old);
    assert_eq!(derive("--secret c.*.secret"), old);
    assert_eq!(derive(&format!("--former {fingerprint}")), old);
}

#[test]
fn secret_from_an_outdated_lock_is_refused() {
    let dir = create_checkout();
    let sh = |script: &str| shell_in(dir.path(), script);
    // Meanwhile, a colleague has replaced the CA.
    sh("imgbuild secret replace c.toml; cp old/c.lock .
        printf '[keys]\\nexchanged = 1\\nauthority = 2\\nssh = { current = 1, oldest = 1 }\\n' >>c.lock");
    for command in ["check", "secret pin", "secret replace"] {
        let error = sh(&format!("! imgbuild {command} c.toml 2>&1"));
        assert_says(&error, &["outdated lock", "Put the former file back"]);
    }
    sh("mv c.*.secret c.secret; imgbuild secret replace c.toml; imgbuild check c.toml");
}

#[test]
fn former_secret_stays_behind_its_link() {
    shell_in(
        create_checkout().path(),
        "mkdir vault; mv c.secret vault; ln -s vault/c.secret; imgbuild secret replace c.toml
        cmp old/c.secret vault/c.*.secret; test -L c.secret; ! ls c.*.secret",
    );
}

/// The last version that kept former secrets only in the lock.
const SECRET_1: &str = "v0.4.0";
const SECRET_2: &str = "v0.5.0";
const STAGES: [&str; 5] = ["first", "begun", "switched", "finished", "second"];

/// Unpacks a version's checkouts, one for each of the stages.
fn unpack_released(version: &str) -> tempfile::TempDir {
    let dir = scratch();
    let archive = repository().join(format!("tests/released/{version}/secrets.tar.xz"));
    shell_in(
        dir.path(),
        &format!("tar -x --strip-components 1 -f '{}'", archive.display()),
    );
    dir
}

const COMPARE_VALUES: &str =
    "for name in kept later; do imgbuild secret show c.toml $name | cmp - expected/$name; done";
const COMPARE_KEYS: &str =
    "SOURCE_DATE_EPOCH=1800000000 imgbuild pki c.toml client app --days 1 --out client
    diff -r client expected/client; rm -r client";

#[test]
fn released_files_open_unchanged_and_take_their_former_secrets() {
    let dir = unpack_released(SECRET_1);
    for stage in STAGES {
        let sh = |script: &str| shell_in(&dir.path().join(stage), script);
        sh("sha256sum c.* >sums; imgbuild secret join parts/* --out joined; cmp joined c.secret");
        sh(&format!("{COMPARE_VALUES}; {COMPARE_KEYS}"));
        let advice = sh("imgbuild check c.toml 2>&1; sha256sum --check sums");
        sh("grep ^encrypted c.lock >former || :");
        let printed = sh(
            "imgbuild secret pin c.toml 2>&1; grep ^encrypted c.lock | cmp - former || [ ! -s former ]",
        );
        if stage == "first" {
            assert!(!advice.contains("former"), "{advice}");
            sh("cmp joined c.secret");
            continue;
        }
        assert_says(&advice, &["only the lock contains", "secret pin"]);
        assert_says(&printed, &["back it up again"]);
        assert!(!sh("imgbuild check c.toml 2>&1").contains("former"));
        sh(&format!(
            "{COMPARE_KEYS}; cp ../first/c.lock .; {COMPARE_VALUES}"
        ));
    }
}

#[test]
fn lock_copies_former_secrets_into_the_secret_and_keeps_them() {
    let dir = unpack_released(SECRET_1);
    let sh = |script: &str| shell_in(&dir.path().join("finished"), script);
    let former = sh("grep ^encrypted c.lock");
    assert_says(
        &sh("imgbuild lock c.toml --renew --offline 2>&1"),
        &["back it up again"],
    );
    assert_eq!(sh("grep ^encrypted c.lock"), former);
    sh(&format!(
        "grep -x 'version = 2' c.lock; rm c.lock; {COMPARE_VALUES}"
    ));
}

#[test]
fn dated_and_numbered_copies_of_the_secret_disturb_nothing() {
    let dir = unpack_released(SECRET_1);
    new_ssh_key(&dir.path().join("first"), "key");
    let copies = "cp c.secret c.20270104.secret; cp c.secret c.deadbeef.secret
        imgbuild secret encrypt c.toml --recipient key.pub --out c.00000002.secret";
    shell_in(
        &dir.path().join("first"),
        &format!("{copies}; {COMPARE_VALUES}"),
    );
}

#[test]
fn newer_lock_or_secret_asks_for_a_newer_imgbuild() {
    let dir = unpack_released(SECRET_2);
    let sh = |script: &str| shell_in(&dir.path().join("finished"), script);
    sh(
        "cp c.lock current; sed -i 's/^version = 1$/version = 3\\nunknown = 1/' c.lock; cp c.lock newer",
    );
    for command in ["lock", "check", "build", "status", "secret pin"] {
        let error = sh(&format!(
            "! imgbuild {command} c.toml 2>&1; cmp c.lock newer"
        ));
        assert_says(&error, &["upgrade imgbuild"]);
    }
    sh("cp current c.lock; sed -i s/imgbuild-secret-2/imgbuild-secret-3/ c.secret");
    assert_says(&sh("! imgbuild pki c.toml 2>&1"), &["upgrade imgbuild"]);
}

#[test]
fn released_secret_files_give_their_values_without_a_lock() {
    let dir = unpack_released(SECRET_2);
    for stage in STAGES {
        let sh = |script: &str| shell_in(&dir.path().join(stage), script);
        sh("sha256sum c.* >sums; imgbuild secret join parts/* --out joined; cmp joined c.secret");
        sh(&format!("{COMPARE_VALUES}; {COMPARE_KEYS}"));
        sh("imgbuild secret pin c.toml; grep c.secret sums | sha256sum --check");
        sh(&format!("rm c.lock; {COMPARE_VALUES}"));
    }
}

#[test]
fn released_files_lose_no_former_secret() {
    let dir = unpack_released(SECRET_1);
    let sh = |script: &str| shell_in(&dir.path().join("finished"), script);
    let fail = |words: &str| sh(&format!("! imgbuild {words} 2>&1"));
    sh("cp c.lock current; cp c.secret bare");
    let error = fail("secret pin c.toml --secret ../second/c.secret");
    assert_says(&error, &["would be lost"]);
    sh(r#"cmp c.lock current; sed -i 's/^encrypted = "......../encrypted = "00000000/' c.lock"#);
    assert_says(&fail("pki c.toml"), &["damaged"]);

    sh("cp ../first/c.lock .");
    assert_says(
        &fail("secret show c.toml kept"),
        &["different secret", "git pull"],
    );
    // The checkout in which the secret was replaced also has the former file.
    sh(
        "cp ../first/c.secret c.$(imgbuild secret fingerprint ../first/c.secret | cut -c -8).secret",
    );
    assert_says(&fail("secret pin c.toml"), &["version 0.4.0"]);
    sh("rm c.lock");
    assert_says(&fail("secret show c.toml kept"), &["version 0.4.0"]);

    sh("cp current c.lock; imgbuild secret replace c.toml; rm c.lock");
    sh(COMPARE_VALUES);

    new_ssh_key(&dir.path().join("finished"), "key");
    sh("cp current c.lock; cp bare c.secret");
    let printed = sh("imgbuild secret encrypt c.toml --recipient key.pub 2>&1");
    assert_says(&printed, &["back it up again"]);
    sh(&format!(
        "rm c.lock; export IMGBUILD_IDENTITY=key; {COMPARE_VALUES}"
    ));
}

#[test]
fn resumes_the_replacement_of_a_released_version() {
    let dir = unpack_released(SECRET_1);
    let script = format!(
        "mv c.secret c.$(imgbuild secret fingerprint c.secret | cut -c -8).secret; cp ../begun/c.secret .
        imgbuild secret replace c.toml; cp c.lock c.secret ../begun; cd ../begun; {COMPARE_VALUES}; {COMPARE_KEYS}"
    );
    shell_in(&dir.path().join("first"), &script);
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
    assert_says(&sh("age -d -i stays c.secret"), &["imgbuild-secret-2"]);
    sh("! age -d -i leaves c.secret && ! grep imgbuild-secret- c.*");
}

#[test]
fn repeated_replacement_obeys_its_recipients() {
    let dir = create_checkout();
    let sh = |script: &str| shell_in(dir.path(), script);
    for name in ["stays", "leaves"] {
        new_ssh_key(dir.path(), name);
    }
    sh("imgbuild secret replace c.toml");
    let repeat =
        "cp old/c.lock .; imgbuild secret replace c.toml --identity stays --recipient stays.pub";
    sh(&format!(
        "{repeat} --recipient leaves.pub; age -d -i leaves c.secret"
    ));
    assert_says(&sh(&format!("{repeat} 2>&1")), &["secret of an earlier"]);
    sh("age -d -i stays c.secret; ! age -d -i leaves c.secret");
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
