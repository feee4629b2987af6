#!/bin/bash
# Builds the layers of test-only Cilium images from Cilium's Go module, unless they are cached, and prints their
# directory. It holds tools.tar.gz, agent.tar.gz, operator.tar.gz and chart/. Needs root, Go and mmdebstrap.
#
# The layout follows images/cilium/Dockerfile in that module, without Envoy, bpftool and the debugging tools.
set -euo pipefail
umask 022

# The version must be the one that "kubewright init --network cilium" writes.
version=1.20.5
checksum=h1:kqhMiKzzcSm6rScvoNW4E6Ev3qoXR9xsxiBhNGucNn4=
module=github.com/cilium/cilium
cache=/var/cache/kubewright/cilium

# build_tools packs the programs that the agent and the chart's scripts run. The agent compiles BPF programs with clang.
build_tools() {
	local sources=/etc/apt/sources.list.d/debian.sources name
	[ -s $sources ] || sources=/etc/apt/sources.list
	mmdebstrap --mode=root --variant=extract \
		--include=base-files,bash,clang-19,coreutils,dash,findutils,grep,iproute2,ipset,iptables,mount,util-linux \
		'' tools $sources
	rm -rf tools/{dev,usr/{include,share,lib/gcc},var/{cache,lib,run}} tools/usr/lib/*/{*.a,libclang-19.*}
	# Package scripts have not run, so create their links and files.
	ln -s ../run tools/var/run
	ln -s clang-19 tools/usr/bin/clang
	for name in ip{,6}tables{,-save,-restore}; do ln -s xtables-nft-multi "tools/usr/sbin/$name"; done
	echo root:x:0:0::/root:/bin/bash >tools/etc/passwd
	echo root:x:0: >tools/etc/group
	pack tools
}

build_cilium() {
	local download source
	download=$(go mod download -json "$module@v$version") || { echo "$download"; return 1; }
	grep -qF "\"Sum\": \"$checksum\"" <<<"$download" || { echo "expected the checksum $checksum: $download"; return 1; }
	source=$(go env GOMODCACHE)/$module@v$version
	# The standard library is already cached with these flags. The large modules compile faster without inlining.
	CGO_ENABLED=0 go build -C "$source" -o "$PWD/bin/" -trimpath -buildvcs=false -mod=readonly \
		-tags=ipam_provider_operator -gcflags=all=-dwarf=false \
		-gcflags={github.com,k8s.io,sigs.k8s.io}'/...=-dwarf=false -l' \
		-ldflags="-s -w -X '$module/pkg/version.ciliumVersion=$version test 1970-01-01T00:00:00Z'" \
		./daemon ./operator ./cilium-dbg ./cilium-health/responder ./plugins/cilium-cni ./tools/{mount,sysctlfix}

	install -D bin/operator operator/usr/bin/cilium-operator-generic
	pack operator

	install -D bin/daemon agent/usr/bin/cilium-agent
	install bin/cilium-dbg agent/usr/bin/
	install bin/responder agent/usr/bin/cilium-health-responder
	install bin/mount agent/usr/bin/cilium-mount
	install bin/sysctlfix agent/usr/bin/cilium-sysctlfix
	install -D bin/cilium-cni agent/opt/cni/bin/cilium-cni
	install "$source"/{images/cilium/init-container,plugins/cilium-cni/{install-plugin,cni-uninstall}}.sh agent/
	mkdir -p agent/var/lib/cilium
	cp -r --no-preserve=mode "$source/bpf" agent/var/lib/cilium/
	pack agent

	rm -rf "$cache/chart"
	cp -r --no-preserve=mode "$source/install/kubernetes/cilium" "$cache/chart"
}

pack() { tar -C "$1" -c . | gzip --fast >"$cache/$1.tar.gz"; }

mkdir -p "$cache"
exec {lock}>"$cache/lock"
flock "$lock"
for step in build_tools build_cilium; do
	stamp=$({ declare -f $step pack; echo $checksum; } | sha256sum)
	[ "$(cat "$cache/$step.stamp" 2>/dev/null)" != "$stamp" ] || continue
	rm -rf "$cache/work" "$cache/$step.stamp"
	mkdir "$cache/work"
	(cd "$cache/work"; $step >&2)
	rm -rf "$cache/work"
	echo "$stamp" >"$cache/$step.stamp"
	echo "cilium-images: $step finished after $SECONDS s" >&2
done
echo "$cache"
