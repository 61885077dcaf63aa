//! The recipe postgres-3node: Patroni, PostgreSQL and haproxy on etcd's members.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, recipe_copy, sums};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must, must_within, repository, run, scratch};
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

const NODES: [&str; 3] = ["db-0", "db-1", "db-2"];
const PSQL: &str = "/usr/lib/postgresql/17/bin/psql -XAtq -v ON_ERROR_STOP=1";
/// The limit of each wait, in seconds. Three emulated nodes may share a single processor.
const PATIENCE: u64 = 1800;

/// Copies the recipe, its lock and its templates to `dir`, and selects fast compression.
fn copy_recipe(dir: &Path) -> PathBuf {
    let templates = repository().join("recipes/postgres-3node");
    must(Command::new("cp").arg("-r").arg(templates).arg(dir));
    let recipe = recipe_copy(dir, "postgres-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(
        &recipe,
        text.replacen("[image]\n", "[image]\nzstd_level = 1\n", 1),
    )
    .unwrap();
    recipe
}

fn command(verb: &str, recipe: &Path, out: &Path) -> Command {
    let mut command = imgbuild();
    command.arg(verb).arg(recipe).arg("--out").arg(out);
    command
}

#[test]
fn fourth_node_is_one_more_section_and_builds_are_identical() {
    let (first, second) = (scratch(), scratch());
    // With --check, the shared layers are also built again instead of coming from the store.
    let built = [(&first, None), (&second, Some("--check"))].map(|(dir, check)| {
        let (recipe, out) = (copy_recipe(dir.path()), dir.path().join("out"));
        let text = fs_err::read_to_string(&recipe).unwrap();
        let node = "\n[[node]]\nname = \"db-3\"\naddress = \"10.40.0.13\"\n";
        fs_err::write(&recipe, text + node).unwrap();
        let mut build = command("build", &recipe, &out);
        must(
            build
                .args(["--node", "db-3", "--format", "qcow2"])
                .args(check),
        );
        let clients = fs_err::read_to_string(out.join("admin/pg_service.conf")).unwrap();
        (sums(&out), clients)
    });
    assert_eq!(built[0], built[1]);
    assert_says(&built[0].1, &["10.40.0.12,10.40.0.13"]);

    let show = |path: &str, node: &str| {
        let mut show = imgbuild();
        show.current_dir(first.path());
        must(show.args([
            "show",
            "postgres-3node.toml",
            "--file",
            path,
            "--node",
            node,
        ]))
    };
    let proxy = show("/etc/haproxy/haproxy.cfg", "db-0");
    assert_eq!(proxy.matches("server db-3 10.40.0.13:5432").count(), 2);
    assert_says(
        &show("/etc/patroni/config.yml", "db-3"),
        &[
            "name: \"db-3\"",
            "\"10.40.0.13:2379\"",
            "<hidden:secret.replication>",
        ],
    );
}

/// Writes a recipe that extends postgres-3node with an ssh key and with timeouts for emulated nodes.
fn emulated_recipe(dir: &Path, key: &str) -> PathBuf {
    let base = copy_recipe(dir);
    // A node that is still the primary after its hand-over stops the deploy.
    let is_replica =
        format!("su postgres -c '{PSQL} -c \\\"SELECT pg_is_in_recovery()\\\"' | (! grep -x f)");
    let text = fs_err::read_to_string(&base).unwrap();
    let checked = text.replacen(
        "hand-over\"]",
        &format!("hand-over\", \"{is_replica}\"]"),
        1,
    );
    assert_ne!(checked, text);
    fs_err::write(&base, checked).unwrap();

    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    // Emulation makes password hashes too slow for Patroni's fixed statement timeout of two seconds.
    let text = format!(
        "extends = \"postgres-3node.toml\"\n\
         access.ssh_keys = [\"{}\"]\n\
         etcd.heartbeat_ms = 1000\n\
         etcd.options.bcrypt-cost = 4\n\
         updates.before_restart_timeout = 900\n\
         [vars]\n\
         parameters.scram_iterations = 16\n\
         ttl = 105\n\
         loop_wait = 15\n\
         retry_timeout = 45\n\
         connect_timeout = 45\n\
         check_interval = 30\n",
        public.trim()
    );
    let recipe = dir.join("emulated.toml");
    fs_err::write(&recipe, text).unwrap();
    for extension in ["lock", "secret"] {
        let (from, to) = (
            base.with_extension(extension),
            recipe.with_extension(extension),
        );
        fs_err::rename(from, to).unwrap();
    }
    recipe
}

