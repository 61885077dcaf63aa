//! No command loses the files in a node's RAM. The nodes are containers, each with its own systemd.

use crate::support::fixtures::inputs::{
    assert_says, first_nodes, keep_few_modules, new_ssh_key, remove_free_space, replace_in,
    small_copy,
};
use crate::support::fixtures::released_version::{Older, VERSION_0_5_0};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::{build, must, must_fail, run, scratch};
use std::path::PathBuf;

const NODE: &str = "etcd-0";
const PERSIST: &str = "[[directory]]\npath = '/opt/app'\npersist = true\n";

/// Writes its last line a while after it is told to stop.
const WRITER: &str = r#"printf '%s\n' 'trap "sleep $2; echo $1 stopped >>/opt/app/db; exit" TERM' 'trap "" HUP' \
        ': >/run/$1.ready' 'while :; do sleep 1; done' >/run/writer
    systemd-run --quiet --unit=writer sh /run/writer service 2
    systemd-run --quiet --property=KillMode=none systemd-run --scope sh /run/writer scope 8
    systemd-run --quiet --property=KillMode=process sh -c 'sh /run/writer child 2 & exec sleep 1d'
    timeout 120 sh -c 'until ls /run/service.ready /run/scope.ready /run/child.ready; do sleep 1; done'"#;

struct Site {
    nodes: Containers,
    recipe: PathBuf,
    dir: tempfile::TempDir,
}

impl Site {
    /// Starts one node with these sections. `KEY` stands for the public half of the file `key`.
    fn start(sections: &str) -> Self {
        let dir = scratch();
        let recipe = small_copy(&dir.path().join("recipe"), "vm-3node");
        keep_few_modules(&recipe);
        let key = new_ssh_key(dir.path(), "key");
        let key = fs_err::read_to_string(format!("{key}.pub")).unwrap();
        let text = fs_err::read_to_string(&recipe).unwrap();
        let text = format!("{}\n{sections}\n# end\n", first_nodes(&text, 1));
        fs_err::write(&recipe, text.replace("KEY", key.trim())).unwrap();
        replace_in(&recipe, "[image]\n", "[image]\nzstd_level = 1\n");
        build(recipe.to_str().unwrap(), &dir.path().join("out"));
        Self::boot(dir, recipe)
    }

    fn boot(dir: tempfile::TempDir, recipe: PathBuf) -> Self {
        let nodes = Containers::start(&recipe, &dir.path().join("out"), "10.40.0.1/24", &[NODE]);
        let site = Self { nodes, recipe, dir };
        site.wait_until_booted();
        site
    }

    fn wait_until_booted(&self) {
        let script = "systemctl is-system-running && etcdctl endpoint health";
        eventually("the end of the boot", || {
            output(&mut self.nodes.shell(NODE, script))
        });
    }

    fn add(&self, sections: &str) {
        replace_in(&self.recipe, "# end\n", &format!("{sections}\n# end\n"));
    }

    #[track_caller]
    fn sh(&self, script: &str) -> String {
        must(&mut self.nodes.shell(NODE, script))
    }

    /// Returns the warnings of a command that succeeds.
    #[track_caller]
    fn imgbuild(&self, line: &str) -> String {
        let output = run(&mut self.nodes.imgbuild(line));
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{line}: {printed}");
        printed
    }

    #[track_caller]
    fn refusal(&self, line: &str) -> String {
        let boot = self.nodes.boot_id(NODE);
        let error = must_fail(&mut self.nodes.imgbuild(line), 9);
        assert_eq!(self.nodes.boot_id(NODE), boot);
        error
    }

    fn cut_power(&self) {
        self.nodes.power_off(NODE);
        self.nodes.power_on(NODE);
        self.wait_until_booted();
    }
}

#[test]
fn deploy_carries_files_over_after_their_writers_have_stopped() {
    let file = |name: &str| {
        format!("[[file]]\npath = '/opt/app/{name}'\ncontent = 'first {name}'\nrestart = []\n")
    };
    let site = Site::start(&(file("deleted") + &file("settings")));
    replace_in(&site.recipe, "first settings", "second settings");
    site.imgbuild("deploy");
    site.sh(
        "cd /opt/app; chown 5:6 .; chmod 750 .; rm deleted; ln -s db link; echo precious | tee db 'a\nb'
        chown 7:8 db; chmod 600 db",
    );
    site.sh(WRITER);

    site.add(PERSIST);
    replace_in(&site.recipe, "second settings", "third settings");
    let printed = site.imgbuild("deploy --yes");
    assert!(!printed.contains("data in RAM"), "{printed}");
    let expected = "child stopped\nprecious\nscope stopped\nservice stopped\n\
                    750 5:6\n600 7:8\nprecious\nfirst deletedthird settings";
    let read = "cd /opt/app; sort link; stat -c '%a %u:%g' . db; cat a?b deleted settings";
    assert_eq!(site.sh(read), expected);
    site.cut_power();
    assert_eq!(site.sh(read), expected);
    site.sh("test ! -e /var/lib/imgbuild/carry");
    site.nodes.assert_no_data_in_ram();
}

