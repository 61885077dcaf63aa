//! Compares the validation of `[etcd.options]` with etcd's own: a recipe must be accepted exactly
//! when etcd starts with its options. Runs the compiled etcd and Debian's older one. The results
//! for 3.7 were recorded once, since nothing else here compiles it.

use crate::support::servers::port::free_port;
use crate::support::{build, etcd_binaries, extract_layer, scratch, unsquash};
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

/// Generous timeout. etcd either starts or fails within a fraction of a second.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// `[etcd.options]` snippets. Where possible, each invalid one is paired with a valid one.
const CASES: [&str; 38] = [
    "auth-token = \"jwt\"",
    "auth-token = \"jwt,sign-method=RS256\"",
    "auth-token = \"jwt,sign-method=HS257,priv-key=/etc/passwd\"",
    "auth-token = \"simple\"",
    "cipher-suites = [\"TLS_NONE\"]",
    "cipher-suites = [\"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256\"]",
    "cipher-suites = [\"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256\"]\ntls-min-version = \"TLS1.3\"",
    "compact-hash-check-time = \"0s\"",
    "compact-hash-check-time = \"1s\"",
    "corrupt-check-time = \"1h\"\nexperimental-corrupt-check-time = \"1h\"",
    "cors = [\"*\"]",
    "cors = [\"https://panel.example.org\"]",
    "cors = [\"https://panel.example.org:443\", \"http://10.0.0.1:80\", \"http://[::1]:80\"]",
    "cors = [\"https://panel.example.org:443/panel\"]",
    "cors = [\"ftp://panel.example.org:21\"]",
    "cors = [\"panel.example.org:443\"]",
    "distributed-tracing-sampling-rate = 1000001\nenable-distributed-tracing = true",
    "distributed-tracing-sampling-rate = 1000000\nenable-distributed-tracing = true",
    "enable-log-rotation = true",
    "experimental-compact-hash-check-time = \"0s\"",
    "experimental-enable-lease-checkpoint-persist = true",
    "experimental-enable-lease-checkpoint-persist = true\nexperimental-enable-lease-checkpoint = true",
    "experimental-initial-corrupt-check = true\nfeature-gates = [\"InitialCorruptCheck=true\"]",
    "experimental-initial-corrupt-check = true\nfeature-gates = [\"CompactHashCheck=true\"]",
    "feature-gates = [\"LeaseCheckpointPersist=true\"]",
    "feature-gates = [\"LeaseCheckpointPersist=true\", \"LeaseCheckpoint=true\"]",
    "feature-gates = [\"Nonsense=true\"]",
    "feature-gates = [\"AllBeta=false\"]",
    "listen-client-http-urls = [\"https://etcd.example.org:2382\"]",
    "log-outputs = [\"default\", \"stdout\"]",
    "log-outputs = [\"stderr\", \"stdout\"]",
    "max-learners = 0",
    "max-snapshots = 0\nmax-wals = 0",
    "max-request-bytes = 1024",
    "tls-min-version = \"TLS1.2\"\ntls-max-version = \"TLS1.2\"",
    "tls-min-version = \"TLS1.3\"\ntls-max-version = \"TLS1.2\"",
    "v2-deprecation = \"not-yet\"",
    "v2-deprecation = \"write-only\"",
];

/// Zero-based indexes of the [`CASES`] with which etcd 3.7.2 started on 2026-12-22, according to
/// `etcd_starts`. It rejected the rest.
const STARTS_37: [usize; 14] = [3, 5, 8, 10, 12, 17, 25, 27, 30, 31, 32, 33, 34, 37];

/// Whether a recipe with these options is valid. `etcd` is the body of its `[etcd]` table.
fn recipe_accepts(etcd: &str, options: &str) -> bool {
    let text = format!(
        "[cluster]\nname = \"options\"\n[image]\nboard = \"vm\"\n[etcd]\n{etcd}\n\
         [etcd.options]\n{options}\n[network]\nsubnet = \"10.0.0.0/24\"\n[[node]]\nname = \"a\"\n\
         address = \"10.0.0.10\"\n"
    );
    imgbuild_recipe::load(&text, "options.toml").is_ok()
}

fn flags(options: &str) -> Vec<String> {
    let text = |value: &toml::Value| match value {
        toml::Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let table: toml::Table = toml::from_str(options).unwrap();
    let flag = |(name, value): (&String, &toml::Value)| match value {
        toml::Value::Array(all) => {
            format!(
                "--{name}={}",
                all.iter().map(text).collect::<Vec<_>>().join(",")
            )
        }
        value => format!("--{name}={}", text(value)),
    };
    table.iter().map(flag).collect()
}

/// Returns whether etcd starts serving clients with these flags, and its last log line.
fn etcd_starts(etcd: &Path, flags: &[String]) -> (bool, String) {
    let dir = scratch();
    let [client, peer] = [(); 2].map(|()| format!("http://127.0.0.1:{}", free_port()));
    let mut child = Command::new(etcd)
        .args([
            "--unsafe-no-fsync",
            "--heartbeat-interval=10",
            "--election-timeout=100",
        ])
        .arg(format!("--data-dir={}", dir.path().join("data").display()))
        .arg(format!("--listen-client-urls={client}"))
        .arg(format!("--advertise-client-urls={client}"))
        .arg(format!("--listen-peer-urls={peer}"))
        .arg(format!("--initial-advertise-peer-urls={peer}"))
        .arg(format!("--initial-cluster=default={peer}"))
        .args(flags)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let (sender, output) = mpsc::channel();
    let log = BufReader::new(child.stderr.take().unwrap()).lines();
    std::thread::spawn(move || {
        log.map_while(Result::ok)
            .try_for_each(|line| sender.send(line))
    });
    let mut last = String::new();
    let ended = loop {
        match output.recv_timeout(START_TIMEOUT) {
            Ok(line) => last = line,
            Err(why) => break Some(why),
        }
        if last.contains("serving client traffic") {
            break None;
        }
    };
    child.kill().unwrap();
    child.wait().unwrap();
    let hangs = ended == Some(mpsc::RecvTimeoutError::Timeout);
    assert!(!hangs, "{flags:?}: neither served nor ended: {last}");
    (ended.is_none(), last)
}

/// Compares recipe validation with the behaviour of an etcd binary.
fn compare(source: &str, etcd: &Path) {
    let mut refused = 0;
    let mut different = Vec::new();
    for options in CASES {
        let (starts, output) = etcd_starts(etcd, &flags(options));
        if recipe_accepts(&format!("source = \"{source}\""), options) != starts {
            different.push(format!(
                "{options}\n  etcd starts: {starts}; it said: {output}"
            ));
        }
        refused += usize::from(!starts);
    }
    assert!(different.is_empty(), "{}", different.join("\n"));
    assert!((10..30).contains(&refused), "{refused} refused");
}

#[test]
fn validation_matches_the_compiled_etcd() {
    compare("build", &etcd_binaries().join("etcd"));
}

#[test]
fn validation_matches_debians_older_etcd() {
    let dir = scratch();
    let out = build("debian-3node", &dir.path().join("out"));
    let to = dir.path().join("etcd");
    unsquash(&extract_layer(&out, "10-etcd", dir.path()), &to);
    compare("debian", &to.join("usr/bin/etcd"));
}

#[test]
fn validation_matches_etcd_37() {
    for (at, options) in CASES.iter().enumerate() {
        let takes = recipe_accepts("version = \"3.7.2\"", options);
        assert_eq!(takes, STARTS_37.contains(&at), "{options}");
    }
}
