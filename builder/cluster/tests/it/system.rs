//! Tests for a recipe's files, units, kernel settings and console in a node's layer.
use crate::common::*;
use imgbuild_base::{Kind, Tree};
use imgbuild_cluster::{ComposeNodeError, LowerLayers};
use imgbuild_recipe::{Recipe, load};
use std::assert_matches;
use std::fmt::Write as _;

/// crypt(5) hash of `password` with an obviously fake salt.
const HASH: &str = "$6$saltsalt$qFmFH.bQmmtXzyBY0s9v7Oicd2z4XSIecDzlB5KiA2/jctKu9YterLp8wwnSq.qc.eoxqOmSuNp2xS0ktL3nh/";

fn recipe(rest: &str) -> Recipe {
    let text = format!(
        "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n[network]\nsubnet = \"10.0.0.0/24\"\n\
         {rest}\n[[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n"
    );
    load(&text, "test.toml").unwrap_or_else(|errors| panic!("{errors:?}"))
}

fn layer(rest: &str) -> Tree {
    layers(&recipe(rest)).remove(0).1
}

/// Returns the error from building a recipe's layer.
fn refused(rest: &str) -> ComposeNodeError {
    let recipe = recipe(rest);
    with(&recipe, |composer| {
        composer
            .build_node_layer(&recipe.nodes[0], &below())
            .unwrap_err()
    })
}

/// Lists the entries that `rest` adds or changes in a node's layer: mode, owner, path, and link
/// target or text.
fn added(rest: &str) -> String {
    let (before, after) = (layer(""), layer(rest));
    let mut out = String::new();
    for (path, entry) in after.iter() {
        if before.get(path).is_some_and(|old| old.kind == entry.kind) {
            continue;
        }
        let (mode, uid, gid) = (entry.meta.mode, entry.meta.uid, entry.meta.gid);
        write!(out, "{mode:04o} {uid}:{gid} /{path}").unwrap();
        match &entry.kind {
            Kind::Directory => out.push_str("/\n"),
            Kind::Symlink(target) => writeln!(out, " -> {target}").unwrap(),
            Kind::CharDevice { .. } => out.push_str(" (device)\n"),
            Kind::File(body) => {
                let text = String::from_utf8(body.bytes().to_vec()).unwrap();
                out.push('\n');
                for line in text.lines() {
                    writeln!(out, "    {line}").unwrap();
                }
            }
        }
    }
    out
}

#[test]
fn adds_recipe_files() {
    insta::assert_snapshot!(added(
        r##"
[[file]]
path = "/etc/motd"
source = "motd"
[[file]]
path = "/etc/fstab"
content = "# mine\n"
replace = true
[[file]]
path = "/root/.config/tool"
content = "a=b\n"
mode = "0640"
user = "etcd"
group = "shadow"
[[file]]
path = "/usr/share/doc/home/README"
content = "x\n"
mode = "0444"
"##
    ));
}

#[test]
fn private_key_is_closed_to_others_unless_the_recipe_has_a_mode() {
    let key = "-----BEGIN EC PRIVATE KEY-----\\nAAAA\\n-----END EC PRIVATE KEY-----\\n";
    for (path, more, mode) in [
        ("etc/tls.key", "", 0o600),
        ("etc/tls.key", "user = 'etcd'", 0o600),
        ("etc/tls.key", "group = 'shadow'", 0o640),
        ("etc/tls.key", "mode = '0644'", 0o644),
        ("usr/share/zoneinfo/Europe/Berlin", "replace = true", 0o600),
    ] {
        let layer = layer(&format!(
            "[[file]]\npath = '/{path}'\ncontent = \"# Ours.\\n{key}\"\n{more}"
        ));
        assert_eq!(layer.at(path).unwrap().meta.mode, mode, "{more}");
    }
}

