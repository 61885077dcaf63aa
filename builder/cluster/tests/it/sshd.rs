//! The recipe's sshd settings: the ports that follow from them, and those that are rejected. The
//! real sshd judges logins in `tests/more/commands/sshd.rs`.

use crate::common::*;
use crate::network::recipe;
use imgbuild_base::Tree;

const DROP_IN: &str = "/etc/ssh/sshd_config.d/own.conf";

fn compose(path: &str, content: &str) -> Result<(Vec<String>, Tree), String> {
    let own = format!(
        "[access]\ndeploy = true\n[firewall]\nenabled = true\n\
         [[file]]\npath = {path:?}\ncontent = {content:?}"
    );
    let addresses = "[node.network]\naddresses = [\"10.9.0.11/24\"]";
    let recipe = recipe("vm", "10.0.0.0/24", &own, addresses);
    with(&recipe, |composer| {
        let node = &recipe.nodes[0];
        let tree = composer
            .build_node_layer(node, &below())
            .map_err(|error| error.to_string())?;
        let addresses = composer.sshd_config(node).unwrap().unwrap().addresses();
        Ok((addresses.iter().map(ToString::to_string).collect(), tree))
    })
}

#[test]
fn deploy_and_the_firewall_follow_the_listeners() {
    for (content, expected) in [
        ("LogLevel VERBOSE", &["10.0.0.11:22"][..]),
        ("port=2222 # moved", &["10.0.0.11:2222"]),
        (
            "Port 2222\nPort 2200",
            &["10.0.0.11:2222", "10.0.0.11:2200"],
        ),
        ("ListenAddress 0.0.0.0\nPort 2222", &["10.0.0.11:2222"]),
        (
            "ListenAddress 127.0.0.1\nListenAddress n1:2200",
            &["10.0.0.11:2200"],
        ),
        ("ListenAddress [10.9.0.11]:2200", &["10.9.0.11:2200"]),
    ] {
        let (addresses, tree) = compose(DROP_IN, content).unwrap();
        assert_eq!(addresses, expected, "{content}");
        let rules = text(&tree, "etc/nftables.conf");
        for port in ["22", "2222", "2200"] {
            let is_used = expected.iter().any(|at| at.ends_with(&format!(":{port}")));
            let is_open = rules.contains(&format!("tcp dport {port} accept"));
            assert_eq!(is_open, is_used, "{content}: {port}");
        }
    }
}

#[test]
fn rejects_settings_that_would_lock_deploy_out() {
    for (content, way) in [
        ("ListenAddress 127.0.0.1", "add `ListenAddress 10.0.0.11`"),
        ("ListenAddress 10.0.0.12", "add `ListenAddress 10.0.0.11`"),
        ("AddressFamily inet6", "use `AddressFamily inet`"),
        ("Port 70000", "from 1 to 65535"),
        ("PermitRootLogin never", "use yes, no"),
        ("HostKeyAlgorithms rsa-sha2-512", "allow ssh-ed25519"),
        ("Ciphers aes256-cbc", "allow aes256-gcm"),
        (
            "KexAlgorithms diffie-hellman-group1-sha1",
            "allow curve25519",
        ),
        ("Ciphers aes256-ctr\nMACs hmac-md5", "allow hmac-sha2-256"),
        ("UsePAM yes", "libpam-runtime"),
        ("Match User anna\nPort 2222", "above the first Match"),
        (
            "AuthenticationMethods publickey,password",
            "set `PasswordAuthentication yes`",
        ),
        (
            "Match Address 10.0.0.0/8\nDenyUsers *",
            "add `User *,!imgbuild-deploy`",
        ),
        (
            "Match all\nDenyGroups root",
            "add `User *,!imgbuild-deploy`",
        ),
        ("Include sshd_config.d/*", "includes itself"),
    ] {
        let error = compose(DROP_IN, content).map(drop).unwrap_err();
        assert!(error.starts_with(DROP_IN) && error.contains(way), "{error}");
    }
    for content in [
        "AuthenticationMethods publickey,password\nPasswordAuthentication yes",
        "Match Address 10.0.0.0/8 User *,!imgbuild-deploy\nDenyUsers *",
        "HostKeyAlgorithms -ssh-rsa",
        "Ciphers aes256-ctr\nMACs hmac-sha2-512\nKexAlgorithms -ecdh-*",
        "MACs hmac-md5",
    ] {
        compose(DROP_IN, content).unwrap();
    }
}
