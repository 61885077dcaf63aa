//! Tests that run the Debian commands from scripts against small trees.

use crate::{Call, Follow, Interpreter, Registry, Script, ScriptOutcome, World, debian, utilities};
use bytes::Bytes;
use imgbuild_base::{Arch, Epoch, FileCapabilities, Meta, Tree, TreePath};

const ACCOUNTS: [(&str, &str); 4] = [
    ("etc/passwd", "root:x:0:0:root:/root:/bin/bash\n"),
    ("etc/group", "root:x:0:\nnogroup:x:65534:\nadm:x:4:\n"),
    ("etc/shadow", "root:*:20000:0:99999:7:::\n"),
    ("etc/gshadow", "root:*::\nnogroup:*::\nadm:*::\n"),
];

/// Creates a world containing the given files and programs.
fn world(files: &[(&str, &str)], programs: &[&str]) -> World {
    let mut tree = Tree::new();
    for (path, text) in ACCOUNTS.iter().chain(files) {
        let path = TreePath::new(path).unwrap();
        tree.put_file(path, Meta::root(0o644, Epoch::ZERO), (*text).to_owned());
    }
    for name in programs {
        let path = TreePath::new(&format!("usr/bin/{name}")).unwrap();
        tree.put_file(path, Meta::root(0o755, Epoch::ZERO), "\x7fELF");
    }
    World::new(tree, Epoch::from_u32(86_400 * 20_000), Arch::Amd64)
}

/// Runs a script as the `demo` package and returns its exit status and output.
fn run(world: &mut World, source: &str) -> (u8, String) {
    let mut registry = Registry::default();
    utilities::register(&mut registry);
    debian::register(&mut registry);
    let variable = ("DPKG_MAINTSCRIPT_PACKAGE".to_owned(), "demo".to_owned());
    let call = Call {
        script: Script {
            package: Some("demo".to_owned()),
            name: "postinst".to_owned(),
        },
        source: source.as_bytes(),
        arguments: &[],
        environment: &[variable],
        input: Bytes::new(),
    };
    let ScriptOutcome { status, output, .. } =
        Interpreter::new(registry).run(world, &call).unwrap();
    (status.0, String::from_utf8(output).unwrap())
}

fn text(world: &mut World, path: &str) -> String {
    String::from_utf8(world.files.read(path).unwrap().to_vec()).unwrap()
}

fn link(world: &mut World, path: &str) -> Option<String> {
    super::access::link_target(&mut world.files, path)
}

#[test]
fn creates_and_looks_up_accounts() {
    let mut world = world(
        &[],
        &["adduser", "addgroup", "useradd", "usermod", "gpasswd"],
    );
    let script = "set -e\n\
        adduser --system --group --home /var/lib/demo --gecos 'A demo' demo\n\
        adduser --system --no-create-home plain\n\
        adduser demo adm\n\
        useradd --system --no-create-home --shell /bin/false other\n\
        getent passwd demo\nid -u plain\nid -Gn demo\n\
        getent group nobody || echo none\n";
    let (status, output) = run(&mut world, script);
    assert_eq!(status, 0);
    assert_eq!(
        output,
        "demo:x:100:100:A demo:/var/lib/demo:/usr/sbin/nologin\n101\ndemo adm\nnone\n"
    );
    assert_eq!(
        text(&mut world, "/etc/passwd"),
        "root:x:0:0:root:/root:/bin/bash\n\
         demo:x:100:100:A demo:/var/lib/demo:/usr/sbin/nologin\n\
         plain:x:101:65534::/nonexistent:/usr/sbin/nologin\n\
         other:x:999:999::/home/other:/bin/false\n"
    );
    assert!(text(&mut world, "/etc/shadow").contains("demo:!:20000::::::\n"));
    let home = world
        .files
        .stat("/var/lib/demo", crate::Follow::Yes)
        .unwrap();
    assert_eq!(
        (home.meta.uid, home.meta.gid, home.meta.mode),
        (100, 100, 0o755)
    );
}

#[test]
fn command_is_unavailable_without_its_package() {
    let mut world = world(&[], &[]);
    let (status, output) = run(
        &mut world,
        "command -v adduser || echo missing\nadduser x\n",
    );
    assert_eq!((status, output.as_str()), (127, "missing\n"));
}

