//! Commands that do nothing while an image is built, with the reason for each.

use crate::{CommandStatus, InterpretError, Invocation, Presence, Registry};

/// Name, and why it does nothing.
const LEFT_OUT: [(&str, SkipReason); 93] = [
    ("apparmor_parser", SkipReason::RunningKernel),
    ("aa-enabled", SkipReason::RunningKernel),
    ("aa-status", SkipReason::RunningKernel),
    ("cupsctl", SkipReason::RunningKernel),
    ("fuser", SkipReason::RunningKernel),
    ("lpadmin", SkipReason::RunningKernel),
    ("lpstat", SkipReason::RunningKernel),
    ("mkfontdir", SkipReason::Cache),
    ("mkfontscale", SkipReason::Cache),
    ("pg_checksystem", SkipReason::Nobody),
    ("pg_lsclusters", SkipReason::RunningKernel),
    ("pg_updateaptconfig", SkipReason::Nobody),
    ("pg_updatedicts", SkipReason::Cache),
    (
        "/usr/share/postgresql-common/pg_checksystem",
        SkipReason::Nobody,
    ),
    (
        "/usr/share/postgresql-common/pg_updateaptconfig",
        SkipReason::Nobody,
    ),
    ("stty", SkipReason::Nobody),
    ("tput", SkipReason::Nobody),
    ("killall", SkipReason::RunningKernel),
    ("netstat", SkipReason::RunningKernel),
    ("pgrep", SkipReason::RunningKernel),
    ("pidof", SkipReason::RunningKernel),
    ("pkill", SkipReason::RunningKernel),
    ("ps", SkipReason::RunningKernel),
    ("pwait", SkipReason::RunningKernel),
    ("ss", SkipReason::RunningKernel),
    ("auditctl", SkipReason::RunningKernel),
    ("findmnt", SkipReason::RunningKernel),
    ("iptables", SkipReason::RunningKernel),
    ("iptables-save", SkipReason::RunningKernel),
    ("iptables-restore", SkipReason::RunningKernel),
    ("ip6tables", SkipReason::RunningKernel),
    ("ip6tables-save", SkipReason::RunningKernel),
    ("ip6tables-restore", SkipReason::RunningKernel),
    ("nft", SkipReason::RunningKernel),
    ("apache2ctl", SkipReason::RunningKernel),
    ("apachectl", SkipReason::RunningKernel),
    ("named-checkconf", SkipReason::Nobody),
    ("smartctl", SkipReason::RunningKernel),
    ("install-info", SkipReason::Cache),
    ("nvme", SkipReason::Node),
    ("uuidgen", SkipReason::Node),
    ("modprobe", SkipReason::RunningKernel),
    ("sysctl", SkipReason::RunningKernel),
    ("udevadm", SkipReason::RunningKernel),
    ("setupcon", SkipReason::RunningKernel),
    ("restorecon", SkipReason::RunningKernel),
    ("mandb", SkipReason::Cache),
    ("gtk-update-icon-cache", SkipReason::Cache),
    ("update-icon-caches", SkipReason::Cache),
    ("update-desktop-database", SkipReason::Cache),
    ("update-mime-database", SkipReason::Cache),
    ("update-mime", SkipReason::Cache),
    ("update-menus", SkipReason::Cache),
    ("fc-cache", SkipReason::Cache),
    ("appstreamcli", SkipReason::Cache),
    ("ldconfig", SkipReason::Cache),
    ("ldconfig.real", SkipReason::Cache),
    ("py3compile", SkipReason::Cache),
    ("py3clean", SkipReason::Cache),
    ("pypy3compile", SkipReason::Cache),
    ("journalctl", SkipReason::Cache),
    ("systemd-hwdb", SkipReason::Cache),
    ("depmod", SkipReason::Boot),
    ("update-initramfs", SkipReason::Boot),
    ("linux-run-hooks", SkipReason::Boot),
    ("linux-update-symlinks", SkipReason::Boot),
    ("kernel-install", SkipReason::Boot),
    ("update-grub", SkipReason::Boot),
    ("systemd-machine-id-setup", SkipReason::Node),
    ("ssh-keygen", SkipReason::Node),
    ("mail", SkipReason::Nobody),
    ("getcap", SkipReason::RunningKernel),
    ("ischroot", SkipReason::RunningKernel),
    ("wall", SkipReason::Nobody),
    ("nscd", SkipReason::RunningKernel),
    ("update-catalog", SkipReason::Cache),
    ("update-xmlcatalog", SkipReason::Cache),
    ("helpztags", SkipReason::Cache),
    (
        "/usr/lib/x86_64-linux-gnu/glib-2.0/glib-compile-schemas",
        SkipReason::Cache,
    ),
    (
        "/usr/lib/aarch64-linux-gnu/glib-2.0/glib-compile-schemas",
        SkipReason::Cache,
    ),
    (
        "/usr/lib/arm-linux-gnueabihf/glib-2.0/glib-compile-schemas",
        SkipReason::Cache,
    ),
    (
        "/usr/lib/x86_64-linux-gnu/glib-2.0/gio-querymodules",
        SkipReason::Cache,
    ),
    (
        "/usr/lib/aarch64-linux-gnu/glib-2.0/gio-querymodules",
        SkipReason::Cache,
    ),
    (
        "/usr/lib/arm-linux-gnueabihf/glib-2.0/gio-querymodules",
        SkipReason::Cache,
    ),
    (
        "/usr/lib/x86_64-linux-gnu/gdk-pixbuf-2.0/gdk-pixbuf-query-loaders",
        SkipReason::Cache,
    ),
    (
        "/usr/lib/aarch64-linux-gnu/gdk-pixbuf-2.0/gdk-pixbuf-query-loaders",
        SkipReason::Cache,
    ),
    (
        "/usr/lib/arm-linux-gnueabihf/gdk-pixbuf-2.0/gdk-pixbuf-query-loaders",
        SkipReason::Cache,
    ),
    ("/usr/lib/systemd/systemd-sysctl", SkipReason::RunningKernel),
    ("lsmod", SkipReason::RunningKernel),
    ("vgcfgbackup", SkipReason::RunningKernel),
    ("sshd", SkipReason::Node),
    ("logger", SkipReason::Nobody),
    ("chronyd", SkipReason::RunningKernel),
];

/// Why a command does nothing.
#[derive(Clone, Copy, Debug)]
enum SkipReason {
    /// It talks to the kernel or to services, which do not run, or asks about them.
    RunningKernel,
    /// It makes a cache that the programs which read it do without.
    Cache,
    /// It makes what the image's own way of starting replaces.
    Boot,
    /// What it makes is different on every node, which has it from its own layer.
    Node,
    /// There is no running process to notify.
    Nobody,
}

pub(super) fn register(registry: &mut Registry) {
    for (name, why) in LEFT_OUT {
        registry.add(
            name,
            Presence::InTree,
            match why {
                SkipReason::RunningKernel => as_without_it,
                SkipReason::Cache | SkipReason::Boot | SkipReason::Node | SkipReason::Nobody => {
                    do_nothing
                }
            },
        );
    }
}

fn do_nothing(_: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    Ok(CommandStatus::SUCCESS)
}

/// As on a machine whose kernel has nothing of the kind: nothing is done, and questions whether
/// something runs are answered by no.
fn as_without_it(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let question = matches!(
        call.name,
        "aa-enabled"
            | "aa-status"
            | "findmnt"
            | "fuser"
            | "killall"
            | "lpstat"
            | "pgrep"
            | "pidof"
            | "pkill"
    );
    Ok(CommandStatus::of(!question))
}
