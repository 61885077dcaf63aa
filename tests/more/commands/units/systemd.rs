use super::cases::{self, assert_messages, assert_none};
use super::image::{with_base, write};
use crate::support::scratch;
use imgbuild_systemd::ignored_lines;
use std::collections::BTreeSet;

const RULES: &str = include_str!("../../../../builder/systemd/src/ignored.txt");
const SETTINGS: &str = include_str!("../../../../builder/systemd/src/settings.txt");

/// Tried for every setting, in addition to the words of its own rule.
const VALUES: &str = "yes|Off|0|7|-1|300|70000|0x10|5min|2G|1G 5M|2GB|50%|infinity|auto|none|all|any|default|\
    /a/b|-/a|/a /b|a/b|b.service|10.0.0.1|10.0.0.1/24|10.0.0.1:53|fd00::1|[::1]:53|0-3|A=1|a:b|SIGHUP|\
    02:00:00:00:00:01";
/// No setting in the table accepts this.
const NONSENSE: &str = "?/../?";

const READ_ALL: &str = r#"
    chroot root sh -c 'systemd-analyze verify --man=no /mnt/unit/*' 2>&1 || true
    cp -r network root/run/systemd
    SYSTEMD_LOG_TARGET=console chroot root /usr/lib/systemd/systemd-networkd >log 2>&1 &
    ip link set lo up
    until grep -q '^lo: Link UP' log; do kill -0 $!; sleep 0.2; done
    cat log
"#;

/// Returns the first section of a file type that has `key`.
fn section_of(file: &str, key: &str) -> &'static str {
    let found = SETTINGS.split("\n[").find_map(|block| {
        let (sections, keys) = block.strip_prefix(file)?.split_once(']')?;
        let mut keys = keys.split_whitespace();
        let section = sections.trim().split(',').next().filter(|it| *it != "DHCP");
        section.filter(|_| keys.any(|it| it.split(':').next() == Some(key)))
    });
    found.unwrap_or_else(|| panic!("{key} is not a setting"))
}

/// Returns the type, name and text of one file for each setting in the table.
fn files_with_values() -> Vec<(&'static str, String, String)> {
    let mut files = Vec::new();
    for block in RULES.split("\n[").skip(1) {
        let (file, rules) = block.split_once("]\n").unwrap();
        for (keys, words) in rules.lines().filter_map(|line| line.split_once(':')) {
            for key in keys.split(' ') {
                let (section, key) = key
                    .split_once('.')
                    .unwrap_or_else(|| (section_of(file, key), key));
                let own = words
                    .split_whitespace()
                    .filter(|it| !it.contains(['*', '<', '.']));
                let values = VALUES.split('|').chain(own).chain([NONSENSE]);
                let lines: Vec<String> = values.map(|value| format!("{key}={value}\n")).collect();
                let extension = match (file, section) {
                    ("network", _) => "network".to_owned(),
                    (_, "Unit") => "service".to_owned(),
                    _ => section.to_lowercase(),
                };
                let name = format!("{section}{key}.{extension}");
                files.push((file, name, format!("[{section}]\n{}", lines.concat())));
            }
        }
    }
    files
}

#[test]
fn systemd_ignores_every_value_that_gets_a_warning() {
    let (dir, mut files) = (scratch(), files_with_values());
    let letters = ('!'..='~').filter(|letter| *letter != '\\');
    let lines: Vec<String> = letters
        .map(|letter| format!("Description=a%{letter}\n"))
        .collect();
    files.push((
        "unit",
        "percent.service".to_owned(),
        format!("[Unit]\n{}", lines.concat()),
    ));
    for (file, name, text) in &files {
        write(&dir.path().join(file).join(name), text);
    }
    let log = with_base(dir.path(), READ_ALL);
    let complaints: BTreeSet<&str> = (log.lines())
        .filter_map(|line| line.split_once(": ")?.0.rsplit('/').next())
        .collect();
    let mut wrong = Vec::new();
    for (file, name, text) in &files {
        let warned: Vec<usize> = ignored_lines(file, text).iter().map(|it| it.line).collect();
        for (line, number) in text.lines().zip(1..) {
            let is_ignored = complaints.contains(format!("{name}:{number}").as_str());
            // The table is lenient about some values, but must not be about these.
            let must_warn = line.ends_with(NONSENSE) || name == "percent.service" && is_ignored;
            if warned.contains(&number) && !is_ignored || must_warn && !warned.contains(&number) {
                wrong.push(format!("{name}: {line}: ignored by systemd: {is_ignored}"));
            }
        }
    }
    assert_none(&wrong);
}

#[test]
fn systemd_analyze_agrees_on_whole_units() {
    let (dir, cases) = (scratch(), cases::parse(include_str!("units.txt"), ""));
    let mut script = String::new();
    for (at, case) in cases.iter().enumerate() {
        case.write_to(&dir.path().join(at.to_string()));
        let unit = format!("/mnt/{at}/{}", case.files[0].0);
        script +=
            &format!("chroot root systemd-analyze verify --man=no {unit} >{at}/log 2>&1 || true\n");
    }
    with_base(dir.path(), &script);
    let wrong = cases.iter().enumerate().filter_map(|(at, case)| {
        let log = fs_err::read_to_string(dir.path().join(format!("{at}/log"))).unwrap();
        // The image's own units have dangling links.
        let complains = log.lines().any(|line| !line.starts_with("systemd-pcrlock"));
        (complains != case.message.is_some()).then(|| format!("{}\n    systemd: {log}", case.line))
    });
    assert_none(&wrong.collect::<Vec<_>>());
    assert_messages(&cases);
}

#[test]
fn reports_units_that_would_fail_on_the_node() {
    assert_messages(&cases::parse(include_str!("units-node.txt"), ""));
}
