# What `lock --all` costs when there is nothing new, next to apt on the same indexes: a part of benches/run.

# Prints BENCH_MIRROR, or else the first Debian mirror in this machine's apt sources.
find_mirror() {
  if [ -n "${BENCH_MIRROR:-}" ]; then
    echo "${BENCH_MIRROR%/}"
  else
    apt-get update --print-uris | sed -n "s|^'\(http.*/debian\)/dists/.*|\1|p" | sed -n 1p
  fi
}

# Gives apt a directory of its own, with the suites, components and architecture of pi-2node.
configure_apt() { # MIRROR
  mkdir -p apt/etc/apt/{apt.conf.d,preferences.d} apt/var/cache/apt apt/var/lib/{apt,dpkg}
  : >apt/var/lib/dpkg/status
  printf 'deb %s main non-free-firmware\n' "$1 trixie" "$1 trixie-updates" "$1-security trixie-security" \
    >apt/etc/apt/sources.list
  cat >apt/config <<END
Dir "$PWD/apt";
Dir::State::status "$PWD/apt/var/lib/dpkg/status";
Dir::Etc::trustedparts "$here/builder/debian/keys";
APT::Architecture "armhf";
APT::Architectures "armhf";
APT::Sandbox::User "$(id -un)";
APT::Update::Error-Mode "any";
Acquire::Languages "none";
END
  export APT_CONFIG=$PWD/apt/config
}

no_lists() { rm -rf apt/var/lib/apt/lists apt/var/cache/apt/*.bin; }
no_indexes() { rm -rf empty-store; }

measure_locking() (
  need apt-get apt
  mirror=$(find_mirror)
  if [ -z "$mirror" ]; then
    echo "  not measured: set BENCH_MIRROR"
    exit
  fi
  rm -rf "$dir/locking"
  mkdir "$dir/locking"
  cd "$dir/locking" || exit
  cp "$here"/recipes/pi-2node.{toml,lock} .
  lock=("$imgbuild" lock ./pi-2node.toml --all --mirror "$mirror")
  timed "${lock[@]}" --store "$store"
  configure_apt "$mirror"

  best no_indexes "${lock[@]}" --store empty-store
  report "lock --all, fetching the indexes"
  best no_lists apt-get update
  report "apt-get update, fetching the indexes"
  best nothing "${lock[@]}" --store "$store"
  report "lock --all, indexes unchanged"
  best nothing apt-get update
  report "apt-get update, indexes unchanged"
  mapfile -t names < <(sed -n 's/^name = "\(.*\)"$/\1/p' pi-2node.lock)
  best nothing apt-get install --simulate --no-install-recommends "${names[@]}"
  report "apt-get install --simulate, the same packages"
)
