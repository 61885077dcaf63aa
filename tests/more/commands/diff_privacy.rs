//! `diff` shows that a hidden part has changed, and nothing that git keeps from a reviewer.

use crate::support::fixtures::checkout::{Checkout, PLANTED, RECIPE};
use crate::support::fixtures::inputs::{assert_says, sha256};
use crate::support::{must, must_fail};
use serde_json::Value;

const SECTIONS: &str = "
[[file]]
path = '/opt/app'
source = 'tree/'

[[file]]
path = '/etc/rendered'
template = 'rendered.j2'

[[file]]
path = '/etc/linked'
source = 'link'

[[admin.file]]
path = 'notes'
template = 'template.private'
";

const PART: &str = "\u{feff}[vars]\r\nword = 'planted42-var'\r\npin = 87654321\r\nby.planted42-key = true\r\n\
                    [[file]]\r\npath = '/etc/part'\r\ncontent = \"\"\"\r\nplanted42-content\r\n\"\"\"\r\n";

fn find_file<'a>(diff: &'a Value, path: &str) -> &'a Value {
    let mut files = diff["nodes"][0]["files"].as_array().unwrap().iter();
    files.find(|file| file["path"] == path).unwrap()
}

#[test]
fn change_in_a_hidden_part_is_a_marked_line() {
    let template = "workers = 4\nfixed\npostgres://reader:planted42-a@db/\n\
                    {{ secret.word | password_hash('sha512', rounds=5000) }}\n";
    let sections = "[[secret]]\nname = 'word'\n[[file]]\npath = '/etc/app'\ntemplate = 'app.j2'\n";
    let checkout = Checkout::new(sections, &[("app.j2", template)]);
    checkout.sh("sed -i 's/= 4/= 5/; s/reader/admin/; s/5000/1000/' app.j2");
    let (text, diff) = checkout.diff_privately();
    let lines = find_file(&diff, "etc/app")["lines"].as_array().unwrap();
    assert_eq!(lines.len(), 6, "{text}");
    let url = "postgres://hidden@db/";
    assert_says(
        &text,
        &[
            "+workers = 5",
            &format!("-{url}"),
            &format!("+{url}"),
            "+<hidden",
        ],
    );
}

#[test]
fn ignored_files_show_only_their_paths() {
    let files = [
        ("tree/public", "1\n"),
        ("tree/env.private", "planted42-tree\n"),
        (
            "rendered.j2",
            "1 {{ vars.word | b64encode }}\n1 {{ vars.pin + 1 }} {{ vars.by | first }}\n1\n",
        ),
        ("template.private", "planted42-template\n"),
        ("target.private", "planted42-target\n"),
        ("part.private", PART),
    ];
    let checkout = Checkout::new("", &files);
    checkout.sh(&format!(
        "ln -s target.private link; ln -s planted42-link tree/link.private
        sed -i \"1i include = ['part.private']\" {RECIPE}"
    ));
    checkout.append(SECTIONS);
    let (text, diff) = checkout.diff_privately();
    let paths = [
        "opt/app/env.private (added",
        "etc/part",
        "etc/linked",
        "notes (added",
    ];
    assert_says(&text, &paths);
    assert!(!text.contains("876543"), "{text}");
    for path in [
        "opt/app/env.private",
        "etc/part",
        "etc/linked",
        "etc/rendered",
    ] {
        assert!(find_file(&diff, path)["new"]["size"].is_null(), "{path}");
    }

    checkout.commit();
    let text = must(&mut checkout.imgbuild("diff --exit-code"));
    let listed =
        "part.private, target.private, template.private, tree/env.private, tree/link.private";
    assert_says(&text, &["no changes", listed]);
    checkout.sh("sed -i s/^1/2/ tree/public rendered.j2");
    let (text, _) = checkout.diff_privately();
    assert_says(
        &text,
        &["opt/app/public\n    -1\n    +2", "+<hidden>\n    +2"],
    );
    assert!(!text.contains("876543"), "{text}");

    checkout.sh(&format!("git checkout -q HEAD~ -- {RECIPE}"));
    assert_says(&checkout.diff_privately().0, &["etc/part (removed)"]);
}

#[test]
fn ignored_repository_or_link_keeps_its_files_private() {
    let (checkout, outside) = (
        Checkout::new("", &[]),
        Checkout::new("", &[("b", "planted42-b")]),
    );
    checkout.write("repository.private/a", "planted42-a");
    let script = "git init -q repository.private; ln -s";
    checkout.sh(&format!(
        "{script} {} link.private",
        outside.path("").display()
    ));
    checkout.append("[[file]]\npath = '/etc/a'\nsource = 'repository.private/a'\n");
    checkout.append("[[file]]\npath = '/var/b'\nsource = 'link.private/b'\n");
    let (text, _) = checkout.diff_privately();
    assert_says(&text, &["etc/a (added)", "var/b (added)"]);
    assert!(!text.contains(&sha256(&outside.path("b"))), "{text}");
    checkout.commit();
    let text = must(&mut checkout.imgbuild("diff --exit-code"));
    assert_says(&text, &["link.private/b, repository.private/a"]);
}

#[test]
fn error_in_a_private_file_is_left_to_check() {
    let checkout = Checkout::new("", &[]);
    checkout.add_filter();
    checkout.write("a.private", "planted42 {{ unclosed");
    checkout.write("part.crypt", "vars.word = planted42");
    checkout.append("[[file]]\npath = '/etc/a'\ntemplate = 'a.private'\n");
    for file in ["a.private", "part.crypt"] {
        let error = must_fail(&mut checkout.imgbuild("diff"), 3);
        assert_says(&error, &[file, "imgbuild check"]);
        assert!(!error.contains(PLANTED), "{error}");
        assert_says(&must_fail(&mut checkout.imgbuild("check"), 3), &[PLANTED]);
        checkout.sh(&format!("sed -i \"1i include = ['part.crypt']\" {RECIPE}"));
    }
}

#[test]
fn filtered_files_are_compared_by_their_ids() {
    let checkout = Checkout::new("", &[]);
    checkout.add_filter();
    checkout.write("tree/a.crypt", "planted42-1\n");
    checkout.write("b.crypt", "planted42-1 {{ node.name }}\n");
    checkout.append("[[file]]\npath = '/opt/app'\nsource = 'tree/'\n");
    checkout.append("[[file]]\npath = '/etc/b'\ntemplate = 'b.crypt'\n");
    assert_says(
        &checkout.diff_privately().0,
        &["opt/app/a.crypt (added", "etc/b (added"],
    );
    checkout.commit();
    assert_eq!(must(&mut checkout.imgbuild("diff")), "no changes\n");

    checkout.sh("sed -i s/1/2/ b.crypt tree/a.crypt");
    let expected = [
        "! b.crypt has changed",
        "! tree/a.crypt has changed",
        "etc/b (content not shown)",
    ];
    assert_says(&checkout.diff_privately().0, &expected);
    checkout.commit();
    // A pull request's job has no key.
    let script = format!("git clone -q . out; cd out; imgbuild diff {RECIPE}");
    assert_eq!(checkout.sh(&script), "no changes\n");
    let script = format!("cd out; imgbuild diff {RECIPE} --rev HEAD~");
    assert_says(&checkout.sh(&script), &expected);
    must_fail(&mut checkout.shell(&format!("{script} --exit-code")), 8);
}
