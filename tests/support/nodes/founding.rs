//! Runs the nodes' script `founding` on loopback, against a real peer in each state that a member can be in.

use crate::support::fixtures::inputs::{assert_says, secret};
use crate::support::nodes::containers::{eventually, output};
use crate::support::servers::debian_archive::now;
use crate::support::{must, repository, scratch};
use imgbuild_base::{Epoch, Kind};
use imgbuild_cluster::{Composer, RecipeFiles};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The member that the cluster of the peers expects, and that has never started.
const LATE: &str = "late";
/// Most runs wait for a timeout, so this many share one.
const RUNS_AT_ONCE: usize = 16;
/// Longer than the script waits in its first round.
const SLOW_CONNECTION: Duration = Duration::from_secs(11);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerState {
    /// Waits in the script.
    Blank,
    /// Has founded the cluster, and never had a leader.
    Founding,
    /// Has data, and a quorum.
    Working,
    /// Like `Working`, but each connection of a client takes [`SLOW_CONNECTION`].
    Slow,
    /// Has data, but no quorum.
    Survivor,
    Off,
    /// Its packets are lost, so requests time out.
    CutOff,
    /// Like `Founding`, but of a different cluster, as in the middle of a restore.
    Foreign,
    /// Like `Founding`, but with a certificate of the cluster that is not a peer's.
    Impostor,
}

/// The result of the script.
#[derive(Debug, PartialEq, Eq)]
pub enum Decision {
    Starts,
    /// With the lines that name the members that hold it up.
    Waits(String),
    Refuses,
}

/// A process group, killed on drop.
struct Process(Child);

impl Process {
    fn spawn(command: &mut Command, log: &Path) -> Self {
        let log = fs_err::File::create(log).unwrap().into_parts().0;
        command.stdin(Stdio::null()).process_group(0);
        command.stdout(log.try_clone().unwrap()).stderr(log);
        Self(command.spawn().unwrap())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let group = format!("-{}", self.0.id());
        let _ = output(Command::new("kill").args(["-KILL", "--", &group]));
        let _ = self.0.wait();
    }
}

/// The ports of a peer on loopback.
#[derive(Clone, Copy)]
struct Ports {
    client: u16,
    peer: u16,
}

impl Ports {
    /// Ports are free in the test's own network namespace.
    const fn numbered(number: u16) -> Self {
        Self {
            client: 3000 + number,
            peer: 4000 + number,
        }
    }

    const fn of(state: PeerState) -> Self {
        let own = Self::numbered(state as u16);
        match state {
            PeerState::Slow => Self {
                peer: Self::of(PeerState::Working).peer,
                ..own
            },
            _ => own,
        }
    }
}

/// The second member of the working majority.
const PARTNER: Ports = Ports::numbered(20);

fn url(port: u16) -> String {
    format!("https://127.0.0.1:{port}")
}

/// Passes each connection to the port `from` on to the port `to`, after [`SLOW_CONNECTION`].
fn relay_slowly(from: u16, to: u16) {
    fn pass_on(mut from: &TcpStream, mut to: &TcpStream) {
        // Either end may hang up at any time.
        let _ = std::io::copy(&mut from, &mut to);
        let _ = to.shutdown(Shutdown::Both);
    }
    let listener = TcpListener::bind(("127.0.0.1", from)).unwrap();
    std::thread::spawn(move || {
        for client in listener.incoming().map(Result::unwrap) {
            std::thread::spawn(move || {
                std::thread::sleep(SLOW_CONNECTION);
                // The test may have ended by now.
                if let Ok(server) = TcpStream::connect(("127.0.0.1", to)) {
                    std::thread::scope(|scope| {
                        scope.spawn(|| pass_on(&client, &server));
                        pass_on(&server, &client);
                    });
                }
            });
        }
    });
}

pub struct Peers {
    /// The directory of etcd's binaries.
    programs: PathBuf,
    /// In hexadecimal.
    cluster_id: String,
    processes: Vec<Process>,
    _cut_off: TcpListener,
    dir: tempfile::TempDir,
}

