# Installs the programs in /root/runtime with the paths of upstream's package (cri-o/packaging): there is no crio.conf,
# and the storage is podman's. It uses the variables of node.sh.
mkdir -p /usr/libexec/crio /etc/crio/crio.conf.d /etc/containers/registries.conf.d /etc/cni/net.d /var/lib/crio
install /root/runtime/crio /root/runtime/pinns /usr/bin
install /root/runtime/runc /root/runtime/crio-runc.sh /usr/bin/conmon /usr/libexec/crio
echo '{"default": [{"type": "insecureAcceptAnything"}]}' >/etc/crio/policy.json
# The wrapper of runc is for machines that are containers.
cat >/etc/crio/crio.conf.d/10-crio.conf <<END
[crio]
storage_driver = "overlay"
[crio.image]
signature_policy = "/etc/crio/policy.json"
pause_image = "$pause"
[crio.runtime]
default_runtime = "runc"
irqbalance_config_restore_file = "disable"
[crio.runtime.runtimes.runc]
runtime_path = "/usr/libexec/crio/crio-runc.sh"
runtime_root = "/run/runc"
monitor_path = "/usr/libexec/crio/conmon"
monitor_cgroup = "pod"
END
for registry in docker.io registry.k8s.io; do
	printf '[[registry]]\nprefix = "%s"\nlocation = "%s:5000"\ninsecure = true\n' "$registry" "$site"
done >/etc/containers/registries.conf.d/site.conf
cat >/usr/lib/systemd/system/crio.service <<END
[Unit]
Before=kubelet.service
[Service]
Type=notify
ExecStart=/usr/bin/crio
Restart=on-failure
TasksMax=infinity
[Install]
WantedBy=multi-user.target
Alias=cri-o.service
END
systemctl daemon-reload
systemctl enable --now crio || ! journalctl -u crio -n 20
systemctl is-active crio
