//! Credentials only move forward, and a command applies only the change that its name says.

use crate::support::fixtures::inputs::{
    assert_says, first_nodes, keep_few_modules, new_ssh_key, replace_in, small_copy,
};
use crate::support::nodes::namespaces::Machines;
use crate::support::{build, imgbuild, must, must_fail, run, scratch};
use std::path::PathBuf;
use std::process::Command;

const NODE: &str = "etcd-0";
const USERS: &str = "usr/local/lib/imgbuild/etcd-users.txt";
const SECTIONS: &str = "
[[file]]
path = '/etc/payroll'
secret = 'payroll'
restart = []
[[secret]]
name = 'payroll'
generation = 2
[[pki.client]]
name = 'app'
common_name = 'shop'
dir = '/etc/app'
[[etcd.role]]
name = 'app'
read_write = ['/app/*']
[[etcd.user]]
name = 'shop'
roles = ['app']
";

/// One member, with ssh keys for an `owner` and a `leaver`, and the sections above.
struct Site {
    nodes: Machines,
    recipe: PathBuf,
    dir: tempfile::TempDir,
}

impl Site {
    fn start() -> Self {
        let dir = scratch();
        let recipe = small_copy(dir.path(), "vm-3node");
        keep_few_modules(&recipe);
        let keys = ["owner", "leaver"].map(|name| {
            let public = fs_err::read_to_string(new_ssh_key(dir.path(), name) + ".pub");
            format!("  '{}', # {name}\n", public.unwrap().trim())
        });
        let text = fs_err::read_to_string(&recipe).unwrap();
        let access = format!("[access]\nssh_keys = [\n{}]\n", keys.concat());
        let text = first_nodes(&text, 1)
            .replace("[image]\n", "[image]\nzstd_level = 1\n")
            .replace("[access]\n", &access);
        fs_err::write(&recipe, text + SECTIONS).unwrap();
        let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
        Self {
            nodes: Machines::start(&recipe, &out, 1),
            recipe,
            dir,
        }
    }

    fn text(&self) -> String {
        fs_err::read_to_string(&self.recipe).unwrap()
    }

    fn write(&self, text: &str) {
        fs_err::write(&self.recipe, text).unwrap();
    }

    fn remove_leaver(&self) {
        let text = self.text();
        let lines = text.split_inclusive('\n');
        self.write(&String::from_iter(
            lines.filter(|line| !line.contains("# leaver")),
        ));
    }

    fn read(&self, path: &str) -> String {
        fs_err::read_to_string(self.nodes.root(NODE).join(path)).unwrap()
    }

    fn lets_in(&self, key: &str) -> bool {
        let known = self.nodes.admin().join("ssh_known_hosts");
        let mut ssh = self.nodes.command("ssh");
        ssh.args(["-Fnone", "-oIdentitiesOnly=yes", "-oBatchMode=yes", "-i"]);
        ssh.arg(self.dir.path().join(key));
        ssh.arg(format!("-oUserKnownHostsFile={}", known.display()));
        run(ssh.args(["root@10.40.0.10", "true"])).status.success()
    }

    #[track_caller]
    fn must(&self, line: &str) {
        must(&mut self.nodes.imgbuild(line));
    }

    /// Runs a command that must fail, and leave the node and the lock as they are.
    #[track_caller]
    fn refuses(&self, line: &str, code: i32, says: &[&str]) {
        let lock = self.recipe.with_extension("lock");
        let state = || {
            (
                self.read("run/imgbuild/generation"),
                fs_err::read(&lock).unwrap(),
            )
        };
        let before = state();
        assert_says(&must_fail(&mut self.nodes.imgbuild(line), code), says);
        assert!(state() == before, "`{line}` has changed something");
    }

    /// Returns `imgbuild secret VERB RECIPE`.
    fn secret(&self, verb: &str) -> Command {
        let mut command = imgbuild();
        command
            .current_dir(&self.dir)
            .args(["secret", verb])
            .arg(&self.recipe);
        command
    }
}

