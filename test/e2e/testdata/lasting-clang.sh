#!/bin/sh
# Stands in front of clang in Cilium's agent, and caches what clang writes to its standard output.
#
# The agent kills the compiler when the CNI call that needs the program times out, after 90 seconds. Under emulation,
# compiling takes longer, so no attempt would ever finish. Here the compiler outlives this script, and the next attempt
# gets its result.
set -eu
[ "$1" != --version ] || exec /usr/bin/clang --version

source=$(/usr/bin/clang -E "$@")
result=/tmp/clang-$(printf '%s\n' "$*" "$source" | sha256sum | cut -d ' ' -f 1)

# The compiler gets none of the agent's pipes, because the agent waits until they are closed.
compile='[ -e "$0" ] || { /usr/bin/clang "$@" >"$0.new" && mv "$0.new" "$0"; }'
if ! flock "$result.lock" sh -c "$compile" "$result" "$@" >>"$result.log" 2>&1; then
	cat "$result.log" >&2
	exit 1
fi
cat "$result"