#[test]
fn carried_files_outlast_a_power_cut_and_a_rollback() {
    let site = Site::start("");
    site.sh("mkdir /opt/app; echo precious >/opt/app/db");
    // The shutdown stops here, long before the last copy.
    site.sh(
        "systemd-run --quiet --property='ExecStop=sh -c \":>/run/stopping; sleep 1d\"' sleep 1d",
    );
    site.add(PERSIST);
    replace_in(
        &site.recipe,
        "\n# end",
        "\n[updates]\nchecks = ['test -e /var/repaired -o $(cat /run/imgbuild/generation) = 0']\n# end",
    );
    std::thread::scope(|scope| {
        let line = "deploy --yes --rollback-after 60";
        let deploy = scope.spawn(|| output(&mut site.nodes.imgbuild(line)));
        eventually("the shutdown", || {
            assert!(!deploy.is_finished());
            output(&mut site.nodes.shell(NODE, "test -e /run/stopping"))
        });
        site.cut_power();
        site.sh("mountpoint /opt/app; echo on trial >>/opt/app/db");
        assert_says(&deploy.join().unwrap().unwrap_err(), &["rolled back"]);
    });
    let expected = "precious\non trial\n";
    assert_eq!(site.sh("cat /run/imgbuild/generation"), "0\n");
    assert_eq!(site.sh("cat /opt/app/db"), expected);

    site.sh("echo rolled back >>/opt/app/db; : >/var/repaired");
    site.imgbuild("deploy --yes");
    let expected = format!("{expected}rolled back\n");
    assert_eq!(site.sh("cat /opt/app/db"), expected);
}

#[test]
fn root_keeps_its_own_files_but_nothing_that_the_recipe_has_removed() {
    let token = "[[file]]\npath = '/root/token'\ncontent = 'secret'\n";
    let site = Site::start(&format!("access.ssh_keys = ['KEY']\n{token}"));
    let log_in = |script: &str| {
        let key = site.dir.path().join("key");
        let mut ssh = site.nodes.imgbuild("ssh etcd-0 -- -tt -o BatchMode=yes -i");
        output(ssh.arg(key).arg(script))
    };
    log_in("sh -lic 'echo precious >notes'").unwrap();
    site.nodes.assert_no_data_in_ram();
    site.sh("cd /root; echo edited >>token; cp .ssh/authorized_keys .ssh/authorized_keys2; echo >>.ssh/authorized_keys");

    replace_in(&site.recipe, "access.ssh_keys", "# access.ssh_keys");
    replace_in(&site.recipe, "/root/token", "/etc/token");
    site.imgbuild("deploy --yes");
    assert_eq!(
        site.sh("cd /root; cat notes; ls . .ssh"),
        "precious\n.:\nnotes\n\n.ssh:\nauthorized_keys\n"
    );
    assert_says(&log_in("true").unwrap_err(), &["Permission denied"]);
}

#[test]
fn commands_refuse_to_reboot_over_data_unless_the_node_is_broken() {
    let site = Site::start("[updates]\nchecks = ['test ! -e /run/broken']\n");
    let write = || site.sh("mkdir /opt/app; echo precious >/opt/app/db");
    let set_aside = || site.sh("cd /var/lib/imgbuild/set-aside; cat */opt/app/db; rm -r ./*");
    write();
    site.add("[[file]]\npath = '/etc/new'\ncontent = ''");
    for line in ["reboot --yes", "deploy --yes"] {
        let says = ["/opt/app (4 KiB, such as db)", "--discard-data-in-ram"];
        assert_says(&site.refusal(line), &says);
    }
    let printed = site.imgbuild("deploy --yes --discard-data-in-ram");
    assert_says(&printed, &["/opt/app"]);

    write();
    assert_says(&site.imgbuild("deploy --yes --rollback"), &["set-aside"]);
    assert_eq!(set_aside(), "precious\n");

    write();
    site.sh(": >/run/broken");
    assert_says(&site.imgbuild("reboot --yes"), &["set-aside"]);
    assert_eq!(set_aside(), "precious\n");

    write();
    replace_in(
        &site.recipe,
        "[[file]]\npath = '/etc/new'\ncontent = ''",
        "",
    );
    replace_in(
        &site.recipe,
        "[image]\n",
        "[image]\ndisposable = ['/opt/a*']\n",
    );
    site.imgbuild("deploy");
    let listed = site.sh("cat /opt/app/db /usr/lib/imgbuild/disposable");
    assert_eq!(listed, "precious\n/opt/a*\n");
    site.imgbuild("reboot --yes");

    site.sh("echo 1 >/etc/late.conf");
    let printed = site.imgbuild("shutdown --confirm vm-3node");
    assert_says(&printed, &["/etc/late.conf"]);
}

#[test]
fn node_of_0_5_0_takes_the_deploy_once_its_files_are_copied() {
    let (older, dir) = (Older::compile(VERSION_0_5_0), scratch());
    let recipe = older.recipe_copy(&dir.path().join("recipe"), "vm-3node");
    remove_free_space(&recipe);
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, format!("{}\n# end\n", first_nodes(&text, 1))).unwrap();
    let mut build = older.imgbuild();
    build.arg("build").arg(&recipe).arg("--out");
    must(build.arg(dir.path().join("out")));
    let site = Site::boot(dir, recipe);
    site.sh("mkdir /opt/app; echo precious | tee /opt/app/db /root/notes");
    site.add(PERSIST);

    // A write after the first copy makes a second one necessary.
    for script in ["sleep 2; echo later >>/opt/app/db", ":"] {
        let error = site.refusal("deploy --yes");
        let command = error.lines().find(|line| line.contains("cp -a"));
        site.sh(command.unwrap_or_else(|| panic!("{error}")));
        site.sh(script);
    }
    site.imgbuild("deploy --yes");
    let read = site.sh("cat /opt/app/db /root/notes");
    assert_eq!(read, "precious\nlater\nprecious\n");
    site.nodes.assert_no_data_in_ram();
}