#[test]
fn diverts_files_and_overrides_owners() {
    let mut world = world(&[("usr/sbin/halt", "real")], &[]);
    let script = "set -e\n\
        dpkg-divert --add --rename --divert /usr/sbin/halt.real /usr/sbin/halt\n\
        dpkg-divert --add --rename --divert /usr/sbin/halt.real /usr/sbin/halt\n\
        dpkg-divert --truename /usr/sbin/halt\ndpkg-divert --list '*halt*'\n\
        dpkg-statoverride --list /usr/sbin/halt.real || \
          dpkg-statoverride --update --add root adm 2750 /usr/sbin/halt.real\n\
        dpkg-statoverride --list /usr/sbin/halt.real\n";
    let (status, output) = run(&mut world, script);
    assert_eq!(status, 0);
    assert_eq!(
        output,
        "/usr/sbin/halt.real\n\
         diversion of /usr/sbin/halt to /usr/sbin/halt.real by demo\n\
         root adm 2750 /usr/sbin/halt.real\n"
    );
    let moved = world
        .files
        .stat("/usr/sbin/halt.real", crate::Follow::Yes)
        .unwrap();
    assert_eq!((moved.meta.gid, moved.meta.mode), (4, 0o2750));
    let (_, output) = run(&mut world, "dpkg-divert --rename --remove /usr/sbin/halt\n");
    assert_eq!(output, "");
    assert_eq!(text(&mut world, "/usr/sbin/halt"), "real");
    assert_eq!(text(&mut world, "/var/lib/dpkg/diversions"), "");
}

#[test]
fn alternatives_link_to_the_highest_priority() {
    let mut world = world(&[("usr/share/man/nano.1", "")], &["nano", "vim"]);
    let script = "set -e\n\
        update-alternatives --install /usr/bin/editor editor /usr/bin/nano 40 \
          --slave /usr/share/man/editor.1 editor.1 /usr/share/man/nano.1\n";
    assert_eq!(run(&mut world, script).0, 0);
    assert_eq!(
        link(&mut world, "/usr/bin/editor").unwrap(),
        "/etc/alternatives/editor"
    );
    assert_eq!(
        link(&mut world, "/etc/alternatives/editor").unwrap(),
        "/usr/bin/nano"
    );
    assert!(link(&mut world, "/usr/share/man/editor.1").is_some());
    let script = "update-alternatives --install /usr/bin/editor editor /usr/bin/vim 50\n\
        update-alternatives --install /usr/bin/editor editor /usr/bin/none 90; echo $?\n\
        update-alternatives --list editor\n";
    assert_eq!(
        run(&mut world, script).1,
        "2\n/usr/bin/nano\n/usr/bin/vim\n"
    );
    assert_eq!(
        link(&mut world, "/etc/alternatives/editor").unwrap(),
        "/usr/bin/vim"
    );
    assert_eq!(
        link(&mut world, "/usr/share/man/editor.1"),
        None,
        "vim has no such page"
    );
    run(
        &mut world,
        "update-alternatives --set editor /usr/bin/nano\n",
    );
    assert_eq!(
        link(&mut world, "/etc/alternatives/editor").unwrap(),
        "/usr/bin/nano"
    );
    run(&mut world, "update-alternatives --remove-all editor\n");
    assert_eq!(link(&mut world, "/usr/bin/editor"), None);
}

