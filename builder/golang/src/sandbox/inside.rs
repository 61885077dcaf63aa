//! The sandbox helper process. It is single-threaded, so each system call here affects the whole
//! process.

use super::filter::{self, FileConfinement};
use super::{
    Confinement, HELPER_ARG, Mount, MountAccess, Namespaces, Sandbox, SandboxReport,
    SandboxRequest, expand_placeholders,
};
use landlock::{
    ABI, Access as _, AccessFs, AccessNet, BitFlags, CompatLevel, Compatible as _, Ruleset,
    RulesetAttr as _, RulesetCreatedAttr as _, RulesetStatus, Scope, path_beneath_rules,
};
use nix::libc;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::{chdir, getegid, geteuid, getppid, pivot_root};
use std::io::{self, Read as _, Write as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The user and group ID of the program inside its namespaces.
const INSIDE_ID: u32 = 1000;

/// Devices available to every program.
const DEVICES: [&str; 3] = ["/dev/null", "/dev/zero", "/dev/urandom"];

/// Entry point of the sandbox helper. Returns immediately in a normal process and never returns in
/// the helper. Call it first in `main`, before spawning any threads.
pub fn sandbox_main() {
    if std::env::args_os()
        .nth(1)
        .is_none_or(|arg| arg != HELPER_ARG)
    {
        return;
    }
    let code = match run_request() {
        Ok(code) => code,
        Err(why) => {
            // If the parent is gone, there is nowhere to report the error.
            let _ = write_report(&SandboxReport::Failed(why));
            1
        }
    };
    std::process::exit(code);
}

/// Reads the request, confines this process, runs the program and returns its exit code.
fn run_request() -> Result<i32, String> {
    let mut text = Vec::new();
    io::stdin()
        .read_to_end(&mut text)
        .map_err(|error| format!("reading the request: {error}"))?;
    let SandboxRequest { sandbox, parent } =
        serde_json::from_slice(&text).map_err(|error| format!("reading the request: {error}"))?;
    die_with(parent)?;
    close_inherited_files();

    let inside = match sandbox.namespaces {
        Namespaces::Try => enter_namespaces(),
        Namespaces::Avoid => false,
    };
    if inside {
        // Gaining capabilities in the new user namespace clears the parent-death signal (prctl(2)).
        die_with(parent)?;
        build_root(&sandbox)?;
    }
    let path = |mount: &Mount| {
        if inside {
            mount.inside.clone()
        } else {
            mount.host.clone()
        }
    };
    let restricted = apply_landlock(&sandbox.mounts, path);
    if let (false, Err(why)) = (inside, &restricted) {
        write_report(&SandboxReport::Unsupported(why.clone()))
            .map_err(|error| format!("reporting: {error}"))?;
        return Ok(1);
    }
    // Install the filter last, because it denies the calls used above.
    let files = if inside {
        FileConfinement::Hidden
    } else {
        FileConfinement::Reachable
    };
    let filter = filter::install_filter(files).is_ok();
    let confinement = if inside {
        Confinement::Namespaces {
            landlock: restricted.is_ok(),
            filter,
        }
    } else {
        Confinement::Landlock { filter }
    };

    let expand = |text: &str| {
        expand_placeholders(text, &sandbox.mounts, |mount| {
            if inside { &mount.inside } else { &mount.host }
        })
    };
    let (program, arguments) = sandbox
        .argv
        .split_first()
        .ok_or("there is no program to run")?;
    let mut command = Command::new(expand(program));
    command
        .args(arguments.iter().map(|text| expand(text)))
        .env_clear()
        .envs(
            sandbox
                .env
                .iter()
                .map(|(name, value)| (name, expand(value))),
        )
        .current_dir(expand(&sandbox.cwd))
        .stdin(std::process::Stdio::null());
    die_with_this_process(&mut command);
    let mut child = command
        .spawn()
        .map_err(|error| format!("starting {}: {error}", expand(program)))?;
    let status = child
        .wait()
        .map_err(|error| format!("waiting for {program}: {error}"))?;
    write_report(&SandboxReport::Confined(confinement))
        .map_err(|error| format!("reporting: {error}"))?;
    Ok(status
        .code()
        .unwrap_or_else(|| 128 + status.signal().unwrap_or(0)))
}

/// Writes the report line for the parent, after all of the program's output.
fn write_report(report: &SandboxReport) -> io::Result<()> {
    let mut line = vec![b'\n'];
    line.extend(serde_json::to_vec(report)?);
    let mut stdout = io::stdout();
    stdout.write_all(&line)?;
    stdout.flush()
}

/// Sets the parent-death signal and checks that the parent is still alive.
fn die_with(parent: u32) -> Result<(), String> {
    set_pdeathsig(Signal::SIGKILL).map_err(|error| format!("PR_SET_PDEATHSIG: {error}"))?;
    if u32::try_from(getppid().as_raw()) == Ok(parent) {
        Ok(())
    } else {
        Err("the parent process is gone".to_owned())
    }
}

/// Sets the parent-death signal for the program. This happens between fork and exec, because fork
/// clears it.
#[allow(unsafe_code)]
fn die_with_this_process(command: &mut Command) {
    // SAFETY: this process is single-threaded, so the forked child has no restrictions. It only
    // makes one prctl system call.
    unsafe {
        command.pre_exec(|| set_pdeathsig(Signal::SIGKILL).map_err(io::Error::from));
    }
}

/// Marks all but the standard file descriptors close-on-exec, since imgbuild's parent may have
/// leaked some. Has no effect before Linux 5.11.
#[allow(unsafe_code)]
fn close_inherited_files() {
    const FIRST: u32 = 3;
    // SAFETY: the call takes three integers and only marks file descriptors close-on-exec.
    unsafe {
        libc::syscall(
            libc::SYS_close_range,
            FIRST,
            u32::MAX,
            libc::CLOSE_RANGE_CLOEXEC,
        );
    }
}

/// Enters new namespaces, or returns false if the host does not allow it. After a failure the
/// process may be left in a user namespace without capabilities, where landlock still works.
fn enter_namespaces() -> bool {
    let (user, group) = (geteuid(), getegid());
    let flags = CloneFlags::CLONE_NEWUSER
        | CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWPID
        | CloneFlags::CLONE_NEWIPC
        | CloneFlags::CLONE_NEWUTS;
    if unshare(flags).is_err() {
        return false;
    }
    // Some systems allow namespaces but grant no capabilities in them (AppArmor's restriction on
    // unprivileged user namespaces). Writing the maps or the first mount then fails.
    fs_err::write("/proc/self/setgroups", "deny").is_ok()
        && fs_err::write("/proc/self/uid_map", format!("{INSIDE_ID} {user} 1")).is_ok()
        && fs_err::write("/proc/self/gid_map", format!("{INSIDE_ID} {group} 1")).is_ok()
        && mount(
            None::<&str>,
            "/",
            None::<&str>,
            MsFlags::MS_REC | MsFlags::MS_PRIVATE,
            None::<&str>,
        )
        .is_ok()
}

/// Builds a read-only root with the mounts and devices, and pivots into it.
fn build_root(sandbox: &Sandbox) -> Result<(), String> {
    let root = &sandbox.root;
    let say = |what: &str, path: &Path, error: &dyn std::fmt::Display| {
        format!("{what} {}: {error}", path.display())
    };
    let plain = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    mount(Some("tmpfs"), root, Some("tmpfs"), plain, Some("mode=0755"))
        .map_err(|error| say("mounting a tmpfs on", root, &error))?;

    let devices = DEVICES.map(|device| {
        (
            PathBuf::from(device),
            device.into(),
            MountAccess::Write,
            true,
        )
    });
    let mounts = sandbox.mounts.iter().map(|mount| {
        let Mount {
            host,
            inside,
            access,
            ..
        } = mount;
        (host.clone(), inside.clone(), *access, false)
    });
    for (host, inside, access, device) in devices.into_iter().chain(mounts) {
        let relative = inside.trim_prefix("/");
        let target = root.join(relative);
        let is_dir = fs_err::metadata(&host)
            .map_err(|error| error.to_string())?
            .is_dir();
        let dir = if is_dir {
            Some(target.as_path())
        } else {
            target.parent()
        };
        if let Some(dir) = dir {
            fs_err::create_dir_all(dir).map_err(|error| error.to_string())?;
        }
        if !is_dir {
            fs_err::write(&target, "").map_err(|error| error.to_string())?;
        }
        let bind = MsFlags::MS_BIND | MsFlags::MS_REC;
        mount(Some(&host), &target, None::<&str>, bind, None::<&str>)
            .map_err(|error| say("binding", &host, &error))?;
        // The host mount's flags are locked in a user namespace and must be passed again.
        let mut flags = MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_NOSUID;
        if !device {
            flags |= MsFlags::MS_NODEV;
        }
        if access == MountAccess::Read {
            flags |= MsFlags::MS_RDONLY;
        }
        flags |= locked_mount_flags(&target)?;
        mount(None::<&str>, &target, None::<&str>, flags, None::<&str>)
            .map_err(|error| say("restricting", &inside, &error))?;
    }

    chdir(root).map_err(|error| say("entering", root, &error))?;
    // This form of the call stacks the old root on the new one, so that it can be detached.
    pivot_root(".", ".").map_err(|error| say("changing the root to", root, &error))?;
    umount2(".", MntFlags::MNT_DETACH).map_err(|error| format!("leaving the old root: {error}"))?;
    chdir("/").map_err(|error| format!("entering the new root: {error}"))?;
    let sealed = MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY | plain;
    mount(None::<&str>, "/", None::<&str>, sealed, None::<&str>)
        .map_err(|error| format!("sealing the new root: {error}"))
}

/// Returns the flags of the mount at `path` that a remount must preserve. `relatime` needs no flag,
/// because a remount without atime flags leaves that setting unchanged (mount(2), MS_REMOUNT).
fn locked_mount_flags(path: &Path) -> Result<MsFlags, String> {
    let have = statvfs(path)
        .map_err(|error| format!("querying {}: {error}", path.display()))?
        .flags();
    let pairs = [
        (FsFlags::ST_RDONLY, MsFlags::MS_RDONLY),
        (FsFlags::ST_NODEV, MsFlags::MS_NODEV),
        (FsFlags::ST_NOEXEC, MsFlags::MS_NOEXEC),
        (FsFlags::ST_NOATIME, MsFlags::MS_NOATIME),
        (FsFlags::ST_NODIRATIME, MsFlags::MS_NODIRATIME),
    ];
    Ok(pairs
        .into_iter()
        .filter(|(flag, _)| have.contains(*flag))
        .map(|(_, flag)| flag)
        .collect())
}

/// Confines this process and its children with landlock, as far as the kernel's ABI version allows:
/// files always, TCP from version 4, and signals and abstract sockets from version 6.
fn apply_landlock(mounts: &[Mount], path: impl Fn(&Mount) -> PathBuf) -> Result<(), String> {
    let abi = ABI::V6;
    let every = AccessFs::from_all(abi);
    let of = |wanted: MountAccess| -> BitFlags<AccessFs> {
        match wanted {
            MountAccess::Read => AccessFs::from_read(abi),
            MountAccess::Write => every & !AccessFs::Execute,
        }
    };
    let paths = |wanted: MountAccess| {
        let devices = DEVICES.iter().map(PathBuf::from);
        mounts
            .iter()
            .filter(|mount| mount.access == wanted)
            .map(&path)
            .chain(devices.filter(|_| wanted == MountAccess::Write))
            .collect::<Vec<_>>()
    };
    let text = |error: &dyn std::fmt::Display| error.to_string();
    let status = Ruleset::default()
        .set_compatibility(CompatLevel::BestEffort)
        .handle_access(every)
        .and_then(|rules| rules.handle_access(AccessNet::from_all(abi)))
        .and_then(|rules| rules.scope(Scope::from_all(abi)))
        .and_then(Ruleset::create)
        .map_err(|error| text(&error))?
        .add_rules(path_beneath_rules(
            paths(MountAccess::Read),
            of(MountAccess::Read),
        ))
        .and_then(|rules| {
            rules.add_rules(path_beneath_rules(
                paths(MountAccess::Write),
                of(MountAccess::Write),
            ))
        })
        .and_then(|rules| rules.restrict_self())
        .map_err(|error| text(&error))?;
    if status.ruleset == RulesetStatus::NotEnforced {
        return Err("the kernel lacks it, or a system call filter blocks it".to_owned());
    }
    Ok(())
}
