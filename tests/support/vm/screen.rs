//! A PC with a display and a keyboard but no serial port, which is the default on most hypervisors.
//! It boots through BIOS, so the display is in text mode and can be read from memory.

use crate::support::deadline::Deadline;
use crate::support::scratch;
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// Address and size of the VGA text buffer, in which characters alternate with colours.
const TEXT: (u64, u64) = (0xb_8000, 0x8000);

/// QEMU arguments for a machine with a watchdog and an unconnected NIC.
const MACHINE: &str = "-nodefaults -display none -machine pc -m 256 -smp 1
    -accel tcg -cpu max,-erms,-la57 -vga std -serial none
    -device i6300esb -action watchdog=pause -device virtio-rng-pci
    -netdev hubport,id=net0,hubid=0 -device virtio-net-pci,netdev=net0,romfile=
    -device virtio-blk-pci,drive=disk0";

/// A running machine, powered off on drop.
pub struct Pc {
    qemu: Child,
    control: BufReader<UnixStream>,
    dir: tempfile::TempDir,
}

impl Pc {
    #[track_caller]
    pub fn start(disk: &Path) -> Self {
        let dir = scratch();
        let socket = dir.path().join("qmp");
        let mut qemu = Command::new("qemu-system-x86_64");
        qemu.args(MACHINE.split_whitespace()).stdin(Stdio::null());
        let disk = disk.display();
        qemu.arg("-drive")
            .arg(format!("file={disk},format=raw,if=none,id=disk0"));
        let control = format!("unix:{},server=on,wait=off", socket.display());
        qemu.arg("-qmp").arg(control);
        let qemu = qemu.spawn().unwrap();
        let deadline = Deadline::after_secs(60);
        let control = loop {
            match UnixStream::connect(&socket) {
                Ok(stream) => break BufReader::new(stream),
                Err(error) => assert!(!deadline.has_passed(), "QEMU: {error}"),
            }
            std::thread::sleep(Duration::from_millis(50));
        };
        let mut pc = Self { qemu, control, dir };
        pc.ask("qmp_capabilities", &json!({}));
        pc
    }

    /// Executes a QMP command.
    #[track_caller]
    fn ask(&mut self, command: &str, arguments: &Value) {
        let question = json!({ "execute": command, "arguments": arguments });
        writeln!(self.control.get_mut(), "{question}").unwrap();
        loop {
            let mut line = String::new();
            assert!(
                self.control.read_line(&mut line).unwrap() > 0,
                "QEMU has ended"
            );
            let answer: Value = serde_json::from_str(&line).unwrap();
            assert!(answer.get("error").is_none(), "{command}: {answer}");
            // Skip the greeting and asynchronous events.
            if answer.get("return").is_some() {
                return;
            }
        }
    }

    /// Waits until QEMU reports the named event.
    #[track_caller]
    pub fn await_event(&mut self, name: &str, seconds: u64) {
        let patience = Duration::from_secs(seconds);
        self.control
            .get_ref()
            .set_read_timeout(Some(patience))
            .unwrap();
        loop {
            let mut line = String::new();
            let read = self.control.read_line(&mut line);
            assert!(
                read.is_ok_and(|length| length > 0),
                "no {name} within {seconds} s"
            );
            if line.contains(&format!("\"event\": \"{name}\"")) {
                return;
            }
        }
    }

    /// Returns the text on the screen, including recent scrollback.
    pub fn text(&mut self) -> String {
        let file = self.dir.path().join("text");
        let arguments = json!({ "val": TEXT.0, "size": TEXT.1, "filename": file });
        self.ask("pmemsave", &arguments);
        let memory = fs_err::read(file).unwrap();
        let characters: Vec<u8> = memory.iter().copied().step_by(2).collect();
        characters
            .chunks(80)
            .map(|line| String::from_utf8_lossy(line).trim_end().to_owned())
            .collect::<Vec<_>>()
            .join("\n")
    }

    /// Waits until the screen shows all of `texts`.
    #[track_caller]
    pub fn await_text(&mut self, texts: &[&str], seconds: u64) -> String {
        let deadline = Deadline::after_secs(seconds);
        loop {
            let seen = self.text();
            if texts.iter().all(|text| seen.contains(text)) {
                return seen;
            }
            assert!(
                !deadline.has_passed(),
                "{texts:?} not within {seconds} s:\n{}",
                seen.trim_matches(['\n', '\0', ' '])
            );
            std::thread::sleep(Duration::from_millis(500));
        }
    }

    /// Presses keys, given by their QEMU names.
    pub fn press(&mut self, keys: &[&str]) {
        for key in keys {
            let key = json!({ "type": "qcode", "data": key });
            self.ask("send-key", &json!({ "keys": [key] }));
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}

impl Drop for Pc {
    fn drop(&mut self) {
        let _ = self.qemu.kill();
        let _ = self.qemu.wait();
    }
}

/// Reads the boot error file from a disk's boot partition, as a user would on a laptop.
pub fn boot_error(disk: &Path) -> Option<String> {
    let drive = format!("{}@@{}", disk.display(), crate::support::boot_offset(disk));
    let output =
        crate::support::run(Command::new("mtype").args(["-i", &drive, "::boot-error.txt"]));
    let text = String::from_utf8(output.stdout).unwrap();
    output.status.success().then_some(text)
}
