//! Renders a release's page in Chromium, with and without scripts.

use crate::support::fixtures::inputs::{assert_says, recipe_copy, sha256};
use crate::support::fixtures::published::{IMAGE, published, text};
use crate::support::{must, scratch, shared_store};
use std::path::Path;
use std::process::Command;

/// Returns the DOM after the browser has loaded `address`.
fn browse(profile: &Path, address: &str) -> String {
    let mut browser = Command::new("chromium");
    browser
        .args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--dump-dom",
        ])
        .arg(format!("--user-data-dir={}", profile.display()))
        .arg(address);
    must(&mut browser)
}

/// Returns the unescaped text between each `tag` and the following `end`.
fn elements(page: &str, tag: &str, end: &str) -> Vec<String> {
    let texts = page
        .split(tag)
        .skip(1)
        .map(|rest| rest.split(end).next().unwrap());
    let plain = |text: &str| text.replace("&lt;", "<").replace("&gt;", ">");
    texts
        .map(|text| plain(text).replace("&amp;", "&"))
        .collect()
}

#[test]
fn page_shows_the_contents_of_a_release() {
    let published = published();
    let (profile, dir) = (scratch(), scratch());
    let release = dir.path().join("release");
    must(
        Command::new("cp")
            .arg("-r")
            .arg(&published.release)
            .arg(&release),
    );
    let address = format!("file://{}/index.html", release.display());

    // Everything except the search works without scripts. The browser only dumps the DOM when
    // scripts are enabled, so strip the script from the page instead.
    let source = text(&release.join("index.html"));
    let (before, rest) = source.split_once("<script>").unwrap();
    let (_, after) = rest.split_once("</script>").unwrap();
    let plain = dir.path().join("plain.html");
    fs_err::write(&plain, format!("{before}{after}")).unwrap();
    let plain = browse(profile.path(), &format!("file://{}", plain.display()));
    let sum = sha256(&release.join(IMAGE)).to_string();
    assert_says(
        &plain,
        &["vm-1node", IMAGE, &sum, "libssl3t64", "go.etcd.io/etcd"],
    );
    assert_says(&plain, &["aria-label=\"Search\" hidden=\"\""]);
    let rows = |page: &str, begin: &str| elements(page, begin, "</tr>").len();
    let all = rows(&plain, "<tr><td>") - 1;
    assert_says(&plain, &[&format!("{all} packages and modules")]);

    // Words in the URL fragment filter the packages.
    let found = browse(profile.path(), &format!("{address}#ssl%20apache"));
    let shown = elements(&found, "<tr><td>", "</tr>");
    assert!(
        shown.iter().any(|row| row.starts_with("libssl3t64")),
        "{shown:?}"
    );
    assert!(rows(&found, "<tr hidden=\"\"><td>") > all / 2);
    assert!(!found.contains("aria-label=\"Search\" hidden"));

    // The listed commands must run in a shell. Skip those that need a device.
    let commands = elements(&plain, "<pre class=\"all\">", "</pre>").join("\n");
    // Don't put the binary's own directory on the PATH, since it has other programs that would
    // shadow real tools.
    let programs = scratch();
    let program = env!("CARGO_BIN_EXE_imgbuild");
    std::os::unix::fs::symlink(program, programs.path().join("imgbuild")).unwrap();
    let path = std::env::var("PATH").unwrap();
    let path = format!("{}:{path}", programs.path().display());
    let in_release = |command: &str| {
        let mut shell = Command::new("sh");
        let shell = shell.args(["-c", command]).env("PATH", &path);
        shell.env("IMGBUILD_STORE", shared_store());
        must(shell.current_dir(&release))
    };
    let tried = commands
        .lines()
        .filter(|command| !command.contains("/dev/sdX") && !command.contains("--rebuild"));
    // Run `verify` first. It rejects extra files, and the other commands create images in the
    // release directory.
    let (verify, others): (Vec<_>, Vec<_>) =
        tried.partition(|command| command.contains("imgbuild verify"));
    for command in &verify {
        in_release(command);
    }
    recipe_copy(&release.join("PATH"), "vm-1node");
    for command in &others {
        in_release(command);
    }
    assert_eq!(verify.len() + others.len(), 4, "{commands}");
    let disk = release.join("images/vm-1node/etcd-0.qcow2");
    must(Command::new("qemu-img").arg("check").arg(disk));

    // The page loads no external resources.
    assert!(
        !source.contains("http:") && !source.contains("https:"),
        "{source}"
    );
}
