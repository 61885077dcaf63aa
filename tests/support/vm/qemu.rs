//! Lets tests modify QEMU's command line. A wrapper script that precedes QEMU on the PATH rewrites
//! the arguments from `imgbuild run`.

use crate::support::{imgbuild, tool};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

const COUNTED_TIME: &str = "case \"$*\" in *'-accel tcg'*) set -- \"$@\" -icount shift=1 ;; esac";

/// A disk file in a format that QEMU reads natively.
pub struct DiskFile {
    /// The node that boots from it.
    pub node: &'static str,
    /// The file is never modified, since QEMU redirects writes to a temporary file.
    pub path: PathBuf,
    pub format: &'static str,
    /// Whether the node gets the devices that an appliance (`.ova`) describes: a SATA disk and a
    /// vmxnet3 NIC.
    pub appliance: bool,
}

/// A directory containing the wrapper script.
pub struct ChangedQemu {
    dir: tempfile::TempDir,
    disks: Vec<DiskFile>,
}

impl ChangedQemu {
    /// Wraps `program` so that nodes boot directly from these files instead of from raw copies of
    /// their images.
    pub fn booting(program: &str, disks: Vec<DiskFile>) -> Self {
        let dir = crate::support::scratch();
        let files: String = disks
            .iter()
            .map(|disk| {
                format!(
                    "*/{}/disk.img,format=raw,*) \
                     word=\"file={},format={},snapshot=on,${{word#*format=raw,}}\" ;;\n",
                    disk.node,
                    disk.path.display(),
                    disk.format
                )
            })
            .collect();
        let appliances: String = disks
            .iter()
            .filter(|disk| disk.appliance)
            .map(|disk| format!("*/{}/disk.img*) appliance=yes ;;\n", disk.node))
            .collect();
        let script = format!(
            "words=()\ncase \"$*\" in\n{appliances}*) ;;\nesac\n\
             for word in \"$@\"; do\ncase \"$appliance$word\" in\n{files}\
             yesvirtio-blk-pci,*) words+=(ahci,id=sata -device)\n\
             word=ide-hd,bus=sata.0,${{word#*,}} ;;\n\
             yesvirtio-net-pci,*) word=vmxnet3,${{word#*,}} ;;\nesac\n\
             words+=(\"$word\")\ndone\necho \"${{words[@]}}\" >>\"{}/started\"\n\
             set -- \"${{words[@]}}\"",
            dir.path().display()
        );
        Self::written(program, &script, dir, disks)
    }

    /// Wraps `program` so that Raspberry Pi disks are attached to `device`, preceded by the
    /// arguments in `before`.
    pub fn with_disks_on(program: &str, before: &str, device: &str) -> Self {
        let script = format!(
            "words=()\nfor word in \"$@\"; do\ncase \"$word\" in\n\
             virtio-blk-device,*) words+=({before}); word={device},${{word#*,}} ;;\nesac\n\
             words+=(\"$word\")\ndone\nset -- \"${{words[@]}}\""
        );
        Self::written(program, &script, crate::support::scratch(), Vec::new())
    }

    /// Wraps `program` so that each named node gets the given arguments instead of its virtio disk.
    /// These controllers are slow to emulate, so time is counted as in [`Self::with_counted_time`].
    pub fn with_controllers(program: &str, nodes: &[(&str, &str)]) -> Self {
        let cases: String = nodes
            .iter()
            .map(|(node, devices)| format!("*/{node}/disk.img*) devices=({devices}) ;;\n"))
            .collect();
        let script = format!(
            "words=()\ncase \"$*\" in\n{cases}esac\nfor word in \"$@\"; do\ncase \"$word\" in\n\
             *,drive=disk0,*) words+=(\"${{devices[@]}}\") ;;\n*) words+=(\"$word\") ;;\nesac\n\
             done\nset -- \"${{words[@]}}\"\n{COUNTED_TIME}"
        );
        Self::written(program, &script, crate::support::scratch(), Vec::new())
    }

    /// Wraps `program` so that a busy node's clock counts instructions, 500 million in a second.
    /// Programs with fixed deadlines then meet them however slow or busy the host is.
    pub fn with_counted_time(program: &str) -> Self {
        Self::written(program, COUNTED_TIME, crate::support::scratch(), Vec::new())
    }

    /// Wraps `program` in a script, which changes its arguments or starts a different program.
    pub fn with_script(program: &str, script: &str) -> Self {
        Self::written(program, script, crate::support::scratch(), Vec::new())
    }

    /// Writes the wrapper. `script` changes the positional parameters that `program` gets.
    fn written(program: &str, script: &str, dir: tempfile::TempDir, disks: Vec<DiskFile>) -> Self {
        let real = tool("sh", &["-c", &format!("command -v {program}")]);
        let real = real.trim();
        let script = format!("#!/bin/bash\n{script}\nexec -a {program} {real} \"$@\"\n");
        let file = dir.path().join(program);
        fs_err::write(&file, script).unwrap();
        fs_err::set_permissions(&file, PermissionsExt::from_mode(0o755)).unwrap();
        Self { dir, disks }
    }

    /// Returns an imgbuild command that uses the wrapper.
    pub fn imgbuild(&self) -> Command {
        let mut command = imgbuild();
        let path = std::env::var("PATH").unwrap();
        command.env("PATH", format!("{}:{path}", self.dir.path().display()));
        command
    }

    /// Asserts that every file was booted, with the requested devices.
    #[track_caller]
    pub fn assert_used(&self) {
        let started = fs_err::read_to_string(self.dir.path().join("started")).unwrap();
        for disk in &self.disks {
            let file = format!("file={},format={},", disk.path.display(), disk.format);
            let line = started
                .lines()
                .find(|line| line.contains(&file))
                .unwrap_or_else(|| panic!("{file} was not used: {started}"));
            for device in [" vmxnet3,", " ide-hd,"] {
                assert_eq!(line.contains(device), disk.appliance, "{line}");
            }
        }
    }
}

/// Returns the path of a node's built disk with the given suffix.
pub fn built(out: &Path, node: &str, suffix: &str) -> PathBuf {
    out.join(format!("{node}{suffix}"))
}
