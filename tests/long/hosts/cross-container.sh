#!/bin/sh
# cross-container.sh DIST WORK: builds packaging/Containerfile for arm64 from the archives in DIST, and prints the
# version of the imgbuild in it. The base image is made of Debian's packages.
#
# qemu-user is registered only in a user namespace, which needs Linux 6.7.
set -eu
dist=$1 work=$2

if [ $# = 2 ]; then
    # Only a process outside the namespace can map all users, whom the packages need.
    unshare --user --mount sh -c 'until grep -q . /proc/self/gid_map; do sleep 0.1; done; exec sh "$@"' \
        sh "$0" "$@" inside &
    while [ "$(readlink /proc/$!/ns/user)" = "$(readlink /proc/self/ns/user)" ]; do sleep 0.1; done
    for map in uid_map gid_map; do cat /proc/self/$map >/proc/$!/$map; done
    wait $!
    exit
fi
mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
cat /usr/lib/binfmt.d/qemu-aarch64.conf >/proc/sys/fs/binfmt_misc/register

buildah() { command buildah --root "$work/containers" --runroot "$work/run" --storage-driver vfs "$@"; }

mmdebstrap --quiet --mode=root --skip=check/qemu,chroot/mount --architectures=arm64 --variant=essential --include=apt \
    trixie "$work/debian"
base=$(buildah from --arch arm64 scratch)
buildah add --quiet "$base" "$work/debian" / >&2
buildah commit --quiet "$base" localhost/debian >&2

buildah bud --arch arm64 --isolation chroot --network host --pull-never --from localhost/debian \
    --file packaging/Containerfile --tag imgbuild "$dist" >&2
buildah run --isolation chroot "$(buildah from --pull-never imgbuild)" sh -c 'uname -m && imgbuild --version'