impl Peers {
    /// Runs `test` in a new network namespace that has a peer in each state.
    pub fn with(programs: &Path, test: impl FnOnce(&Self) + Send) {
        std::thread::scope(|scope| {
            scope.spawn(|| {
                nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNET).unwrap();
                must(Command::new("ip").args(["link", "set", "lo", "up"]));
                test(&Self::start(programs));
            });
        });
    }

    fn start(programs: &Path) -> Self {
        let mut peers = Self {
            programs: programs.to_owned(),
            cluster_id: String::new(),
            processes: Vec::new(),
            _cut_off: TcpListener::bind(("127.0.0.1", Ports::of(PeerState::CutOff).peer)).unwrap(),
            dir: scratch(),
        };
        peers.write_certificates();
        peers.start_members_with_data();
        peers.start_members_without_a_leader();
        let blank = peers.spawn_script(
            &peers.path("blank"),
            LATE,
            Ports::of(PeerState::Blank).peer,
            &[PeerState::Off],
        );
        peers.processes.push(blank);
        for state in [
            PeerState::Blank,
            PeerState::Founding,
            PeerState::Survivor,
            PeerState::Foreign,
            PeerState::Impostor,
        ] {
            let members = format!("{}/members", url(Ports::of(state).peer));
            eventually("a peer", || output(peers.curl("peer").arg(&members)));
        }
        eventually("a majority", || output(peers.ctl().args(["get", "key"])));
        peers
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// The certificates of one node are valid for 127.0.0.1, so all peers can share them.
    fn write_certificates(&self) {
        let text = fs_err::read_to_string(repository().join("recipes/vm-3node.toml")).unwrap();
        let recipe = imgbuild_recipe::load(&text, "vm-3node.toml").unwrap();
        let (secret, files) = (secret(), RecipeFiles::default());
        let epoch = Epoch::try_from(now()).unwrap();
        let composer = Composer::new(&recipe, &secret, epoch, &files).unwrap();
        for (path, entry) in composer.certificate_tree(&recipe.nodes[0]).unwrap().iter() {
            let name = path.as_str().strip_prefix("etc/kubernetes/pki/etcd/");
            if let (Some(name), Kind::File(body)) = (name, &entry.kind) {
                fs_err::write(self.path(name), body.bytes()).unwrap();
            }
        }
    }

    fn start_members_with_data(&mut self) {
        let working = Ports::of(PeerState::Working);
        let first = self.spawn("first", &mut self.etcd("first", "first", working));
        let partner = self.spawn("second", &mut self.etcd("second", "second", PARTNER));
        let fields = eventually("a majority", || {
            output(self.ctl().args(["put", "key", "x", "--write-out=fields"]))
        });
        let id = fields.split_whitespace().nth(2).unwrap();
        self.cluster_id = format!("{:x}", id.parse::<u64>().unwrap());
        drop(first);
        let copy = [self.path("first"), self.path("survivor")];
        must(Command::new("cp").arg("-a").args(copy));
        let first = self.spawn("first", &mut self.etcd("first", "first", working));
        let survivor = &mut self.isolated_etcd("survivor", PeerState::Survivor);
        let survivor = self.spawn("survivor", survivor);
        self.processes.extend([first, partner, survivor]);
        relay_slowly(Ports::of(PeerState::Slow).client, working.client);
    }

    fn start_members_without_a_leader(&mut self) {
        let mut founding = self.isolated_etcd("founding", PeerState::Founding);
        let mut foreign = self.isolated_etcd("foreign", PeerState::Foreign);
        foreign.arg("--initial-cluster-token=different");
        let mut impostor = self.isolated_etcd("impostor", PeerState::Impostor);
        impostor.args(self.identity_flags("--peer-", "server"));
        let processes = [
            self.spawn("founding", &mut founding),
            self.spawn("foreign", &mut foreign),
            self.spawn("impostor", &mut impostor),
        ];
        self.processes.extend(processes);
    }

    fn spawn(&self, name: &str, command: &mut Command) -> Process {
        Process::spawn(command, &self.path(&format!("{name}.log")))
    }

    fn identity_flags(&self, prefix: &str, name: &str) -> [String; 2] {
        let stem = self.path(name);
        [
            format!("{prefix}cert-file={}.crt", stem.display()),
            format!("{prefix}key-file={}.key", stem.display()),
        ]
    }

    fn peer_flags(&self) -> Vec<String> {
        let mut flags = Vec::from(self.identity_flags("--peer-", "peer"));
        flags.extend([
            format!("--peer-trusted-ca-file={}", self.path("ca.crt").display()),
            "--peer-client-cert-auth".to_owned(),
            "--peer-cert-allowed-hostname=::1".to_owned(),
        ]);
        flags
    }

    /// Returns the member `name`, with its data in `dir`. The blank peer has the address of [`LATE`].
    fn etcd(&self, name: &str, dir: &str, listen: Ports) -> Command {
        let members = [
            (LATE, Ports::of(PeerState::Blank)),
            ("first", Ports::of(PeerState::Working)),
            ("second", PARTNER),
        ];
        let (_, own) = members.iter().find(|(member, _)| *member == name).unwrap();
        let members = members.map(|(member, ports)| format!("{member}={}", url(ports.peer)));
        let mut etcd = Command::new(self.programs.join("etcd"));
        etcd.args([
            format!("--name={name}"),
            format!("--data-dir={}", self.path(dir).display()),
            format!("--initial-cluster={}", members.join(",")),
            format!("--initial-advertise-peer-urls={}", url(own.peer)),
            format!("--listen-peer-urls={}", url(listen.peer)),
            format!("--advertise-client-urls={}", url(own.client)),
            format!("--listen-client-urls={}", url(listen.client)),
        ]);
        etcd.args(self.identity_flags("--", "server"));
        etcd.args(self.peer_flags());
        etcd
    }

    /// Returns a member that can be asked, but whose own requests the others refuse.
    fn isolated_etcd(&self, dir: &str, state: PeerState) -> Command {
        let mut etcd = self.etcd("first", dir, Ports::of(state));
        etcd.args(self.identity_flags("--peer-client-", "healthcheck-client"));
        etcd
    }

    fn ctl(&self) -> Command {
        let mut ctl = Command::new(self.programs.join("etcdctl"));
        ctl.env("ETCDCTL_CACERT", self.path("ca.crt"));
        ctl.env(
            "ETCDCTL_ENDPOINTS",
            url(Ports::of(PeerState::Working).client),
        );
        ctl
    }

    fn curl(&self, identity: &str) -> Command {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--http1.1", "--noproxy", "*"]);
        curl.arg("--cacert").arg(self.path("ca.crt"));
        curl.arg("--cert")
            .arg(self.path(&format!("{identity}.crt")));
        curl.arg("--key").arg(self.path(&format!("{identity}.key")));
        curl
    }

    /// Starts the script of the member `name`, whose /run and data directory are below `dir`.
    fn spawn_script(&self, dir: &Path, name: &str, port: u16, peers: &[PeerState]) -> Process {
        for below in ["run", "data"] {
            fs_err::create_dir_all(dir.join(below)).unwrap();
        }
        let peers = peers.iter().enumerate().map(|(index, &state)| {
            let ports = Ports::of(state);
            format!("{},peer{index}={}", url(ports.client), url(ports.peer))
        });
        let mounts = r#"mount --bind "$0/run" /run && mount --bind "$1" /usr/local/sbin && shift && exec "$@""#;
        let mut script = Command::new("unshare");
        script.args(["--mount", "sh", "-c", mounts]);
        script.arg(dir).arg(&self.programs).arg("sh");
        script.arg(repository().join("overlays/etcd/founding"));
        script
            .arg(dir.join("data"))
            .arg(dir.join("data/member/wal"));
        script.args([&self.cluster_id, name]);
        script.arg(self.programs.join("etcd")).arg(url(port));
        script.arg(peers.collect::<Vec<_>>().join(" "));
        script.args(self.peer_flags());
        script.env("ETCDCTL_CACERT", self.path("ca.crt"));
        // As with `config = "environment"`, which must not reach the script's own instances.
        script.env("ETCD_NAME", name);
        Process::spawn(&mut script, &dir.join("log"))
    }

    /// Runs the script of the member `name` until it ends or reports that it waits for exactly `expected`. Peers
    /// that answer late on a busy machine count as silent for a round. The script must leave nothing behind.
    fn decide(&self, name: &str, peers: &[PeerState], expected: &Decision) -> Decision {
        let dir = scratch();
        let mut script = self.spawn_script(dir.path(), name, 0, peers);
        let decision = eventually(&format!("{expected:?} for {peers:?}"), || {
            let log = || fs_err::read_to_string(dir.path().join("log")).unwrap();
            match script.0.try_wait().unwrap() {
                Some(status) if status.success() => return Ok(Decision::Starts),
                Some(_) => {
                    assert_says(&log(), &["the cluster already exists without this node"]);
                    return Ok(Decision::Refuses);
                }
                None => {}
            }
            let waiting = dir.path().join("run/imgbuild-founding/waiting");
            let waits = Decision::Waits(fs_err::read_to_string(waiting).map_err(|_| log())?);
            if waits == *expected {
                Ok(waits)
            } else {
                Err(log())
            }
        });
        if matches!(decision, Decision::Waits(_)) {
            let group = format!("-{}", script.0.id());
            must(Command::new("kill").args(["-TERM", "--", &group]));
            assert!(!script.0.wait().unwrap().success());
        }
        for left in ["run/imgbuild-founding", "data/.waiting", "data/member"] {
            assert!(!dir.path().join(left).exists(), "{left} after {decision:?}");
        }
        decision
    }

    #[track_caller]
    pub fn assert_decides(&self, name: &str, peers: &[PeerState], expected: &Decision) {
        assert_eq!(&self.decide(name, peers, expected), expected, "{peers:?}");
    }

    /// Checks the rule for all combinations of the states of the others in a cluster of that size, each in a random
    /// order.
    pub fn assert_rule_holds(&self, members: usize) {
        let mut random = StdRng::seed_from_u64(7);
        let mut cases = combine(&MEMBER_STATES, members - 1);
        cases.iter_mut().for_each(|case| case.shuffle(&mut random));
        for cases in cases.chunks(RUNS_AT_ONCE) {
            std::thread::scope(|scope| {
                for peers in cases {
                    scope.spawn(|| self.assert_decides(LATE, peers, &apply_rule(peers)));
                }
            });
        }
    }

    /// Checks the peers that must not count, and the members that a working majority must not let in.
    pub fn assert_only_peers_count(&self) {
        let waits = |state: &str| Decision::Waits(format!("peer0 {state}\n"));
        self.assert_decides(LATE, &[PeerState::Impostor], &waits("silent"));
        self.assert_decides(LATE, &[PeerState::Foreign], &waits("has-data"));
        for name in ["second", "stranger"] {
            let peers = [PeerState::Blank, PeerState::Working];
            self.assert_decides(name, &peers, &Decision::Refuses);
        }
    }

    /// Checks that a working majority is recognised, also if asking it takes as long as on a starved node.
    pub fn assert_slow_majority_counts(&self) {
        self.assert_decides(LATE, &[PeerState::Slow], &Decision::Starts);
    }

    /// Checks that the nodes' wrapper makes etcdctl wait for a slow member, also in the commands that ignore the
    /// variable for it.
    pub fn assert_patient_etcdctl_waits(&self) {
        let mut wrapper =
            fs_err::read_to_string(repository().join("overlays/etcd/etcdctl")).unwrap();
        for (name, path) in [
            ("program", self.programs.join("etcdctl")),
            ("endpoint", url(Ports::of(PeerState::Slow).client).into()),
            ("cacert", self.path("ca.crt")),
            ("cert", self.path("healthcheck-client.crt")),
            ("key", self.path("healthcheck-client.key")),
        ] {
            wrapper = wrapper.replace(&format!("{{{{ {name} }}}}"), path.to_str().unwrap());
        }
        let etcdctl = |line: &str| {
            let mut etcdctl = Command::new("sh");
            etcdctl
                .args(["-c", &wrapper, "etcdctl"])
                .args(line.split(' '));
            etcdctl.env("PATIENT_ETCDCTL", "yes");
            etcdctl
        };
        std::thread::scope(|scope| {
            for line in [
                "get key",
                "put key x",
                "member list",
                "lease grant 30",
                "alarm list",
            ] {
                scope.spawn(move || eventually(line, || output(&mut etcdctl(line))));
            }
        });
        let impatient = output(&mut etcdctl("get key --command-timeout=1s")).unwrap_err();
        assert_says(&impatient, &["context deadline exceeded"]);
    }

    /// Checks that a waiting node serves only peers, and that etcd does not take it for a member.
    pub fn assert_blank_peer_is_not_a_member(&self) {
        let members = format!("{}/members", url(Ports::of(PeerState::Blank).peer));
        assert_says(&must(self.curl("peer").arg(&members)), &["404"]);
        output(self.curl("healthcheck-client").arg(&members)).unwrap_err();
        // etcd asks its peers in the order of their URLs, so the blank one first.
        let mut new_disk = self.etcd("second", "new-disk", Ports::numbered(21));
        let mut new_disk = self.spawn("new-disk", &mut new_disk);
        eventually("the refusal of a new disk", || {
            new_disk.0.try_wait().unwrap().ok_or_else(String::new)
        });
        let log = fs_err::read_to_string(self.path("new-disk.log")).unwrap();
        assert_says(&log, &["has already been bootstrapped"]);
    }
}

