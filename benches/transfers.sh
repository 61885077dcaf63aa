# The bytes that a node receives for a new base layer, against `zstd --patch-from`: a part of benches/run.

save_base_layer() { # RECIPE FILE
  "$imgbuild" --store "$store" build "$1.toml" --quiet --format layers --out out >/dev/null
  mv "$(find out -name '00-base*')" "$2"
  rm -r out
}

# Prints the block index of a layer.
index_of() { # FILE
  tail -c +$((($(od -A n -t u8 -j 40 -N 8 "$1") + 4095) / 4096 * 4096 + 1)) "$1" | tr -d '\0'
}

# Compares the files `old` and `new` with the agent's own code. The index and the steps count as sent.
compare_transfers() { # WHAT
  local size sent patch
  size=$(stat -c %s new)
  index_of new >index
  bash -euo pipefail -c '. "$0/common"; . "$0/delta"; BOOT=.; match_list layer "$1" "layer - old"' \
    "$here/overlays/base/usr/lib/imgbuild/agent.d" "$size" <index >steps
  sent=$(cat index steps | awk '{ sum += length + 1 } $1 == "data" { sum += $2 } END { print sum }')
  patch=$(zstd -qq -c "-$level" --long=30 --patch-from=old new | wc -c)
  echo " $1"
  ratio "the new layer, MB" "$size" 1e6
  ratio "its growth, MB" $((size - $(stat -c %s old))) 1e6
  ratio "sent, MB" "$sent" 1e6
  ratio "zstd --patch-from, MB" "$patch" 1e6
  ratio "sent / zstd --patch-from" "$sent" "$patch"
}

measure_package() { # RECIPE PACKAGE
  save_base_layer "$1" old
  sed -i "s/^packages = \[/&\"$2\", /" "$1.toml"
  "$imgbuild" --store "$store" lock --quiet "$1.toml" >/dev/null
  save_base_layer "$1" new
  compare_transfers "$1 with $2"
}

# Takes the older version from the lock of a release.
measure_library() { # RECIPE PACKAGE
  save_base_layer "$1" new
  awk -v RS= -v ORS='\n\n' -v name="name = \"$2\"" 'index($0, name) { if (NR == FNR) older = $0; $0 = older } NR != FNR' \
    "$here/tests/released/305cd8f/recipes/debian-3node.lock" "$here/recipes/$1.lock" >"$1.lock"
  save_base_layer "$1" old
  compare_transfers "$1 with a new $2"
}

measure_transfers() (
  need zstd zstd
  rm -rf "$dir/transfers"
  cp -r "$here/recipes" "$dir/transfers"
  cd "$dir/transfers"
  sed -i 's/^\[image\]$/&\npackages = []/' vm-3node.toml
  measure_package vm-3node tcpdump
  measure_package vm-3node strace
  measure_library postgres-3node libssl3t64
)
