//! Which system calls a confined program may not make (`seccomp(2)`).
//!
//! Namespaces and landlock confine files, and namespaces the rest of the host too. Where there
//! are no namespaces, much is left that landlock knows nothing of: UDP and other sockets, signals,
//! other processes' memory, shared memory, modes and times of any file. A filter takes all that
//! away in both cases; a compiler needs none of it. It is written as the list of what is denied,
//! with `EPERM`, so that a newer Go may use newer system calls; each group says why it is there.

use nix::libc;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, apply_filter, sock_filter,
};
use std::collections::BTreeMap;

/// Sockets of any family, also those for local programs: landlock does not confine connections
/// to a socket in the file system, as that of a container engine or a session bus. And io_uring,
/// which makes sockets without these calls. (On 32-bit x86 `socketcall` does; other
/// architectures' calls end the program, see [`program`].)
const SOCKETS: &[libc::c_long] = &[
    libc::SYS_socket,
    libc::SYS_io_uring_setup,
    libc::SYS_io_uring_enter,
    libc::SYS_io_uring_register,
];

/// Other processes: their memory, their files, their signals, their share of the processor.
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

/// What processes of one user share without a file: memory, queues, keys.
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

/// Watching what others do with files, and ways to files past their paths.
const WATCHING: &[libc::c_long] = &[
    libc::SYS_inotify_init1,
    libc::SYS_fanotify_init,
    libc::SYS_name_to_handle_at,
    libc::SYS_open_by_handle_at,
];

/// The kernel itself, for the case that root compiles where there are no namespaces.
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
    libc::SYS_kexec_file_load,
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

/// Changing what a path leads to without opening it, which landlock allows anywhere: modes,
/// owners, times, attributes. Denied only where no namespace hides those paths. Go sets modes and
/// times of its cache's files with such calls, and goes on where it may not.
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

/// The older spellings of the calls above, which newer architectures do not have.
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

// The same on every architecture (asm-generic/unistd.h); libc does not have them everywhere.
const SYS_FCHMODAT2: libc::c_long = 452;
const SYS_SETXATTRAT: libc::c_long = 463;
const SYS_REMOVEXATTRAT: libc::c_long = 466;

/// Calls of the x32 ABI have this bit, and the same architecture as those of amd64.
const X32: u32 = 0x4000_0000;

/// What a filter is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileConfinement {
    /// Namespaces hide all files but the program's own.
    Hidden,
    /// Landlock keeps files from being opened; their paths can be reached.
    Reachable,
}

/// Installs the filter for this process and its children, for good.
///
/// # Errors
/// A text that says why the kernel does not take it.
pub(super) fn install(files: FileConfinement) -> Result<(), String> {
    let program = program(files).map_err(|error| error.to_string())?;
    apply_filter(&program).map_err(|error| error.to_string())
}

/// The filter as the kernel takes it. Calls of another architecture than this program's (32-bit
/// ones on a 64-bit kernel) end the program; those of x32 are answered with `ENOSYS`.
fn program(files: FileConfinement) -> Result<BpfProgram, seccompiler::BackendError> {
    let mut rules = BTreeMap::new();
    let mut groups = vec![SOCKETS, PROCESSES, SHARED, WATCHING, OLD_WATCHING, KERNEL];
    if files == FileConfinement::Reachable {
        groups.extend([METADATA, OLD_METADATA]);
        // Without a path (a pointer, all of it) it is about an open file.
        let path = SeccompCondition::new(1, SeccompCmpArgLen::Qword, SeccompCmpOp::Ne, 0)?;
        rules.insert(libc::SYS_utimensat, vec![SeccompRule::new(vec![path])?]);
    }
    // Without conditions a call is always denied.
    let groups = groups.into_iter().flatten();
    rules.extend(groups.map(|call| (*call, Vec::new())));
    rules.extend(conditional()?);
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

/// Calls that are denied with some arguments.
fn conditional() -> Result<Vec<(libc::c_long, Vec<SeccompRule>)>, seccompiler::BackendError> {
    let ne = |at, value: i32| argument(at, SeccompCmpOp::Ne, value.unsigned_abs());
    let eq = |at, value: u32| argument(at, SeccompCmpOp::Eq, value);
    const F_SETOWN_EX: u32 = 15;
    const F_SETSIG: u32 = 10;
    const FIOSETOWN: u32 = 0x8901;
    const SIOCSPGRP: u32 = 0x8902;
    Ok(vec![
        // Two connected ends that only this process has.
        (libc::SYS_socketpair, vec![ne(0, libc::AF_UNIX)?]),
        // The signal by which Go interrupts its own threads; others ignore it unless they wait
        // for it.
        (libc::SYS_tgkill, vec![ne(2, libc::SIGURG)?]),
        // Limits of itself alone.
        (libc::SYS_prlimit64, vec![ne(0, 0)?]),
        // Signals that the kernel would send to another process when a file becomes ready.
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
            // The last one types into a terminal as its user would.
            vec![eq(1, FIOSETOWN)?, eq(1, SIOCSPGRP)?, eq(1, TIOCSTI)?],
        ),
    ])
}

/// `ioctl_tty(2)`: puts a character into a terminal's input.
const TIOCSTI: u32 = 0x5412;

/// A rule on the lower half of an argument, which is all that these calls look at.
fn argument(
    at: u8,
    operator: SeccompCmpOp,
    value: u32,
) -> Result<SeccompRule, seccompiler::BackendError> {
    let length = SeccompCmpArgLen::Dword;
    let condition = SeccompCondition::new(at, length, operator, value.into())?;
    SeccompRule::new(vec![condition])
}

/// Instructions that answer calls with [`X32`] and let the rest of the filter see all others.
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
    fn a_filter_fits_the_kernel() {
        for files in [FileConfinement::Hidden, FileConfinement::Reachable] {
            // BPF_MAXINSNS, as the kernel has it.
            let length = program(files).unwrap().len();
            assert!((100..4096).contains(&length), "{length} instructions");
        }
    }
}
