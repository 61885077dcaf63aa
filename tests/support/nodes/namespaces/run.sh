#!/bin/sh
# usage: run.sh DIR ROUTER NAME=ADDRESS=FILES...
#
# Runs nodes with `node.sh`, and reboots them when they ask for it. FILES are those of a boot partition.
#
#   DIR/ready       exists once all nodes are set up
#   DIR/NAME/off    create it to cut the power, and remove it to start the node
#   DIR/NAME/on     exists from the end of a boot until the node begins to go down
#   DIR/NAME/root   the node's root directory, in this mount namespace
#   DIR/stops       a line `NAME OTHER` for each other node that was down or on trial when a command stopped NAME
#
# With DIR/hurry, no script on a node sleeps for longer than two seconds.
set -eu
script=$(dirname "$0")/node.sh
dir=$1
sh "$script" router "$2"
shift 2

start() {
    sh "$script" start "$dir/$1"
    if [ -e "$dir/hurry" ]; then
        # shellcheck disable=SC2016 # For the node's shell.
        printf '#!/bin/sh\ncase $1 in *.*) ;; *) set -- 2 ;; esac\nexec /usr/bin/sleep "$1"\n' >"$dir/$1/root/usr/sbin/sleep"
        chmod 755 "$dir/$1/root/usr/sbin/sleep"
    fi
    nsenter --net="/run/netns/$1" chroot "$dir/$1/root" /usr/bin/systemctl default
    : >"$dir/$1/on"
}

stop() {
    rm "$dir/$1/on"
    sh "$script" stop "$dir/$1"
}

# note_stop NAME reboot|poweroff
note_stop() {
    request=$(cat "$dir/$1/root/run/$2")
    [ -n "$request" ] && [ -e "$dir/$1/root/run/has-ssh" ] || return 0
    for other in $names; do
        run=$dir/$other/root/run
        [ "$other" != "$1" ] || continue
        [ -e "$run/has-ssh" ] && [ ! -e "$run/imgbuild/trial" ] || echo "$1 $other" >>"$dir/stops"
    done
}

names=
for node; do
    name=${node%%=*}
    rest=${node#*=}
    names="$names $name"
    sh "$script" plug "$dir/$name" "${rest%%=*}" "${rest#*=}"
    [ -e "$dir/$name/off" ] || start "$name"
done
: >"$dir/ready"
while :; do
    for name in $names; do
        if [ -e "$dir/$name/off" ]; then
            [ ! -e "$dir/$name/on" ] || stop "$name"
        elif [ ! -e "$dir/$name/on" ]; then
            start "$name"
        elif [ -e "$dir/$name/root/run/poweroff" ]; then
            note_stop "$name" poweroff
            : >"$dir/$name/off"
        elif [ -e "$dir/$name/root/run/reboot" ]; then
            note_stop "$name" reboot
            stop "$name"
            start "$name"
        fi
    done
    sleep 0.2
done
