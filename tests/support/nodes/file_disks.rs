//! A machine for `overlays/install`. Its disks are files, and /sys and `blockdev` are stand-ins.

use crate::support::fixtures::inputs::new_ssh_key;
use crate::support::nodes::programs::BUSYBOX;
use crate::support::nodes::sandbox::Sandbox;
use crate::support::{extract_layer, must, tool};
use imgbuild_base::{ByteSize, quoted};
use imgbuild_formats::disk::{DiskImage, Extent};
use imgbuild_formats::install_plan::{InstallPlan, OldData};
use imgbuild_formats::mbr;
use std::path::Path;
use std::process::Command;

/// Hides the host's devices.
const SET_UP: &str = "set -e; cp -r /overlays/install /install
    mkdir /tmp/dev; cp -a /dev/null /dev/zero /dev/urandom /tmp/dev
    mount -t tmpfs dev /dev; cp -a /tmp/dev/. /dev; rm -r /tmp/dev";

/// `disk NAME MIB` attaches a blank disk with the serial number S-NAME, `partition DISK` adds one at
/// 1 MiB, and `poke DISK OFFSET TEXT` writes to it.
const FUNCTIONS: &str = r#"set -e
disk() {
    mkdir -p /sys/block/$1/device /sys/block/$1/queue /sys/block/$1/holders; cd /sys/block/$1
    truncate -s $2M /srv/$1; ln -sf /srv/$1 /dev
    echo $(($2 * 2048)) >size; echo 0 >ro; echo 0 >removable; echo 999:0 >dev
    echo 512 >queue/logical_block_size; printf S-$1 >serial
}
partition() {
    dir=/sys/block/$1/${1}1; mkdir -p $dir/holders
    echo 1 >$dir/partition; echo 999:1 >$dir/dev; echo 2048 >$dir/start; echo 2048 >$dir/size
    poke $1 510 U
}
poke() { printf "$3" | dd of=/srv/$1 bs=1 seek=$2 conv=notrunc status=none; }
"#;

const SSHD: &str = "/usr/sbin/sshd -i -f /dev/null -h /run/ed25519 -h /run/ecdsa -o StrictModes=no \
                    -o AuthorizedKeysFile=/run/key.pub";

#[derive(Clone, Copy, Debug)]
pub enum Tools {
    /// dash and coreutils, as in a rescue system.
    Debian,
    /// As on the ISO.
    Busybox,
}

pub struct FileDisks {
    pub node: Sandbox,
}

impl FileDisks {
    pub fn new() -> Self {
        let node = Sandbox::empty();
        node.sh(SET_UP);
        node.stub("blockdev", "[ ! -e /sys/blockdev ] || . /sys/blockdev");
        Self { node }
    }

    /// Removes all disks, then runs a script that may use [`FUNCTIONS`].
    #[track_caller]
    pub fn attach(&self, script: &str) {
        self.change(&format!(
            "rm -rf /srv/sd? /sys/block /sys/blockdev; {script}"
        ));
    }

    #[track_caller]
    pub fn change(&self, script: &str) {
        self.node.sh(&format!("{FUNCTIONS}{script}"));
    }

    /// Makes this a rescue system, with the sshd of an image in `out`. Returns the options with which
    /// `imgbuild install` starts that as ssh's proxy. A reboot only creates /run/rebooted.
    pub fn serve_ssh(&self, out: &Path, scratch: &Path) -> [String; 2] {
        let node = &self.node;
        let mut unsquashfs = Command::new("unsquashfs");
        unsquashfs
            .args(["-q", "-n", "-f", "-d"])
            .arg(node.path("/"));
        unsquashfs.arg(extract_layer(out, "00-base", scratch));
        must(unsquashfs.args(["usr/sbin/sshd", "usr/lib", "etc/passwd"]));
        node.sh("mkdir /run/sshd; mkdir -p /sys/class/net/eno1/device");
        node.write("/sys/class/net/eno1/address", "02:00:00:00:00:01\n");
        node.write("/etc/shadow", "root:*:1::::::\n");
        node.stub("reboot", ": >/run/rebooted");
        node.stub("sync", "");
        for kind in ["ed25519", "ecdsa"] {
            let file = node.path(&format!("/run/{kind}"));
            tool(
                "ssh-keygen",
                &["-q", "-N", "", "-t", kind, "-f", file.to_str().unwrap()],
            );
        }
        let key = new_ssh_key(scratch, "key");
        fs_err::copy(format!("{key}.pub"), node.path("/run/key.pub")).unwrap();
        let enter: Vec<String> = node.command().get_args().map(quoted).collect();
        [
            format!(
                "--ssh-option=ProxyCommand=nsenter {} {SSHD}",
                enter.join(" ")
            ),
            format!("--ssh-option=IdentityFile={key}"),
        ]
    }

    pub fn fingerprint(&self, kind: &str) -> String {
        let file = self.node.path(&format!("/run/{kind}"));
        let line = tool("ssh-keygen", &["-lf", file.to_str().unwrap()]);
        line.split(' ').nth(1).unwrap().to_owned()
    }

    pub fn bytes(&self, disk: &str) -> Vec<u8> {
        fs_err::read(self.node.path(&format!("/srv/{disk}"))).unwrap()
    }
}

/// Returns an image of 2 MiB with a hole.
pub fn small_image() -> DiskImage {
    let size = ByteSize::mib(2);
    let boot = mbr::MbrPartition {
        active: true,
        kind: mbr::FAT32,
        first: 2048,
        sectors: 2048,
    };
    let table = mbr::MbrTable {
        signature: 1,
        partitions: vec![boot],
    };
    let mut extents = table.extents(size).unwrap();
    extents.push(Extent::new(17408, vec![1; 700]));
    extents.push(Extent::new(1 << 20, vec![2; 70_000]));
    DiskImage::new(size, extents).unwrap()
}

/// Returns the command line and the input that install [`small_image`].
pub fn disk_command(tools: Tools, old_data: OldData, arguments: &str) -> (String, Vec<u8>) {
    let image = small_image();
    let plan = InstallPlan::new(&image, "home/a", old_data).unwrap();
    let options: Vec<String> = plan.options().iter().map(quoted).collect();
    let script = match tools {
        Tools::Debian => "/install/disk".to_owned(),
        Tools::Busybox => {
            format!(
                r#"{BUSYBOX}/sh -c 'blockdev() {{ /usr/bin/blockdev "$@"; }}; . /install/disk' disk"#
            )
        }
    };
    let input: Vec<Vec<u8>> = plan.input().collect();
    (
        format!("{script} {arguments} {}", options.join(" ")),
        input.concat(),
    )
}
