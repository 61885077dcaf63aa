# What the empty space of an image adds to `release` and `verify`: a part of benches/run.
#
# The manifest has the SHA-256 of the whole disk, so that step's floor is OpenSSL's time for as many zeros. The rest
# should not depend on the disk's size.

no_release() { rm -rf release; }

# Passes imgbuild's events on, and saves the seconds of the step that hashes the disk.
time_hash() {
  local line id='' began
  while read -r line; do
    echo "$line"
    if [[ $line =~ \"id\":([0-9]+),\"what\":\"hashing\ the\ whole ]]; then
      id=${BASH_REMATCH[1]} began=$EPOCHREALTIME
    elif [[ $line = *"\"finished\",\"id\":$id}"* ]]; then
      awk "BEGIN { print $EPOCHREALTIME - $began }" >hash-time
    fi
  done
}
export -f time_hash

# Sets `rest` to the least time of a command without that step.
measure_without_hash() { # WHAT PREPARE COMMAND...
  local what=$1 before=$2 hashing
  shift 2
  for _ in $(seq "$runs"); do
    $before
    timed bash -o pipefail -c '"$@" --json 2>&1 | time_hash' bash "$@"
    read -r hashing <hash-time
    rm hash-time
    awk "BEGIN { print $wall - $hashing, $hashing }"
  done >figures
  read -r rest hashing < <(sort -n figures)
  printf '  %-46s %7.2f s wall, and %7.2f s for the hash\n' "$what" "$rest" "$hashing"
}

measure_releases() (
  need openssl openssl
  rm -rf "$dir/releases"
  mkdir "$dir/releases"
  cd "$dir/releases" || exit
  cp "$here/recipes/vm-3node.lock" .
  release=("$imgbuild" --store "$store" release ./vm-3node.toml --out release)
  releasing=() verifying=()
  for size in 1G 8G; do
    sed "s/^\[image\]/&\nsize = \"$size\"/" "$here/recipes/vm-3node.toml" >vm-3node.toml
    [ -e release ] || timed "${release[@]}"
    measure_without_hash "release, $size" no_release "${release[@]}"
    releasing=("$rest" "${releasing[@]}")
    measure_without_hash "verify, $size" nothing "$imgbuild" verify release
    verifying=("$rest" "${verifying[@]}")
    best nothing sh -c "head -c $size /dev/zero | openssl dgst -sha256"
    report "openssl dgst, $size of zeros"
  done
  ratio "release without the hash, 8G / 1G" "${releasing[@]}"
  ratio "verify without the hash, 8G / 1G" "${verifying[@]}"
)

no_store() { rm -rf empty; }

# The floor of `flash --from` is `verify` of a release with that one image, and then `flash` from a full store.
measure_from_release() (
  need minisign minisign
  rm -rf "$dir/from"
  mkdir "$dir/from"
  cd "$dir/from" || exit
  cp "$here/recipes/pi-2node.toml" "$here/recipes/pi-2node.lock" .
  minisign -G -W -p key.pub -s key.sec >/dev/null
  timed "$imgbuild" --store "$store" build ./pi-2node.toml --format layers
  timed "$imgbuild" --store "$store" release ./pi-2node.toml --sign-key key.sec --out release
  truncate -s 4G card
  flash=("$imgbuild" flash ./pi-2node.toml controller-0 card --yes)
  best nothing "$imgbuild" verify release --key key.pub
  report "verify, one card's image"
  checking=$wall
  best nothing "${flash[@]}" --store "$store"
  report "flash, from a full store"
  writing=$wall
  best no_store "${flash[@]}" --store empty --from release --key key.pub
  report "flash --from, with an empty store"
  ratio "flash --from / (verify + flash)" "$wall" "$(awk "BEGIN { print $checking + $writing }")"
)
