//! QEMU command lines for the machines that can run an image.
//!
//! A VM boots from its disk with its own firmware. A Raspberry Pi's firmware cannot be emulated, so
//! the kernel, initramfs, device tree and command line named in config.txt are extracted from the
//! image's boot partition and passed to QEMU. From the kernel's first instruction on, everything
//! comes from the image. There are two kinds of emulation: QEMU's generic `virt` board (fast,
//! virtio network) and its Pi models (slow, SD card, USB network).

mod arguments;
mod data_disks;

pub(crate) use arguments::EscapedPath;
pub use data_disks::LabDisk;

use crate::accel::Accelerator;
use crate::firmware::{FirmwareKeys, MachineFirmware, UefiFirmware};
use crate::hardware::{Hardware, Mainboard};
use crate::journal;
use crate::unlock::{self, TPM_SOCKET, UnlockMethod};
use arguments::QemuArguments;
use imgbuild_base::{AnyError, Arch, Failure, Tree};
use std::ffi::OsString;
use std::path::PathBuf;

/// The target of an image and the way it is emulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MachineKind {
    /// A virtual machine that boots with its own firmware.
    Virtual(Hardware),
    /// QEMU's generic ARM board, booting the Pi image's kernel directly.
    PiOnVirt(Arch),
    /// QEMU's model of a Raspberry Pi 2 B (armhf).
    Raspi2b,
    /// QEMU's model of a Raspberry Pi 3 B (arm64).
    Raspi3b,
}

/// Whether Pi images run on QEMU's model of the board or on its fast generic one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Emulation {
    #[default]
    Fast,
    /// The closest model of the real board.
    Board,
}

impl MachineKind {
    /// Returns the machine for a VM image with this firmware, if one exists.
    pub const fn for_vm(arch: Arch, firmware: MachineFirmware) -> Option<Self> {
        match (Mainboard::of(arch), firmware) {
            (None, _) | (Some(Mainboard::Arm), MachineFirmware::Bios) => None,
            (Some(board), _) => Some(Self::Virtual(Hardware::fastest(board, firmware))),
        }
    }

    /// Returns the machine for a Pi image, or `None` for amd64.
    pub const fn for_pi(arch: Arch, emulation: Emulation) -> Option<Self> {
        Some(match (arch, emulation) {
            (Arch::Armhf, Emulation::Board) => Self::Raspi2b,
            (Arch::Arm64, Emulation::Board) => Self::Raspi3b,
            (Arch::Arm64 | Arch::Armhf, Emulation::Fast) => Self::PiOnVirt(arch),
            (Arch::Amd64, _) => return None,
        })
    }

    /// Returns the machine's architecture.
    pub const fn arch(self) -> Arch {
        match self {
            Self::Virtual(hardware) => hardware.board.arch(),
            Self::Raspi3b => Arch::Arm64,
            Self::PiOnVirt(arch) => arch,
            Self::Raspi2b => Arch::Armhf,
        }
    }

    /// Returns the QEMU binary and the Debian package that provides it.
    pub const fn qemu_program(self) -> (&'static str, &'static str) {
        match self.arch() {
            Arch::Amd64 => ("qemu-system-x86_64", "qemu-system-x86"),
            Arch::Arm64 => ("qemu-system-aarch64", "qemu-system-arm"),
            Arch::Armhf => ("qemu-system-arm", "qemu-system-arm"),
        }
    }

    /// Whether the firmware passes the lab's credentials to systemd, which is needed to read the
    /// journal.
    pub const fn has_journal(self) -> bool {
        match self {
            Self::Virtual(_) => true,
            Self::PiOnVirt(_) | Self::Raspi2b | Self::Raspi3b => false,
        }
    }

    /// Returns the default memory size in MiB.
    pub const fn default_memory_mib(self) -> u32 {
        match self {
            Self::Virtual(hardware) => match hardware.board {
                Mainboard::Pc | Mainboard::Q35 => 256,
                Mainboard::Arm => 512,
            },
            Self::PiOnVirt(_) => 512,
            // The models have the board's fixed amount of memory.
            Self::Raspi2b | Self::Raspi3b => 1024,
        }
    }
}

