//! The recipe's sshd settings apply to people, and `deploy` still gets in, also while it changes
//! them. The node runs Debian's sshd in namespaces.

use crate::support::fixtures::inputs::{new_ssh_key, without_etcd};
use crate::support::nodes::containers::eventually;
use crate::support::nodes::namespaces::Machines;
use crate::support::{build, must, run, scratch};

const ADDRESS: &str = "10.40.0.11";

/// Most of these lines alone would lock root out.
const HARDENED: &str = "Port 2222
PerSourcePenalties no
PermitRootLogin no
AllowUsers anna
AllowGroups anna
DenyUsers root *-*
DenyGroups root
AuthenticationMethods publickey,publickey
ForceCommand echo forced
ChannelTimeout session=1h
ChrootDirectory /nowhere
MaxSessions 0
RefuseConnection yes
RevokedKeys /dev/null
Match User anna
    AuthenticationMethods publickey
    ChrootDirectory none
    MaxSessions 1
    RefuseConnection no
";

const REPLACED: &str = "ListenAddress 10.40.0.11:2200
PerSourcePenalties no
Match User root
    PubkeyAuthentication no
";

#[test]
fn settings_apply_to_people_and_deploy_follows_them() {
    let dir = scratch();
    let recipe = without_etcd(dir.path());
    let key = new_ssh_key(dir.path(), "key");
    let key = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    let keys = format!("ssh_keys = [\"{}\"]", key.trim());
    let plain = fs_err::read_to_string(&recipe).unwrap();
    let plain = plain.replace("deploy = true", &format!("deploy = true\n{keys}"));
    let plain = format!("{plain}[[user]]\nname = \"anna\"\n{keys}\n");
    fs_err::write(&recipe, &plain).unwrap();
    let out = build(
        recipe.to_str().unwrap(),
        &dir.path().join("images/backup-4node"),
    );
    let machines = Machines::start_nodes(&recipe, &out, &[("ns1", ADDRESS)]);

    let login = |user: &str, port: &str| {
        let mut ssh = machines.command("ssh");
        ssh.args([
            "-F",
            "none",
            "-o",
            "BatchMode=yes",
            "-o",
            "IdentitiesOnly=yes",
            "-p",
            port,
        ]);
        let known = out.join("admin/ssh_known_hosts");
        ssh.arg(format!("-oUserKnownHostsFile={}", known.display()));
        ssh.arg("-oHostKeyAlias=ns1")
            .arg("-i")
            .arg(dir.path().join("key"));
        let output = run(ssh.arg(format!("{user}@{ADDRESS}")).arg("id -un"));
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    let deploy = |files: &str| {
        fs_err::write(&recipe, format!("{plain}{files}")).unwrap();
        must(&mut machines.imgbuild("deploy --yes"));
        must(&mut machines.imgbuild("status"));
    };
    assert_eq!([login("root", "22"), login("anna", "22")], ["root", "anna"]);

    fs_err::write(dir.path().join("hardened.conf"), HARDENED).unwrap();
    deploy("[[file]]\npath = \"/etc/ssh/sshd_config.d/own.conf\"\nsource = \"hardened.conf\"\n");
    assert_eq!(
        [login("root", "2222"), login("anna", "2222")],
        ["", "forced"]
    );
    assert_eq!(
        [login("imgbuild-deploy", "2222"), login("anna", "22")],
        ["", ""]
    );

    deploy(&format!(
        "[[file]]\npath = \"/etc/ssh/sshd_config\"\nreplace = true\ncontent = {REPLACED:?}\n"
    ));
    assert_eq!([login("root", "2200"), login("anna", "2200")], ["", "anna"]);
    // While its link is down, a node lacks the address. sshd must start anyway, or the first boot falls back.
    let unplugged = "/usr/lib/systemd/systemd-sysctl /etc/sysctl.d/20-sshd.conf
        timeout 2 /usr/sbin/sshd -D -e -o PidFile=none -o ListenAddress=10.40.0.99:22 2>&1 || :";
    eventually("sshd", || {
        let log = must(&mut machines.shell("ns1", "root", unplugged));
        assert!(!log.contains("Bind to port 22 "), "{log}");
        log.contains("listening on 10.40.0.99")
            .then_some(())
            .ok_or(log)
    });

    deploy("");
    assert_eq!(login("root", "22"), "root");
}