const MEMBER_STATES: [PeerState; 6] = [
    PeerState::Blank,
    PeerState::Founding,
    PeerState::Working,
    PeerState::Survivor,
    PeerState::Off,
    PeerState::CutOff,
];

/// Returns the combinations of `count` states, with repetitions.
fn combine(states: &[PeerState], count: usize) -> Vec<Vec<PeerState>> {
    if count == 0 {
        return vec![Vec::new()];
    }
    let starting_at = |index: usize| {
        let rests = combine(&states[index..], count - 1).into_iter();
        rests.map(move |rest| [&[states[index]], &rest[..]].concat())
    };
    (0..states.len()).flat_map(starting_at).collect()
}

/// The rule, as the manual states it.
fn apply_rule(peers: &[PeerState]) -> Decision {
    let lines = peers
        .iter()
        .enumerate()
        .filter_map(|(index, state)| match state {
            PeerState::Blank | PeerState::Founding => None,
            PeerState::Off | PeerState::CutOff => Some(format!("peer{index} silent\n")),
            _ => Some(format!("peer{index} has-data\n")),
        });
    let lines: String = lines.collect();
    if lines.is_empty() || peers.contains(&PeerState::Working) {
        Decision::Starts
    } else {
        Decision::Waits(lines)
    }
}
