//! Runs the test cases of `content` against the real programs: Debian's cron, logrotate, sudo and
//! sshd in a separate root file system, and the host's systemd tools.

use imgbuild_base::TreePath;
use imgbuild_recipe::content;
use std::path::Path;
use std::process::Command;

const CASES: &str = include_str!("../../src/content/rejected.txt");

/// Substrings of problems that break a file but that no program reports: its name, its permissions,
/// the user that runs a command, or a character that becomes part of the command.
const SILENT: [&str; 6] = [
    "named",
    "mode",
    "carriage return",
    "expected a user, found",
    "user and",
    "initramfs",
];

/// A script that runs inside the root file system and checks each file in `/cases`.
const CHECK_SCRIPT: &str = r#"
    mkdir -p /run/sshd
    ssh-keygen -q -t ed25519 -N '' -f /host.key
    cd /cases
    for case in *; do
        kind=${case#*.}
        case $kind in
            cron) crontab -n "$case" >said 2>&1 ;;
            sudo) visudo -c -f "$case" >said 2>&1 ;;
            sshd) /usr/sbin/sshd -t -f "$case" -h /host.key >said 2>&1 ;;
            logrotate)
                logrotate --debug --state /dev/null "$case" >said 2>&1 || true
                ! grep -qE "$case:[0-9]|found error|unknown option|without endscript" said
                ;;
        esac && echo "$case good" || echo "$case bad"
    done
"#;

struct Case {
    path: TreePath,
    content: String,
    problem: Option<String>,
}

fn cases() -> Vec<Case> {
    CASES
        .trim_end()
        .split("\n\n")
        .map(|case| {
            let mut lines = case.lines();
            let (place, text) = (lines.next().unwrap(), lines.next().unwrap());
            let (path, mode) = place.split_once(' ').unwrap_or((place, "0644"));
            let path = TreePath::new(path.trim_start_matches('/')).unwrap();
            let content = text.replace("\\n", "\n").replace("\\r", "\r");
            let content = content.replace("\\BOM", "\u{feff}");
            let found = content::check(&path, mode.parse().unwrap(), content.as_bytes());
            Case {
                path,
                content,
                problem: found.err().map(|why| why.to_string()),
            }
        })
        .collect()
}

/// Returns the cases under `dir` that a real program can check.
fn judged<'a>(all: &'a [Case], dir: &'a str) -> impl Iterator<Item = &'a Case> {
    let silent = |case: &&Case| {
        let problem = case.problem.as_deref().unwrap_or_default();
        SILENT.iter().any(|word| problem.contains(word))
    };
    all.iter()
        .filter(move |case| case.path.is_within(dir) && !silent(case))
}

mod patient {
    use super::*;

    #[test]
    fn debian_programs_agree_with_content_checks() {
        let dir = tempfile::tempdir().unwrap();
        let cases_dir = dir.path().join("cases");
        fs_err::create_dir(&cases_dir).unwrap();
        let all = cases();
        let kinds = [
            ("etc/cron.d", "cron"),
            ("etc/sudoers.d", "sudo"),
            ("etc/ssh/sshd_config.d", "sshd"),
            ("etc/logrotate.d", "logrotate"),
        ];
        let mut expected = Vec::new();
        for (place, kind) in kinds {
            for (at, case) in judged(&all, place).enumerate() {
                let name = format!("{at:02}.{kind}");
                fs_err::write(cases_dir.join(&name), &case.content).unwrap();
                let verdict = if case.problem.is_some() {
                    "bad"
                } else {
                    "good"
                };
                expected.push(format!("{name} {verdict}"));
            }
        }
        assert!(expected.len() > 20, "{expected:?}");
        fs_err::write(dir.path().join("judge.sh"), CHECK_SCRIPT).unwrap();
        let ran = Command::new("mmdebstrap")
            .args(["--quiet", "--variant=essential", "--format=null"])
            .arg("--include=cron,logrotate,openssh-server,sudo")
            .arg(format!(
                "--customize-hook=copy-in {} /",
                cases_dir.display()
            ))
            .arg(format!(
                "--customize-hook=copy-in {}/judge.sh /",
                dir.path().display()
            ))
            .arg("--customize-hook=chroot \"$1\" sh /judge.sh >\"$1/verdicts\"")
            .arg(format!(
                "--customize-hook=copy-out /verdicts {}",
                dir.path().display()
            ))
            .args(["trixie", "-"])
            .output()
            .expect("mmdebstrap must be installed: apt-get install mmdebstrap");
        assert!(
            ran.status.success(),
            "{}",
            String::from_utf8_lossy(&ran.stderr)
        );
        let verdicts = fs_err::read_to_string(dir.path().join("verdicts")).unwrap();
        let mut verdicts: Vec<&str> = verdicts
            .lines()
            .filter(|line| !line.starts_with("said"))
            .collect();
        verdicts.sort_unstable();
        expected.sort();
        assert_eq!(verdicts, expected);
    }
}

/// Whether a systemd tool accepts the file without errors.
fn is_accepted(program: &str, options: &[&str], text: &str) -> bool {
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("own.conf");
    fs_err::write(&file, text).unwrap();
    let etc = root.path().join("etc");
    fs_err::create_dir(&etc).unwrap();
    fs_err::write(etc.join("passwd"), "root:x:0:0:root:/root:/bin/sh\n").unwrap();
    fs_err::write(etc.join("group"), "root:x:0:\n").unwrap();
    let ran = Command::new(program)
        .arg(format!("--root={}", root.path().display()))
        .args(options)
        .arg(Path::new(&file))
        .output()
        .unwrap();
    let output = String::from_utf8_lossy_owned(ran.stderr);
    !output.contains("own.conf:")
}

#[test]
fn systemd_tools_agree_with_content_checks() {
    let all = cases();
    let mut count = 0;
    for (place, program, options) in [
        ("etc/sysusers.d", "systemd-sysusers", &["--dry-run"][..]),
        ("etc/tmpfiles.d", "systemd-tmpfiles", &["--create"]),
    ] {
        for case in judged(&all, place) {
            let taken = is_accepted(program, options, &case.content);
            assert_eq!(
                taken,
                case.problem.is_none(),
                "{}\n{:?}",
                case.content,
                case.problem
            );
            count += 1;
        }
    }
    assert!(count > 8);
}
