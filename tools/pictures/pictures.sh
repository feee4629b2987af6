#!/bin/sh
# Records the real output of plan, apply and status on a 100-column terminal as docs/pictures/{plan,apply,status}.svg.
#
#   tools/pictures/pictures.sh DIR/cluster.yaml
#
# The script applies the file to its running cluster. To get a plan with changes, edit the file first: for example, add
# kubelet: {maxPods: 200}. If DIR/home exists, as it does after "make demo", host keys are read from there.
# APPLY_FRAME selects the frame of apply to show, as a fraction of all frames: 0.5 is the middle. If a command fails,
# its output is printed and no picture is replaced.
set -eu
file=${1:?usage: pictures.sh DIR/cluster.yaml}
[ -f "$file" ] || { echo "file not found: $file" >&2; exit 1; }
top=$(cd "$(dirname "$0")/../.." && pwd)
dir=$(cd "$(dirname "$file")" && pwd)
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
(cd "$top" && ${GO:-go} build -o "$tmp/draw" ./tools/pictures)

columns=100
rows=40
args=
[ "$(basename "$file")" = cluster.yaml ] || args=" $(basename "$file")"
export XDG_DATA_HOME="${XDG_DATA_HOME:-$HOME/.local/share}" PATH="$top/bin:$PATH" TERM=xterm-256color
unset NO_COLOR
[ ! -d "$dir/home" ] || export HOME="$dir/home"

# picture NAME COMMAND FLAGS… runs a command on a terminal without input, and renders the screen as SVG.
picture() {
	name=$1 command=$2
	shift 2
	echo "\$ $command"
	if ! (cd "$dir" && script -qec "stty cols $columns rows $rows -echo; $command" /dev/null <"$tmp/keys" >"$tmp/$name"); then
		cat "$tmp/$name"
		echo "$command failed; no picture was replaced" >&2
		exit 1
	fi
	"$tmp/draw" -title "$command" -width $columns -height $rows "$@" <"$tmp/$name" >"$tmp/$name.svg"
}
# Keep standard input open for the whole run, because the terminal would show an end-of-file character.
mkfifo "$tmp/keys"
exec 3<>"$tmp/keys"

picture plan "kubewright plan$args" -lines 60
picture apply "kubewright apply$args --yes" -frame "${APPLY_FRAME:-0.5}"
picture status "kubewright status$args"
mkdir -p "$top/docs/pictures"
for name in plan apply status; do
	mv "$tmp/$name.svg" "$top/docs/pictures/$name.svg"
done
echo "wrote docs/pictures/plan.svg, apply.svg and status.svg"
