#!/bin/sh
# Runs "go test" with the given arguments against the programs of the newest bundle.
set -eu
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
version=$(bin/kubewright bundle list | awk 'NR == 2 {print $1}')
bin/kubewright bundle unpack "$version" programs "$dir"
# With the Makefile's settings, the packages need not be compiled again.
CGO_ENABLED=${CGO_ENABLED:-0} go test -v -trimpath -gcflags=all=-dwarf=false -vet=off -count=1 \
	-tags=programs "$@" -programs "$dir/usr/local/bin"
