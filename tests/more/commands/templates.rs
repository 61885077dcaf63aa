//! Templates, trees and links: what `show --file` prints, and what unsquashfs finds in the images.

use crate::support::fixtures::inputs::{assert_says, small_copy};
use crate::support::fixtures::old_lock::pin_default;
use crate::support::program::json_output::message;
use crate::support::{extract_boot, imgbuild, must, must_fail, scratch, tool};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

const SECTIONS: &str = r#"
[[node]]
name = "etcd-0"
address = "10.40.0.10"

[[node]]
name = "etcd-1"
address = "10.40.0.11"
vars.db.port = 5433

[vars]
db = { name = "main", port = 5432 }

[[file]]
path = "/etc/app.conf"
template = "app.j2"

[[file]]
path = "/srv/www"
source = "site/"
user = "etcd"
mode = "0640"
nodes = ["etcd-1"]

[[file]]
path = "/usr/local/bin/look"
link = "/usr/bin/journalctl"

[[unit]]
name = "etcd.service"
drop_in = "name"
template = "unit.j2"

[[admin.file]]
path = "clients/app.env"
template = "admin.j2"
"#;

const APP: &str = "\
{{ node.name }} {{ node.index }} {{ node.host_number }} {{ vars.db.name }}:{{ vars.db.port }}
{% for peer in nodes if peer.name != node.name %}
peer {{ peer.address }}
{% endfor %}
";

struct Site(tempfile::TempDir);

impl Site {
    fn new() -> Self {
        let site = Self(scratch());
        let recipe = small_copy(site.0.path(), "backup-4node");
        let text = fs_err::read_to_string(&recipe).unwrap();
        let (cluster, _) = text.split_once("[[node]]").unwrap();
        site.write("backup-4node.toml", &format!("{cluster}{SECTIONS}"));
        site.write("app.j2", APP);
        site.write("unit.j2", "[Service]\nEnvironment=NAME={{ node.name }}\n");
        site.write("admin.j2", "URLS={{ etcd.endpoints | join(',') }}\n");
        site.write("site/index.html", "hello\n");
        site.write("site/cgi/run", "#!/bin/sh\n");
        site.write("site/.git/HEAD", "differs between clones\n");
        site.chmod("site/cgi/run", 0o700);
        fs_err::create_dir(site.path("site/empty")).unwrap();
        fs_err::os::unix::fs::symlink("../app.j2", site.path("site/outside")).unwrap();
        site
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn write(&self, path: &str, text: &str) {
        fs_err::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs_err::write(self.path(path), text).unwrap();
    }

    fn chmod(&self, path: &str, mode: u32) {
        fs_err::set_permissions(self.path(path), Permissions::from_mode(mode)).unwrap();
    }

    fn edit(&self, from: &str, to: &str) {
        let text = fs_err::read_to_string(self.path("backup-4node.toml")).unwrap();
        assert!(text.contains(from), "{from}");
        self.write("backup-4node.toml", &text.replacen(from, to, 1));
    }

    fn imgbuild(&self, verb: &str, args: &[&str]) -> Command {
        let mut command = imgbuild();
        command.current_dir(self.0.path());
        command.args([verb, "backup-4node.toml"]).args(args);
        command
    }

    fn build(&self) -> Command {
        self.imgbuild("build", &["--out", "out", "--format", "img"])
    }

    /// Builds the images, and returns a copy of a node's layer.
    fn layer(&self, node: &str) -> PathBuf {
        must(&mut self.build());
        let boot = tempfile::tempdir_in(self.0.path()).unwrap().keep();
        extract_boot(&self.path(&format!("out/{node}.img")), &boot);
        let layers = fs_err::read_dir(boot.join("layers")).unwrap();
        layers.map(|layer| layer.unwrap().path()).max().unwrap()
    }
}

fn cat(layer: &Path, path: &str) -> String {
    tool("unsquashfs", &["-cat", layer.to_str().unwrap(), path])
}

/// Returns the permissions, whether root is the owner, and the name of each entry below `path`.
fn list(layer: &Path, path: &str) -> Vec<String> {
    let listing = tool(
        "unsquashfs",
        &["-lln", "-d", "", layer.to_str().unwrap(), path],
    );
    let entry = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let owner = if words[1] == "0/0" { "root" } else { "other" };
        format!("{} {owner} {}", words[0], words[5..].join(" "))
    };
    let lines = listing.lines().filter(|line| line.contains(path));
    lines.map(entry).collect()
}

