//! A cluster under `imgbuild run`, driven through its standard input and JSON output, and queried
//! with curl over mutual TLS.

use crate::support::deadline::Deadline;
use crate::support::nodes::containers::eventually;
use crate::support::{imgbuild, must, run};
use imgbuild_base::Arch;
use imgbuild_lab::accel::{Accelerator, choose};
use serde_json::Value;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// Longest time that a client request may take to succeed while the cluster has no leader. A member
/// that loses its leader starts an election after one to two election timeouts (1 s on VMs, 5 s on
/// Raspberry Pis), and again after a split vote. Meanwhile, etcd fails a request that is waiting
/// for a leader after 5 s plus two election timeouts.
const ELECTION: Duration = Duration::from_secs(2 * 2 * 5 + 5 + 2 * 5);

/// A build may have to wait for the snapshot archive, and compile etcd on a busy host.
const BUILD_SECONDS: u64 = 2400;

/// The errors in the journal of a node whose network took more than two minutes, as on a busy host. The
/// node's own report excuses the unit once the network is up.
const LATE_NETWORK: [&str; 2] = [
    "Timeout occurred while waiting for network connectivity",
    "Failed to start systemd-networkd-wait-online.service",
];

/// After such a timeout, etcd may start before its address exists. systemd starts it again.
const EARLY_ETCD: &str = "Failed to start etcd.service";

/// Whether KVM is unusable on this host. Cached because probing is slow where KVM hangs, and the
/// result never changes.
static KVM_UNUSABLE: OnceLock<bool> = OnceLock::new();

/// The last known state of a node.
#[derive(Clone, Debug, Default)]
pub struct NodeView {
    /// The state reported by `imgbuild run`.
    pub state: String,
    /// The last status report that the node printed on its console.
    pub report: String,
    /// The member's URL, as reachable from the host.
    pub endpoint: String,
    /// The loopback port of its ssh server, if it has one.
    pub ssh_port: Option<u64>,
    /// Its ports from `--forward`.
    pub forwards: Value,
}

impl NodeView {
    /// Whether the member reports itself as healthy.
    pub fn is_healthy(&self) -> bool {
        self.state.starts_with("healthy")
    }
}

/// A running cluster, stopped on drop. If the test has failed, dropping it prints the state of the
/// nodes.
pub struct Cluster {
    child: Child,
    input: ChildStdin,
    nodes: Arc<Mutex<BTreeMap<String, NodeView>>>,
    /// Output lines that don't match the schema.
    wrong: Arc<Mutex<Vec<String>>>,
    recipe: OsString,
    admin: PathBuf,
    work: PathBuf,
    scratch: Option<tempfile::TempDir>,
}

impl Cluster {
    /// Builds and boots a recipe.
    pub fn start(recipe: &str, out: &Path, options: &[&str]) -> Self {
        let scratch = crate::support::scratch();
        let mut cluster = Self::start_in(scratch.path(), recipe, out, options);
        cluster.scratch = Some(scratch);
        cluster
    }

    /// Builds a recipe and boots it in a directory that outlives the cluster, reusing any disks in
    /// it.
    pub fn start_in(work: &Path, recipe: impl AsRef<OsStr>, out: &Path, options: &[&str]) -> Self {
        Self::start_by(imgbuild(), work, recipe, out, options)
    }

