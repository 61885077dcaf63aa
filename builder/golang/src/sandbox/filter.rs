//! The system call filter for sandboxed programs (`seccomp(2)`).
//!
//! Namespaces and landlock both confine file access, and namespaces also isolate the rest of the
//! host. Without namespaces, landlock leaves a lot exposed: UDP and other sockets, signals, other
//! processes' memory, shared memory, and the modes and times of any file. The filter blocks all of
//! that in both cases, since a compiler needs none of it. It is a denylist that returns `EPERM`, so
//! newer Go versions can use newer system calls. Each group documents why it is denied.

use nix::libc;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, apply_filter, sock_filter,
};
use std::collections::BTreeMap;

/// Sockets of any family, including local ones: landlock does not restrict connections to file
/// system sockets, such as those of a container engine or session bus. Also io_uring, which can
/// create sockets without these calls. (So can `socketcall` on 32-bit x86, but foreign-architecture
/// calls kill the program; see [`build_filter`].)
const SOCKETS: &[libc::c_long] = &[
    libc::SYS_socket,
    libc::SYS_io_uring_setup,
    libc::SYS_io_uring_enter,
    libc::SYS_io_uring_register,
];

/// Access to other processes' memory, files, signals and scheduling.
const PROCESSES: &[libc::c_long] = &[
    libc::SYS_ptrace,
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
    libc::SYS_process_madvise,
    libc::SYS_process_mrelease,
    libc::SYS_kcmp,
    libc::SYS_pidfd_getfd,
    libc::SYS_pidfd_send_signal,
    libc::SYS_kill,
    libc::SYS_tkill,
    libc::SYS_rt_sigqueueinfo,
    libc::SYS_rt_tgsigqueueinfo,
    libc::SYS_setpriority,
    libc::SYS_ioprio_set,
    libc::SYS_sched_setaffinity,
    libc::SYS_sched_setattr,
    libc::SYS_sched_setparam,
    libc::SYS_sched_setscheduler,
    libc::SYS_migrate_pages,
    libc::SYS_move_pages,
];

/// Resources that a user's processes share outside the file system: memory, queues and keys.
const SHARED: &[libc::c_long] = &[
    libc::SYS_shmget,
    libc::SYS_shmat,
    libc::SYS_shmctl,
    libc::SYS_semget,
    libc::SYS_semop,
    libc::SYS_semtimedop,
    libc::SYS_semctl,
    libc::SYS_msgget,
    libc::SYS_msgsnd,
    libc::SYS_msgrcv,
    libc::SYS_msgctl,
    libc::SYS_mq_open,
    libc::SYS_mq_unlink,
    libc::SYS_add_key,
    libc::SYS_request_key,
    libc::SYS_keyctl,
];

/// Monitoring of other processes' file activity, and file access that bypasses paths.
const WATCHING: &[libc::c_long] = &[
    libc::SYS_inotify_init1,
    libc::SYS_fanotify_init,
    libc::SYS_name_to_handle_at,
    libc::SYS_open_by_handle_at,
];

/// Kernel administration, in case root compiles on a host without namespaces.
const KERNEL: &[libc::c_long] = &[
    libc::SYS_bpf,
    libc::SYS_perf_event_open,
    libc::SYS_userfaultfd,
    libc::SYS_mount,
    libc::SYS_umount2,
    libc::SYS_pivot_root,
    libc::SYS_chroot,
    libc::SYS_unshare,
    libc::SYS_setns,
    libc::SYS_init_module,
    libc::SYS_finit_module,
    libc::SYS_delete_module,
    libc::SYS_kexec_load,
    SYS_KEXEC_FILE_LOAD,
    libc::SYS_reboot,
    libc::SYS_swapon,
    libc::SYS_swapoff,
    libc::SYS_acct,
    libc::SYS_quotactl,
    libc::SYS_syslog,
    libc::SYS_sethostname,
    libc::SYS_setdomainname,
    libc::SYS_settimeofday,
    libc::SYS_clock_settime,
    libc::SYS_adjtimex,
    libc::SYS_clock_adjtime,
];

/// Path-based changes to modes, owners, times and attributes, which landlock allows everywhere.
/// Only denied when no namespace hides those paths. Go uses these calls on its cache files, but
/// tolerates failures.
const METADATA: &[libc::c_long] = &[
    libc::SYS_fchmodat,
    SYS_FCHMODAT2,
    libc::SYS_fchownat,
    libc::SYS_setxattr,
    libc::SYS_lsetxattr,
    SYS_SETXATTRAT,
    libc::SYS_removexattr,
    libc::SYS_lremovexattr,
    SYS_REMOVEXATTRAT,
];

/// Legacy variants of the calls above, which newer architectures lack.
#[cfg(target_arch = "x86_64")]
const OLD_METADATA: &[libc::c_long] = &[
    libc::SYS_chmod,
    libc::SYS_chown,
    libc::SYS_lchown,
    libc::SYS_utime,
    libc::SYS_utimes,
    libc::SYS_futimesat,
];
#[cfg(not(target_arch = "x86_64"))]
const OLD_METADATA: &[libc::c_long] = &[];
#[cfg(target_arch = "x86_64")]
const OLD_WATCHING: &[libc::c_long] = &[libc::SYS_inotify_init];
#[cfg(not(target_arch = "x86_64"))]
const OLD_WATCHING: &[libc::c_long] = &[];

// These numbers are the same on all architectures (asm-generic/unistd.h), but libc does not define
// them everywhere.
const SYS_FCHMODAT2: libc::c_long = 452;
const SYS_SETXATTRAT: libc::c_long = 463;
const SYS_REMOVEXATTRAT: libc::c_long = 466;

