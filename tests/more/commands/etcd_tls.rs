//! Checks certificates and options against a real etcd. The compiled etcd runs on the host's
//! loopback interface, with the files that `imgbuild` puts on a node.

use crate::support::deadline::Deadline;
use crate::support::servers::debian_archive::now;
use crate::support::servers::port::free_port;
use crate::support::{etcd_binaries, run, scratch};
use imgbuild_base::{Epoch, Kind, Tree};
use imgbuild_cluster::{Composer, Issuance, LowerLayers, RecipeFiles};
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::etcd_options::{self, EtcdSeries};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

pub(super) const DAY: u32 = 86_400;

pub(super) fn recipe(etcd: &str, pki: &str) -> Recipe {
    let text = format!(
        "[cluster]\nname = \"tls\"\n[image]\nboard = \"vm\"\n[etcd]\n{etcd}\n[network]\n\
         subnet = \"10.0.0.0/24\"\n[[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n[pki]\n{pki}\n"
    );
    imgbuild_recipe::load(&text, "tls.toml").unwrap()
}

/// Writes a recipe's node layer and admin bundle, issued at `epoch`, under `dir`.
pub(super) fn lay_out(recipe: &Recipe, secret: [u8; 32], epoch: u32, dir: &Path) {
    lay_out_with(recipe, secret, Epoch::from_u32(epoch).into(), dir);
}

/// Like `lay_out`, but can use later key generations.
pub(super) fn lay_out_with(recipe: &Recipe, secret: [u8; 32], issuance: Issuance, dir: &Path) {
    let secret = ClusterSecret::from_bytes(secret);
    let sources = RecipeFiles::default();
    let composer = Composer::new(recipe, &secret, issuance, &sources).unwrap();
    // Use a base layer in which the etcd user is root, as this test requires.
    let mut base = Tree::new();
    for (path, text) in [
        ("etc/passwd", "etcd:x:0:0::/:/bin/sh\n"),
        ("etc/group", "etcd:x:0:\n"),
    ] {
        let meta = imgbuild_base::Meta::root(0o644, Epoch::ZERO);
        base.put_file(imgbuild_base::TreePath::new(path).unwrap(), meta, text);
    }
    let node = composer.build_node_layer(&recipe.nodes[0], &LowerLayers::new(base).unwrap());
    unpack(&node.unwrap(), &dir.join("node"));
    unpack(&composer.build_admin_files().unwrap(), &dir.join("admin"));
}

pub(super) fn unpack(tree: &Tree, dir: &Path) {
    for (path, entry) in tree.iter() {
        if let Kind::File(body) = &entry.kind {
            let to = dir.join(path.as_str());
            fs_err::create_dir_all(to.parent().unwrap()).unwrap();
            fs_err::write(to, body.bytes()).unwrap();
        }
    }
}

pub(super) fn today() -> u32 {
    u32::try_from(now()).unwrap()
}

/// A running etcd process, killed on drop.
pub(super) struct Etcd {
    child: Child,
    log: PathBuf,
    pub(super) client: u16,
}

impl Drop for Etcd {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns currently free ports for clients, peers and metrics.
pub(super) fn ports() -> (u16, u16, u16) {
    (free_port(), free_port(), free_port())
}

/// Starts etcd as the node's unit does, but with paths under `dir` and loopback addresses.
pub(super) fn start(recipe: &Recipe, dir: &Path) -> Etcd {
    start_at(recipe, dir, ports())
}

/// Like `start`, but on the given ports, so that a restart can reuse them.
pub(super) fn start_at(recipe: &Recipe, dir: &Path, ports: (u16, u16, u16)) -> Etcd {
    start_program(&etcd_binaries().join("etcd"), recipe, dir, ports)
}

/// Like `start_at`, but runs the etcd binary at `program`.
pub(super) fn start_program(
    program: &Path,
    recipe: &Recipe,
    dir: &Path,
    (client, peer, metrics): (u16, u16, u16),
) -> Etcd {
    let node = dir.join("node");
    let here = |text: &str| {
        text.replace(
            "https://10.0.0.10:2379,https://127.0.0.1:2379",
            &format!("https://127.0.0.1:{client}"),
        )
        .replace("10.0.0.10:2379", &format!("127.0.0.1:{client}"))
        .replace("10.0.0.10:2380", &format!("127.0.0.1:{peer}"))
        .replace("127.0.0.1:2381", &format!("127.0.0.1:{metrics}"))
        .replace("/etc/", &format!("{}/etc/", node.display()))
        .replace("/var/lib/", &format!("{}/", dir.display()))
    };
    let unit = fs_err::read_to_string(node.join("etc/systemd/system/etcd.service")).unwrap();
    let log = dir.join("etcd.log");
    let mut command = Command::new("setpriv");
    // Drop root's capabilities so that file permissions apply, as they do for etcd's user.
    if rustix::process::geteuid().is_root() {
        command.args(["--bounding-set=-all", "--inh-caps=-all"]);
    }
    command.arg(program);
    let etcd = recipe.nodes[0].member().unwrap().etcd;
    if let Some(path) = etcd.config_path.as_ref().filter(|_| !etcd.needs_flags()) {
        let file = node.join(path.as_str());
        let text = here(&fs_err::read_to_string(&file).unwrap());
        fs_err::write(&file, &text).unwrap();
        if unit.contains(&format!("EnvironmentFile=-/{path}")) {
            let variables = text.lines().filter(|line| !line.starts_with('#'));
            command.envs(variables.map(|line| {
                let (name, value) = line.split_once('=').unwrap();
                (name.to_owned(), value.trim_matches('\'').to_owned())
            }));
        } else {
            command.arg(format!("--config-file={}", file.display()));
        }
    } else {
        let start = unit.split_once("ExecStart=").unwrap().1;
        let (line, _) = start.split_once("\n#").unwrap();
        let words = line.lines().skip(1);
        command.args(words.map(|word| here(word.trim_end_matches('\\').trim())));
    }
    let output = fs_err::File::create(&log).unwrap().into_parts().0;
    let child = command
        .stdin(Stdio::null())
        .stdout(output.try_clone().unwrap())
        .stderr(output)
        .spawn()
        .unwrap();
    Etcd { child, log, client }
}

impl Etcd {
    /// Runs etcdctl with the given certificate flags. Returns whether it succeeded, and its output.
    pub(super) fn ctl(&self, identity: &[&str], words: &[&str]) -> (bool, String) {
        let endpoint = format!("--endpoints=https://127.0.0.1:{}", self.client);
        let output = run(Command::new(etcd_binaries().join("etcdctl"))
            .args([&endpoint, "--dial-timeout=3s", "--command-timeout=5s"])
            .args(identity)
            .args(words));
        let printed = [output.stdout, output.stderr].concat();
        (output.status.success(), String::from_utf8(printed).unwrap())
    }