#[test]
fn no_acknowledged_row_is_lost_in_a_power_cut_a_deploy_and_a_renewal() {
    let _slot = boot_slots::cluster(3);
    let (dir, out) = (scratch(), scratch());
    let key = new_ssh_key(dir.path(), "key");
    let recipe = emulated_recipe(dir.path(), &key);
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &["--memory", "768"]);
    cluster.wait_healthy(&NODES, PATIENCE);
    let nodes = Arc::new(Nodes {
        ports: NODES.map(|node| cluster.node(node).ssh_port.unwrap()),
        key,
        admin: cluster.admin().to_owned(),
    });
    let first = nodes.await_primary_with_replicas(2, None);
    cluster.wait_clean(&NODES, PATIENCE);
    let table =
        "CREATE TABLE IF NOT EXISTS written (id uuid PRIMARY KEY DEFAULT gen_random_uuid())";
    nodes.query("primary", table);
    let writer = Writer::start(&nodes);
    writer.await_rows("the first boot");

    cluster.command(&format!("power-off {}", NODES[first]));
    let second = nodes.await_primary_with_replicas(1, Some(first));
    writer.await_rows("the power cut");
    cluster.command(&format!("start {}", NODES[first]));
    assert_eq!(nodes.await_primary_with_replicas(2, None), second);
    cluster.wait_healthy(&NODES, PATIENCE);

    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(
        &recipe,
        text.replace("check_interval = 30", "check_interval = 31"),
    )
    .unwrap();
    let patience = PATIENCE.to_string();
    let mut deploy = command("deploy", &recipe, out.path());
    deploy.args(["--reboot", "--rollback-after", &patience]);
    must_within(&mut deploy, Duration::from_secs(3 * PATIENCE));
    let third = nodes.await_primary_with_replicas(2, None);
    for node in 0..NODES.len() {
        must(
            nodes
                .ssh(node)
                .arg("grep 'inter 31s' /etc/haproxy/haproxy.cfg"),
        );
    }
    writer.await_rows("the deploy");

    // PostgreSQL and Patroni present their new certificates without a restart.
    let started = || nodes.query("primary", "SELECT pg_postmaster_start_time()");
    let (old, since) = (nodes.certificates(third), started());
    assert!(
        old.iter().all(|serial| serial.starts_with("serial=")),
        "{old:?}"
    );
    must(&mut command("renew", &recipe, out.path()));
    eventually("new certificates", || {
        let new = nodes.certificates(third);
        let is_new = |(old, new): (&String, &String)| !new.is_empty() && old != new;
        old.iter().zip(&new).all(is_new).then_some(())
    });
    writer.await_rows("the renewal");
    assert_eq!(started(), since);

    let acknowledged = writer.stop();
    let stored = nodes.query("primary", "SELECT id FROM written");
    let stored: BTreeSet<&str> = stored.lines().collect();
    let lost: Vec<_> = (acknowledged.iter())
        .filter(|id| !stored.contains(id.as_str()))
        .collect();
    assert!(
        lost.is_empty(),
        "lost {lost:?} of {} rows",
        acknowledged.len()
    );
    assert_eq!(nodes.query("replicas", "SELECT pg_is_in_recovery()"), "t\n");
    cluster.quit();
}

/// Repeats `attempt` until it returns a value.
#[track_caller]
fn eventually<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(value) = attempt() {
            eprintln!("{what}: after {} s", started.elapsed().as_secs());
            return value;
        }
        assert!(
            started.elapsed().as_secs() < PATIENCE,
            "not within {PATIENCE} s: {what}"
        );
        std::thread::sleep(Duration::from_secs(10));
    }
}

fn output(command: &mut Command) -> Option<String> {
    let output = run(command);
    let text = String::from_utf8(output.stdout).unwrap();
    output.status.success().then_some(text)
}

/// ssh access to the nodes, by their index in [`NODES`].
struct Nodes {
    ports: [u64; 3],
    key: String,
    admin: PathBuf,
}

impl Nodes {
    fn ssh(&self, node: usize) -> Command {
        let known = self.admin.join("ssh_known_hosts");
        let mut ssh = Command::new("ssh");
        ssh.args([
            "-F",
            "none",
            "-p",
            &self.ports[node].to_string(),
            "-i",
            &self.key,
        ]);
        for option in [
            "IdentitiesOnly=yes",
            "BatchMode=yes",
            "ConnectTimeout=60",
            "ServerAliveInterval=20",
            "StrictHostKeyChecking=yes",
            "GlobalKnownHostsFile=/dev/null",
            &format!("UserKnownHostsFile={}", known.display()),
            &format!("HostKeyAlias={}", NODES[node]),
        ] {
            ssh.args(["-o", option]);
        }
        ssh.arg("root@127.0.0.1");
        ssh
    }

