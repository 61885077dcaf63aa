//! Checks that popular Debian packages work on a node even though their maintainer scripts never
//! ran.

use crate::support::fixtures::inputs::own_recipe;
use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;

/// Connects to a local server whose certificate was added with `update-ca-certificates`.
const TLS: &str = "cd /run && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
    -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout k -out c -days 9 2>/dev/null && \
    cp c /usr/local/share/ca-certificates/own.crt && update-ca-certificates >/dev/null 2>&1 && \
    { openssl s_server -quiet -accept 8443 -key k -cert c -www >/dev/null 2>&1 & } && sleep 2 && \
    curl -sS -o /dev/null -w '%{http_code}' https://localhost:8443/";

/// Creates a logical volume backed by a file.
const LVM: &str = "truncate -s 64M /var/disk && disk=$(losetup -f --show /var/disk) && \
    pvcreate -q $disk >/dev/null && vgcreate -q own $disk >/dev/null && \
    lvcreate -q -L 16M -n one own >/dev/null && lvs --noheadings -o lv_name | tr -d ' '";

/// Copies a file with scp, which relies on the sftp server.
const SCP: &str = "ssh-keygen -q -t ed25519 -N '' -f /run/key && mkdir -p /root/.ssh && \
    cp /run/key.pub /root/.ssh/authorized_keys && \
    scp -q -i /run/key -o StrictHostKeyChecking=no localhost:/etc/hostname /run/copy && cat /run/copy";

/// Checks for the NIC drivers of common hypervisors.
const NIC_DRIVERS: &str = "for m in e1000 e1000e vmxnet3 hv_netvsc ena gve mlx5_core; do \
    test -n \"$(find /usr/lib/modules -name $m.ko*)\" || echo no $m; done; echo that is all";

/// Commands to run, each with a substring expected in its output.
const CHECKS: [(&str, &str); 45] = [
    ("uname -r", "7.3."),
    (NIC_DRIVERS, "that is all"),
    ("date +%Z", "CE"),
    (
        "readlink -f /etc/localtime",
        "/usr/share/zoneinfo/Europe/Prague",
    ),
    (TLS, "200"),
    ("vi --version | head -n 1", "VIM - Vi IMproved"),
    ("readlink -f /usr/bin/editor", "/usr/bin/vim.basic"),
    (
        "iptables -t nat -A POSTROUTING -s 10.9.0.0/24 -j MASQUERADE && iptables -t nat -S POSTROUTING",
        "-s 10.9.0.0/24 -j MASQUERADE",
    ),
    ("nc -zv 127.0.0.1 22 2>&1", "succeeded"),
    ("ip -br link show eth0 || ip -br link", "UP"),
    ("python3 -c 'import ssl, sqlite3; print(6 * 7)'", "42"),
    ("perl -MPOSIX -e 'print floor(42.5)'", "42"),
    ("sudo -n -u nobody id -un", "nobody"),
    (
        "busctl --system --no-pager list | grep -c org.freedesktop",
        "",
    ),
    (
        "systemctl is-active avahi-daemon cron dbus docker rsyslog",
        "active",
    ),
    ("systemctl show -P SourcePath rwhod", "/etc/init.d/rwhod"),
    ("systemctl is-active rwhod fstrim.timer", "active"),
    ("pidof rwhod", ""),
    ("ldconfig -p | grep -c 'libsystemd.so.0 '", "1"),
    (
        "logrotate --debug /etc/logrotate.conf 2>&1 | grep -c rotat",
        "",
    ),
    (
        "logger from-the-test && sleep 1 && grep -c from-the-test /var/log/syslog",
        "1",
    ),
    ("chronyc -n sources | tail -n 1", "10.45.0.1"),
    (
        "systemctl is-enabled systemd-timesyncd 2>&1 || true",
        "not-found",
    ),
    ("sshd -T | grep sftp", "/usr/lib/openssh/sftp-server"),
    (SCP, "busy"),
    (
        "docker info --format '{{.Driver}} {{.ServerVersion}}'",
        "overlay2",
    ),
    ("docker network ls --format '{{.Name}}'", "bridge"),
    ("podman info --format '{{.Host.OCIRuntime.Name}}'", "run"),
    (
        "curl -sS localhost:9100/metrics | grep ^node_load1",
        "node_load1 ",
    ),
    ("systemctl is-active nginx || true", "inactive"),
    (
        "systemctl start nginx && curl -sS localhost | grep title",
        "Welcome to nginx",
    ),
    ("keepalived --version 2>&1 | head -n 1", "Keepalived v2"),
    ("fail2ban-client ping", "pong"),
    ("unattended-upgrade --help | head -n 1", "Usage"),
    (LVM, "one"),
    ("ip link add wg0 type wireguard && wg show", "wg0"),
    // This service only starts under VMware.
    ("systemctl show -P ConditionResult open-vm-tools", "no"),
    ("qemu-ga --version", "QEMU Guest Agent"),
    ("growpart --help | head -n 1", "growpart"),
    (
        "echo hello | sendmail root && sleep 5 && grep -c '^hello' /var/mail/root",
        "1",
    ),
    ("swapon --noheadings --show=NAME", "/dev/zram0"),
    ("dpkg-query -W -f '${db:Status-Abbrev}' molly-guard", "ii"),
    ("dpkg-divert --list | grep -c molly-guard", ""),
    (
        "keytool -list -cacerts -storepass changeit 2>/dev/null | grep contains",
        "entries",
    ),
    ("test -z \"$(systemctl --failed --no-legend --plain)\"", ""),
];

#[test]
fn popular_packages_work() {
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = own_recipe(dir.path(), "packages");
    let options = ["--memory", "1024"];
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &options);
    cluster.wait_healthy(&["busy"], 1800);
    let mut console = Console::connect(&cluster.console_socket("busy"), 300);
    let waited = console.run_within(
        "systemctl is-system-running --wait || systemctl --failed",
        1800,
    );
    let mut wrong = Vec::new();
    for (question, expected) in CHECKS {
        match console.ask(question) {
            (answer, 0) if answer.contains(expected) && !answer.starts_with("no ") => {}
            (answer, status) => wrong.push(format!(
                "$ {question}\n{answer}\n(status {status}; expected {expected:?})"
            )),
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    assert_eq!(waited, "running");
    cluster.quit();
}
