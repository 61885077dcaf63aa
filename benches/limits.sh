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

# Starts a new member with these variables, and sets `rate` to its writes per second, from 32 clients.
measure_writes() { # VARIABLE=VALUE...
  local etcd url=http://127.0.0.1:23790
  rm -rf data
  env "$@" etcd/usr/local/bin/etcd --data-dir data --listen-client-urls $url --advertise-client-urls $url \
    --listen-peer-urls http://127.0.0.1:23800 >etcd.log 2>&1 &
  etcd=$!
  etcd/usr/local/bin/etcdctl --endpoints $url --dial-timeout 30s --command-timeout 30s endpoint health >/dev/null 2>&1
  rate=$(h2load --requests 50000 --clients 4 --max-concurrent-streams 8 --data put \
    --header 'content-type: application/grpc' $url/etcdserverpb.KV/Put | awk '/^finished/ { print $4 }')
  # gRPC reports errors with status 200.
  etcd/usr/local/bin/etcdctl --endpoints $url get k --write-out fields >answer
  kill $etcd
  wait $etcd || :
  grep -qx '"Version" : 50000' answer
}

measure_limits() (
  local name ample small
  local -A best=([defaults]=0 [ample]=0 [small]=0)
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
    for name in defaults ample small; do
      case $name in
        defaults) measure_writes ;;
        ample) measure_writes "${ample[@]}" ;;
        small) measure_writes "${small[@]}" ;;
      esac
      [ "${rate%.*}" -le "${best[$name]}" ] || best[$name]=${rate%.*}
    done
  done
  printf '  %-46s %7d\n' "writes per second with etcd's defaults" "${best[defaults]}"
  ratio "a large machine's limits / defaults" "${best[ample]}" "${best[defaults]}"
  ratio "a default image's limits / defaults" "${best[small]}" "${best[defaults]}"
)
