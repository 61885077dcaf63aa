#!/bin/sh
# Runs a node without a machine, so that it starts within seconds: its real system, from its image, in namespaces of
# this machine. ../boot.sh stands in for the boot, and the scripts in this directory for systemd. Run it in private
# network, mount and PID namespaces.
#
#   node.sh router ADDRESS           sets up the network that the nodes share
#   node.sh plug DIR ADDRESS FILES   creates the node DIR, with the boot partition's FILES
#   node.sh start DIR                boots it, without starting any service
#   node.sh stop DIR                 cuts its power
#
# Its root directory is DIR/root. DIR/firmware may say `bios` or `pi`. The files in DIR/programs, if it exists, hide
# those of the layers, so that a system for a different processor runs too.
set -eu
here=$(dirname "$0")
dir=$2
name=${dir##*/}

in_network() {
    nsenter --net="/run/netns/$name" "$@"
}

set_up_router() {
    mkdir -p /run/netns
    mount -t tmpfs names /run/netns
    ip link set lo up
    ip addr add "$1/32" dev lo
    echo 1 >/proc/sys/net/ipv4/ip_forward
}

plug_in() {
    mkdir -p "$dir/boot" "$dir/root" "$dir/var" "$dir/changes"
    # The initramfs mounts it for root alone. The agent syncs its device, which must therefore exist.
    mount -t tmpfs -o mode=700 /etc/hostname "$dir/boot"
    cp -r "$2/." "$dir/boot"
    router=$(ip -o -4 addr show dev lo scope global)
    router=${router#*inet }
    router=${router%%/*}
    ip netns add "$name"
    ip -batch - <<END
link add $name type veth peer name eth0 netns $name
link set $name up
route add $1 dev $name
END
    in_network ip -batch - <<END
link set lo up
addr add $1/32 dev eth0
link set eth0 up
route add $router dev eth0
route add default via $router
END
}

power_on() {
    firmware=uefi lower=''
    [ ! -e "$dir/firmware" ] || read -r firmware <"$dir/firmware"
    mount -o remount,rw "$dir/boot"
    mount -t tmpfs changes "$dir/changes"
    mkdir "$dir/changes/upper" "$dir/changes/work" "$dir/changes/run"
    mount -t tmpfs run "$dir/changes/run"
    sh "$here/../boot.sh" "$here/../../../../overlays/initramfs" "$dir" "$dir/changes/run" "$firmware"
    cp "$here/systemctl" "$here/systemd-run" "$dir/changes"
    cd "$dir"
    while read -r layer; do
        to=$dir/changes/layers/${layer##*/}
        mount --mkdir -t squashfs -o ro,loop "$layer" "$to"
        lower=$to${lower:+:$lower}
    done <changes/run/booted/layers
    [ ! -e programs ] || lower=programs:$lower
    mount -t overlay -o "lowerdir=$lower,upperdir=changes/upper,workdir=changes/work" root root
    mount --rbind /dev root/dev
    mount -t proc proc root/proc
    cat /proc/sys/kernel/random/uuid >changes/boot_id
    mount --bind changes/boot_id root/proc/sys/kernel/random/boot_id
    mount --bind var root/var
    mount --bind changes/run root/run
    mkdir -p root/run/initramfs/boot root/run/sshd root/tmp
    [ "$firmware" != uefi ] || mkdir -p root/sys/firmware/efi
    mount --mkdir --bind changes/upper root/run/initramfs/changes/upper
    # Tests put their stand-ins here, which must not count as data in RAM.
    mkdir root/run/imgbuild-setup
    printf './%s\n' etc/failed-units usr/sbin usr/lib/imgbuild usr/local/lib/imgbuild >root/run/imgbuild-setup/tests.paths
    mount --bind boot root/run/initramfs/boot
    mount -o remount,ro,bind root/run/initramfs/boot
    for stand_in in systemctl systemd-run; do
        mount --bind "changes/$stand_in" "root/usr/bin/$stand_in"
    done
    # The link is up, but there is no networkd to say so.
    mount --bind root/usr/bin/true root/usr/lib/systemd/systemd-networkd-wait-online
}

power_off() {
    # Repeat, because a process may start another one before it is killed.
    killed=yes
    while [ -n "$killed" ]; do
        killed=
        for process in /proc/[0-9]*; do
            # shellcheck disable=SC3013 # dash has it.
            [ "$process/root" -ef "$dir/root" ] || continue
            # It may have ended meanwhile.
            kill -9 "${process#/proc/}" 2>/dev/null || :
            killed=yes
        done
    done
    umount -l "$dir/root" "$dir/changes"
}

case "$1" in
    router) set_up_router "$2" ;;
    plug) plug_in "$3" "$4" ;;
    start) power_on ;;
    stop) power_off ;;
esac
