# What etcd's limits cost in writes per second: a part of benches/run. It needs root, for a mount namespace.

# Prints the limits that vm-1node's script chooses on a machine with this /var and memory, as variables.
choose_limits() { # VAR_MIB MEMORY_KB
  echo "MemTotal: $2 kB" >"$dir/limits/meminfo"
  # shellcheck disable=SC2016 # For the inner shell.
  unshare --mount sh -ec '
    mount --bind meminfo /proc/meminfo
    mount -t tmpfs run /run
    mount -t tmpfs -o "size=$1M" var /var/lib
    mkdir /var/lib/etcd
    mount --bind node/etc /etc
    node/usr/local/lib/imgbuild/etcd-limits start
    cat /run/imgbuild-etcd/environment
    tail -n 4 /run/imgbuild-etcd/etc/etcd/etcd.conf.yml' sh "$1" |
    awk -F ': ' 'NF == 1 { print; next } { gsub("-", "_", $1); print "ETCD_" toupper($1) "=" $2 }'
}

# Starts a new member on this port and the next, with these variables.
start_member() { # PORT VARIABLE=VALUE...
  local port=$1 url=http://127.0.0.1:$1
  shift
  rm -rf "data-$port"
  env "$@" etcd/usr/local/bin/etcd --data-dir "data-$port" --listen-client-urls "$url" --advertise-client-urls "$url" \
    --listen-peer-urls "http://127.0.0.1:$((port + 1))" >"etcd-$port.log" 2>&1 &
  members+=($!)
  etcd/usr/local/bin/etcdctl --endpoints "$url" --dial-timeout 30s --command-timeout 30s endpoint health >/dev/null 2>&1
}

# Writes 2,000 values from 32 clients, and adds the microseconds that this takes to `spent[PORT]`.
time_writes() { # PORT
  local rate
  rate=$(h2load --requests 2000 --clients 4 --max-concurrent-streams 8 --data put \
    --header 'content-type: application/grpc' "http://127.0.0.1:$1/etcdserverpb.KV/Put" | awk '/^finished/ { print $4 }')
  spent[$1]=$((spent[$1] + 2000 * 1000000 / ${rate%.*}))
}

# The members take short turns, so that a change in the machine's speed affects them alike.
compare_members() { # PORT...
  local port
  for _ in $(seq 25); do
    for port in $(shuf --echo "$@"); do time_writes "$port"; done
  done
  for port; do
    # gRPC reports errors with status 200.
    etcd/usr/local/bin/etcdctl --endpoints "http://127.0.0.1:$port" get k --write-out fields >answer
    grep -qx '"Version" : 50000' answer
  done
}

stop_members() {
  [ ${#members[@]} = 0 ] || kill "${members[@]}"
  wait
  members=()
}

measure_limits() (
  members=() spent=([23790]=0 [23792]=0 [23794]=0)
  trap stop_members EXIT
  need h2load nghttp2-client
  rm -rf "$dir/limits"
  "$imgbuild" --store "$store" build vm-1node --quiet --secret "$dir/vm-1node.secret" --format layers \
    --out "$dir/limits/out" >/dev/null
  cd "$dir/limits" || exit
  unsquashfs -q -n -d etcd out/layers/10-etcd*
  unsquashfs -q -n -d node out/layers/20-*
  # A gRPC frame with a PutRequest: the key k, and a value of 1,000 bytes.
  printf '\0\0\0\3\356\12\1k\22\350\7%01000d' 0 >put
  mapfile -t ample < <(choose_limits 8000 4000000)
  mapfile -t small < <(choose_limits 860 215000)
  printf '  8 GiB and 4 GiB: %s\n  default image and 256 MB: %s\n' "${ample[*]:?}" "${small[*]:?}"
  for _ in $(seq "$runs"); do
    start_member 23790
    start_member 23792 "${ample[@]}"
    start_member 23794 "${small[@]}"
    compare_members "${!spent[@]}"
    stop_members
  done
  printf '  %-46s %7d\n' "writes per second with etcd's defaults" $((runs * 50000 * 1000000 / spent[23790]))
  ratio "a large machine's limits / defaults" "${spent[23790]}" "${spent[23792]}"
  ratio "a default image's limits / defaults" "${spent[23790]}" "${spent[23794]}"
)