#[test]
fn images_contain_rendered_templates_trees_and_links() {
    let site = Site::new();
    let (first, second) = (site.layer("etcd-0"), site.layer("etcd-1"));
    assert_eq!(
        cat(&first, "etc/app.conf"),
        "etcd-0 0 10 main:5432\npeer 10.40.0.11\n"
    );
    assert_eq!(
        cat(&second, "etc/app.conf"),
        "etcd-1 1 11 main:5433\npeer 10.40.0.10\n"
    );
    let unit = cat(&second, "etc/systemd/system/etcd.service.d/name.conf");
    assert_eq!(unit, "[Service]\nEnvironment=NAME=etcd-1\n");
    assert_eq!(
        list(&second, "/srv/www"),
        [
            "drwxr-x--- other /srv/www",
            "drwxr-x--- other /srv/www/cgi",
            "-rwxr-x--- other /srv/www/cgi/run",
            "drwxr-x--- other /srv/www/empty",
            "-rw-r----- other /srv/www/index.html",
            "lrwxrwxrwx root /srv/www/outside -> ../app.j2",
        ]
    );
    assert!(list(&first, "/srv/www").is_empty());
    assert_eq!(
        list(&first, "/usr/local/bin/look"),
        ["lrwxrwxrwx root /usr/local/bin/look -> /usr/bin/journalctl"]
    );
    let admin = site.path("out/admin/clients/app.env");
    let urls = "URLS=https://10.40.0.10:2379,https://10.40.0.11:2379\n";
    assert_eq!(fs_err::read_to_string(&admin).unwrap(), urls);
    assert_eq!(
        fs_err::metadata(admin).unwrap().permissions().mode() & 0o777,
        0o600
    );

    // Neither times nor the umask of a checkout change the layer.
    site.write("site/index.html", "hello\n");
    site.chmod("site/index.html", 0o666);
    site.chmod("site/cgi", 0o700);
    let again = site.layer("etcd-1");
    assert_eq!(fs_err::read(again).unwrap(), fs_err::read(second).unwrap());

    site.write("app.j2", "{{ cluster.name }}\n");
    assert_eq!(cat(&site.layer("etcd-0"), "etc/app.conf"), "backup-4node\n");

    // The checks of units and files apply to rendered text and to trees.
    site.write("unit.j2", "[Service]\n{{ 'Enviroment' }}=A=1\n");
    let error = must_fail(&mut site.build(), 3);
    assert_says(&error, &["template = \"unit.j2\"", "line 2", "Enviroment"]);
    site.write("unit.j2", "[Service]\nEnvironment=A=1\n");
    site.edit("/srv/www", "/etc");
    site.write("site/sysctl.d/typo.cnf", "vm.swappiness = 1\n");
    let error = must_fail(&mut site.build(), 3);
    assert_says(&error, &["source = \"site/\"", "/etc/sysctl.d/typo.cnf"]);
    site.write("site/passwd", "");
    assert_says(
        &must_fail(&mut site.build(), 3),
        &["/etc/passwd, which is created by imgbuild"],
    );
    site.write("site/app.conf", "");
    fs_err::remove_file(site.path("site/passwd")).unwrap();
    fs_err::remove_dir_all(site.path("site/sysctl.d")).unwrap();
    assert_says(
        &must_fail(&mut site.build(), 3),
        &["/etc/app.conf comes from two"],
    );
}

#[test]
fn show_prints_a_file_of_a_node() {
    let site = Site::new();
    let show = |args: &[&str]| site.imgbuild("show", &[&["--file"], args].concat());
    let text = must(&mut show(&["/etc/app.conf", "--node", "etcd-1"]));
    assert_eq!(text, "etcd-1 1 11 main:5433\npeer 10.40.0.10\n");
    let json = must(&mut show(&[
        "etcd.service.d/name.conf",
        "--node",
        "etcd-0",
        "--json",
    ]));
    let text = &message(json.lines().last().unwrap())["data"]["text"];
    assert_eq!(text, "[Service]\nEnvironment=NAME=etcd-0\n");
    assert_says(
        &must(&mut show(&["admin/clients/app.env"])),
        &["URLS=https://"],
    );
    assert_says(&must(&mut show(&["/srv/www"])), &["0750 /srv/www/cgi/run"]);
    assert_eq!(must(&mut show(&["/srv/www/index.html"])), "<hidden>\n");

    assert_says(
        &must_fail(&mut show(&["/etc/app.conf"]), 2),
        &["pass --node"],
    );
    assert_says(
        &must_fail(&mut show(&["/etc/ap.conf"]), 2),
        &["did you mean /etc/app.conf?"],
    );
    let error = must_fail(&mut show(&["/srv/www", "--node", "etcd-0"]), 2);
    assert_says(&error, &["etcd-0 has no file /srv/www"]);
}

#[test]
fn template_errors_are_underlined_before_a_build_starts() {
    let site = Site::new();
    site.write("app.j2", "first\nlisten {{ node.adress }}\n");
    let error = must_fail(&mut site.build(), 3);
    assert_says(&error, &["app.j2:2:16", "did you mean `node.address`?"]);
    assert!(!site.path("out").exists());

    site.write("app.j2", APP);
    site.write("admin.j2", "{{ node.name }}");
    assert_says(
        &must_fail(&mut site.build(), 3),
        &["admin.j2:1:4", "is not specific to a node"],
    );
}

#[test]
fn rejects_trees_that_exceed_the_limits_or_contain_the_secret() {
    let site = Site::new();
    let refused = |expected: &str| assert_says(&must_fail(&mut site.build(), 3), &[expected]);
    let large = fs_err::File::create(site.path("site/large")).unwrap();
    large.set_len(1 << 36).unwrap();
    refused("larger than 64 MiB");
    fs_err::remove_file(site.path("site/large")).unwrap();

    tool("mkfifo", &[site.path("site/pipe").to_str().unwrap()]);
    refused("is not a file, a directory or a link");
    site.write(&format!("site/{}file", "a/".repeat(40)), "");
    refused("nested too deeply");

    site.edit("\"site/\"", "\"site\"");
    refused("with a slash");
    fs_err::os::unix::fs::symlink(".", site.path("all")).unwrap();
    site.edit("\"site\"", "\"all/\"");
    refused("contains the recipe");
}

#[test]
fn first_edition_stops_builds_until_the_templates_are_checked() {
    let site = Site::new();
    site.write("app.j2", "{{ node.name }}\n");
    pin_default(&site.path("backup-4node.lock"), "cluster.edition", 1);
    for command in ["check", "build"] {
        let error = must_fail(&mut site.imgbuild(command, &[]), 3);
        assert_says(
            &error,
            &["app.j2 is now rendered as in Ansible", "edition = 2"],
        );
    }
    must(&mut site.imgbuild("show", &["--node", "etcd-0", "--file", "/etc/app.conf"]));
    site.edit("[cluster]\n", "[cluster]\nedition = 2\n");
    must(&mut site.imgbuild("check", &[]));
}
