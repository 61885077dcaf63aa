//! A network namespace in which loopback HTTPS servers stand in for real hosts, so that default
//! URLs can be tested and nothing else is reachable.

use super::wire::{Request, write_response};
use crate::support::{must, tool};
use nix::sched::{CloneFlags, unshare};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::collections::BTreeMap;
use std::io::{self, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};

pub enum Response {
    Ok(Vec<u8>),
    Redirect(String),
    NotFound,
}

/// A request handler. It receives the path without the leading slash.
pub type Site = Box<dyn Fn(&str) -> Response + Send + Sync>;

/// Returns a site that serves static files.
pub fn files(files: BTreeMap<String, Vec<u8>>) -> Site {
    Box::new(move |path| {
        files
            .get(path)
            .cloned()
            .map_or(Response::NotFound, Response::Ok)
    })
}

struct Sites {
    by_name: BTreeMap<&'static str, Site>,
    requests: Mutex<Vec<String>>,
}

pub struct Internet {
    sites: Arc<Sites>,
    /// The CA certificate for all sites, for use as `SSL_CERT_FILE`.
    pub ca: PathBuf,
}

impl Internet {
    /// Runs `test` in a thread that can reach only these sites. Any servers and programs that it
    /// starts share the namespace.
    pub fn with(
        dir: &Path,
        sites: impl IntoIterator<Item = (&'static str, Site)>,
        test: impl FnOnce(&Self) + Send,
    ) {
        let sites = Arc::new(Sites {
            by_name: sites.into_iter().collect(),
            requests: Mutex::default(),
        });
        std::thread::scope(|scope| {
            scope.spawn(|| test(&Self::enter(dir, sites)));
        });
    }

    fn enter(dir: &Path, sites: Arc<Sites>) -> Self {
        let names: Vec<&str> = sites.by_name.keys().copied().collect();
        fs_err::create_dir_all(dir).unwrap();
        let hosts = dir.join("hosts");
        fs_err::write(&hosts, format!("127.0.0.1 localhost {}\n", names.join(" "))).unwrap();
        unshare(CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS).unwrap();
        tool("mount", &["--make-rprivate", "/"]);
        tool("mount", &["--bind", hosts.to_str().unwrap(), "/etc/hosts"]);
        tool("ip", &["link", "set", "lo", "up"]);

        let tls = Arc::new(tls_config(dir, &names));
        let listener = TcpListener::bind("127.0.0.1:443").unwrap();
        let served = Arc::clone(&sites);
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let (tls, sites) = (Arc::clone(&tls), Arc::clone(&served));
                // Ignore errors: the client reports a broken connection.
                std::thread::spawn(move || drop(respond(stream, tls, &sites)));
            }
        });
        Self {
            sites,
            ca: dir.join("ca.crt"),
        }
    }

    /// Returns the requests received since the last call, each as `HOST/PATH`.
    pub fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.sites.requests.lock().unwrap())
    }
}

/// Writes `ca.crt` and issues one certificate for all names.
fn tls_config(dir: &Path, names: &[&str]) -> ServerConfig {
    let issue = |name: &str, options: &str| {
        let line = format!(
            "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 2 -subj /CN={name} \
             -keyout {name}.key -out {name}.crt {options}"
        );
        let mut openssl = Command::new("openssl");
        must(openssl.current_dir(dir).args(line.split_whitespace()));
    };
    issue("ca", "");
    let options = format!(
        "-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:{}",
        names.join(",DNS:")
    );
    issue("sites", &options);
    let certificate = CertificateDer::from_pem_file(dir.join("sites.crt")).unwrap();
    let key = PrivateKeyDer::from_pem_file(dir.join("sites.key")).unwrap();
    ServerConfig::builder_with_provider(imgbuild_fetch::install_tls_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key)
        .unwrap()
}

fn respond(stream: TcpStream, tls: Arc<ServerConfig>, sites: &Sites) -> io::Result<()> {
    let mut stream = StreamOwned::new(ServerConnection::new(tls).unwrap(), stream);
    let path = Request::read(&mut BufReader::new(&mut stream))?.target;
    let Some(host) = stream.conn.server_name() else {
        return Ok(());
    };
    sites.requests.lock().unwrap().push(format!("{host}{path}"));
    let (status, headers, body) = match sites.by_name[host](&path[1..]) {
        Response::Ok(body) => (200, Vec::new(), body),
        Response::Redirect(to) => (302, vec![("Location".to_owned(), to)], Vec::new()),
        Response::NotFound => (404, Vec::new(), Vec::new()),
    };
    write_response(&mut stream, status, &headers, &body)?;
    stream.conn.send_close_notify();
    stream.flush()
}
