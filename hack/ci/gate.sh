#!/bin/bash
# Runs "make TARGET" in the container of the long tests. The target test-bundles packs the bundle store into
# bundles.tar, and the others start from that file. Unlike an exported bundle, it includes the build records, with which
# the tests' setups find their components already built.
. hack/ci/common.bash || exit

# The checkout belongs to the runner's user, and the container runs as root.
git config --global --add safe.directory '*'
store=${XDG_DATA_HOME:-$HOME/.local/share}/kubewright/bundles
mkdir -p bin "$store"

if [ "$TARGET" = test-bundles ]; then
	make test-bundles
	tar -C "$store" -cf bin/bundles.tar .
	exit
fi

tar -C "$store" -xf bin/bundles.tar
# Local machines need br_netfilter, and the container's image has no modprobe to load it.
hack/install-packages.sh kmod
# shellcheck disable=SC2086 # a target and its variables
make $TARGET