    pub(super) fn wait_until_healthy(&mut self, identity: &[&str]) {
        let deadline = Deadline::after_secs(60);
        loop {
            let (healthy, printed) = self.ctl(identity, &["endpoint", "health"]);
            if healthy {
                return;
            }
            let log = fs_err::read_to_string(&self.log).unwrap();
            let ended = self.child.try_wait().unwrap();
            assert!(
                ended.is_none() && !deadline.has_passed(),
                "not healthy: {printed}\n{log}"
            );
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}

/// Returns etcdctl's flags for `NAME.crt` and `NAME.key` in `dir`, and the CA certificate `ca`.
pub(super) fn identity(ca: &Path, dir: &Path, name: &str) -> [String; 3] {
    [
        format!("--cacert={}", ca.display()),
        format!("--cert={}", dir.join(format!("{name}.crt")).display()),
        format!("--key={}", dir.join(format!("{name}.key")).display()),
    ]
}

pub(super) fn words(flags: &[String; 3]) -> [&str; 3] {
    flags.each_ref().map(String::as_str)
}

/// Covers every key type and configuration style. etcd must accept the admin's and the recipe's
/// client certificates, and reject missing, foreign and expired ones. rsa-4096 is skipped because
/// it differs from rsa-2048 only in length, and its keys take a minute to generate.
#[test]
fn etcd_accepts_every_key_type_and_rejects_untrusted_clients() {
    for (kind, style, layout) in [
        ("p256", "file", "kubeadm"),
        ("rsa-2048", "environment", "kubeadm"),
        ("ed25519", "flags", "shared"),
    ] {
        let dir = scratch();
        let client = "[[pki.client]]\nname = \"backup\"\n\
                      [[pki.server]]\nname = \"web\"\ndir = \"/etc/web\"";
        let recipe = recipe(
            &format!("config = \"{style}\"\n"),
            &format!("key = \"{kind}\"\nlayout = \"{layout}\"\n{client}\n"),
        );
        lay_out(&recipe, [7; 32], today(), dir.path());
        let mut etcd = start(&recipe, dir.path());
        let admin = dir.path().join("admin");
        let ca = admin.join("ca.crt");
        let good = identity(&ca, &admin, "client");
        etcd.wait_until_healthy(&words(&good));
        let backup = identity(&ca, &admin, "backup");
        for (flags, verb) in [(&good, ["put", "k", kind]), (&backup, ["put", "j", kind])] {
            let (taken, printed) = etcd.ctl(&words(flags), &verb);
            assert!(taken, "{kind}: {printed}");
        }

        let (taken, printed) = etcd.ctl(&[&good[0]], &["get", "k"]);
        assert!(!taken, "{kind}: without a certificate: {printed}");

        let other = scratch();
        lay_out(&recipe, [8; 32], today(), other.path());
        let stranger = identity(&ca, &other.path().join("admin"), "client");
        let (taken, printed) = etcd.ctl(&words(&stranger), &["get", "k"]);
        assert!(!taken, "{kind}: of another authority: {printed}");

        // Service certificates come from the same CA, but are not valid for clients.
        let service = identity(&ca, &dir.path().join("node/etc/web"), "web");
        let (taken, printed) = etcd.ctl(&words(&service), &["get", "k"]);
        assert!(!taken, "{kind}: of a service: {printed}");

        let past = scratch();
        lay_out(&recipe, [7; 32], today() - 3651 * DAY, past.path());
        let ended = identity(&ca, &past.path().join("admin"), "client");
        let (taken, printed) = etcd.ctl(&words(&ended), &["get", "k"]);
        assert!(!taken, "{kind}: ended: {printed}");
        let log = fs_err::read_to_string(&etcd.log).unwrap();
        assert!(log.contains("expired"), "{kind}: {log}");

        let (taken, printed) = etcd.ctl(&words(&good), &["get", "k", "--print-value-only"]);
        assert!(taken && printed.trim() == kind, "{kind}: {printed}");
    }
}

/// Checks etcd's log to confirm that options reach it in every configuration style.
#[test]
fn etcd_receives_the_configured_options() {
    for style in ["file", "environment", "flags"] {
        let dir = scratch();
        let recipe = recipe(
            &format!(
                "config = \"{style}\"\nwal_dir = \"/var/lib/wal\"\n[etcd.options]\n\
                 max-request-bytes = 4194304\nmax-wals = 9\npre-vote = false\n\
                 compact-hash-check-time = \"2m\"\nfeature-gates = [\"InitialCorruptCheck=true\"]\n\
                 log-outputs = [\"stderr\"]\nhost-whitelist = [\"x.example.org\", \"y\"]\n\
                 cipher-suites = [\"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256\", \
                 \"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384\"]\nsocket-reuse-address = true\n\
                 peer-cert-allowed-cn = [\"a\"]\nsnapshot-catchup-entries = 6000\n"
            ),
            "",
        );
        lay_out(&recipe, [7; 32], today(), dir.path());
        // As on a node, etcd can write to its own directories but not to their parent.
        let own = imgbuild_cluster::directories(recipe.nodes[0].member().unwrap().etcd);
        own.for_each(|own| fs_err::create_dir(dir.path().join(own.name())).unwrap());
        fs_err::write(dir.path().join("etcd.log"), "").unwrap();
        let allow = |mode| fs_err::set_permissions(dir.path(), Permissions::from_mode(mode));
        allow(0o555).unwrap();
        let mut etcd = start(&recipe, dir.path());
        let admin = dir.path().join("admin");
        let good = identity(&admin.join("ca.crt"), &admin, "client");
        etcd.wait_until_healthy(&words(&good));
        allow(0o755).unwrap();
        assert!(dir.path().join("wal").read_dir().unwrap().next().is_some());
        let log = fs_err::read_to_string(&etcd.log).unwrap();
        for expected in [
            "\"max-request-bytes\":4194304",
            "\"max-wals\":9",
            "\"pre-vote\":false",
            "\"compact-check-time-interval\":\"2m0s\"",
            "InitialCorruptCheck=true",
            "x.example.org",
        ] {
            assert!(
                log.contains(expected),
                "{style}: {expected} is not in {log}"
            );
        }
        // A client that supports neither of the two suites, nor a newer TLS version, is rejected.
        let client = format!("127.0.0.1:{}", etcd.client);
        let speak = |suite: &str| {
            let output = run(Command::new("openssl")
                .args([
                    "s_client", "-tls1_2", "-cipher", suite, "-connect", &client, "-CAfile",
                ])
                .arg(admin.join("ca.crt"))
                .arg("-cert")
                .arg(admin.join("client.crt"))
                .arg("-key")
                .arg(admin.join("client.key"))
                .stdin(Stdio::null()));
            output.status.success()
        };
        assert!(speak("ECDHE-ECDSA-AES128-GCM-SHA256"), "{style}");
        assert!(!speak("ECDHE-ECDSA-CHACHA20-POLY1305"), "{style}");
    }
}

/// Compares the option table with the help text of the compiled etcd.
#[test]
fn option_table_matches_etcd_help() {
    let output = run(Command::new(etcd_binaries().join("etcd")).arg("--help"));
    let help = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let mut named: Vec<&str> = help
        .lines()
        .filter_map(|line| line.strip_prefix("  --"))
        .filter_map(|line| line.split([' ', '=']).next())
        .collect();
    named.sort_unstable();
    named.dedup();
    assert!(named.len() > 100, "{help}");
    let known: Vec<&str> = etcd_options::ALL
        .iter()
        .filter(|option| option.is_in(EtcdSeries::V3_6))
        .map(|option| option.name)
        .collect();
    let unknown: Vec<_> = named.iter().filter(|name| !known.contains(name)).collect();
    assert!(
        unknown.is_empty(),
        "etcd has {unknown:?}, the table has not"
    );
    // etcd must also recognize every option that its help omits.
    for name in known.iter().filter(|name| !named.contains(name)) {
        let output = run(Command::new(etcd_binaries().join("etcd"))
            .args([&format!("--{name}=\u{1}"), "--no-such-option"]));
        let printed = String::from_utf8_lossy_owned(output.stderr);
        assert!(
            !printed.contains(&format!("not defined: -{name}")),
            "{name}: {printed}"
        );
    }
}
