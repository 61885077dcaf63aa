//! Two people replace keys, and have accidents with git. They know only the hints that they get.

use super::event::{Accident, Keys, Login, TeamAction, TeamCommand, TeamEvent};
use super::fixture::{FIXTURE, search_path};
use crate::support::fixtures::inputs::new_ssh_key;
use crate::support::nodes::key_holders::Holder;
use crate::support::nodes::namespaces::{Machines, NODES};
use crate::support::program::hurry;
use crate::support::{imgbuild, must, run, scratch};
use std::cell::Cell;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

const SERVICE: &str = "[[secret]]\nname = 'db'\ngeneration = 1\n[[file]]\npath = '/etc/db'\nsecret = 'db'\nrestart = []\n";
const COMMIT: &str =
    "git add --all; git commit --allow-empty --message change; git push origin main";
const PULL: &str = "git fetch; git reset --hard origin/main";
/// An older lock is an accident too, and must not bring anything back with this flag either.
const DEPLOY: &str = "deploy NAME --yes --allow-older-lock";
/// More hints than this in a row lead nowhere.
const MAX_HINTS: usize = 4;
/// sshd shuts out an address after a few refusals, so each key is tried from a new one in this /16.
const LOGIN_NETWORK: Ipv4Addr = Ipv4Addr::new(10, 41, 0, 0);

/// The rule that was broken.
type Outcome = Result<(), String>;

pub(super) struct Team<'a> {
    nodes: &'a Machines,
    log: &'a mut String,
    dir: tempfile::TempDir,
    /// The clone in which the current event happens.
    checkout: PathBuf,
    password: String,
    /// The number of the only ssh key that may log in.
    ssh_key: usize,
    login_attempts: Cell<u32>,
    /// Copies of admin/ from before the current replacement.
    issued: Vec<PathBuf>,
    revoked: Vec<PathBuf>,
}

impl<'a> Team<'a> {
    /// Commits `recipe` with its lock and its encrypted secret, and gives the nodes a password.
    pub(super) fn start(
        nodes: &'a Machines,
        recipe: &Path,
        log: &'a mut String,
    ) -> Result<Self, String> {
        let dir = scratch();
        new_ssh_key(dir.path(), "key");
        let route = format!("route replace local {LOGIN_NETWORK}/16 dev lo");
        must(nodes.command("ip").args(route.split(' ')));
        let mut team = Self {
            nodes,
            log,
            checkout: dir.path().to_owned(),
            dir,
            password: String::new(),
            ssh_key: 0,
            login_attempts: Cell::new(0),
            issued: vec![FIXTURE.images().join("admin")],
            revoked: Vec::new(),
        };
        team.shell(&format!(
            "git init --bare --initial-branch main origin; git clone origin first; git clone origin colleague
            mkdir first/recipes; cp '{}'/sequences.* first/recipes; printf '%s' \"{SERVICE}\" >>first/recipes/sequences.toml",
            recipe.parent().unwrap().display()
        ));
        team.checkout.push("first");
        team.shell("sed -i 's/^deploy = true/&\\nssh_keys = []/' recipes/*.toml");
        team.replace_ssh_key();
        team.require("secret pin NAME")?;
        team.require("secret encrypt NAME --recipient ../key.pub")?;
        team.require("deploy NAME")?;
        team.password = team.require("secret show NAME db")?.trim().to_owned();
        // It writes .gitignore, which would otherwise be in the way of a stale checkout's pull.
        team.require("build NAME --format layers")?;
        team.shell(COMMIT);
        Ok(team)
    }

