#!/bin/sh
# Sets up a root directory in which a node's scripts can run: an overlay of this system, with a boot partition
# and without systemd. Prints `ready`, and then waits until standard input ends. Run it as root, in a private
# mount namespace.
#
#   sandbox.sh DIR OVERLAYS RELEASED
#
# DIR/boot has the files of the boot partition. The root directory is DIR/node/root. OVERLAYS and RELEASED are the
# repository's overlays/ and tests/released/.
set -eu
dir=$1
mkdir "$dir/node"
mount -t tmpfs node "$dir/node"
cd "$dir/node"

mkdir root upper work
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work root root
mount --rbind /dev root/dev
mount -t proc proc root/proc
mount -t tmpfs sys root/sys
mount -t tmpfs run root/run
mount -t tmpfs srv root/srv
boot=root/run/initramfs/boot
mkdir -p root/run/imgbuild root/run/released $boot root/usr/lib/imgbuild
# The agent syncs the partition's device, so the source must be an existing file.
mount -t tmpfs /etc/hostname $boot
cp -r "$dir/boot/." $boot
mount -o remount,ro $boot
echo 0 >root/run/imgbuild/generation

cp -r "$2"/base/usr/lib/imgbuild/agent* root/usr/lib/imgbuild/
cp -r "$2/initramfs" root/run/initramfs-scripts
for node in "$3"/*/node; do
    cp -r "$node" "root/run/released/$(basename "${node%/node}")"
done
chmod 755 root/usr/lib/imgbuild/agent root/run/released/*/agent

# Replaces the program $1 with the script on standard input.
stub() {
    rm -f "root/usr/bin/$1"
    { echo '#!/bin/sh' && cat; } >"root/usr/bin/$1"
    chmod 755 "root/usr/bin/$1"
}

echo running >root/run/system-state
: >root/run/failed-units
stub systemctl <<'END'
echo "systemctl $*" >>/run/calls
case "$*" in
    is-system-running) cat /run/system-state ;;
    *--failed*) cat /run/failed-units ;;
    *is-enabled*) exit 1 ;;
esac
END
stub systemd-run <<'END'
echo "systemd-run $*" >>/run/calls
END
# The agent hashes at a low priority, which is slow on a busy machine.
stub setsid <<'END'
exec sha256sum
END

echo ready
cat >/dev/null
