#!/bin/sh
# demo-start.sh COMMAND... checks what the demo needs, as far as that is possible before anything is installed or
# compiled. It then runs the command with Go in the PATH.
set -eu

refuse() {
	echo "Error: $*" >&2
	exit 1
}

alternative='Run it in a virtual machine with Debian 12 or Ubuntu 24.04, for example from Lima or UTM. To install a
cluster on other hosts from this computer, run "make build".'
[ "$(uname -s)" = Linux ] || refuse "the demo needs Linux, because its machines are Linux containers.
$alternative"
command -v apt-get >/dev/null || refuse "the demo needs Debian or Ubuntu, because it installs packages with apt-get.
$alternative"
[ "$(id -u)" = 0 ] || refuse 'the demo creates local machines, which needs root; run "sudo make demo"'

# sudo replaces the PATH. Look for Go where its installer puts it, and then ask the user's login shell.
command -v "${GO:-go}" >/dev/null || PATH=$PATH:/usr/local/go/bin
if ! command -v "${GO:-go}" >/dev/null && [ -n "${SUDO_USER:-}" ]; then
	root=$(su --login "$SUDO_USER" --command 'go env GOROOT' 2>/dev/null </dev/null | tail -n 1)
	[ -z "$root" ] || PATH=$PATH:$root/bin
fi
command -v "${GO:-go}" >/dev/null || refuse 'the demo needs Go from https://go.dev/dl/. If you have installed it, run:
sudo env "PATH=$PATH" make demo'
export PATH

memory=$(awk '/^MemTotal/ {print int($2 / 1024)}' /proc/meminfo)
[ "$memory" -ge 3500 ] || refuse "the demo needs 4 GB of memory, but this computer has $memory MB. On WSL2, set
\"memory\" in .wslconfig."

# needs_space GB DIRECTORY PURPOSE
needs_space() {
	free=$(df --output=avail --block-size=1G "$2" | tail -n 1 | tr -d ' ')
	[ "$free" -ge "$1" ] || refuse "the demo needs $1 GB in $2 $3, but only $free GB are free"
}
[ -d "/var/lib/kubewright-machines/${DEMO_SET:-demo}" ] || needs_space 8 /var/lib "for its machines"

case ${BUNDLE:-build} in
build)
	[ -d "${XDG_DATA_HOME:-$HOME/.local/share}/kubewright/bundles" ] || needs_space 12 "$HOME" "to compile Kubernetes"
	echo "The first run compiles Kubernetes and takes 20 to 40 minutes on two cores; later runs take about 3."
	echo 'To download the node software instead, run "make demo BUNDLE=pull".'
	;;
pull) echo "The first run compiles Kubewright, and downloads about 1 GB of node software." ;;
*) [ -f "$BUNDLE" ] || refuse "BUNDLE=$BUNDLE: no such file; use build, pull, or a file from \"kubewright bundle export\"" ;;
esac

# Otherwise the user's next "make build" could not write to bin.
[ -z "${SUDO_USER:-}" ] || trap '[ ! -d bin ] || chown -R --reference=. bin' EXIT
"$@"
