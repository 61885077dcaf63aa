//! Certificates from openssl, and members that run directly from etcd's binary.

use crate::support::fixtures::inputs::{object, packages, recipe_copy};
use crate::support::nodes::containers::Containers;
use crate::support::tools::conda;
use crate::support::{build, etcd_binaries, must, shared_scratch, shared_store};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Series {
    V3_4,
    /// Debian's.
    V3_5,
    V3_6,
}

impl Series {
    fn find_program(self) -> PathBuf {
        match self {
            Self::V3_4 => conda::program("etcd=3.4", "etcd"),
            Self::V3_5 => unpack_debian_etcd().join("usr/bin/etcd"),
            Self::V3_6 => etcd_binaries().join("etcd"),
        }
    }
}

fn unpack_debian_etcd() -> &'static Path {
    static DIR: OnceLock<PathBuf> = OnceLock::new();
    DIR.get_or_init(|| {
        let dir = shared_scratch();
        let recipe = recipe_copy(&dir, "debian-3node");
        // This puts the packages into the store.
        build(recipe.to_str().unwrap(), &dir.join("images"));
        let mut debs = packages(&recipe.with_extension("lock")).into_iter();
        let server = debs.find(|deb| deb.name == "etcd-server").unwrap();
        let deb = object(&shared_store(), &server.sha256);
        must(Command::new("dpkg-deb").arg("-x").arg(deb).arg(&dir));
        dir
    })
}

/// Writes `FILE.pem` and `FILE-key.pem`.
pub(super) fn create_ca(dir: &Path, file: &str, common_name: &str) {
    let script = r#"openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj "/CN=$1" -keyout "$0-key.pem" \
        -out "$0.pem" -addext keyUsage=critical,digitalSignature,keyEncipherment,keyCertSign"#;
    must(
        Command::new("sh")
            .current_dir(dir)
            .args(["-ec", script, file, common_name]),
    );
}

pub(super) struct Leaf<'a> {
    pub(super) ca: &'a str,
    pub(super) subject: &'a str,
    pub(super) usages: &'a str,
    /// As in openssl's `subjectAltName`, or empty.
    pub(super) names: &'a str,
}

impl Leaf<'_> {
    pub(super) const CLIENT: Self = Self {
        ca: "ca",
        subject: "/CN=root",
        usages: "clientAuth",
        names: "",
    };
    pub(super) const SHARED: Self = Self {
        subject: "/O=Kubernetes/CN=kubernetes",
        usages: "serverAuth,clientAuth",
        ..Self::CLIENT
    };

    /// Writes `FILE.pem` and `FILE-key.pem`.
    pub(super) fn issue(&self, dir: &Path, file: &str) {
        let script = r#"openssl req -x509 -CA "$1.pem" -CAkey "$1-key.pem" -newkey rsa:2048 -nodes -days 365 \
            -subj "$2" -keyout "$0-key.pem" -out "$0.pem" -addext basicConstraints=critical,CA:FALSE \
            -addext keyUsage=critical,digitalSignature,keyEncipherment -addext "extendedKeyUsage=$3" \
            ${4:+-addext "subjectAltName=$4"}"#;
        let words = [file, self.ca, self.subject, self.usages, self.names];
        must(
            Command::new("sh")
                .current_dir(dir)
                .args(["-ec", script])
                .args(words),
        );
    }
}

/// A machine on the bridge that runs only etcd. It has its own network namespace, because etcd compares a peer's
/// address with its certificate.
pub(super) struct OldMachine(Child);

impl OldMachine {
    /// Runs etcd in `dir`, and appends its output to `etcd.log` there.
    pub(super) fn start(
        bridge: &Containers,
        dir: &Path,
        address: &str,
        series: Series,
        flags: &str,
    ) -> Self {
        static CABLES: AtomicUsize = AtomicUsize::new(0);
        let script = r#"echo unplugged; read -r _
            ip link set lo up; ip link set eth0 up; ip address add "$0/24" dev eth0
            exec "$@" >>etcd.log 2>&1"#;
        let mut machine = Command::new("setpriv");
        machine.args([
            "--pdeathsig=KILL",
            "unshare",
            "--net",
            "sh",
            "-ec",
            script,
            address,
        ]);
        machine
            .arg(series.find_program())
            .args(flags.split_whitespace());
        machine
            .current_dir(dir)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut child = machine.spawn().unwrap();
        BufReader::new(child.stdout.take().unwrap()).lines().next();
        let cable = format!(
            "link add old{} up master switch type veth peer name eth0 netns {}",
            CABLES.fetch_add(1, Ordering::SeqCst),
            child.id()
        );
        must(bridge.command("ip").args(cable.split(' ')));
        writeln!(child.stdin.take().unwrap()).unwrap();
        Self(child)
    }

    pub(super) fn is_running(&mut self) -> bool {
        self.0.try_wait().unwrap().is_none()
    }

    /// Stops etcd as systemd would, so that a leader hands over first.
    pub(super) fn shut_down(mut self) {
        must(Command::new("kill").arg(self.0.id().to_string()));
        self.0.wait().unwrap();
    }
}

impl Drop for OldMachine {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