#[test]
fn adds_recipe_units() {
    insta::assert_snapshot!(added(
        r#"
[[unit]]
name = "backup.service"
content = """
[Unit]
Description=Copies the database
[Service]
Type=oneshot
ExecStart=/usr/bin/true
"""
[[unit]]
name = "backup.timer"
source = "units/backup.timer"
enable = true
[[unit]]
name = "own@.service"
content = "[Service]\nExecStart=/usr/bin/echo %i\n[Install]\nWantedBy=multi-user.target\nAlias=other@%i.service\n"
[[unit]]
name = "own@two.service"
enable = true
[[unit]]
name = "etcd.service"
drop_in = "memory"
content = "[Service]\nMemoryHigh=100M\n"
[[unit]]
name = "own@two.service"
drop_in = "nice"
content = "[Service]\nNice=1\n"
[[unit]]
name = "sshd.service"
enable = true
[[unit]]
name = "static.service"
wanted_by = ["timers.target", "multi-user.target"]
[[unit]]
name = "one@.service"
mask = true
"#
    ));
}

#[test]
fn replacing_a_packaged_unit_requires_replace() {
    let own =
        "[[unit]]\nname = \"ssh.service\"\ncontent = \"[Service]\\nExecStart=/bin/false\\n\"\n";
    assert_matches!(refused(own), ComposeNodeError::UnitExists(name) if name.as_str() == "ssh.service");
    let tree = layer(&format!("{own}replace = true\n"));
    let unit = text(&tree, "etc/systemd/system/ssh.service");
    assert_eq!(unit, "[Service]\nExecStart=/bin/false\n");
}

#[test]
fn adds_kernel_settings() {
    insta::assert_snapshot!(added(
        "[kernel]\nargs = [\"quiet\"]\nmodules = [\"dm-crypt\", \"tun\"]\nblacklist = [\"floppy\"]\n\
         [kernel.sysctl]\nvm.swappiness = 10\n\"net/ipv4/conf/eth0.100/forwarding\" = \"1\"\n"
    ));
}

#[test]
fn configures_console_login() {
    let shown = added(&format!(
        "[access]\nconsole = \"login\"\nroot_password_hash = \"{HASH}\"\n"
    ));
    insta::assert_snapshot!(shown);
    // The hash matches openssl's for the same password.
    let dir = tempfile::tempdir().unwrap();
    let made = ok(
        dir.path(),
        "openssl",
        &["passwd", "-6", "-salt", "saltsalt", "password"],
    );
    assert_eq!(made.trim(), HASH);
}

#[test]
fn rejects_conflicts_with_the_lower_layers() {
    let file = |path: &str| format!("[[file]]\npath = \"{path}\"\ncontent = \"x\"\n");
    let unit = |name: &str, rest: &str| format!("[[unit]]\nname = \"{name}\"\n{rest}\n");
    let mut all = String::new();
    for text in [
        file("/etc/fstab").replace("\"x\"", "\"tmpfs /srv/x tmpfs\""),
        file("/usr/share/doc"),
        file("/etc/passwd.d/x") + &file("/etc/fstab/x"),
        file("/etc/etcd/etcd.conf.yml"),
        file("/usr/local/bin/etcdctl") + "replace = true\n",
        file("/etc/x") + "user = \"backup\"\n",
        file("/etc/x") + "group = \"backup\"\n",
        "[[file]]\npath = \"/etc/x\"\nsource = \"nowhere\"\n".to_owned(),
        "[pki]\ndir = \"/usr/share\"\n[pki.files]\nca = \"doc\"\n".to_owned(),
        "[etcd]\nconfig_path = \"/etc/fstab\"\n".to_owned(),
        "[etcd]\nconfig_path = \"/etc/fstab/etcd.yml\"\n".to_owned(),
        unit("nowhere.service", "enable = true"),
        unit("nowhere.service", "mask = true"),
        unit(
            "nowhere.service",
            "drop_in = \"x\"\ncontent = \"[Unit]\\n\"",
        ),
        unit("static.service", "enable = true"),
        unit("masked.service", "enable = true"),
        unit("masked.service", "wanted_by = [\"multi-user.target\"]"),
        unit(
            "etcd.service",
            "drop_in = \"x\"\ncontent = \"[Service]\\nExecStart=/bin/sh -c etcd\\n\"",
        ),
        unit("x.service", "content = \"[Service]\\nUser=root\\n\""),
        unit("broken.service", "source = \"units/broken.service\""),
        unit("backup.timer", "source = \"units/backup.timer\"")
            + &unit(
                "x.service",
                "content = \"[Service]\\n[Install]\\nAlso=gone.service\\nWantedBy=a.target\\n\"\nenable = true",
            ),
    ] {
        writeln!(all, "{}", refused(&text)).unwrap();
    }
    insta::assert_snapshot!(all);
}

