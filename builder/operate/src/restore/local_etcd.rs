//! A temporary etcd on this machine, for editing a copy of a snapshot, or proving that it unpacks.
//!
//! Its data is in a private directory. It listens on loopback, and accepts only a certificate from
//! a CA that exists for this one run.

use crate::api::{Credentials, Endpoint, EtcdClient};
use crate::process::ChildProcess;
use imgbuild_base::{AnyError, Epoch, Failure, Untrusted, input};
use imgbuild_engine::host_etcd;
use imgbuild_engine::output::TemporaryDir;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_pki::{
    AltName, Authority, AuthoritySpec, CertificateUsage, ClusterSecret, KeyKind, KeyLabel,
    LeafSpec, Validity,
};
use imgbuild_recipe::resolved::ROOT;
use std::error::Error;
use std::io::{self, Read};
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, UNIX_EPOCH};

/// Enough to load the largest database from a slow disk.
const START_TIMEOUT: Duration = Duration::from_mins(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// For both etcdutl and etcd. The peer URL is a socket in the working directory.
const MEMBER_ARGS: [&str; 4] = [
    "--name=local",
    "--data-dir=data",
    "--initial-cluster=local=unix://localhost:0",
    "--initial-advertise-peer-urls=unix://localhost:0",
];
const SERVER_ARGS: [&str; 8] = [
    "--listen-peer-urls=unix://localhost:0",
    "--cert-file=root.crt",
    "--key-file=root.key",
    "--trusted-ca-file=ca.crt",
    "--client-cert-auth",
    "--enable-grpc-gateway=false",
    "--unsafe-no-fsync",
    "--log-level=error",
];

/// The directory of etcdutl and etcd, with the snapshot's data.
struct WorkDir(TemporaryDir);

impl WorkDir {
    const NAME: &str = ".imgbuild-restore";

    fn create(out: &Path) -> io::Result<Self> {
        let dir = TemporaryDir::create_at(&out.join(Self::NAME))?;
        Ok(Self(dir.remove_even_after_kill()?))
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn spawn(&self, command: &mut Command) -> io::Result<ChildProcess> {
        let (log, _) = fs_err::File::create(self.path().join("log"))?.into_parts();
        // etcd also takes its settings from the environment.
        command
            .env_clear()
            .current_dir(self.path())
            .args(MEMBER_ARGS);
        ChildProcess::start(
            command
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(log),
        )
    }

    fn unpack(&self, etcdutl: &mut Command, snapshot: &mut impl Read) -> Result<(), AnyError> {
        let copy = self.path().join("snapshot");
        io::copy(snapshot, &mut fs_err::File::create(&copy)?)?;
        etcdutl.args(["snapshot", "restore", "snapshot"]);
        if !self.spawn(etcdutl)?.wait()?.success() {
            return Err(self.error_from_log("etcdutl failed"));
        }
        Ok(fs_err::remove_file(copy)?)
    }

    /// Returns an error with the last line that the program has printed.
    fn error_from_log(&self, what: &str) -> AnyError {
        let log = input::read_to_string(self.path().join("log")).unwrap_or_default();
        let last = log.lines().next_back().unwrap_or("no error message");
        Failure::Other.error(format!("{what}: {}", Untrusted(last)))
    }
}

/// Removes the data that a power cut has left in the output directory.
pub(super) fn remove_leftovers(out: &Path) -> io::Result<()> {
    match fs_err::remove_dir_all(out.join(WorkDir::NAME)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Fails unless the cluster's version of etcdutl accepts the snapshot.
pub(super) fn try_unpacking(
    request: &BuildRequest,
    snapshot: &mut impl Read,
) -> Result<(), AnyError> {
    let programs = request.resources.store.scratch()?;
    let [_, mut etcdutl] =
        host_etcd::etcd_and_etcdutl(request, &std::path::absolute(programs.path())?)?;
    WorkDir::create(&request.out)?.unpack(&mut etcdutl, snapshot)
}

pub(super) struct LocalEtcd {
    pub(super) client: EtcdClient,
    pub(super) at: Endpoint,
    // Dropped in this order.
    process: ChildProcess,
    dir: WorkDir,
}

impl LocalEtcd {
    /// Starts the cluster's version of etcd with the data of `snapshot`.
    pub(super) fn start(
        request: &BuildRequest,
        snapshot: &mut impl Read,
    ) -> Result<Self, AnyError> {
        let programs = request.resources.store.scratch()?;
        let [mut etcd, mut etcdutl] =
            host_etcd::etcd_and_etcdutl(request, &std::path::absolute(programs.path())?)?;
        let dir = WorkDir::create(&request.out)?;

        dir.unpack(&mut etcdutl, snapshot)?;

        let credentials = issue_credentials().map_err(|error| Failure::Other.error(error))?;
        fs_err::write(dir.path().join("ca.crt"), &credentials.ca)?;
        fs_err::write(dir.path().join("root.crt"), &credentials.certificate)?;
        fs_err::write(dir.path().join("root.key"), &credentials.key)?;
        let free = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
        let at = Endpoint::loopback(free.port());
        etcd.args(SERVER_ARGS)
            .arg(format!("--listen-client-urls={at}"))
            .arg(format!("--advertise-client-urls={at}"));
        let mut local = Self {
            client: EtcdClient::new(&credentials)?,
            at,
            process: dir.spawn(&mut etcd)?,
            dir,
        };
        local.wait_until_writable()?;
        Ok(local)
    }

    fn wait_until_writable(&mut self) -> Result<(), AnyError> {
        let deadline = Instant::now() + START_TIMEOUT;
        let alarms = loop {
            match self.client.alarms(&self.at) {
                Ok(alarms) => break alarms,
                Err(_) if !self.process.is_running() => {
                    return Err(self.dir.error_from_log("etcd exited"));
                }
                Err(error) if Instant::now() > deadline => return Err(error.into()),
                Err(_) => std::thread::sleep(POLL_INTERVAL),
            }
        };
        // They belong to the former members.
        for alarm in alarms {
            self.client.clear_alarm(&self.at, alarm)?;
        }
        Ok(())
    }
}

/// Issues one certificate for both ends. If the snapshot has authentication enabled, it also has
/// the user root.
fn issue_credentials() -> Result<Credentials, Box<dyn Error + Send + Sync>> {
    let secret = ClusterSecret::generate()?;
    let validity = Validity::starting(Epoch::try_from(UNIX_EPOCH.elapsed()?.as_secs())?, 2)?;
    let authority = AuthoritySpec {
        label: KeyLabel::new(["ca"]),
        common_name: "imgbuild restore".into(),
        kind: KeyKind::P256,
        generation: 1,
        validity,
    };
    let leaf = LeafSpec {
        label: KeyLabel::new([ROOT]),
        common_name: Some(ROOT.into()),
        organisation: None,
        names: vec![AltName::Ip(Ipv4Addr::LOCALHOST.into())],
        usage: CertificateUsage::ServerAndClient,
        kind: KeyKind::P256,
        generation: 1,
        validity,
    };
    let authority = Authority::derive(&secret, &authority)?;
    let issued = authority.issue(&secret, &leaf)?;
    Ok(Credentials {
        ca: authority.certificate().pem().into(),
        certificate: issued.pem().into(),
        key: issued.key.expose().into(),
    })
}
