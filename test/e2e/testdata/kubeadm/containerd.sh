# Configures Debian's containerd, with the variables of node.sh.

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
systemctl restart containerd
