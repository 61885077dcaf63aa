//! The image's sshd judges every setting that imgbuild overrides for the deploy key.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, replace_in, without_etcd};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::{build, imgbuild, must, must_fail, scratch};
use std::net::TcpStream;
use std::path::{Path, PathBuf};

/// The owner's line, and the one that `sshd -T` must print for the deploy key instead.
const SETTINGS: [(&str, &str); 25] = [
    ("AllowGroups anna bob", "allowgroups root"),
    ("AllowUsers anna bob", "allowusers imgbuild-deploy"),
    (
        "AuthenticationMethods password",
        "authenticationmethods publickey",
    ),
    (
        "AuthorizedKeysCommand /usr/bin/false",
        "authorizedkeyscommand none",
    ),
    (
        "AuthorizedKeysFile /nowhere",
        "authorizedkeysfile /etc/ssh/deploy_authorized_keys",
    ),
    ("Banner /etc/os-release", "banner none"),
    ("ChannelTimeout session=1", "channeltimeout global=0"),
    ("ChrootDirectory /nowhere", "chrootdirectory none"),
    ("ClientAliveCountMax 1", "clientalivecountmax 3"),
    ("ClientAliveInterval 1", "clientaliveinterval 15"),
    ("DenyGroups root", "denygroups nogroup"),
    ("DenyUsers root *-*", "denyusers nobody"),
    ("ForceCommand false", "forcecommand /usr/lib/imgbuild/agent"),
    ("MaxAuthTries 0", "maxauthtries 6"),
    ("MaxSessions 0", "maxsessions 10"),
    ("PAMServiceName closed", "pamservicename imgbuild-deploy"),
    ("PermitRootLogin no", "permitrootlogin forced-commands-only"),
    (
        "PubkeyAcceptedAlgorithms rsa-sha2-512",
        "pubkeyacceptedalgorithms ssh-ed25519",
    ),
    ("PubkeyAuthentication no", "pubkeyauthentication yes"),
    (
        "PubkeyAuthOptions verify-required",
        "pubkeyauthoptions none",
    ),
    ("RefuseConnection yes", "refuseconnection no"),
    ("RevokedKeys /etc/ssh/revoked", "revokedkeys /dev/null"),
    ("SetEnv TMPDIR=/nowhere", "setenv LANG=C"),
    (
        "TrustedUserCAKeys /etc/ssh/revoked",
        "trustedusercakeys none",
    ),
    ("UnusedConnectionTimeout 1", "unusedconnectiontimeout none"),
];

/// Lets people in again, unless their key is revoked.
const FOR_PEOPLE: &str = "
AuthorizedKeysCommandUser nobody
PasswordAuthentication yes
PerSourcePenalties no
UsePAM yes
Match User anna,bob
    AuthenticationMethods publickey
    AuthorizedKeysFile /etc/ssh/people
    ChannelTimeout session=1h
    ChrootDirectory none
    ClientAliveInterval 15
    ForceCommand id -un
    MaxAuthTries 6
    MaxSessions 1
    PAMServiceName open
    PubkeyAcceptedAlgorithms ssh-ed25519
    PubkeyAuthentication yes
    RefuseConnection no
    UnusedConnectionTimeout none
";

fn write_recipe(dir: &Path) -> PathBuf {
    let [anna, bob] = ["anna", "bob"]
        .map(|name| fs_err::read_to_string(format!("{}.pub", new_ssh_key(dir, name))).unwrap());
    let lines = SETTINGS.map(|(line, _)| line).join("\n");
    let files = [
        ("ssh/sshd_config.d/own.conf", lines + FOR_PEOPLE),
        ("ssh/people", format!("{anna}{bob}")),
        ("ssh/revoked", bob),
        (
            "pam.d/open",
            ["auth", "account", "session"]
                .map(|kind| format!("{kind} required pam_permit.so\n"))
                .concat(),
        ),
        ("pam.d/closed", "account required pam_deny.so\n".to_owned()),
    ];
    let recipe = without_etcd(dir);
    let mut text = fs_err::read_to_string(&recipe).unwrap();
    for (path, content) in files {
        text += &format!("[[file]]\npath = '/etc/{path}'\ncontent = {content:?}\n");
    }
    for name in ["anna", "bob"] {
        text += &format!(
            "[[user]]\nname = '{name}'\nssh_keys = [{:?}]\n",
            anna.trim()
        );
    }
    fs_err::write(&recipe, text).unwrap();
    recipe
}

#[test]
fn deploy_key_logs_in_under_every_setting_and_revoked_keys_do_not() {
    let dir = scratch();
    let recipe = write_recipe(dir.path());
    let mut without_pam = imgbuild();
    without_pam
        .arg("build")
        .arg(&recipe)
        .arg("--out")
        .arg(dir.path().join("out"));
    assert_says(
        &must_fail(&mut without_pam, 3),
        &["UsePAM", "libpam-runtime"],
    );
    replace_in(
        &recipe,
        "[image]\n",
        "[image]\npackages = ['libpam-runtime']\nzstd_level = 1\n",
    );
    must(imgbuild().arg("lock").arg(&recipe));
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &["ns1"]);
    let login = |name: &str| {
        let mut ssh = nodes.command("ssh");
        ssh.args([
            "-Fnone",
            "-oBatchMode=yes",
            "-oIdentitiesOnly=yes",
            "-oHostKeyAlias=ns1",
        ]);
        let known = nodes.admin().join("ssh_known_hosts");
        ssh.arg(format!("-oUserKnownHostsFile={}", known.display()));
        ssh.arg("-i").arg(dir.path().join(name));
        output(ssh.arg(format!("{name}@10.40.0.11")))
    };
    eventually("sshd", || {
        nodes
            .visit(|| TcpStream::connect("10.40.0.11:22"))
            .map_err(|error| error.to_string())
    });
    assert_eq!(login("anna").unwrap(), "anna\n");
    assert!(login("bob").unwrap_err().contains("Permission denied"));
    eventually("the reason", || {
        output(&mut nodes.shell("ns1", "journalctl -u ssh | grep 'revoked by file'"))
    });

    must(&mut nodes.imgbuild("logs ns1"));
    let effective = must(&mut nodes.shell("ns1", "sshd -T -C user=imgbuild-deploy"));
    for (line, expected) in SETTINGS {
        let keyword = expected.split_inclusive(' ').next().unwrap();
        let found = effective.lines().filter(|line| line.starts_with(keyword));
        assert_eq!(Vec::from_iter(found), [expected], "after `{line}`");
    }
    let text = fs_err::read_to_string(&recipe).unwrap();
    let file = "[[file]]\npath = '/etc/app.conf'\ncontent = '1'\nrestart = []\n";
    fs_err::write(&recipe, text + file).unwrap();
    must(&mut nodes.imgbuild("deploy --yes --node ns1"));
    must(&mut nodes.shell("ns1", "test -e /etc/app.conf"));
}
