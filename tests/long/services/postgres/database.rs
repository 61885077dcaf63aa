//! A copy of the recipe called `db`, with its default timeouts, running in containers.

use crate::support::fixtures::inputs::{new_ssh_key, recipe_copy, replace_in};
use crate::support::nodes::containers::{Containers, Size, eventually, output};
use crate::support::servers::cache_storage::Service;
use crate::support::{build, imgbuild, must, repository, scratch};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

pub(crate) const NODES: [&str; 3] = ["db-0", "db-1", "db-2"];

/// Copies the recipe with its lock and parts to `dir`, and selects fast compression.
pub(crate) fn copy_recipe(dir: &Path) -> PathBuf {
    let parts = repository().join("recipes/postgres-3node");
    must(Command::new("cp").arg("-r").arg(parts).arg(dir.join("db")));
    let (original, recipe) = (recipe_copy(dir, "postgres-3node"), dir.join("db.toml"));
    for end in ["toml", "lock", "secret"] {
        fs_err::rename(original.with_extension(end), recipe.with_extension(end)).unwrap();
    }
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, text.replace("postgres-3node", "db")).unwrap();
    replace_in(&recipe, "[image]\n", "[image]\nzstd_level = 1\n");
    recipe
}

pub(crate) struct Database {
    pub nodes: Containers,
    _ssh_agent: Service,
    dir: tempfile::TempDir,
}

impl Database {
    /// Builds and starts the nodes, without waiting for them. `prepare` can change the recipe first.
    pub(crate) fn boot(prepare: impl FnOnce(&Path)) -> Self {
        Self::boot_nodes(&NODES, prepare)
    }

    pub(crate) fn boot_nodes(nodes: &[&str], prepare: impl FnOnce(&Path)) -> Self {
        Self::boot_with_size(Size::Host, nodes, prepare)
    }

    pub(crate) fn boot_with_size(size: Size, nodes: &[&str], prepare: impl FnOnce(&Path)) -> Self {
        let dir = scratch();
        let recipe = copy_recipe(dir.path());
        let key = new_ssh_key(dir.path(), "key");
        let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
        let access = format!("[access]\nssh_keys = [\"{}\"]\n", public.trim());
        replace_in(&recipe, "[access]\n", &access);
        prepare(&recipe);
        let out = build(recipe.to_str().unwrap(), &dir.path().join("images/db"));
        let mut agent = Command::new("ssh-agent");
        agent.args(["-D", "-a"]).arg(dir.path().join("agent"));
        let db = Self {
            nodes: Containers::start_with_size(size, &recipe, &out, "10.40.0.1/24", nodes),
            _ssh_agent: Service::new(agent.stdout(Stdio::null()).spawn().unwrap()),
            dir,
        };
        eventually("ssh-agent", || output(&mut db.terminal("ssh-add key")));
        db
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Returns a command that runs a script as the operator would, next to the recipe.
    pub(crate) fn terminal(&self, script: &str) -> Command {
        eprintln!("$ {}", script.trim());
        let program = PathBuf::from(imgbuild().get_program());
        let (programs, path) = (program.parent().unwrap(), std::env::var("PATH").unwrap());
        let mut bash = self.nodes.project_command("bash");
        bash.args(["-euo", "pipefail", "-c", &format!("exec 2>&1\n{script}")]);
        bash.env("PATH", format!("{}:{path}", programs.display()));
        bash.env("SSH_AUTH_SOCK", self.path("agent"));
        bash
    }

    /// Runs a script that must succeed, and returns all that it printed.
    #[track_caller]
    pub(crate) fn run(&self, script: &str) -> String {
        must(&mut self.terminal(script))
    }

    /// Like `run`, for a script that must fail.
    #[track_caller]
    pub(crate) fn fail(&self, script: &str) -> String {
        output(&mut self.terminal(script)).unwrap_err()
    }

    #[track_caller]
    pub(crate) fn on(&self, node: &str, script: &str) -> String {
        must(&mut self.nodes.shell(node, script)).trim().to_owned()
    }

    /// Returns the host's psql, which connects through haproxy with the admin bundle's files.
    pub(crate) fn client(&self, service: &str) -> Command {
        let mut psql = self.nodes.command("psql");
        psql.args([
            "-XAtq",
            "--set=ON_ERROR_STOP=1",
            &format!("service={service}"),
        ]);
        psql.env("PGSERVICEFILE", "pg_service.conf");
        psql.current_dir(self.nodes.admin());
        psql
    }

    /// Runs a statement on the primary, once that is reachable.
    #[track_caller]
    pub(crate) fn query(&self, sql: &str) -> String {
        eventually("the primary", || {
            output(self.client("primary").args(["-c", "SELECT 1"]))
        });
        must(self.client("primary").args(["-c", sql]))
            .trim()
            .to_owned()
    }

    #[track_caller]
    pub(crate) fn query_each_node(&self, sql: &str) -> [String; 3] {
        NODES.map(|node| self.on(node, &format!("postgres-node psql -Atc \"{sql}\"")))
    }

    /// Waits until one of `nodes` is the primary, with all others as replicas, and returns it.
    #[track_caller]
    pub(crate) fn primary_of(&self, nodes: &[&'static str]) -> &'static str {
        // pg_basebackup also streams. And until Patroni has named a standby, none can take over.
        let ask = "postgres-node psql -Atc \"SELECT bool_or(sync_state = 'sync'), count(*) \
                   FROM pg_stat_replication WHERE state = 'streaming' AND application_name ~ 'db-' \
                   AND current_setting('synchronous_standby_names') ~ 'db-'\"";
        let expected = Ok(format!("t|{}\n", nodes.len() - 1));
        eventually("a primary with its replicas", || {
            let answers = nodes
                .iter()
                .map(|node| output(&mut self.nodes.shell(node, ask)));
            let answers: Vec<_> = answers.collect();
            let primary = answers.iter().position(|answer| *answer == expected);
            primary
                .map(|at| nodes[at])
                .ok_or_else(|| format!("{answers:?}"))
        })
    }

    /// Waits until all nodes are healthy, and returns the primary.
    #[track_caller]
    pub(crate) fn settle(&self) -> &'static str {
        let primary = self.primary_of(&NODES);
        self.nodes.wait_healthy();
        primary
    }

    pub(crate) fn boot_ids(&self) -> [String; 3] {
        NODES.map(|node| self.nodes.boot_id(node))
    }
}

pub(crate) fn all_but(node: &str) -> Vec<&'static str> {
    NODES.into_iter().filter(|other| *other != node).collect()
}
