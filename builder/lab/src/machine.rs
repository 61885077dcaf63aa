//! The machines QEMU can put an image into, as command lines.
//!
//! A VM boots by its own firmware from its disk. A Raspberry Pi's firmware cannot be emulated,
//! so kernel, initramfs, device tree and command line are taken from the image's own boot
//! partition, as config.txt names them, and handed to QEMU; everything after the kernel's
//! first instruction is the image's own. Two kinds of emulation exist: QEMU's generic `virt`
//! board (fast, network by virtio) and its models of the Pi (slow, SD card, network by USB).

use crate::accel::Accelerator;
use crate::firmware::{FirmwareKeys, MachineFirmware, UefiFirmware};
use crate::hardware::{Hardware, Mainboard};
use crate::journal;
use crate::unlock::{self, TPM_SOCKET, Unlock};
use imgbuild_base::{AnyError, Arch, Failure, Tree};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// What an image was made for and how it is emulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MachineKind {
    /// A virtual machine, which starts by its own firmware.
    Virtual(Hardware),
    /// QEMU's generic ARM board with the Pi image's kernel handed over.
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
    /// The machine for an image of a VM that this firmware starts; `None` when there is none.
    #[must_use]
    pub const fn for_vm(arch: Arch, firmware: MachineFirmware) -> Option<Self> {
        match (Mainboard::of(arch), firmware) {
            (None, _) | (Some(Mainboard::Arm), MachineFirmware::Bios) => None,
            (Some(board), _) => Some(Self::Virtual(Hardware::plain(board, firmware))),
        }
    }

    /// The machine for a Pi's image; `None` when there is none (one for amd64).
    #[must_use]
    pub const fn for_pi(arch: Arch, emulation: Emulation) -> Option<Self> {
        Some(match (arch, emulation) {
            (Arch::Armhf, Emulation::Board) => Self::Raspi2b,
            (Arch::Arm64, Emulation::Board) => Self::Raspi3b,
            (Arch::Arm64 | Arch::Armhf, Emulation::Fast) => Self::PiOnVirt(arch),
            (Arch::Amd64, _) => return None,
        })
    }

    /// The architecture it executes.
    #[must_use]
    pub const fn arch(self) -> Arch {
        match self {
            Self::Virtual(hardware) => hardware.board.arch(),
            Self::Raspi3b => Arch::Arm64,
            Self::PiOnVirt(arch) => arch,
            Self::Raspi2b => Arch::Armhf,
        }
    }

    /// The QEMU program and the Debian package that has it.
    #[must_use]
    pub const fn program(self) -> (&'static str, &'static str) {
        match self.arch() {
            Arch::Amd64 => ("qemu-system-x86_64", "qemu-system-x86"),
            Arch::Arm64 => ("qemu-system-aarch64", "qemu-system-arm"),
            Arch::Armhf => ("qemu-system-arm", "qemu-system-arm"),
        }
    }

    /// Whether its firmware hands on what the lab has for systemd, so that its journal can be asked for.
    #[must_use]
    pub const fn has_journal(self) -> bool {
        match self {
            Self::Virtual(_) => true,
            Self::PiOnVirt(_) | Self::Raspi2b | Self::Raspi3b => false,
        }
    }

    /// Memory in MiB that suffices.
    #[must_use]
    pub const fn memory(self) -> u32 {
        match self {
            Self::Virtual(hardware) => match hardware.board {
                Mainboard::Pc | Mainboard::Q35 => 256,
                Mainboard::Arm => 512,
            },
            Self::PiOnVirt(_) => 512,
            // The models' memory is the board's and cannot be chosen.
            Self::Raspi2b | Self::Raspi3b => 1024,
        }
    }
}

/// One machine, ready to be started.
#[derive(Clone, Debug)]
pub struct Machine {
    pub kind: MachineKind,
    pub accelerator: Accelerator,
    pub disk: PathBuf,
    pub memory: u32,
    pub mac: [u8; 6],
    /// The switch's socket it is plugged into.
    pub network: PathBuf,
    /// The largest packet there, in bytes.
    pub mtu: u16,
    /// Where its console is written to.
    pub console: PathBuf,
    /// Where its console can be connected to (a unix socket).
    pub console_socket: PathBuf,
    /// The pipes through which its journal is asked for, without their endings.
    pub journal: PathBuf,
    /// A directory of its own for firmware variables and files taken from the image.
    pub scratch: PathBuf,
    /// What its clock says at power-on (`-rtc base=`), when not the host's time.
    pub clock: Option<String>,
    pub unlock: Option<Unlock>,
}

