#!/bin/bash
# Removes the runner's container runtime, and replaces the user's SSH keys with one that can log in to the runner.
. hack/ci/common.bash || exit

apt_get() { sudo DEBIAN_FRONTEND=noninteractive apt-get --yes -o DPkg::Lock::Timeout=300 "$@"; }

sudo systemctl disable --now docker.socket docker.service containerd.service
apt_get update
apt_get purge '?installed ?name("^(docker|moby-|containerd|podman|buildah)")'
sudo rm -rf /run/docker.sock /run/containerd /var/lib/containerd /etc/cni/net.d
# The kubelet evicts Pods from a nearly full disk, and the runner's SDKs fill much of it.
sudo rm -rf /usr/local/lib/android /usr/share/dotnet

apt_get install openssh-server
sudo systemctl start ssh
chmod go-w ~
install -d -m 700 ~/.ssh
rm -f ~/.ssh/id_ed25519
ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
install -m 600 ~/.ssh/id_ed25519.pub ~/.ssh/authorized_keys
