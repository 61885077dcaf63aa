#!/bin/sh
# usage: init.sh CGROUP
#
# A node's first process. It mounts the layers that ../boot.sh has chosen, and follows systemd's CONTAINER_INTERFACE.md.
set -eu
if [ $# = 1 ]; then
    echo 0 >"$1/cgroup.procs"
    exec unshare --cgroup sh "$0"
fi
shared=${PWD%/*}/shared
media=$PWD/run/initramfs

mount_root() {
    lower=
    while read -r layer; do
        target=$media/layers/$(basename "$layer" .squashfs)
        mkdir -p "$target"
        sh "$shared/mount.sh" -t squashfs -o ro,loop "$layer" "$target"
        lower=$target${lower:+:$lower}
    done <run/booted/layers
    mount --mkdir -t tmpfs -o mode=755 changes "$media/changes"
    mkdir "$media/changes/upper" "$media/changes/work"
    # Before /usr/bin in the agent's PATH. In the upper directory, it would count as data in RAM.
    mkdir -p "$media/changes/stand-ins/usr/sbin"
    printf '#!/bin/sh\nexec sh /run/shared/mount.sh "$@"\n' >"$media/changes/stand-ins/usr/sbin/mount"
    chmod -R 755 "$media/changes/stand-ins"
    lower=$media/changes/stand-ins:$lower
    mount -t overlay -o "userxattr,lowerdir=$lower,upperdir=$media/changes/upper,workdir=$media/changes/work" root root
    mount --mkdir --bind boot "$media/boot"
    mount --mkdir --bind root/var "$media/var"
    mount --mkdir --bind "$shared" run/shared
    mount --bind var root/var
    mount --rbind run root/run
}

mount_kernel_dirs() {
    mount -t proc proc root/proc
    cat /proc/sys/kernel/random/uuid >run/boot_id
    mount --bind run/boot_id root/proc/sys/kernel/random/boot_id
    mount --bind /dev/null root/proc/cmdline
    [ ! -e "$shared/meminfo" ] || mount --bind "$shared/meminfo" root/proc/meminfo
    # With a read-only /sys, systemd does not expect udev.
    mount -t sysfs -o ro sys root/sys
    mount -t cgroup2 cgroup root/sys/fs/cgroup
    mount -t tmpfs -o mode=755 firmware root/sys/firmware
    mkdir root/sys/firmware/efi
    mount -t tmpfs -o mode=755 dev root/dev
    for device in null zero full random urandom tty; do
        : >root/dev/$device
        mount --bind /dev/$device root/dev/$device
    done
    mount --mkdir -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts root/dev/pts
    ln -s pts/ptmx root/dev/ptmx
}

mask_kernel_units() {
    mkdir -p run/systemd/system
    for unit in systemd-modules-load.service modprobe@.service dev-hugepages.mount sys-kernel-config.mount \
        sys-kernel-debug.mount sys-kernel-tracing.mount; do
        ln -s /dev/null run/systemd/system/$unit
    done
}

mount_root
mount_kernel_dirs
mask_kernel_units
cd root
pivot_root . mnt
umount -l /mnt
/usr/bin/mount --make-rshared /
exec env -i container=imgbuild-test /usr/lib/systemd/systemd </dev/null >/dev/null 2>&1
