# Configures Debian's Docker, with the variables of node.sh. Docker mirrors only docker.io, so $images are pulled ahead.
cat >/etc/docker/daemon.json <<END
{"default-runtime": "mine", "runtimes": {"mine": {"path": "/root/runc"}}, "exec-opts": ["native.cgroupdriver=systemd"],
 "registry-mirrors": ["http://$site:5000"], "insecure-registries": ["$site:5000"]}
END
systemctl restart docker
for image in $images; do
	docker pull --quiet "$site:5000/${image#*/}"
	docker tag "$site:5000/${image#*/}" "$image"
done
[ -e /usr/bin/kubeadm ] || exit 0

# Like upstream's package, this starts cri-dockerd through a socket unit.
install /root/runtime/cri-dockerd /usr/bin
cat >/usr/lib/systemd/system/cri-docker.socket <<END
[Unit]
PartOf=cri-docker.service
[Socket]
ListenStream=%t/cri-dockerd.sock
[Install]
WantedBy=sockets.target
END
cat >/usr/lib/systemd/system/cri-docker.service <<END
[Unit]
After=docker.service
Requires=cri-docker.socket
[Service]
Type=notify
ExecStart=/usr/bin/cri-dockerd --container-runtime-endpoint fd:// --pod-infra-container-image $pause \
  --network-plugin=cni --streaming-bind-addr=127.0.0.1
Restart=always
Delegate=yes
KillMode=process
[Install]
WantedBy=multi-user.target
END
systemctl daemon-reload
systemctl enable --now cri-docker.socket cri-docker.service
