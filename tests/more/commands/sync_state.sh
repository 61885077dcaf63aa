#!/bin/bash
# Runs a scenario ($2) with the nodes' sync-state script ($1), in a mount namespace with its own /var and /run.
set -euo pipefail
# The directory of the nodes' shell may be below one that is about to be hidden.
exec 9<"${NODE_SHELL%/*}"
NODE_SHELL=/proc/$$/fd/9/sh
for dir in /run /sys/block /mnt /usr/local; do mount -t tmpfs -o mode=0755 test "$dir"; done
cp -r "$1" "$1.d" /mnt/
cd /
mount -t tmpfs -o mode=0755 state /var
mkdir -p /run/{imgbuild,initramfs/var,initramfs/boot/layers} /sys/block/loop0/loop /mnt/{1,2,3}
echo 0 >/run/imgbuild/generation
RECORDS=/var/lib/imgbuild/sync/var

# Three images. Their files have the times that a layer gives them.
for v in 1 2 3; do
  cd /mnt/$v
  mkdir -p www/private lib/dpkg
  echo $v | tee www/index 'www/a b\c' www/edited www/deleted lib/dpkg/status >/dev/null
  echo same | tee www/same www/mode www/owner >/dev/null
  echo $v >www/only-$v
  ln -s only-$v www/link
  chmod 6$v$v www/mode
  chown $v:$v www/owner www/private
  chmod 7${v}0 www/private
  mkdir -p tree-$v/deep && echo $v >tree-$v/deep/file
  case $v in
    1) echo 1 >one && mkdir two && echo 1 >two/file && ln -s www three ;;
    2) mkdir one && echo 2 >one/file && ln -s www two && echo 2 >three ;;
    3) ln -s www one && echo 3 >two && mkdir three && echo 3 >three/index ;;
  esac
  find . -exec touch -h -d @170000000$v {} +
done
cd /

boot() {
  umount /run/initramfs/var 2>/dev/null || true
  mount --bind "/mnt/$1" /run/initramfs/var
  echo "/layers/$1" >/sys/block/loop0/loop/backing_file
  rm -rf /run/imgbuild/sync
  "$NODE_SHELL" /mnt/sync-state var
}

same() {
  [ "$1" = "$2" ] || { echo "line ${BASH_LINENO[*]}:" && diff <(echo "$1") <(echo "$2"); } >&2
}

listing() {
  cd "$1"
  find . -path ./lib -prune -o -printf '%p %y %m %U %G %l\n' -type f -exec sha256sum {} + | sort
}

# Boots an image, after which /var must be just like it.
boot_as() {
  boot "$1"
  same "$(listing /var)" "$(listing "/mnt/$1")"
  same "$(cat $RECORDS/kept)" ''
}

kept() { cut -f 1 $RECORDS/kept | paste -sd ' '; }

follows() {
  for v in 1 2 3 2 1 3 1; do boot_as $v; done
  [ ! -e /var/lib/dpkg ]
  # An ordinary boot does not even read the image.
  echo 9 >/mnt/1/www/index
  boot 1
  same "$(cat /var/www/index)" 1
}

keeps_changes() {
  boot 1
  echo mine | tee /var/www/{edited,same,only-1,only-2} /var/tree-1/deep/data /var/two/data >/dev/null
  rm /var/www/deleted
  chmod 600 /var/www/owner
  output=$(boot 2)
  same "$(kept)" './two ./www/deleted ./www/edited ./www/only-1 ./www/only-2 ./www/owner'
  grep -q '/var/www/edited was changed' <<<"$output"
  same "$(cat /var/www/{edited,same,only-1,only-2} /var/tree-1/deep/* /var/two/* | uniq)" mine
  [ ! -e /var/www/deleted ]
  same "$(cat /var/www/index)" 2
  "$NODE_SHELL" /mnt/sync-state reset /var/www/deleted
  "$NODE_SHELL" /mnt/sync-state keep /var/www/owner
  boot 2
  same "$(cat /var/www/deleted)" 2
  same "$(kept)" './two ./www/edited ./www/only-2'
  boot 1
  same "$(cat /var/www/edited /var/www/index)" $'mine\n1'
  "$NODE_SHELL" /mnt/sync-state reset /var/www/
  boot 1
  same "$(cat /var/www/edited /var/www/same)" $'1\nsame'
}

follows_no_links() {
  boot 1
  mv /var/www /mnt/elsewhere
  ln -s /mnt/elsewhere /var/www
  before=$(listing /mnt/elsewhere)
  boot 2
  same "$(listing /mnt/elsewhere)" "$before"
  grep -q '^./www/index' $RECORDS/kept
}

other_disk() {
  mkdir /var/www
  mount -t tmpfs disk /var/www
  for v in 1 2; do boot_as $v; done
}

# Kills the script before each program that writes, then boots a different image or the previous one.
interrupted() {
  for program in cp rm mv rmdir install sync; do
    cp /usr/bin/$program /usr/local/
    cat >/mnt/$program <<END
#!/bin/sh
if [ -e /run/left ]; then
  read -r left </run/left
  echo \$((left - 1)) >/run/left
  [ \$left -gt 0 ] || kill -9 0
fi
exec /usr/local/$program "\$@"
END
    chmod +x /mnt/$program
    mount --bind /mnt/$program /usr/bin/$program
  done
  for ((calls = 0; ; calls++)); do
    boot_as 1
    echo $((calls + 1)) >/run/left
    status=0
    setsid -w bash -ec "$(declare -f boot); boot 2" 2>/dev/null || status=$?
    /usr/local/rm /run/left
    next=$((calls % 3 + 1))
    boot_as $next
    [ $status != 0 ] || break
  done
  [ $calls -gt 10 ]
}

# Copies image 1 as older versions did.
legacy_node() {
  mkdir -p /mnt/layer/usr/lib/tmpfiles.d
  cp -a /mnt/1 /mnt/layer/var
  list=/mnt/layer/usr/lib/tmpfiles.d/zz-imgbuild-packages.conf
  (cd /mnt/1 && find . -mindepth 1 \( -name 'a b*' -o -name dpkg \) -prune -o -type d -printf 'd /var/%P %m %U %G\n' \
    -o -type f -printf 'C /var/%P %m %U %G - /mnt/1/%P\n' -o -printf 'L /var/%P - - - - %l\n') >$list
  systemd-tmpfiles --create $list
  mksquashfs /mnt/layer /run/initramfs/boot/layers/00-base.squashfs -quiet -no-progress
  echo 1 >/run/imgbuild/generation
  echo mine >/var/www/edited
}

legacy() {
  legacy_node
  touch /run/imgbuild/trial
  boot 2
  same "$(cat /var/www/index /var/www/edited)" $'2\nmine'
  # A rollback finds the old file.
  same "$(unshare -m sh -c 'umount /var/www/index && cat /var/www/index')" 1
  "$NODE_SHELL" /mnt/sync-state commit
  same "$(findmnt -Rno TARGET /var)" /var
  same "$(kept)" ./www/edited
  "$NODE_SHELL" /mnt/sync-state reset /var/www/edited
  boot_as 2
  boot_as 3
}

legacy_signed() {
  legacy_node
  touch /run/imgbuild/signer
  boot 2
  same "$(cat /var/www/index /var/www/edited $RECORDS/replaced/www/index)" $'2\nmine\n1'
  # The unverified layer was not read.
  [ -e /var/www/only-1 ]
}

"$2"
