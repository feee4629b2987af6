#!/bin/bash
# Usage: hack/add-kubernetes.sh VERSION
#
# Pins the source of a Kubernetes version, such as v1.39.0 or v1.39.0-rc.1, in distro/kubernetes/VERSION.mod, and writes
# its release file from that of the previous version. It compiles nothing.
# See docs/development/bundle-sources.md for the remaining steps.
set -euo pipefail

fail() {
	echo "$*" >&2
	exit 1
}

version=${1:-}
[[ $version =~ ^v1\.([0-9]+)\.[0-9]+(-rc\.[0-9]+)?$ ]] || fail "usage: $0 VERSION, such as v1.39.0"
minor=${BASH_REMATCH[1]}
cd "$(dirname "$0")/../distro"
release=v1.$minor.yaml
pin=kubernetes/$version.mod

previous=$release
[ -e "$previous" ] || previous=v1.$((minor - 1)).yaml
[ -e "$previous" ] || fail "distro/$previous does not exist: add the minor versions in order"
previous_version=$(sed -n 's/^kubernetes: //p' "$previous")
! grep -qx "kubernetes: $version" v1.*.yaml || fail "distro already has a release file for $version"
if [ "$previous" = "$release" ]; then
	# With "~" for "-", a release candidate sorts before its release.
	printf '%s\n' "${previous_version/-/\~}" "${version/-/\~}" | sort -CV || fail "$version is older than $previous_version"
fi

module=k8s.io/kubernetes@$version
go mod download "$module"
upstream=$(go list -m -f '{{.Dir}}' "$module")
date=$(go list -m -f '{{.Time.UTC.Format "2006-01-02T15:04:05Z"}}' "$module")

# Upstream requires the modules of its own tree at v0.0.0. Replace them with those published for the same release.
{
	echo "// The requirements are those of k8s.io/kubernetes $version. The modules of its own tree are replaced by the"
	echo "// published modules of the same release."
	echo "module kubewright.dev/distro/kubernetes"
	grep -E '^(go|godebug) ' "$upstream/go.mod"
	sed -n '/^tool (/,/^)/p' kubernetes/go.mod
	echo "require k8s.io/kubernetes $version"
	sed -n '/^require (/,/^)/p' "$upstream/go.mod"
	echo "replace ("
	sed -n "s|^\t\(k8s\.io/[^ ]*\) v0\.0\.0\( .*\)\?\$|\t\1 v0.0.0 => \1 v0.${version#v1.}|p" "$upstream/go.mod"
	echo ")"
} >"$pin"
if ! go mod tidy -C kubernetes -modfile="$version.mod"; then
	rm -f "$pin" "${pin%.mod}.sum"
	fail "cannot pin $version; it was released with go$(cat "$upstream/.go-version"), which distro/go.mod may have to require"
fi

# The previous patch keeps its definition in a file of its own. Only the newest file has the end of life. A newer
# patch that was known upstream may be the one that is added, so neither file keeps that key.
content=$(cat "$previous")
if [ "$previous" = "$release" ]; then
	grep -Ev '^(endOfLife|newestPatch):' "$previous" >"$previous_version.yaml"
else
	content=$(sed "s/Kubernetes 1\.$((minor - 1)) is/Kubernetes 1.$minor is/; s/^endOfLife: [^ ]*/endOfLife: TODO/" "$previous")
fi
sed -E "s/^kubernetes: .*/kubernetes: $version/
	/^newestPatch:/d
	/^  (kubernetes|pause):/,/^    date:/ s/date: .*/date: $date/
	/^  kubernetes:/,/^    source:/ {/^    commit:/d; s/version: .*/version: $version/}
	s/(constants\.go of) $previous_version/\1 $version/" <<<"$content" >"$release"

echo "Wrote distro/$pin and distro/$release. Compare its components with the versions that kubeadm names:"
grep -E '^\s(DefaultEtcd|CoreDNS|Pause)Version =' "$upstream/cmd/kubeadm/app/constants/constants.go"