/// A machine that is ready to start.
#[derive(Clone, Debug)]
pub struct Machine {
    pub kind: MachineKind,
    pub accelerator: Accelerator,
    pub disk: PathBuf,
    pub data_disks: Vec<LabDisk>,
    pub memory: u32,
    pub cpus: u16,
    pub mac: [u8; 6],
    /// The switch socket to connect to.
    pub network: PathBuf,
    /// The network's MTU in bytes.
    pub mtu: u16,
    /// Path of the console log.
    pub console: PathBuf,
    /// Unix socket for connecting to the console.
    pub console_socket: PathBuf,
    /// Path of the journal FIFOs, without extension.
    pub journal: PathBuf,
    /// Per-machine directory for firmware variables and files extracted from the image.
    pub scratch: PathBuf,
    /// Clock value at power-on (`-rtc base=`). Defaults to the host's time.
    pub clock: Option<String>,
    pub unlock: Option<UnlockMethod>,
}

impl Machine {
    /// Returns the QEMU arguments. `boot` is the content of the disk's boot partition, needed only
    /// for Pi images.
    pub fn arguments(&self, boot: Option<&Tree>) -> Result<Vec<OsString>, AnyError> {
        let mut args = QemuArguments::default();
        args.add(["-nodefaults", "-display", "none", "-monitor", "none"]);
        self.add_processors(&mut args);
        args.add_option(
            "-chardev",
            format!(
                "socket,id=console,path={},server=on,wait=off,logfile={},logappend=on",
                EscapedPath(&self.console_socket),
                EscapedPath(&self.console)
            ),
        );
        args.add_option(
            "-netdev",
            format!(
                "stream,id=net0,server=off,addr.type=unix,addr.path={}",
                EscapedPath(&self.network)
            ),
        );
        if let Some(clock) = &self.clock {
            args.add_option("-rtc", format!("base={clock}"));
        }
        match self.kind {
            MachineKind::Virtual(hardware) => self.add_virtual_machine(&mut args, &hardware)?,
            MachineKind::PiOnVirt(arch) => self.add_pi_on_virt(&mut args, arch, boot)?,
            MachineKind::Raspi2b => self.add_raspi_board(&mut args, "bcm2836-rpi-2-b.dtb", boot)?,
            MachineKind::Raspi3b => self.add_raspi_board(&mut args, "bcm2837-rpi-3-b.dtb", boot)?,
        }
        self.add_unlock_devices(&mut args)?;
        let device = match self.kind {
            MachineKind::Virtual(_) => "virtio-blk-pci",
            MachineKind::PiOnVirt(_) => "virtio-blk-device",
            MachineKind::Raspi2b | MachineKind::Raspi3b => "usb-storage",
        };
        data_disks::attach_all(&mut args, &self.data_disks, device, &self.scratch)?;
        Ok(args.0)
    }

    fn add_processors(&self, args: &mut QemuArguments) {
        let chip = match self.kind {
            MachineKind::Raspi2b => "bcm2836",
            MachineKind::Raspi3b => "bcm2837",
            MachineKind::Virtual(_) | MachineKind::PiOnVirt(_) => {
                args.add(["-accel", self.accelerator.qemu_name()]);
                return args.add_option("-smp", self.cpus.to_string());
            }
        };
        // These models always have four CPUs. With one thread each, even the disabled ones wake up
        // for every TLB flush.
        args.add(["-accel", "tcg,thread=single"]);
        args.add_option(
            "-global",
            format!("{chip}.enabled-cpus={}", self.board_cpus()),
        );
    }

    fn board_cpus(&self) -> u16 {
        self.cpus.min(4)
    }

    fn add_unlock_devices(&self, args: &mut QemuArguments) -> std::io::Result<()> {
        match (&self.unlock, self.kind) {
            (None, _) => {}
            (Some(UnlockMethod::Tpm), kind) => {
                let socket = self.scratch.join(TPM_SOCKET);
                args.add_option(
                    "-chardev",
                    format!("socket,id=tpm,path={}", EscapedPath(&socket)),
                );
                args.add(["-tpmdev", "emulator,id=tpm0,chardev=tpm"]);
                let device = match kind.arch() {
                    Arch::Amd64 => "tpm-crb,tpmdev=tpm0",
                    Arch::Arm64 | Arch::Armhf => "tpm-tis-device,tpmdev=tpm0",
                };
                args.add(["-device", device]);
            }
            (Some(UnlockMethod::Key(key)), MachineKind::Virtual(_)) => {
                let file = unlock::key_file(key, &self.scratch)?;
                args.add_option(
                    "-fw_cfg",
                    format!("name=opt/imgbuild/state-key,file={}", EscapedPath(&file)),
                );
            }
            (Some(UnlockMethod::Key(key)), kind) => {
                let file = unlock::write_key_medium(key, &self.scratch)?;
                args.add_option(
                    "-drive",
                    format!("file={},format=raw,if=none,id=key", EscapedPath(&file)),
                );
                let device = match kind {
                    MachineKind::PiOnVirt(_) => "virtio-blk-device,drive=key",
                    _ => "usb-storage,drive=key",
                };
                args.add(["-device", device]);
            }
        }
        Ok(())
    }

