#!/bin/sh
# Usage: kubeadm.sh KUBEADM
#
# Regenerates the directory kubeadm: the files and objects of a plain "kubeadm init --pod-network-cidr", without keys.
# Needs root. kubeadm runs without a network, and with a temporary directory as its root.
#
# The directory containerd holds the configuration and unit of Debian 13's package, and the output of its
# "containerd config default".
set -eu
kubeadm=$(realpath --no-symlinks "$1")
out=$(realpath "$(dirname "$0")")/kubeadm
root=$(mktemp -d)
trap 'rm -r "$root"' EXIT
(cd "$root" && mkdir -p tmp etc/ca-certificates usr/share/ca-certificates usr/local/share/ca-certificates)
cat >"$root/kubeadm.yaml" <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.11}
nodeRegistration: {criSocket: "unix:///var/run/containerd/containerd.sock"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $("$kubeadm" version --output short)
networking: {podSubnet: 10.244.0.0/16}
END
init() {
	unshare --net --uts sh -ec 'hostname cp1; exec "$@"' - "$kubeadm" init "$@" --rootfs "$root" --config /kubeadm.yaml
}
rm -rf "$out"
mkdir "$out"
for phase in "certs all" "kubeconfig all" "etcd local" "control-plane all" kubelet-start; do
	init phase $phase
done
(cd "$root" && cp --parents etc/kubernetes/manifests/* etc/kubernetes/pki/apiserver.crt \
	etc/kubernetes/pki/etcd/server.crt var/lib/kubelet/*.* "$out")
for addon in coredns kube-proxy; do
	init phase addon $addon --print-manifest
done >"$out/objects.yaml"
