//! Tests a user's login session, and updates of files in /var, home directories and
//! persistent directories in a deploy and a rollback.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key};
use crate::support::fixtures::released_version::Older;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must, must_fail, run, scratch};
use std::process::{Command, Output};
use tempfile::TempDir;

const NODE: &str = "n0";

/// A recipe with a package that has files in /var.
struct Site {
    dir: TempDir,
    key: String,
}

impl Site {
    fn new() -> Self {
        let dir = scratch();
        let key = new_ssh_key(dir.path(), "key");
        Self { dir, key }
    }

    /// Writes the package and the recipe. In `sections`, `KEY` stands for the public key and
    /// `VERSION` for the version.
    fn write(&self, version: u32, packages: &str, sections: &str) {
        let root = self.dir.path().join(format!("site-{version}"));
        let control = format!(
            "Package: site\nVersion: {version}\nArchitecture: all\n\
             Maintainer: Test <test@example.org>\nDescription: test\n"
        );
        for (path, text) in [
            ("DEBIAN/control".to_owned(), control),
            ("var/www/index".to_owned(), format!("{version}\n")),
            ("var/www/edited".to_owned(), format!("{version}\n")),
            (format!("var/www/only-{version}"), String::new()),
            ("etc/site/config".to_owned(), format!("{version}\n")),
        ] {
            let path = root.join(path);
            fs_err::create_dir_all(path.parent().unwrap()).unwrap();
            fs_err::write(path, text).unwrap();
        }
        must(
            Command::new("dpkg-deb")
                .args(["--root-owner-group", "-b"])
                .arg(root),
        );
        let public = fs_err::read_to_string(format!("{}.pub", self.key)).unwrap();
        let recipe = format!(
            r#"cluster = {{ name = "site", etcd = false }}
image = {{ board = "vm", packages = ["site", {packages}], zstd_level = 1, size = "1500M", kernel = "cloud" }}
network.subnet = "10.40.0.0/24"
access = {{ deploy = true, ssh_keys = ["KEY"] }}
node = [{{ name = "n0", address = "10.40.0.10" }}]
package = [{{ name = "site", source = "site-VERSION.deb" }}]
{sections}"#
        );
        let recipe = recipe.replace("VERSION", &version.to_string());
        let recipe = recipe.replace("KEY", public.trim());
        fs_err::write(self.dir.path().join("site.toml"), recipe).unwrap();
    }

    fn command(&self, mut program: Command, words: &[&str]) -> Command {
        program.current_dir(self.dir.path());
        program.args(words).arg("./site.toml");
        program
    }

    fn start(&self, program: impl Fn() -> Command) -> Cluster {
        must(&mut self.command(program(), &["lock"]));
        let (dir, mut run) = (self.dir.path(), program());
        run.current_dir(dir);
        let (work, out) = (dir.join("work"), dir.join("images/site"));
        fs_err::create_dir(&work).unwrap();
        let options = ["--memory", "512"];
        let mut cluster = Cluster::start_by(run, &work, "./site.toml", &out, &options);
        cluster.wait_healthy(&[NODE], 900);
        cluster
    }

    /// Deploys, and returns all output.
    fn deploy(&self, options: &[&str]) -> String {
        must(&mut self.command(imgbuild(), &["lock"]));
        let output = run(self.command(imgbuild(), &["deploy", "--yes"]).args(options));
        assert!(output.status.success(), "{}", text(&output));
        text(&output)
    }

    fn client(&self, program: &str, cluster: &Cluster) -> Command {
        let mut client = Command::new(program);
        client.args(["-F", "none", "-i", &self.key]);
        let port = format!("Port={}", cluster.node(NODE).ssh_port.unwrap());
        for option in [
            &port,
            "IdentitiesOnly=yes",
            "BatchMode=yes",
            "StrictHostKeyChecking=no",
            "UserKnownHostsFile=/dev/null",
            "LogLevel=error",
        ] {
            client.args(["-o", option]);
        }
        client
    }

    /// Runs a script on the node, and returns all output.
    fn ssh(&self, cluster: &Cluster, user: &str, script: &str) -> String {
        let mut ssh = self.client("ssh", cluster);
        let script = format!("exec 2>&1; {script}");
        text(&run(ssh.arg(format!("{user}@127.0.0.1")).arg(script)))
    }
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr[..]].concat()).into_owned()
}

const USERS: &str = r#"
group = [{ name = "gpio" }]
user = [
    { name = "anna", groups = ["sudo", "adm", "gpio"], ssh_keys = ["KEY"] },
    { name = "app", home = "/var/lib/app", linger = true },
]
file = [
    { path = "/home/anna/.config/app/version", content = "VERSION\n" },
    { path = "/var/lib/app/version", content = "VERSION\n" },
    { path = "/etc/security/limits.d/anna.conf", content = "anna - nofile 4321\n" },
]
directory = [
    { path = "/etc/site", persist = true, user = "anna", mode = "0750" },
    { path = "/root", persist = true },
    { path = "/run/site", user = "app" },
]
"#;

