//! Detects whether hardware virtualisation really works.
//!
//! `/dev/kvm` can exist and accept a virtual machine, yet run no instructions or fail on some of
//! them (nested or emulated virtualisation). So we probe with a real guest: the UEFI firmware that
//! the images boot with, on a machine without disks. It exercises real, protected and long mode and
//! the floating-point unit, then reports on its serial console that there is nothing to boot. If
//! that happens in time under KVM, KVM is used; otherwise QEMU emulates (TCG). `--accelerator`
//! skips this probe.

use crate::firmware;
use imgbuild_base::Arch;
use imgbuild_operate::process::ChildProcess;
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The QEMU accelerator that runs guests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Accelerator {
    Kvm,
    Tcg,
}

impl Accelerator {
    /// Returns the value for QEMU's `-accel`.
    pub const fn qemu_name(self) -> &'static str {
        match self {
            Self::Kvm => "kvm",
            Self::Tcg => "tcg",
        }
    }

    /// Returns the value for QEMU's `-cpu` on a generic machine: the host's CPU, or the newest
    /// model without the features that are expensive to emulate.
    ///
    /// Measured in CPU seconds of a node's first boot, with two machines running concurrently. On
    /// amd64, ERMS makes the kernel prefer `rep movsb`, which QEMU emulates byte by byte (disabling
    /// it saves 6 %), and five-level paging lengthens page walks. On arm64, pointer authentication
    /// needs a software cipher and SVE's long vectors need loops. The other features of `max` save
    /// a third compared to a Cortex-A53 (no page table switch on each user memory access, and TLB
    /// range invalidation).
    pub const fn cpu_model(self, guest: Arch) -> &'static str {
        match (self, guest) {
            (Self::Kvm, _) => "host",
            (Self::Tcg, Arch::Amd64) => "max,-erms,-la57",
            (Self::Tcg, Arch::Arm64) => "max,pauth=off,sve=off",
            (Self::Tcg, Arch::Armhf) => "max",
        }
    }

    /// Returns an extra kernel argument. QEMU reuses more translations if libraries have the same
    /// address in all processes, which shortens a first boot by a fifth on amd64 and a twelfth on
    /// armhf.
    pub(crate) const fn kernel_argument(self) -> Option<&'static str> {
        match self {
            Self::Kvm => None,
            Self::Tcg => Some("norandmaps"),
        }
    }
}

/// Timeout for the probe guest, which takes about two seconds on working hardware.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// Text that the firmware prints when it starts looking for a boot device.
const SIGN_OF_LIFE: &[u8] = b"BdsDxe";

/// Returns the only architecture among `guests` that KVM may run: this machine's, or else the first.
pub(crate) fn accelerated_arch(guests: impl Iterator<Item = Arch>) -> Option<Arch> {
    let host = if cfg!(target_arch = "x86_64") {
        Arch::Amd64
    } else {
        Arch::Arm64
    };
    guests.min_by_key(|guest| *guest != host)
}

/// Chooses KVM if the guest has this machine's architecture and a probe guest runs, and TCG
/// otherwise. `scratch` is a directory for the probe's files.
pub fn choose(guest: Arch, scratch: &Path) -> Accelerator {
    let native = cfg!(target_arch = "x86_64") && guest == Arch::Amd64;
    if native
        && Path::new("/dev/kvm").exists()
        && probe_boots(Accelerator::Kvm, scratch).unwrap_or(false)
    {
        Accelerator::Kvm
    } else {
        Accelerator::Tcg
    }
}

/// Runs the probe guest and returns whether it booted in time.
fn probe_boots(accelerator: Accelerator, scratch: &Path) -> io::Result<bool> {
    let Some((code, _)) = firmware::find_installed(Arch::Amd64) else {
        return Ok(false);
    };
    run_guest(accelerator, scratch, Path::new(code), PROBE_TIMEOUT)
}

fn run_guest(
    accelerator: Accelerator,
    scratch: &Path,
    firmware: &Path,
    patience: Duration,
) -> io::Result<bool> {
    let console = scratch.join(format!("probe-{}.log", accelerator.qemu_name()));
    let cpu = accelerator.cpu_model(Arch::Amd64);
    let mut command = Command::new("qemu-system-x86_64");
    command
        .args(["-machine", "q35", "-cpu", cpu, "-m", "128"])
        .args(["-display", "none", "-nodefaults", "-no-reboot"])
        .args(["-accel", accelerator.qemu_name(), "-drive"])
        .arg(format!(
            "if=pflash,format=raw,unit=0,readonly=on,file={}",
            firmware.display()
        ))
        .arg("-serial")
        .arg(format!("file:{}", console.display()))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let mut guest = ChildProcess::start(&mut command)?;
    let deadline = Instant::now() + patience;
    while guest.is_running() && Instant::now() < deadline {
        let message = fs_err::read(&console).unwrap_or_default();
        if message
            .windows(SIGN_OF_LIFE.len())
            .any(|text| text == SIGN_OF_LIFE)
        {
            return Ok(true);
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_distinguishes_a_running_guest_from_a_hung_one() {
        let dir = tempfile::tempdir().unwrap();
        let (code, _) = firmware::find_installed(Arch::Amd64).expect("ovmf is installed");
        let patience = Duration::from_mins(2);
        let tcg = Accelerator::Tcg;
        assert!(run_guest(tcg, dir.path(), Path::new(code), patience).unwrap());
        // Firmware that only spins: `jmp $` at the reset vector.
        let mut spin = vec![0x90; 64 << 10];
        let reset = spin.len() - 16;
        spin[reset..reset + 2].copy_from_slice(&[0xeb, 0xfe]);
        let file = dir.path().join("spin.fd");
        fs_err::write(&file, spin).unwrap();
        fs_err::remove_file(dir.path().join("probe-tcg.log")).unwrap();
        assert!(!run_guest(tcg, dir.path(), &file, Duration::from_secs(1)).unwrap());
    }
}
