#!/bin/sh
# Usage: build.sh KUBERNETES BUNDLE TESTSERVER
#
# Writes Debian packages and image layers to the current directory. KUBERNETES holds kubeadm and the other programs, and
# BUNDLE holds the unpacked programs of a bundle. The packages have the names and paths of those from pkgs.k8s.io.
set -eu
umask 022
kubernetes=$1 bundle=$2 testserver=$3
version=$("$kubernetes/kubeadm" version --output short)

install -D "$bundle/usr/local/bin/crictl" cri-tools/usr/bin/crictl
install -D "$kubernetes/kubectl" kubectl/usr/bin/kubectl
for program in kubeadm kubelet; do
	mkdir -p "$program/usr/bin"
	if [ -L "$kubernetes/$program" ]; then # a bundle has one binary for all programs
		ln -s kubectl "$program/usr/bin/$program"
	else
		install "$kubernetes/$program" "$program/usr/bin"
	fi
done
mkdir -p kubelet/etc/default kubelet/etc/kubernetes/manifests kubelet/usr/lib/systemd/system \
	kubeadm/usr/lib/systemd/system/kubelet.service.d packages
echo KUBELET_EXTRA_ARGS= >kubelet/etc/default/kubelet
touch kubelet/etc/kubernetes/manifests/.kubelet-keep
cat >kubelet/usr/lib/systemd/system/kubelet.service <<'END'
[Unit]
Description=kubelet: The Kubernetes Node Agent
Documentation=https://kubernetes.io/docs/
Wants=network-online.target
After=network-online.target

[Service]
ExecStart=/usr/bin/kubelet
Restart=always
StartLimitInterval=0
RestartSec=10

[Install]
WantedBy=multi-user.target
END
cat >kubeadm/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf <<'END'
# Note: This dropin only works with kubeadm and kubelet v1.11+
[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
END
for package in cri-tools kubeadm kubectl kubelet; do
	mkdir "$package/DEBIAN"
	cat >"$package/DEBIAN/control" <<END
Package: $package
Version: ${version#v}-1.1
Architecture: $(dpkg --print-architecture)
Maintainer: Tests <tests@example.com>
Description: $package for tests
END
	dpkg-deb --build -Znone "$package" "packages/$package.deb"
	rm -r "$package"
done

# One layer serves the workloads and flannel's init containers.
programs="/bin/cat /bin/cp /bin/sh"
for file in $programs $(ldd $programs | grep -o '/lib[^ ]*' | sort -u); do
	install -D "$file" "tools$file"
done
install "$testserver" tools/testserver
install "$bundle/opt/cni/bin/cni" tools/flannel
echo >>tools/flannel # like upstream's plugin, it must differ from the bundle's
tar -C tools -cf tools.tar .

[ ! -L "$kubernetes/kubelet" ] || exit 0 # a bundle has its own images
for program in kube-apiserver kube-controller-manager kube-proxy kube-scheduler; do
	tar -C "$kubernetes" -chf "$program.tar" --transform 's|^|usr/local/bin/|' "$program"
done
# The programs are position-independent, so they need a loader. The base image of kube-proxy has one.
loader=$(ldd /bin/sh | grep -o 'lib[^ ]*/ld-[^ ]*')
for program in kube-apiserver kube-controller-manager kube-scheduler; do
	tar -C / -rhf "$program.tar" "$loader"
done