impl Machine {
    /// The arguments for QEMU. `boot` is the content of the disk's boot partition, needed for
    /// Pi images only.
    pub fn arguments(&self, boot: Option<&Tree>) -> Result<Vec<OsString>, AnyError> {
        let mut args = Arguments::default();
        args.add(["-nodefaults", "-display", "none", "-monitor", "none"]);
        self.one_processor(&mut args);
        args.pair(
            "-chardev",
            format!(
                "socket,id=console,path={},server=on,wait=off,logfile={},logappend=on",
                EscapedPath(&self.console_socket),
                EscapedPath(&self.console)
            ),
        );
        args.pair(
            "-netdev",
            format!(
                "stream,id=net0,server=off,addr.type=unix,addr.path={}",
                EscapedPath(&self.network)
            ),
        );
        if let Some(clock) = &self.clock {
            args.pair("-rtc", format!("base={clock}"));
        }
        match self.kind {
            MachineKind::Virtual(hardware) => self.virtual_machine(&mut args, &hardware)?,
            MachineKind::PiOnVirt(arch) => self.pi_on_virt(&mut args, arch, boot)?,
            MachineKind::Raspi2b => self.raspi(&mut args, "bcm2836-rpi-2-b.dtb", boot)?,
            MachineKind::Raspi3b => self.raspi(&mut args, "bcm2837-rpi-3-b.dtb", boot)?,
        }
        self.unlocking(&mut args)?;
        Ok(args.0)
    }

    /// A kernel that patches its own code spins until all its processors have stopped. Where the host does not
    /// run them all at once, that takes so long that units time out.
    fn one_processor(&self, args: &mut Arguments) {
        let chip = match self.kind {
            MachineKind::Raspi2b => "bcm2836",
            MachineKind::Raspi3b => "bcm2837",
            MachineKind::Virtual(_) | MachineKind::PiOnVirt(_) => {
                return args.add(["-accel", self.accelerator.qemu(), "-smp", "1"]);
            }
        };
        // These models insist on four. With a thread each, even those that are off wake for every TLB flush.
        args.add(["-accel", "tcg,thread=single"]);
        args.pair("-global", format!("{chip}.enabled-cpus=1"));
    }

