//! Proxies are configured through the environment, so these tests fetch in a child process.

use crate::server::{Reply, Server};
use crate::{BODY, fetch, item};
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

/// Set for the child process.
const CHILD: &str = "FETCH_TEST_CHILD";

/// Runs `test` again with `all_proxy` as its only proxy, and returns its output.
fn run_with_proxy(test: &str, proxy: &str) -> String {
    let output = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "--nocapture", test])
        .env_clear()
        .envs([(CHILD, "yes"), ("all_proxy", proxy)])
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap()
}

/// In the child process, fetches from a host that only a proxy can find. Returns whether it did.
fn fetch_as_child() -> bool {
    let is_child = std::env::var_os(CHILD).is_some();
    if is_child {
        match fetch(item(vec!["http://mirror.invalid/fox".parse().unwrap()])) {
            Ok(_) => println!("it came"),
            Err(error) => println!("{error}"),
        }
    }
    is_child
}

/// Serves one SOCKS 5 connection (RFC 1928), and leads it to `server` whatever host it asks for.
fn serve_socks(listener: &TcpListener, server: &str) -> io::Result<()> {
    let (mut client, _) = listener.accept()?;
    let mut greeting = [0; 3];
    client.read_exact(&mut greeting)?;
    client.write_all(&[5, 0])?;
    // The last of these bytes is the length of the host's name, which the port follows.
    let mut request = [0; 5];
    client.read_exact(&mut request)?;
    client.read_exact(&mut vec![0; usize::from(request[4]) + 2])?;
    client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])?;
    let mut server = TcpStream::connect(server)?;
    let (mut from, mut to) = (client.try_clone()?, server.try_clone()?);
    std::thread::spawn(move || io::copy(&mut from, &mut to));
    io::copy(&mut server, &mut client).map(drop)
}

#[test]
fn fetches_through_a_socks_proxy() {
    if fetch_as_child() {
        return;
    }
    let server = Server::start([("/fox", vec![Reply::Whole(BODY)])]);
    let address = server
        .base()
        .to_string()
        .replace("http://", "")
        .replace('/', "");
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy = format!("socks5h://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || serve_socks(&listener, &address));
    let printed = run_with_proxy("proxies::fetches_through_a_socks_proxy", &proxy);
    assert!(printed.contains("it came"), "{printed}");
}

#[test]
fn names_a_dead_proxy_without_its_password() {
    if fetch_as_child() {
        return;
    }
    let test = "proxies::names_a_dead_proxy_without_its_password";
    for scheme in ["http", "socks5h"] {
        let printed = run_with_proxy(test, &format!("{scheme}://me:hunter2@127.0.0.1:1"));
        let named = format!("through the proxy {scheme}://127.0.0.1:1 ");
        assert!(
            printed.contains(&named) && !printed.contains("hunter2"),
            "{printed}"
        );
    }
}
