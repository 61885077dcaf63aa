//! A local web page that shows the nodes' state and can power them off and on.
//!
//! The server also handles `--attach` commands. It listens on loopback, and every path starts with
//! a secret token known only to this process and its user, so other sites open in the browser
//! cannot send requests to it.

use super::control::{self, PendingCommand};
use super::{actions, states};
use crate::cli::status_message::{BuiltLayers, status_message};
use crate::messages::run;
use imgbuild_engine::built::BuildOutput;
use imgbuild_engine::project::epoch;
use imgbuild_lab::{Lab, NodeStatus};
use imgbuild_operate::advice::{ExpectedCluster, advice};
use imgbuild_operate::api::EtcdClient;
use imgbuild_operate::cluster_access::access::Credentials;
use imgbuild_operate::diagnosis::Diagnosis;
use imgbuild_operate::survey::Survey;
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::path::PathBuf;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;
use tiny_http::{Header, Method, Request, Response, Server};

const HTML: &str = include_str!("page.html");
/// Polling interval for the members while the page is open.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// Maximum length of a command, in bytes.
const MAX_COMMAND_LEN: u64 = 1 << 10;

/// The state displayed on the page.
#[derive(Clone, Debug, Default, Serialize)]
struct PageState {
    /// A [`NodePanel`] for each node.
    nodes: Value,
    /// The output of `imgbuild status`. Null until the members have been polled.
    cluster: Value,
}

#[derive(Debug, Serialize)]
struct NodePanel {
    #[serde(flatten)]
    node: run::RunningNode,
    /// The start time of each state, in seconds since the nodes were started.
    stages: Vec<(String, f64)>,
    /// The tail of the node's console.
    console: String,
}

/// The page state, shared by all viewers.
#[derive(Default)]
struct Dashboard {
    state: Mutex<(u64, PageState)>,
    changed: Condvar,
}

