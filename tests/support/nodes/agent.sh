# Ends the agent of a node by a signal before each program that it starts, and calls it again. Arguments: an
# empty directory, and the agent. Runs in a mount namespace of its own, as root. Prints what is wrong, and a
# line for each verb.
set -eu
cd "$1"
agent=$2
mount -t tmpfs node .
cd "$1"

# A node without a machine: this system with a boot partition, and an own layer with other files.
mkdir -p layer/srv/pki layer/usr/lib root upper work
for file in a b c; do echo "new $file" >layer/srv/pki/$file; done
touch -d @0 layer/usr/lib/clock-epoch
mksquashfs layer own.squashfs -quiet >squashing 2>&1 || { cat squashing; exit 1; }
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work root root
mount --rbind /dev root/dev
mount -t proc proc root/proc
mount -t tmpfs sys root/sys
mount -t tmpfs run root/run
boot=root/run/initramfs/boot
mkdir -p root/sys/firmware/efi root/run/imgbuild $boot root/usr/lib/imgbuild
# What is written out at the end is the "device".
mount -t tmpfs /etc/hostname $boot
mkdir -p $boot/layers $boot/loader/entries $boot/generations
cp own.squashfs $boot/layers/20-a.squashfs
mount -o remount,ro $boot
for program in systemctl systemd-run; do
    rm -f root/usr/bin/$program
    printf '#!/bin/sh\necho "%s $*" >>/run/calls\n' $program >root/usr/bin/$program
    chmod 755 root/usr/bin/$program
done
cat >>root/usr/bin/systemctl <<'END'
case "$*" in
    is-system-running) cat /run/state ;;
    *"--failed"*) cat /run/failed ;;
    *is-enabled*) exit 1 ;;
esac
END
cp -r "$agent.d" root/usr/lib/imgbuild/
install "$agent" root/usr/lib/imgbuild/agent
# Digests are taken at the lowest priority, which is none where others compile.
rm root/usr/bin/setsid
printf '#!/bin/sh\nexec sha256sum\n' >root/usr/bin/setsid
chmod 755 root/usr/bin/setsid

cat >root/run/test <<'END'
BOOT=/run/initramfs/boot
ENTRIES=$BOOT/loader/entries
sum=$(sha256sum </usr/bin/env)
sum=${sum%% *}
printf 'srv/pki/a\nsrv/pki/b\nsrv/pki/c\nsrv/pki/d\n' >/run/paths
printf 'title 1\n' >/run/entry
echo running >/run/state
: >/run/failed

# A release's files, and its list for this node.
mkdir /run/release
for role in kernel initramfs command-line layer; do
    echo "new $role" >/run/release/$role
    new=$(sha256sum </run/release/$role)
    echo "$role ${new%% *} 99 path/of/$role"
done >/run/list
grep ^kernel /run/list >/run/kernel
echo "release r1" >>/run/list

