# The time of the commands that operate a cluster of three containers: a part of benches/run.

# Prints the processor time of the whole machine, in hundredths of a second.
busy_ticks() { awk '$1 == "cpu" { print $2 + $3 + $4 + $7 + $8 }' /proc/stat; }

# Prints the number of processes and threads that a node has started since its boot.
count_tasks() { nsenter --target "$(cat "nodes/$1/pid")" --pid cat /proc/sys/kernel/ns_last_pid; } # NODE

on_bridge() { nsenter --target "$(cat nodes/pid)" --net -- "$@"; } # COMMAND...

await_health() {
  local tries=120
  until on_bridge "$imgbuild" status site >/dev/null 2>&1; do
    ((tries--)) || exit
    sleep 1
  done
}

# Runs a command once. Its floor is the processor time of the client and all nodes, which change one at a time.
time_operation() { # WHAT ARGUMENT...
  local what=$1 ticks tasks node=$watched
  shift
  ticks=$(busy_ticks) tasks=$(count_tasks "$node")
  timed nsenter --target "$(cat nodes/pid)" --net -- "$imgbuild" "$@"
  ticks=$(($(busy_ticks) - ticks))
  case " $* " in *" --reboot "* | " reboot "* | " shutdown "* | " member "*) tasks=- ;; *) tasks=$(($(count_tasks "$node") - tasks)) ;; esac
  awk -v what="$what" -v wall="$wall" -v cpu="$ticks" -v tasks="$tasks" 'BEGIN {
    printf "  %-34s %6.1f s wall %6.1f s CPU, ratio %5.1f, %4s tasks on one node\n", what, wall, cpu / 100, wall * 100 / cpu, tasks
  }'
}

write_site() { # LINE
  write_cluster site 3 '[[file]]' 'path = "/etc/app.conf"' "content = \"$1\"" 'restart = []'
}

measure_operations() (
  local watched=n1 size=1G
  enter_empty operations
  write_site one
  "$imgbuild" build site --quiet >/dev/null
  mkdir nodes
  # The nodes run until this shell closes the descriptor.
  exec 3> >(exec sh "$here/tests/support/nodes/containers/run.sh" "$PWD/nodes" "$PWD/images/site" 10.40.0.1/24 n1 n2 n3)
  supervisor=$!
  trap 'exec 3>&-; wait $supervisor' EXIT
  until [ -s nodes/pid ]; do sleep 0.2; done
  await_health
  time_operation "status" status site
  time_operation "deploy, first" deploy site
  time_operation "deploy, no change" deploy site
  write_site two
  time_operation "deploy, a file and no restart" deploy site
  time_operation "renew" renew site
  time_operation "snapshot" snapshot site site.db
  time_operation "defrag" defrag site
  time_operation "updates" updates site
  write_site three
  time_operation "deploy --reboot" deploy site --reboot
  time_operation "restore" restore site site.db --confirm site
  touch nodes/n3/off
  while [ -e nodes/n3/pid ]; do sleep 0.2; done
  touch nodes/n3/new
  rm nodes/n3/off
  time_operation "member replace, with the boot" member site replace n3
  await_health
  time_operation "shutdown" shutdown site --confirm site
)
