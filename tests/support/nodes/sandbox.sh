#!/bin/sh
# Sets up a root directory in which a node's scripts can run: an overlay of an image's system, with a boot partition
# and without systemd. Prints `ready`, and then waits until standard input ends. Run it as root, in private
# mount and network namespaces.
#
#   sandbox.sh DIR OVERLAYS RELEASED SYSTEM
#
# DIR/boot has the files of the boot partition. The root directory is DIR/node/root. OVERLAYS and RELEASED are the
# repository's overlays/ and tests/released/. SYSTEM has the image's programs.
set -eu
dir=$1
mkdir "$dir/node"
mount -t tmpfs node "$dir/node"
cd "$dir/node"

ip link set lo up
mkdir root upper work
mount -t overlay -o "lowerdir=$4,upperdir=upper,workdir=work" root root
mount --rbind /dev root/dev
mount -t proc proc root/proc
for name in sys run srv var; do mount -t tmpfs -o mode=755 $name root/$name; done
mount -t tmpfs tmp root/tmp
echo a >root/etc/hostname
boot=root/run/initramfs/boot
mkdir -p root/run/imgbuild root/run/initramfs/changes/upper root/opt/released $boot
# The agent syncs the partition's device, so the source must be an existing file.
mount -t tmpfs /etc/hostname $boot
cp -r "$dir/boot/." $boot
mount -o remount,ro $boot
echo 0 >root/run/imgbuild/generation

cp -r "$2" root/overlays
chmod -R 755 root/overlays
cp -a root/overlays/base/usr/lib/imgbuild root/usr/lib/
for node in "$3"/*/node; do
    cp -rL "$node" "root/opt/released/$(basename "${node%/node}")"
done
chmod 755 root/opt/released/*/agent

echo ready
cat >/dev/null
