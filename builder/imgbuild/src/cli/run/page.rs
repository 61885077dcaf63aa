//! A page on this machine that shows the nodes as they are, and lets them be switched off and on.
//!
//! The server also takes what `--attach` asks. It listens on loopback, and every path begins with a word
//! that only this process and its user know: another web site that the browser has open cannot ask
//! for anything.

use super::control::{self, PendingCommand};
use super::{actions, states};
use crate::cli::status;
use crate::messages::run;
use imgbuild_engine::built::Built;
use imgbuild_lab::{Lab, NodeStatus};
use imgbuild_operate::access::Credentials;
use imgbuild_operate::api::EtcdClient;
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
/// How often the members are polled while the page is open.
const PERIOD: Duration = Duration::from_secs(3);
/// The longest line that is read.
const LONGEST: u64 = 1 << 10;

/// All that the page shows.
#[derive(Clone, Debug, Default, Serialize)]
struct PageState {
    /// Of each a [`NodePanel`].
    nodes: Value,
    /// What `imgbuild status` says; null before the members were asked.
    cluster: Value,
}

#[derive(Debug, Serialize)]
struct NodePanel {
    #[serde(flatten)]
    node: run::RunningNode,
    /// When each state began, in seconds since the nodes were started.
    stages: Vec<(String, f64)>,
    /// What it said last on its console.
    console: String,
}

/// What is shown, for all who watch.
#[derive(Default)]
struct Dashboard {
    state: Mutex<(u64, PageState)>,
    changed: Condvar,
}

impl Dashboard {
    fn change(&self, change: impl FnOnce(&mut PageState)) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut state.1);
        state.0 += 1;
        self.changed.notify_all();
    }

    /// The state, once it is another one than `seen`.
    fn next(&self, seen: u64) -> (u64, PageState) {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let state = self.changed.wait_while(state, |state| state.0 == seen);
        state.unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// The page of a running lab.
pub(super) struct LabPage {
    address: String,
    /// Where `--attach` finds the address.
    file: Option<PathBuf>,
    board: Arc<Dashboard>,
    stages: BTreeMap<String, Vec<(String, f64)>>,
}

impl LabPage {
    /// Serves it until this process ends. What is asked there goes to `commands`. `is_first`: no other
    /// process runs the same images, which `--attach` would mean.
    pub(super) fn serve(
        built: &Built,
        status: &[NodeStatus],
        commands: Sender<PendingCommand>,
        is_first: bool,
    ) -> io::Result<Self> {
        let server = Server::http("127.0.0.1:0").map_err(io::Error::other)?;
        let word = word()?;
        let address = format!("http://{}/{word}/", server.server_addr());
        let file = is_first.then(|| built.out.join(control::FILE));
        if let Some(file) = &file {
            private(file, &address)?;
        }
        let board: Arc<Dashboard> = Arc::default();
        let shown = Arc::clone(&board);
        std::thread::spawn(move || {
            for request in server.incoming_requests() {
                let (board, commands) = (Arc::clone(&shown), commands.clone());
                let path = format!("/{word}/");
                // A client that disconnects is not waited for.
                std::thread::spawn(move || drop(answer(request, &path, &board, &commands)));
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

    /// Shows the nodes as they are now.
    pub(super) fn show(&mut self, lab: &Lab, status: &[NodeStatus], elapsed: Duration) {
        let seconds = elapsed.as_secs_f64();
        let nodes = status.iter().map(|node| {
            let state = states::state(node);
            let stages = self.stages.entry(node.name.to_string()).or_default();
            if stages.last().is_none_or(|(last, _)| *last != state) {
                stages.push((state.clone(), seconds));
            }
            NodePanel {
                stages: stages.clone(),
                console: actions::console(lab, node.name.as_str()).unwrap_or_default(),
                node: states::message(node, seconds),
            }
        });
        let nodes: Vec<NodePanel> = nodes.collect();
        let nodes = serde_json::to_value(nodes).unwrap_or_default();
        self.board.change(|state| state.nodes = nodes);
    }
}

impl Drop for LabPage {
    fn drop(&mut self) {
        if let Some(file) = &self.file {
            let _ = fs_err::remove_file(file);
        }
    }
}

/// An unguessable token.
fn word() -> io::Result<String> {
    let mut bytes = [0; 16];
    fs_err::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

/// Writes a file that only this user can read.
fn private(path: &std::path::Path, text: &str) -> io::Result<()> {
    use fs_err::os::unix::fs::OpenOptionsExt as _;
    // One that a killed run left may be anybody's.
    let _ = fs_err::remove_file(path);
    let mut options = fs_err::OpenOptions::new();
    let mut file = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(text.as_bytes())
}

/// Asks the members how they are for as long as the page is served.
fn watch_members(built: &Built, status: &[NodeStatus], board: &Arc<Dashboard>) {
    let client = Credentials::read(&built.admin).ok();
    let Some(client) = client.and_then(|credentials| EtcdClient::new(&credentials).ok()) else {
        return;
    };
    let (addresses, name) = (states::addresses(status), built.name.clone());
    let board = Arc::downgrade(board);
    std::thread::spawn(move || {
        loop {
            std::thread::sleep(PERIOD);
            let Some(board) = board.upgrade() else { return };
            // Nobody watches but the page's own threads.
            if Arc::strong_count(&board) > 3 {
                let survey = Survey::take(&client, &addresses.members);
                let seen = status::check_status(&survey, &BTreeMap::new(), &[], &name);
                let seen = serde_json::to_value(seen).unwrap_or_default();
                board.change(|state| state.cluster = seen);
            }
        }
    });
}

fn answer(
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
            // A constant that is always one.
            if let Ok(kind) = kind {
                page = page.with_header(kind);
            }
            request.respond(page)
        }
        (Method::Get, Some("events")) => events(request, board),
        (Method::Post, Some("do")) => {
            let mut line = String::new();
            request
                .as_reader()
                .take(LONGEST)
                .read_to_string(&mut line)?;
            let (code, text) = match control::pass_on(commands, &line) {
                Ok(text) => (200, text),
                Err(problem) => (400, problem),
            };
            request.respond(Response::from_string(text).with_status_code(code))
        }
        _ => request.respond(Response::from_string("not found").with_status_code(404)),
    }
}

/// Sends the state whenever it changes (server-sent events).
fn events(request: Request, board: &Dashboard) -> io::Result<()> {
    let mut to = request.into_writer();
    to.write_all(
        b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nCache-Control: no-store\r\n\
          Connection: close\r\n\r\n",
    )?;
    let mut seen = 0;
    loop {
        let (number, state) = board.next(seen);
        seen = number;
        let data = serde_json::to_string(&state)?;
        write!(to, "data: {data}\n\n")?;
        to.flush()?;
    }
}