/// Commands of anna, and their output.
const FIRST_MINUTES: &[(&str, &str)] = &[
    (
        "echo $SHELL $LANG; pwd",
        "/bin/bash C.UTF-8\n/var/home/anna",
    ),
    (
        "id -Gn | tr ' ' '\\n' | sort | paste -s",
        "adm\tanna\tgpio\tsudo",
    ),
    ("sudo -nv && sudo -n id -un && sudo visudo -cq", "root"),
    ("sudo su -s /bin/sh app -c 'id -un'", "app"),
    (
        "stat -c '%U:%G %a' /home/anna ~/.bashrc ~/.config/app ~/.config/app/version",
        "anna:anna 700\nanna:anna 644\nanna:anna 755\nanna:anna 644",
    ),
    ("stat -c '%U %a' /etc/site /run/site", "anna 750\napp 755"),
    ("ulimit -n", "4321"),
    ("systemd-run --user --quiet --wait --pipe id -un", "anna"),
    (
        "busctl get-property org.freedesktop.systemd1 /org/freedesktop/systemd1 \
         org.freedesktop.systemd1.Manager SystemState",
        "s \"running\"",
    ),
    ("systemctl is-active user@1001.service", "active"),
    (
        "podman unshare cat /proc/self/uid_map 2>/dev/null | xargs",
        "0 1000 1 1 100000 65536",
    ),
    ("ping -c 1 127.0.0.1 >/dev/null && echo reached", "reached"),
    ("journalctl -qk -n 1 | wc -l", "1"),
    (
        "echo '@daily true' | crontab - && crontab -l",
        "@daily true",
    ),
    ("dpkg-query -W -f '${Version}\\n' site", "1"),
    (
        "basename -a $(realpath /usr/bin/{editor,pager})",
        "nano\nless",
    ),
    ("passwd </dev/null 2>&1 | grep -c password_hash", "1"),
    (
        "find /boot/ /run/initramfs/ /var/persist/ /var/lib/imgbuild /etc/ssh/*_key -type f -readable 2>/dev/null | wc -l",
        "0",
    ),
];

const FILES: &str = "cd /var/www; cat index edited /etc/site/{config,own} /var/lib/app/version \
                     /home/anna/.config/app/version; echo only-*";

#[test]
fn users_and_their_files_behave_as_on_debian() {
    let _turn = boot_slots::machine();
    let site = Site::new();
    let packages = r#""podman", "cron", "passwd""#;
    site.write(1, packages, USERS);
    let mut cluster = site.start(imgbuild);
    cluster.wait_clean(&[NODE], 300);

    let wrong: Vec<String> = FIRST_MINUTES
        .iter()
        .filter_map(|(command, expected)| {
            let output = site.ssh(&cluster, "anna", command);
            (output.trim_end() != *expected).then(|| format!("{command}\n{output}"))
        })
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    let mut scp = site.client("scp", &cluster);
    must(scp.arg(format!("{}.pub", site.key)).arg("anna@127.0.0.1:"));

    let change = "echo mine | tee /var/www/edited /etc/site/own /root/own";
    site.ssh(&cluster, "root", change);
    site.write(2, packages, USERS);
    assert_says(
        &site.deploy(&[]),
        &["are not updated from the image: /var/www/edited;"],
    );
    let files = site.ssh(&cluster, "root", FILES);
    assert_eq!(files, "2\nmine\n2\nmine\n2\n2\nonly-2\n");
    let status = must(&mut site.command(imgbuild(), &["status"]));
    assert_says(&status, &["/var/www/edited"]);
    let journal = site.ssh(&cluster, "root", "journalctl -b -u imgbuild-var");
    assert_says(&journal, &["/var/www/edited was changed on this node"]);

    site.deploy(&["--rollback"]);
    let files = site.ssh(&cluster, "root", FILES);
    assert_eq!(files, "1\nmine\n1\nmine\n1\n1\nonly-1\n");
    let kept = site.ssh(&cluster, "anna", "ls; crontab -l; sudo cat /root/own");
    assert_eq!(kept, "key.pub\n@daily true\nmine\n");
    cluster.quit();
}

/// That version kept no record of the files that it copied, and cannot undo an update.
#[test]
fn files_without_records_follow_the_image() {
    let older = Older::compile("489864f");
    let _turn = boot_slots::machine();
    let site = Site::new();
    site.write(1, "", "");
    let cluster = site.start(|| older.imgbuild());
    site.ssh(&cluster, "root", "echo mine >/var/www/edited");
    let files = || site.ssh(&cluster, "root", "cd /var/www; cat index edited; ls only-1");

    // The check ends the trial as soon as it has seen the new file.
    let check = "grep -qx 2 /var/www/index && systemctl reboot; false";
    site.write(2, "", &format!("updates.checks = [\"{check}\"]"));
    must(&mut site.command(imgbuild(), &["lock"]));
    let error = must_fail(&mut site.command(imgbuild(), &["deploy", "--yes"]), 9);
    assert_says(&error, &["rolled back to generation 0"]);
    assert_eq!(files(), "1\nmine\nonly-1\n");

    site.write(2, "", "");
    assert_says(
        &site.deploy(&[]),
        &["are not updated from the image: /var/www/edited;"],
    );
    assert_says(&files(), &["2\nmine\n", "No such file"]);
    assert_eq!(site.ssh(&cluster, "root", "findmnt /var/www/index"), "");
}
