//! A Kubernetes API server that stores its data in a cluster, using the cluster's admin bundle.

use crate::support::deadline::Deadline;
use crate::support::servers::port::free_port;
use crate::support::tools::conda;
use crate::support::tools::kubernetes::ALL;
use crate::support::{run, scratch, tool};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// A running API server, killed on drop.
pub struct ApiServer {
    /// The command prefix needed to reach etcd.
    inside: Vec<String>,
    dir: tempfile::TempDir,
    etcd: String,
    port: u16,
    child: Child,
}

impl Drop for ApiServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl ApiServer {
    /// Starts an API server for the members at `etcd`, using the `admin` bundle.
    pub fn start(inside: Vec<String>, etcd: &str, admin: &Path) -> Self {
        let dir = scratch();
        let key = dir.path().join("accounts.key");
        tool(
            "openssl",
            &["genrsa", "-out", key.to_str().unwrap(), "2048"],
        );
        fs_err::write(dir.path().join("tokens"), "token,admin,1,system:masters\n").unwrap();
        copy(admin, dir.path());
        let port = free_port();
        Self {
            child: spawn(&inside, dir.path(), etcd, port),
            inside,
            etcd: etcd.to_owned(),
            dir,
            port,
        }
    }

    /// Installs the files of a newer bundle, as `admin/README.md` describes.
    pub fn copy(&self, admin: &Path) {
        copy(admin, self.dir.path());
    }

    /// Restarts the server, which only loads its trusted CAs at startup.
    pub fn restart(&mut self) {
        // The process may have already exited.
        let _ = self.child.kill();
        self.child.wait().unwrap();
        self.child = spawn(&self.inside, self.dir.path(), &self.etcd, self.port);
    }

    /// Sends an object in YAML or JSON to the collection at `path`, and returns the answer.
    pub fn post(&self, path: &str, object: &str) -> String {
        let mut curl = command(&self.inside, "curl".as_ref());
        curl.args([
            "--silent",
            "--insecure",
            "--max-time",
            "30",
            "--noproxy",
            "*",
        ]);
        curl.args(["--header", "Authorization: Bearer token"]);
        curl.args(["--header", "Content-Type: application/yaml"]);
        let url = format!("https://127.0.0.1:{}/{path}", self.port);
        String::from_utf8(run(curl.args(["--data-binary", object, &url])).stdout).unwrap()
    }

    /// Stores an object, retrying until the server reaches etcd. If the server exits because a
    /// member is too slow, it is restarted, as kubelet would do.
    #[track_caller]
    pub fn stores(&mut self, name: &str) {
        let object = format!(
            r#"{{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {{"name": "{name}"}}}}"#
        );
        let deadline = Deadline::after_secs(1200);
        loop {
            let printed = self.post("api/v1/namespaces/default/configmaps", &object);
            if printed.contains("\"uid\"") || printed.contains("AlreadyExists") {
                return;
            }
            let log =
                || fs_err::read_to_string(self.dir.path().join("kube-apiserver.log")).unwrap();
            assert!(!deadline.has_passed(), "{name}: {printed}\n{}", log());
            if self.child.try_wait().unwrap().is_some() {
                self.restart();
            }
            std::thread::sleep(Duration::from_millis(500));
        }
    }
}

fn copy(admin: &Path, dir: &Path) {
    let files = admin.join("kubeadm/pki");
    tool(
        "cp",
        &["-r", files.to_str().unwrap(), dir.to_str().unwrap()],
    );
}

fn command(inside: &[String], program: &Path) -> Command {
    let Some((first, rest)) = inside.split_first() else {
        return Command::new(program);
    };
    let mut command = Command::new(first);
    command.args(rest).arg(program);
    command
}

fn spawn(inside: &[String], dir: &Path, etcd: &str, port: u16) -> Child {
    let log = fs_err::File::create(dir.join("kube-apiserver.log")).unwrap();
    command(inside, &conda::program(ALL, "kube-apiserver"))
        .current_dir(dir)
        .arg(format!("--etcd-servers={etcd}"))
        .arg(format!("--secure-port={port}"))
        .args([
            "--etcd-cafile=pki/etcd/ca.crt",
            "--etcd-certfile=pki/apiserver-etcd-client.crt",
            "--etcd-keyfile=pki/apiserver-etcd-client.key",
            "--bind-address=127.0.0.1",
            "--advertise-address=10.0.0.1",
            "--endpoint-reconciler-type=none",
            "--cert-dir=serving",
            "--token-auth-file=tokens",
            "--service-cluster-ip-range=10.42.0.0/24",
            "--service-account-issuer=https://kubernetes",
            "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
        ])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(log.into_file())
        .spawn()
        .unwrap()
}