    fn add_virtual_machine(
        &self,
        args: &mut QemuArguments,
        hardware: &Hardware,
    ) -> Result<(), AnyError> {
        args.add(["-machine", hardware.qemu_machine()]);
        args.add(["-cpu", self.accelerator.cpu_model(hardware.board.arch())]);
        args.add_option("-m", self.memory.to_string());
        // By default, QEMU boots its bundled SeaBIOS.
        if let MachineFirmware::Uefi(keys) = hardware.firmware {
            self.add_firmware(args, hardware.board, keys)?;
        }
        self.add_drive(args);
        for device in hardware.qemu_devices(&self.mac_text(), self.mtu) {
            args.add_option("-device", device);
        }
        for words in hardware.identity {
            args.add(["-smbios", words]);
        }
        if let Some(word) = self.accelerator.kernel_argument() {
            // smbios-type-11(7): systemd-boot reads the first, a unified kernel image the second.
            for reader in ["boot", "stub"] {
                let value = format!("io.systemd.{reader}.kernel-cmdline-extra={word}");
                args.add_option("-smbios", format!("type=11,value={value}"));
            }
        }
        self.add_journal_port(args);
        if hardware.serial {
            args.add(["-serial", "chardev:console"]);
        } else {
            args.add(["-serial", "none"]);
            // The node also reports on this console, but the kernel does not use it automatically.
            args.add(["-device", "virtconsole,chardev=console"]);
        }
        Ok(())
    }

    fn add_pi_on_virt(
        &self,
        args: &mut QemuArguments,
        arch: Arch,
        boot: Option<&Tree>,
    ) -> Result<(), AnyError> {
        args.add(["-machine", "virt", "-cpu", self.accelerator.cpu_model(arch)]);
        args.add_option("-m", self.memory.to_string());
        let command_line = self.add_boot_files(args, boot)?;
        let words: Vec<&str> = command_line
            .split_whitespace()
            .filter(|word| !word.starts_with("console=") && !word.starts_with("cma="))
            .chain(["console=ttyAMA0"])
            .collect();
        args.add_option("-append", words.join(" "));
        self.add_drive(args);
        args.add(["-device", "virtio-blk-device,drive=disk0"]);
        let mac = self.mac_text();
        args.add_option(
            "-device",
            format!("virtio-net-device,netdev=net0,mac={mac}"),
        );
        args.add(["-device", "virtio-rng-device"]);
        args.add(["-serial", "chardev:console"]);
        Ok(())
    }

    fn add_raspi_board(
        &self,
        args: &mut QemuArguments,
        device_tree: &str,
        boot: Option<&Tree>,
    ) -> Result<(), AnyError> {
        let model = match self.kind {
            MachineKind::Raspi2b => "raspi2b",
            _ => "raspi3b",
        };
        args.add(["-machine", model]);
        let command_line = self.add_boot_files(args, boot)?;
        // These models reset immediately when the watchdog is enabled, and the kernel must not
        // wait for disabled CPUs.
        let cpus = self.board_cpus();
        let command_line = format!("{command_line} systemd.watchdog_sec=0 nr_cpus={cpus}");
        args.add_option("-append", command_line);
        let config = self.read_boot_file(boot, "config.txt")?;
        let file = self.extract_boot_file(boot, &with_os_prefix(&config, device_tree))?;
        args.add_option("-dtb", file);
        args.add_option(
            "-drive",
            format!("file={},format=raw,if=sd", EscapedPath(&self.disk)),
        );
        args.add_option(
            "-device",
            format!("usb-net,netdev=net0,mac={}", self.mac_text()),
        );
        if self.kind == MachineKind::Raspi3b {
            // Debian's device tree makes the mini UART (the second one) the console.
            args.add(["-serial", "null"]);
        }
        args.add(["-serial", "chardev:console"]);
        Ok(())
    }

    /// Passes the kernel and initramfs to QEMU and returns the command line, all as named in the
    /// boot partition's config.txt.
    fn add_boot_files(
        &self,
        args: &mut QemuArguments,
        boot: Option<&Tree>,
    ) -> Result<String, AnyError> {
        let config = self.read_boot_file(boot, "config.txt")?;
        let path = |key| config_txt_value(&config, key).map(|name| with_os_prefix(&config, name));
        let kernel = path("kernel=").unwrap_or_else(|| "kernel7.img".to_owned());
        args.add_option("-kernel", self.extract_boot_file(boot, &kernel)?);
        if let Some(initramfs) = path("initramfs ") {
            args.add_option("-initrd", self.extract_boot_file(boot, &initramfs)?);
        }
        let command_line = path("cmdline=").unwrap_or_else(|| "cmdline.txt".to_owned());
        let command_line = self.read_boot_file(boot, &command_line)?;
        let mut words = vec![command_line.trim()];
        words.extend(self.accelerator.kernel_argument());
        Ok(words.join(" "))
    }