    pub(super) fn play(&mut self, event: TeamEvent) -> Outcome {
        *self.log += &format!("== {}\n", serde_json::to_string(&event).unwrap());
        self.checkout = self.dir.path().join(if event.colleague {
            "colleague"
        } else {
            "first"
        });
        self.shell(PULL);
        match event.action {
            TeamAction::Replace(keys) => self.replace(keys)?,
            TeamAction::Revoke(login) => self.revoke(login)?,
            TeamAction::Accident(accident, command) => {
                let before = self.read_public_keys();
                self.suffer(accident)?;
                if !matches!(accident, Accident::Stale(_) | Accident::StaleRecipe(_)) {
                    self.check_shown_password()?;
                }
                let line = match command {
                    TeamCommand::Build => "build NAME --format layers",
                    TeamCommand::Deploy => DEPLOY,
                    TeamCommand::Rollback => {
                        // It may be refused. Otherwise it may undo a stage that revokes nothing.
                        let _ = self.run("deploy NAME --rollback --yes --node etcd-1");
                        self.check_revoked()?;
                        DEPLOY
                    }
                    TeamCommand::Renew => "renew NAME",
                    TeamCommand::Reboot => "reboot NAME --node etcd-1 --yes",
                };
                let allowed = [before, self.read_public_keys()];
                for line in [line, DEPLOY] {
                    self.follow_hints(line, &allowed)?;
                }
                if self.read_public_keys() != allowed[0] {
                    return Err("a deploy has not brought the nodes' keys forward again".to_owned());
                }
            }
        }
        self.check_revoked()?;
        self.check_shown_password()?;
        self.require("etcdctl NAME put reached yes")?;
        self.shell(&format!(
            "git pull --no-rebase --strategy ours --no-edit origin main; {COMMIT}"
        ));
        Ok(())
    }

    /// Updates the copy of admin/ that an application uses, and returns it.
    pub(super) fn hand_out_admin(&mut self) -> Result<PathBuf, String> {
        self.require("build NAME --format layers")?;
        let name = self.find_name();
        self.shell(&format!(
            "mkdir -p ../application; cp images/{name}/admin/c*.* ../application"
        ));
        Ok(self.dir.path().join("application"))
    }

    fn replace(&mut self, keys: Keys) -> Outcome {
        let step = self.find_next_step();
        let line = match (&step, keys) {
            (Some(step), _) => step.as_str(),
            (None, Keys::Leaves) => "renew NAME --keys",
            (None, Keys::Ca) => "renew NAME --ca",
            (None, Keys::Secret) => {
                self.require("secret replace NAME --recipient ../key.pub")?;
                self.shell(COMMIT);
                "renew NAME --ca"
            }
        };
        self.require(line)?;
        if self.find_next_step().is_none() {
            if step.is_some() {
                self.revoked.append(&mut self.issued);
            }
            let copy = tempfile::tempdir_in(self.dir.path()).unwrap().keep();
            self.shell(&format!(
                "cp images/{}/admin/c*.* '{}'",
                self.find_name(),
                copy.display()
            ));
            self.issued.push(copy);
        }
        Ok(())
    }

    fn revoke(&mut self, login: Login) -> Outcome {
        match login {
            Login::SshKey => self.replace_ssh_key(),
            Login::ServicePassword => {
                self.shell(
                    "now=$(sed -n 's/^generation = //p' recipes/*.toml)
                    sed -i \"s/^generation = .*/generation = $((now + 1))/\" recipes/*.toml",
                );
                self.password = self.require("secret show NAME db")?.trim().to_owned();
            }
        }
        self.require("deploy NAME").map(drop)
    }

    fn replace_ssh_key(&mut self) {
        self.ssh_key += 1;
        let key = new_ssh_key(self.dir.path(), &format!("login-{}", self.ssh_key));
        self.shell(&format!(
            "sed -i \"s|^ssh_keys = .*|ssh_keys = ['$(cat {key}.pub)']|\" recipes/*.toml"
        ));
    }