    fn unlocking(&self, args: &mut Arguments) -> std::io::Result<()> {
        match (&self.unlock, self.kind) {
            (None, _) => {}
            (Some(Unlock::Tpm), kind) => {
                let socket = self.scratch.join(TPM_SOCKET);
                args.pair(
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
            (Some(Unlock::Key(key)), MachineKind::Virtual(_)) => {
                let file = unlock::key_file(key, &self.scratch)?;
                args.pair(
                    "-fw_cfg",
                    format!("name=opt/imgbuild/state-key,file={}", EscapedPath(&file)),
                );
            }
            (Some(Unlock::Key(key)), kind) => {
                let file = unlock::key_medium(key, &self.scratch)?;
                args.pair(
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

    fn virtual_machine(&self, args: &mut Arguments, hardware: &Hardware) -> Result<(), AnyError> {
        args.add(["-machine", hardware.machine()]);
        args.add(["-cpu", self.accelerator.cpu(hardware.board.arch())]);
        args.pair("-m", self.memory.to_string());
        // Without being given other firmware QEMU starts SeaBIOS, which it brings.
        if let MachineFirmware::Uefi(keys) = hardware.firmware {
            self.firmware(args, hardware.board, keys)?;
        }
        self.drive(args);
        for device in hardware.devices(&self.mac_text(), self.mtu) {
            args.pair("-device", device);
        }
        for words in hardware.identity {
            args.add(["-smbios", words]);
        }
        if let Some(word) = self.accelerator.kernel_argument() {
            // smbios-type-11(7): systemd-boot reads the first, a unified kernel image the second.
            for reader in ["boot", "stub"] {
                let value = format!("io.systemd.{reader}.kernel-cmdline-extra={word}");
                args.pair("-smbios", format!("type=11,value={value}"));
            }
        }
        self.journal(args);
        if hardware.serial {
            args.add(["-serial", "chardev:console"]);
        } else {
            args.add(["-serial", "none"]);
            // The node reports there, too, and the kernel does not take it for a console by itself.
            args.add(["-device", "virtconsole,chardev=console"]);
        }
        Ok(())
    }

    fn pi_on_virt(
        &self,
        args: &mut Arguments,
        arch: Arch,
        boot: Option<&Tree>,
    ) -> Result<(), AnyError> {
        args.add(["-machine", "virt", "-cpu", self.accelerator.cpu(arch)]);
        args.pair("-m", self.memory.to_string());
        let command_line = self.boot_files(args, boot)?;
        let kept = command_line
            .split_whitespace()
            .filter(|word| !word.starts_with("console=") && !word.starts_with("cma="));
        let words: Vec<&str> = kept.chain(["console=ttyAMA0"]).collect();
        args.pair("-append", words.join(" "));
        self.drive(args);
        args.add(["-device", "virtio-blk-device,drive=disk0"]);
        let mac = self.mac_text();
        args.pair(
            "-device",
            format!("virtio-net-device,netdev=net0,mac={mac}"),
        );
        args.add(["-device", "virtio-rng-device"]);
        args.add(["-serial", "chardev:console"]);
        Ok(())
    }

    fn raspi(
        &self,
        args: &mut Arguments,
        device_tree: &str,
        boot: Option<&Tree>,
    ) -> Result<(), AnyError> {
        let model = match self.kind {
            MachineKind::Raspi2b => "raspi2b",
            _ => "raspi3b",
        };
        args.add(["-machine", model]);
        let command_line = self.boot_files(args, boot)?;
        // These models restart at once when their watchdog is switched on, and only one processor is on.
        let command_line = format!("{command_line} systemd.watchdog_sec=0 nr_cpus=1");
        args.pair("-append", command_line);
        let config = self.text(boot, "config.txt")?;
        let file = self.extract(boot, &with_os_prefix(&config, device_tree))?;
        args.pair("-dtb", file);
        args.pair(
            "-drive",
            format!("file={},format=raw,if=sd", EscapedPath(&self.disk)),
        );
        args.pair(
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

    /// Hands kernel and initramfs over and returns the command line, all as the boot
    /// partition's config.txt names them.
    fn boot_files(&self, args: &mut Arguments, boot: Option<&Tree>) -> Result<String, AnyError> {
        let config = self.text(boot, "config.txt")?;
        let path = |key| setting(&config, key).map(|name| with_os_prefix(&config, name));
        let kernel = path("kernel=").unwrap_or_else(|| "kernel7.img".to_owned());
        args.pair("-kernel", self.extract(boot, &kernel)?);
        if let Some(initramfs) = path("initramfs ") {
            args.pair("-initrd", self.extract(boot, &initramfs)?);
        }
        let command_line = path("cmdline=").unwrap_or_else(|| "cmdline.txt".to_owned());
        let command_line = self.text(boot, &command_line)?;
        let mut words = vec![command_line.trim()];
        words.extend(self.accelerator.kernel_argument());
        Ok(words.join(" "))
    }

    fn text(&self, boot: Option<&Tree>, file: &str) -> Result<String, AnyError> {
        let bytes = boot
            .and_then(|tree| tree.file(file))
            .ok_or_else(|| self.missing(file))?;
        Ok(String::from_utf8_lossy(bytes).into_owned())
    }

    fn extract(&self, boot: Option<&Tree>, file: &str) -> Result<PathBuf, AnyError> {
        let bytes = boot
            .and_then(|tree| tree.file(file))
            .ok_or_else(|| self.missing(file))?;
        let path = self.scratch.join(file.replace('/', "_"));
        fs_err::write(&path, bytes)?;
        Ok(path)
    }

    fn missing(&self, file: &str) -> AnyError {
        Failure::Cluster.error(format!(
            "the boot partition of {} has no {file}, so it cannot be started in QEMU",
            self.disk.display()
        ))
    }

    fn drive(&self, args: &mut Arguments) {
        let disk = EscapedPath(&self.disk);
        args.pair("-drive", format!("file={disk},format=raw,if=none,id=disk0"));
    }

    /// The port over which the journal is asked for, and what answers there.
    fn journal(&self, args: &mut Arguments) {
        for credential in journal::credentials() {
            args.pair("-smbios", credential);
        }
        let pipes = EscapedPath(&self.journal);
        args.pair("-chardev", format!("pipe,id=journal,path={pipes}"));
        args.add(["-device", "virtio-serial-pci"]);
        let port = format!("virtserialport,chardev=journal,name={}", journal::PORT);
        args.pair("-device", port);
    }

    fn firmware(
        &self,
        args: &mut Arguments,
        board: Mainboard,
        keys: FirmwareKeys,
    ) -> Result<(), AnyError> {
        let arch = board.arch();
        let installed = |keys| {
            let firmware = UefiFirmware::of(arch, keys);
            firmware.installed().ok_or_else(|| {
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
            // The old chipset does not have it. The code for machines without keys checks
            // signatures too, if the variables have some.
            (Mainboard::Pc, FirmwareKeys::Microsoft | FirmwareKeys::Own) => {
                (code, _) = installed(FirmwareKeys::None)?
            }
            _ => {}
        }
        let own = self.scratch.join("uefi-vars.fd");
        if !own.exists() {
            // Debian ships the template read-only; its copy must not be.
            fs_err::write(&own, fs_err::read(vars)?)?;
        }
        args.pair(
            "-drive",
            format!("if=pflash,format=raw,unit=0,readonly=on,file={code}"),
        );
        args.pair(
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

/// The value in the last line of config.txt that starts with `key`.
fn setting<'a>(config: &'a str, key: &str) -> Option<&'a str> {
    let rest = config.lines().rev().find_map(|line| line.strip_prefix(key));
    rest?.split_whitespace().next()
}

/// The path from which the firmware loads a kernel, initramfs, command line or device tree.
fn with_os_prefix(config: &str, name: &str) -> String {
    format!(
        "{}{name}",
        setting(config, "os_prefix=").unwrap_or_default()
    )
}

/// A path as the value of one of QEMU's comma-separated options, where a comma is doubled.
pub(crate) struct EscapedPath<'a>(pub(crate) &'a Path);

impl std::fmt::Display for EscapedPath<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.display().to_string().replace(',', ",,"))
    }
}

#[derive(Default)]
struct Arguments(Vec<OsString>);

impl Arguments {
    fn add<const N: usize>(&mut self, words: [&str; N]) {
        self.0.extend(words.map(OsString::from));
    }

    fn pair(&mut self, flag: &str, value: impl Into<OsString>) {
        self.0.push(flag.into());
        self.0.push(value.into());
    }
}

#[cfg(test)]
mod tests;
