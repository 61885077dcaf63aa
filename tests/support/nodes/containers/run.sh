#!/bin/sh
# usage: run.sh DIR IMAGES GATEWAY/PREFIX NODE...
#
# Runs the nodes of IMAGES/NODE.img as containers on a private bridge, until standard input ends. Each line of
# that names another node to start. DIR must be empty.
#
# Only this script is the host's root. All others run in a user namespace whose IDs own nothing on the host, so the
# kernel denies them its clock, sysctls, devices, modules and network.
#
#   DIR/pid        a process in the bridge's network namespace
#   DIR/NODE/pid   the node's systemd, while it runs
#   DIR/NODE/off   create it to cut the power, and remove it to start the node
#   DIR/NODE/new   create it to give the node a newly written disk at its next start
#   DIR/NODE/system  create it with the files of a boot partition to replace only that at the next start
#   DIR/NODE/var   the node's /var
#
# With MEMORY_KB, the nodes see that much memory, although nothing enforces it, and /var is an ext4 of the size that
# it would have on a disk of the image's size. Run it in a private mount namespace then.
set -eu
dir=$1 images=$2 gateway=$3
shift 3
# In the range that systemd's UIDS-GIDS.md leaves to containers.
FIRST_ID=1073741824
ID_COUNT=16777216

# Nodes need unsquashfs too, and have different libraries.
copy_tools() {
    mkdir -p "$dir/shared/lib" "$dir/shared/layers"
    here=$(dirname "$0")
    initramfs=$here/../../../../overlays/initramfs
    cp "$here"/*.sh "$here/../boot.sh" "$initramfs/generations" "$initramfs/raspberry-pi" "$dir/shared"
    program=$(command -v unsquashfs)
    cp "$program" "$dir/shared"
    ldd "$program" | grep -o '/[^ ]*' | xargs cp -t "$dir/shared/lib"
}

extract_boot() {
    mkdir -p "$dir/$1/image"
    sector=$(partx --noheadings --output START --nr 1 "$images/$1.img")
    mcopy -s -n -Q -i "$images/$1.img@@$((sector * 512))" '::*' "$dir/$1/image"
}

# Formats /var with the initramfs' own function.
make_var() (
    mkdir -p "$dir/$1/var"
    end=$(partx --noheadings --output END --nr 1 "$images/$1.img")
    # Partitions are aligned to 1 MiB, and the backup of the partition table takes the last.
    mib=$((($(stat -c %s "$images/$1.img") >> 20) - (end + 2048) / 2048 - 1))
    STATE=$dir/$1/var.img
    truncate --size "${mib}M" "$STATE"
    MIB=$mib STATE=$STATE sh -euc '. "$0-content"
        . "$0"
        sectors() { echo $((MIB * 2048)); }
        in_root() { "$@"; }
        for name in say claim remove_claim sync; do eval "$name() { :; }"; done
        make_file_system' "$(dirname "$0")/../../../../overlays/initramfs/state"
    mount -o "loop,noatime,resuid=$FIRST_ID" "$STATE" "$dir/$1/var"
)

stop_all() {
    trap '' HUP INT TERM
    echo 1 >"$cgroup/cgroup.kill"
    rm -f "$dir/pid" "$dir"/*/pid
    while grep -q 'populated 1' "$cgroup/cgroup.events"; do sleep 0.1; done
    sed -n 's/^usage_usec \(.*\)......$/the nodes used \1 CPU seconds/p' "$cgroup/cpu.stat" >"$dir/usage"
    find "$cgroup" -depth -type d -delete
}

spawn() {
    sh -c 'echo 0 >"$0/support/cgroup.procs" && exec "$@"' "$cgroup" "$@" &
}

copy_tools
for node; do extract_boot "$node"; done
if [ -n "${MEMORY_KB-}" ]; then
    printf '%s: %s kB\n' MemTotal "$MEMORY_KB" MemAvailable $((MEMORY_KB / 2)) SwapTotal 0 SwapFree 0 \
        >"$dir/shared/meminfo"
    # So that the machines see a /var that is mounted again.
    mount --make-rshared /
    for node; do make_var "$node"; done
fi

hierarchy=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)
cgroup=$hierarchy$(sed -n 's/^0:://p' /proc/self/cgroup)/imgbuild-test-$$
mkdir "$cgroup" "$cgroup/support"
trap stop_all EXIT
trap 'exit 1' HUP INT TERM
chown -R $FIRST_ID:$FIRST_ID "$dir" "$cgroup"

spawn unshare --user --net --mount --propagation slave sleep infinity
holder=$!
while name=$(cat /proc/$holder/comm) && [ "$name" != sleep ]; do sleep 0.1; done
echo "0 $FIRST_ID $ID_COUNT" >/proc/$holder/uid_map
echo "0 $FIRST_ID $ID_COUNT" >/proc/$holder/gid_map
nsenter --target $holder --user --net ip -batch - <<END
link set lo up
link add name switch address 02:00:00:00:00:00 type bridge
address add $gateway dev switch
link set switch up
END

start_machine() {
    index=$((index + 1))
    spawn nsenter --target $holder --user --net --mount env -i PATH=/usr/sbin:/usr/bin \
        sh "$dir/shared/machine.sh" "$dir/$1" "$cgroup/$1" $index
}

index=0
for node; do start_machine "$node"; done
echo $holder >"$dir/pid"
while read -r node; do
    extract_boot "$node"
    chown -R $FIRST_ID:$FIRST_ID "$dir/$node"
    start_machine "$node"
done