#[test]
fn enables_units_unless_disabled_by_preset_or_masked() {
    let unit = "[Install]\nWantedBy=multi-user.target\nAlias=other.service\n";
    let files = [
        ("usr/lib/systemd/system/demo.service", unit),
        ("usr/lib/systemd/system/off.service", unit),
        (
            "usr/lib/systemd/system-preset/90-demo.preset",
            "disable off.service\n",
        ),
        (
            "etc/init.d/demo",
            "### BEGIN INIT INFO\n# Default-Start: 2 3\n# Default-Stop: 0\n### END INIT INFO\n",
        ),
    ];
    let mut world = world(&files, &["systemctl"]);
    let script = "set -e\n\
        deb-systemd-helper debian-installed demo.service || echo new\n\
        deb-systemd-helper unmask demo.service\n\
        if deb-systemd-helper --quiet was-enabled demo.service; then\n\
        deb-systemd-helper enable demo.service off.service; fi\n\
        deb-systemd-helper debian-installed demo.service && echo known\n\
        update-rc.d demo defaults\ninvoke-rc.d demo start\ndeb-systemd-invoke start demo.service\n";
    assert_eq!(run(&mut world, script), (0, "new\nknown\n".to_owned()));
    let wants = "/etc/systemd/system/multi-user.target.wants";
    let target = "/usr/lib/systemd/system/demo.service";
    assert_eq!(
        link(&mut world, &format!("{wants}/demo.service")).unwrap(),
        target
    );
    assert_eq!(
        link(&mut world, "/etc/systemd/system/other.service").unwrap(),
        target
    );
    assert_eq!(link(&mut world, &format!("{wants}/off.service")), None);
    assert_eq!(
        link(&mut world, "/etc/rc2.d/S01demo").unwrap(),
        "../init.d/demo"
    );
    assert_eq!(
        link(&mut world, "/etc/rc0.d/K01demo").unwrap(),
        "../init.d/demo"
    );
    run(
        &mut world,
        "systemctl mask off.service\nsystemctl disable demo.service\n",
    );
    assert_eq!(
        link(&mut world, "/etc/systemd/system/off.service").unwrap(),
        "/dev/null"
    );
    assert_eq!(link(&mut world, &format!("{wants}/demo.service")), None);
}

#[test]
fn ucf_installs_new_files_and_keeps_existing_ones() {
    let files = [("usr/share/demo/demo.conf", "new"), ("etc/old.conf", "own")];
    let mut world = world(&files, &["ucf", "ucfr"]);
    let script = "set -e\n\
        ucf --three-way --debconf-ok /usr/share/demo/demo.conf /etc/demo.conf\n\
        ucf /usr/share/demo/demo.conf /etc/old.conf\nucfr demo /etc/demo.conf\n";
    assert_eq!(run(&mut world, script).0, 0);
    assert_eq!(text(&mut world, "/etc/demo.conf"), "new");
    assert_eq!(
        text(&mut world, "/etc/old.conf"),
        "own",
        "the administrator's"
    );
    assert_eq!(
        text(&mut world, "/var/lib/ucf/registry"),
        "demo \t /etc/demo.conf\n"
    );
}

#[test]
fn debconf_returns_answers_without_prompting() {
    let mut world = world(&[], &["debconf-set-selections"]);
    let templates = "Template: demo/port\nType: string\nDefault: 80\n";
    world.state.debconf.load_templates(templates).unwrap();
    let script = "set -e\n. /usr/share/debconf/confmodule\n\
        db_input high demo/port || true\ndb_go || true\n\
        db_get demo/port\necho \"$RET\"\n\
        echo 'demo demo/port string 8080' | debconf-set-selections\n\
        db_get demo/port\necho \"$RET\"\ndb_get demo/none || echo $?\ndb_stop\n";
    assert_eq!(run(&mut world, script), (0, "80\n8080\n10\n".to_owned()));
}

#[test]
fn sysusers_and_tmpfiles_create_users_and_directories() {
    let files = [
        (
            "usr/lib/sysusers.d/demo.conf",
            "u demo - \"Demo\" /var/lib/demo\nm demo adm\n",
        ),
        (
            "usr/lib/tmpfiles.d/demo.conf",
            "d /var/lib/demo 0750 demo adm -\nL /etc/demo - - - - ../usr/demo\nf^ /etc/motd - - - - credential\n",
        ),
    ];
    let mut world = world(&files, &["systemd-sysusers", "systemd-tmpfiles"]);
    let script = "systemd-sysusers demo.conf && systemd-tmpfiles --create demo.conf\n";
    assert_eq!(run(&mut world, script).0, 0);
    assert!(text(&mut world, "/etc/group").contains("adm:x:4:demo\n"));
    let dir = world
        .files
        .stat("/var/lib/demo", crate::Follow::Yes)
        .unwrap()
        .meta;
    assert_eq!((dir.mode, dir.uid, dir.gid), (0o750, 999, 4));
    assert_eq!(link(&mut world, "/etc/demo").unwrap(), "../usr/demo");
    assert!(!world.files.exists("/etc/motd"));
}