    fn lets_in(&self, address: &str, key: usize) -> bool {
        self.login_attempts.update(|count| count + 1);
        let source = Ipv4Addr::from_bits(LOGIN_NETWORK.to_bits() + self.login_attempts.get());
        let mut ssh = self.nodes.command("ssh");
        ssh.arg(format!("-b{source}"));
        ssh.args(["-Fnone", "-oIdentitiesOnly=yes", "-oBatchMode=yes"]);
        ssh.args([
            "-oStrictHostKeyChecking=no",
            "-oUserKnownHostsFile=/dev/null",
            "-i",
        ]);
        ssh.arg(self.dir.path().join(format!("login-{key}")));
        run(ssh.args(["-lroot", address, "true"])).status.success()
    }

    /// Returns the command with which `status` says to continue a replacement.
    fn find_next_step(&mut self) -> Option<String> {
        let status = self.run("status NAME").unwrap_or_else(|printed| printed);
        let (_, advice) = status.split_once("is being replaced")?;
        let (_, words) = advice.split('`').nth(1)?.split_once("imgbuild ")?;
        Some(words.to_owned())
    }

    fn suffer(&mut self, accident: Accident) -> Outcome {
        let name = self.find_name();
        // A commit from before the recipe was renamed has a different lock.
        let find_change = |extension: &str, age: usize| {
            let commits = self.shell(&format!(
                "git log --first-parent --format=%H recipes/{name}.{extension}"
            ));
            commits.lines().take(age + 1).last().unwrap().to_owned()
        };
        let find_commit = |age| find_change("lock", age);
        match accident {
            Accident::StaleRecipe(age) => {
                self.shell(&format!("git reset --hard {}", find_change("toml", age)));
            }
            Accident::Stale(age) => {
                self.shell(&format!("git reset --hard {}", find_commit(age)));
            }
            Accident::Reverted(age) => {
                self.shell(&format!(
                    "git checkout {} recipes/{name}.lock; {COMMIT}",
                    find_commit(age)
                ));
            }
            Accident::Merged { age, takes_branch } => {
                self.shell(&format!("git checkout -B branch {}", find_commit(age)));
                self.require("lock NAME --renew")?;
                self.shell("git commit --all --allow-empty --message renew; git checkout main; git merge --no-commit --no-ff branch || :");
                self.check_shown_password()?;
                let side = if takes_branch { "branch" } else { "main" };
                self.shell(&format!(
                    "git checkout {side} -- recipes/{name}.lock; {COMMIT}"
                ));
            }
            Accident::LockDeleted | Accident::Renamed => {
                self.shell(&format!("git rm recipes/{name}.lock"));
                if accident == Accident::Renamed {
                    self.shell(&format!(
                        "for end in toml secret; do git mv recipes/{name}.$end recipes/{name}x.$end; done"
                    ));
                }
                self.check_shown_password()?;
                // The nodes' network does not reach a mirror, so a different cluster fills the store.
                let other =
                    "build --format layers --out ../other --secret ../other.secret --new-secret";
                for line in ["lock", other] {
                    let mut command = imgbuild();
                    command.env("IMGBUILD_IDENTITY", self.dir.path().join("key"));
                    must(
                        command
                            .current_dir(&self.checkout)
                            .args(line.split(' '))
                            .arg(self.find_name()),
                    );
                }
                self.shell(COMMIT);
            }
        }
        Ok(())
    }

    /// Repeats a command until it succeeds, each time after the first suggestion that is still untried.
    fn follow_hints(&mut self, line: &str, allowed_keys: &[Vec<String>]) -> Outcome {
        let mut tried: Vec<String> = Vec::new();
        for _ in 0..MAX_HINTS {
            let result = self.run(line);
            if !allowed_keys.contains(&self.read_public_keys()) {
                return Err("an accident has changed the nodes' keys".to_owned());
            }
            self.check_revoked()?;
            let Err(printed) = result else {
                return Ok(());
            };
            let help = printed.rsplit_once("help:").unwrap_or_default().1;
            let mut quoted = help.split('`').skip(1).step_by(2);
            let Some(hint) = quoted.find(|it| !tried.iter().any(|old| old == it)) else {
                break;
            };
            match hint.split_once("imgbuild ") {
                Some((_, words)) if words.starts_with("deploy") => {
                    drop(self.run(&format!("{words} --allow-older-lock")));
                }
                Some((_, words)) => drop(self.run(words)),
                // The first command may have renewed the lock.
                None => drop(self.shell(&format!(
                    "git stash; {hint} --no-rebase --no-edit origin main"
                ))),
            }
            tried.push(hint.to_owned());
        }
        Err("the hints do not let the owner back in".to_owned())
    }

