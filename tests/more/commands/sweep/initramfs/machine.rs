//! A machine for the initramfs. Its disks are image files, on which the real blkid, sfdisk, e2fsprogs
//! and cryptsetup work. Mounts, the device mapper and the kernel's files are stand-ins.

use crate::support::nodes::programs::BUSYBOX;
use crate::support::nodes::sandbox::Sandbox;
use crate::support::run;
use crate::sweep::harness::{Scenario, initramfs_command};

/// Installs the scripts, and the boot disk `vda`. `/functions` is `init` up to its first action.
const INSTALL: &str = r#"set -e
    cp /overlays/initramfs/* /; rm /verified
    sed -i 's/ -b "/ -e "/' /state-device
    sed -i 's,/inbox,/run/inbox,g' /encrypted
    sed -i 's/^exec switch_root/switch_root/' /init
    sed '/^mount -t/d; /^# In dependency order/,$d' /init >/functions
    mkdir -p /modules /srv/dev/mapper /run/proc/sys/vm /sys/class/block /sys/class/tty/console \
        /root/usr/lib/systemd /root/etc /layer/etc /layer/usr/lib/imgbuild /mnt /sys/block/vda/vda1
    echo vfat.ko >/modules/order; echo tty0 >/sys/class/tty/console/active
    touch /run/proc/mounts /run/proc/cmdline /run/proc/partitions
    ln -s /usr/bin/true /root/usr/lib/systemd/systemd; ln -s /var /root/var
    echo '{}' | tee /root/etc/imgbuild-node.json >/layer/etc/imgbuild-node.json
    printf abcde-fghij >/layer/usr/lib/imgbuild/state-key
    rm -r /run/imgbuild
    cd /srv/dev; cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom .
    ln -s /mnt/self/fd fd; ln -s fd/9 tty1
    mkfs.fat -C -n BOOT vda1 1024
    cd /sys/block/vda/vda1; echo 2048 | tee start >size; ln -s $PWD /sys/class/block"#;

/// Hides the host's devices and kernel, and turns both ends of the initramfs into exit statuses.
const PRELUDE: &str = r#"
    command mount -o bind /proc /mnt && command mount -o bind /srv/dev /dev &&
        command mount -o bind /run/proc /proc || exit
    exec 9>&2
    leave() { set +eu; trap - EXIT; [ -z "$!" ] || kill -9 $!; exit $1; }
    reboot() { leave 9; }
    switch_root() { echo "generation $GENERATION${ON_TRIAL:+ on trial for $TRIAL_SECONDS s}"; leave 0; }
    chroot() { shift 3; /usr/bin/dash -c 'exec "$@"' sh "$@"; }
    sleep() { :; }
    usleep() { :; }
"#;

const MOUNT: &str = r#"for target; do :; done
case "$*" in
    *remount,rw*) [ ! -e /run/read-only ] || exit 1 ;;
    *inbox* | *private/* | *mapper/layer-2*) cp -r /layer/. "$target" ;;
esac
case "$*" in *remount*) exec /opt/busybox/busybox mount -t tmpfs -o "$2" none "$3" ;; esac"#;

const PARTX: &str = r#"set -- $(sfdisk -ql -o start,sectors /dev/vda)
[ $# = 6 ] || exit 0
dir=/sys/block/vda/vda2
mkdir -p $dir; ln -sfn $dir /sys/class/block/vda2
echo $5 >$dir/start; echo $6 >$dir/size; echo 2 >$dir/partition"#;

pub(super) struct Machine {
    pub(super) node: Sandbox,
}

impl Machine {
    pub(super) fn new() -> Self {
        let node = Sandbox::empty();
        node.sh(INSTALL);
        node.edit_boot(
            "mkdir layers; for name in 00-base 20-a; do echo hsqs >layers/$name.squashfs; done",
        );
        for applet in ["insmod", "losetup", "modprobe", "sync", "umount"] {
            node.stub(&format!("{BUSYBOX}/{applet}"), "");
        }
        node.stub(&format!("{BUSYBOX}/mount"), MOUNT);
        node.stub("partx", PARTX);
        node.stub("resize2fs", "");
        Self { node }
    }

    /// The decrypted device is the separate disk `dm-0`.
    pub(super) fn with_cryptsetup() -> Self {
        let machine = Self::new();
        let real = machine.node.import_program("/usr/sbin/cryptsetup");
        let open = "set -- open --test-passphrase --key-file /run/state-key /dev/vdb
            : >/dev/mapper/state";
        let script =
            format!("if [ $2 = open ]; then {open}; fi; exec {real} --disable-locks \"$@\"");
        machine.node.stub("cryptsetup", &script);
        machine.disk("dm-0", 30, "");
        machine
    }

    /// Attaches a disk of zeros, and runs `script` with its file as `$disk`.
    pub(super) fn disk(&self, name: &str, mib: u32, script: &str) {
        self.node.sh(&format!(
            "set -e; disk=/srv/dev/{name}; rm -f $disk; truncate -s {mib}M $disk
            mkdir -p /sys/block/{name}; echo $(({mib} * 2048)) >/sys/block/{name}/size
            ln -sfn /sys/block/{name} /sys/class/block/{name}
            {script}"
        ));
    }

    pub(super) fn options(&self, options: &str) {
        let line = format!("imgbuild.wait=1 {options}\n");
        self.node.write("/run/proc/cmdline", &line);
    }

    /// Runs a script, and returns its output and the console's: as an error if the machine reboots.
    #[track_caller]
    pub(super) fn run(&self, script: &str) -> Result<String, String> {
        self.node.sh(CLEAR_MEMORY);
        let words = initramfs_command(&self.node, &format!("{PRELUDE}{script}"));
        let output = run(self.node.command().args(words));
        let text = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
        match output.status.code() {
            Some(0) => Ok(text),
            Some(9) => Err(text),
            status => panic!("the first process died with {status:?}: {text}"),
        }
    }

    #[track_caller]
    pub(super) fn boot(&self) -> Result<String, String> {
        self.run(". /init")
    }

    pub(super) fn scenario(&self, script: &str) -> Scenario<'_> {
        self.node.sh(CLEAR_MEMORY);
        Scenario::initramfs(&self.node, "initramfs/init", &format!("{PRELUDE}{script}"))
            .reboots()
            .always(
                "the first process never exits",
                "case $FAULT:$STATUS in cut:* | *:0 | *:9) ;; *) false ;; esac",
            )
    }
}

const CLEAR_MEMORY: &str = "cd /run; rm -rf imgbuild inbox* *.log initramfs/[!b]*";

/// Returns a script that runs only some of `init`'s functions.
pub(super) fn only(functions: &str) -> String {
    format!(". /functions; BOOT=/dev/vda1 GENERATION=0; {functions}; leave 0")
}
