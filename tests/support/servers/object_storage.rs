//! The object storages of three large providers, as programs imitate them for those who test against them.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::shared_cache::Team;
use crate::support::servers::cache_storage::{KEY, Service, free_port, open_storage, wait_for};
use crate::support::tools::pypi;
use crate::support::{must, scratch};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A storage with one bucket.
pub struct Cloud {
    /// The address of a cache in it.
    pub cache: &'static str,
    /// The variables that lead there, and open it.
    pub variables: Vec<(&'static str, String)>,
    _service: Service,
    _dir: tempfile::TempDir,
}

impl Cloud {
    /// Amazon S3, by moto.
    pub fn amazon() -> Self {
        let dir = scratch();
        let port = free_port();
        let mut moto = pypi::script("moto[server]==5.1.11", "moto_server");
        moto.args(["-H", "127.0.0.1", "-p", &port.to_string()]);
        let service = start(&mut moto, port, dir.path());
        let endpoint = format!("http://127.0.0.1:{port}");
        let url = format!("{endpoint}/bucket");
        must(Command::new("curl").args(["-fsS", "-X", "PUT", &url]));
        Self {
            cache: "s3://bucket/cache",
            variables: vec![
                ("AWS_ENDPOINT", endpoint),
                ("AWS_ACCESS_KEY_ID", KEY[0].to_owned()),
                ("AWS_SECRET_ACCESS_KEY", KEY[1].to_owned()),
            ],
            _service: service,
            _dir: dir,
        }
    }

    /// Google Cloud Storage, by rclone: its XML API is that of S3 (Google's "Migrate from Amazon S3"). Its own
    /// emulators have no lists there, or no entity tags.
    pub fn google() -> Self {
        let dir = scratch();
        let (service, endpoint) = open_storage(dir.path());
        let account = serde_json::json!({
            "gcs_base_url": endpoint,
            "disable_oauth": true,
            "client_email": "builder@example.org",
            "private_key": "none",
            "private_key_id": "none",
        });
        Self {
            cache: "gs://bucket/cache",
            variables: vec![("GOOGLE_SERVICE_ACCOUNT_KEY", account.to_string())],
            _service: service,
            _dir: dir,
        }
    }

    /// Azure Blob Storage, by Azurite, which checks signatures.
    pub fn azure() -> Self {
        // The account that every Azurite has.
        const ACCOUNT: &str = "devstoreaccount1";
        const ACCOUNT_KEY: &str = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/\
                                   K1SZFPTOtr/KBHBeksoGMGw==";
        const CREATE: &str = "const { BlobServiceClient, StorageSharedKeyCredential } = \
             require('@azure/storage-blob'); const [url, account, key] = process.argv.slice(1); \
             new BlobServiceClient(url, new StorageSharedKeyCredential(account, key)) \
             .getContainerClient('bucket').create();";
        let modules = npm(&["azurite@3.35.0", "@azure/storage-blob@12.32.0"]);
        let port = free_port();
        let mut azurite = Command::new(modules.join(".bin/azurite-blob"));
        azurite.args(["--silent", "--disableTelemetry", "--skipApiVersionCheck"]);
        azurite.args(["--blobHost", "127.0.0.1", "--blobPort", &port.to_string()]);
        let endpoint = format!("http://127.0.0.1:{port}/{ACCOUNT}");
        let variables = vec![
            ("AZURE_STORAGE_ENDPOINT", endpoint.clone()),
            ("AZURE_STORAGE_ACCOUNT_NAME", ACCOUNT.to_owned()),
            ("AZURE_STORAGE_ACCOUNT_KEY", ACCOUNT_KEY.to_owned()),
        ];
        let dir = scratch();
        let service = start(&mut azurite, port, dir.path());
        let mut node = Command::new("node");
        node.args(["-e", CREATE, &endpoint, ACCOUNT, ACCOUNT_KEY]);
        must(node.env("NODE_PATH", &modules));
        Self {
            cache: "az://bucket/cache",
            variables,
            _service: service,
            _dir: dir,
        }
    }
}

/// One machine publishes, another finds etcd's programs only there, and a third looks after the cache.
#[track_caller]
pub fn shares(cloud: &Cloud) {
    let team = Team::new();
    let [publisher, other] = [scratch(), scratch()];
    let in_cloud = |command: &mut Command| {
        command.envs(cloud.variables.iter().map(|(name, value)| (name, value)));
        must(command)
    };
    let mut publish = team.publish(publisher.path(), cloud.cache);
    in_cloud(publish.arg("--cache-strict"));
    let mut build = team.build_without_inputs(other.path(), cloud.cache);
    in_cloud(build.arg("--cache-strict"));
    team.judge(other.path());

    let upkeep = |name: &str, more: &[&str]| {
        let mut command = team
            .small
            .imgbuild(&["cache", name, "--cache", cloud.cache]);
        in_cloud(command.args(more))
    };
    let key = team.keys[0].with_extension("pub");
    let verified = upkeep("verify", &["--cache-key", key.to_str().unwrap()]);
    assert_says(&verified, &["all intact"]);
    // Objects that are a few seconds old may belong to a result that somebody is about to publish.
    upkeep("gc", &["--older-than", "0"]);
    assert_says(&upkeep("du", &[]), &["0 results and 4 objects"]);
}

fn start(server: &mut Command, port: u16, dir: &Path) -> Service {
    let quiet = server.stdout(Stdio::null()).stderr(Stdio::null());
    let service = Service::new(quiet.current_dir(dir).spawn().unwrap());
    wait_for(port);
    service
}

/// The directory with the modules of packages, `NAME@VERSION`; installed once for all runs.
fn npm(packages: &[&str]) -> PathBuf {
    let to = Path::new(env!("CARGO_TARGET_TMPDIR")).join("npm");
    let modules = to.join("node_modules");
    if !modules.exists() {
        fs_err::create_dir_all(&to).unwrap();
        let mut npm = Command::new("npm");
        npm.args(["install", "--silent", "--no-audit", "--no-fund"]);
        must(npm.args(packages).current_dir(&to));
    }
    modules
}
