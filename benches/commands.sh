# The time of every command, and whether time follows the work: a part of benches/run.

# Three members and further nodes, in the current directory. The arguments follow the nodes.
write_cluster() { # NAME NODES LINE...
  local name=$1 count=$2 number
  shift 2
  {
    printf '%s\n' "cluster.name = \"$name\"" 'etcd.source = "debian"' 'access.deploy = true' \
      "image = { board = \"vm\", essential = false, kernel_modules = \"needed\", size = \"${size:-2G}\" }" \
      'network = { subnet = "10.40.0.0/24", gateway = "10.40.0.1" }'
    for number in $(seq "$count"); do
      printf '[[node]]\nname = "n%d"\naddress = "10.40.0.%d"\n' "$number" $((10 + number))
      [ "$number" -le 3 ] || echo 'member = false'
    done
    printf '%s\n' "$@"
  } >"$name.toml"
  "$imgbuild" lock --quiet "$name" >/dev/null 2>&1
}

# 2,000 files with 20 MB of text.
write_tree() {
  mkdir tree
  head -c 15M /dev/urandom | base64 | split --bytes=10K --suffix-length=4 - tree/
}

no_images() { rm -rf images; }

enter_empty() { # NAME
  rm -rf "${dir:?}/$1"
  mkdir "$dir/$1"
  cd "$dir/$1" || exit
  export IMGBUILD_STORE=$store
}

measure_empty_space() {
  local format size times
  for format in qcow2 vmdk ova vhd vhdx; do
    times=()
    for size in 10G 1G; do
      write_cluster disks 3
      timed "$imgbuild" build disks --format layers
      best no_images "$imgbuild" build disks --format "$format"
      report "$format, three disks of $size"
      times+=("$wall")
    done
    ratio "$format, 10G / 1G" "${times[@]}"
  done
  best nothing sh -c 'head -c 9G /dev/zero | openssl dgst -sha256'
  report "openssl dgst of the other 9G, which a VHD has"
}

measure_proportions() (
  enter_empty proportions
  measure_empty_space
  write_tree
  write_cluster tree 12 '[[file]]' 'path = "/opt/app"' 'source = "tree/"'
  timed "$imgbuild" build tree --format layers
  best no_images "$imgbuild" build tree --format layers
  report "12 nodes with a tree of 20 MB"
  first=$wall
  best nothing "$imgbuild" build tree --format layers
  report "the same, unchanged"
  ratio "unchanged / first" "$wall" "$first"
  echo "{{ secret.admin | password_hash('sha512') }}" >hash.j2
  times=()
  for count in 30 1; do
    write_cluster hashed "$count" '[[secret]]' 'name = "admin"' '[[file]]' 'path = "/etc/hash"' 'template = "hash.j2"'
    no_images
    timed "$imgbuild" build hashed --format layers
    best nothing "$imgbuild" build hashed --format layers
    report "password_hash on $count"
    times+=("$wall")
  done
  ratio "30 nodes / 1 node" "${times[@]}"
)

# Each line runs with NAME as `home`. The earlier ones prepare for the later ones.
COMMANDS='check home
show home
show home --node n1 --file /etc/systemd/system/etcd.service
why home libssl3t64
graph home
lock home
lock home --from staging
diff home staging
build home --format layers --out OUT
build home --format config-disk --out OUT
build home --format qcow2 --out OUT
build home --format qcow2
node-layer home n1 --out OUT
flash home n1 card --yes
inspect card
pki home
secret fingerprint home
release home --sign-key key.sec --format qcow2
verify releases/home --key key.pub
build home --format config-disk --from releases/home --key key.pub --out OUT
build home --format layers --cache CACHE --cache-push --cache-sign-key key.sec
cache du --cache CACHE
cache verify --cache CACHE --cache-key key.pub
fleet plan .
store du
store gc --dry-run
recipes
init --name new --subnet 10.7.0.0/24 --yes --out OUT/new.toml
reference
completions bash
man OUT'

# These need a running cluster, which has one emulated node.
RUNNING_COMMANDS='status home
logs home n1 --lines 10
etcdctl home get key
snapshot home OUT/data.db
defrag home --yes
deploy home --dry-run
deploy home
renew home
restore home --from-survivor --confirm home-run
reboot home --yes'

new_out() { rm -rf OUT && mkdir OUT; }

time_lines() { # LINES
  local words
  while read -ra words -u 3; do
    best new_out "$imgbuild" "${words[@]/#CACHE/$PWD/cache}"
    printf '  %-78s %6.2f s\n' "${words[*]}" "$wall"
  done 3<<<"$1"
}

time_cluster() { # NODES LINE...
  write_cluster home "$@"
  write_cluster staging "$@"
  minisign -G -W -p key.pub -s key.sec >/dev/null
  truncate -s 4G card
  mkdir cache
  timed "$imgbuild" build home --format qcow2
  time_lines "$COMMANDS"
}

measure_commands() (
  need minisign minisign
  echo " one node"
  enter_empty small
  time_cluster 1
  export -f time_lines best timed new_out
  export imgbuild dir runs RUNNING_COMMANDS
  # shellcheck disable=SC2016 # the inner shell expands it
  "$imgbuild" run home --quiet --until healthy -- bash -ec 'time_lines "$RUNNING_COMMANDS" >times' >/dev/null
  cat times
  echo " 30 nodes with a tree of 20 MB"
  enter_empty big
  write_tree
  time_cluster 30 '[[file]]' 'path = "/opt/app"' 'source = "tree/"'
)
