# Prepares a node as kubeadm's installation guide does. $site is the address of the name server and registry mirror,
# $pause is the sandbox image, and $socket is the runtime's endpoint.
echo "nameserver $site" >/etc/resolv.conf
sed -i '/ swap /s/^/#/' /etc/fstab
mkdir -p /etc/sysctl.d /opt/cni/bin
printf '%s = 1\n' net.ipv4.ip_forward net.bridge.bridge-nf-call-iptables >/etc/sysctl.d/k8s.conf
sysctl --quiet --load /etc/sysctl.d/k8s.conf
cp /usr/lib/cni/* /opt/cni/bin

if [ -d /root/kubernetes ]; then # a spare machine gets no Kubernetes packages
	dpkg --install /root/kubernetes/*.deb
	rm -r /root/kubernetes
	systemctl daemon-reload
	systemctl enable kubelet
fi
echo "runtime-endpoint: $socket" >/etc/crictl.yaml
