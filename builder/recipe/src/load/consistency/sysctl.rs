//! Detects misspelled sysctl names by comparing them with commonly used ones.

use super::one_node::NodeContext;
use crate::resolved::Warning;
use crate::values::SysctlName;
use imgbuild_base::find_closest;

/// Commonly set parameters and related ones (the kernel's Documentation/admin-guide/sysctl and
/// networking/ip-sysctl). The list is not exhaustive, so only near misses get a warning.
const KNOWN: [&str; 118] = [
    "fs.aio-max-nr",
    "fs.file-max",
    "fs.inotify.max_queued_events",
    "fs.inotify.max_user_instances",
    "fs.inotify.max_user_watches",
    "fs.nr_open",
    "fs.pipe-max-size",
    "fs.protected_fifos",
    "fs.protected_hardlinks",
    "fs.protected_regular",
    "fs.protected_symlinks",
    "fs.suid_dumpable",
    "kernel.core_pattern",
    "kernel.core_pipe_limit",
    "kernel.core_uses_pid",
    "kernel.dmesg_restrict",
    "kernel.hung_task_panic",
    "kernel.hung_task_timeout_secs",
    "kernel.kexec_load_disabled",
    "kernel.kptr_restrict",
    "kernel.modules_disabled",
    "kernel.msgmax",
    "kernel.msgmnb",
    "kernel.msgmni",
    "kernel.nmi_watchdog",
    "kernel.panic",
    "kernel.panic_on_oops",
    "kernel.panic_on_warn",
    "kernel.perf_event_paranoid",
    "kernel.pid_max",
    "kernel.printk",
    "kernel.randomize_va_space",
    "kernel.shmall",
    "kernel.shmmax",
    "kernel.shmmni",
    "kernel.softlockup_panic",
    "kernel.sysrq",
    "kernel.threads-max",
    "kernel.unprivileged_bpf_disabled",
    "kernel.unprivileged_userns_clone",
    "kernel.watchdog",
    "kernel.watchdog_thresh",
    "kernel.yama.ptrace_scope",
    "net.bridge.bridge-nf-call-ip6tables",
    "net.bridge.bridge-nf-call-iptables",
    "net.core.bpf_jit_harden",
    "net.core.default_qdisc",
    "net.core.netdev_budget",
    "net.core.netdev_max_backlog",
    "net.core.optmem_max",
    "net.core.rmem_default",
    "net.core.rmem_max",
    "net.core.somaxconn",
    "net.core.wmem_default",
    "net.core.wmem_max",
    "net.ipv4.conf.*.accept_local",
    "net.ipv4.conf.*.accept_redirects",
    "net.ipv4.conf.*.accept_source_route",
    "net.ipv4.conf.*.arp_accept",
    "net.ipv4.conf.*.arp_announce",
    "net.ipv4.conf.*.arp_filter",
    "net.ipv4.conf.*.arp_ignore",
    "net.ipv4.conf.*.arp_notify",
    "net.ipv4.conf.*.forwarding",
    "net.ipv4.conf.*.log_martians",
    "net.ipv4.conf.*.proxy_arp",
    "net.ipv4.conf.*.route_localnet",
    "net.ipv4.conf.*.rp_filter",
    "net.ipv4.conf.*.secure_redirects",
    "net.ipv4.conf.*.send_redirects",
    "net.ipv4.icmp_echo_ignore_all",
    "net.ipv4.icmp_echo_ignore_broadcasts",
    "net.ipv4.icmp_ignore_bogus_error_responses",
    "net.ipv4.ip_forward",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_nonlocal_bind",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_congestion_control",
    "net.ipv4.tcp_dsack",
    "net.ipv4.tcp_fack",
    "net.ipv4.tcp_fastopen",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_max_syn_backlog",
    "net.ipv4.tcp_max_tw_buckets",
    "net.ipv4.tcp_mem",
    "net.ipv4.tcp_mtu_probing",
    "net.ipv4.tcp_retries1",
    "net.ipv4.tcp_retries2",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_sack",
    "net.ipv4.tcp_slow_start_after_idle",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_timestamps",
    "net.ipv4.tcp_tw_reuse",
    "net.ipv4.tcp_wmem",
    "net.ipv4.udp_mem",
    "net.ipv6.conf.*.accept_ra",
    "net.ipv6.conf.*.accept_redirects",
    "net.ipv6.conf.*.autoconf",
    "net.ipv6.conf.*.disable_ipv6",
    "net.ipv6.conf.*.forwarding",
    "net.ipv6.conf.*.use_tempaddr",
    "net.netfilter.nf_conntrack_max",
    "user.max_user_namespaces",
    "vm.dirty_background_ratio",
    "vm.dirty_expire_centisecs",
    "vm.dirty_ratio",
    "vm.dirty_writeback_centisecs",
    "vm.max_map_count",
    "vm.min_free_kbytes",
    "vm.overcommit_memory",
    "vm.overcommit_ratio",
    "vm.swappiness",
    "vm.vfs_cache_pressure",
];

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let earlier = at.recipe().nodes.iter().take(at.index);
    for name in at.node.system.kernel.sysctl.keys() {
        let is_known = |node: &crate::resolved::Node| node.system.kernel.sysctl.contains_key(name);
        if !earlier.clone().any(is_known)
            && let Some(near) = closest_parameter(name)
        {
            warnings.push(Warning::UnknownSysctl {
                node: at.node.name.clone(),
                name: name.to_string(),
                near,
            });
        }
    }
}

/// Returns the known parameter closest to an unknown one, keeping the interface name.
fn closest_parameter(name: &SysctlName) -> Option<String> {
    /// Maximum edit distance. A larger one would confuse known parameters with each other.
    const MAX_DISTANCE: usize = 2;
    let mut parts: Vec<&str> = name.as_str().split('.').collect();
    let interface = match &mut parts[..] {
        ["net", _, "conf", interface, _] => Some(std::mem::replace(interface, "*")),
        _ => None,
    };
    let general = parts.join(".");
    if KNOWN.contains(&&*general) {
        return None;
    }
    let known = find_closest(&general, KNOWN, MAX_DISTANCE)?;
    Some(known.replace('*', interface.unwrap_or("*")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_only_for_near_misses() {
        for (name, expected) in [
            ("vm.swapiness", Some("vm.swappiness")),
            (
                "net.ipv4.conf.eth0.rp_filer",
                Some("net.ipv4.conf.eth0.rp_filter"),
            ),
            ("net.ipv4.conf.all.rp_filter", None),
            ("vm.swappiness", None),
            ("kernel.io_uring_disabled", None),
        ] {
            let found = closest_parameter(&name.parse().unwrap());
            assert_eq!(found.as_deref(), expected, "{name}");
        }
    }
}