#[test]
fn removed_ssh_key_stays_removed() {
    let site = Site::start();
    let stale = site.text();
    site.remove_leaver();
    let current = site.text();

    // The trial of a removal is undone like any other, and then has revoked nothing.
    site.write(&format!(
        "{current}[[file]]\npath = '/etc/failed-units'\ncontent = 'app.service'\nrestart = []\n"
    ));
    std::thread::scope(|scope| {
        let deploy = scope.spawn(|| must_fail(&mut site.nodes.imgbuild("deploy --yes"), 9));
        let status = || String::from_utf8(run(&mut site.nodes.imgbuild("status")).stdout).unwrap();
        while !status().contains("app.service has failed") {
            assert!(!deploy.is_finished());
        }
        assert!(!site.lets_in("leaver"));
        site.nodes.end_trial(NODE);
        assert_says(&deploy.join().unwrap(), &["rolled back"]);
    });
    assert!(site.lets_in("leaver"));
    site.write(&stale);
    site.must("deploy --yes");

    site.write(&current);
    site.must("deploy --yes");
    site.refuses(
        "deploy --rollback --yes",
        9,
        &["cannot roll back", "an ssh key of root"],
    );
    for fate in ["cut", "cut", "cut", "cut", "cut", "cut", ""] {
        site.nodes.cycle_power(NODE, fate);
    }
    site.nodes.wait();
    assert!(site.lets_in("owner") && !site.lets_in("leaver"));

    // The node remembers it across other deploys, their rollbacks, and renewals.
    site.write(&format!(
        "{current}[[file]]\npath = '/etc/news'\ncontent = 'x'\nrestart = []\n"
    ));
    for line in ["deploy --yes", "deploy --rollback --yes", "renew"] {
        site.must(line);
    }
    site.write(&stale);
    let says = [
        "bring back",
        "an ssh key of root",
        "git pull",
        "--allow-revoked",
    ];
    site.refuses("deploy --yes --allow-older-lock", 9, &says);
    site.must("deploy --yes --allow-revoked");
    assert!(site.lets_in("leaver"));
    site.must("deploy --yes");
}

#[test]
fn replaced_keys_and_passwords_do_not_return() {
    let site = Site::start();
    let lock = site.recipe.with_extension("lock");

    // The node has never had the first generation.
    replace_in(&site.recipe, "generation = 2", "generation = 1");
    site.refuses("deploy --yes", 9, &["the [[secret]] payroll"]);
    replace_in(&site.recipe, "generation = 1", "generation = 3");
    site.must("deploy --yes");
    site.refuses("deploy --rollback --yes", 9, &["the [[secret]] payroll"]);

    replace_in(&site.recipe, "read_write =", "read =");
    site.must("deploy --yes");
    replace_in(&site.recipe, "read =", "read_write =");
    site.refuses("deploy --yes", 9, &["the etcd user shop to write /app/*"]);
    replace_in(&site.recipe, "read_write =", "read =");

    let stale = fs_err::read(&lock).unwrap();
    site.must("renew --keys --yes");
    site.refuses(
        "deploy --rollback --yes",
        9,
        &["the former key in /etc/app/app.key"],
    );
    let current = fs_err::read(&lock).unwrap();
    fs_err::write(&lock, stale).unwrap();
    site.refuses(
        "deploy --yes --allow-older-lock --allow-revoked",
        4,
        &["lock is behind"],
    );
    fs_err::rename(site.nodes.admin(), site.dir.path().join("admin")).unwrap();
    let status = run(&mut site.nodes.imgbuild("status"));
    assert_says(
        &String::from_utf8_lossy(&[status.stdout, status.stderr].concat()),
        &["git pull"],
    );
    fs_err::write(&lock, current).unwrap();

    site.must("renew --ca --yes");
    site.must("renew --ca --finish --yes");
    site.refuses("deploy --rollback --yes", 9, &["a former CA"]);
}

