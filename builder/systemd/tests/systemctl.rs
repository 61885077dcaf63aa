//! Compares this crate with systemd's own tools: `systemctl --root` for links and
//! `systemd-analyze verify` for unit files.
#![allow(clippy::unwrap_used)]

use imgbuild_systemd::{
    CalendarSpec, EnableLink, UnitEntry, UnitFile, UnitName, check, enable, escaped, refusal,
};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

type Units = BTreeMap<String, UnitEntry>;

const VENDOR: &str = "usr/lib/systemd/system";

/// Builds units from names and contents. A content of `-> x` creates a link to `x`.
fn units(all: &[(&str, &str)]) -> Units {
    all.iter()
        .map(|(name, text)| {
            let path = if name.contains('/') {
                (*name).to_owned()
            } else {
                format!("{VENDOR}/{name}")
            };
            let entry = match text.strip_prefix("-> ") {
                Some(target) => UnitEntry::Link(target.to_owned()),
                None => UnitEntry::File((*text).to_owned()),
            };
            (path, entry)
        })
        .collect()
}

fn write(root: &Path, units: &Units) {
    for (path, entry) in units {
        let at = root.join(path);
        fs_err::create_dir_all(at.parent().unwrap()).unwrap();
        match entry {
            UnitEntry::File(text) => fs_err::write(at, text).unwrap(),
            UnitEntry::Link(target) => fs_err::os::unix::fs::symlink(target, at).unwrap(),
        }
    }
}

/// Collects every link under /etc/systemd/system.
fn links_below(root: &Path, dir: &Path, found: &mut Vec<EnableLink>) {
    let Ok(entries) = fs_err::read_dir(dir) else {
        return;
    };
    for entry in entries {
        let path = entry.unwrap().path();
        if path.is_symlink() {
            found.push(EnableLink {
                path: path
                    .strip_prefix(root)
                    .unwrap()
                    .to_str()
                    .unwrap()
                    .to_owned(),
                target: fs_err::read_link(&path)
                    .unwrap()
                    .to_str()
                    .unwrap()
                    .to_owned(),
            });
        } else if path.is_dir() {
            links_below(root, &path, found);
        }
    }
}

/// Returns the links that `systemctl enable` creates for these units, or `None` if it fails.
fn systemctl(units: &Units, unit: &str) -> Option<Vec<EnableLink>> {
    let root = tempfile::tempdir().unwrap();
    write(root.path(), units);
    let ran = Command::new("systemctl")
        .arg(format!("--root={}", root.path().display()))
        .args(["enable", unit])
        .output()
        .expect("systemctl of Debian's package systemd");
    let mut found = Vec::new();
    links_below(
        root.path(),
        &root.path().join("etc/systemd/system"),
        &mut found,
    );
    found.retain(|link| !units.contains_key(&link.path));
    found.sort();
    (ran.status.success() && !found.is_empty()).then_some(found)
}

/// Asserts that this crate and systemctl agree, and returns the number of links, or `None` if both
/// fail.
fn both(all: &[(&str, &str)], unit: &str) -> Option<usize> {
    let units = units(all);
    let expected = systemctl(&units, unit);
    let made = enable(&units, unit).ok().map(|mut made| {
        made.sort();
        made
    });
    assert_eq!(made, expected, "{unit} of {units:#?}");
    made.map(|made| made.len())
}

const SERVICE: &str = "[Service]\nExecStart=/bin/true\n";

