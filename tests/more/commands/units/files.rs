//! Builds layers with the program, and lets the kernel judge the result.

use super::image::{build_command, layers, warnings, with_root, write};
use crate::support::fixtures::inputs::assert_says;
use crate::support::{must_fail, run, scratch};

const OWNERS: &str = r#"
[[secret]]
name = "app"
[[user]]
name = "anna"
[[file]]
path = "/etc/security/opasswd"
content = "private in its package"
replace = true
[[file]]
path = "/usr/bin/expiry"
secret = "app"
replace = true
[[file]]
path = "/etc/for-group"
secret = "app"
group = "daemon"
[[file]]
path = "/home"
source = "homes/"
[[file]]
path = "/etc/numeric"
content = "x"
user = "472"
group = "473"
[[directory]]
path = "/var/lib/numeric"
user = "472"
[[pki.server]]
name = "site"
dir = "/etc/site"
owner = "472"
"#;

/// Returns the warnings for [`OWNERS`], and the owners and modes of its files.
fn build_owners() -> (String, String) {
    let dir = scratch();
    write(&dir.path().join("homes/anna/notes/a"), "a");
    let warned = warnings(run(&mut build_command(dir.path(), OWNERS, |lock| lock)));
    let script = "chroot root stat -c %u:%g:%a /etc/security/opasswd /usr/bin/expiry /etc/for-group \
        /home/anna/notes /home/anna/notes/a /etc/numeric /var/lib/numeric /etc/site/site.key | xargs";
    (warned, with_root(dir.path(), &layers(dir.path()), script))
}

#[test]
fn defaults_follow_the_package() {
    let numeric = "472:473:644 472:472:755 472:472:600\n";
    let (warned, found) = build_owners();
    assert_eq!(
        found,
        format!("0:0:600 0:42:750 0:1:640 1000:1000:755 1000:1000:644 {numeric}")
    );
    assert!(!warned.contains("edition"), "{warned}");
}

#[test]
fn warns_about_exactly_the_files_that_a_service_cannot_read() {
    let mut sections = "[[directory]]\npath = '/etc/closed'\nmode = '0700'\n".to_owned();
    let mut paths = Vec::new();
    for dir in ["open", "closed"] {
        for (user, group) in [
            ("root", "root"),
            ("anna", "root"),
            ("root", "anna"),
            ("1", "adm"),
        ] {
            for mode in ["0600", "0640", "0604", "0644"] {
                let path = format!("/etc/{dir}/{user}-{group}-{mode}");
                sections += &format!(
                    "[[file]]\npath = '{path}'\ncontent = 'x'\nuser = '{user}'\ngroup = '{group}'\nmode = '{mode}'\n"
                );
                paths.push(path);
            }
        }
    }
    let all = paths.join(" ");
    sections += &format!(
        "[[user]]\nname = 'anna'\ngroups = ['adm']\n\
         [[unit]]\nname = 'a.service'\ncontent = \"[Service]\\nUser=anna\\nExecStart=/bin/cat {all}\"\n"
    );
    let dir = scratch();
    let warned = warnings(run(&mut build_command(dir.path(), &sections, |lock| lock)));
    let script =
        format!("! chroot root setpriv --reuid anna --regid anna --init-groups cat {all} 2>&1");
    let denied = with_root(dir.path(), &layers(dir.path()), &script);
    assert!(denied.contains("Permission denied"), "{denied}");
    for path in &paths {
        assert_eq!(
            warned.contains(path),
            denied.contains(path),
            "{path}\n{warned}"
        );
    }
}

#[test]
fn removes_files_and_links_of_packages() {
    let paths = [
        "/etc/containers/policy.json",
        "/etc/os-release",
        "/etc/skel/.bashrc",
    ];
    let sections = paths.map(|path| format!("[[file]]\npath = '{path}'\nremove = true\n"));
    let dir = scratch();
    warnings(run(&mut build_command(
        dir.path(),
        &sections.concat(),
        |lock| lock,
    )));
    let listed = with_root(dir.path(), &layers(dir.path()), "find root/etc");
    assert!(listed.contains("/etc/skel/.profile"), "{listed}");
    assert!(!paths.iter().any(|path| listed.contains(path)), "{listed}");
}

#[test]
fn units_enable_and_disable_generated_services() {
    let container = |name: &str, install: &str, unit: &str| {
        format!(
            "[[file]]\npath = '/etc/containers/systemd/{name}.container'\n\
             content = \"[Container]\\nImage=localhost/a\\n[Install]\\n{install}\"\n\
             [[unit]]\nname = '{name}.service'\n{unit}\n"
        )
    };
    let sections = container("on", "", "wanted_by = ['multi-user.target']")
        + &container("off", "WantedBy=multi-user.target", "enable = false");
    let dir = scratch();
    warnings(run(&mut build_command(dir.path(), &sections, |lock| lock)));
    let script = "chroot root /usr/lib/systemd/system-generators/podman-system-generator --no-kmsg-log /run/systemd/generator
        SYSTEMD_UNIT_PATH=/etc/systemd/system:/run/systemd/generator:/usr/lib/systemd/system SYSTEMD_LOG_LEVEL=debug \
        chroot root systemd-analyze verify --man=no multi-user.target 2>&1 | grep 'Installed new job'";
    let jobs = with_root(dir.path(), &layers(dir.path()), script);
    assert!(
        jobs.contains(" on.service/start") && !jobs.contains(" off.service"),
        "{jobs}"
    );
}

#[test]
fn an_error_in_a_home_directory_is_underlined() {
    let sections = "[[user]]\nname = 'anna'\n[[file]]\n\
        path = '/home/anna/.config/containers/systemd/a.container'\ncontent = '[Container]'\n";
    let dir = scratch();
    let error = must_fail(&mut build_command(dir.path(), sections, |lock| lock), 3);
    assert_says(&error, &["`file.content`", "needs Image="]);
}
