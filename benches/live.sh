# How long a service is down when a line of its configuration changes: a part of benches/run.

# Writes the first node of vm-3node, with a service that announces its starts and stops on the console.
live_recipe() { # LINE
  awk '$0 == "[[node]]" && nodes++ { exit } 1' recipes/vm-3node.toml |
    sed 's/^\[image\]$/&\nkernel_modules = "needed"/' >"$dir/live/node.toml"
  cat >>"$dir/live/node.toml" <<END
[[file]]
path = "/etc/app.conf"
content = "$1"
restart = ["app.service"]

[[unit]]
name = "app.service"
wanted_by = ["multi-user.target"]
content = """
[Unit]
Wants=network-online.target
After=network-online.target
[Service]
ExecStart=sh -c 'trap "echo app-down >/dev/ttyS0" TERM; echo app-up >/dev/ttyS0; sleep infinity & wait; exit 0'
"""
END
}

# Deploys a changed line, and sets `outage` to the seconds between the service's stop and its start.
measure_outage() { # LINE OPTION...
  local deploy line
  live_recipe "$1"
  shift
  "$imgbuild" --store "$store" deploy "$dir/live/node.toml" --out "$dir/live/out" --yes --quiet "$@" >/dev/null &
  deploy=$!
  outage=$(tail -n 0 -f --pid $deploy "$dir/live/lab/etcd-0/console.log" | while read -r line; do
    echo "$EPOCHREALTIME $line"
  done | awk '/app-down/ { down = $1 } /app-up/ { up = $1 } END { print up - down; exit !(down && up > down) }')
  wait $deploy
  printf '  %-46s %7.1f s\n' "service unavailable: deploy $*" "$outage"
}

measure_live() (
  rm -rf "$dir/live"
  mkdir "$dir/live"
  cp recipes/vm-3node.lock "$dir/live/node.lock"
  live_recipe one
  "$imgbuild" --store "$store" lock --quiet "$dir/live/node.toml" >/dev/null
  exec 3< <(exec "${prefix[@]}" "$imgbuild" --store "$store" run "$dir/live/node.toml" --json --out "$dir/live/out" \
    --work-dir "$dir/live/lab" </dev/null 2>"$dir/log")
  running=$!
  trap 'kill $running; cat <&3 >/dev/null' EXIT
  timeout 900 grep -q '"state":"healthy' <&3 || { cat "$dir/log" >&2; exit 1; }
  measure_outage two
  without_reboot=$outage
  measure_outage three --reboot
  ratio "without a reboot / with one" "$without_reboot" "$outage"
)
