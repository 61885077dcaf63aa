#!/bin/sh
# mount(8) for a user namespace, which has neither loop devices nor squashfs. Each layer is unpacked once for all nodes.
set -eu
shared=${0%/*}
case "$*" in
    "-t squashfs -o ro,loop "*)
        sum=$(cksum <"$5")
        tree=$shared/layers/${sum% *}-${sum#* }
        exec 3>"$tree.lock"
        flock 3
        if [ ! -d "$tree" ]; then
            rm -rf "$tree.part"
            env "$shared"/lib/ld-* --library-path "$shared/lib" "$shared/unsquashfs" -q -n -d "$tree.part" "$5"
            mv "$tree.part" "$tree"
        fi
        exec /usr/bin/mount --bind -o ro "$tree" "$6"
        ;;
    # The current options of a tmpfs name its owner by the host's ID, which is invalid here.
    "-o remount,"*) exec /usr/bin/mount --options-mode ignore "$@" ;;
    *) exec /usr/bin/mount "$@" ;;
esac
