# Recipes with many nodes and files: a part of benches/run.

# Three members, and 500 files of which every tenth is a template.
write_large_recipe() { # NODES
  local number
  mkdir -p "$dir/large/files"
  {
    printf '%s\n' 'cluster.name = "large"' 'etcd.source = "debian"' 'access.deploy = true' \
      'image = { board = "vm", essential = false, zstd_level = 1, formats = ["layers"] }' \
      'network = { subnet = "10.40.0.0/16", gateway = "10.40.0.1" }'
    for number in $(seq "$1"); do
      printf '[[node]]\nname = "n%d"\naddress = "10.40.%d.%d"\n' \
        "$number" "$((1 + number / 200))" "$((1 + number % 200))"
      [ "$number" -le 3 ] || echo 'member = false'
    done
    for number in $(seq 500); do
      printf '[[file]]\npath = "/etc/app/%d.conf"\n' "$number"
      if [ $((number % 10)) = 0 ]; then
        echo "template = \"files/$number\""
        echo "listen {{ node.address }} as {{ node.name }} $number" >"$dir/large/files/$number"
      else
        echo "source = \"files/$number\""
        seq "$number" $((number + 200)) >"$dir/large/files/$number"
      fi
    done
  } >"$dir/large/large.toml"
}

measure_large() {
  local count recipe=$dir/large/large.toml
  local build=("$imgbuild" --store "$store" build --quiet "$recipe" --out "$dir/large/out")
  for count in 30 300; do
    write_large_recipe "$count"
    [ -e "$dir/large/large.lock" ] || "$imgbuild" --store "$store" lock --quiet "$recipe" >/dev/null
    timed "${build[@]}"
    best nothing "$imgbuild" --store "$store" show "$recipe"
    report "show, $count nodes"
    best nothing "${build[@]}"
    report "unchanged build, $count nodes"
  done
}
