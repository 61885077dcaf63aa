//! A cluster's CA is replaced under clients that go on: a real etcd with the node's files of each step, and
//! real clients with the files that were handed out in each.

use super::etcd_tls::{Etcd, identity, lay_out_with, ports, recipe, start_at, today, words};
use crate::support::tools::kube_apiserver::ApiServer;
use crate::support::{run, scratch, tool};
use imgbuild_base::Epoch;
use imgbuild_cluster::{Exchange, Issuance, KeyGenerations};
use std::path::Path;
use std::process::Command;

const SECRET: [u8; 32] = [7; 32];

/// Asks for the member's health as Python's programs do, and with all that newer versions of it check.
const PYTHON: &str = "
import http.client, ssl, sys
ca, cert, key, port = sys.argv[1:]
context = ssl.create_default_context(cafile=ca)
context.verify_flags |= ssl.VERIFY_X509_STRICT
context.load_cert_chain(cert, key)
member = http.client.HTTPSConnection('127.0.0.1', int(port), context=context, timeout=20)
member.request('GET', '/health')
print(member.getresponse().read().decode())
";

/// What is wrong for clients with the files in `admin`; nothing if all of them are served.
fn refused(etcd: &Etcd, admin: &Path) -> Vec<String> {
    let file = |name: &str| admin.join(name);
    let port = etcd.client.to_string();
    let mut curl = Command::new("curl");
    curl.args([
        "--silent",
        "--show-error",
        "--max-time",
        "20",
        "--noproxy",
        "*",
    ]);
    curl.arg("--cacert").arg(file("ca.crt"));
    curl.arg("--cert").arg(file("client.crt"));
    curl.arg("--key").arg(file("client.key"));
    curl.arg(format!("https://127.0.0.1:{port}/health"));
    let mut python = Command::new("python3");
    python.args(["-c", PYTHON]).arg(file("ca.crt"));
    python.arg(file("client.crt")).arg(file("client.key"));
    python.arg(&port);
    let mut wrong = Vec::new();
    for (name, command) in [("curl", &mut curl), ("Python", &mut python)] {
        let output = run(command);
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if !said.contains(r#""health":"true""#) {
            wrong.push(format!("{name}: {said}"));
        }
    }
    let flags = identity(&file("ca.crt"), admin, "client");
    let (taken, said) = etcd.ctl(&words(&flags), &["put", "k", "v"]);
    if !taken {
        wrong.push(format!("etcdctl: {said}"));
    }
    wrong
}

/// Copies a bundle, as clients elsewhere have it.
fn copy(from: &Path, to: &Path) {
    tool("rm", &["-rf", to.to_str().unwrap()]);
    tool("cp", &["-r", from.to_str().unwrap(), to.to_str().unwrap()]);
}

#[test]
fn clients_go_on_while_the_ca_is_replaced() {
    let dir = scratch();
    let recipe = recipe("", "");
    let admin = dir.path().join("admin");
    let mut issuance = Issuance {
        from: Epoch::from_u32(today()),
        keys: KeyGenerations::default(),
    };
    let ports = ports();
    lay_out_with(&recipe, SECRET, issuance, dir.path());
    let mut etcd = start_at(&recipe, dir.path(), ports);
    etcd.wait_until_healthy(&words(&identity(&admin.join("ca.crt"), &admin, "client")));
    assert_eq!(refused(&etcd, &admin), [""; 0]);
    let old = dir.path().join("old");
    copy(&admin, &old);
    let endpoint = format!("https://127.0.0.1:{}", etcd.client);
    let mut api = ApiServer::start(Vec::new(), &endpoint, &admin);
    api.stores("before");

    // Other certificates of the same CA: the API server reads them when it connects again.
    issuance.keys = issuance.keys.with_new_leaves();
    lay_out_with(&recipe, SECRET, issuance, dir.path());
    api.copy(&admin);
    drop(etcd);
    etcd = start_at(&recipe, dir.path(), ports);
    api.stores("renewed");

    // Each time's files work from then on.
    let mut bundles = vec![(Exchange::Settled, old.clone())];
    loop {
        issuance.keys = issuance.keys.next_authority();
        let step = issuance.keys.exchange();
        lay_out_with(&recipe, SECRET, issuance, dir.path());
        if matches!(step, Exchange::Introduced | Exchange::Withdrawn) {
            // etcd reads whom it trusts when it starts.
            drop(etcd);
            etcd = start_at(&recipe, dir.path(), ports);
        }
        if step >= Exchange::Switched && bundles[0].0 == Exchange::Settled {
            let (_, old) = bundles.remove(0);
            assert_eq!(refused(&etcd, &old).len(), 3, "the new CA is not in use");
        }
        let own = dir.path().join(format!("{step:?}"));
        copy(&admin, &own);
        etcd.wait_until_healthy(&words(&identity(&own.join("ca.crt"), &own, "client")));
        // What a build writes after the first step is given to nobody yet.
        if step != Exchange::Introduced {
            bundles.push((step, own));
        }
        for (of, bundle) in &bundles {
            let wrong = refused(&etcd, bundle);
            assert!(wrong.is_empty(), "files of {of:?} in {step:?}: {wrong:#?}");
        }
        if step == Exchange::Offered {
            api.copy(&admin);
            api.restart();
        }
        api.stores(&format!("{step:?}").to_lowercase());
        if step == Exchange::Switched {
            // Connections from before go on: it makes new ones when a member restarts.
            drop(etcd);
            etcd = start_at(&recipe, dir.path(), ports);
            api.stores("reconnected");
        }
        if step == Exchange::Settled {
            break;
        }
    }
}
