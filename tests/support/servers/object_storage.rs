//! Emulators for the object storage of three major cloud providers.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::shared_cache::Team;
use crate::support::servers::cache_storage::{KEY, Service, open_storage, wait_for};
use crate::support::servers::port::free_port;
use crate::support::tools::pypi;
use crate::support::{must, scratch};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// An object storage emulator with one bucket.
pub struct Cloud {
    /// The URL of a cache in the bucket.
    pub cache: &'static str,
    /// Environment variables with the endpoint and credentials.
    pub variables: Vec<(&'static str, String)>,
    _service: Service,
    _dir: tempfile::TempDir,
}

impl Cloud {
    /// Starts moto to emulate Amazon S3.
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

    /// Starts rclone to emulate Google Cloud Storage, whose XML API is S3-compatible (see Google's
    /// "Migrate from Amazon S3"). The dedicated emulators lack either listings or ETags in that
    /// API.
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

    /// Starts Azurite to emulate Azure Blob Storage. It verifies signatures.
    pub fn azure() -> Self {
        // Azurite's built-in account.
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

/// Tests a cloud cache: one machine publishes, a second can only get the etcd binaries from the
/// cache, and a third runs maintenance.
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
    // Objects only a few seconds old are kept, since they may belong to a result that is about to
    // be published.
    upkeep("gc", &["--older-than", "0"]);
    assert_says(&upkeep("du", &[]), &["0 results and 4 objects"]);
}

fn start(server: &mut Command, port: u16, dir: &Path) -> Service {
    let quiet = server.stdout(Stdio::null()).stderr(Stdio::null());
    let service = Service::new(quiet.current_dir(dir).spawn().unwrap());
    wait_for(port);
    service
}

/// Installs npm packages (`NAME@VERSION`) once for all runs, and returns the `node_modules`
/// directory.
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
