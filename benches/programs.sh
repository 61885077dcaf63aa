# What a changed line in a local Go program costs: a part of benches/run.

# Writes a web server, with a greeting that no earlier run had.
edit_program() {
  cat >"$dir/program/app/main.go" <<END
package main

import (
	"encoding/json"
	"log"
	"net/http"
)

func main() {
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode("hello $EPOCHREALTIME")
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}
END
}

# A new directory changes the layer and the image, but needs no compiler.
move_program() {
  {
    cat "$dir/recipes/vm-1node.toml"
    printf '\n[[program]]\ngo = "./app"\nbin_dir = "/opt/%s"\n' "$EPOCHREALTIME"
  } >"$dir/program/node.toml"
}

measure_program() {
  need go golang-go
  local at=$dir/program alone changed
  local plain=(env "GOCACHE=$at/cache" CGO_ENABLED=0 go build -C "$at/app" -trimpath -buildvcs=false
    "-ldflags=-s -w" -o "$at/binary")
  local build=("$imgbuild" --store "$store" build --quiet "$at/node.toml" --out "$at/out")
  mkdir -p "$at/app"
  printf 'module example.org/bench\n\ngo 1.21\n' >"$at/app/go.mod"
  edit_program
  move_program
  cp "$dir/recipes/vm-1node.lock" "$at/node.lock"
  "$imgbuild" --store "$store" lock --quiet "$at/node.toml" >/dev/null
  timed "${build[@]}"
  timed "${plain[@]}"

  best edit_program "${plain[@]}"
  report "go build, warm cache"
  alone=("$wall" "$cpu")
  best edit_program "${build[@]}"
  report "a changed line, up to the image"
  changed=("$wall" "$cpu")
  best move_program "${build[@]}"
  report "only its layer and the image"
  ratio "(changed line - image) / go build" "$(awk "BEGIN { print ${changed[0]} - $wall }")" "${alone[0]}"
  ratio "the same in CPU time" "$(awk "BEGIN { print ${changed[1]} - $cpu }")" "${alone[1]}"
}
