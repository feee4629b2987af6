# Every script of the workflows reads this file first, and runs in the root of the repository. macOS has Bash 3.2.
set -euo pipefail

if [ "${KUBEWRIGHT_DISPOSABLE_HOST:-}" != yes ]; then
	echo "$0 did not start: the scripts in hack/ci purge packages, replace SSH keys and publish releases." >&2
	echo "To test them on a local machine, run: make test-long TESTS=TestWorkflows" >&2
	echo "Only on a host that is deleted afterwards, set KUBEWRIGHT_DISPOSABLE_HOST=yes." >&2
	exit 2
fi

fail() {
	echo "$0: $*" >&2
	exit 1
}

# pull_all PROGRAM [FLAG…] pulls a bundle with every component that upstream publishes. PULL_FLAGS can name mirrors.
pull_all() {
	# shellcheck disable=SC2086 # a list of words
	"$1" bundle pull --with calico,helm,local-storage,metallb,registry,traefik "${@:2}" ${PULL_FLAGS:-}
}