impl Dashboard {
    fn update(&self, change: impl FnOnce(&mut PageState)) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut state.1);
        state.0 += 1;
        self.changed.notify_all();
    }

    /// Waits until the state's version differs from `seen`, then returns the version and the state.
    fn wait_for_change(&self, seen: u64) -> (u64, PageState) {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let state = self.changed.wait_while(state, |state| state.0 == seen);
        state.unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// The web page of a running lab.
pub(super) struct LabPage {
    address: String,
    /// The file from which `--attach` reads the URL.
    file: Option<PathBuf>,
    board: Arc<Dashboard>,
    stages: BTreeMap<String, Vec<(String, f64)>>,
}

impl LabPage {
    /// Serves the page until the process exits, forwarding its commands to `commands`. `is_first`
    /// means that no other process is running the same images, so `--attach` should connect to this
    /// one.
    pub(super) fn serve(
        built: &BuildOutput,
        status: &[NodeStatus],
        commands: Sender<PendingCommand>,
        is_first: bool,
    ) -> io::Result<Self> {
        let server = Server::http("127.0.0.1:0").map_err(io::Error::other)?;
        let word = random_token()?;
        let address = format!("http://{}/{word}/", server.server_addr());
        let file = is_first.then(|| built.out.join(control::FILE));
        if let Some(file) = &file {
            write_private(file, &address)?;
        }
        let board: Arc<Dashboard> = Arc::default();
        let shown = Arc::clone(&board);
        std::thread::spawn(move || {
            for request in server.incoming_requests() {
                let (board, commands) = (Arc::clone(&shown), commands.clone());
                let path = format!("/{word}/");
                // Ignore errors from clients that disconnect.
                std::thread::spawn(move || drop(handle_request(request, &path, &board, &commands)));
            }
        });
        watch_members(built, status, &board);
        Ok(Self {
            address,
            file,
            board,
            stages: BTreeMap::new(),
        })
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// Updates the page with the nodes' current state.
    pub(super) fn refresh(&mut self, lab: &Lab, status: &[NodeStatus], elapsed: Duration) {
        let seconds = elapsed.as_secs_f64();
        let nodes: Vec<NodePanel> = status
            .iter()
            .map(|node| {
                let state = states::describe_state(node);
                let stages = self.stages.entry(node.name.to_string()).or_default();
                if stages.last().is_none_or(|(last, _)| *last != state) {
                    stages.push((state.clone(), seconds));
                }
                NodePanel {
                    stages: stages.clone(),
                    console: actions::console_tail(lab, node.name.as_str()).unwrap_or_default(),
                    node: states::to_message(node, seconds),
                }
            })
            .collect();
        let nodes = serde_json::to_value(nodes).unwrap_or_default();
        self.board.update(|state| state.nodes = nodes);
    }
}

impl Drop for LabPage {
    fn drop(&mut self) {
        if let Some(file) = &self.file {
            let _ = fs_err::remove_file(file);
        }
    }
}

fn random_token() -> io::Result<String> {
    let mut bytes = [0; 16];
    fs_err::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(hex::encode(bytes))
}

/// Writes a file that only this user can read.
fn write_private(path: &std::path::Path, text: &str) -> io::Result<()> {
    use fs_err::os::unix::fs::OpenOptionsExt as _;
    // A file left by a killed run may have any owner.
    let _ = fs_err::remove_file(path);
    let mut options = fs_err::OpenOptions::new();
    let mut file = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(text.as_bytes())
}

/// Polls the members' status for as long as the page is served.
fn watch_members(built: &BuildOutput, status: &[NodeStatus], board: &Arc<Dashboard>) {
    let client = Credentials::read(&built.admin).ok();
    let Some(client) = client.and_then(|credentials| EtcdClient::new(&credentials).ok()) else {
        return;
    };
    let (addresses, name) = (states::local_addresses(status), built.name.clone());
    let upkeep = built.expiry.upkeep.clone();
    let board = Arc::downgrade(board);
    std::thread::spawn(move || {
        loop {
            std::thread::sleep(POLL_INTERVAL);
            let Some(board) = board.upgrade() else { return };
            // Poll only while a client is connected. The page's own threads hold three references.
            if Arc::strong_count(&board) > 3 {
                let diagnosis = Diagnosis::from(Survey::take(&client, &addresses.members));
                let expected = ExpectedCluster {
                    nodes: &BTreeMap::new(),
                    recipe: &name,
                    upkeep: &upkeep,
                    administrator: None,
                    now: epoch::system_time(),
                    foreign_subnet: None,
                    is_moving: false,
                };
                let advice = advice(&diagnosis, expected);
                let seen = status_message(
                    &diagnosis.survey,
                    &[],
                    expected.nodes,
                    &BuiltLayers::new(),
                    advice,
                );
                let seen = serde_json::to_value(seen).unwrap_or_default();
                board.update(|state| state.cluster = seen);
            }
        }
    });
}

fn handle_request(
    mut request: Request,
    path: &str,
    board: &Dashboard,
    commands: &Sender<PendingCommand>,
) -> io::Result<()> {
    let wanted = request.url().strip_prefix(path).map(str::to_owned);
    match (request.method(), wanted.as_deref()) {
        (Method::Get, Some("")) => {
            let kind = Header::from_bytes("Content-Type", "text/html; charset=utf-8");
            let mut page = Response::from_string(HTML);
            // The header is a constant, so it is always valid.
            if let Ok(kind) = kind {
                page = page.with_header(kind);
            }
            request.respond(page)
        }
        (Method::Get, Some("events")) => stream_events(request, board),
        (Method::Post, Some("do")) => {
            let mut line = String::new();
            request
                .as_reader()
                .take(MAX_COMMAND_LEN)
                .read_to_string(&mut line)?;
            let (code, text) = match control::submit_command(commands, &line) {
                Ok(text) => (200, text),
                Err(problem) => (400, problem),
            };
            request.respond(Response::from_string(text).with_status_code(code))
        }
        _ => request.respond(Response::from_string("not found").with_status_code(404)),
    }
}

/// Streams the state on every change, as server-sent events.
fn stream_events(request: Request, board: &Dashboard) -> io::Result<()> {
    let mut to = request.into_writer();
    to.write_all(
        b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nCache-Control: no-store\r\n\
          Connection: close\r\n\r\n",
    )?;
    let mut seen = 0;
    loop {
        let (number, state) = board.wait_for_change(seen);
        seen = number;
        let data = serde_json::to_string(&state)?;
        write!(to, "data: {data}\n\n")?;
        to.flush()?;
    }
}
