# Prepares a node as kubeadm's installation guide does. $site is the address of the name server and registry mirror, and
# $pause is the sandbox image.
dpkg --install /root/kubernetes/*.deb
rm -r /root/kubernetes
echo "nameserver $site" >/etc/resolv.conf
sed -i '/ swap /s/^/#/' /etc/fstab
mkdir -p /etc/sysctl.d /opt/cni/bin
printf '%s = 1\n' net.ipv4.ip_forward net.bridge.bridge-nf-call-iptables >/etc/sysctl.d/k8s.conf
sysctl --quiet --load /etc/sysctl.d/k8s.conf
cp /usr/lib/cni/* /opt/cni/bin

# Local test machines may be unable to lower OOM scores.
containerd config default | sed -e 's/\(SystemdCgroup\|restrict_oom_score_adj\) = false/\1 = true/' \
	-e "s|sandbox_image = .*|sandbox_image = \"$pause\"|" -e 's|/usr/lib/cni|/opt/cni/bin|' \
	-e '/cri"\.registry\]/,+1s|config_path = ""|config_path = "/etc/containerd/certs.d"|' >/etc/containerd/config.toml
for registry in docker.io ghcr.io registry.k8s.io; do
	mkdir -p "/etc/containerd/certs.d/$registry"
	cat >"/etc/containerd/certs.d/$registry/hosts.toml" <<END
[host."http://$site:5000"]
  capabilities = ["pull", "resolve"]
END
done
echo 'runtime-endpoint: unix:///run/containerd/containerd.sock' >/etc/crictl.yaml
systemctl daemon-reload
systemctl restart containerd
systemctl enable kubelet