/// Uses the real dpkg as the oracle.
#[test]
fn version_comparison_matches_dpkg() {
    let mut world = world(&[], &[]);
    for (left, right) in [
        ("1.0", "1.0-1"),
        ("1:0", "9"),
        ("1~rc1", "1"),
        ("2", "2"),
        ("", "1"),
    ] {
        for relation in [
            "lt", "le", "eq", "ne", "ge", "gt", "lt-nl", "le-nl", "ge-nl", "gt-nl",
        ] {
            let real = std::process::Command::new("dpkg")
                .args(["--compare-versions", left, relation, right])
                .status()
                .unwrap();
            let script = format!("dpkg --compare-versions '{left}' {relation} '{right}'");
            let own = run(&mut world, &script).0;
            assert_eq!(real.code(), Some(own.into()), "{script}");
        }
    }
}

/// The expected values come from the real setcap.
#[test]
fn setcap_sets_file_capabilities() {
    let (admin, raw, kill) = (1 << 12, 1 << 13, 1 << 5);
    let set = |permitted, inheritable| {
        Some(FileCapabilities {
            permitted,
            inheritable,
            effective: true,
        })
    };
    for (script, status, expected) in [
        ("setcap cap_net_raw+ep ping", 0, set(raw, 0)),
        (
            "setcap 'cap_net_raw,cap_net_admin=eip cap_kill=ei' ping",
            0,
            set(admin | raw, admin | raw | kill),
        ),
        ("setcap CAP_NET_RAW=eip-i ping", 0, set(raw, 0)),
        ("setcap =ep ping", 0, set((1 << 41) - 1, 0)),
        ("setcap cap_nothing+ep ping", 1, None),
        ("setcap 'cap_kill=ep cap_net_raw=p' ping", 1, None),
        ("setcap cap_net_raw+ep /etc", 1, None),
        ("setcap cap_net_raw+ep ping && setcap -r ping", 0, None),
        ("setcap cap_net_raw+ep ping && chown root ping", 0, None),
        ("setcap cap_net_raw+ep ping && echo >>ping", 0, None),
    ] {
        let mut world = world(&[], &["setcap", "ping"]);
        let (found, _) = run(&mut world, &format!("cd /usr/bin && {script}"));
        assert_eq!(found, status, "{script}");
        let ping = world.files.stat("/usr/bin/ping", Follow::No).unwrap();
        assert_eq!(ping.meta.capabilities, expected, "{script}");
    }
}

#[test]
fn commands_run_with_the_credentials_of_another_user() {
    let mut world = world(&[("srv/root-only", "")], &["adduser", "sudo"]);
    let script = "set -e\n\
        adduser --system --group --no-create-home --home /srv/app app\n\
        mkdir /srv/app\nchmod 600 /srv/root-only\n\
        su -s /bin/sh app -c 'test -O /srv/app && test -G /srv/app' || chown app:app /srv/app\n\
        runuser -u app -- test -r /srv/root-only || echo unreadable\n\
        sudo -u app sh -c 'whoami; id -un; touch $HOME/a; test -O $HOME/a -a -w $HOME'\n\
        setpriv --reuid app --regid adm --clear-groups -- mkdir /srv/app/b\n\
        touch /srv/app/c\n\
        stat -c %U:%G /srv/app /srv/app/a /srv/app/b /srv/app/c\n";
    let expected = "unreadable\napp\napp\napp:app\napp:app\napp:adm\nroot:root\n";
    assert_eq!(run(&mut world, script), (0, expected.to_owned()));
}

#[test]
fn setgid_directory_passes_on_its_group() {
    let mut world = world(&[], &[]);
    let script = "install -d -m 2750 -g adm /log\nmkdir /log/a\n: >/log/b\ncp /etc/group /log/c\n\
        stat -c '%G %a' /log/a /log/b /log/c\n";
    assert_eq!(run(&mut world, script).1, "adm 2755\nadm 644\nadm 644\n");
}

#[test]
fn changing_the_owner_clears_the_setuid_bit() {
    let mut world = world(&[], &["tool"]);
    super::access::set_mode(&mut world.files, "/usr/bin/tool", 0o6755);
    super::access::set_owner(&mut world.files, "/usr/bin/tool", None, Some(4));
    let entry = world.files.stat("/usr/bin/tool", Follow::No).unwrap();
    assert_eq!((entry.meta.mode, entry.meta.gid), (0o755, 4));
}