#[test]
fn enable_creates_the_same_links_as_systemctl() {
    let install = |text: &str| format!("{SERVICE}[Install]\n{text}\n");
    let made = |text: &str| both(&[("a.service", &install(text))], "a.service");
    for (text, links) in [
        ("WantedBy=multi-user.target", Some(1)),
        ("WantedBy=x.target y.target\nRequiredBy=z.target", Some(3)),
        ("Alias=b.service c.service\nWantedBy=x.target", Some(3)),
        // An alias that equals the unit's own name.
        ("Alias=a.service\nWantedBy=x.target", Some(1)),
        ("WantedBy=x.target\nWantedBy=\nWantedBy=y.target", Some(1)),
        ("WantedBy=x.target \\\n# no.target\n  y.target", Some(2)),
        ("WantedBy=\"x.target\" 'y.target'", Some(2)),
        ("WantedBy=%N-%p.target %j.target", Some(2)),
        ("Alias=b.socket", None),
    ] {
        assert_eq!(made(text), links, "{text}");
    }
    // A unit without an `[Install]` section, then a missing unit.
    assert_eq!(both(&[("a.service", SERVICE)], "a.service"), None);
    assert_eq!(both(&[], "a.service"), None);
}

#[test]
fn templates_and_instances_match_systemctl() {
    let template = format!("{SERVICE}[Install]\nWantedBy=%i.target\nDefaultInstance=one\n");
    let all = [("b@.service", template.as_str())];
    assert_eq!(both(&all, "b@.service"), Some(1));
    assert_eq!(both(&all, "b@two.service"), Some(1));
    let bare = format!("{SERVICE}[Install]\nWantedBy=x.target\n");
    let all = [("b@.service", bare.as_str())];
    assert_eq!(both(&all, "b@two.service"), Some(1));
    assert_eq!(both(&all, "b@.service"), None);
}

#[test]
fn also_units_and_drop_ins_match_systemctl() {
    let first = format!("{SERVICE}[Install]\nWantedBy=x.target\nAlso=a.socket c.service\n");
    let socket = "[Socket]\nListenStream=1\n[Install]\nWantedBy=sockets.target\nAlso=a.service\n";
    let all = [
        ("a.service", first.as_str()),
        ("a.socket", socket),
        ("c.service", SERVICE),
    ];
    assert_eq!(both(&all, "a.service"), Some(2));
    let own = "etc/systemd/system/a.service.d/own.conf";
    let all = [
        ("a.service", SERVICE),
        (own, "[Install]\nWantedBy=y.target\n"),
    ];
    assert_eq!(both(&all, "a.service"), Some(1));
    // Enabling an alias enables its target.
    let ssh = format!("{SERVICE}[Install]\nWantedBy=x.target\n");
    let all = [
        ("ssh.service", ssh.as_str()),
        ("sshd.service", "-> ssh.service"),
    ];
    assert_eq!(both(&all, "sshd.service"), Some(1));
}

#[test]
fn masked_units_and_alias_cycles_are_rejected_like_systemctl() {
    let install = format!("{SERVICE}[Install]\nWantedBy=x.target\n");
    let all = [
        ("a.service", install.as_str()),
        ("etc/systemd/system/a.service", "-> /dev/null"),
    ];
    assert_eq!(both(&all, "a.service"), None);
    assert_eq!(both(&[("a.service", "")], "a.service"), None);
    let circle = [("a.service", "-> b.service"), ("b.service", "-> a.service")];
    assert_eq!(both(&circle, "a.service"), None);
    let why = enable(&units(&circle), "a.service")
        .unwrap_err()
        .to_string();
    assert_eq!(why, "the aliases of the unit a.service form a cycle");
}

/// Returns whether systemd loads a service without ignoring any line, along with its output.
fn analyze(text: &str) -> (bool, String) {
    analyze_unit("a.service", text)
}

fn analyze_unit(name: &str, text: &str) -> (bool, String) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(name);
    fs_err::write(&path, text).unwrap();
    let ran = Command::new("systemd-analyze")
        .args(["verify", "--man=no", "--recursive-errors=no"])
        .arg(&path)
        .output()
        .expect("systemd-analyze of Debian's package systemd");
    let output = String::from_utf8_lossy_owned(ran.stderr);
    let ignored = output.to_ascii_lowercase().contains("ignor");
    (!ignored && ran.status.success(), output)
}

