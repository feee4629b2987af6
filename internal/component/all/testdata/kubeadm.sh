#!/bin/sh
# Usage: kubeadm.sh KUBEADM
#
# Regenerates kubeadm-MINOR, the data that TestLikeKubeadm compares with: the files that "kubeadm init" writes on the
# first control plane (host, with permissions in modes) and the objects that it creates (objects.yaml,
# cluster-admins.dump). Needs root and Debian's ca-certificates. kubeadm runs in private namespaces without a network.
# Private keys are not kept.
set -eu
kubeadm=$(realpath --no-symlinks "$1") # a multi-call binary depends on its name
here=$(realpath "$(dirname "$0")")
version=$("$kubeadm" version --output short)
minor=${version#v}
minor=${minor%-*} # without the suffix of a release candidate
minor=${minor%.*}
declared=$(grep -lx "kubernetes: $version" "$here"/../../../../distro/v*.yaml)
etcd=$(sed -n '/^  etcd:/,/version:/ s/.*version: v//p' "$declared")
# CoreDNS needs a tag only if the bundle's version is not kubeadm's.
coredns=$(sed -n '/^  coredns:/,/source:/ {/^    version:/h; /^    kubeadm:/ {x; s/.*version: //p}}' "$declared")
export kubeadm here version minor etcd coredns
unshare --mount --uts --net sh -eu <<'INSIDE'
mkdir -p /etc/kubernetes /var/lib/kubelet
mount -t tmpfs tmpfs /etc/kubernetes
mount -t tmpfs tmpfs /var/lib/kubelet
hostname cp1
if systemctl=$(command -v systemctl); then
	mount --bind /bin/true "$systemctl" # no kubelet is started or stopped
fi
sed "s/VERSION/$version/; s/ETCD/$etcd/" "$here/kubeadm.yaml" >/etc/kubernetes/kubeadm.yaml
config=/etc/kubernetes/kubeadm.yaml
[ -z "$coredns" ] || echo "dns: {imageTag: $coredns}" >>"$config"
out=$here/kubeadm-$minor
rm -rf "$out"
mkdir "$out"

# The API objects. A dry run shows a node before its change, so the Node is built from kubeadm's messages.
"$kubeadm" init --dry-run --config "$config" --ignore-preflight-errors=all >"$out/said"
{
	awk '/^\[/ { shown = 0 }
		/^\[dryrun\] Would perform action/ { makes = $5 == "CREATE" }
		shown && NF { print }
		/^\[dryrun\] Attached object:/ && makes { print "---"; shown = 1; makes = 0 }' "$out/said"
	sed -n '/^\[mark-control-plane\]/s/.*[[]\([^]]*\)[]]$/\1/p' "$out/said" | awk '
		NR == 1 { print "---\napiVersion: v1\nkind: Node\nmetadata:\n  labels:"; for (i = 1; i <= NF; i++) print "    " $i ": \"\""; print "  name: cp1" }
		NR == 2 { print "spec:\n  taints:"; for (i = 1; i <= NF; i++) { split($i, t, ":"); print "  - effect: " t[2] "\n    key: " t[1] } }'
} >"$out/objects.yaml"
sed -i 's/^\( *certificate-authority-data:\) .*/\1 CA/' "$out/objects.yaml"
sed -i -z 's/\ndata:\n  auth-extra-groups:/\nstringData:\n  auth-extra-groups:/' "$out/objects.yaml"
sed -n 's/^  \(auth-extra-groups\|expiration\|token-[a-z]*\|usage-bootstrap-[a-z]*\): //p' "$out/objects.yaml" | while read -r data; do
	text=$(echo "$data" | base64 -d)
	if ends=$(date -d "$text" +%s 2>/dev/null); then
		text="in $(((ends - $(date +%s) + 1800) / 3600))h"
	fi
	sed -i "s|: $data\$|: \"$text\"|" "$out/objects.yaml"
done
rm -r "$out/said" /etc/kubernetes/tmp

# The files on the host. The kubelet's first certificate is in kubelet.conf; copy it to where the kubelet would put it.
for phase in "certs all" "kubeconfig all" "etcd local" "control-plane all" "kubelet-start"; do
	"$kubeadm" init phase $phase --config "$config"
done
certificate=$(sed -n 's/^ *client-certificate-data: //p' /etc/kubernetes/kubelet.conf)
(umask 077 && mkdir /var/lib/kubelet/pki && echo "$certificate" | base64 -d >/var/lib/kubelet/pki/kubelet-client-current.pem)
"$kubeadm" init phase kubelet-finalize enable-client-cert-rotation --config "$config"
find /etc/kubernetes /var/lib/kubelet -type f ! -path "$config" -printf '%m %p\n' | LC_ALL=C sort -k 2 >"$out/modes"

# A dry run omits the first API request. No server receives it here, but kubeadm logs the request body.
"$kubeadm" init phase mark-control-plane --config "$config" -v 8 2>"$out/said" || true
sed -n '/"Request Body"/,/^ >/ s/^\t//p; /^ >/ q' "$out/said" >"$out/cluster-admins.dump"
rm "$out/said"

authority=$(base64 -w 0 /etc/kubernetes/pki/ca.crt)
cut -d ' ' -f 2 "$out/modes" | grep -v '\.key$' | while read -r file; do
	mkdir -p "$out/host$(dirname "$file")"
	sed "s|: $authority\$|: CA|; s|^\( *client-key-data:\) .*|\1 KEY|" "$file" >"$out/host$file"
done
INSIDE
rmdir --ignore-fail-on-non-empty /etc/kubernetes /var/lib/kubelet
