#!/bin/sh
# usage: machine.sh DIR CGROUP INDEX
#
# A node's hardware: its power, disk and cable.
set -eu
cd "$1"
cgroup=$2
port=port$3
mac=$(printf 02:00:00:00:00:%02x "$3")

write_disk() {
    rm -f new
    mkdir -p boot var run root
    find var -mindepth 1 -delete
    write_system image
}

write_system() {
    ! mountpoint -q boot || umount -l boot
    # The agent syncs the partition's device, which must therefore exist.
    mount -t tmpfs -o mode=700 /etc/hostname boot
    cp -r "$1/." boot
}

# Like `watch_trial` in overlays/initramfs/generations.
watch_trial() {
    read -r trial <run/booted/seconds
    (
        echo 0 >"$cgroup/timer/cgroup.procs"
        timeout "$trial" head -n 1 <>run/imgbuild/trial >/dev/null || : >run/reset
    ) &
}

start() {
    mkdir -p "$cgroup/node" "$cgroup/timer"
    mount -t tmpfs -o mode=755 run run
    mount --options-mode ignore -o remount,rw "$PWD/boot"
    sh ../shared/boot.sh ../shared "$PWD" "$PWD/run" uefi
    mount --options-mode ignore -o remount,ro "$PWD/boot"
    [ ! -e run/imgbuild/trial ] || watch_trial
    unshare --mount --net --uts --ipc --pid --fork sh ../shared/init.sh "$cgroup/node" &
    parent=$! init=
    while [ -z "$init" ]; do init=$(tr -d ' ' <"/proc/$parent/task/$parent/children"); done
    ip link add "$port" up master switch type veth peer name eth0 address "$mac" netns "$init"
    until [ -S run/systemd/private ] || [ ! -e "/proc/$init" ]; do sleep 0.1; done
    echo "$init" >pid
}

stop() {
    # The cable goes first: a machine without power does not close its connections. It may be gone with the node.
    ip link delete "$port" 2>/dev/null || :
    echo 1 >"$cgroup/cgroup.kill"
    status=0
    wait "$parent" 2>/dev/null || status=$?
    # In a PID namespace, reboot(2) ends the first process with SIGHUP.
    [ $status = 129 ] || [ -e run/reset ] || [ -e off ] || : >off
    while grep -q 'populated 1' "$cgroup/cgroup.events"; do sleep 0.1; done
    find "$cgroup" -depth -type d -delete
    umount -l run
    rm pid
}

write_disk
while :; do
    while [ -e off ]; do sleep 0.5; done
    [ ! -e new ] || write_disk
    if [ -e system ]; then
        write_system system
        rm -r system
    fi
    start
    while [ -e "/proc/$init" ] && [ ! -e off ] && [ ! -e run/reset ]; do sleep 0.5; done
    stop
done
