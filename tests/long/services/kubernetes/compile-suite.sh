#!/bin/sh
# usage: compile-suite.sh GOROOT STORE
#
# Compiles Kubernetes' end-to-end tests and the programs of their images into bin/, from the go.mod in this directory.
set -eu
export GOROOT="$1" GOCACHE="$PWD/cache" GOMODCACHE="$PWD/_modules" GOTOOLCHAIN=local CGO_ENABLED=0
export GOFLAGS='-mod=mod -modcacherw -trimpath -buildvcs=false' GOGC=off GOMEMLIMIT=2GiB
PATH=$GOROOT/bin:$PATH
chmod +x "$GOROOT"/pkg/tool/*/*

# With imgbuild's flags, Go reuses the packages that it has compiled for the recipe.
workspace=$2/work/go-build-$(printf 'k8s.io/kubernetes amd64' | sha256sum | cut -d ' ' -f 1)
[ -d cache ] || [ ! -d "$workspace" ] || cp -r "$workspace/build/cache" cache
version=$(go list -m -f '{{.Version}}' k8s.io/kubernetes)
set -- -gcflags=all=-dwarf=false '-gcflags=k8s.io/kubernetes/test/...=-dwarf=false -N -l' \
    "-ldflags=-s -w -X k8s.io/component-base/version.gitVersion=$version"

# This module's requirements would change the versions in Go's cache keys, so use a copy without them.
go mod download k8s.io/sample-apiserver
cp -rT "$GOMODCACHE/k8s.io/sample-apiserver@v0.${version#v1.}" _sample
rm _sample/go.mod
(cd _sample && go mod init k8s.io/sample-apiserver)
go mod edit -replace k8s.io/sample-apiserver=./_sample

go build "$@" -o bin/ github.com/onsi/ginkgo/v2/ginkgo k8s.io/sample-apiserver \
    k8s.io/kubernetes/test/images/agnhost k8s.io/kubernetes/test/images/nonewprivs
go test -c -vet=off "$@" -o bin/e2e.test k8s.io/kubernetes/test/e2e
ln -sfn "$GOMODCACHE/k8s.io/kubernetes@$version" source
