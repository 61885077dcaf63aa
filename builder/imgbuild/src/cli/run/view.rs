//! Displays the nodes on a terminal or as `--json` output.

use super::states;
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_base::quoted;
use imgbuild_engine::built::BuildOutput;
use imgbuild_lab::NodeStatus;
use indicatif::{ProgressBar, ProgressStyle};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

/// Displays the nodes as a live table on a terminal, and otherwise as one line per change.
pub(super) struct ClusterView {
    terminal: Terminal,
    bars: BTreeMap<String, ProgressBar>,
    last: BTreeMap<String, String>,
    announced: bool,
    admin: PathBuf,
}

impl ClusterView {
    pub(super) fn new(terminal: &Terminal, built: &BuildOutput) -> Self {
        Self {
            terminal: terminal.clone(),
            bars: BTreeMap::new(),
            last: BTreeMap::new(),
            announced: false,
            admin: built.admin.clone(),
        }
    }

    pub(super) fn show(&mut self, status: &[NodeStatus], elapsed: Duration) {
        for node in status {
            let state = states::describe_state(node);
            self.update_live_row(node, &state);
            let report = node.report.clone().unwrap_or_default();
            let line = format!("{state}\n{report}");
            if self.last.insert(node.name.to_string(), line.clone()) != Some(line) {
                self.print_change(node, state, elapsed);
            }
        }
    }

    /// Announces each time that all members start to serve requests.
    pub(super) fn announce_if_healthy(&mut self, status: &[NodeStatus], elapsed: Duration) {
        let healthy = states::all_healthy(status);
        if healthy && !self.announced {
            self.announce_healthy(status, elapsed);
        }
        self.announced = healthy;
    }

    /// Stops redrawing, which would overwrite another program's output.
    pub(super) fn freeze(&self) {
        self.bars.values().for_each(ProgressBar::abandon);
    }

    fn update_live_row(&mut self, node: &NodeStatus, state: &str) {
        let Some(bars) = self.terminal.live_bars() else {
            return;
        };
        let bar = self.bars.entry(node.name.to_string()).or_insert_with(|| {
            let bar = bars.add(ProgressBar::new_spinner());
            if let Ok(style) = ProgressStyle::with_template("{spinner} {prefix:20} {msg}") {
                bar.set_style(style);
            }
            bar.set_prefix(node.name.to_string());
            bar.enable_steady_tick(Duration::from_millis(200));
            bar
        });
        let client = node.ports.client.map(|port| format!("127.0.0.1:{port}"));
        let ssh = node.ports.ssh.map(ssh_command);
        let words = client.into_iter().chain(ssh).chain([state.to_owned()]);
        bar.set_message(words.collect::<Vec<_>>().join("  "));
    }

    fn print_change(&self, node: &NodeStatus, state: String, elapsed: Duration) {
        let seconds = elapsed.as_secs_f64();
        if self.terminal.live_bars().is_none() {
            let text = format!("{seconds:6.1} s  {:16} {state}", node.name.as_str());
            self.terminal.print_summary(&text);
        }
        self.terminal
            .print_json(&Message::Node(states::to_message(node, seconds)));
    }

    pub(super) fn announce_healthy(&self, status: &[NodeStatus], elapsed: Duration) {
        let endpoints = states::client_urls(status);
        let seconds = elapsed.as_secs_f64();
        let file = |name: &str| quoted(self.admin.join(name));
        let mut text = format!("healthy after {seconds:.1} s");
        if !endpoints.is_empty() {
            text.push_str(&format!(
                "; from this machine:\n  \
                 etcdctl --endpoints={endpoints} \\\n    --cacert={} --cert={} --key={} member list",
                file("ca.crt"),
                file("client.crt"),
                file("client.key")
            ));
        }
        self.terminal.print_summary(&text);
        let healthy = messages::run::Healthy { seconds, endpoints };
        self.terminal.print_json(&Message::Healthy(healthy));
    }

    /// Prints the address of each port from `--forward`, even with `--quiet`.
    pub(super) fn print_forwards(&self, status: &[NodeStatus]) {
        for node in status {
            for messages::run::PortForward { port, address } in states::port_forwards(node) {
                let text = format!("forwarding {address} to {}:{port}", node.name);
                self.terminal.print_result(&text);
            }
        }
    }

    /// Prints the ssh command for each node that has an ssh server. The admin bundle lists the host
    /// keys by node name.
    pub(super) fn print_ssh_commands(&self, status: &[NodeStatus]) {
        for node in status {
            let Some(port) = node.ports.ssh else {
                continue;
            };
            self.terminal.events().note(format!(
                "{}: {} -o HostKeyAlias={} -o UserKnownHostsFile={}",
                node.name,
                ssh_command(port),
                node.name,
                quoted(self.admin.join("ssh_known_hosts"))
            ));
        }
    }
}

fn ssh_command(port: u16) -> String {
    format!("ssh -p {port} root@127.0.0.1")
}
