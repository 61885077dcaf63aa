//! QEMU with a command line that a test changes: a script under QEMU's name is found before the
//! real program, takes `imgbuild run`'s words and puts others in their place.

use crate::support::{imgbuild, tool};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A disk file in a format that QEMU reads itself.
pub struct DiskFile {
    /// The node that boots from it.
    pub node: &'static str,
    /// The file; what the node writes goes to a temporary file of QEMU's.
    pub path: PathBuf,
    pub format: &'static str,
    /// Whether the node has the devices that an appliance (`.ova`) describes: a SATA disk and a
    /// vmxnet3 card.
    pub appliance: bool,
}

/// A directory with the script.
pub struct ChangedQemu {
    dir: tempfile::TempDir,
    disks: Vec<DiskFile>,
}

impl ChangedQemu {
    /// Has nodes boot straight from these files instead of from a raw copy of their images, in machines
    /// of this QEMU.
    pub fn booting(program: &str, disks: Vec<DiskFile>) -> Self {
        let dir = crate::support::scratch();
        let real = tool("sh", &["-c", &format!("command -v {program}")]);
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
            "#!/bin/bash\nwords=()\ncase \"$*\" in\n{appliances}*) ;;\nesac\n\
             for word in \"$@\"; do\ncase \"$appliance$word\" in\n{files}\
             yesvirtio-blk-pci,*) words+=(ahci,id=sata -device)\n\
             word=ide-hd,bus=sata.0,${{word#*,}} ;;\n\
             yesvirtio-net-pci,*) word=vmxnet3,${{word#*,}} ;;\nesac\n\
             words+=(\"$word\")\ndone\necho \"${{words[@]}}\" >>\"{}/started\"\n\
             exec -a {program} {} \"${{words[@]}}\"\n",
            dir.path().display(),
            real.trim()
        );
        Self::written(program, &script, dir, disks)
    }

    /// Attaches the disks of Raspberry Pi images to other devices of this QEMU: `device`, which `before`
    /// must come before.
    pub fn with_disks_on(program: &str, before: &str, device: &str) -> Self {
        let real = tool("sh", &["-c", &format!("command -v {program}")]);
        let script = format!(
            "#!/bin/bash\nwords=()\nfor word in \"$@\"; do\ncase \"$word\" in\n\
             virtio-blk-device,*) words+=({before}); word={device},${{word#*,}} ;;\nesac\n\
             words+=(\"$word\")\ndone\nexec -a {program} {} \"${{words[@]}}\"\n",
            real.trim()
        );
        Self::written(program, &script, crate::support::scratch(), Vec::new())
    }

    fn written(program: &str, script: &str, dir: tempfile::TempDir, disks: Vec<DiskFile>) -> Self {
        let file = dir.path().join(program);
        fs_err::write(&file, script).unwrap();
        fs_err::set_permissions(&file, PermissionsExt::from_mode(0o755)).unwrap();
        Self { dir, disks }
    }

    /// The built program, which finds this QEMU.
    pub fn imgbuild(&self) -> Command {
        let mut command = imgbuild();
        let path = std::env::var("PATH").unwrap();
        command.env("PATH", format!("{}:{path}", self.dir.path().display()));
        command
    }

    /// Every file was booted from, by the devices that were asked for.
    #[track_caller]
    pub fn assert_used(&self) {
        let started = fs_err::read_to_string(self.dir.path().join("started")).unwrap();
        for disk in &self.disks {
            let file = format!("file={},format={},", disk.path.display(), disk.format);
            let line = started.lines().find(|line| line.contains(&file));
            let line = line.unwrap_or_else(|| panic!("{file} was not used: {started}"));
            for device in [" vmxnet3,", " ide-hd,"] {
                assert_eq!(line.contains(device), disk.appliance, "{line}");
            }
        }
    }
}

/// The file of a node's disk that a build wrote, by the end of its name.
pub fn built(out: &Path, node: &str, suffix: &str) -> PathBuf {
    out.join(format!("{node}{suffix}"))
}
