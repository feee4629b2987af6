#!/bin/bash
# Runs one of SHARDS parts of the release gate, whatever the committed record says. SHARD counts from 0, and the first
# part includes "make test-e2e".
. hack/ci/common.bash || exit

tests=$(awk -v shard="$SHARD" -v shards="$SHARDS" '
	/^  - name:/ {name = $3}
	/^    gate: true/ && n++ % shards == shard {printf "%s ", name}' test/long.yaml)
[ -n "$tests" ] || fail "part $SHARD of $SHARDS has no tests; check the matrix in the workflow"

# The checkout belongs to the runner's user, and the container runs as root.
git config --global --add safe.directory '*'
# Local machines need br_netfilter, and the container's image has no modprobe to load it.
hack/install-packages.sh kmod

if [ "$SHARD" = 0 ]; then
	make test-e2e
fi
make test-long TESTS="$tests"
