#!/bin/sh
# Usage: hack/record-kubernetes.sh VERSION STORE
#
# Records what unit tests and the importer know of a minor version of Kubernetes, from its built bundle in STORE: its
# flags, feature gates and configuration fields, and the output of its kubeadm. Needs root and bin/kubewright.
set -eu
[ $# = 2 ] || { echo "usage: $0 VERSION STORE" >&2 && exit 1; }
version=$1
store=$(realpath "$2")
cd "$(dirname "$0")/.."

programs=$(mktemp -d)
trap 'rm -rf "$programs"' EXIT
bin/kubewright bundle unpack "$version" programs "$programs" --store "$store"
internal/component/all/testdata/kubeadm.sh "$programs/usr/local/bin/kubeadm"

make -s test PACKAGES=./internal/component/upgrade FLAGS="-run TestOwnSettings -store '$store' -update"
make -s test PACKAGES=./internal/config/importer/upstream FLAGS=-update
