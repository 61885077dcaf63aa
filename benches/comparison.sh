# What it costs `status` to compare the data of three members: a part of benches/run, after limits.sh.

# Prints the milliseconds of the fastest of several runs of a command.
time_fastest() { # COMMAND...
  local began
  for _ in $(seq "$runs"); do
    began=${EPOCHREALTIME/./}
    "$@" >/dev/null || return
    echo $(((${EPOCHREALTIME/./} - began) / 1000))
  done | sort -n | head -n 1
}

measure_comparison() (
  members=() peers='' endpoints=''
  trap 'stop_members; rm -rf "$dir/comparison"' EXIT
  need h2load nghttp2-client
  rm -rf "$dir/comparison"
  "$imgbuild" --store "$store" build vm-1node --quiet --secret "$dir/vm-1node.secret" --format layers \
    --out "$dir/comparison/out" >/dev/null
  cd "$dir/comparison" || exit
  unsquashfs -q -n -d etcd out/layers/10-etcd*
  for port in 23790 23792 23794; do
    peers+=,$port=http://127.0.0.1:$((port + 1)) endpoints+=,http://127.0.0.1:$port
  done
  for port in 23790 23792 23794; do
    url=http://127.0.0.1:$port peer=http://127.0.0.1:$((port + 1))
    etcd/usr/local/bin/etcd --name "$port" --initial-cluster "${peers#,}" --listen-client-urls "$url" \
      --advertise-client-urls "$url" --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
      >"etcd-$port.log" 2>&1 &
    members+=($!)
  done
  ctl=(etcd/usr/local/bin/etcdctl --command-timeout 5m --endpoints)
  status=("$imgbuild" status vm-1node --admin out/admin --endpoints "${endpoints#,}")
  "${ctl[@]}" "$url" put k first >/dev/null
  empty=$(time_fastest "${status[@]}")
  # A gRPC frame with a PutRequest: the key k, and a value of 10,000 bytes.
  printf '\0\0\0\47\26\12\1k\22\220\116%010000d' 0 >put
  while [ "$("${ctl[@]}" "$url" endpoint status -w fields | sed -n 's/^"DBSize" : //p')" -lt $((1 << 30)) ]; do
    h2load --requests 2000 --clients 2 --max-concurrent-streams 16 --data put \
      --header 'content-type: application/grpc' "$url/etcdserverpb.KV/Put" >/dev/null
  done
  full=$(time_fastest "${status[@]}" --compare-data)
  one=$(time_fastest "${ctl[@]}" "$url" endpoint hashkv)
  all=$(time_fastest "${ctl[@]}" "${endpoints#,}" endpoint hashkv)
  printf '  %-46s %7d ms\n' "status, empty database" "$empty" "status --compare-data, 1 GiB" "$full" \
    "etcdctl endpoint hashkv, one member" "$one" "etcdctl endpoint hashkv, three members" "$all"
)