    /// Returns each node's host key, the CAs that it trusts, and the CA and key of its own certificate.
    fn read_public_keys(&self) -> Vec<String> {
        let script = "cat etc/ssh/ssh_host_ed25519_key.pub; pki=etc/kubernetes/pki/etcd
            openssl x509 -in $pki/server.crt -noout -pubkey -ext authorityKeyIdentifier
            openssl storeutl -noout -text -certs $pki/ca.crt | grep -A1 'Subject Key Identifier'";
        let read = |(node, _): &(&str, &str)| {
            let mut shell = Command::new("sh");
            must(
                shell
                    .current_dir(self.nodes.root(node))
                    .args(["-ec", script]),
            )
        };
        NODES.iter().map(read).collect()
    }

    fn check_revoked(&self) -> Outcome {
        for (node, address) in NODES {
            if fs_err::read_to_string(self.nodes.root(node).join("etc/db")).unwrap()
                != self.password
            {
                return Err(format!("a service's password has changed: on {node}"));
            }
            if let Some(key) =
                (1..=self.ssh_key).find(|key| self.lets_in(address, *key) != (*key == self.ssh_key))
            {
                return Err(format!(
                    "not exactly the current ssh key logs in: key {key} on {node}"
                ));
            }
            let ca = self.nodes.root(node).join("etc/kubernetes/pki/etcd/ca.crt");
            let url = format!("https://{address}:2379/version");
            for admin in &self.revoked {
                let holder = Holder::of(node, admin.join("client.key"));
                if holder.gets_with(self.nodes.command("curl"), &ca, &url) {
                    return Err(format!("a revoked key works again: on {node}"));
                }
            }
        }
        Ok(())
    }

    fn check_shown_password(&mut self) -> Outcome {
        match self.run("secret show NAME db") {
            Ok(shown) if shown.trim() != self.password => {
                Err("`secret show` prints a different password".to_owned())
            }
            _ => Ok(()),
        }
    }

    fn find_name(&self) -> String {
        self.shell("basename recipes/*.toml .toml")
            .trim()
            .to_owned()
    }

    fn shell(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        shell
            .current_dir(&self.checkout)
            .env("GIT_CONFIG_GLOBAL", "/dev/null");
        for role in ["AUTHOR", "COMMITTER"] {
            shell.env(format!("GIT_{role}_NAME"), "test");
            shell.env(format!("GIT_{role}_EMAIL"), "test@example.org");
        }
        must(shell.args(["-euc", script]))
    }

    /// Returns the standard output of imgbuild, or all that it has printed if it fails.
    fn run(&mut self, line: &str) -> Result<String, String> {
        let (line, program) = (line.replace("NAME", &self.find_name()), imgbuild());
        let mut command = self.nodes.command("env");
        command.arg(hurry::preload());
        command.arg(program.get_program()).args(line.split(' '));
        command.envs(
            program
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        command
            .env("PATH", search_path())
            .env("TMPDIR", self.dir.path());
        command.env("IMGBUILD_IDENTITY", self.dir.path().join("key"));
        let output = run(command.current_dir(&self.checkout));
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        *self.log += &format!("$ imgbuild {line}\n{stdout}{stderr}");
        if output.status.success() {
            Ok(stdout)
        } else {
            Err(stdout + &stderr)
        }
    }

    fn require(&mut self, line: &str) -> Result<String, String> {
        self.run(line)
            .map_err(|_| format!("a command fails without an accident: {line}"))
    }
}