#[test]
fn rejects_the_lines_that_systemd_ignores() {
    let name: UnitName = "a.service".parse().unwrap();
    let start = "ExecStart=/bin/true\n";
    for (text, good) in [
        (format!("[Unit]\nDescription=x\n[Service]\n{start}"), true),
        (
            format!("[Unit]\nDescription=x \\\n# between\n  y\n[Service]\n{start}"),
            true,
        ),
        (format!("[Service]\n{start}[X-Own]\na=b\n"), true),
        (format!("{start}[Service]\n{start}"), false),
        (format!("[Service]\n{start}User root\n"), false),
        (format!("[Service]\n{start}=root\n"), false),
        (
            format!("[Service]\n{start}[Timer]\nOnCalendar=daily\n"),
            false,
        ),
        // Windows line endings are accepted.
        (format!("[Service]\r\n{start}").replace('\n', "\r\n"), true),
    ] {
        assert_eq!(check(&name, &text, true).is_ok(), good, "{text}");
        let (quiet, output) = analyze(&text);
        assert_eq!(quiet, good, "{text}\n{output}");
    }
}

#[test]
fn service_load_errors_match_systemd() {
    let start = "ExecStart=/bin/true\n";
    for text in [
        start.to_owned(),
        format!("{start}{start}"),
        format!("{start}ExecStart=\n{start}"),
        format!("Type=notify\n{start}{start}"),
        format!("Type=oneshot\n{start}{start}"),
        format!("Type=oneshot\nRestart=always\n{start}"),
        format!("Type=oneshot\nRestart=on-failure\n{start}"),
        "Type=oneshot\nExecStop=/bin/true\n".to_owned(),
        "Type=oneshot\nExecStop=/bin/true\nRemainAfterExit=yes\n".to_owned(),
        "ExecStop=/bin/true\nRemainAfterExit=yes\n".to_owned(),
        "User=root\n".to_owned(),
        format!("Type=dbus\n{start}"),
        format!("Type=dbus\nBusName=org.example.A\n{start}"),
    ] {
        let text = format!("[Service]\n{text}");
        let (_, output) = analyze(&text);
        let found = refusal("a.service", &UnitFile::parse(&text));
        assert_eq!(
            found.is_some(),
            output.contains("Refusing"),
            "{text}\n{output}"
        );
    }
}

#[test]
fn setting_validation_matches_systemd() {
    for (setting, good) in [
        ("Restart=always", true),
        ("Restart=allways", false),
        ("Restart=always # for ever", false),
        ("Type=onshot", false),
        ("RestartSec=5 minutes", true),
        ("RestartSec=5 minuten", false),
        ("TimeoutStartSec=infinity", true),
        ("Enviroment=A=1", false),
        ("Environment=A=1 \"B=a b\"", true),
        ("Environment=A=1 b", false),
        ("EnvironmentFile=-/etc/a", true),
        ("EnvironmentFile=etc/a", false),
        ("WorkingDirectory=-/srv", true),
        ("WorkingDirectory=srv", false),
        ("After=network.target", false),
        ("MemoryMax=1.5G", true),
        ("MemoryMax=50%", true),
        ("MemoryMax=1Q", false),
        ("CPUQuota=150%", true),
        ("CPUQuota=half", false),
        ("LimitNOFILE=1024:65536", true),
        ("LimitNOFILE=infinty", false),
        ("KillSignal=SIGTERM", true),
        ("KillSignal=TERMM", false),
        ("KillMode=mixd", false),
        ("UMask=0077", true),
        ("UMask=rwx", false),
        ("Nice=-5", true),
        ("Nice=30", false),
        ("OOMScoreAdjust=-2000", false),
        ("ProtectSystem=strict", true),
        ("ProtectSystem=strong", false),
        ("PrivateTmp=ja", false),
        ("StandardOutput=append:/var/log/a.log", true),
        ("StandardOutput=/var/log/a.log", false),
        ("TasksMax=10%", true),
        ("X-Own=1", true),
        ("ExecStartPre=./a", false),
        ("ExecStartPre=/bin/true 'a", false),
    ] {
        let text = format!("[Service]\nExecStart=/bin/true\n{setting}\n");
        let name: UnitName = "a.service".parse().unwrap();
        let found = check(&name, &text, true);
        assert_eq!(found.is_ok(), good, "{setting}: {found:?}");
        let (_, output) = analyze(&text);
        let complaints = ["ignor", "bad unit", "Failed to parse", "Unknown"];
        let quiet = !complaints.iter().any(|word| output.contains(word));
        assert_eq!(quiet, good, "{setting}\n{output}");
    }
}

