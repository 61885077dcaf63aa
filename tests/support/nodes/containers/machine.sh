#!/bin/sh
# usage: machine.sh DIR CGROUP INDEX
#
# A node's hardware and boot loader: its power, disk and cable, and systemd-boot's choice of a generation.
set -eu
cd "$1"
cgroup=$2
port=port$3
mac=$(printf 02:00:00:00:00:%02x "$3")

write_disk() {
    ! mountpoint -q boot || umount -l boot
    rm -f new
    mkdir -p boot var run root
    find var -mindepth 1 -delete
    # The agent syncs the partition's device, which must therefore exist.
    mount -t tmpfs -o mode=700 /etc/hostname boot
    cp -r image/. boot
}

# Sets `generation`, and `trial` to the seconds that it has to become healthy, if it is not confirmed.
choose_generation() {
    generation=-1 trial=
    for entry in boot/loader/entries/*.conf; do
        name=${entry##*/}
        case "$name" in *+0*) continue ;; esac
        [ "${name%%[+.]*}" -le "$generation" ] || generation=${name%%[+.]*} chosen=$entry
    done
    case "$chosen" in *+1.conf)
        trial=$(sed -n 's/.*imgbuild\.trial=\([0-9]*\).*/\1/p' "$chosen")
        trial=${trial:-600}
        mount --options-mode ignore -o remount,rw "$PWD/boot"
        mv "$chosen" "boot/loader/entries/$generation+0-1.conf"
        ;;
    esac
    mount --options-mode ignore -o remount,ro "$PWD/boot"
}

# Like `watch_trial` in overlays/initramfs/generations.
watch_trial() {
    mkfifo -m 600 run/imgbuild/trial
    (
        echo 0 >"$cgroup/timer/cgroup.procs"
        timeout "$trial" head -n 1 <>run/imgbuild/trial >/dev/null || : >run/reset
    ) &
}

start() {
    choose_generation
    mkdir -p "$cgroup/node" "$cgroup/timer"
    mount -t tmpfs -o mode=755 run run
    mkdir run/imgbuild
    echo "$generation" >run/imgbuild/generation
    [ -z "$trial" ] || watch_trial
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
    start
    while [ -e "/proc/$init" ] && [ ! -e off ] && [ ! -e run/reset ]; do sleep 0.5; done
    stop
done