# As the node is after a start.
reset() {
    mount -o remount,rw $BOOT
    rm -rf $BOOT/store $BOOT/generations/* $ENTRIES/* /run/imgbuild/* /run/calls /srv/pki
    echo "title 0" >$ENTRIES/0.conf
    mount -o remount,ro $BOOT
    echo 0 >/run/imgbuild/generation
    mkdir -p /srv/pki
    for file in a b d; do echo "old $file" >/srv/pki/$file; done
}

call() {
    SSH_ORIGINAL_COMMAND="$words" "$@" /usr/lib/imgbuild/agent <"$input" >/run/out 2>/run/err
}

# The agent, ended by the signal $1 before it starts its program number $2.
end() {
    call strace -qq -o /run/trace -e signal=none -e trace=clone,clone3,fork,vfork \
        -e "inject=clone,clone3,fork,vfork:signal=$1:when=$2"
}

# What a call leaves to those that follow.
left() {
    grep -E 'squashfs|initramfs' /proc/mounts | cut -d ' ' -f 2-4
    find $BOOT /srv /run/imgbuild -name '*.part' -o -name '*.new' -o -name copying
    flock -n /run/imgbuild/agent.lock true || echo "the lock is held"
}

# $1 prepares a node, $2 and $3 are the input and the words, and $4 holds when they are done.
each() {
    for signal in KILL TERM HUP PIPE; do
        step=1
        while :; do
            reset
            eval "$1"
            input=$2 words=$3
            end $signal $step
            [ "$(wc -l </run/trace)" -ge $step ] || break
            call || echo "$words: $signal at $step: then it says $(tail -n 1 /run/err)"
            [ "$(left)" = "$clean" ] || echo "$words: $signal at $step: it leaves $(left)"
            eval "$4" || echo "$words: $signal at $step: not done"
            # The others end it as this one does, but for its traps.
            [ $signal = KILL ] && step=$((step + ${stride-1})) || step=$((step + 5 * ${stride-1}))
        done
    done
    echo "done: $words"
}

reset
clean=$(left)
store() { input=/usr/bin/env words="list 1 $sum" && call; }
get() {
    mount -o remount,rw $BOOT
    mkdir -p $BOOT/store
    cp /run/release/* $BOOT/store
    mount -o remount,ro $BOOT
}
# The same, and the list that the agent has made of them.
get_all() {
    get
    mount -o remount,rw $BOOT
    mkdir -p $BOOT/generations
    cp /run/staged $BOOT/generations/1
    mount -o remount,ro $BOOT
}
each : /usr/bin/env "put store/x $sum" 'cmp -s /usr/bin/env $BOOT/store/x'
each : /run/paths "apply 1 layers/20-a.squashfs" \
    '[ "$(cat /srv/pki/*)" = "$(cat /run/new)" ] && grep -q "systemd-run.*reboot" /run/calls'
each : /dev/null "sums layers/20-a.squashfs" 'grep -q srv/pki/a /run/out'
each store /run/entry "try 1" '[ -s $ENTRIES/1+1.conf ]'
each 'store; : >/run/imgbuild/trial' /run/entry "take 1" '[ -s $ENTRIES/1.conf ] && [ ! -e /run/imgbuild/trial ]'
each : /dev/null "again 10" 'tail -n 1 /run/calls | grep -q "start etcd"'
# It mostly reads, which takes many programs.
stride=4
each get /run/list stage \
    '[ "$(cat /run/out)" = "staged 1" ] && [ "$(cut -d " " -f 1 $BOOT/generations/1 | tr "\n" " ")" = \
        "kernel initramfs command-line layer layer release end " ] && cp $BOOT/generations/1 /run/staged'
stride=1
each get_all /dev/null "try 1 900" \
    'grep -qx "options new command-line imgbuild.generation=1 imgbuild.trial=900" $ENTRIES/1+1.conf'

# $1 is what the agent answers to the words $2 with the input $3.
answers() {
    words=$2 input=$3
    call && [ "$(cat /run/out)" = "$1" ] || echo "$2: it says $(cat /run/out /run/err), not $1"
}
reset
answers "missing store/$(sha256sum </run/release/kernel | head -c 20).img $(grep ^kernel /run/list | cut -d ' ' -f 2-)" \
    stage /run/kernel
answers well well /dev/null
echo starting >/run/state
answers "systemd has not finished starting" well /dev/null
echo degraded >/run/state
echo "a.service loaded failed failed A" >/run/failed
answers "a.service has failed" well /dev/null
echo a.service >/run/before
answers well well /run/before
mkdir -p /usr/local/lib/imgbuild
printf 'test -e /etc\ntest -e /nowhere\n' >/usr/local/lib/imgbuild/checks
answers "check failed: test -e /nowhere" well /run/before
echo "done: answers"
END
cat layer/srv/pki/* >root/run/new
exec chroot root sh /run/test