    fn read_boot_file(&self, boot: Option<&Tree>, file: &str) -> Result<String, AnyError> {
        let bytes = boot
            .and_then(|tree| tree.file(file))
            .ok_or_else(|| self.missing_file_error(file))?;
        Ok(String::from_utf8_lossy(bytes).into_owned())
    }

    fn extract_boot_file(&self, boot: Option<&Tree>, file: &str) -> Result<PathBuf, AnyError> {
        let bytes = boot
            .and_then(|tree| tree.file(file))
            .ok_or_else(|| self.missing_file_error(file))?;
        let path = self.scratch.join(file.replace('/', "_"));
        fs_err::write(&path, bytes)?;
        Ok(path)
    }

    fn missing_file_error(&self, file: &str) -> AnyError {
        Failure::Cluster.error(format!(
            "the boot partition of {} has no {file}, so it cannot be started in QEMU",
            self.disk.display()
        ))
    }

    fn add_drive(&self, args: &mut QemuArguments) {
        let disk = EscapedPath(&self.disk);
        args.add_option("-drive", format!("file={disk},format=raw,if=none,id=disk0"));
    }

    /// Adds the journal port and the credentials for the unit that serves it.
    fn add_journal_port(&self, args: &mut QemuArguments) {
        for credential in journal::credentials() {
            args.add_option("-smbios", credential);
        }
        let pipes = EscapedPath(&self.journal);
        args.add_option("-chardev", format!("pipe,id=journal,path={pipes}"));
        args.add(["-device", "virtio-serial-pci"]);
        let port = format!("virtserialport,chardev=journal,name={}", journal::PORT);
        args.add_option("-device", port);
    }

    fn add_firmware(
        &self,
        args: &mut QemuArguments,
        board: Mainboard,
        keys: FirmwareKeys,
    ) -> Result<(), AnyError> {
        let arch = board.arch();
        let installed = |keys| {
            let firmware = UefiFirmware::of(arch, keys);
            firmware.installed_paths().ok_or_else(|| {
                let looked: Vec<&str> = firmware.pairs.iter().map(|(code, _)| *code).collect();
                Failure::Cluster.error(format!(
                    "no UEFI firmware for {arch} was found (looked for {}): install the package {}",
                    looked.join(", "),
                    firmware.package
                ))
            })
        };
        let (mut code, vars) = installed(keys)?;
        match (board, keys) {
            // Only system management mode may write to the firmware's variables.
            (Mainboard::Q35, FirmwareKeys::Microsoft | FirmwareKeys::Own) => {
                args.add(["-global", "driver=cfi.pflash01,property=secure,value=on"]);
            }
            // The old chipset has no system management mode. The firmware for machines without keys
            // also verifies signatures if the variables contain keys.
            (Mainboard::Pc, FirmwareKeys::Microsoft | FirmwareKeys::Own) => {
                (code, _) = installed(FirmwareKeys::None)?
            }
            _ => {}
        }
        let own = self.scratch.join("uefi-vars.fd");
        if !own.exists() {
            // Debian ships the template read-only, but the copy must be writable.
            fs_err::write(&own, fs_err::read(vars)?)?;
        }
        args.add_option(
            "-drive",
            format!("if=pflash,format=raw,unit=0,readonly=on,file={code}"),
        );
        args.add_option(
            "-drive",
            format!("if=pflash,format=raw,unit=1,file={}", EscapedPath(&own)),
        );
        Ok(())
    }

    fn mac_text(&self) -> String {
        let parts: Vec<String> = self.mac.iter().map(|byte| format!("{byte:02x}")).collect();
        parts.join(":")
    }
}

/// Returns the value from the last line of config.txt that starts with `key`.
fn config_txt_value<'a>(config: &'a str, key: &str) -> Option<&'a str> {
    let rest = config.lines().rev().find_map(|line| line.strip_prefix(key));
    rest?.split_whitespace().next()
}

/// Prepends `os_prefix` to `name`, as the firmware does for the kernel, initramfs, command line and
/// device tree.
fn with_os_prefix(config: &str, name: &str) -> String {
    format!(
        "{}{name}",
        config_txt_value(config, "os_prefix=").unwrap_or_default()
    )
}

#[cfg(test)]
mod tests;
