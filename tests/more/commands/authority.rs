//! Rotates a cluster's CA while clients stay connected. Uses a real etcd with the node's files from
//! each step, and real clients with the bundles issued in each step.

use super::etcd_tls::{Etcd, identity, lay_out_with, ports, recipe, start_at, today, words};
use crate::support::tools::kube_apiserver::ApiServer;
use crate::support::{run, scratch, tool};
use imgbuild_base::Epoch;
use imgbuild_cluster::{Issuance, KeyGenerations, RotationStage};
use std::path::Path;
use std::process::Command;

const SECRET: [u8; 32] = [7; 32];

/// Python script that queries the member's health, with the strict verification of newer Python
/// versions.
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

/// Connects with each client using the files in `admin`, and returns the errors.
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
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if !printed.contains(r#""health":"true""#) {
            wrong.push(format!("{name}: {printed}"));
        }
    }
    let flags = identity(&file("ca.crt"), admin, "client");
    let (taken, printed) = etcd.ctl(&words(&flags), &["put", "k", "v"]);
    if !taken {
        wrong.push(format!("etcdctl: {printed}"));
    }
    wrong
}

/// Copies a bundle, like one distributed to remote clients.
fn copy(from: &Path, to: &Path) {
    tool("rm", &["-rf", to.to_str().unwrap()]);
    tool("cp", &["-r", from.to_str().unwrap(), to.to_str().unwrap()]);
}

#[test]
fn clients_keep_working_during_ca_rotation() {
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

    // Reissue the certificates under the same CA. The API server loads them when it reconnects.
    issuance.keys = issuance.keys.with_new_leaves();
    lay_out_with(&recipe, SECRET, issuance, dir.path());
    api.copy(&admin);
    drop(etcd);
    etcd = start_at(&recipe, dir.path(), ports);
    api.stores("renewed");

    // The bundle from each step must keep working in all later steps.
    let mut bundles = vec![(RotationStage::Settled, old.clone())];
    loop {
        issuance.keys = issuance.keys.next_authority();
        let step = issuance.keys.rotation_stage();
        lay_out_with(&recipe, SECRET, issuance, dir.path());
        if matches!(step, RotationStage::Introduced | RotationStage::Withdrawn) {
            // etcd only loads its trusted CAs at startup.
            drop(etcd);
            etcd = start_at(&recipe, dir.path(), ports);
        }
        if step >= RotationStage::Switched && bundles[0].0 == RotationStage::Settled {
            let (_, old) = bundles.remove(0);
            assert_eq!(refused(&etcd, &old).len(), 3, "the new CA is not in use");
        }
        let own = dir.path().join(format!("{step:?}"));
        copy(&admin, &own);
        etcd.wait_until_healthy(&words(&identity(&own.join("ca.crt"), &own, "client")));
        // The bundle built after the first step is not distributed yet.
        if step != RotationStage::Introduced {
            bundles.push((step, own));
        }
        for (of, bundle) in &bundles {
            let wrong = refused(&etcd, bundle);
            assert!(wrong.is_empty(), "files of {of:?} in {step:?}: {wrong:#?}");
        }
        if step == RotationStage::Offered {
            api.copy(&admin);
            api.restart();
        }
        api.stores(&format!("{step:?}").to_lowercase());
        if step == RotationStage::Switched {
            // Existing connections stay open, so restart the member to force new ones.
            drop(etcd);
            etcd = start_at(&recipe, dir.path(), ports);
            api.stores("reconnected");
        }
        if step == RotationStage::Settled {
            break;
        }
    }
}