/// A human user and a service account.
const USERS: &str = "[[user]]\nname = \"anna\"\ngroups = [\"shadow\", \"app\"]\nssh_keys = [\"ssh-ed25519 \
                     AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA anna\"]\n\
                     [[user]]\nname = \"app\"\nhome = \"/var/lib/app\"\nuid = 1500\n";

#[test]
fn creates_user_accounts() {
    let own = format!("{USERS}password_hash = \"{HASH}\"\n");
    let recipe = recipe(&own);
    with(&recipe, |composer| {
        let node = &recipe.nodes[0];
        assert_eq!(
            composer.sysusers_lines(node, &below()).unwrap(),
            "u anna 1000 - /var/home/anna /bin/sh\nm anna shadow\nm anna app\n\
             u app 1500 - /var/lib/app /bin/sh\n"
        );
        let made = below_with(&[("anna", 1000), ("app", 1500)]);
        let tree = composer.build_node_layer(node, &made).unwrap();
        let shadow = text(&tree, "etc/shadow");
        // The ssh server rejects accounts with a password that starts with "!".
        assert!(shadow.contains("\nanna:*:20000:"), "{shadow}");
        assert!(shadow.contains(&format!("\napp:{HASH}:20000:")), "{shadow}");
        assert!(shadow.starts_with("root:*:"), "{shadow}");
        assert_eq!(
            text(&tree, "etc/tmpfiles.d/users.conf").lines().nth(1),
            Some("d /var/home/anna :0700 anna anna")
        );
        assert!(text(&tree, "etc/ssh/authorized_keys.d/anna").ends_with(" anna\n"));
        assert!(tree.at("etc/ssh/authorized_keys.d/app").is_none());
        assert!(tree.at("etc/ssh/sshd_config").is_some());
    });
}

#[test]
fn rejects_users_that_conflict_with_the_lower_layers() {
    let refused = |keys: &str, below: &LowerLayers| {
        let recipe = recipe(&format!("[[user]]\nname = \"anna\"\n{keys}\n"));
        with(&recipe, |composer| {
            let made = composer.sysusers_lines(&recipe.nodes[0], below);
            made.unwrap_err().to_string()
        })
    };
    let all = [
        refused("", &below_with(&[("anna", 100)])),
        refused("", &below_with(&[("nginx", 1000)])),
        refused("groups = [\"wheel\"]", &below()),
        refused("shell = \"/bin/zsh\"", &below()),
    ];
    assert_eq!(
        all,
        [
            "there is already a user or group anna in the base system or a package: choose another \
             name for the [[user]]",
            "UID 1000 of the [[user]] anna is already used by nginx: set a different `uid`",
            "no such group wheel: the base system and its packages have etcd, root, shadow",
            "the [[user]] anna cannot log in: there is no shell /bin/zsh; add its package to \
             `image.packages`",
        ]
    );
}

#[test]
fn time_zone_must_exist_in_tzdata() {
    let mut recipe = recipe("");
    let mut made = |zone: &str| {
        recipe.nodes[0].system.base.timezone = Some(zone.parse().unwrap());
        let made = with(&recipe, |composer| {
            composer
                .build_node_layer(&recipe.nodes[0], &below())
                .map(drop)
        });
        made.map_err(|error| error.to_string())
    };
    assert_eq!(made("Europe/Berlin"), Ok(()));
    assert_eq!(
        made("Europe/Berlim").unwrap_err(),
        "`image.timezone`: Debian's tzdata has no time zone Europe/Berlim: did you mean \
         \"Europe/Berlin\"?"
    );
}

#[test]
fn systemd_accepts_the_units() {
    let tree = layer(
        r#"
[[unit]]
name = "backup.service"
content = "[Unit]\nDescription=x\n[Service]\nType=oneshot\nExecStart=/bin/true\n"
[[unit]]
name = "backup.timer"
source = "units/backup.timer"
enable = true
"#,
    );
    let dir = tempfile::tempdir().unwrap();
    unpack(&tree, dir.path());
    let units = dir.path().join("etc/systemd/system");
    let timer = units.join("backup.timer");
    let output = ok(
        &units,
        "systemd-analyze",
        &["verify", "--man=no", timer.to_str().unwrap()],
    );
    assert_eq!(output, "");
}
