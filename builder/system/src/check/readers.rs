//! Finds configuration files that have no effect because the program that reads them is not
//! installed.

use super::own::NodeFiles;
use crate::resolve::resolve;
use imgbuild_base::Kind;
use imgbuild_recipe::NodeFileError;

/// All Debian programs that read crontabs.
pub(super) const CRON: &[&str] = &[
    "usr/sbin/cron",
    "usr/sbin/crond",
    "usr/lib/systemd/system-generators/systemd-crontab-generator",
];
const CRON_HINT: &str = "add \"cron\" to `image.packages`, or add a [[unit]] with a timer";
const NETWORKS: &str = "configure networks in `[network]` and `[[network.extra]]`";

/// Each entry holds a path, the programs that can read it, and a hint.
const READERS: [(&str, &[&str], &str); 16] = [
    ("etc/cron.d", CRON, CRON_HINT),
    ("etc/crontab", CRON, CRON_HINT),
    ("etc/cron.hourly", CRON, CRON_HINT),
    ("etc/cron.daily", CRON, CRON_HINT),
    ("etc/cron.weekly", CRON, CRON_HINT),
    ("etc/cron.monthly", CRON, CRON_HINT),
    (
        "etc/logrotate.d",
        &["usr/sbin/logrotate"],
        "add \"logrotate\" to `image.packages`",
    ),
    (
        "etc/sudoers.d",
        &["usr/bin/sudo", "usr/bin/sudo-rs"],
        "add \"sudo\" to `image.packages`",
    ),
    ("etc/network/interfaces", &["usr/sbin/ifup"], NETWORKS),
    ("etc/network/interfaces.d", &["usr/sbin/ifup"], NETWORKS),
    ("etc/netplan", &["usr/sbin/netplan"], NETWORKS),
    (
        "etc/rc.local",
        &["usr/lib/systemd/system-generators/systemd-rc-local-generator"],
        "add a [[unit]] that runs the commands, with `enable = true`",
    ),
    (
        "etc/crypttab",
        &["usr/lib/systemd/system-generators/systemd-cryptsetup-generator"],
        "unlock the disk with a [[unit]] that runs cryptsetup",
    ),
    (
        "etc/modules",
        &["etc/modules-load.d/modules.conf"],
        "list modules in `kernel.modules`",
    ),
    (
        "etc/sysctl.conf",
        &["etc/sysctl.d/99-sysctl.conf"],
        "put the settings in `[kernel.sysctl]`, or in /etc/sysctl.d",
    ),
    (
        "etc/default/grub",
        &["usr/sbin/update-grub"],
        "set kernel parameters in `kernel.args`",
    ),
];

pub(super) fn check(own: &NodeFiles<'_>) -> Vec<NodeFileError> {
    let mut found = Vec::new();
    for (path, entry) in own.layer.iter() {
        if !matches!(entry.kind, Kind::File(_)) {
            continue;
        }
        let reader = READERS.iter().find(|(place, ..)| path.is_within(place));
        let is_there = |program: &&str| resolve(&own.whole, program).is_some();
        if let Some((_, programs, instead)) = reader
            && !programs.iter().any(is_there)
        {
            found.push(NodeFileError {
                path: path.clone(),
                problem: format!("nothing on the node reads {}", path.absolute()),
                instead: (*instead).to_owned(),
            });
        }
    }
    found
}