#[test]
fn undoing_needs_a_flag_only_if_access_returns() {
    const FILE: &str = "[[file]]\npath = '/etc/payroll'\nsecret = 'payroll'\nrestart = []\n";
    let site = Site::start();
    let first = site.text();
    let deploy = |text: &str| {
        site.write(text);
        site.must("deploy --yes");
    };
    let (wide, unused) = (first.replace("/app/*", "/*"), first.replace(FILE, ""));
    let read = || [USERS, "etc/payroll"].map(|path| site.read(path));
    let before = read();
    for edited in [&wide, &unused] {
        deploy(edited);
        site.must("deploy --rollback --yes");
        assert_eq!(read(), before);
    }
    deploy(&unused);
    deploy(&first);
    deploy(&first.replace("['app']", "['root']"));
    deploy(&first);
    assert_eq!(read(), before);

    // The narrow right went while a wider one covered it, and then that one went.
    deploy(&first.replace("/app/*", "/ap*"));
    deploy(&unused.replace("/app/*", "/other/*"));
    site.write(&first);
    site.refuses("deploy --yes", 9, &["to read /app/*"]);

    let other = first.replace("/app/*", "/other/*");
    deploy(&other);
    deploy(&other.replace(FILE, "").replace("'payroll'", "'wiki'"));
    site.write(&other);
    for line in ["deploy --rollback --yes", "deploy --yes"] {
        site.refuses(line, 9, &["the [[secret]] payroll"]);
    }
}

#[test]
fn new_secret_keeps_passwords_and_revocations() {
    let site = Site::start();
    let stale = site.text();
    site.remove_leaver();
    must(&mut site.secret("pin"));
    let former = must(&mut site.secret("fingerprint"));
    let files = ["lock", "secret"].map(|end| site.recipe.with_extension(end));
    let read = || files.each_ref().map(|file| fs_err::read(file).unwrap());
    let write = |contents: [Vec<u8>; 2]| {
        for (file, content) in files.iter().zip(contents) {
            fs_err::write(file, content).unwrap();
        }
    };

    // A colleague deploys a new password while the owner replaces the secret.
    let before = read();
    must(&mut site.secret("replace"));
    let after = read();
    write(before);
    let wiki =
        "[[file]]\npath = '/etc/wiki'\nsecret = 'wiki'\nrestart = []\n[[secret]]\nname = 'wiki'\n";
    site.write(&(site.text() + wiki));
    site.must("deploy --yes");
    let passwords = || ["etc/payroll", "etc/wiki"].map(|path| site.read(path));
    let deployed = passwords();
    write(after);
    let option = format!("--former {}", former.trim());
    for line in ["renew --ca --yes", "deploy --yes --allow-revoked"] {
        site.refuses(line, 3, &["the [[secret]] wiki", &option]);
    }

    let value = must(site.secret("show").arg("wiki").args(option.split(' ')));
    fs_err::write(site.recipe.with_file_name("wiki.txt"), value).unwrap();
    let kept = format!("{wiki}source = 'wiki.txt'\n");
    replace_in(&site.recipe, wiki, &kept);
    site.must("renew --ca --yes");
    assert_eq!(passwords(), deployed);
    site.write(&(stale + &kept));
    site.refuses("deploy --yes", 9, &["an ssh key of root"]);
}

#[test]
fn renew_and_upgrade_apply_no_waiting_edit() {
    let site = Site::start();
    let (deployed, users) = (site.text(), site.read(USERS));
    let certificate = site.read("etc/app/app.crt");
    replace_in(&site.recipe, "read_write = ['/app/*']", "read = ['*']");
    site.write(&(site.text() + "[[pki.client]]\nname = 'new'\ndir = '/etc/app'\n"));
    site.must("renew");
    assert_ne!(site.read("etc/app/app.crt"), certificate);
    assert_eq!(site.read(USERS), users);
    assert!(!site.nodes.root(NODE).join("etc/app/new.crt").exists());
    site.refuses("upgrade 3.6.15 --yes", 3, &["deploy first", USERS]);

    site.write(&deployed.replace("'shop'", "'store'"));
    site.refuses("renew", 3, &["deploy first", "/etc/app/app.crt"]);
}

#[test]
fn known_leak_stops_a_deploy_but_no_repair() {
    let site = Site::start();
    site.write(
        &(site.text() + "[[unit]]\nname = 'app.service'\nenable = false\ntemplate = 'app.j2'\n"),
    );
    let unit = "[Service]\nEnvironment=KEY={{ secret.payroll }}\nExecStart=/usr/bin/true\n";
    fs_err::write(site.recipe.with_file_name("app.j2"), unit).unwrap();
    site.refuses("deploy --yes", 3, &["app.service", "contains a secret"]);
    for line in [
        "status",
        "renew",
        "deploy --rollback --yes",
        "reboot --yes",
        "build --node etcd-0",
    ] {
        site.must(line);
    }
}
