# What Secure Boot with own keys and encryption cost: a part of benches/run.

PUTS=500

# Writes and locks the recipe NAME: the first node of secure-3node, with these values.
protected_recipe() { # NAME SECURE_BOOT ENCRYPT
  mkdir -p "$dir/$1"
  awk '$0 == "[[node]]" && nodes++ { exit } 1' recipes/secure-3node.toml |
    sed "s/^secure_boot = .*/secure_boot = \"$2\"/; s/^encrypt = .*/encrypt = \"$3\"/" >"$dir/$1/node.toml"
  cp recipes/secure-3node.lock "$dir/$1/node.lock"
  "$imgbuild" --store "$store" lock --quiet "$dir/$1/node.toml" >/dev/null
  "$imgbuild" --store "$store" build --quiet "$dir/$1/node.toml" --out "$dir/$1/out" >/dev/null
  printf '  %-46s %7.1f MB content\n' "secure_boot = $2, encrypt = $3" \
    "$(du -B1 "$dir/$1/out/etcd-0.img" | awk '{ print $1 / 1e6 }')"
}

# Two starts with Secure Boot on; then puts, one after the other.
measure_protected() { # NAME
  local at=$dir/$1 start lab line endpoint began
  rm -rf "$at/lab"
  for start in first second; do
    began=$SECONDS
    exec 3< <(exec "${prefix[@]}" "$imgbuild" --store "$store" run "$at/node.toml" --json --out "$at/out" \
      --work-dir "$at/lab" --firmware secure-boot </dev/null 2>"$dir/log")
    lab=$! line=
    until [[ $line = *'"state":"healthy'* ]]; do
      read -r -t 900 line <&3 || { cat "$dir/log" >&2; kill "$lab"; return 1; }
    done
    printf '  %-46s %7d s\n' "$1: $start start, until healthy" $((SECONDS - began))
    if [ $start = second ]; then
      endpoint=${line#*'"endpoint":"'}
      # The node finishes starting.
      sleep 20
      measure_commits "$1" "${endpoint%%'"'*}"
    fi
    kill "$lab"
    cat <&3 >/dev/null
  done
}

measure_commits() { # NAME ENDPOINT
  local admin=$dir/$1/out/admin
  local curl=(curl --silent --fail --noproxy '*' --cacert "$admin/ca.crt" --cert "$admin/client.crt" --key "$admin/client.key")
  "${curl[@]}" "$2/metrics" >"$dir/before"
  "${curl[@]}" --data '{"key":"YQ==","value":"YQ=="}' "$2/v3/kv/put?[1-$PUTS]" >/dev/null
  "${curl[@]}" "$2/metrics" >"$dir/after"
  for what in wal_fsync backend_commit; do
    awk -v name="etcd_disk_${what}_duration_seconds" -v label="$1: mean $what of $PUTS puts" '
      $1 == name "_sum" { sum = $2 - sum }
      $1 == name "_count" { count = $2 - count }
      END { printf "  %-46s %7.1f ms\n", label, 1000 * sum / count }' "$dir/before" "$dir/after"
  done
}

measure_protection() {
  need swtpm_setup swtpm-tools
  protected_recipe plain debian no
  protected_recipe key debian key
  protected_recipe signed own no
  protected_recipe sealed own tpm2
  measure_protected plain
  measure_protected sealed
}