    /// Returns a psql that has only the admin bundle's files. It runs on a node, because the host is
    /// not in the nodes' network.
    fn client(&self, node: usize, service: &str, sql: &str) -> Command {
        let mut script = "cd $(mktemp -d)\n".to_owned();
        for file in ["pg_service.conf", "postgres-ca.crt"] {
            let text = fs_err::read_to_string(self.admin.join(file)).unwrap();
            script += &format!("cat >{file} <<'END'\n{text}END\n");
        }
        script += &format!(
            "PGSERVICEFILE=pg_service.conf exec {PSQL} service={service} <<'END'\n{sql}\nEND"
        );
        let mut ssh = self.ssh(node);
        ssh.arg(script);
        ssh
    }

    #[track_caller]
    fn query(&self, service: &str, sql: &str) -> String {
        eventually(sql, || output(&mut self.client(0, service, sql)))
    }

    /// Waits for a primary with `count` replicas, one of them synchronous, and returns it. Skips the node `off`.
    #[track_caller]
    fn await_primary_with_replicas(&self, count: usize, off: Option<usize>) -> usize {
        // pg_basebackup also streams. And until Patroni has named a standby, none can take over.
        let sql = "SELECT pg_is_in_recovery(), bool_or(sync_state = 'sync'), count(*) \
                   FROM pg_stat_replication WHERE state = 'streaming' AND application_name ~ 'db-' \
                   AND current_setting('synchronous_standby_names') ~ 'db-'";
        let ask = format!("su postgres -c \"{PSQL} -c \\\"{sql}\\\"\"");
        eventually(&format!("a primary with {count} replicas"), || {
            let mut running = (0..NODES.len()).filter(|&node| Some(node) != off);
            running.find(|&node| output(self.ssh(node).arg(&ask)) == Some(format!("f|t|{count}\n")))
        })
    }

    /// Returns the serial numbers of the certificates that PostgreSQL and Patroni present.
    fn certificates(&self, node: usize) -> [String; 2] {
        ["5432 -starttls postgres", "8008"].map(|port| {
            let script = format!(
                "openssl s_client -connect 10.40.0.1{node}:{port} -CAfile /etc/pki/postgres-ca.crt \
                 -verify_return_error </dev/null | openssl x509 -noout -serial"
            );
            output(self.ssh(node).arg(script)).unwrap_or_default()
        })
    }
}

/// A client that inserts a row every second, and reconnects from the next node after any failure.
struct Writer {
    acknowledged: Arc<Mutex<Vec<String>>>,
    is_stopped: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Writer {
    fn start(nodes: &Arc<Nodes>) -> Self {
        let (acknowledged, is_stopped) = (
            Arc::<Mutex<Vec<_>>>::default(),
            Arc::<AtomicBool>::default(),
        );
        let (nodes, rows, stop) = (
            Arc::clone(nodes),
            Arc::clone(&acknowledged),
            Arc::clone(&is_stopped),
        );
        let thread = std::thread::spawn(move || {
            let is_running = || !stop.load(Ordering::Relaxed);
            let insert = "INSERT INTO written DEFAULT VALUES RETURNING id \\watch 1";
            for node in (0..NODES.len()).cycle().take_while(|_| is_running()) {
                let mut client = nodes.client(node, "primary", insert);
                let client = client
                    .stdin(Stdio::null())
                    .stdout(Stdio::piped())
                    .stderr(Stdio::null());
                let mut client = client.spawn().unwrap();
                let lines = BufReader::new(client.stdout.take().unwrap()).lines();
                for line in lines.map_while(Result::ok).take_while(|_| is_running()) {
                    if line.len() == "00000000-0000-0000-0000-000000000000".len() {
                        rows.lock().unwrap().push(line);
                    }
                }
                client.kill().unwrap();
                client.wait().unwrap();
                std::thread::sleep(Duration::from_secs(5));
            }
        });
        Self {
            acknowledged,
            is_stopped,
            thread,
        }
    }

    /// Waits until more rows are acknowledged.
    #[track_caller]
    fn await_rows(&self, after: &str) {
        let count = || self.acknowledged.lock().unwrap().len();
        let before = count();
        eventually(&format!("more than {before} rows after {after}"), || {
            (count() > before + 3).then_some(())
        });
    }

    fn stop(self) -> Vec<String> {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.thread.join().unwrap();
        self.acknowledged.lock().unwrap().clone()
    }
}