// libc lacks this one for aarch64 with musl.
#[cfg(target_arch = "aarch64")]
const SYS_KEXEC_FILE_LOAD: libc::c_long = 294;
#[cfg(not(target_arch = "aarch64"))]
const SYS_KEXEC_FILE_LOAD: libc::c_long = libc::SYS_kexec_file_load;

/// The bit that marks x32 ABI calls, which report the same architecture as amd64.
const X32: u32 = 0x4000_0000;

/// The file confinement that the filter complements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileConfinement {
    /// Namespaces hide all files but the program's own.
    Hidden,
    /// Landlock prevents opening files, but their paths are still reachable.
    Reachable,
}

/// Irreversibly installs the filter for this process and its children.
///
/// # Errors
/// Returns a message if the kernel rejects the filter.
pub(super) fn install_filter(files: FileConfinement) -> Result<(), String> {
    let program = build_filter(files).map_err(|error| error.to_string())?;
    apply_filter(&program).map_err(|error| error.to_string())
}

/// Builds the BPF program. Calls for a foreign architecture (32-bit calls on a 64-bit kernel) kill
/// the program, and x32 calls fail with `ENOSYS`.
fn build_filter(files: FileConfinement) -> Result<BpfProgram, seccompiler::BackendError> {
    let mut rules = BTreeMap::new();
    let mut groups = vec![SOCKETS, PROCESSES, SHARED, WATCHING, OLD_WATCHING, KERNEL];
    if files == FileConfinement::Reachable {
        groups.extend([METADATA, OLD_METADATA]);
        // With a null path (compare the full pointer), the call acts on an open file.
        let path = SeccompCondition::new(1, SeccompCmpArgLen::Qword, SeccompCmpOp::Ne, 0)?;
        rules.insert(libc::SYS_utimensat, vec![SeccompRule::new(vec![path])?]);
    }
    // A call with no conditions is always denied.
    let groups = groups.into_iter().flatten();
    rules.extend(groups.map(|call| (*call, Vec::new())));
    rules.extend(conditional_rules()?);
    let filter = SeccompFilter::new(
        rules,
        SeccompAction::Allow,
        SeccompAction::Errno(libc::EPERM.unsigned_abs()),
        std::env::consts::ARCH.try_into()?,
    )?;
    let mut program: BpfProgram = without_x32().into();
    program.extend(BpfProgram::try_from(filter)?);
    Ok(program)
}

/// Returns the calls that are denied only for certain arguments.
fn conditional_rules() -> Result<Vec<(libc::c_long, Vec<SeccompRule>)>, seccompiler::BackendError> {
    let ne = |at, value: i32| argument_rule(at, SeccompCmpOp::Ne, value.unsigned_abs());
    let eq = |at, value: u32| argument_rule(at, SeccompCmpOp::Eq, value);
    const F_SETOWN_EX: u32 = 15;
    const F_SETSIG: u32 = 10;
    const FIOSETOWN: u32 = 0x8901;
    const SIOCSPGRP: u32 = 0x8902;
    Ok(vec![
        // Allow Unix socket pairs, since only this process holds the two ends.
        (libc::SYS_socketpair, vec![ne(0, libc::AF_UNIX)?]),
        // Allow the signal that Go uses to preempt its threads. Other processes ignore it by
        // default.
        (libc::SYS_tgkill, vec![ne(2, libc::SIGURG)?]),
        // Allow access only to the process's own limits.
        (libc::SYS_prlimit64, vec![ne(0, 0)?]),
        // These would make the kernel signal another process when a file becomes ready.
        (
            libc::SYS_fcntl,
            vec![
                eq(1, libc::F_SETOWN.unsigned_abs())?,
                eq(1, F_SETOWN_EX)?,
                eq(1, F_SETSIG)?,
            ],
        ),
        (
            libc::SYS_ioctl,
            // TIOCSTI injects keystrokes into a terminal.
            vec![eq(1, FIOSETOWN)?, eq(1, SIOCSPGRP)?, eq(1, TIOCSTI)?],
        ),
    ])
}

/// `ioctl_tty(2)`: inserts a character into a terminal's input queue.
const TIOCSTI: u32 = 0x5412;

/// Builds a rule on the low 32 bits of an argument, which is all that these calls use.
fn argument_rule(
    at: u8,
    operator: SeccompCmpOp,
    value: u32,
) -> Result<SeccompRule, seccompiler::BackendError> {
    let length = SeccompCmpArgLen::Dword;
    let condition = SeccompCondition::new(at, length, operator, value.into())?;
    SeccompRule::new(vec![condition])
}

/// Returns instructions that reject [`X32`] calls and pass all others on to the rest of the filter.
fn without_x32() -> [sock_filter; 3] {
    const LOAD_WORD: u16 = 0x20;
    const JUMP_GREATER_OR_EQUAL: u16 = 0x35;
    const RETURN: u16 = 0x06;
    const NUMBER: u32 = 0;
    let statement = |code, k| sock_filter {
        code,
        jt: 0,
        jf: 0,
        k,
    };
    let jump = sock_filter {
        jf: 1,
        ..statement(JUMP_GREATER_OR_EQUAL, X32)
    };
    let no_such_call = libc::SECCOMP_RET_ERRNO | libc::ENOSYS.unsigned_abs();
    [
        statement(LOAD_WORD, NUMBER),
        jump,
        statement(RETURN, no_such_call),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_fits_the_kernel_instruction_limit() {
        for files in [FileConfinement::Hidden, FileConfinement::Reachable] {
            // The upper bound is the kernel's BPF_MAXINSNS.
            let length = build_filter(files).unwrap().len();
            assert!((100..4096).contains(&length), "{length} instructions");
        }
    }
}