#[test]
fn other_unit_load_errors_match_systemd() {
    for (name, text) in [
        ("a.timer", "[Timer]\nOnCalendar=daily\nUnit=b.service\n"),
        ("a.timer", "[Timer]\nPersistent=true\nUnit=b.service\n"),
        ("a.path", "[Path]\nPathExists=/tmp\nUnit=b.service\n"),
        ("a.path", "[Path]\nMakeDirectory=yes\nUnit=b.service\n"),
        ("a.socket", "[Socket]\nAccept=yes\n"),
        (
            "srv-my\\x2ddisk.mount",
            "[Mount]\nWhat=/dev/x\nWhere=/srv/my-disk\n",
        ),
        (
            "srv-my-disk.mount",
            "[Mount]\nWhat=/dev/x\nWhere=/srv/my-disk\n",
        ),
    ] {
        let (_, output) = analyze_unit(name, text);
        let found = refusal(name, &UnitFile::parse(text));
        assert_eq!(
            found.is_some(),
            output.contains("Refusing"),
            "{name} {text}\n{output}"
        );
    }
}

#[test]
fn calendar_parsing_matches_systemd() {
    // Builds do not read the clock: for them, the future begins with 2026.
    let base_time = "--base-time=2025-12-31 23:59:59 UTC";
    for line in include_str!("../src/calendar.txt").lines() {
        let (_, text) = line.split_once(' ').unwrap();
        let ran = Command::new("systemd-analyze")
            .args(["calendar", base_time, "--", text])
            .output()
            .expect("systemd-analyze of Debian's package systemd");
        let expected = if ran.status.success() {
            Some(!String::from_utf8_lossy(&ran.stdout).contains("Next elapse: never"))
        } else {
            None
        };
        let found = CalendarSpec::parse(text).map(|calendar| calendar.matches_future_day());
        assert_eq!(found, expected, "{text:?}");
    }
}

#[test]
fn path_escaping_matches_systemd() {
    for path in ["/", "/srv/data", "/srv/my-disk", "/.a b", "/srv//x/"] {
        let ran = Command::new("systemd-escape")
            .args(["--path", path])
            .output()
            .expect("systemd-escape of Debian's package systemd");
        assert_eq!(
            format!("{}\n", escaped(path)).as_bytes(),
            ran.stdout,
            "{path}"
        );
    }
}

/// The table must cover every setting of the installed systemd. Older versions have fewer.
#[test]
fn table_covers_every_systemd_setting() {
    let systemd = ["/usr/lib/systemd/systemd", "/lib/systemd/systemd"]
        .into_iter()
        .find(|path| Path::new(path).exists());
    let ran = Command::new(systemd.expect("Debian's package systemd"))
        .arg("--dump-configuration-items")
        .output()
        .unwrap();
    let items = String::from_utf8(ran.stdout).unwrap();
    let mut section = "";
    let mut count = 0;
    for line in items.lines() {
        if let Some(name) = line.strip_circumfix('[', ']') {
            section = name;
        } else if let Some((key, _)) = line.split_once('=') {
            let kind = match section {
                "Unit" | "Install" | "Scope" => continue,
                own => own.to_lowercase(),
            };
            let name: UnitName = format!("a.{kind}").parse().unwrap();
            let text = format!("[{section}]\n{key}=\n");
            let found = check(&name, &text, false);
            assert_eq!(found, Ok(()), "{text}");
            count += 1;
        }
    }
    assert!(count > 500, "{count}\n{items}");
}
