# Docker for hosts of any distribution. That of Debian 12 is too old for cri-dockerd.
collector: debian
release: trixie
hostImages:
  docker:
    packages: [docker.io, docker-cli]
    home: /opt/kubewright/docker
    relinked: [usr/sbin/dockerd, usr/sbin/docker-proxy, usr/bin/docker]
    # The C library opens libgcc_s when a thread ends.
    files: [usr/bin/docker-init, usr/lib/*/libgcc_s.so.1]
  # What cri-dockerd runs to find the address of a Pod and to forward ports, for hosts that lack it.
  cri-dockerd-tools:
    packages: [socat, iproute2, util-linux]
    launched: [usr/bin/socat, usr/bin/ip, usr/bin/nsenter]
