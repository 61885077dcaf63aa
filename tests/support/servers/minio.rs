//! MinIO at the gateway's address of nodes in containers, with the bucket `backups`.

use super::cache_storage::{KEY, Service};
use crate::support::must;
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::tools::conda;
use std::path::Path;
use std::process::{Command, Stdio};

const MINIO: &str = "minio-server=2025.01.20.14.49.07";

/// Creates `tls/public.crt` and its key in the recipe's directory.
pub fn create_certificate(dir: &Path) {
    fs_err::create_dir(dir.join("tls")).unwrap();
    let request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=10.40.0.1 -addext subjectAltName=IP:10.40.0.1 \
                   -keyout tls/private.key -out tls/public.crt";
    must(
        Command::new("openssl")
            .args(request.split(' '))
            .current_dir(dir),
    );
}

/// Serves the buckets in `dir` on the network of `nodes`.
pub fn serve_s3(nodes: &Containers, dir: &Path) -> Service {
    fs_err::create_dir_all(dir.join("backups")).unwrap();
    let mut minio = nodes.project_command(conda::program(MINIO, "minio"));
    minio.args("server --quiet --address 10.40.0.1:443 --certs-dir tls".split(' '));
    minio.arg(dir);
    minio.envs([
        ("MINIO_ROOT_USER", KEY[0]),
        ("MINIO_ROOT_PASSWORD", KEY[1]),
        ("MINIO_BROWSER", "off"),
        ("MINIO_UPDATE", "off"),
    ]);
    let service = Service::new(minio.stdout(Stdio::null()).spawn().unwrap());
    eventually("MinIO", || output(&mut download(nodes, "")));
    service
}

pub fn download(nodes: &Containers, key: &str) -> Command {
    let mut curl = nodes.project_command("curl");
    curl.args(
        "-fsS --noproxy * --cacert tls/public.crt --aws-sigv4 aws:amz:eu-central-1:s3".split(' '),
    );
    curl.args([
        "--user",
        &KEY.join(":"),
        &format!("https://10.40.0.1/backups/{key}"),
    ]);
    curl
}
