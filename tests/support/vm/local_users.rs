//! Checks that an unprivileged user on a booted node cannot read the node's keys or data.

use crate::support::vm::console::Console;

const AS_NOBODY: &str = "/usr/sbin/chroot --userspec=65534:65534 --groups= /";
/// Patterns that match a private key, a password hash, or the start of a layer. The brackets keep
/// `grep` from matching its own arguments.
const SECRETS: &str = r"-e 'PRIVATE KE[Y]-' -e '[$]6[$][a-z]*[$]' -e '^hsq[s]'";

/// Asserts that root can open every file that matches the patterns, and that the `nobody` user
/// cannot open any of them.
#[track_caller]
pub fn assert_private(console: &mut Console, patterns: &str) {
    let script = r#"'for file; do if (: <$file) 2>/dev/null; then echo $file; fi; done' sh"#;
    let all = console.run(&format!("printf '%s\\n' {patterns}"));
    assert_eq!(console.run(&format!("sh -c {script} {patterns}")), all);
    assert_eq!(
        console.run(&format!("{AS_NOBODY} sh -c {script} {patterns}")),
        ""
    );
}

/// Searches everything that the `nobody` user can read for secrets. Requires `grep` and `find` on
/// the node.
#[track_caller]
pub fn assert_keys_unreadable(console: &mut Console) {
    // This remounts the boot partition read-write, then read-only again.
    console.run("SSH_ORIGINAL_COMMAND='keep 0' /usr/lib/imgbuild/agent");
    assert_private(console, "/boot/layers/20-* /dev/vda* /dev/loop0 /dev/vcs1");
    // Either mode is sufficient: the first covers an older initramfs, the second the time before
    // systemd starts.
    assert_eq!(console.run("stat -c %a /run/initramfs /boot/"), "700\n700");

    let search = format!("grep -rlsa -D skip {SECRETS}");
    let control = console.run(&format!(
        "{search} /etc/shadow /etc/ssh/*key /boot/layers/20-* | wc -l"
    ));
    assert_eq!(control, "3");
    let places = "/boot/ /dev/shm /etc /opt /root /run /srv /tmp /usr/lib/imgbuild /usr/local /var \
                  /proc/cmdline /proc/[0-9]*/cmdline /proc/[0-9]*/environ";
    assert_eq!(console.ask(&format!("{AS_NOBODY} {search} {places}")).0, "");
    let readable = format!(
        "{AS_NOBODY} find /dev /var/lib/etcd* '(' -type b -o -path '/var/*' -type f ')' -readable"
    );
    assert_eq!(console.ask(&format!("{readable} 2>/dev/null")).0, "");
    // Members of the systemd-journal group can read the journal.
    let journal = format!("journalctl --no-pager --all -o export | grep -ac {SECRETS}");
    assert_eq!(console.ask(&journal).0, "0");
}
