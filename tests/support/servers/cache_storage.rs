//! Servers that can host a build cache.

use crate::support::deadline::Deadline;
use crate::support::servers::port::free_port;
use crate::support::tools::conda;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// A server process that runs until the test ends.
pub struct Service(Child);

impl Service {
    /// Wraps a process so that it is killed on drop.
    pub fn new(program: Child) -> Self {
        Self(program)
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts Debian's nginx, accepting uploads under `dir`.
pub fn nginx(dir: &Path) -> (Service, String) {
    nginx_with(dir, "")
}

/// Like [`nginx`], with additional settings for all locations.
pub fn nginx_with(dir: &Path, settings: &str) -> (Service, String) {
    let port = free_port();
    let data = dir.join("data");
    fs_err::create_dir(&data).unwrap();
    let text = format!(
        "daemon off; master_process off; pid {0}/pid; error_log {0}/errors; user root;\n\
         events {{}}\n\
         http {{\n  access_log off; client_max_body_size 0; client_body_temp_path {0}/parts;\n  \
         server {{\n    listen 127.0.0.1:{port}; root {0}/data;\n    \
         location / {{ dav_methods PUT DELETE MKCOL; create_full_put_path on; {settings} }}\n  }}\n}}\n",
        dir.display()
    );
    fs_err::write(dir.join("nginx.conf"), text).unwrap();
    let server = Command::new("nginx")
        .arg("-c")
        .arg(dir.join("nginx.conf"))
        .arg("-p")
        .arg(dir)
        .spawn();
    let service = Service(server.expect("nginx is installed"));
    wait_for(port);
    (service, format!("http://127.0.0.1:{port}/cache"))
}

/// Waits until `port` accepts connections.
pub fn wait_for(port: u16) {
    let deadline = Deadline::after_secs(20);
    while std::net::TcpStream::connect(("127.0.0.1", port)).is_err() {
        assert!(!deadline.has_passed(), "the server does not respond");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// The conda package for rclone. Debian's version cannot serve object storage.
pub const RCLONE: &str = "rclone=1.73.3";

/// The bucket's access key ID and secret key.
pub const KEY: [&str; 2] = [
    "AKIAIOSFODNN7EXAMPLE",
    "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
];

/// Starts rclone's S3 server with a bucket under `dir`, accepting only requests signed with its
/// key. Returns the server and its endpoint.
pub fn object_storage(dir: &Path) -> (Service, String) {
    serve_bucket(dir, &["--auth-key", &KEY.join(",")])
}

/// Like `object_storage`, but without authentication.
pub fn open_storage(dir: &Path) -> (Service, String) {
    serve_bucket(dir, &[])
}

fn serve_bucket(dir: &Path, options: &[&str]) -> (Service, String) {
    fs_err::create_dir(dir.join("bucket")).unwrap();
    let port = free_port();
    let mut rclone = Command::new(conda::program(RCLONE, "rclone"));
    rclone.args(["serve", "s3", "--config", "/dev/null"]);
    rclone.args(options);
    rclone.args(["--addr", &format!("127.0.0.1:{port}")]);
    let quiet = rclone.arg(dir).stdout(Stdio::null()).stderr(Stdio::null());
    let service = Service(quiet.spawn().unwrap());
    wait_for(port);
    (service, format!("http://127.0.0.1:{port}"))
}