    /// Like [`Cluster::start_in`], but with a custom imgbuild command.
    pub fn start_by(
        mut program: Command,
        work: &Path,
        recipe: impl AsRef<OsStr>,
        out: &Path,
        options: &[&str],
    ) -> Self {
        let printed = fs_err::File::create(work.join("run.log")).unwrap();
        if std::env::var_os("IMGBUILD_ACCELERATOR").is_none()
            && *KVM_UNUSABLE.get_or_init(|| choose(Arch::Amd64, work) == Accelerator::Tcg)
        {
            program.env("IMGBUILD_ACCELERATOR", "tcg");
        }
        let mut child = program
            .arg("run")
            .arg(&recipe)
            .args(["--json", "--out"])
            .arg(out)
            .arg("--work-dir")
            .arg(work)
            .args(options)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(printed.into_parts().0)
            .spawn()
            .unwrap();
        let nodes: Arc<Mutex<BTreeMap<String, NodeView>>> = Arc::default();
        let wrong: Arc<Mutex<Vec<String>>> = Arc::default();
        let (seen, strange) = (Arc::clone(&nodes), Arc::clone(&wrong));
        let schema = crate::support::program::json_output::output_schema();
        let output = BufReader::new(child.stdout.take().unwrap());
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let value: Value = serde_json::from_str(&line).unwrap_or_default();
                if let Some(error) = schema.iter_errors(&value).next() {
                    strange.lock().unwrap().push(format!("{error}: {line}"));
                }
                if value["type"] == "error" {
                    eprintln!("imgbuild run failed: {}", value["data"]);
                }
                if value["type"] == "node" {
                    let data = &value["data"];
                    let text = |key: &str| data[key].as_str().unwrap_or_default().to_owned();
                    let view = NodeView {
                        state: text("state"),
                        report: text("report"),
                        endpoint: text("endpoint"),
                        ssh_port: data["ssh_port"].as_u64(),
                        forwards: data["forwards"].clone(),
                    };
                    seen.lock().unwrap().insert(text("node"), view);
                }
            }
        });
        let mut cluster = Self {
            input: child.stdin.take().unwrap(),
            child,
            nodes,
            wrong,
            recipe: recipe.as_ref().to_owned(),
            admin: out.join("admin"),
            work: work.to_owned(),
            scratch: None,
        };
        // The limits of the tests are for booting.
        cluster.wait("the end of the build", BUILD_SECONDS, |nodes| {
            !nodes.is_empty()
        });
        cluster
    }

    /// Sends a line to `imgbuild run`.
    pub fn command(&mut self, line: &str) {
        writeln!(self.input, "{line}").unwrap();
    }

    /// Cuts a node's power, and waits until QEMU has released its disk.
    #[track_caller]
    pub fn power_off(&mut self, node: &str) {
        self.command(&format!("power-off {node}"));
        self.wait("the power cut", 300, |nodes| nodes[node].state == "off");
    }

    /// Sends a command to `imgbuild run` through `--attach` and returns the reply.
    #[track_caller]
    pub fn ask_lab(&self, words: &[&str]) -> String {
        let mut attach = imgbuild();
        attach.arg("run").arg(&self.recipe).arg("--out");
        attach.arg(self.admin.parent().unwrap());
        must(attach.arg("--attach").args(words))
    }

    /// Asserts that a node's screen is not black and shows `words`.
    #[track_caller]
    pub fn assert_screen(&self, node: &str, words: &[&str]) {
        const COLOURS: &str = "import sys, zlib\n\
            data, at, body = open(sys.argv[1], 'rb').read(), 8, b''\n\
            while at < len(data):\n\
            \x20 length = int.from_bytes(data[at:at + 4], 'big')\n\
            \x20 if data[at + 4:at + 8] == b'IDAT': body += data[at + 8:at + 8 + length]\n\
            \x20 at += length + 12\n\
            print(max(zlib.decompress(body)))";
        // etcd can be healthy before the node has finished booting.
        let picture = eventually(&format!("{words:?} on the screen of {node}"), || {
            let shown = self.ask_lab(&["screen", node]);
            let (text, picture) = shown.trim().rsplit_once("picture: ").unwrap();
            if words.iter().all(|word| text.contains(word)) {
                Ok(picture.to_owned())
            } else {
                Err(text.to_owned())
            }
        });
        // In a black PNG, the only non-zero bytes are the filter types, which are at most 4.
        let brightest = must(Command::new("python3").args(["-c", COLOURS, &picture]));
        assert!(
            brightest.trim().parse::<u8>().unwrap() > 4,
            "{picture} is black"
        );
    }

    /// Returns the last known state of a node.
    pub fn node(&self, name: &str) -> NodeView {
        let nodes = self.nodes.lock().unwrap();
        nodes.get(name).cloned().unwrap_or_default()
    }

    /// Waits until `holds` returns true for the states of all nodes.
    #[track_caller]
    pub fn wait(
        &mut self,
        what: &str,
        seconds: u64,
        holds: impl Fn(&BTreeMap<String, NodeView>) -> bool,
    ) {
        let deadline = Deadline::after_secs(seconds);
        loop {
            let nodes = self.nodes.lock().unwrap().clone();
            if holds(&nodes) {
                return;
            }
            self.assert_running();
            if deadline.has_passed() {
                panic!("not within {seconds} s: {what}");
            }
            std::thread::sleep(Duration::from_millis(300));
        }
    }

    /// Asserts that `imgbuild run` is still running.
    #[track_caller]
    pub fn assert_running(&mut self) {
        if let Some(status) = self.child.try_wait().unwrap() {
            let printed = fs_err::read_to_string(self.work.join("run.log")).unwrap();
            panic!("imgbuild run ended with {status} by itself\n{printed}");
        }
    }

    /// Waits until these nodes are healthy.
    #[track_caller]
    pub fn wait_healthy(&mut self, names: &[&str], seconds: u64) {
        self.wait(&format!("{names:?} healthy"), seconds, |nodes| {
            names
                .iter()
                .all(|name| nodes.get(*name).is_some_and(NodeView::is_healthy))
        });
    }

    /// Waits until each node reports that its system is running, with no failed units.
    #[track_caller]
    pub fn wait_running(&mut self, names: &[&str], seconds: u64) {
        self.wait(&format!("{names:?} running"), seconds, |nodes| {
            names.iter().all(|name| {
                nodes
                    .get(*name)
                    .is_some_and(|node| node.report.contains("state=running failed=0"))
            })
        });
    }

    /// Like [`Self::wait_running`], and asserts that the journal has no errors but those of a late network.
    #[track_caller]
    pub fn wait_clean(&mut self, names: &[&str], seconds: u64) {
        self.wait_running(names, seconds);
        for name in names {
            // The errors follow the report on the console.
            let mut errors = eventually(&format!("the errors of {name}"), || {
                let (report, console) = (self.node(name).report, self.console(name));
                let count = report.split(' ').find_map(|it| it.strip_prefix("err="));
                let count: usize = count.unwrap().parse().unwrap();
                let lines = console.lines().rev();
                let errors = lines.filter(|line| line.contains("imgbuild-err: "));
                let errors = Vec::from_iter(errors.take(count).map(str::to_owned));
                (errors.len() == count).then_some(errors).ok_or(report)
            });
            let is_late = |line: &mut String| LATE_NETWORK.iter().any(|text| line.contains(text));
            if errors.extract_if(.., is_late).count() > 0 {
                errors.retain(|line| !line.contains(EARLY_ETCD));
            }
            assert!(errors.is_empty(), "{name}: {errors:#?}");
        }
    }

    /// Asserts that a node has written nothing that a reboot would lose. It asks the agent as `imgbuild run` does, on
    /// a port that emulated boards lack.
    #[track_caller]
    pub fn assert_no_data_in_ram(&self, name: &str) {
        let script = r"echo 0 @agent data-in-ram >journal.in; sed '/^\x040$/Q' journal.out";
        let mut shell = Command::new("timeout");
        shell.current_dir(self.work.join(name));
        let found = must(shell.args(["600", "sh", "-c", script]));
        assert_eq!(found, "exit 0\n", "{name} has data in RAM");
    }

    /// Returns a node's full console log.
    pub fn console(&self, name: &str) -> String {
        let path = self.work.join(name).join("console.log");
        String::from_utf8_lossy(&fs_err::read(path).unwrap_or_default()).into_owned()
    }

    fn console_end(&self, name: &str) -> String {
        let console = self.console(name);
        let lines: Vec<&str> = console.lines().collect();
        let end = lines[lines.len().saturating_sub(40)..].join("\n");
        format!("--- console of {name}\n{end}\n")
    }

    /// Waits until `text` appears in a node's console log after byte offset `before`.
    #[track_caller]
    pub fn await_console(&mut self, name: &str, before: usize, text: &str, seconds: u64) {
        let deadline = Deadline::after_secs(seconds);
        loop {
            let console = self.console(name);
            let since = console.get(before..).unwrap_or_default();
            if since.contains(text) {
                return;
            }
            assert!(
                !deadline.has_passed(),
                "no {text:?} within {seconds} s in:\n{since}"
            );
            self.assert_running();
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    pub fn disk(&self, name: &str) -> PathBuf {
        self.work.join(name).join("disk.img")
    }

    /// Returns the path of a node's console socket.
    pub fn console_socket(&self, name: &str) -> PathBuf {
        self.work.join(name).join("console")
    }

    pub fn admin(&self) -> &Path {
        &self.admin
    }

    /// Returns a curl command for a member, using the admin bundle's credentials.
    pub fn curl(&self, node: &str, path: &str) -> Command {
        let file = |name: &str| self.admin.join(name);
        let mut curl = Command::new("curl");
        curl.args([
            "--silent",
            "--show-error",
            "--fail",
            "--max-time",
            "20",
            "--noproxy",
            "*",
        ])
        .arg("--cacert")
        .arg(file("ca.crt"))
        .arg("--cert")
        .arg(file("client.crt"))
        .arg("--key")
        .arg(file("client.key"))
        .arg(format!("{}{path}", self.node(node).endpoint));
        curl
    }

    /// Sends a request to a member and returns the response. Like any client, it retries during
    /// leader elections. Logs how long the retries took, and panics after [`ELECTION`].
    #[track_caller]
    fn ask(&self, node: &str, path: &str, options: &[&str]) -> String {
        let (begun, deadline) = (Instant::now(), Deadline::after(ELECTION));
        let mut attempt = 0;
        loop {
            attempt += 1;
            let output = run(self.curl(node, path).args(options));
            let took = begun.elapsed();
            let printed = String::from_utf8_lossy(&output.stderr);
            assert!(
                !deadline.has_passed(),
                "{node} did not answer {path} within {ELECTION:?} (it took {took:?}): {printed}"
            );
            if output.status.success() {
                if attempt > 1 {
                    eprintln!("{node} answered {path} at attempt {attempt}, after {took:?}");
                }
                return String::from_utf8(output.stdout).unwrap();
            }
            std::thread::sleep(Duration::from_millis(250));
        }
    }

    #[track_caller]
    pub fn read_page(&self, node: &str, path: &str) -> String {
        self.ask(node, path, &[])
    }

    /// Writes a key through a member.
    #[track_caller]
    pub fn put(&self, node: &str, key: &str, value: &str) {
        let body = format!(r#"{{"key":"{}","value":"{}"}}"#, base64(key), base64(value));
        self.ask(node, "/v3/kv/put", &["--data", &body]);
    }

    /// Reads a key through a member, linearizably.
    #[track_caller]
    pub fn get(&self, node: &str, key: &str) -> Option<String> {
        let body = format!(r#"{{"key":"{}"}}"#, base64(key));
        let text = self.ask(node, "/v3/kv/range", &["--data", &body]);
        let answer: Value = serde_json::from_str(&text).unwrap();
        let value = answer["kvs"][0]["value"].as_str()?;
        let decoded = run(Command::new("sh").args(["-c", &format!("echo {value} | base64 -d")]));
        Some(String::from_utf8(decoded.stdout).unwrap())
    }

    /// Returns the expiry of the certificate that a member serves, in openssl's format.
    #[track_caller]
    pub fn served_until(&self, node: &str) -> String {
        let endpoint = self.node(node).endpoint;
        let address = endpoint.trim_start_matches("https://");
        let script = format!(
            "openssl s_client -connect {address} </dev/null 2>/dev/null | openssl x509 -noout -enddate"
        );
        let printed = must(Command::new("sh").args(["-c", &script]));
        assert!(printed.starts_with("notAfter="), "{printed}");
        printed
    }

    /// Returns the name and client URLs of each member.
    #[track_caller]
    pub fn members(&self, node: &str) -> Vec<(String, String)> {
        let text = must(
            self.curl(node, "/v3/cluster/member/list")
                .args(["--data", "{}"]),
        );
        let answer: Value = serde_json::from_str(&text).unwrap();
        let mut members: Vec<(String, String)> = answer["members"]
            .as_array()
            .unwrap()
            .iter()
            .map(|member| {
                let urls = member["clientURLs"].as_array().cloned().unwrap_or_default();
                let urls: Vec<&str> = urls.iter().filter_map(Value::as_str).collect();
                (member["name"].as_str().unwrap().to_owned(), urls.join(","))
            })
            .collect();
        members.sort();
        members
    }

    /// Quits `imgbuild run` and asserts that it leaves nothing running.
    #[track_caller]
    pub fn quit(mut self) {
        self.command("quit");
        let deadline = Deadline::after_secs(20);
        let status = loop {
            match self.child.try_wait().unwrap() {
                Some(status) => break status,
                None if deadline.has_passed() => panic!("imgbuild run did not end"),
                None => std::thread::sleep(Duration::from_millis(100)),
            }
        };
        assert!(status.success(), "imgbuild run ended with {status}");
        let wrong = self.wrong.lock().unwrap();
        assert!(wrong.is_empty(), "not as the schema says: {wrong:?}");
        drop(wrong);
        self.assert_nothing_left();
    }

    /// Asserts that no QEMU process still has the lab directory in its command line.
    #[track_caller]
    pub fn assert_nothing_left(&self) {
        let work = self.work.to_str().unwrap();
        let deadline = Deadline::after_secs(5);
        loop {
            let left = processes_naming(work);
            if left.is_empty() {
                return;
            }
            assert!(!deadline.has_passed(), "still running: {left:?}");
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Returns the PID of `imgbuild run`.
    pub fn process(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let nodes = self.nodes.lock().unwrap_or_else(PoisonError::into_inner);
            let consoles: String = nodes.keys().map(|name| self.console_end(name)).collect();
            eprintln!("{nodes:#?}\n{consoles}");
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the command lines of running QEMU processes that contain `text`.
pub fn processes_naming(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs_err::read_dir("/proc").unwrap().flatten() {
        let Ok(line) = fs_err::read(entry.path().join("cmdline")) else {
            continue;
        };
        let line = String::from_utf8_lossy(&line).replace('\0', " ");
        if line.starts_with("qemu-system") && line.contains(text) {
            found.push(line);
        }
    }
    found
}

pub fn base64(text: &str) -> String {
    let encode = format!("printf %s '{text}' | base64 -w0");
    must(Command::new("sh").args(["-c", &encode]))
}
