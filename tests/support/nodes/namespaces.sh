#!/bin/sh
# Runs nodes without machines, so that they start within seconds: each one's real system, from its image, in
# namespaces of this machine, with its own etcd, ssh server and agent. Arguments: an empty directory, the
# router's address, and NAME=ADDRESS=DIR for each node, where DIR has the files of its boot partition.
#
# What firmware, boot loader and initramfs do at a start is followed as systemd-boot(7) and
# overlays/initramfs/init describe it. In place of systemd, a script starts and stops etcd and restarts nodes.
# It reports the units in /etc/failed-units as failed.
set -eu
dir=$1
router=$2
shift 2
mkdir -p /run/netns
mount -t tmpfs names /run/netns
ip link set lo up
ip addr add "$router/32" dev lo
echo 1 >/proc/sys/net/ipv4/ip_forward

on() {
    node=$1
    shift
    nsenter --net="/run/netns/$node" "$@"
}

# A boot partition of its own, which can be remounted, and a cable.
plug() {
    mkdir -p "$dir/$1/boot" "$dir/$1/root" "$dir/$1/var" "$dir/$1/changes"
    # The initramfs mounts it for root alone. The agent syncs its device, which must therefore exist.
    mount -t tmpfs -o mode=700 /etc/hostname "$dir/$1/boot"
    cp -r "$3/." "$dir/$1/boot"
    ip netns add "$1"
    ip link add "$1" type veth peer name eth0 netns "$1"
    ip link set "$1" up
    ip route add "$2" dev "$1"
    on "$1" ip link set lo up
    on "$1" ip addr add "$2/32" dev eth0
    on "$1" ip link set eth0 up
    on "$1" ip route add "$router" dev eth0
    on "$1" ip route add default via "$router"
}

# Sets `number`, and `trial` where this start is one of a few.
choose() {
    number=-1 trial=
    for entry in loader/entries/*.conf; do
        name=${entry##*/}
        name=${name%.conf}
        case "$name" in *+0*) continue ;; esac
        [ "${name%%+*}" -gt "$number" ] || continue
        number=${name%%+*} chosen=$entry
        case "$name" in *+1) trial=yes ;; *) trial= ;; esac
    done
    [ -z "$trial" ] || mv "$chosen" "loader/entries/$number+0-1.conf"
}

layers() {
    if [ "$number" = 0 ]; then
        ls layers/*.squashfs
    else
        sed -n 's/^layer [0-9a-f]* //p' "generations/$number"
    fi
}

start() {
    cd "$dir/$1/boot"
    mount -o remount,rw "$dir/$1/boot"
    choose
    lower=
    for layer in $(layers); do
        to=$dir/$1/layers/${layer##*/}
        mkdir -p "$to"
        mount -t squashfs -o ro,loop "$layer" "$to"
        lower=$to${lower:+:$lower}
    done
    cd "$dir/$1"
    mount -t tmpfs changes changes
    mkdir changes/upper changes/work
    mount -t overlay -o "lowerdir=$lower,upperdir=changes/upper,workdir=changes/work" root root
    mount --rbind /dev root/dev
    mount -t proc proc root/proc
    cat /proc/sys/kernel/random/uuid >changes/boot_id
    mount --bind changes/boot_id root/proc/sys/kernel/random/boot_id
    mount --bind var root/var
    mount -t tmpfs run root/run
    mkdir -p root/run/initramfs/boot root/run/imgbuild root/run/sshd root/sys/firmware/efi root/tmp
    mount --bind boot root/run/initramfs/boot
    mount -o remount,ro,bind root/run/initramfs/boot
    echo "$number" >root/run/imgbuild/generation
    [ -z "$trial" ] || : >root/run/imgbuild/trial
    cat >changes/systemd-run <<'END'
#!/bin/sh
# Timers never fire.
case "$*" in *--on-active=*) exit ;; esac
while [ "${1#-}" != "$1" ]; do shift; done
env -i setsid "$@" </dev/null >>/var/transient.log 2>&1 &
END
    cat >changes/systemctl <<'END'
