//! A node for `overlays/node/disks`. Its disks are image files, on which an image's blkid and e2fsprogs
//! and the host's cryptsetup work. The device mapper and the kernel's files are stand-ins.

use crate::support::nodes::sandbox::Sandbox;
use crate::support::run;

pub const DISKS: &str = "/usr/lib/imgbuild/disks";
pub const UUID: &str = "11111111-2222-3333-4444-555555555555";

/// Installs the script as a node layer does. /image shows the image's own files, beneath /var.
const INSTALL: &str = r"set -e
    cd /usr/lib/imgbuild; cp -r /overlays/node/disks /overlays/node/disks.d .
    cp /overlays/initramfs/state* /overlays/initramfs/encrypted /overlays/install/examine disks.d
    sed -i 's/^WAIT=.*/WAIT=10/' disks
    mount --bind --mkdir / /image; mount --make-private /image
    mkdir -p /image/var/lib/app/cache /srv/dev/mapper /sys/block /sys/class/block
    echo 1 >/image/var/lib/app/version; chown 7:7 /image/var/lib/app
    cd /srv/dev; cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/loop-control .
    ln -s /proc/self/fd fd";

/// The part of a boot that the script's units and `imgbuild-var.service` do.
const BOOT: &str = r#"
    for name in $(cut -d ' ' -f 1 /usr/lib/imgbuild/disks.d/table); do
        /usr/lib/imgbuild/disks prepare $name 2>&1 || { status=1; continue; }
        mount --bind --mkdir /run/imgbuild/disks/$name/root/data $(cat /run/imgbuild/disks/$name/path)
    done
    /usr/lib/imgbuild/sync-state var 2>&1 || exit
    exit ${status-0}"#;

const POWER_OFF: &str = r"
    for dir in /var/lib/* /run/imgbuild/disks/*/root; do
        # It reports an error if the kernel has been quicker to detach the loop device.
        umount $dir 2>/dev/null || ! mountpoint -q $dir || exit
    done
    rm -rf /run/imgbuild/disks /run/imgbuild/sync /dev/mapper/*";

pub struct DiskNode {
    pub node: Sandbox,
}

impl DiskNode {
    /// Creates a node with the disk `data` at /var/lib/app. Its devices are in /srv/dev, and must be
    /// mounted at /dev.
    pub fn without_devices() -> Self {
        let node = Sandbox::empty();
        node.sh(INSTALL);
        node.stub("sleep", "");
        let machine = Self { node };
        machine.set_table(&format!("data {UUID} /var/lib/app"));
        machine
    }

    /// Creates a node that really mounts its disks, through loop devices.
    pub fn with_mounts() -> Self {
        let machine = Self::without_devices();
        machine.node.sh(
            "set -e; for n in $(seq 0 255); do mknod /srv/dev/loop$n b 7 $n; done
            mount --bind /srv/dev /dev; mount --bind --mkdir /image/var /run/initramfs/var
            cp /usr/sbin/resize2fs /opt",
        );
        // It would not notice that the file is mounted.
        let online = "exec /opt/resize2fs $(findmnt -fn -o SOURCE $DIR/root)";
        let online = format!(
            "for DIR in /run/imgbuild/disks/*; do [ \"$(cat $DIR/device)\" != $1 ] || {online}; done"
        );
        machine.node.stub("resize2fs", &online);
        machine
    }

    /// Makes it an encrypted node. The decrypted device is the separate file `dm-0`.
    pub fn encrypt(&self) {
        let real = self.node.import_program("/usr/sbin/cryptsetup");
        self.node
            .write("/usr/lib/imgbuild/state-key", "abcde-fghij");
        self.node.stub(
            "cryptsetup",
            &format!(
                r#"for word; do device=$name name=$word; done
                case $2 in
                    open)
                        {real} --disable-locks open --test-passphrase --key-file /usr/lib/imgbuild/state-key $device &&
                            ln -s ../dm-0 /dev/mapper/$name ;;
                    close) rm /dev/mapper/$name ;;
                    *) exec {real} --disable-locks "$@" ;;
                esac"#
            ),
        );
        self.attach("dm-0", 40, "");
    }

    /// Sets the lines `NAME UUID PATH [SELECTOR]`.
    pub fn set_table(&self, table: &str) {
        let paths = table.lines().filter_map(|line| line.split(' ').nth(2));
        let guarded: Vec<String> = paths.map(|path| format!("disk {path}\n")).collect();
        self.node
            .write("/usr/lib/imgbuild/guarded", &guarded.concat());
        self.node.write(&format!("{DISKS}.d/table"), table);
    }

    /// Attaches a disk of zeros with the serial number `S-NAME`, and runs `script` with its file as
    /// `$disk`.
    pub fn attach(&self, name: &str, mib: u32, script: &str) {
        self.node.sh(&format!(
            "set -e; disk=/srv/dev/{name}; rm -f $disk; truncate -s {mib}M $disk
            mkdir -p /sys/block/{name}; echo $(({mib} * 2048)) >/sys/block/{name}/size
            echo S-{name} >/sys/block/{name}/serial; ln -sfn /sys/block/{name} /sys/class/block/{name}
            {script}"
        ));
    }

    pub fn power_off(&self) {
        self.node.sh(POWER_OFF);
    }

    /// Reboots, and returns all output: as an error if a disk has failed.
    pub fn boot(&self) -> Result<String, String> {
        self.power_off();
        self.try_script(BOOT)
    }

    pub fn try_script(&self, script: &str) -> Result<String, String> {
        // Without busybox's programs, which nodes lack.
        let output = run(self.node.command().args(["sh", "-c", script]));
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() {
            Ok(text)
        } else {
            Err(text)
        }
    }
}
