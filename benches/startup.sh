# What a node costs from power-on and while it is idle, compared with a plain systemd: a part of benches/run.
#
# The plain system has the node's firmware, boot loader, kernel and files, but these are unpacked into an ext4. It
# runs none of our scripts, and starts only the network and an etcd without a sandbox.

STARTUP=$dir/startup
IDLE_SECONDS=${BENCH_IDLE_SECONDS:-3600}

boot_partition() { echo "$1@@$(($(partx --noheadings --output START --nr 1 "$1") * 512))"; } # IMAGE

strip_units() { # ROOT
  local units=$1/etc/systemd/system
  find "$units" -path '*.wants/*' ! -name 'systemd-networkd*' ! -name etcd.service -delete
  rm -rf "$units"/etcd-* "$units"/*.d/imgbuild-startup.conf "$units/var.mount"
  sed -i '/^ExecStartPre=/d; s,=/run/imgbuild-etcd,=,; /^# Hardening/,$d' "$units/etcd.service"
}

make_plain_system() (
  cd "$STARTUP" || exit
  cp --sparse=always node.img plain.img
  mcopy -s -i "$(boot_partition node.img)" ::layers ::initrd.img .
  for layer in layers/*; do unsquashfs -quiet -no-progress -force -dest root "$layer"; done
  strip_units root
  mkdir -p root/var/log/journal
  mke2fs -q -t ext4 -E lazy_itable_init=0 -d root root.img 1G >/dev/null
  cat >init <<'END'
#!/bin/busybox sh
PATH=/bin:/sbin
mount -t devtmpfs dev /dev
for module in virtio_blk crc32c_generic jbd2 crc16 mbcache ext4; do insmod /modules/$module.ko; done
mount -t ext4 -o noatime /dev/vdb /root
exec switch_root /root /usr/lib/systemd/systemd
END
  chmod +x init
  # The files of a later archive replace those of an earlier one.
  truncate --size %512 initrd.img
  echo init | cpio --quiet --create --format=newc >>initrd.img
  mcopy -o -i "$(boot_partition plain.img)" initrd.img ::
)

ask_qemu() { echo "$2" | socat - "unix:$STARTUP/$1.monitor" | tr -d '\r'; } # SYSTEM COMMAND

# Sets `wall` to the seconds until etcd is healthy.
power_on() { # SYSTEM
  local at=$STARTUP/$1 admin=$STARTUP/out/admin began=$EPOCHREALTIME deadline=$((SECONDS + 600)) root=() port
  local patience=0.3
  [ "$1" = node ] || root=(-drive "if=virtio,format=raw,file=$STARTUP/root.img")
  "${prefix[@]}" qemu-system-x86_64 -nodefaults -display none -machine q35 -accel tcg -cpu max,-erms,-la57 -m 512 \
    -bios /usr/share/ovmf/OVMF.fd -drive "if=virtio,format=raw,file=$at.img" "${root[@]}" -device virtio-rng-pci \
    -nic user,model=virtio-net-pci,restrict=on,net=10.40.0.0/24,hostfwd=tcp:127.0.0.1:0-10.40.0.10:2379 \
    -serial "file:$at.console" -monitor "unix:$at.monitor,server=on,wait=off" -pidfile "$at.pid" -daemonize
  port=$(ask_qemu "$1" 'info usernet' | awk '/HOST_FORWARD/ { print $4 }')
  until curl --silent --fail --max-time $patience --noproxy '*' --cacert "$admin/ca.crt" --cert "$admin/client.crt" \
    --key "$admin/client.key" "https://127.0.0.1:$port/health" >/dev/null; do
    # Requests time out until the network is up. Later, a busy machine needs more time to answer.
    [ $? = 28 ] || patience=60
    if [ $SECONDS -gt $deadline ] || grep -qE 'Kernel panic|FAILED' "$at.console"; then
      cat "$at.console" >&2
      return 1
    fi
    sleep 0.1
  done
  wall=$(awk "BEGIN { print $EPOCHREALTIME - $began }")
}

power_off() { # SYSTEM
  local pid
  read -r pid <"$STARTUP/$1.pid"
  ask_qemu "$1" system_powerdown >/dev/null
  timeout 120 tail --pid "$pid" --sleep-interval 0.1 --follow /dev/null
}

# Prints the emulator's processor time in ticks, and the bytes that it has written to its disks.
read_counters() { # SYSTEM
  awk '{ printf "%d ", $14 + $15 }' "/proc/$(cat "$STARTUP/$1.pid")/stat"
  ask_qemu "$1" 'info blockstats' | grep -o ' wr_bytes=[0-9]*' | awk -F = '{ sum += $2 } END { printf "%.0f\n", sum }'
}

measure_idle() {
  local system
  for system in plain node; do power_on $system; done
  # Until then, the node writes its report and ext4 its inode tables.
  sleep 300
  for system in plain node; do read_counters $system >"$STARTUP/$system.before"; done
  sleep "$IDLE_SECONDS"
  for system in plain node; do
    echo "$(cat "$STARTUP/$system.before") $(read_counters $system)" |
      awk -v what="$system, idle for $IDLE_SECONDS s" -v ticks="$(getconf CLK_TCK)" \
        '{ printf "  %-46s %7.1f s CPU %7.2f MB written\n", what, ($3 - $1) / ticks, ($4 - $2) / 1e6 }'
    power_off $system
  done
}

measure_startup() (
  need qemu-system-x86_64 qemu-system-x86
  need socat socat
  rm -rf "$STARTUP"
  mkdir "$STARTUP"
  trap 'find "$STARTUP" -maxdepth 1 -name "*.pid" -exec cat {} + | xargs -r kill' EXIT
  awk '$0 == "[[node]]" && nodes++ { exit } 1' recipes/vm-3node.toml >"$STARTUP/node.toml"
  cp recipes/vm-3node.lock "$STARTUP/node.lock"
  "$imgbuild" --store "$store" build --quiet "$STARTUP/node.toml" --out "$STARTUP/out" >/dev/null
  cp --sparse=always "$STARTUP/out/etcd-0.img" "$STARTUP/node.img"
  make_plain_system
  for boot in $(seq 0 "$runs"); do
    for system in plain node; do
      power_on $system
      [ "$boot" = 0 ] || echo "$wall" >>"$STARTUP/$system.times"
      # A first boot that is interrupted would be repeated.
      [ "$boot:$system" != 0:node ] || timeout 300 sh -c "until grep -q state=running '$STARTUP/node.console'; do sleep 1; done"
      power_off $system
    done
  done
  least=$(sort -n "$STARTUP/plain.times" | head -n 1) node=$(sort -n "$STARTUP/node.times" | head -n 1)
  printf '  %-46s %7.1f s\n' "plain, until etcd is healthy" "$least" "node, until etcd is healthy" "$node"
  ratio "node / plain" "$node" "$least"
  [ "$IDLE_SECONDS" = 0 ] || measure_idle
)