#!/bin/sh
# etcd that was started here is no child of this shell, and a dead one has no program.
runs() { [ -s /run/etcd.pid ] && readlink "/proc/$(cat /run/etcd.pid)/exe" >/dev/null; }
case "$*" in
    *reboot) : >/run/reboot ;;
    *poweroff) : >/run/poweroff ;;
    "list-units --failed"*) [ ! -e /etc/failed-units ] || cat /etc/failed-units ;;
    *"start imgbuild-rollout.service")
        env -i SSH_ORIGINAL_COMMAND=watch setsid flock -n /run/watch.lock /usr/lib/imgbuild/agent \
            </dev/null >>/var/rollout.log 2>&1 &
        ;;
    is-system-running) echo running ;;
    *"is-enabled etcd.service") [ -e /etc/systemd/system/etcd.service ] || exit 4 ;;
    # The listener executes itself again. Connections stay, as with KillMode=process in Debian's ssh.service.
    "try-restart ssh.service") read -r pid </run/sshd.pid && kill -HUP "$pid" ;;
    "stop etcd.service")
        ! runs || kill "$(cat /run/etcd.pid)"
        while runs; do sleep 0.1; done
        ;;
    *"start etcd.service")
        runs && exit
        program=
        # A backslash joins lines.
        # shellcheck disable=SC2162
        while read line; do
            case "$line" in ExecStart=*) program=${line#ExecStart=} ;; esac
        done </etc/systemd/system/etcd.service
        mkdir -p -m 700 /var/lib/etcd
        # Released versions have no limits.
        if [ -x /usr/local/lib/imgbuild/etcd-limits ]; then
            /usr/local/lib/imgbuild/etcd-limits start || exit
            set -a
            . /run/imgbuild-etcd/environment
        fi
        setsid sh -c "echo \$\$ >/run/etcd.pid; exec $program" </dev/null >>/var/etcd.log 2>&1 9>&- &
        ;;
esac
END
    chmod 755 changes/systemctl changes/systemd-run
    for stand_in in systemctl systemd-run; do
        mount --bind "changes/$stand_in" "root/usr/bin/$stand_in"
    done
    [ ! -e root/etc/systemd/system/etcd.service ] ||
        on "$1" chroot root /usr/bin/systemctl start etcd.service
    on "$1" chroot root /usr/bin/systemctl start imgbuild-rollout.service
    on "$1" chroot root /usr/sbin/sshd -E /var/sshd.log
}

stop() {
    # Repeat, because a process may start another one before it is killed.
    killed=yes
    while [ -n "$killed" ]; do
        killed=
        for process in /proc/[0-9]*; do
            # shellcheck disable=SC3013 # dash has it.
            [ "$process/root" -ef "$dir/$1/root" ] || continue
            # It may have ended meanwhile.
            kill -9 "${process#/proc/}" 2>/dev/null || :
            killed=yes
        done
    done
    cd "$dir/$1"
    umount -R -l root
    umount -l changes
    for layer in layers/*; do umount -l "$layer" && rmdir "$layer"; done
    cd /
}

names=
for node; do
    name=${node%%=*}
    rest=${node#*=}
    names="$names $name"
    plug "$name" "${rest%%=*}" "${rest#*=}"
    [ -e "$dir/$name/off" ] || start "$name"
done
: >"$dir/ready"
while :; do
    for name in $names; do
        if [ -e "$dir/$name/off" ]; then
            [ ! -d "$dir/$name/root/run" ] || stop "$name"
        elif [ ! -d "$dir/$name/root/run" ]; then
            start "$name"
        elif [ -e "$dir/$name/root/run/poweroff" ]; then
            : >"$dir/$name/off"
        elif [ -e "$dir/$name/root/run/reboot" ]; then
            stop "$name"
            start "$name"
        fi
    done
    sleep 0.2
done
